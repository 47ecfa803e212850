//! The order in which competing tasks ran, as decisions and in words.
//!
//! ```text
//!   woken:  a b c        a is overtaken by c and b: it waits until b has run
//!   ran:    c b a        b is overtaken by c:       it waits until c has run
//! ```
//!
//! These decisions repeat the order exactly. When a step ran, each older one was still waiting for its last overtaker, and the
//! step itself no longer was. So it was the oldest step that did not wait.
//!
//! Not here: the queue that logs and obeys them (`executor/contests.rs`).

use super::Decision;
use crate::frames::with_slashes;
use crate::node::NodeId;
use crate::observer::SpawnedTask;
use crate::words::millis;

/// One poll of a task that was ready together with others.
struct Step {
    key: u64,
    /// The place of its task in [`OrderLog::tasks`].
    task: usize,
    ready_ns: u64,
    /// Its place in [`OrderLog::ran`]. A kill or the end of the run can come first.
    position: Option<usize>,
}

/// The steps that competed in a run.
#[derive(Default)]
pub(crate) struct OrderLog {
    /// In the order of their spawning.
    tasks: Vec<SpawnedTask>,
    /// In the order of their waking.
    steps: Vec<Step>,
    /// Places in `steps`, in the order in which they ran.
    ran: Vec<usize>,
}

impl OrderLog {
    pub(crate) fn note_spawn(&mut self, task: SpawnedTask) {
        self.tasks.push(task);
    }

    /// The task with the spawn number `born` has become ready.
    pub(crate) fn note_ready(&mut self, key: u64, born: u64, now_ns: u64) {
        self.steps.push(Step { key, task: born as usize, ready_ns: now_ns, position: None });
    }

    /// The step that became ready as number `order` runs.
    pub(crate) fn note_run(&mut self, order: u64) {
        self.steps[order as usize].position = Some(self.ran.len());
        self.ran.push(order as usize);
    }

    pub(super) fn decisions(&self, end_ns: u64) -> Vec<Decision> {
        // A step that has run stays on this stack until a younger one runs, so its top is the last overtaker of the next.
        let mut younger: Vec<usize> = Vec::new();
        let mut overtakers = vec![None; self.steps.len()];
        for &step in &self.ran {
            while younger.pop_if(|other| *other < step).is_some() {}
            overtakers[step] = younger.last().copied();
            younger.push(step);
        }

        let decision = |(at, step): (usize, &Step)| {
            let overtaker = if step.position.is_some() { overtakers[at] } else { self.overtakers(at).next() };
            Some(Decision { key: step.key, value: self.steps[overtaker?].key })
        };
        self.steps
            .iter()
            .enumerate()
            .take_while(|(_, step)| step.ready_ns <= end_ns)
            .filter_map(decision)
            .collect()
    }

    /// The steps that were woken after the one at `at`, and ran before it. The latest comes first.
    fn overtakers(&self, at: usize) -> impl Iterator<Item = usize> {
        let Step { ready_ns, position, .. } = self.steps[at];
        let end_of_instant = || self.ran.partition_point(|other| self.steps[*other].ready_ns <= ready_ns);

        let earlier = self.ran[..position.unwrap_or_else(end_of_instant)].iter().rev().copied();
        earlier
            .take_while(move |other| self.steps[*other].ready_ns >= ready_ns)
            .filter(move |other| *other > at)
    }

    fn place_of(&self, key: u64) -> Option<usize> {
        self.steps.iter().position(|step| step.key == key)
    }

    /// The keys of the steps that overtake before the last one does, the earliest first.
    pub(super) fn earlier_overtakers(&self, decision: Decision) -> Vec<u64> {
        let overtakers = self.place_of(decision.key).into_iter().flat_map(|at| self.overtakers(at));
        let mut keys: Vec<u64> = overtakers.skip(1).map(|other| self.steps[other].key).collect();
        keys.reverse();
        keys
    }

    pub(super) fn describe(&self, decision: Decision, name: &dyn Fn(NodeId) -> String) -> Option<String> {
        let overtaking = self.overtaking(decision, &|task| self.label(task, name))?;
        Some(format!("{overtaking}, which was ready first."))
    }

    /// "At 3 ms, A ran before B". `label` names tasks.
    pub(super) fn overtaking(&self, decision: Decision, label: &dyn Fn(usize) -> String) -> Option<String> {
        let at = self.place_of(decision.key)?;
        let late = &self.steps[at];
        let early = self.steps[self.overtakers(at).next()?].task;

        let steps = self.overtakers(at).filter(|other| self.steps[*other].task == early).count();
        let steps = if steps > 1 { format!(" {steps} steps") } else { String::new() };
        Some(format!(
            "At {} ms, {} ran{steps} before {}",
            millis(late.ready_ns),
            label(early),
            label(late.task),
        ))
    }

    /// "task 2 of n1 (spawned at src/pool.rs:12)". Tasks that share a node and a name are numbered in the order of their spawning.
    fn label(&self, at: usize, name_of_node: &dyn Fn(NodeId) -> String) -> String {
        let SpawnedTask { owner, name, key, place } = self.tasks[at];
        let is_namesake = |other: &&SpawnedTask| (other.owner, other.name, other.key) == (owner, name, key);

        let mut label = "task".to_owned();
        if !name.is_empty() {
            label += &if key == 0 { format!(" `{name}`") } else { format!(" `{name}({key})`") };
        }
        if name.is_empty() || self.tasks.iter().filter(is_namesake).count() > 1 {
            label += &format!(" {}", self.tasks[..=at].iter().filter(is_namesake).count());
        }
        if owner.node != NodeId::HOST {
            label += &format!(" of {}", name_of_node(owner.node));
        }
        format!("{label} (spawned at {}:{})", with_slashes(place.file()), place.line())
    }
}
