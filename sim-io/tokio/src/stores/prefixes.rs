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
    /// A call is half done or has had another effect, as it may. No reference has such contents, so later reads cannot be judged.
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
        let mut judgement = judgement.unwrap_or_else(|| mismatch(found, &history, &states, needed));
        // Reads before a close can be stale, and nothing tells which of the two is right.
        if let (
            Judgement::Broken(breach @ Breach { rule: Rule::LostCall, stage: Stage::Open, .. }),
            Stop::Exit,
            1,
        ) = (&mut judgement, stop, parts.len())
        {
            breach.evidence += &format!(". Without the restart, the store has {}", states[history.len()]);
        }
        judgement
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
        if let Some(leeway) = Leeway::of(history, &states)
            && missing(found, &states, history.len(), Some(leeway)).is_none()
            && strangers(found, &states[leeway.may_stay..]).next().is_none()
        {
            return Judgement::HalfDone;
        }

        let difference = found.hidden_difference(expected);
        let evidence = format!(
            "after its calls, the store has {found}. The same calls without a fault give {expected}{difference}"
        );
        let detail = "in later calls".to_owned();
        Judgement::Broken(Breach { rule: Rule::WrongContents, detail, evidence, stage: Stage::Read })
    }

    fn states(&mut self, history: &[Past<'_>]) -> Option<Vec<Rc<Contents>>> {
        (self.references)(&Vec::from_iter(history.iter().map(|past| past.step.clone())))
    }
}

/// How a store may differ from its reference.
///
/// A call that is not atomic works file by file, as a checkpoint does. A recovery may have left other files than the reference has, and
/// the call then rightly removes more items or fewer. One that only adds items to the reference has no such freedom.
#[derive(Copy, Clone)]
struct Leeway {
    /// The items of the reference after so many calls may have stayed, and those after any further call.
    may_stay: usize,
    /// The items of the reference after so many calls may be gone.
    may_go: usize,
}

impl Leeway {
    fn of(history: &[Past<'_>], states: &[Rc<Contents>]) -> Option<Self> {
        let exceeds = |one: &Contents, other: &Contents| one.items().iter().any(|item| !has(other, item));
        let adds = |index: usize| exceeds(&states[index + 1], &states[index]);
        let removes = |index: usize| exceeds(&states[index], &states[index + 1]);
        let may_differ = |index: usize| {
            !history[index].is_atomic && history[index].is_after_crash && (removes(index) || !adds(index))
        };

        let first = (0..history.len()).find(|index| may_differ(*index))?;
        // Once the items differ, a call such as `pop` takes another one too.
        let may_go = (first..history.len()).rev().find_map(|index| {
            if may_differ(index) { Some(index + 1) } else { removes(index).then_some(index) }
        })?;
        Some(Self { may_stay: first, may_go })
    }
}

fn has(contents: &Contents, item: &Item) -> bool {
    contents.items().iter().any(|other| other.is_like(item))
}

/// An item that `found` lacks, although the reference has it after `least` calls and after each further one.
fn missing<'a>(
    found: &Contents,
    states: &'a [Rc<Contents>],
    least: usize,
    leeway: Option<Leeway>,
) -> Option<&'a Item> {
    let is_certain = |item: &&Item| states[least..].iter().all(|state| has(state, item));
    let may_be_gone = |item: &Item| leeway.is_some_and(|leeway| has(&states[leeway.may_go], item));
    states[least].items().iter().filter(is_certain).find(|item| !has(found, item) && !may_be_gone(item))
}

/// The items of `found` that none of `states` has.
fn strangers<'a>(found: &'a Contents, states: &[Rc<Contents>]) -> impl Iterator<Item = &'a Item> {
    found.items().iter().filter(|item| !states.iter().any(|state| has(state, item)))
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
    let leeway = Leeway::of(history, states);
    let missing = missing(found, states, least, leeway);

    // Only its own promise completes a call that is not atomic.
    let is_half_done = |index: &usize| !history[*index].is_atomic && history[*index].promise < Some(needed);
    let half_done = Vec::from_iter((0..history.len()).filter(is_half_done));
    let may_return = |item: &Item| {
        half_done.iter().any(|&index| has(&states[index], item) && !has(&states[index + 1], item))
    };
    let possible = &states[leeway.map_or(least, |leeway| leeway.may_stay.min(least))..];
    let stranger = strangers(found, possible).find(|item| !may_return(item));
    if (leeway.is_some() || !half_done.is_empty()) && missing.is_none() && stranger.is_none() {
        return Judgement::HalfDone;
    }

    let shorter = states[..least].iter().rposition(|state| are_alike(state.items(), found.items()));
    let adder = missing.and_then(|item| states[..least].iter().rposition(|state| !has(state, item)));
    let (rule, detail, evidence) = match shorter.filter(|_| leeway.is_none()).or(adder) {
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
    let difference = match stranger.and_then(|item| Some((item, original(item, found, states)?))) {
        Some((item, original)) => item.difference(original),
        None if rule == Rule::WrongContents => found.hidden_difference(&states[history.len()]),
        None => String::new(),
    };
    Judgement::Broken(Breach { rule, detail, evidence: evidence + &difference, stage: Stage::Open })
}

/// The latest item of the reference that `found` lacks, and that has the text of `stranger`.
fn original<'a>(stranger: &Item, found: &Contents, states: &'a [Rc<Contents>]) -> Option<&'a Item> {
    let mut items = states.iter().rev().flat_map(|state| state.items());
    items.find(|item| item.text == stranger.text && !has(found, item))
}

fn loss(past: &Past<'_>, needed: Survives) -> String {
    let id = past.step.id;
    let by = if past.promise >= Some(needed) { "it" } else { &past.covered.1 };
    let crash = if needed == Survives::PowerLoss { "a power loss" } else { "the end of its process" };
    format!("{id} is lost, although {by} has returned, which promises that it survives {crash}")
}
