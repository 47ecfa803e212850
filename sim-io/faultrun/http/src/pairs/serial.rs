//! Learns what the two requests of a pair do one after the other.
//!
//! Not here: which parts of that an attempt at once must repeat (`expectation.rs`).

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use sim_io::time::sleep;

use super::attempt::{Subject, Target};
use super::moves::{Move, Role};
use super::snapshot::{Key, Snapshot, is_doubled};
use crate::client::call::Call;
use crate::items::store::Reading;

/// The sides of a pair that are sent in series, in their order.
pub(super) type Order = &'static [usize];
pub(super) const BOTH_ORDERS: [Order; 2] = [&[0, 1], &[1, 0]];

/// Each order is repeated so often before a race is reported.
pub(super) const CONTROLS: usize = 2;

/// The outcomes of one pair in series.
pub(super) struct Serial<'a, 'b> {
    pub(super) target: &'b Target<'a, 'b>,
    pub(super) states: BTreeMap<Order, Snapshot>,
    /// For each side: its time, and the outlines of its accepted answers.
    pub(super) latencies: [Duration; 2],
    pub(super) receipts: [BTreeSet<String>; 2],
    /// Whether a request is refused when it comes second.
    pub(super) refuses_second: bool,
    /// Whether an action that is refused the second time then has no effect.
    pub(super) acts_once: bool,
    /// For an action that is sent twice: the number of members that it changes at once.
    pub(super) effects: Option<usize>,
    /// A new item, and the values in which other new items differ from it.
    pub(super) initial: Option<Snapshot>,
    pub(super) varying: BTreeSet<Key>,
}

/// The pair cannot be judged any further. This has the request that is the cause, if one is.
pub(super) struct Unusable(pub(super) Option<Rc<Call>>);

impl From<Rc<Call>> for Unusable {
    fn from(call: Rc<Call>) -> Self {
        Self(Some(call))
    }
}

impl<'a, 'b> Serial<'a, 'b> {
    pub(super) fn new(target: &'b Target<'a, 'b>) -> Self {
        Self {
            target,
            states: BTreeMap::new(),
            latencies: Default::default(),
            receipts: Default::default(),
            refuses_second: false,
            acts_once: false,
            effects: None,
            initial: None,
            varying: BTreeSet::new(),
        }
    }

    pub(super) async fn learn(&mut self, moves: &[Move; 2]) -> Result<(), Unusable> {
        for order in BOTH_ORDERS {
            let state = self.state_after(moves, order).await?;
            self.states.insert(order, state);
        }

        let is_action_twice = moves.iter().all(|own| own.role == Role::Action);
        if let Some(initial) = self.initial.as_ref().filter(|_| is_action_twice) {
            let changed = initial.differences(&self.states[BOTH_ORDERS[0]]);
            self.effects = Some(changed.filter(|key| !self.varying.contains(key)).count());
        }
        if self.refuses_second && is_action_twice {
            let once = self.state_after(moves, &[0]).await;
            self.acts_once = once.is_ok_and(|once| !self.doubles_effect(&once));
        }

        let has_refused_update = self.refuses_second && moves.iter().all(|own| own.role == Role::Update);
        let shows_nothing = self.states.values().any(|state| state.values.is_empty());
        if has_refused_update || shows_nothing { Err(Unusable(None)) } else { Ok(()) }
    }

    async fn state_after(&mut self, moves: &[Move; 2], order: Order) -> Result<Snapshot, Unusable> {
        let subject = self.in_series(moves, order).await?;
        sleep(self.target.collection().lag).await;
        let state = Snapshot::take(self.target, &subject, moves).await;

        self.target.clean_up(subject).await;
        Ok(state?)
    }

    /// Whether two actions change a number by twice as much as the one that has left the state `once`.
    fn doubles_effect(&self, once: &Snapshot) -> bool {
        let states = [self.initial.as_ref(), Some(once), self.states.get(BOTH_ORDERS[0])];
        let mut steady = once.values.keys().filter(|key| !self.varying.contains(key));
        steady.any(|key| is_doubled(states.map(|state| state?.values.get(key))))
    }

    /// A new subject. For an action, it also learns which members differ between new items.
    pub(super) async fn prepare(&mut self, moves: &[Move; 2]) -> Reading<Subject> {
        let subject = self.target.prepare(moves).await?;
        if moves[0].role == Role::Action {
            // The first item is read twice, since each read may change a counter.
            if self.initial.is_none() {
                self.initial = Some(Snapshot::take(self.target, &subject, moves).await?);
            }
            let state = Snapshot::take(self.target, &subject, moves).await?;
            let initial = self.initial.as_ref().expect("it was just set");
            self.varying.extend(state.differences(initial).cloned());
        }
        Ok(subject)
    }

    pub(super) async fn in_series(&mut self, moves: &[Move; 2], order: Order) -> Result<Subject, Unusable> {
        let mut subject = self.prepare(moves).await?;
        let calls = self.target.in_series(&mut subject, moves, order).await;

        let has_failed = calls.iter().any(|call| call.is_outage() || call.is_throttled());
        if has_failed || calls.first().is_some_and(|call| !call.is_accepted()) {
            let first = order.first().map(|side| &moves[*side]).filter(|_| !calls[0].is_accepted());
            let action = first.filter(|own| own.role == Role::Action);
            self.target.refused_actions.borrow_mut().extend(action.map(|own| own.request.clone()));

            self.target.clean_up(subject).await;
            return Err(Unusable(calls.into_iter().find(|call| !call.is_accepted())));
        }

        for (&side, call) in order.iter().zip(&calls) {
            self.receipts[side].extend(receipt(call, &subject, &moves[side]));
            self.refuses_second |= !call.is_accepted();
        }
        if let (Some(&side), Some(call)) = (order.first(), calls.first()) {
            self.latencies[side] = call.latency;
        }
        Ok(subject)
    }

    /// Replaces the state of each order with what all its `controls` have in common now.
    pub(super) async fn renew_states(
        &mut self,
        controls: &[(Order, Subject)],
        moves: &[Move; 2],
    ) -> Result<(), Unusable> {
        let mut states = BTreeMap::<Order, Snapshot>::new();
        for (order, control) in controls {
            let state = Snapshot::take(self.target, control, moves).await?;
            if state.values.is_empty() {
                return Err(Unusable(None));
            }
            states.entry(order).and_modify(|common| common.intersect(&state)).or_insert(state);
        }
        self.states.extend(states);
        Ok(())
    }
}

pub(super) fn receipt(call: &Call, subject: &Subject, own: &Move) -> Option<String> {
    let item = &subject.items[usize::from(own.role == Role::CreateOther)];
    let answer = call.success()?;

    // A job may refuse another write for a conflict, but a delete that works in series leaves nothing to conflict with.
    let is_promised_delete = own.role == Role::Delete && answer.status == 202;
    answer.receipt(&item.marker).or_else(|| is_promised_delete.then(|| answer.status.to_string()))
}
