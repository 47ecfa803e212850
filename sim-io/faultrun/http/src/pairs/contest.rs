//! Tries one pair of requests at many offsets, and compares each outcome with those in series.
//!
//! The rule: the final state is that of some order of the acknowledged requests, and no request fails that does not fail in series.
//!
//! Invariant: an outcome that breaks the rule is a race only if new attempts in series, made after it, do not end alike, and if it
//! lasts for longer than a cache would.

use std::rc::Rc;

use sim_io::time::sleep;
use sim_runtime::check::{Reason, Why};

use super::attempt::{Target, has_failed, lasting_failure};
use super::controls::Look;
use super::expectation::{Effects, possible_orders};
use super::moves::{Move, Pair, Role};
use super::race::{Race, Sighted, shape_of_double_effect};
use super::score::{Contender, Score};
use super::serial::{BOTH_ORDERS, CONTROLS, Order, Serial, Unusable, receipt};
use super::snapshot::Snapshot;
use super::{guarantees, offsets, proof, reports};
use crate::client::advice;
use crate::client::call::Call;
use crate::context::world::note;
use crate::items::store::Reading;
use crate::plan::pairs::{FailedPair, Guarantee};

/// After so many outcomes that only seemed wrong, the pair costs more than it shows.
const MOST_DOUBTS: u32 = 6;

pub(super) struct Contest<'a, 'b> {
    target: &'b Target<'a, 'b>,
    pair: Pair,
    stage: Stage,
    serial: Serial<'a, 'b>,
    score: Score,
    doubts: u32,
    /// Whether an action has succeeded twice, and its item has been watched for late effects.
    has_awaited_jobs: bool,
    /// The last request that has failed in series.
    refusal: Option<Rc<Call>>,
}

enum Stage {
    Untried,
    /// This variant works in series.
    Racing(Rc<[Move; 2]>),
    Ended,
    /// The client cannot send the pair as the server wants it.
    Omitted,
}

impl Contender for Contest<'_, '_> {
    fn score(&self) -> &Score {
        &self.score
    }

    fn group(&self) -> &str {
        &self.target.collection().name
    }

    fn has_alike_requests(&self) -> bool {
        let [first, second] = &self.pair.variants[0];
        first.request.method == second.request.method && first.request.path == second.request.path
    }

    /// Most races are between two writes of one item.
    fn is_likely(&self) -> bool {
        let [second, first] = self.roles();
        first == second || first == Role::Update
    }

    fn is_open(&self) -> bool {
        !matches!(self.stage, Stage::Ended | Stage::Omitted)
    }

    fn as_failed(&self) -> FailedPair {
        match &self.stage {
            Stage::Racing(moves) => self.with_guarantees(self.serial.guarantees(moves)),
            _ => self.with_guarantees(Vec::new()),
        }
    }

    async fn attempt(&mut self) {
        if let Stage::Untried = self.stage {
            self.stage = self.choose_variant().await;
        }
        let Stage::Racing(moves) = &self.stage else { return };
        let moves = moves.clone();

        let result = self.race(&moves).await;
        if result.is_err() || self.doubts > MOST_DOUBTS || self.score.races.iter().any(|race| race.is_lasting)
        {
            self.stage = Stage::Ended;
        }
    }
}

impl<'a, 'b> Contest<'a, 'b> {
    pub(super) fn new(target: &'b Target<'a, 'b>, pair: Pair) -> Self {
        Self {
            target,
            pair,
            stage: Stage::Untried,
            serial: Serial::new(target),
            score: Score::default(),
            doubts: 0,
            has_awaited_jobs: false,
            refusal: None,
        }
    }

    pub(super) fn name(&self) -> &str {
        &self.pair.name
    }

    /// Those of the second and the first request.
    pub(super) fn roles(&self) -> [Role; 2] {
        let [first, second] = &self.pair.variants[0];
        [second.role, first.role]
    }

    /// Explains `fact` with the request that has failed in series, if one has.
    pub(super) fn why_refused(&self, fact: &str) -> Option<Why> {
        let call = self.refusal.as_ref()?;
        Some(advice::shown_by(fact, call, advice::for_call(call, self.target.stores[0].session.has_login())))
    }

    /// Lists the pair if it was never judged, or if its answers hide a lost write.
    pub(super) fn note_gaps(&self) {
        if self.score.suspicion.is_some() {
            return;
        }

        let has_receipts = self.serial.receipts.iter().all(|receipts| !receipts.is_empty());
        let gap = match &self.stage {
            Stage::Omitted => return,
            Stage::Untried => return note(reports::LEFT_TO_LATER_SEEDS),
            Stage::Ended if self.score.tries == 0 => "not sent at once, since it does not work in series",
            _ if self.score.judged == 0 => "sent at once, but its outcome could not be judged",
            _ if self.doubts > MOST_DOUBTS => {
                let why = format!("the item often seemed wrong, but not after a wait: {}", self.name());
                return reports::check().undecided(Reason::Incomplete, why);
            }
            Stage::Racing(moves) if !has_receipts && !moves[0].role.is_view() => {
                "a lost write would not be seen, since its answers do not say whether it has succeeded"
            }
            _ => return,
        };
        note(&format!("{gap}: {}", self.name()));
    }

    fn confirm(&mut self, race: Race) {
        self.score.confirm(self.target.stores[0].session.context, self.as_failed(), race);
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
            self.serial = Serial::new(self.target);
            if let Err(Unusable(call)) = self.serial.learn(&moves).await {
                self.refusal = call;
            } else {
                self.judge_guarantees(&moves).await;
                return Stage::Racing(moves.into());
            }
        }
        Stage::Ended
    }

    /// Compares the outcomes in series with those of a stored failure. The attempts go on, since they may still prove a race.
    async fn judge_guarantees(&mut self, moves: &[Move; 2]) {
        let plan = self.target.stores[0].session.context.pairs.as_ref();
        let failed = plan.and_then(proof::failed_pair);
        let needed = failed.as_ref().map(|pair| pair.guarantees.clone()).unwrap_or_default();
        let lost = self.serial.lost_guarantees(&needed, moves).await;

        let present = self.with_guarantees(self.serial.guarantees(moves));
        guarantees::compare(failed.as_ref(), &present, lost.first().copied());
    }

    fn with_guarantees(&self, guarantees: Vec<Guarantee>) -> FailedPair {
        FailedPair {
            name: self.name().to_owned(),
            guarantees,
            effects: self.serial.effects,
            writes: Vec::new(),
        }
    }

    async fn race(&mut self, moves: &[Move; 2]) -> Result<(), Unusable> {
        let mut subject = self.serial.prepare(moves).await?;
        let delays =
            offsets::delays(self.name(), self.has_alike_requests(), self.serial.latencies, self.score.tries);
        let calls = self.target.at_once(&mut subject, moves, delays).await;
        self.score.tries += 1;

        let sighted = Sighted {
            name: self.name().to_owned(),
            moves,
            subject: &subject,
            calls: &calls,
            tries: self.score.tries,
        };
        let result = match calls.iter().position(|call| has_failed(call)) {
            Some(side) => self.judge_error(&sighted, side).await,
            // Its effect is unknown, and a proxy may only have limited the number of requests.
            None if calls.iter().any(|call| call.is_outage()) => Ok(()),
            // Further attempts only look for errors, which is cheap.
            None if self.score.has_wrong_data() || self.score.suspicion.is_some() => Ok(()),
            None => self.judge_state(&sighted).await,
        };
        self.target.clean_up(subject).await;
        result
    }

    async fn judge_error(&mut self, sighted: &Sighted<'_>, side: usize) -> Result<(), Unusable> {
        let race = sighted.with_error(self.target.stores[side], side);
        if self.score.races.iter().all(|known| known.shape != race.shape) {
            reports::note_unconfirmed(self.target.stores[0].session.context, &race, sighted.calls);
            for order in [BOTH_ORDERS; CONTROLS].concat() {
                let Ok(control) = self.serial.in_series(sighted.moves, order).await else {
                    // Either these requests also fail in series, or the race has left the server broken.
                    let store = self.target.stores[0];
                    let view = lasting_failure(store).await.ok_or(Unusable(None))?;
                    self.confirm(sighted.with_failing_view(store, &view));
                    return Ok(());
                };
                self.target.clean_up(control).await;
            }
            self.confirm(race);
        }
        self.score.count_verdict();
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
        let effects = match moves.each_ref().map(|own| own.role) {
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
            return Err(Unusable(None));
        }
        let difference = if !state.as_ref().is_ok_and(|state| self.serial.explains(state, &orders, effects)) {
            if let Ok(state) = &state
                && (0..2).all(|side| calls[side].is_accepted())
            {
                let expected = BOTH_ORDERS.map(|order| self.serial.expected(order, state, effects));
                let race = sighted.with_state(store, state, &expected, has_succeeded_twice);
                reports::note_unconfirmed(store.session.context, &race, *calls);
            }

            let difference =
                self.serial.lasting_difference(sighted, &orders, effects, Look::UntilRight).await?;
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
                let expected =
                    Vec::from_iter(orders.iter().map(|order| self.serial.expected(order, &state, effects)));
                if matches!(effects, Effects::Counted) {
                    self.score.suspicion = sighted.lost_count(&state, &expected[0]);
                }
                if let Some(why) = &self.score.suspicion {
                    reports::check().undecided(Reason::Inconclusive, why.clone());
                } else {
                    let is_twice = matches!(effects, Effects::Once | Effects::NotDoubled);
                    self.confirm(sighted.with_state(store, &state, &expected, is_twice));
                }
            }
        }
        self.score.count_verdict();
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
        let difference = self.serial.lasting_difference(sighted, orders, Effects::Once, Look::AtEnd).await?;
        if difference.is_none() {
            self.serial.states = early_states;
            let plan = &self.target.stores[0].session.context.pairs;
            if plan.as_ref().and_then(|plan| plan.only.as_ref()) == Some(&shape_of_double_effect(self.name()))
            {
                let why = format!(
                    "{}: both still succeed at once, and the reads may only hide the effect",
                    self.name()
                );
                reports::check().undecided(Reason::Inconclusive, why);
            }
            note(&format!(
                "succeeds once in series, and twice at once with no visible harm ({})",
                self.name()
            ));
        }
        Ok(difference)
    }
}
