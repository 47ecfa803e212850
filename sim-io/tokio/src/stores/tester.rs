//! Runs and judges the incarnations of one store, and counts their work. What is known from an earlier run is not run again.
//!
//! Invariants: what a seed does follows from the seed alone, since it begins without earlier runs; after an obstacle, nothing is run.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::sync::Arc;

use sim_calls::parts::{
    Alarm, Attempt, CallId, CallStep, Coverage, HandleName, Origin, Rule, Sequences, Step, Stop, StoreSearch,
};
use sim_io::runtime::waiting_loops::FoundLoops;
use sim_io::runtime::words::{shortened, without_numbers};
use sim_runner::variables::TokioNode;
use sim_world::fs::{ChangeId, DiskCopy};

use super::contents::{Contents, are_alike};
use super::coverage::Tally;
use super::crash::{Crash, Incarnation, PowerLosses};
use super::declaration::Declaration;
use super::placement::Placement;
use super::prefixes::{Breach, Judge, Judgement};
use super::program::{Plan, Problem, Stage};
use super::recording::Recording;
use super::replay::Hint;
use super::run::{Obstacle, PATIENCE, Run};
use super::{digest, raft, replay, search};

/// No seed begins after this work, unless the test names its seeds. With the last seed, that is about 15 s in a debug build.
const WORK_OF_SEARCH: u64 = 12_000_000;
/// A test with known failures shrinks them although it passes. No seed of it begins after this work, with that of shrinking.
const WORK_WITH_SHRINKING: u64 = 18_000_000;
/// The shrinking of one failure, and that of all.
const WORK_OF_SHRINKING: u64 = 6_000_000;
const WORK_OF_ALL_SHRINKING: u64 = 30_000_000;

/// The name of the store in stories.
pub(super) const HANDLE: &str = "store";

const VARIES: &str = "the same calls give different contents without any crash, so no crash can be judged";
const CURE_FOR_VARYING: &str = "help: `contents` must not change the store. Sort its items, leave out times and random ids, and wait \
    for work in the background";

pub(super) enum Verdict {
    Holds,
    /// It holds, but the incarnations after it cannot be judged.
    HalfDone,
    Fails(Failed),
    /// See [`Tester::obstacle`].
    Unknown,
}

pub(super) struct Failed {
    pub(super) incarnation: Rc<Incarnation>,
    pub(super) breach: Breach,
    pub(super) alarm: Alarm,
}

pub(super) struct Tester {
    pub(super) declaration: Arc<Declaration>,
    pub(super) power_losses: PowerLosses,
    pub(super) tally: Tally,
    pub(super) hints: Vec<Hint>,
    /// Why the store cannot be judged.
    pub(super) obstacle: Option<String>,
    pub(super) work: u64,
    placement: Placement,
    loops: FoundLoops,
    names_seeds: bool,
    pub(super) has_known_failures: bool,
    work_of_search: u64,
    /// The alarm that is being shrunk, and the work before that began.
    shrinking: Option<(Alarm, u64)>,
    /// By the digests of their disk and plan, with the digest of what was unsynced.
    recordings: BTreeMap<u64, Vec<(u64, Rc<Recording>)>>,
    /// By the digest of their calls.
    references: BTreeMap<u64, Rc<Contents>>,
    /// The references that a second run has confirmed, and the alarms after which the statics were still clean.
    confirmed: BTreeSet<u64>,
    /// The latest reference that has failed.
    failed_reference: Option<Recording>,
    /// The first run of a task node, with which later ones are compared.
    canary: Option<Recording>,
}

impl Tester {
    pub(super) fn new(declaration: Arc<Declaration>, search: &StoreSearch) -> Self {
        let mut tester = Self {
            placement: Placement::choose(),
            power_losses: PowerLosses::new(declaration.disk.clone()),
            declaration,
            tally: Tally::default(),
            hints: Vec::new(),
            obstacle: None,
            work: 0,
            loops: FoundLoops::default(),
            names_seeds: search.names_seeds(),
            has_known_failures: !search.known.is_empty(),
            work_of_search: 0,
            shrinking: None,
            recordings: BTreeMap::new(),
            references: BTreeMap::new(),
            confirmed: BTreeSet::new(),
            failed_reference: None,
            canary: None,
        };
        tester.check_statics();
        tester
    }

    pub(super) fn finish(&mut self) -> Coverage {
        self.check_statics();
        let mut coverage = self.tally.coverage(&self.declaration, self.placement.node);
        coverage.gaps.extend(self.placement.gap());
        Coverage { obstacle: self.obstacle.take(), ..coverage }
    }

    pub(super) fn run(
        &mut self,
        plan: &Plan,
        start: Option<&Arc<DiskCopy>>,
        wanted_stacks: &[ChangeId],
    ) -> Recording {
        if self.obstacle.is_some() {
            return Recording::new(plan.clone(), start.cloned());
        }

        let node = self.placement.node;
        let run =
            Run { declaration: &self.declaration, node, loops: &self.loops, plan, start, wanted_stacks };
        let ran = self.placement.watching(|| run.make());
        self.work += ran.work;
        self.tally.note_run(&ran.recording);
        if matches!(ran.recording.problem, Some((_, Problem::Death(_)))) {
            self.placement.note_death();
        }
        self.obstacle = ran.obstacle.map(|obstacle| match obstacle {
            Obstacle::NeedsProcess(why) => self.placement.move_to_processes(&why),
            Obstacle::Other(why) => why,
        });
        ran.recording
    }

    /// The incarnation that follows a crash with this disk, or the first one. Also returns whether its own crash points are right.
    ///
    /// A program cannot see what is synced. So unless those points are `needed`, any run with the same visible disk serves.
    pub(super) fn start(
        &mut self,
        after: Option<(&Crash, &Arc<DiskCopy>)>,
        plan: &Plan,
        needs_points: bool,
    ) -> (Rc<Incarnation>, bool) {
        let disk = after.map(|(_, disk)| disk);
        let steps = Vec::from_iter(plan.steps.iter().map(Step::to_string));
        let key = digest((disk.map(|disk| disk.digest()), steps, plan.seed, plan.draws, plan.has_last_read));
        let unsynced = disk.map_or(0, |disk| disk.digest_of_unsynced());

        let alike = self.recordings.get(&key).map_or(&[][..], Vec::as_slice);
        let known = alike
            .iter()
            .find(|known| known.0 == unsynced)
            .or(alike.first().filter(|_| !needs_points))
            .cloned();
        let (its_unsynced, recording) = known.unwrap_or_else(|| {
            let new = (unsynced, Rc::new(self.run(plan, disk, &[])));
            self.recordings.entry(key).or_default().push(new.clone());
            new
        });
        (
            Rc::new(Incarnation { after: after.map(|(crash, _)| crash.clone()), recording }),
            its_unsynced == unsynced,
        )
    }

    pub(super) fn judge(&mut self, incarnation: &Rc<Incarnation>) -> Verdict {
        let mut judgement = self.judge_contents(incarnation, false);
        if matches!(judgement, Judgement::Broken(_)) {
            judgement = self.judge_contents(incarnation, true);
        }

        let has_fault = incarnation.after.is_some() || incarnation.recording.has_disk_error;
        let failed = match (judgement, incarnation.recording.failure(), self.failed_reference.take()) {
            (Judgement::Broken(breach), ..) if breach.rule == Rule::WrongContents && !has_fault => {
                self.note_variation(&breach.evidence);
                return Verdict::Unknown;
            }
            (Judgement::Broken(breach), ..) => Failed::new(incarnation.clone(), breach),
            (_, Some(problem), _) => {
                Failed::new(incarnation.clone(), breach_of(&incarnation.recording, problem))
            }
            (Judgement::Unknown, None, Some(reference)) => {
                let breach = breach_of(&reference, reference.failure().expect("it has failed"));
                Failed::new(Rc::new(Incarnation { after: None, recording: Rc::new(reference) }), breach)
            }
            (Judgement::Unknown, ..) => return Verdict::Unknown,
            (Judgement::Holds, ..) => return Verdict::Holds,
            (Judgement::HalfDone, ..) => return Verdict::HalfDone,
        };

        if self.confirmed.insert(digest(&failed.alarm.subject)) {
            self.check_statics();
        }
        if self.obstacle.is_some() { Verdict::Unknown } else { Verdict::Fails(failed) }
    }

    fn judge_contents(&mut self, incarnation: &Incarnation, confirms: bool) -> Judgement {
        let declaration = self.declaration.clone();
        let parts = incarnation.parts();
        match declaration.first_index {
            Some(first_index) => raft::judge(&parts, first_index),
            None => {
                Judge { declaration: &declaration, references: &mut |calls| self.states(calls, confirms) }
                    .judge(&parts)
            }
        }
    }

    /// The contents of the reference after each prefix of `calls`. A failure is only reported with references that `confirm` each other.
    fn states(&mut self, calls: &[CallStep], confirms: bool) -> Option<Vec<Rc<Contents>>> {
        let mut keys = vec![0];
        for CallStep { id, operation, arguments, .. } in calls {
            keys.push(digest((keys.last(), id.0, operation, arguments)));
        }

        let whole = keys[calls.len()];
        if !self.references.contains_key(&whole) || confirms && self.confirmed.insert(whole) {
            let steps = calls.iter().cloned().map(Step::Call).collect();
            let plan = Plan {
                steps,
                draws: None,
                seed: digest((whole, confirms)),
                is_reference: true,
                has_last_read: true,
            };
            let reference = self.run(&plan, None, &[]);
            for (key, contents) in keys.iter().zip(&reference.reads) {
                let earlier =
                    self.references.entry(*key).or_insert_with(|| Rc::new(contents.clone())).clone();
                if !are_alike(earlier.items(), contents.items()) {
                    let difference = earlier.hidden_difference(contents);
                    self.note_variation(&format!(
                        "one run gives {earlier}, and another {contents}{difference}"
                    ));
                    return None;
                }
            }
            self.failed_reference = reference.failure().is_some().then_some(reference);
        }
        keys.iter().map(|key| self.references.get(key).cloned()).collect()
    }

    fn note_variation(&mut self, evidence: &str) {
        self.check_statics();
        self.obstacle.get_or_insert_with(|| format!("{VARIES}\n  note: {evidence}\n  {CURE_FOR_VARYING}"));
    }

    /// Task nodes share their statics, which a real crash would reset. If the first run does not repeat, these matter. Its syncs
    /// count too, since a store may sync its folder once in each process.
    fn check_statics(&mut self) {
        if self.placement.node != TokioNode::Task {
            return;
        }
        let steps = (1..).zip(&self.declaration.operations).map(|(id, it)| call_step(id, it.name)).collect();
        let again = self.run(
            &Plan { steps, draws: None, seed: 1, is_reference: true, has_last_read: true },
            None,
            &[],
        );

        match &self.canary {
            None => self.canary = Some(again),
            Some(first)
                if self.obstacle.is_some()
                    || (&first.reads, &first.problem, first.syncs)
                        == (&again.reads, &again.problem, again.syncs) => {}
            Some(_) => {
                self.obstacle = Some(
                    self.placement.move_to_processes("it keeps state in statics, which a crash would reset"),
                );
            }
        }
    }
}

pub(super) fn call_step(id: u32, operation: &'static str) -> Step {
    let handle = HandleName { kind: HANDLE.into(), origin: Origin::default() };
    Step::Call(CallStep { id: CallId(id), handle, operation: operation.into(), arguments: String::new() })
}

impl Failed {
    fn new(incarnation: Rc<Incarnation>, breach: Breach) -> Self {
        let parts = incarnation.parts();
        let has_disk_error = parts.iter().any(|part| part.recording.has_disk_error);
        let when = match parts.iter().filter_map(|part| part.crash).map(Crash::stop).max() {
            _ if has_disk_error => "after an error of the disk",
            None => "without a crash",
            Some(Stop::Exit) => "after a close",
            Some(Stop::Kill) => "after a kill",
            Some(Stop::PowerLoss) => "after a power loss",
        };

        let is_in_creation = incarnation.after.as_ref().is_some_and(Crash::is_in_creation);
        let rule = if is_in_creation && breach.rule != Rule::Invalid { Rule::Creation } else { breach.rule };
        let subject =
            if breach.detail.is_empty() { when.to_owned() } else { format!("{}, {when}", breach.detail) };
        let alarm = Alarm::new(rule, &subject, breach.evidence.clone());
        Self { incarnation, breach, alarm }
    }
}

fn breach_of(recording: &Recording, (stage, problem): &(Stage, Problem)) -> Breach {
    let step = if let Stage::Step(index) = stage { Some(&recording.steps[*index].step) } else { None };
    let (rule, name, subject) = match (stage, step) {
        (Stage::Open, _) => (Rule::DoesNotOpen, String::new(), "`open` or the first read".to_owned()),
        (_, Some(Step::Call(call))) => {
            (Rule::CallFails, format!("{}: ", call.operation), call.id.to_string())
        }
        (Stage::Close, _) => (Rule::CallFails, "close: ".to_owned(), "the close".to_owned()),
        (Stage::Read, _) => (Rule::CallFails, "read: ".to_owned(), "the last read".to_owned()),
        _ => (Rule::CallFails, "wait: ".to_owned(), "the wait".to_owned()),
    };

    let (cause, evidence) = match problem {
        Problem::Error(error) => (words_of(error), format!("{subject} returns an error: {error}")),
        Problem::Panic { place, text } => (format!("panic at {place}"), format!("{subject} has {text}")),
        Problem::Death(how) => {
            ("its process ends".to_owned(), format!("the process ends within {subject}: {how}"))
        }
        Problem::Hang => (
            "hang".to_owned(),
            format!("{subject} spins, or has not returned after {} s", PATIENCE.as_secs()),
        ),
        Problem::Invalid(text) => {
            return Breach {
                rule: Rule::Invalid,
                detail: String::new(),
                evidence: text.clone(),
                stage: *stage,
            };
        }
    };
    Breach { rule, detail: name + &cause, evidence, stage: *stage }
}

/// The part of an error that is equal for each crash with the same cause. Paths and quoted data are not.
fn words_of(error: &str) -> String {
    const MOST_WORDS: usize = 8;
    let is_stable = |word: &&str| !word.contains('/') && word.len() < 40;
    let words = without_numbers(&Vec::from_iter(error.split(' ').filter(is_stable)).join(" "));
    shortened(&Vec::from_iter(words.split(' ').take(MOST_WORDS)).join(" "), 80)
}

impl Sequences for Tester {
    fn search(&mut self, seed: u64) -> Vec<Attempt> {
        self.recordings.clear();
        self.references.clear();
        self.confirmed.clear();
        self.shrinking = None;

        let before = self.work;
        let attempts = search::run_seed(self, seed);
        self.work_of_search += self.work - before;
        attempts
    }

    fn replay(&mut self, steps: &[Step], wants: Option<&Alarm>) -> Attempt {
        if let Some(alarm) =
            wants.filter(|alarm| self.shrinking.as_ref().is_none_or(|(old, _)| !old.is_like(alarm)))
        {
            self.shrinking = Some((alarm.clone(), self.work));
        }
        replay::run(self, steps, wants, wants.is_none())
    }

    fn explain(&mut self, steps: &[Step], alarm: &Alarm) -> Attempt {
        self.shrinking = None;
        replay::run(self, steps, Some(alarm), true)
    }

    fn may_search(&self) -> bool {
        let has_work_left = self.work_of_search < WORK_OF_SEARCH
            && (!self.has_known_failures || self.work < WORK_WITH_SHRINKING);
        self.obstacle.is_none() && (self.names_seeds || has_work_left)
    }

    fn may_shrink(&self, alarm: &Alarm) -> bool {
        let of_alarm = self.shrinking.as_ref().filter(|(old, _)| old.is_like(alarm));
        self.obstacle.is_none()
            && of_alarm.is_none_or(|(_, before)| self.work - before < WORK_OF_SHRINKING)
            && self.work - self.work_of_search < WORK_OF_ALL_SHRINKING
    }
}
