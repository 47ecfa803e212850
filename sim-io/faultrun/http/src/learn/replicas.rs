//! The further servers that have the items of a collection.
//!
//! Invariant: a seed expects of a replica only what that has done in the pilot run.

use std::rc::Rc;
use std::time::Duration;

use sim_runtime::check::Reason;

use super::assembly::{Fact, Learned};
use super::rules::{LONGEST_LAG, rule_gap};
use crate::client::session::Session;
use crate::context::waiting::Waiting;
use crate::items::cycles::{Cycles, Trouble};
use crate::items::item::Suspect;
use crate::items::store::{Reading, Store};
use crate::plan::learned::Replica;

/// The pilot run has no faults, so a replica that refuses writes for this long always does.
const PATIENCE: Duration = Duration::from_secs(2);
/// The least wait for an item to reach a replica, in an application whose idle time is expensive.
const USUAL_REPLICATION: Duration = Duration::from_secs(10);

/// A store, as one of its replicas serves it.
pub(crate) struct Mirror<'a> {
    pub(crate) store: Store<'a>,
    pub(crate) takes_writes: bool,
}

/// `sessions` has one for each site of the plan.
pub(crate) fn mirrors<'a>(store: &Store<'a>, sessions: &[Rc<Session<'a>>]) -> Vec<Mirror<'a>> {
    let present = store.collection.replicas.iter().filter(|replica| !sessions[replica.site].is_gone());
    present.map(|it| Mirror { store: store.at(&sessions[it.site]), takes_writes: it.takes_writes }).collect()
}

/// Finds the replicas that have the items of `store`. The others are gaps.
pub(crate) async fn learn<'a>(store: &Store<'a>, sessions: &[Rc<Session<'a>>]) -> Learned {
    let cluster = &store.session.context.cluster;
    let server = store.session.server.clone();
    let service_of = |node| cluster.host(node).map(|host| host.service);

    let mut facts = Vec::new();
    let mut gaps = Vec::new();
    for (site, session) in sessions.iter().enumerate() {
        if session.server == server || !session.server.is_replica_of(&server, cluster) {
            continue;
        }
        let is_same_service = service_of(session.server.node) == service_of(server.node);
        let mirror = store.at(session);
        let gap = |cause: &str| rule_gap(&format!("replica {}", session.name()), &mirror.collection, cause);

        if let Some(fault) = fault_in_reads(&mirror).await {
            // A standby refuses reads. Replicas of one service have one name, so users expect the same items from all.
            let call = fault.as_ref().map_or_else(|call| call, |suspect| &suspect.shown_by);
            let has_answered = matches!(call.status(), Some(200..300 | 404 | 500));

            let cause = fault.as_ref().map_or_else(|call| call.sentence(), Suspect::words);
            let gap = gap(&format!("it does not have the items of {}: {cause}", store.session.name()));
            gaps.push(gap.after(&**call).required_if(has_answered && is_same_service, Reason::Inconclusive));
            continue;
        }

        let takes_writes = match try_writes(&mirror, store).await {
            Ok(true) => true,
            Ok(false) => {
                let gap = gap("only its reads are checked, since there is no room for a further item");
                gaps.push(gap.required_if(is_same_service, Reason::Inconclusive));
                false
            }
            Err(Trouble::Breach(suspect)) => {
                gaps.push(
                    gap(&format!("after its writes, {}", suspect.words()))
                        .after(&*suspect.shown_by)
                        .required_if(true, Reason::Inconclusive),
                );
                false
            }
            Err(Trouble::Failing(_, call) | Trouble::Refused(_, call) | Trouble::Throttled(call)) => {
                // A standby says that it takes no writes.
                let has_failed = is_same_service && call.status() == Some(500);
                let gap = gap(&format!("only its reads are checked, since a write gets {}", call.result()));
                gaps.push(gap.after(&*call).required_if(has_failed, Reason::Refused));
                false
            }
        };
        facts.push(Fact::Replica(Replica { site, takes_writes }));
    }
    Learned { facts, gaps }
}

/// Takes an item through its life at `mirror`. Returns false if the collection is full, and no new item could be tried.
async fn try_writes<'a>(mirror: &Store<'a>, store: &Store<'a>) -> Result<bool, Trouble> {
    let mut cycles = Cycles::new(vec![mirror, store], PATIENCE);
    if !cycles.may_create() {
        // An old item still shows whether the replica can change one. Its deletion makes room for a new one.
        let Some(old) = store.changeable().into_iter().next() else { return Ok(false) };
        let result = cycles.run(Some(old.clone()), false).await;
        for view in [mirror, store] {
            view.items.borrow_mut().retain(|item| item.marker != old.marker);
        }
        result?;

        if cycles.delete().is_none() || !cycles.may_create() {
            return Ok(false);
        }
    }

    cycles.run(None, false).await?;
    Ok(true)
}

/// What is wrong with the newest item at `mirror`, when that has had time to arrive.
async fn fault_in_reads(mirror: &Store<'_>) -> Option<Reading<Suspect>> {
    let item = mirror.items.borrow().last()?.clone();
    let waiting = Waiting::new(mirror.session.context, USUAL_REPLICATION, LONGEST_LAG);
    loop {
        let fault = mirror.review_one(&item).await.transpose()?;
        if !waiting.pause().await {
            return Some(fault);
        }
    }
}
