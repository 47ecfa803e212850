//! Reports that a run wanted to switch threads between two instructions, on a processor where it cannot.
//!
//! A pass would otherwise seem to cover a lost update that has no system call between its read and its write.

use crate::device::Coverage;
use crate::handle::Handle;

const UNAVAILABLE: &str = "programs whose threads switched only at system calls";
crate::declare_counters!(Nodes: UNAVAILABLE);

/// A program with several threads should get holds between its instructions.
pub fn note_unavailable() {
    Handle::current().count(UNAVAILABLE, 1);
}

/// The warning for such runs.
pub fn warning(coverage: &Coverage) -> Option<String> {
    (coverage.get(UNAVAILABLE) > 0).then(|| {
        "warning: not covered: switches of threads between two instructions: they need an x86-64 processor, so threads were held only \
         at system calls"
            .to_owned()
    })
}
