//! Judges a store without a model: after a crash, it must equal the same store after a prefix of the calls, with all that was promised.
//!
//! That store is the *reference*: a new one that gets the same calls without a crash. Several prefixes may give equal contents, so each
//! is followed until one explains all later reads.

use std::rc::Rc;

use sim_calls::parts::{CallStep, Rule, Step, Stop};

use super::contents::{Contents, Item, are_alike};
use super::crash::Part;
use super::declaration::{Declaration, Survives};
use super::program::Stage;

/// A broken rule.
#[derive(Clone, Debug)]
pub(super) struct Breach {
    pub(super) rule: Rule,
    /// Tells it from other breaches of its rule. It can be empty.
    pub(super) detail: String,
    pub(super) evidence: String,
    /// The stage of the last incarnation that has shown it.
    pub(super) stage: Stage,
}

pub(super) enum Judgement {
    Holds,
    /// A call is half done, as it may be. No reference has such contents, so later reads cannot be judged.
    HalfDone,
    Broken(Breach),
    /// No reference is to be had. Whoever has run it knows why.
    Unknown,
}

/// Returns the contents of the reference after each prefix of the calls, the empty one first.
pub(super) type References<'a> = dyn FnMut(&[CallStep]) -> Option<Vec<Rc<Contents>>> + 'a;

#[derive(Clone)]
struct Past<'a> {
    step: &'a CallStep,
    /// `None` if it has never returned.
    promise: Option<Survives>,
    is_atomic: bool,
    /// Whether a recovery came before it.
    is_after_crash: bool,
    /// The strongest promise that covers it, and the name of the first step that has made it.
    covered: (Survives, String),
}

pub(super) struct Judge<'a, 'r> {
    pub(super) declaration: &'a Declaration,
    pub(super) references: &'a mut References<'r>,
}

impl Judge<'_, '_> {
    pub(super) fn judge(&mut self, parts: &[Part<'_>]) -> Judgement {
        self.follow(parts, Vec::new(), Stop::Exit)
    }

    /// `history` has the calls before `parts`, and `stop` is the worst one since the last read.
    fn follow<'p>(&mut self, parts: &'p [Part<'p>], history: Vec<Past<'p>>, stop: Stop) -> Judgement {
        let part = &parts[0];
        let Some(found) = part.recording.reads.first().filter(|_| part.progress().has_opened()) else {
            return match part.crash {
                Some(crash) => self.follow(&parts[1..], history, stop.max(crash.stop())),
                None => Judgement::Holds,
            };
        };
        // The reference of its calls also has the empty store.
        if part.recording.start.is_none() {
            return self.go_on(parts, history);
        }

        let needed = if stop == Stop::PowerLoss { Survives::PowerLoss } else { Survives::Kill };
        let Some(states) = self.states(&history) else { return Judgement::Unknown };
        let mut judgement = self.follow_matches(parts, &history, &states, needed);

        // A call that an earlier crash has cut was never acknowledged. A later call need not sync it, if that changes nothing itself.
        let returned = Vec::from_iter(history.iter().filter(|past| past.promise.is_some()).cloned());
        let has_cut_call = history.iter().rev().skip(1).any(|past| past.promise.is_none());
        if judgement.is_none()
            && has_cut_call
            && needed == Survives::PowerLoss
            && let Some(states) = self.states(&returned)
        {
            judgement = self.follow_matches(parts, &returned, &states, needed);
        }
        judgement.unwrap_or_else(|| mismatch(found, &history, &states, needed))
    }

    /// `None` if no prefix with all promised calls gives the first read of `parts`.
    fn follow_matches<'p>(
        &mut self,
        parts: &'p [Part<'p>],
        history: &[Past<'p>],
        states: &[Rc<Contents>],
        needed: Survives,
    ) -> Option<Judgement> {
        let found = parts[0].recording.reads[0].items();
        let mut first = None;
        for length in (promised(history, needed)..=history.len()).rev() {
            if are_alike(states[length].items(), found) {
                match self.go_on(parts, history[..length].to_vec()) {
                    judgement @ (Judgement::Holds | Judgement::HalfDone) => return Some(judgement),
                    other => _ = first.get_or_insert(other),
                }
            }
        }
        first
    }

    /// Adds the calls of the first of `parts`, which has begun with `history`.
    fn go_on<'p>(&mut self, parts: &'p [Part<'p>], mut history: Vec<Past<'p>>) -> Judgement {
        let part = &parts[0];
        for (step, is_done) in part.steps() {
            let Step::Call(step) = step else { continue };
            let operation = self.declaration.operation(&step.operation).expect("it has run");
            let promise = is_done.then_some(operation.survives);
            let covered = (Survives::Nothing, String::new());
            history.push(Past {
                step,
                promise,
                is_atomic: operation.is_atomic,
                is_after_crash: part.recording.start.is_some(),
                covered,
            });
            cover(&mut history, promise.unwrap_or(Survives::Nothing), &step.id.to_string());
        }

        let Some(crash) = part.crash else { return self.judge_last_read(part, &history) };
        if part.progress().stage == Stage::Close && part.progress().is_done {
            cover(&mut history, self.declaration.promise_of_close(), "the close");
        }
        self.follow(&parts[1..], history, crash.stop())
    }

    fn judge_last_read(&mut self, part: &Part<'_>, history: &[Past<'_>]) -> Judgement {
        let Some(found) = part.recording.last_read() else { return Judgement::Holds };
        let Some(states) = self.states(history) else { return Judgement::Unknown };
        let expected = &states[history.len()];
        if are_alike(expected.items(), found.items()) {
            return Judgement::Holds;
        }
        if may_differ(history) {
            return Judgement::HalfDone;
        }

        let evidence =
            format!("after its calls, the store has {found}. The same calls without a fault give {expected}");
        let detail = "in later calls".to_owned();
        Judgement::Broken(Breach { rule: Rule::WrongContents, detail, evidence, stage: Stage::Read })
    }

    fn states(&mut self, history: &[Past<'_>]) -> Option<Vec<Rc<Contents>>> {
        (self.references)(&Vec::from_iter(history.iter().map(|past| past.step.clone())))
    }
}

/// A call that is not atomic works file by file, as a checkpoint does. A recovery may have left other files than the reference has, and
/// the call then rightly has another effect.
fn may_differ(history: &[Past<'_>]) -> bool {
    history.iter().any(|past| !past.is_atomic && past.is_after_crash)
}

fn cover(history: &mut [Past<'_>], promise: Survives, by: &str) {
    for past in history.iter_mut().filter(|past| past.covered.0 < promise) {
        past.covered = (promise, by.to_owned());
    }
}

/// The length of the shortest prefix that keeps all promises.
fn promised(history: &[Past<'_>], needed: Survives) -> usize {
    history.iter().take_while(|past| past.covered.0 >= needed).count()
}

/// Judges contents that no allowed prefix gives.
fn mismatch(found: &Contents, history: &[Past<'_>], states: &[Rc<Contents>], needed: Survives) -> Judgement {
    let least = promised(history, needed);
    let has = |state: &Contents, item: &Item| state.items().iter().any(|other| other.is_like(item));
    let is_certain = |item: &&Item| states[least..].iter().all(|state| has(state, item));
    let missing = states[least].items().iter().filter(is_certain).find(|item| !has(found, item));

    // Only its own promise completes a call that is not atomic.
    let half_done = history.iter().position(|past| !past.is_atomic && past.promise < Some(needed));
    let possible = &states[half_done.map_or(least, |index| index.min(least))..];
    let stranger = found.items().iter().find(|item| !possible.iter().any(|state| has(state, item)));
    if half_done.is_some() && missing.is_none() && stranger.is_none() || may_differ(history) {
        return Judgement::HalfDone;
    }

    let shorter = states[..least].iter().rposition(|state| are_alike(state.items(), found.items()));
    let adder = missing.and_then(|item| states[..least].iter().rposition(|state| !has(state, item)));
    let (rule, detail, evidence) = match shorter.or(adder) {
        Some(index) => {
            (Rule::LostCall, history[index].step.operation.to_string(), loss(&history[index], needed))
        }
        None => {
            let cut = history.last().filter(|past| past.promise.is_none());
            let detail = cut.map(|past| format!("within {}", past.step.operation)).unwrap_or_default();
            let evidence = match stranger {
                Some(item) => {
                    format!("the store has an item that is damaged, or should be gone: {}", item.text)
                }
                None => "the store equals no prefix of the calls, as if a call were half done".to_owned(),
            };
            (Rule::WrongContents, detail, format!("{evidence}. All calls give {}", states[history.len()]))
        }
    };
    Judgement::Broken(Breach { rule, detail, evidence, stage: Stage::Open })
}

fn loss(past: &Past<'_>, needed: Survives) -> String {
    let id = past.step.id;
    let by = if past.promise >= Some(needed) { "it" } else { &past.covered.1 };
    let crash = if needed == Survives::PowerLoss { "a power loss" } else { "the end of its process" };
    format!("{id} is lost, although {by} has returned, which promises that it survives {crash}")
}
