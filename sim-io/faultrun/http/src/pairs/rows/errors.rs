//! Ranks the errors of a pair by their harm.
//!
//! | seen | verdict |
//! |---|---|
//! | wrong rows, with or without an error | a failure that names the rows |
//! | an error in series | a failure |
//! | an error only at once, after which other requests fail too, or no answer at all | a failure |
//! | any other error only at once | a warning, unless a timeline looks for it |
//!
//! The last kind is only a warning because it seldom deserves a fix: mostly a unique key refuses the loser of a race, and the rows are right.
//!
//! Not here: the errors of single requests (`lone_errors`).

use std::rc::Rc;
use std::time::Duration;

use sim_io::time::sleep;
use sim_runtime::check::Reason;
use sim_runtime::details::Details;

use super::contest::RowContest;
use super::findings;
use super::trials::{Timing, Trial};
use crate::client::advice;
use crate::client::answer::Silence;
use crate::client::call::Call;
use crate::pairs::attempt::has_failed;
use crate::pairs::race::Race;
use crate::pairs::score::Contender;
use crate::pairs::serial::Order;
use crate::pairs::{reports, stored};
use crate::writes::lone_errors::RECOVERY;

impl RowContest<'_, '_> {
    /// The request with this `number` has failed in the latest `trial`, which was at once.
    pub(super) async fn judge_error(
        &mut self,
        trial: &Trial,
        number: usize,
        delays: [Duration; 2],
    ) -> Option<()> {
        let call = &trial.calls[number];
        let effects = [0, 1].map(|side| &self.alone[side].trial.effect);
        let shape = findings::shape_of_error(effects, self.has_alike_requests(), call);
        let fact = format!("{} at once; one after the other, neither fails", self.name);
        let mut race =
            Race { has_wrong_data: false, ..self.overlap(trial).race(shape, &fact, trial.cause.clone()) };
        reports::note_unconfirmed(self.trials.context(), &race, &trial.calls);

        // A connection that the error has spoilt may fail only the very next request.
        self.later_error = self.trials.load_entrance().await.filter(has_failed).map(Rc::new);

        let mut is_open = true;
        if trial.has_written && !self.score.has_wrong_data() {
            is_open = self.judge_rows(trial, delays).await.is_some();
        }
        if self.in_series.is_empty() {
            is_open &= self.try_in_series(None).await.is_some();
        }
        if is_open && trial.has_written {
            self.score.count_verdict();
        }
        if !self.failing_orders.is_empty() && !self.is_error_wanted() {
            return is_open.then_some(());
        }

        let is_unanswered = matches!(call.outcome, Err(Silence::TimedOut(_)));
        let later_error = self.error_alone().await.or(self.later_error.take());
        if let Some(later) = &later_error {
            let harm = match self.stays_broken().await {
                true => "afterwards, the server keeps failing",
                false => "afterwards, a request that is sent alone fails too",
            };
            race.details.sentence += &format!("; {harm}");
            race.details.notes.push(format!("afterwards, {}", later.note()));
        }

        if later_error.is_some() || is_unanswered || self.is_error_wanted() {
            self.confirm_error(race);
        } else if !self.score.has_wrong_data() {
            self.warn(&race);
        }
        is_open.then_some(())
    }

    /// A request of the latest `trial` has failed, which has sent them in this `order`.
    pub(super) async fn judge_error_in_series(&mut self, order: Order, trial: &Trial) -> Option<()> {
        let [first, second] = [order[0], order[1]];
        if has_failed(&trial.calls[first]) {
            self.later_error = Some(trial.calls[first].clone());
            return (!self.stays_broken().await).then_some(());
        }

        let call = &trial.calls[second];
        let is_own = self.trials.is_own_error(call) || matches!(call.outcome, Err(Silence::TimedOut(_)));
        sleep(RECOVERY).await;
        let again = self.trials.send(&self.pair, Timing::InSeries(order)).await?;
        if !again.calls.iter().any(|call| has_failed(call)) {
            self.later_error = Some(call.clone());
            return Some(());
        }
        self.failing_orders.push(order);

        let [earlier, write] = [first, second].map(|side| &self.trials.writes[self.pair[side]]);
        let occasion = if self.has_alike_requests() { "the same request" } else { &earlier.name };
        let shape = format!("{} gets {} after {occasion}", write.name, call.result());
        let notes = [format!("first, {}", trial.calls[first].note()), format!("then, {}", call.note())];
        let details = Details::new(format!("{shape}; it works alone"))
            .on(self.trials.server())
            .notes(notes.into_iter().chain(trial.cause.clone()));
        let race = Race { shape, has_wrong_data: false, is_lasting: false, details };

        if is_own && !write.has_scripted_value() {
            self.confirm_error(race);
        } else {
            self.warn(&race);
        }
        let is_broken = has_failed(&again.calls[first]) && self.stays_broken().await;
        (!is_broken).then_some(())
    }

    /// Sends the first write alone, and returns it if it fails.
    async fn error_alone(&self) -> Option<Rc<Call>> {
        let trial = self.trials.send(&self.pair[..1], Timing::InSeries(&[0])).await?;
        Some(trial.calls[0].clone()).filter(|call| has_failed(call))
    }

    /// Whether a write that has worked alone keeps failing alone. No further pair can then be judged.
    async fn stays_broken(&self) -> bool {
        if self.trials.breakdown().is_some() {
            return true;
        }
        sleep(RECOVERY).await;
        let Some(call) = self.error_alone().await else { return false };

        let fact = format!("the server keeps failing after {}", self.name);
        self.trials.break_down(advice::shown_by(&fact, &call, advice::for_call(&call, true)));
        true
    }

    /// Whether the timeline has recorded an error at once. That is not fixed while any such error occurs.
    fn is_error_wanted(&self) -> bool {
        let wanted = self.trials.context().pairs.as_ref().and_then(|plan| plan.only.as_ref());
        wanted.is_some_and(|shape| stored::is_shape_of_error(shape))
    }

    fn confirm_error(&mut self, race: Race) {
        match self.trials.excuse_for_errors() {
            Some(why) => reports::check().undecided(Reason::Refused, why),
            None if self.is_known_cause(&race.shape) => {}
            None => self.confirm(race),
        }
    }

    fn warn(&self, race: &Race) {
        if self.trials.warnings.borrow_mut().insert(race.shape.clone()) {
            reports::warn(race);
        }
    }
}
