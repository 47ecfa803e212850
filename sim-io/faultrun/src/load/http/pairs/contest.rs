//! Tries one pair of requests at many offsets, and compares each outcome with those in series.
//!
//! The rule: the final state is that of some order of the acknowledged requests, and no request fails that does not fail in series.
//!
//! Invariant: an outcome that breaks the rule is a race only if new attempts in series, made after it, do not end alike, and if it
//! lasts for longer than a cache would.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use sim_io::time::sleep;
use sim_runtime::check::Reason;

use super::attempt::{Subject, Target};
use super::moves::{Move, Pair, Role};
use super::race::{Race, Sighted, shape_of_double_effect};
use super::snapshot::{Key, Snapshot, is_of_server};
use super::{offsets, reports};
use crate::load::http::call::Call;
use crate::load::http::final_reads::settling;
use crate::load::http::store::Reading;
use crate::load::note;

/// The sides of a pair that are sent in series, in their order.
type Order = &'static [usize];
const BOTH_ORDERS: [Order; 2] = [&[0, 1], &[1, 0]];

/// Each order is repeated so often before a race is reported.
const CONTROLS: usize = 2;
/// After so many outcomes that only seemed wrong, the pair costs more than it shows.
const MOST_DOUBTS: u32 = 6;
/// The check of a fix gives up on a pair that has a verdict less often.
const TRIES_PER_VERDICT: u32 = 4;

pub(super) struct Contest<'a, 'b> {
    target: &'b Target<'a, 'b>,
    pair: Pair,
    stage: Stage,
    serial: Serial,
    /// For the present attempt.
    effects: Effects,
    pub(super) tries: u32,
    doubts: u32,
    /// Whether an action has succeeded twice, and its item has been watched for late effects.
    has_awaited_jobs: bool,
    /// An outcome that is wrong in most designs, but not in all.
    suspicion: Option<String>,
    /// The attempts at once that have had a verdict.
    pub(super) judged: u64,
    pub(super) races: Vec<Race>,
}

/// What is demanded of the members that an action changes. They may be random, and two actions may share one run.
#[derive(Copy, Clone)]
enum Effects {
    Ignored,
    /// An action has succeeded twice that does so once in series. They must be as after one.
    Once,
    /// Such an action was refused the second time. No number may have changed by twice as much as after one.
    NotDoubled,
    /// An action and an update have succeeded. They must not all be as before.
    Kept,
    /// An action that may be repeated has succeeded twice. Those that are numbers should be as after both.
    Counted,
}

/// When an item is compared with the controls.
#[derive(Copy, Clone, PartialEq, Eq)]
enum Look {
    /// Again and again, since a cache may be stale.
    UntilRight,
    /// When jobs have had their time.
    AtEnd,
}

enum Stage {
    Untried,
    /// This variant works in series.
    Racing(Rc<[Move; 2]>),
    Ended,
    /// The client cannot send the pair as the server wants it.
    Omitted,
}

/// What the requests do one after the other.
#[derive(Default)]
struct Serial {
    states: BTreeMap<Order, Snapshot>,
    /// For each side: its time, and the outlines of its accepted answers.
    latencies: [Duration; 2],
    receipts: [BTreeSet<String>; 2],
    /// Whether a request is refused when it comes second.
    refuses_second: bool,
    /// A new item, and the values in which other new items differ from it.
    initial: Option<Snapshot>,
    varying: BTreeSet<Key>,
}

/// The pair cannot be judged any further.
struct Unusable;

impl From<Rc<Call>> for Unusable {
    fn from(_: Rc<Call>) -> Self {
        Self
    }
}

impl<'a, 'b> Contest<'a, 'b> {
    pub(super) fn new(target: &'b Target<'a, 'b>, pair: Pair) -> Self {
        let serial = Serial::default();
        Self {
            target,
            pair,
            stage: Stage::Untried,
            serial,
            effects: Effects::Ignored,
            tries: 0,
            doubts: 0,
            has_awaited_jobs: false,
            suspicion: None,
            judged: 0,
            races: Vec::new(),
        }
    }

    pub(super) fn name(&self) -> &str {
        &self.pair.name
    }

    pub(super) fn collection(&self) -> &'b str {
        &self.target.collection().name
    }

    /// Those of the second and the first request.
    pub(super) fn roles(&self) -> [Role; 2] {
        let [first, second] = &self.pair.variants[0];
        [second.role, first.role]
    }

    pub(super) fn has_alike_requests(&self) -> bool {
        let [first, second] = &self.pair.variants[0];
        first.request.method == second.request.method && first.request.path == second.request.path
    }

    fn has_wrong_data(&self) -> bool {
        self.races.iter().any(|race| race.has_wrong_data)
    }

    pub(super) fn may_try(&self, most_tries: u32) -> bool {
        self.tries < most_tries && !matches!(self.stage, Stage::Ended | Stage::Omitted)
    }

    /// Lists the pair if it was never judged, or if its answers hide a lost write.
    pub(super) fn note_gaps(&self) {
        if self.suspicion.is_some() {
            return;
        }

        let has_receipts = self.serial.receipts.iter().all(|receipts| !receipts.is_empty());
        let gap = match &self.stage {
            Stage::Omitted => return,
            Stage::Untried => {
                return note("a pair of requests was left to later seeds, to limit the time of one");
            }
            Stage::Ended if self.tries == 0 => "not sent at once, since it does not work in series",
            _ if self.judged == 0 => "sent at once, but its outcome could not be judged",
            _ if self.doubts > MOST_DOUBTS => {
                let why = format!("the item often seemed wrong, but not after a wait: {}", self.name());
                return super::check().undecided(Reason::Incomplete, why);
            }
            Stage::Racing(moves) if !has_receipts && !moves[0].role.is_view() => {
                "a lost write would not be seen, since its answers do not say whether it has succeeded"
            }
            _ => return,
        };
        note(&format!("{gap}: {}", self.name()));
    }

    /// Whether attempts without a verdict, as with status 503, have left fewer than `wanted` with one.
    pub(super) fn lacks_verdicts(&self, wanted: u32) -> bool {
        let is_clean = self.races.is_empty() && self.suspicion.is_none();
        is_clean && self.judged < wanted.into() && self.may_try(wanted.saturating_mul(TRIES_PER_VERDICT))
    }

    pub(super) async fn try_once(&mut self) {
        let context = self.target.stores[0].session.context;
        reports::note_current(context, Some((self.name().to_owned(), self.tries + 1)));
        self.attempt().await;
        reports::note_current(context, None);
    }

    async fn attempt(&mut self) {
        if let Stage::Untried = self.stage {
            self.stage = self.choose_variant().await;
        }
        let Stage::Racing(moves) = &self.stage else { return };
        let moves = moves.clone();

        let result = self.race(&moves).await;
        if result.is_err() || self.doubts > MOST_DOUBTS || self.races.iter().any(|race| race.is_lasting) {
            self.stage = Stage::Ended;
        }
    }

    /// The run gets each result at once, since the server may exit at the next request.
    fn confirm(&mut self, race: Race) {
        reports::add(self.target.stores[0].session.context, &race, self.tries);
        self.races.push(race);
    }

    fn count_verdict(&mut self) {
        self.judged += 1;
        super::check().held(1, "pair");
    }

    async fn choose_variant(&mut self) -> Stage {
        self.target.learn_tags().await;
        if self.roles() == [Role::Update; 2] && self.target.lacks_tags() {
            return Stage::Omitted;
        }

        for moves in self.pair.variants.clone() {
            if self.target.refused_actions.borrow().contains(&moves[0].request) {
                continue;
            }
            self.serial = Serial::default();
            if self.learn(&moves).await.is_ok() {
                return Stage::Racing(moves.into());
            }
        }
        Stage::Ended
    }

    async fn learn(&mut self, moves: &[Move; 2]) -> Result<(), Unusable> {
        for order in BOTH_ORDERS {
            let subject = self.in_series(moves, order).await?;
            sleep(self.target.collection().lag).await;
            let state = Snapshot::take(self.target, &subject, moves).await;

            self.target.clean_up(subject).await;
            self.serial.states.insert(order, state?);
        }

        let has_refused_update =
            self.serial.refuses_second && moves.iter().all(|own| own.role == Role::Update);
        let shows_nothing = self.serial.states.values().any(|state| state.values.is_empty());
        if has_refused_update || shows_nothing { Err(Unusable) } else { Ok(()) }
    }

    /// A new subject. For an action, it also learns which members differ between new items.
    async fn prepare(&mut self, moves: &[Move; 2]) -> Reading<Subject> {
        let subject = self.target.prepare(moves).await?;
        if moves[0].role == Role::Action {
            // The first item is read twice, since each read may change a counter.
            if self.serial.initial.is_none() {
                self.serial.initial = Some(Snapshot::take(self.target, &subject, moves).await?);
            }
            let state = Snapshot::take(self.target, &subject, moves).await?;
            let initial = self.serial.initial.as_ref().expect("it was just set");
            self.serial.varying.extend(state.differences(initial).cloned());
        }
        Ok(subject)
    }

    async fn in_series(&mut self, moves: &[Move; 2], order: Order) -> Result<Subject, Unusable> {
        let mut subject = self.prepare(moves).await?;
        let calls = self.target.in_series(&mut subject, moves, order).await;

        let has_failed = calls.iter().any(|call| call.is_outage() || call.is_throttled());
        if has_failed || calls.first().is_some_and(|call| !call.is_accepted()) {
            let first = order.first().map(|side| &moves[*side]).filter(|_| !calls[0].is_accepted());
            let action = first.filter(|own| own.role == Role::Action);
            self.target.refused_actions.borrow_mut().extend(action.map(|own| own.request.clone()));

            self.target.clean_up(subject).await;
            return Err(Unusable);
        }

        for (&side, call) in order.iter().zip(&calls) {
            self.serial.receipts[side].extend(receipt(call, &subject, &moves[side]));
            self.serial.refuses_second |= !call.is_accepted();
        }
        if let (Some(&side), Some(call)) = (order.first(), calls.first()) {
            self.serial.latencies[side] = call.latency;
        }
        Ok(subject)
    }

    async fn race(&mut self, moves: &[Move; 2]) -> Result<(), Unusable> {
        let mut subject = self.prepare(moves).await?;
        let delays =
            offsets::delays(self.name(), self.has_alike_requests(), self.serial.latencies, self.tries);
        let calls = self.target.at_once(&mut subject, moves, delays).await;
        self.tries += 1;

        let sighted = Sighted {
            name: self.name().to_owned(),
            moves,
            subject: &subject,
            calls: &calls,
            tries: self.tries,
        };
        let result = match calls.iter().position(|call| has_failed(call)) {
            Some(side) => self.judge_error(&sighted, side).await,
            // Its effect is unknown, and a proxy may only have limited the number of requests.
            None if calls.iter().any(|call| call.is_outage()) => Ok(()),
            // Further attempts only look for errors, which is cheap.
            None if self.has_wrong_data() || self.suspicion.is_some() => Ok(()),
            None => self.judge_state(&sighted).await,
        };
        self.target.clean_up(subject).await;
        result
    }

    async fn judge_error(&mut self, sighted: &Sighted<'_>, side: usize) -> Result<(), Unusable> {
        let race = sighted.with_error(self.target.stores[side], side);
        if self.races.iter().all(|known| known.shape != race.shape) {
            reports::note_unconfirmed(self.target.stores[0].session.context, &race, sighted.calls);
            for order in [BOTH_ORDERS; CONTROLS].concat() {
                let Ok(control) = self.in_series(sighted.moves, order).await else {
                    // Either these requests also fail in series, or the race has left the server broken.
                    let store = self.target.stores[0];
                    let view = super::lasting_failure(store).await.ok_or(Unusable)?;
                    self.confirm(sighted.with_failing_view(store, &view));
                    return Ok(());
                };
                self.target.clean_up(control).await;
            }
            self.confirm(race);
        }
        self.count_verdict();
        Ok(())
    }

    async fn judge_state(&mut self, sighted: &Sighted<'_>) -> Result<(), Unusable> {
        let Sighted { moves, subject, calls, .. } = sighted;
        let is_acknowledged = |side: usize| {
            let receipt = receipt(&calls[side], subject, &moves[side]);
            moves[side].role.is_view() || receipt.is_some_and(|it| self.serial.receipts[side].contains(&it))
        };
        let orders = possible_orders([is_acknowledged(0), is_acknowledged(1)]);

        let is_single_action = self.serial.refuses_second && moves.iter().all(|own| own.role == Role::Action);
        let has_succeeded_twice = is_single_action && (0..2).all(is_acknowledged);
        self.effects = match moves.each_ref().map(|own| own.role) {
            _ if has_succeeded_twice => Effects::Once,
            _ if is_single_action && (0..2).any(is_acknowledged) => Effects::NotDoubled,
            [Role::Action, Role::Update] if (0..2).all(is_acknowledged) => Effects::Kept,
            [Role::Action, Role::Action] if (0..2).all(is_acknowledged) => Effects::Counted,
            _ => Effects::Ignored,
        };
        let store = self.target.stores[0];

        sleep(self.target.collection().lag).await;
        let state = Snapshot::take(self.target, subject, moves).await;
        if state.as_ref().is_ok_and(|state| state.values.is_empty()) {
            return Err(Unusable);
        }
        let difference = if !state.as_ref().is_ok_and(|state| self.is_serial(state, &orders)) {
            if let Ok(state) = &state
                && (0..2).all(|side| calls[side].is_accepted())
            {
                let expected = BOTH_ORDERS.map(|order| self.expected(order, state));
                let race = sighted.with_state(store, state, &expected, has_succeeded_twice);
                reports::note_unconfirmed(store.session.context, &race, calls);
            }

            let difference = self.lasting_difference(sighted, &orders, Look::UntilRight).await?;
            self.doubts += u32::from(difference.is_none());
            difference
        } else if !has_succeeded_twice {
            None
        } else if let Some(race) = sighted.with_two_results(store) {
            self.confirm(race);
            None
        } else {
            self.late_difference(sighted, &orders).await?
        };

        match difference {
            None => {}
            Some(Err(call)) => self.confirm(sighted.with_failing_view(store, &call)),
            Some(Ok(state)) => {
                let expected = Vec::from_iter(orders.iter().map(|order| self.expected(order, &state)));
                if matches!(self.effects, Effects::Counted) {
                    self.suspicion = sighted.lost_count(&state, &expected[0]);
                }
                if let Some(why) = &self.suspicion {
                    super::check().undecided(Reason::Inconclusive, why.clone());
                } else {
                    let is_twice = matches!(self.effects, Effects::Once | Effects::NotDoubled);
                    self.confirm(sighted.with_state(store, &state, &expected, is_twice));
                }
            }
        }
        self.count_verdict();
        Ok(())
    }

    /// An action has succeeded twice, and its item looks right. A job may still book it twice, so the first such item is watched.
    async fn late_difference(
        &mut self,
        sighted: &Sighted<'_>,
        orders: &[Order],
    ) -> Result<Option<Reading<Snapshot>>, Unusable> {
        if std::mem::replace(&mut self.has_awaited_jobs, true) {
            return Ok(None);
        }

        let early_states = self.serial.states.clone();
        let difference = self.lasting_difference(sighted, orders, Look::AtEnd).await?;
        if difference.is_none() {
            self.serial.states = early_states;
            let plan = &self.target.stores[0].session.context.run.parameters().pairs;
            if plan.as_ref().and_then(|plan| plan.only.as_ref()) == Some(&shape_of_double_effect(self.name()))
            {
                let why = format!(
                    "{}: both still succeed at once, and the reads may only hide the effect",
                    self.name()
                );
                super::check().undecided(Reason::Inconclusive, why);
            }
            note(&format!(
                "succeeds once in series, and twice at once with no visible harm ({})",
                self.name()
            ));
        }
        Ok(difference)
    }

    /// What `state` must have in common with the outcome of `order`.
    fn expected(&self, order: Order, state: &Snapshot) -> Snapshot {
        let mut expected = self.serial.states[order].clone();
        expected.values.retain(|key, _| !self.serial.varying.contains(key));

        let initial = |key: &Key| self.serial.initial.as_ref().and_then(|initial| initial.values.get(key));
        let is_effect = |key: &Key, value: &String| is_of_server(key, value) && initial(key) != Some(value);
        let mut effects = expected.values.iter().filter(|(key, value)| is_effect(key, value));
        let compares_effects = match self.effects {
            Effects::Ignored => false,
            Effects::Once | Effects::NotDoubled | Effects::Counted => true,
            Effects::Kept => effects.all(|(key, _)| state.values.get(key) == initial(key)),
        };

        let is_compared = |key: &Key, value: &String| {
            let is_exempt = match self.effects {
                Effects::Counted => value.parse::<f64>().is_err(),
                Effects::NotDoubled => !is_doubled([initial(key), Some(value), state.values.get(key)]),
                _ => false,
            };
            compares_effects && is_effect(key, value) && !is_exempt
        };
        expected.values.retain(|key, value| !is_of_server(key, value) || is_compared(key, value));
        expected
    }

    fn is_serial(&self, state: &Snapshot, orders: &[Order]) -> bool {
        let mut known = orders.iter().filter(|order| self.serial.states.contains_key(*order));
        known.any(|order| state.differences(&self.expected(order, state)).next().is_none())
    }

    /// Returns the state of the subject, or its failing read, if that stays unlike new attempts in the `orders`.
    async fn lasting_difference(
        &mut self,
        sighted: &Sighted<'_>,
        orders: &[Order],
        look: Look,
    ) -> Result<Option<Reading<Snapshot>>, Unusable> {
        let mut controls = Vec::new();
        for order in orders.repeat(CONTROLS) {
            controls.extend(self.in_series(sighted.moves, order).await.ok().map(|control| (order, control)));
        }
        let is_complete = controls.len() == orders.len() * CONTROLS;

        // The controls are read at the beginning of the wait, and again when caches and queues have had all their time.
        let waiting = settling(self.target.stores[0]);
        let mut has_states = is_complete && self.renew_states(&controls, sighted.moves).await.is_ok();
        let mut is_over = false;
        let result = loop {
            let state = Snapshot::take(self.target, sighted.subject, sighted.moves).await;
            let may_end = has_states && (is_over || look == Look::UntilRight);
            if may_end && state.as_ref().is_ok_and(|state| self.is_serial(state, orders)) {
                break Ok(None);
            }
            if is_over {
                // A race that has damaged the whole collection also breaks the attempts in series.
                let is_shown = state.as_ref().map_or_else(|call| has_failed(call), |_| has_states);
                break if is_shown { Ok(Some(state)) } else { Err(Unusable) };
            }

            is_over = !waiting.pause().await;
            if is_over {
                has_states = is_complete && self.renew_states(&controls, sighted.moves).await.is_ok();
            }
        };

        for (_, control) in controls {
            self.target.clean_up(control).await;
        }
        result
    }

    /// Replaces the state of each order with what all its `controls` have in common now.
    async fn renew_states(
        &mut self,
        controls: &[(Order, Subject)],
        moves: &[Move; 2],
    ) -> Result<(), Unusable> {
        let mut states = BTreeMap::<Order, Snapshot>::new();
        for (order, control) in controls {
            let state = Snapshot::take(self.target, control, moves).await?;
            if state.values.is_empty() {
                return Err(Unusable);
            }
            states.entry(order).and_modify(|common| common.intersect(&state)).or_insert(state);
        }
        self.serial.states.extend(states);
        Ok(())
    }
}

/// Status 503 is also the answer of a proxy that limits the number of requests, and 507 that of a quota.
fn has_failed(call: &Call) -> bool {
    call.is_outage() && !call.has_no_effect() && !matches!(call.status(), Some(503 | 507))
}

fn receipt(call: &Call, subject: &Subject, own: &Move) -> Option<String> {
    let item = &subject.items[usize::from(own.role == Role::CreateOther)];
    call.success()?.receipt(&item.marker)
}

/// Takes the values of a member in a new item, after one action, and now.
fn is_doubled(values: [Option<&String>; 3]) -> bool {
    let [Some(initial), Some(once), Some(now)] = values.map(|value| value?.parse::<f64>().ok()) else {
        return false;
    };
    let step = once - initial;
    (now - once - step).abs() < step.abs() / 1e6
}

/// A request that was not acknowledged may be missing.
fn possible_orders([has_first, has_second]: [bool; 2]) -> Vec<Order> {
    let shorter: [(Order, bool); 3] =
        [(&[0], !has_second), (&[1], !has_first), (&[], !has_first && !has_second)];
    let possible = shorter.into_iter().filter(|(_, is_possible)| *is_possible).map(|(order, _)| order);
    BOTH_ORDERS.into_iter().chain(possible).collect()
}
