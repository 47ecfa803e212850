//! Makes a failing sequence shorter, as long as it raises the same alarm.
//!
//! Invariant: the result is the story of a sequence that has really failed, also if the object does not repeat.

use std::time::Duration;

use super::runner::Runner;
use crate::alarm::Alarm;
use crate::sequence::Attempt;
use crate::step::{CallId, CallStep, Origin, Step};
use crate::story::Line;

/// For an object whose runs differ, as with `select!` or under the simulator's orders of tasks.
pub(super) const MOST_TRIES: usize = 10;

/// Removing any two steps costs the square of their number.
const MOST_STEPS_FOR_PAIRS: usize = 14;

pub(super) struct Shrinker<'a, 'r> {
    runner: &'a mut Runner<'r>,
    alarm: &'a Alarm,
    has_time: &'a mut dyn FnMut(&Attempt) -> bool,
    best: Attempt,
    steps: Vec<Step>,
    /// For each candidate.
    tries: usize,
    /// A candidate to which the oracles add more steps is refused.
    most_implied: usize,
}

impl Shrinker<'_, '_> {
    /// Returns the shortest failure, and false if its replays have passed. Before each replay, `has_time` gets the shortest so far.
    pub(super) async fn shrink(
        runner: &mut Runner<'_>,
        failed: Attempt,
        alarm: &Alarm,
        has_time: &mut dyn FnMut(&Attempt) -> bool,
    ) -> (Attempt, bool) {
        let steps = failed.steps();
        let mut this = Shrinker {
            runner,
            alarm,
            has_time,
            best: failed,
            steps: steps.clone(),
            tries: 1,
            most_implied: usize::MAX,
        };

        // A hang costs its time limit in each replay.
        for _ in 0..if alarm.rule.is_fatal() { 1 } else { 3 } {
            if !this.accepts(&steps).await {
                this.tries = 3 * MOST_TRIES;
                if !this.accepts(&steps).await {
                    let was_not_tried = !this.may_go_on();
                    return (this.best, was_not_tried);
                }
                this.tries = MOST_TRIES;
                break;
            }
        }

        this.reduce().await;
        this.spell_out_implied_steps().await;
        let renumbered = renumbered(&this.steps);
        if renumbered != this.steps {
            this.accepts(&renumbered).await;
        }
        (this.best, true)
    }

    async fn reduce(&mut self) {
        loop {
            let before = self.length();
            self.remove_ranges().await;
            self.simplify().await;
            self.join_waits().await;
            if self.length() >= before && !self.remove_pair().await {
                break;
            }
        }
    }

    /// The oracles release guards and cancel calls of their own, so a story can lose the steps that matter, and show many that do not.
    async fn spell_out_implied_steps(&mut self) {
        let story = &self.best.story;
        let is_change =
            |line: &Line| line.is_implied && matches!(line.step, Some(Step::Release(_) | Step::Cancel(_)));
        let Some(last) = story.iter().rposition(is_change) else { return };
        let candidate = Vec::from_iter(story[..=last].iter().filter_map(|line| line.step.clone()));

        let before = self.best.clone();
        if self.accepts(&candidate).await {
            // The calls that made the oracles act are no longer needed.
            for index in (self.first_step()..self.steps.len()).rev() {
                if index < self.steps.len() && implied_steps(&self.best) > 0 {
                    self.most_implied = implied_steps(&self.best) - 1;
                    self.accepts_without(&[index]).await;
                }
            }
            self.most_implied = implied_steps(&self.best);
            self.reduce().await;
            self.most_implied = usize::MAX;
        }
        if implied_steps(&self.best) >= implied_steps(&before) {
            self.steps = before.steps();
            self.best = before;
        }
    }

    fn length(&self) -> usize {
        length(&self.steps)
    }

    fn may_go_on(&mut self) -> bool {
        self.runner.may_shrink(self.alarm) && (self.has_time)(&self.best)
    }

    async fn accepts(&mut self, candidate: &[Step]) -> bool {
        for _ in 0..self.tries {
            if !self.may_go_on() {
                break;
            }
            let attempt = self.runner.replay_for(candidate, self.alarm).await;
            if attempt.fails_like(self.alarm) && implied_steps(&attempt) <= self.most_implied {
                self.steps = attempt.steps();
                self.best = attempt;
                return true;
            }
        }
        false
    }

    /// The choices of the declaration come first.
    fn first_step(&self) -> usize {
        self.steps.len() - self.length()
    }

    async fn remove_ranges(&mut self) {
        let mut size = (self.length() / 4).max(1);
        while size > 0 {
            let mut end = self.steps.len();
            while end >= self.first_step() + size {
                let removed = Vec::from_iter(end - size..end);
                self.accepts_without(&removed).await;
                end = (end - size).min(self.steps.len());
            }
            size /= 2;
        }
    }

    /// Some steps cancel out, such as a send and its receive.
    async fn remove_pair(&mut self) -> bool {
        if self.length() > MOST_STEPS_FOR_PAIRS {
            return false;
        }
        for first in self.first_step()..self.steps.len() {
            for second in first + 1..self.steps.len() {
                if self.accepts_without(&[first, second]).await {
                    return true;
                }
            }
        }
        false
    }

    async fn accepts_without(&mut self, removed: &[usize]) -> bool {
        let mut candidate = Vec::new();
        let mut removed_calls = Vec::new();
        for (index, step) in self.steps.iter().enumerate() {
            match step {
                _ if !removed.contains(&index) => candidate.push(step.clone()),
                Step::Call(call) => removed_calls.push(call.id),
                _ => {}
            }
        }

        // In place of a clone, the declaration's handle often serves.
        let mut redirected = candidate.clone();
        for handle in redirected.iter_mut().filter_map(Step::handle_mut) {
            if removed_calls.contains(&handle.origin.call) {
                handle.origin = Origin::default();
            }
        }
        (redirected != candidate && self.accepts(&redirected).await) || self.accepts(&candidate).await
    }

    /// Several steps in a row may only let time pass.
    async fn join_waits(&mut self) {
        let time_of = |step: &Step| match step {
            Step::RunAll => Some(Duration::from_millis(1)),
            Step::Wait(time) => Some(*time),
            _ => None,
        };
        for index in (1..self.steps.len()).rev() {
            let Some([first, second]) = self.steps.get(index - 1..=index) else { continue };
            if let Some((first, second)) = time_of(first).zip(time_of(second)) {
                let mut candidate = self.steps.clone();
                candidate.splice(index - 1..=index, [Step::Wait(first + second)]);
                self.accepts(&candidate).await;
            }
        }
    }

    /// Tries the first value of each choice, and a plainer form of each step.
    async fn simplify(&mut self) {
        for index in 0..self.steps.len() {
            let Some(step) = self.steps.get(index) else { break };
            for plainer in plainer_forms(step) {
                let mut candidate = self.steps.clone();
                candidate.splice(index..=index, plainer);
                if self.accepts(&candidate).await {
                    break;
                }
            }
        }
    }
}

/// The plainest first. Without its step, a choice has its first value.
fn plainer_forms(step: &Step) -> Vec<Option<Step>> {
    match step {
        Step::Choose { .. } => vec![None],
        Step::Call(call) if !call.arguments.is_empty() => {
            vec![Some(Step::Call(CallStep { arguments: String::new(), ..call.clone() }))]
        }
        Step::PollWithNewWaker(id) => vec![Some(Step::Poll(*id))],
        Step::Pipe(step) => step.earlier_forms().into_iter().map(Step::Pipe).map(Some).collect(),
        Step::RunTasks => vec![Some(Step::RunAll)],
        Step::Wait(time) => {
            let shorter = [1, 100, 1_000].map(Duration::from_millis).into_iter().filter(|it| it < time);
            [Step::RunAll, Step::RunTasks].into_iter().chain(shorter.map(Step::Wait)).map(Some).collect()
        }
        _ => Vec::new(),
    }
}

/// The number of steps, without the choices of the declaration.
pub(super) fn length(steps: &[Step]) -> usize {
    steps.iter().filter(|step| !matches!(step, Step::Choose { .. })).count()
}

/// Polls of woken calls do not count: they only show where those calls end.
fn implied_steps(attempt: &Attempt) -> usize {
    attempt.story.iter().filter(|line| line.is_implied && !matches!(line.step, Some(Step::Poll(_)))).count()
}

/// The same steps, with calls that count from 1.
fn renumbered(steps: &[Step]) -> Vec<Step> {
    let mut old = vec![CallId::DECLARATION];
    let mut steps = steps.to_vec();
    for step in &mut steps {
        if let Step::Call(call) = step {
            old.push(call.id);
        }
        let renumber = |id: &mut CallId| id.0 = old.iter().position(|it| it == id).unwrap_or_default() as u32;
        if let Some(id) = step.call_mut() {
            renumber(id);
        }
        if let Some(handle) = step.handle_mut() {
            renumber(&mut handle.origin.call);
        }
    }
    steps
}
