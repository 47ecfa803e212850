//! Tries one pair of writes at many offsets, and judges each outcome by the claims of both.
//!
//! Most pairs break no claim, so the requests are sent in series only when that is needed.
//!
//! Invariant: a broken claim is a race only if it stays broken after jobs have had their time, and if both orders keep it, before and
//! after that wait.

use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use sim_io::parts;
use sim_runtime::check::Reason;

use super::claims::Claim;
use super::growth::{self, Usual};
use super::repeats::Repeat;
use super::replies::Head;
use super::trials::{Alone, Timing, Trial, Trials};
use super::{differences, findings};
use crate::client::call::Call;
use crate::context::world::note;
use crate::pairs::attempt::has_failed;
use crate::pairs::race::{Overlap, Race};
use crate::pairs::score::{Contender, Score};
use crate::pairs::serial::{BOTH_ORDERS, Order};
use crate::pairs::{guarantees, offsets, proof, reports};
use crate::plan::has_word;
use crate::plan::pairs::FailedPair;

/// A pair that gets so many attempts can afford those in series, which the notes about other differences need.
const TRIES_BEFORE_SERIES: u32 = 4;
/// After so many outcomes that a job has repaired, the pair costs more than it shows.
const MOST_REPAIRS: u32 = 3;

/// A claim, with the side of the pair that makes it.
type Owned<'c> = (usize, &'c Claim);

pub(super) struct RowContest<'a, 'b> {
    pub(super) trials: &'b Trials<'a, 'b>,
    /// The places of its writes.
    pub(super) pair: [usize; 2],
    pub(super) name: String,
    /// One for each side, from the first attempt on.
    pub(super) alone: Vec<&'b Alone>,
    /// Those that no trial in series has broken.
    claims: Vec<Owned<'b>>,
    /// The latest trial of each order.
    pub(super) in_series: Vec<Trial>,
    /// The orders in which the second request keeps failing.
    pub(super) failing_orders: Vec<Order>,
    /// A request that has failed since the latest attempt at once, although it works otherwise.
    pub(super) later_error: Option<Rc<Call>>,
    /// Whether the second of two equal requests is refused in series. It is only learned if a table needs that.
    refuses_repeat: bool,
    /// Whether its trials wait for late jobs.
    is_patient: bool,
    /// Whether a request that wrote nothing has told its user so, or has left the write to a job.
    handles_conflicts: bool,
    /// Whether the suspicion of its score is about such a request.
    suspects_unwritten: bool,
    repairs: u32,
    is_open: bool,
    pub(super) score: Score,
}

impl Contender for RowContest<'_, '_> {
    fn score(&self) -> &Score {
        &self.score
    }

    /// A slow write, such as one that hashes a password, must not use up the budget of all.
    fn group(&self) -> &str {
        &self.name
    }

    fn has_alike_requests(&self) -> bool {
        self.pair[0] == self.pair[1]
    }

    fn is_likely(&self) -> bool {
        false
    }

    fn is_open(&self) -> bool {
        // An error of a pair that leaves wrong data has the same cause, but a timeline may ask for it.
        let is_wanted = self.trials.context().pairs.as_ref().is_some_and(|plan| plan.only.is_some());
        let is_decided = self.score.has_wrong_data() && !is_wanted;

        self.is_open && !is_decided && self.repairs < MOST_REPAIRS && self.trials.breakdown().is_none()
    }

    fn as_failed(&self) -> FailedPair {
        let kept = self.claims.iter().filter(|_| !self.in_series.is_empty());
        let kinds = BTreeSet::from_iter(kept.map(|(side, claim)| (claim.guarantee(), side, claim.table())));
        let mut guarantees = Vec::from_iter(kinds.iter().map(|(guarantee, ..)| *guarantee));
        guarantees.dedup();

        let writes = self.pair.map(|place| self.trials.writes[place].name.clone()).into();
        FailedPair { name: self.name.clone(), guarantees, effects: Some(kinds.len()), writes }
    }

    async fn attempt(&mut self) {
        let is_ready = !self.alone.is_empty() || self.begin().await.is_some();
        self.is_open = is_ready && self.race().await.is_some();

        // No error at once has preceded it, and it has not occurred again.
        if let Some(call) = self.later_error.take() {
            let fact = format!("after {}, {} once, without a second request", self.name, call.sentence());
            self.score.suspicion.get_or_insert(fact);
        }
    }
}

impl<'a, 'b> RowContest<'a, 'b> {
    pub(super) fn new(trials: &'b Trials<'a, 'b>, pair: [usize; 2]) -> Self {
        let [first, second] = pair.map(|place| &trials.writes[place].name);
        Self {
            trials,
            pair,
            name: if first == second { format!("{first} twice") } else { format!("{first} and {second}") },
            alone: Vec::new(),
            claims: Vec::new(),
            in_series: Vec::new(),
            failing_orders: Vec::new(),
            later_error: None,
            refuses_repeat: false,
            is_patient: false,
            handles_conflicts: false,
            suspects_unwritten: false,
            repairs: 0,
            is_open: true,
            score: Score::default(),
        }
    }

    /// Lists the pair if it was never judged. A suspicion that no later attempt has settled makes the check undecided.
    pub(super) fn conclude(&self) {
        self.gap().inspect(|gap| note(gap));
        if let Some(why) = self.score.suspicion.clone().filter(|_| !self.score.has_wrong_data()) {
            reports::check().undecided(Reason::Inconclusive, why);
        }
    }

    fn gap(&self) -> Option<String> {
        match self.score {
            Score { judged: 1.., .. } => None,
            Score { tries: 1.., .. } => {
                Some(format!("sent at once, but its outcome could not be judged: {}", self.name))
            }
            _ if self.is_open => Some(reports::LEFT_TO_LATER_SEEDS.to_owned()),
            _ => self
                .has_alike_requests()
                .then(|| format!("not sent at once, since it has lost its effect: {}", self.name)),
        }
    }

    /// Collects the claims. Here and below, `None` means that the pair cannot be sent any more.
    async fn begin(&mut self) -> Option<()> {
        self.alone = vec![self.trials.alone(self.pair[0]).await?, self.trials.alone(self.pair[1]).await?];

        let is_one_write = self.has_alike_requests();
        for (side, alone) in self.alone.iter().enumerate().take(self.orders().len()) {
            let applies = |claim: &&Claim| is_one_write || !claim.is_about_repeats();
            self.claims.extend(alone.claims.iter().filter(applies).map(|claim| (side, claim)));
        }

        if let Some(stored) = self.trials.context().pairs.as_ref().and_then(proof::failed_pair) {
            self.try_in_series(None).await?;
            let present = if self.updates_in_place() { stored.clone() } else { self.as_failed() };
            let lost = stored.guarantees.iter().find(|needed| !present.guarantees.contains(needed));
            guarantees::compare(Some(&stored), &present, lost.copied());
        }
        Some(())
    }

    /// Whether a write that has duplicated a row by deleting and inserting it now updates that row. It then makes other claims.
    fn updates_in_place(&self) -> bool {
        let wanted = self.trials.context().pairs.as_ref().and_then(|plan| plan.only.as_ref());
        self.claims.iter().any(|(_, claim)| {
            matches!(claim, Claim::Updated { .. })
                && wanted == Some(&findings::shape_of_duplicate(claim.table()))
                && self.in_series.iter().all(|trial| trial.effect.inserted(claim.table()).next().is_none())
        })
    }

    fn orders(&self) -> &'static [Order] {
        &BOTH_ORDERS[..if self.has_alike_requests() { 1 } else { 2 }]
    }

    /// Either write may be the one that writes old values back, so the second attempt is the first with the roles swapped.
    fn delays(&self) -> [Duration; 2] {
        let is_swapped = self.score.tries == 1 && !self.has_alike_requests();
        let (sides, number) = if is_swapped { ([1, 0], 0) } else { ([0, 1], self.score.tries) };

        let latencies = sides.map(|side| self.alone[side].trial.calls[0].latency);
        let delays = offsets::delays(&self.name, self.has_alike_requests(), latencies, number);
        sides.map(|side| delays[side])
    }

    /// A guard that is right for two requests may not be for three, as when the refused one releases it. So every second attempt in
    /// the check of a fix has a third request.
    fn timing(&self, delays: [Duration; 2]) -> Timing {
        let number = self.score.tries;
        let plan = self.trials.context().pairs.as_ref();
        let checks_fix = plan.is_some_and(|plan| proof::is_beyond_failure(plan, number));
        if !checks_fix || !self.has_alike_requests() || number % 2 == 1 {
            return Timing::AtOnce { delays, follower: None };
        }

        let third = offsets::delay_of_third(self.alone[0].trial.calls[0].latency, number);
        Timing::Thrice { delays: [delays[0], delays[1], third] }
    }

    async fn race(&mut self) -> Option<()> {
        // Most creates may be repeated. Learning that first is cheaper than the wait for jobs after a broken claim.
        let is_due = self.has_alike_requests() || self.score.tries == TRIES_BEFORE_SERIES;
        if self.in_series.is_empty() && is_due {
            self.try_in_series(None).await?;
        }

        let delays = self.delays();
        let trial = self.trials.send(&self.pair, self.timing(delays)).await?;
        self.score.tries += 1;

        if let Some(number) = trial.calls.iter().position(|call| has_failed(call)) {
            return self.judge_error(&trial, number, delays).await;
        }
        if !trial.has_written || self.score.has_wrong_data() {
            return Some(());
        }

        // A request that was turned away may have met no other, so only wrong rows say something.
        let is_limited = trial.calls.iter().any(|call| call.is_outage() || call.is_throttled());
        self.judge_rows(&trial, delays).await?;
        if !is_limited || self.score.has_wrong_data() {
            self.score.count_verdict();
        }
        Some(())
    }

    pub(super) async fn judge_rows(&mut self, trial: &Trial, delays: [Duration; 2]) -> Option<()> {
        let mut broken = self.broken_claims(trial).await;
        if broken.is_empty() && trial.calls.len() > self.pair.len() {
            // The outcomes in series are those of two requests.
        } else if broken.is_empty() {
            self.judge_differences(trial);
            match self.usual().broken_by(trial).filter(|_| self.score.suspicion.is_none()) {
                Some(claim) => self.judge_growth(&claim, trial).await?,
                None => self.judge_unwritten(trial, delays).await?,
            }
        } else {
            let (settled, _) = self.trials.settled(trial).await?;
            broken.retain(|(_, claim)| !claim.holds(&settled.effect));
            self.repairs += u32::from(broken.is_empty());
            self.judge_broken(broken, &settled).await?;
        }
        Some(())
    }

    fn usual(&self) -> Usual<'_> {
        Usual { alone: &self.alone, in_series: &self.in_series, refuses_repeat: self.refuses_repeat }
    }

    /// The table of `suspect` has grown more than in series. Nothing shows that its rows must not repeat, so that is no failure.
    async fn judge_growth(&mut self, suspect: &Claim, trial: &Trial) -> Option<()> {
        let (settled, _) = self.trials.settled(trial).await?;
        let was_patient = self.is_patient;
        self.try_in_series(Some(suspect)).await?;

        match self.usual().broken_by(&settled).filter(|_| was_patient == self.is_patient) {
            Some(claim) => self.score.suspicion = Some(findings::excess(&claim, &self.name, &settled)),
            None => self.repairs += 1,
        }
        Some(())
    }

    /// A request has had its usual redirect, but has never written its value. Only the next page says whether it was refused, and two
    /// requests of one session can overwrite each other's messages. So a missing refusal is no proof.
    async fn judge_unwritten(&mut self, trial: &Trial, delays: [Duration; 2]) -> Option<()> {
        if self.unwritten(trial).is_some() && self.in_series.is_empty() {
            self.try_in_series(None).await?;
        }
        let Some((side, claim)) = self.unwritten(trial) else { return Some(()) };

        let again = self.trials.send(&self.pair, Timing::AtOnce { delays, follower: Some(side) }).await?;
        if self.unwritten(&again) != Some((side, claim)) {
            return Some(());
        }
        if self.has_complaint(&again, side).await || claim.holds(&self.trials.settled(&again).await?.0.effect)
        {
            self.handles_conflicts = true;
            self.score.suspicion.take_if(|_| std::mem::take(&mut self.suspects_unwritten));
        } else if self.score.suspicion.is_none() {
            let fact = findings::fact(claim, &self.name, &self.trials.writes[self.pair[side]].name, &again);
            self.suspects_unwritten = true;
            self.score.suspicion =
                Some(format!("table `{}`: {fact}. No page says that it was refused", claim.table()));
        }
        Some(())
    }

    fn unwritten(&self, trial: &Trial) -> Option<Owned<'b>> {
        let is_unwritten = |&(side, claim): &Owned<'b>| {
            !claim.is_about_repeats() && !claim.holds(&trial.effect) && self.has_usual_head(trial, side)
        };
        self.claims.iter().copied().find(is_unwritten).filter(|_| !self.handles_conflicts)
    }

    async fn judge_broken(&mut self, broken: Vec<Owned<'b>>, trial: &Trial) -> Option<()> {
        let first = |claims: &[Owned<'b>]| broken.iter().copied().find(|it| claims.contains(it));
        if self.in_series.is_empty() {
            self.try_in_series(None).await?;
        }
        let Some((_, suspect)) = first(&self.claims) else { return Some(()) };
        if self.is_known_cause(&findings::shape_of_claim(suspect)) {
            self.claims.retain(|it| !broken.contains(it));
            return Some(());
        }

        // A late job of an earlier trial may have written the rows. The next attempt, which waits for those, will tell.
        let was_patient = self.is_patient;
        if self.try_in_series(Some(suspect)).await.is_none() {
            let shape = findings::shape_of_claim(suspect);
            self.score.suspicion =
                Some(format!("{shape} after {}, which then no longer works in series", self.name));
            return None;
        }
        let Some((side, claim)) = first(&self.claims).filter(|_| was_patient == self.is_patient) else {
            return Some(());
        };

        let fact = findings::fact(claim, &self.name, &self.trials.writes[self.pair[side]].name, trial);

        // A second row in a cache is mostly harmless, even if no other table has the data of the write.
        if matches!(claim, Claim::Once { .. }) && has_word(claim.table(), "cache") {
            self.score.suspicion = Some(format!("{}; {fact}", findings::shape_of_claim(claim)));
            self.claims.retain(|(_, other)| *other != claim);
            return Some(());
        }

        let evidence = findings::evidence(claim, trial, &self.in_series[side]);
        self.confirm(self.overlap(trial).race(findings::shape_of_claim(claim), &fact, evidence));
        Some(())
    }

    /// Sends each order, and drops the claims that one of them breaks. With a `suspect`, it also waits for jobs.
    pub(super) async fn try_in_series(&mut self, suspect: Option<&Claim>) -> Option<()> {
        let mut trials = Vec::new();
        for order in self.orders() {
            let mut trial = self.trials.send(&self.pair, Timing::InSeries(order)).await?;
            if trial.calls.iter().any(|call| has_failed(call)) && !self.failing_orders.contains(order) {
                self.judge_error_in_series(order, &trial).await?;
                trial = self.trials.send(&self.pair, Timing::InSeries(order)).await?;
            }

            // Refused requests keep every claim, and prove nothing.
            let is_limited = trial.calls.iter().any(|call| call.is_throttled());
            if is_limited || !trial.has_written {
                return None;
            }

            if let Some(claim) = suspect {
                let (settled, lag) = self.trials.settled(&trial).await?;
                let writes = |it: &Trial| {
                    it.whole_effect.changes.iter().filter(|it| it.table.name == claim.table()).count()
                };
                if writes(&settled) > writes(&trial) {
                    self.trials.raise_lags(&self.pair, lag);
                    self.is_patient = true;
                }
                trial = settled;
            }

            let broken = self.broken_claims(&trial).await;
            self.claims.retain(|it| !broken.contains(it));
            self.keep_refused_repeats(&trial).await;
            trials.push(trial);
        }

        self.in_series = trials;
        Some(())
    }

    /// The claims that do not hold after the latest `trial`, although their writes have succeeded.
    async fn broken_claims(&self, trial: &Trial) -> Vec<Owned<'b>> {
        let mut broken = Vec::new();
        // A message is shown only once.
        let mut complaints = [None::<bool>; 2];

        for &(side, claim) in self.claims.iter().filter(|(_, claim)| !claim.holds(&trial.effect)) {
            let has_succeeded = match claim {
                _ if claim.is_about_repeats() => true,
                _ if !self.has_usual_head(trial, side) => false,
                _ if claim.was_committed(&trial.effect) => true,
                // See `judge_unwritten`.
                _ if trial.is_at_once && trial.calls[side].status().is_some_and(|it| it / 100 == 3) => false,
                _ => match complaints[side] {
                    Some(has_complaint) => !has_complaint,
                    None => !*complaints[side].insert(self.has_complaint(trial, side).await),
                },
            };
            broken.extend(has_succeeded.then_some((side, claim)));
        }
        broken
    }

    /// Drops the claims against duplicates, unless the second request of the latest `trial` in series was refused.
    async fn keep_refused_repeats(&mut self, trial: &Trial) {
        let alone = self.alone[0];
        let repeat = Repeat { claims: &alone.claims, once: &alone.trial.effect, twice: &trial.effect };
        self.claims.retain(|(_, claim)| repeat.keeps(claim));

        let needs_refusal = self.claims.iter().any(|(_, claim)| repeat.needs_refusal(claim));
        let claims = self.claims.iter().map(|(_, claim)| *claim);
        let has_other_rows =
            self.has_alike_requests() && growth::has_unclaimed_rows(&alone.trial.whole_effect, claims);
        if !needs_refusal && !has_other_rows {
            return;
        }

        self.refuses_repeat = !self.has_usual_head(trial, 1) || self.has_complaint(trial, 1).await;
        if !self.refuses_repeat {
            self.claims.retain(|(_, claim)| !repeat.needs_refusal(claim));
        }
    }

    fn has_usual_head(&self, trial: &Trial, side: usize) -> bool {
        Head::of(&trial.calls[side], &trial.effect) == self.alone[side].head
    }

    async fn has_complaint(&self, trial: &Trial, side: usize) -> bool {
        self.trials.wording(trial, side).await.says_more_than(&self.alone[side].wording)
    }

    fn judge_differences(&mut self, trial: &Trial) {
        if self.in_series.is_empty() || !(0..2).all(|side| self.has_usual_head(trial, side)) {
            return;
        }

        let alone = self.alone[0];
        let repeat =
            Repeat { claims: &alone.claims, once: &alone.trial.effect, twice: &self.in_series[0].effect };
        if let Some((table, column)) =
            repeat.unmoved_amount(&trial.effect).filter(|_| self.has_alike_requests())
        {
            let fact = format!("both succeed, but `{column}` changes less often than one after the other");
            self.score.suspicion = Some(format!("table `{table}`: after {} at once, {fact}", self.name));
            return;
        }

        let in_series = Vec::from_iter(self.in_series.iter().map(|trial| &trial.whole_effect));
        for table in differences::tables(&trial.whole_effect, &in_series) {
            let difference = differences::in_words(&trial.whole_effect, in_series[0], table);
            let event = format!("table `{table}` ends unlike in series {difference}, which may do no harm");
            if self.trials.causes.borrow_mut().insert(event.clone()) {
                note(&format!("{event} ({})", self.name));
            }
        }
    }

    /// Whether the run has a race with this `shape`. If that is of another pair, a note names this one too.
    pub(super) fn is_known_cause(&self, shape: &str) -> bool {
        let is_known = self.trials.causes.borrow().contains(shape);
        if is_known && self.score.races.iter().all(|race| race.shape != shape) {
            note(&format!("{shape}, also after {}", self.name));
        }
        is_known
    }

    pub(super) fn overlap<'c>(&self, trial: &'c Trial) -> Overlap<'c> {
        Overlap { server: self.trials.server(), before: None, calls: &trial.calls, tries: self.score.tries }
    }

    pub(super) fn confirm(&mut self, mut race: Race) {
        if self.trials.has_two_logins() && race.details.has::<parts::Overlap>() {
            let advice = "give each request its own login, since two requests of one session may not overlap";
            race.details = race.details.advice([advice.to_owned()]);
        }

        self.trials.causes.borrow_mut().insert(race.shape.clone());
        self.score.confirm(self.trials.context(), self.as_failed(), race);
    }
}
