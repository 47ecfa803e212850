//! Finds a test runner whose end a pipe has hidden, from the processes of the command.
//!
//! Tests also let programs fail on purpose, as in `tool --wrong | grep -q usage`. So a failure counts only in these cases:
//!
//! | the child of a shell | its output | counts |
//! |---|---|---|
//! | crashes | goes into a pipe of its own | always |
//! | crashes | goes into the pipe of that shell, which sees its status | unless a runner has printed totals |
//! | fails in another way | is only passed on, as by `tee` | unless a runner has printed totals |
//!
//! Not here: what the output shows about an early end (`early_end`).

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use sim_process::Process;
use sim_process::child_end::ChildEnd;

use crate::signals::{crash_signal, signal_of};

/// The names of shells.
pub const SHELLS: [&str; 7] = ["sh", "dash", "bash", "ash", "zsh", "ksh", "busybox"];
/// These pass their input on, and judge nothing.
pub const COPIERS: [&str; 7] = ["tee", "cat", "tail", "head", "sed", "cut", "tr"];
/// The status of these is an answer, or says that a file is missing.
pub const QUERIES: [&str; 7] = ["grep", "diff", "cmp", "ls", "find", "git", "pgrep"];
/// With these, a script ends a server, and a reader its writer.
pub const ORDERLY_SIGNALS: [&str; 4] = ["TERM", "INT", "HUP", "PIPE"];

/// The ends of the processes that a command has joined with pipes.
#[derive(Clone, Default)]
pub struct Pipelines(Rc<RefCell<Ends>>);

#[derive(Default)]
struct Ends {
    failed_writers: Vec<ChildEnd>,
    /// For each pipe that a copier has read, the pipe to which it has written.
    copies: BTreeMap<u64, Option<u64>>,
}

impl Pipelines {
    /// Records the ends of the descendants of `process`.
    pub fn watch(&self, process: Process) -> Process {
        let ends = self.0.clone();
        process.on_child_end(move |end| ends.borrow_mut().add(end))
    }

    /// Describes the first failure that counts.
    pub(super) fn hidden_failure(&self, has_totals: bool) -> Option<String> {
        let ends = self.0.borrow();
        ends.failed_writers.iter().find_map(|end| {
            let ChildEnd { program, status, .. } = end;
            match crash_signal(Some(*status)) {
                Some(signal) => (!end.shares_output || !has_totals)
                    .then(|| format!("`{program}` dies of SIG{signal} behind a pipe")),
                None => (ends.is_passed_on(end) && !has_totals)
                    .then(|| format!("`{program}` ends with status {status} behind a pipe")),
            }
        })
    }
}

impl Ends {
    fn add(&mut self, end: ChildEnd) {
        if COPIERS.contains(&&*end.program) {
            return self.copies.extend(end.pipes.input.map(|input| (input, end.pipes.output)));
        }

        let has_failed = end.status != 0 && signal_of(Some(end.status), &ORDERLY_SIGNALS).is_none();
        let is_in_pipeline = end.pipes.output.is_some() && SHELLS.contains(&&*end.parent);
        if has_failed && is_in_pipeline && !QUERIES.contains(&&*end.program) {
            self.failed_writers.push(end);
        }
    }

    /// Whether only copiers follow `writer` in its own pipeline.
    fn is_passed_on(&self, writer: &ChildEnd) -> bool {
        let next = |pipe: &Option<u64>| self.copies.get(&(*pipe)?).copied();
        // Named pipes can form a circle.
        let mut outputs = std::iter::successors(Some(writer.pipes.output), next).take(self.copies.len() + 1);
        !writer.shares_output && outputs.any(|pipe| pipe.is_none())
    }
}
