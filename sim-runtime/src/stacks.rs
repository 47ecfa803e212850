//! The stacks of processes that crashed during a run.
//!
//! ```text
//!   crash ──► Handle::note_stack ──► World::report ──► notes at the end of the evidence, if a failure follows
//!                                                  └─► otherwise counters
//! ```
//!
//! Invariant: a stack depends on the debug files of the real machine. So the program never sees it, and it decides no digest,
//! fingerprint, known failure or comparison of runs.
//! Not here: taking a stack (the crates `sim-process` and `sim-debug`).

use crate::Handle;
use crate::counter::Counter;
use crate::verdict::{NOTE, RunReport};

/// A failure shows so many different stacks, the latest ones.
const SHOWN: usize = 3;

/// One crash.
#[derive(Clone, Debug)]
pub(crate) struct NotedStack {
    time_ns: u64,
    text: String,
}

#[doc(hidden)]
impl Handle {
    /// Keeps the stack of a crash for the report. `text` goes on from the words "stack of", and has a line for each frame.
    pub fn note_stack(&self, text: String) {
        self.core.findings.borrow_mut().stacks.push(NotedStack { time_ns: self.now_ns(), text });
    }
}

/// Such a text as the words of a note.
pub(crate) fn in_words(text: &str) -> String {
    format!("stack of {}", text.replace('\n', "\n    "))
}

/// The same for the end of a message.
pub fn as_note(text: &str) -> String {
    format!("{NOTE}{}", in_words(text))
}

/// Moves the stacks that were noted to the failure that gives the verdict, or to the counters.
pub(crate) fn attach(report: &mut RunReport) {
    let findings = &mut report.findings;
    let stacks = std::mem::take(&mut findings.stacks);
    if stacks.is_empty() {
        return;
    }
    let first = findings.first_mut();
    let mut shown = Vec::new();
    for NotedStack { time_ns, text } in stacks.into_iter().rev() {
        match &first {
            _ if shown.contains(&text) => {}
            Some(first) if time_ns <= first.time_ns && shown.len() < SHOWN => shown.push(text),
            _ => report.coverage.add(&Counter::Stack(&text).stored_name(), 1),
        }
    }
    if let Some(first) = first {
        first.amend(|mut details| {
            details.stacks.extend(shown);
            details
        });
    }
}
