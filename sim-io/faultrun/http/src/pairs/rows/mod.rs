//! Judges pairs of writes by the rows of the database. It needs no request that reads.
//!
//! ```text
//!   each write alone gives claims ──► both at once break a claim ──► in series, they keep it ──► a race
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `sent` | the values that a request sends |
//! | `meeting` | which writes are paired, and in which table they meet |
//! | `amounts` | balances, stocks and the like |
//! | `claims` | what must stay true after a write |
//! | `repeats` | whether a write may take effect only once |
//! | `replies` | whether an answer is like that of a success |
//! | `trials` | sends writes from the base, and reads their effect |
//! | `growth` | rows that no order in series adds |
//! | `differences` | outcomes that differ from those in series without being failures |
//! | `statements` | SQL without its texts |
//! | `findings` | what is wrong, in words |
//! | `contest` | the verdict on the rows of one pair |
//! | `errors` | the verdict on its errors |
//! | `lone_errors` | the requests that fail without a second one |
//!
//! Invariant: only a deleted row that is back, a sent value that is lost, a second row or a second change of an amount that the
//! server refuses in series, and an error that does harm are failures. Most other differences do none, such as a repeated row of history.

mod sent;
mod meeting;
mod amounts;
mod claims;
mod repeats;
mod replies;
mod trials;
mod growth;
mod differences;
mod statements;
mod findings;
mod contest;
mod errors;
mod lone_errors;

use std::rc::Rc;

use sim_runtime::check::{Need, Reason, Why};

use super::score::Contender;
use super::{proof, reports, schedule};
use crate::checks::scope;
use crate::client::session::Session;
use crate::context::Context;
use crate::context::world::note;
use crate::plan::learned::Site;
use crate::plan::pairs::Pairs;
use crate::writes::bench::Bench;
use contest::RowContest;
use trials::Trials;

const NO_ROWS: &str = "faultrun must read and restore the rows of the database: let the application commit its transactions, \
    and give faultrun an account that may create triggers";

/// Tries the writes of each site with a database. Returns whether any pair was judged, or why the pair of a timeline was not.
pub(super) async fn run(context: &Context, sessions: &[Rc<Session<'_>>], plan: &Pairs) -> Result<bool, Why> {
    let sites = context.plan().sites.iter().zip(sessions);
    let sites = Vec::from_iter(sites.filter(|(site, _)| site.sources.database.is_some()));
    let plan = Pairs { calls: plan.calls / sites.len().max(1) as u64, ..plan.clone() };

    let mut has_judged = false;
    let mut obstacle = None;
    for (site, session) in sites {
        let is_replica = |other: &&Rc<Session<'_>>| {
            other.server != site.server && other.server.is_replica_of(&site.server, &context.cluster)
        };
        let replica = sessions.iter().find(is_replica).unwrap_or(session);

        match try_site(site, [session, replica], &plan).await {
            Ok(is_judged) => has_judged |= is_judged,
            Err(why) if plan.only.is_some() => obstacle = Some(why),
            Err(Why { text, help }) => {
                let why = Why::with_help(text, help.unwrap_or_else(|| NO_ROWS.to_owned()));
                reports::check().undecided(Reason::Refused, why);
            }
        }
    }
    obstacle.filter(|_| !has_judged).map_or(Ok(has_judged), Err)
}

async fn try_site<'a>(site: &Site, sessions: [&Session<'a>; 2], plan: &Pairs) -> Result<bool, Why> {
    let context = sessions[0].context;
    let wanted = proof::failed_pair(plan).map(|pair| pair.writes).unwrap_or_default();

    let bench = Bench::new(sessions, context.open_database(site.server.node).await?);
    let writes = bench.explore(&site.sources, plan.variant, &wanted).await;
    if lone_errors::report(&bench, &wanted) && !wanted.is_empty() {
        return Ok(false);
    }

    let writes = writes?;
    if let Some(why) = bench.excuse_for_errors().filter(|_| writes.is_empty() || bench.keeps_failing()) {
        return Err(why);
    }
    let trials = Trials::new(&bench, &writes);

    if wanted.is_empty() && !writes.is_empty() {
        note(&format!(
            "writes were judged by rows ({})",
            scope::some(writes.iter().map(|write| &write.name))
        ));
    }

    let pairs = match &wanted[..] {
        [] => meeting::pairs(&writes),
        [first, .., second] => vec![[trials.named(first)?, trials.named(second)?]],
        [both] => vec![[trials.named(both)?; 2]],
    };
    let mut contests = Vec::from_iter(pairs.into_iter().map(|pair| RowContest::new(&trials, pair)));
    schedule::try_all(context, &mut contests, plan).await;

    contests.iter().for_each(RowContest::conclude);
    if let Some(why) = trials.breakdown() {
        reports::check().undecided(Reason::Refused, why);
    }
    if contests.iter().any(|contest| contest.score().tries > 0) {
        reports::check().need(Need::Requested);
    }
    Ok(contests.iter().any(|contest| contest.score().judged > 0))
}
