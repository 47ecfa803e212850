//! Names the race behind a failure: the threads that were held, and what the others did meanwhile.
//!
//! Invariant: each line is a step of the run, in the order of the run. Only their choice is a guess.
//! Not here: the runs that provide the steps (`runs`).

mod runs;
mod thread_names;

use std::ops::Range;
use std::time::Duration;

use sim_io::story::TimelineEntries;
use sim_ordered::{CompactSort, OrderedSet};
use sim_runtime::words::{counted, escaped, millis};
use sim_world::thread_log::{Resource, Step, StepKind};

pub(crate) use self::runs::{explain_race, find_race};
use self::thread_names::ThreadNames;

const SHOWN_HOLDS: usize = 3;
/// The most steps that are shown: of other threads during a hold, of the held thread after it, and of a run without holds.
const DURING: usize = 7;
const AFTER: usize = 2;
const WITHOUT_HOLDS: usize = 10;
/// Of one thread in a row.
const IN_A_ROW: usize = 4;
/// Each is compared with all steps before it.
const SEARCHED_FAILURES: usize = 2_000;
/// The last steps before an error are among so many calls.
const CALLS_BEFORE_ALARM: u64 = 200;

/// CPython gives its lock to another thread after 5 ms, and Go a processor after up to 20 ms.
pub(crate) const INTERPRETER_SWITCH: Duration = Duration::from_millis(14);
const RUNTIME_SWITCH: Duration = Duration::from_millis(40);

/// A shorter hold is within the margin of nearly all tests.
pub(crate) const ORDER_ONLY: Duration = Duration::from_micros(500);

/// Why holds make a run fail.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum HoldEffect {
    /// Other threads come first.
    Order,
    /// Time passes.
    Time,
}

pub(crate) struct Race {
    pub steps: Vec<Step>,
    /// The number of holds before the failure. Only the last ones have steps.
    pub holds: usize,
    /// The failure is gone if [`Race::long_hold`] is half as long.
    pub needs_long_hold: bool,
}

/// The steps from the beginning of a hold until its thread goes on.
struct Hold {
    steps: Range<usize>,
    lasts: Duration,
}

fn is_same_thread(one: &Step, other: &Step) -> bool {
    (one.node, one.thread) == (other.node, other.thread)
}

fn is_call(step: &Step) -> bool {
    use StepKind::{Alarm, Call, Changed, Failed, Timeout};
    matches!(step.kind, Call | Changed(_) | Failed(_) | Alarm | Timeout) && !is_tick(step)
}

/// A timeout of an event loop, which does not say whose timer it is.
fn is_tick(step: &Step) -> bool {
    step.kind == StepKind::Timeout && step.frames.is_empty()
}

impl Race {
    /// The last ones, with preference for those during which another thread has used the same memory, or has run at all.
    fn shown_holds(&self) -> impl Iterator<Item = Hold> {
        let hold = |(start, step): (usize, &Step)| {
            let StepKind::Held(lasts) = step.kind else { return None };
            let release = self.later_steps(start).find(|at| self.steps[*at].kind == StepKind::Released);
            Some(Hold { steps: start..release.unwrap_or(self.steps.len()), lasts })
        };
        let mut holds: Vec<Hold> = self.steps.iter().enumerate().filter_map(hold).collect();
        holds.compact_sort_by_key(|hold| (self.has_access(hold), hold.steps.len() > 1, hold.steps.start));
        holds.into_iter().rev().take(SHOWN_HOLDS)
    }

    fn has_access(&self, hold: &Hold) -> bool {
        let steps = &self.steps[hold.steps.clone()];
        steps.iter().any(|step| step.kind == StepKind::Access(steps[0].thread))
    }

    pub(crate) fn shows_all_holds(&self) -> bool {
        self.shown_holds().count() == self.holds
    }

    /// Those of the same thread.
    fn later_steps(&self, start: usize) -> impl Iterator<Item = usize> {
        (start + 1..self.steps.len()).filter(move |at| is_same_thread(&self.steps[*at], &self.steps[start]))
    }

    /// The last timeout in the second half of a hold.
    fn late_timeout(&self, hold: &Hold) -> Option<usize> {
        let began_ns = self.steps[hold.steps.start].time_ns;
        let is_late = |step: &Step| {
            (hold.lasts / 2..=hold.lasts).contains(&Duration::from_nanos(step.time_ns - began_ns))
        };
        hold.steps.clone().rfind(|at| self.steps[*at].kind == StepKind::Timeout && is_late(&self.steps[*at]))
    }

    /// The length of a hold that may do more than let another thread run.
    pub(crate) fn long_hold(&self) -> Option<Duration> {
        let is_long = |hold: &Hold| {
            let is_switch = hold.lasts <= INTERPRETER_SWITCH
                && self.steps[hold.steps.clone()].iter().any(|step| step.kind == StepKind::Displaced);
            hold.lasts > RUNTIME_SWITCH || !is_switch && self.late_timeout(hold).is_some()
        };
        self.shown_holds().filter(is_long).map(|hold| hold.lasts).max()
    }

    /// For holds that are as short as the failure allows. `None` if the steps do not tell.
    pub(crate) fn effect(&self) -> Option<HoldEffect> {
        if !self.shows_all_holds() {
            return None;
        }
        // Such a hold changes no order. The thread's own timers, as those of tokio, leave no step when they expire.
        let is_lonely = |hold: Hold| {
            let steps = &self.steps[hold.steps];
            hold.lasts >= ORDER_ONLY && steps.iter().all(|step| is_same_thread(step, &steps[0]))
        };
        if self.long_hold().is_some() || self.holds > 0 && self.shown_holds().all(is_lonely) {
            return Some(HoldEffect::Time);
        }

        let lets_other_run = |hold: Hold| {
            let steps = &self.steps[hold.steps];
            let is_of_other = |step: &Step| !is_same_thread(step, &steps[0]) && !step.frames.is_empty();
            hold.lasts < ORDER_ONLY && steps.iter().any(is_of_other)
        };
        let is_order =
            self.shown_holds().any(|hold| self.has_access(&hold)) || self.shown_holds().all(lets_other_run);
        is_order.then_some(HoldEffect::Order)
    }

    pub(crate) fn has_conflict(&self) -> bool {
        self.conflict().is_some()
    }

    pub(crate) fn has_timeout(&self) -> bool {
        self.steps.iter().any(|step| step.kind == StepKind::Timeout)
    }

    /// The steps that explain a hold. Many threads often do the same, which is shown once.
    fn around(&self, hold: &Hold) -> Vec<usize> {
        let (held, mut seen) = (&self.steps[hold.steps.start], OrderedSet::new());
        let mut others: Vec<usize> = hold.steps.clone().collect();
        let has_access = self.has_access(hold);
        others.retain(|at| {
            let step = &self.steps[*at];
            let is_telling = match step.kind {
                StepKind::Access(of) => of == held.thread,
                StepKind::Entry => !has_access,
                _ => is_call(step),
            };
            is_telling
                && step.node == held.node
                && step.thread != held.thread
                && seen.insert((&step.text, step.frames.first()))
        });
        others.compact_sort_by_key(|at| {
            let rank = match self.steps[*at].kind {
                StepKind::Alarm => 0,
                StepKind::Access(_) => 1,
                StepKind::Changed(_) | StepKind::Timeout | StepKind::Entry => 2,
                _ => 3,
            };
            (rank, std::cmp::Reverse(*at))
        });
        others.truncate(DURING);
        let own = || self.later_steps(hold.steps.start);
        let after = own().filter(|at| *at > hold.steps.end && is_call(&self.steps[*at])).take(AFTER);
        let timeout = self.late_timeout(hold).filter(|_| self.needs_long_hold);
        others.extend(own().take_while(|at| *at <= hold.steps.end).chain(after).chain(timeout));
        others.push(hold.steps.start);
        // A thread without a line of its own is known by the line that has started it.
        let is_start = |step: &Step| step.node == held.node && step.kind == StepKind::Started(held.thread);
        others.extend(self.steps.iter().position(is_start).filter(|_| held.frames.is_empty()));
        others
    }

    /// From the first hold that is shown up to the first error that is printed after it.
    fn suspect_steps(&self) -> Range<usize> {
        let from = self.shown_holds().map(|hold| hold.steps.start).min().unwrap_or(0);
        let alarm = (from..self.steps.len()).find(|at| self.steps[*at].kind == StepKind::Alarm);
        from..alarm.map_or(self.steps.len(), |at| at + 1)
    }

    fn alarm(&self) -> Option<usize> {
        self.suspect_steps().next_back().filter(|at| self.steps[*at].kind == StepKind::Alarm)
    }

    /// The numbers of the calls that the explanation needs with their frames, however early they are.
    pub(crate) fn telling_calls(&self) -> Vec<u64> {
        let up_to = |at: usize| self.steps[at].call.saturating_sub(CALLS_BEFORE_ALARM)..=self.steps[at].call;
        let conflict = self.conflict().into_iter().flatten().map(|at| self.steps[at].call);
        conflict.chain(self.alarm().into_iter().flat_map(up_to)).collect()
    }

    /// A change, and a later call of another thread that has failed because of it.
    ///
    /// A program soon reports an error, so the last one counts. It does not notice a lock on a removed file, so the first of those
    /// comes before all errors: the last ones may be due to the cleanup after a failed test.
    fn conflict(&self) -> Option<[usize; 2]> {
        let failures = self.suspect_steps().filter(|at| matches!(self.steps[*at].kind, StepKind::Failed(_)));
        let is_lock = |at: &usize| matches!(&self.steps[*at].kind, StepKind::Failed(used) if matches!(used[..], [Resource::Removed(_)]));
        let locks = failures.clone().filter(is_lock).take(SEARCHED_FAILURES);
        locks.chain(failures.rev().take(SEARCHED_FAILURES)).find_map(|at| {
            let failed = &self.steps[at];
            let StepKind::Failed(used) = &failed.kind else { return None };
            let change = self.steps[..at].iter().rposition(|step| match &step.kind {
                StepKind::Changed(changed) => {
                    step.node == failed.node && changed.iter().any(|it| used.contains(it))
                }
                _ => false,
            })?;
            (self.steps[change].thread != failed.thread).then_some([change, at])
        })
    }

    /// The last steps before `end`, without the middle of a thread's long turn.
    fn last_steps(&self, end: usize) -> Vec<usize> {
        let all: Vec<usize> = (0..end).filter(|at| is_call(&self.steps[*at])).collect();
        let turns = all.chunk_by(|one, other| is_same_thread(&self.steps[*one], &self.steps[*other]));
        turns.rev().flat_map(|turn| turn.iter().rev().take(IN_A_ROW)).take(WITHOUT_HOLDS).copied().collect()
    }

    /// Sentences, and indented steps. Empty if there is nothing to tell.
    fn lines(&self, entries: &TimelineEntries) -> Vec<String> {
        let (suspect, conflict) = (self.suspect_steps(), self.conflict());
        let mut shown: OrderedSet<usize> = match self.holds {
            0 => self.last_steps(suspect.end).into_iter().collect(),
            _ => self.shown_holds().flat_map(|hold| self.around(&hold)).collect(),
        };
        shown.extend(conflict.into_iter().flatten().chain(self.alarm()));
        if shown.is_empty() {
            return Vec::new();
        }

        let names = ThreadNames::of(shown.iter().map(|at| &self.steps[*at]));
        let mut lines = Vec::from_iter(self.answer(conflict, &names));
        lines.push(self.opening());

        let has_hosts = entries.has_several_nodes();
        for at in shown {
            let Step { time_ns, node, kind, text, frames, .. } = &self.steps[at];
            let name = names.name(&self.steps[at]);
            let host = if has_hosts { format!(" of {}", entries.name(*node)) } else { String::new() };
            lines.push(format!("{:>11} ms  {name}{host} {text}", millis(*time_ns)));
            let is_central = matches!(kind, StepKind::Held(_) | StepKind::Displaced)
                || conflict.is_some_and(|it| it.contains(&at));
            let depth = if is_central { frames.len() } else { 1 };
            lines.extend(frames.iter().take(depth).map(|frame| format!("{:18}{frame}", "")));
        }
        lines.iter().map(|line| escaped(line)).collect()
    }

    /// The two steps that conflict, in one sentence.
    fn answer(&self, conflict: Option<[usize; 2]>, names: &ThreadNames<'_>) -> Option<String> {
        let told = |at: usize| format!("{} {}", names.name(&self.steps[at]), self.steps[at].text);
        if let Some([change, failed]) = conflict {
            return Some(format!("After {}, {}.", told(change), told(failed)));
        }

        let hold = self.shown_holds().next().filter(|_| self.effect() == Some(HoldEffect::Order))?;
        let held = hold.steps.start;
        let is_access = |at: &usize| self.steps[*at].kind == StepKind::Access(self.steps[held].thread);
        let access = self.around(&hold).into_iter().filter(is_access).max()?;
        Some(format!("While {}, {}.", told(held), told(access)))
    }

    fn opening(&self) -> String {
        let shown = self.shown_holds().count();
        let all = counted(self.holds as u64, "preemption");
        match self.long_hold().filter(|_| self.needs_long_hold) {
            Some(lasts) => format!(
                "The failure depends on timing: it occurs if a thread is {lasts:.1?} late, and not with half that delay."
            ),
            None if self.holds == 0 => {
                "The failure needs no preemption. The last calls of the threads, in the order that the seed chose:"
                    .to_owned()
            }
            None if shown < self.holds => {
                format!(
                    "The failure follows {all}. These are {shown} of the last, and the race may be at another:"
                )
            }
            None => format!("The failure follows {all}, with these steps of the threads:"),
        }
    }
}
