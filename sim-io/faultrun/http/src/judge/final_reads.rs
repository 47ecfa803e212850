//! The checks of the data while no faults occur: a collection accepts an item, and has all that was acknowledged.
//!
//! Invariant: a collection is excused only by the pilot run (`expiry`), or by a fresh installation (`new_version`).

use std::rc::Rc;
use std::time::Duration;

use futures::future::join_all;
use sim_io::Category;
use sim_io::time::sleep;
use sim_runtime::check::{Need, Reason, Why};
use sim_runtime::details::Details;

use super::{accepted, history, progress, retrial};
use crate::checks::awaiting::await_as;
use crate::checks::scope;
use crate::client::advice;
use crate::client::call::Call;
use crate::client::session::Session;
use crate::context::Context;
use crate::context::waiting::Waiting;
use crate::context::world::{give_up, note};
use crate::items::item::{Anomaly, Item, State, Suspect};
use crate::items::store::{Reading, Store, settling};
use crate::items::{evidence, fixtures};
use crate::learn::expiry::{Absence, Control, is_missing};
use crate::learn::replicas::{self, Mirror};
use crate::plan::gaps::NO_FRESH_INSTALLATION;
use crate::plan::learned::NewCreate;

/// A create that is refused with 4xx for this long may exceed a quota.
const REFUSAL: Duration = Duration::from_secs(10);
/// Items that were wrong and are right now must stay so for this many reads. One worker of several may have stale data for good.
const STEADY_READS: usize = 16;
const MOST_WAVERING: usize = 3;
/// An item that was accepted is looked for so many times before another is created.
const LOOKS: usize = 8;

/// Why a collection has accepted no new item.
pub(crate) enum NoItem {
    ServerGone,
    /// The create, or the read that follows it.
    Refused(Rc<Call>),
}

/// Returns when a new item is visible; until then, the time limits of the run apply.
pub(crate) async fn until_accepted(store: &Store<'_>) -> Result<Item, NoItem> {
    let (waiting, session, name) =
        (Waiting::endless(store.session.context), &store.session, &store.collection.name);
    let check = scope::name_of_data(name);
    let mut accepted = Vec::new();
    while !session.is_gone() {
        let item = store.create(0).await;
        let call = item.writes[0].call.clone();
        let is_acknowledged = item.writes[0].is_acknowledged;
        let request = if call.is_preliminary { format!("a request before {name}") } else { name.clone() };
        let is_refused = !call.is_accepted() && !call.is_outage() && !call.is_preliminary;
        // Another version may want other fields, or lack the collection.
        let is_upgraded = session.is_upgraded();
        let may_differ = is_upgraded && store.collection.new_create != NewCreate::Accepted;
        let limit = if is_upgraded { REFUSAL.min(session.context.patience() / 2) } else { REFUSAL };
        if call.is_throttled()
            || is_refused && waiting.elapsed() > limit && (may_differ || may_refuse(store).await)
        {
            note(&format!("{name} was refused with {} while no fault occurred", call.result()));
            return Err(NoItem::Refused(call));
        }
        let result = if call.is_accepted() {
            "is accepted, but the item does not appear".to_owned()
        } else {
            format!("gets {}", call.result())
        };
        let details = Details::new(format!("{request} at {} {result}", session.name())).notes([call.note()]);
        await_as(session, &check, format!("{request} {result}"), details.clone());
        accepted.extend(call.is_accepted().then_some(item));

        // An answer that is unlike the usual receipt is probably an error, so waiting for its item would use up the time limit.
        let is_worth_waiting =
            call.is_accepted() && (is_acknowledged || store.collection.create.receipt.is_none());
        // The number of reads varies. Otherwise a server that refuses every third request could refuse each create.
        let looks = if is_worth_waiting { LOOKS } else { 1 + accepted.len() % 2 };
        for _ in 0..looks {
            // A cache may show an earlier item first.
            for item in accepted.iter().take(1).chain(accepted.iter().skip(1).next_back()) {
                let read = match store.look_at(item).await {
                    Ok(Some(sighting)) if sighting.state == Some(State::Created) => {
                        return Ok(store.refreshed(item));
                    }
                    Err(call) if call.is_throttled() => return Err(NoItem::Refused(call)),
                    other => other.map_or_else(Some, |sighting| sighting.map(|it| it.call)),
                };
                await_as(
                    session,
                    &check,
                    format!("{request} {result}"),
                    details.clone().notes(read.map(|it| it.note())),
                );
            }
            sleep(waiting.short_pause().max(store.collection.lag / 4)).await;
        }
        if !call.is_outage() {
            session.log_out();
        }
    }
    Err(NoItem::ServerGone)
}

/// Whether it has accepted no item in this run, may be full, or has lost its items, which the final reads explain better.
async fn may_refuse(store: &Store<'_>) -> bool {
    match &store.witness {
        Some(witness) if !store.collection.has_quota => store.shows(witness, State::Absent).await,
        _ => true,
    }
}

/// Lets the collection accept an item after the faults, and keeps the refusal if it does not.
pub(crate) async fn recover(store: &Store<'_>) {
    let mut result = until_accepted(store).await;
    if matches!(&result, Err(NoItem::Refused(call)) if call.is_throttled()) && !store.collection.has_quota {
        store.session.outlast_rate_limit().await;
        result = until_accepted(store).await;
    }
    if let Err(NoItem::Refused(call)) = result {
        store.refusal.replace(Some(call));
    }
}

/// The result for a collection.
#[derive(Clone)]
enum Review {
    /// Its items were read, and these keep breaking a rule.
    Judged(Vec<Suspect>),
    /// A run without faults explains why its items are gone.
    Excused(&'static str),
    Undecided(Reason, Why),
}

/// Reads all items at all replicas, reports to the checks, and gives the result to the history. Then it repeats the writes.
pub(crate) async fn judge<'a>(context: &Context, stores: &[Store<'a>], sessions: &[Rc<Session<'a>>]) {
    let present = stores.iter().filter(|store| !store.session.is_gone());
    let stores = Vec::from_iter(present.map(|store| (store, replicas::mirrors(store, sessions))));
    let reviews =
        (0..).zip(&stores).map(|(process, (store, mirrors))| review_everywhere(store, mirrors, process));
    let results = context.without_limit(join_all(reviews)).await;

    let mut intact = Vec::new();
    let mut suspects: Vec<(&Store<'_>, Suspect)> = Vec::new();
    let mut unjudged: Vec<(&String, Review)> = Vec::new();
    for ((_, mirrors), (store, result)) in stores.iter().zip(results) {
        let collection = &store.collection;
        let of_parent = unjudged.iter().find(|(key, _)| collection.parents.contains(key));
        let has_broken_parent =
            suspects.iter().any(|(other, _)| collection.parents.contains(&other.collection.key));

        let review = match (result, of_parent) {
            (Ok(Review::Judged(found)), _) if found.is_empty() => Review::Judged(found),
            (_, Some((_, review))) => review.clone(),
            (Ok(review), None) => review,
            (Err(call), None) if call.is_throttled() => {
                Review::Undecided(Reason::RateLimited, store.session.why_refused(&call))
            }
            // The loss of a parent says more.
            (Err(call), None) if has_broken_parent => {
                let why = advice::shown_by("its parents are lost", &call, "fix that failure first");
                Review::Undecided(Reason::Incomplete, why)
            }
            (Err(call), None) => return end_as_unreadable(store, &call),
        };

        let check = scope::check_of_data(collection);
        match &review {
            Review::Judged(found) if found.is_empty() => {
                report_intact(store);
                intact.push((store, mirrors));
            }
            Review::Judged(found) => {
                check.covers(&[evidence::PROPERTY]);
                suspects.extend(found.iter().map(|suspect| (store, suspect.clone())));
            }
            Review::Excused(why) => check.not_applicable(*why),
            Review::Undecided(reason, why) => check.undecided(*reason, why.clone()),
        }
        if !matches!(review, Review::Judged(_)) {
            unjudged.push((&collection.key, review));
        }
    }
    history::conclude(context, suspects);

    let budget = Waiting::endless(context);
    for (store, mirrors) in intact {
        context.without_limit(progress::judge(store)).await;
        match context.without_limit(fixtures::damage(store)).await {
            Some(damage) => history::report_fixture(store, &damage),
            None => context.without_limit(retrial::run(store, mirrors, &budget)).await,
        }
    }
}

/// The result at the first server that does not have all items right, or else that of `store`.
async fn review_everywhere<'a, 'b>(
    store: &'b Store<'a>,
    mirrors: &'b [Mirror<'a>],
    process: u64,
) -> (&'b Store<'a>, Reading<Review>) {
    for server in [store].into_iter().chain(mirrors.iter().map(|mirror| &mirror.store)) {
        let result = review(server, process).await;
        if !matches!(&result, Ok(Review::Judged(found)) if found.is_empty()) {
            return (server, result);
        }
    }

    accepted::await_jobs(store).await;
    (store, Ok(Review::Judged(Vec::new())))
}

fn end_as_unreadable(store: &Store<'_>, call: &Call) {
    let shape = format!("the items of {} cannot be read: {}", store.collection.name, call.result());
    let details = Details::new(format!("after the faults, {shape}")).notes([call.note()]);

    store.session.context.blame(&scope::name_of_data(&store.collection.name), "recovery");
    give_up(Category::Stuck, "recovery", &shape, details.on(store.session.server.node));
}

/// All items are right. The check holds if the collection has also accepted a new one, or had a known reason not to.
fn report_intact(store: &Store<'_>) {
    let collection = &store.collection;
    let check = scope::check_of_data(collection);

    let has_other_create = matches!(collection.new_create, NewCreate::Refused | NewCreate::Dropped);
    let is_explained = |call: &Rc<Call>| {
        collection.has_quota || store.session.is_upgraded() && has_other_create && !call.is_throttled()
    };
    match store.refusal.borrow().as_ref().filter(|call| !is_explained(call)) {
        Some(call) => check.undecided(scope::reason_of(call), store.session.why_refused(call)),
        None => check.held(store.items.borrow().len() as u64, "item"),
    }
}

async fn review(store: &Store<'_>, process: u64) -> Reading<Review> {
    let mut result = read_items(store, process).await;
    if result.as_ref().is_err_and(|call| call.is_throttled()) {
        store.session.outlast_rate_limit().await;
        result = read_items(store, process).await;
    }

    let refusal = store.refusal.borrow().clone();
    let Some(refusal) = refusal.filter(|call| call.is_unknown_to_server() && store.session.is_upgraded())
    else {
        return result;
    };
    let is_intact = matches!(&result, Ok(Review::Judged(found)) if found.is_empty());
    if is_intact || still_has_list(store).await {
        return result;
    }

    match store.collection.new_create {
        NewCreate::Dropped => {
            Ok(Review::Excused("the new version lacks it, also when it starts on empty disks"))
        }
        NewCreate::Unknown => {
            let text = format!("after the upgrade, {}, and the items are gone", refusal.sentence());
            Ok(Review::Undecided(
                Reason::Inconclusive,
                advice::given_up(&text, &refusal, NO_FRESH_INSTALLATION),
            ))
        }
        NewCreate::Accepted | NewCreate::Refused => result,
    }
}

/// Whether the server has only dropped the create. A page can be its answer to any unknown path.
async fn still_has_list(store: &Store<'_>) -> bool {
    let Some(list) = &store.collection.list else { return false };
    let call = store.session.send(&list.request, &Default::default()).await;
    call.success().is_some_and(|answer| !answer.json().is_string())
}

/// Reads the items until none breaks a rule, or the time is over.
async fn read_items(store: &Store<'_>, process: u64) -> Reading<Review> {
    let waiting = settling(store);
    let mut items = store.items.borrow().clone();
    let mut wavering = Vec::new();
    let mut control = None;
    let mut suspects = loop {
        let result = steady_review(store, &items, &mut wavering).await;
        let has_error = match &result {
            Ok(suspects) => suspects.iter().any(|suspect| suspect.shown_by.is_outage()),
            Err(call) => call.is_outage(),
        };
        store.has_relapsed.set(store.has_relapsed.get() || has_error);

        if let Ok(suspects) = &result {
            items = suspects.iter().map(|suspect| suspect.item.clone()).collect();
            if control.is_none() {
                control = Control::begin(store, process, suspects).await;
            }
        }
        if items.is_empty() || !waiting.pause().await {
            break result?;
        }
        // If the session has expired in silence, the control is missing too.
        store.session.renew_login();
    };

    let doubtful = Vec::from_iter(suspects.extract_if(.., |suspect| suspect.is_doubtful));
    if let Some(suspect) = doubtful.first().filter(|_| suspects.is_empty()) {
        return Ok(Review::Undecided(Reason::Inconclusive, history::doubt(suspect)));
    }

    let Some((control, missing)) = control.zip(suspects.iter().find(|it| is_missing(it))) else {
        return Ok(Review::Judged(suspects));
    };
    let of_missing = match control.explain(store).await {
        Absence::Lost => return Ok(Review::Judged(suspects)),
        Absence::Expired => {
            // Expiry excuses a run, but not a campaign in which no item was ever judged.
            scope::check_of_data(&store.collection).need(Need::Requested);
            Review::Excused("its items have expired, as they do without faults")
        }
        Absence::Unclear => {
            let fact =
                "items are missing, and a new one disappears too, but none did so at that age without faults";
            let help = "if items should expire, give them a longer lifetime for the test";
            Review::Undecided(Reason::Inconclusive, advice::shown_by(fact, &missing.shown_by, help))
        }
    };
    note(&format!("items of {} were missing, but a new one expired as soon", store.collection.name));

    // Expiry explains no other anomaly.
    suspects.retain(|suspect| !is_missing(suspect));
    Ok(if suspects.is_empty() { of_missing } else { Review::Judged(suspects) })
}

/// Reviews `items`. If they are right, it reads the `wavering` ones again and again, which have been wrong before.
async fn steady_review(store: &Store<'_>, items: &[Item], wavering: &mut Vec<Item>) -> Reading<Vec<Suspect>> {
    // A list whose order varies can miss an item by chance, and a session can expire in silence.
    let is_telling = |suspect: &Suspect| match suspect.anomaly {
        Anomaly::Undone | Anomaly::Returned | Anomaly::Altered => true,
        Anomaly::Lost | Anomaly::Unreadable => store.collection.read.is_some() && !store.session.has_login(),
        Anomaly::Duplicated | Anomaly::Unlisted => false,
    };

    let mut suspects = store.review(items).await?;
    if wavering.is_empty() {
        let wrong = suspects.iter().filter(|it| is_telling(it) && !it.shown_by.is_outage());
        wavering.extend(wrong.take(MOST_WAVERING).map(|suspect| suspect.item.clone()));
    }

    // A cache repeats one answer, so the reads of changed items wait for it while that is cheap.
    let lag = store.collection.lag;
    let waits = !lag.is_zero() && wavering.iter().any(|item| item.writes.len() > 1);
    let budget = Waiting::endless(store.session.context);

    for _ in 0..STEADY_READS {
        if suspects.is_empty() && !wavering.is_empty() {
            if waits && budget.is_cheap() {
                sleep(lag).await;
            }
            suspects = match store.review(wavering).await {
                // All items have been right once, so a rate limit that persists only ends these further reads.
                Err(call) if call.is_throttled() => break,
                result => result?,
            };
            // In that time an item may expire, or a field may change by itself.
            let is_stale = |it: &Suspect| matches!(it.anomaly, Anomaly::Undone | Anomaly::Returned);
            suspects.retain(|it| if waits { is_stale(it) } else { is_telling(it) });
        }
    }
    Ok(suspects)
}
