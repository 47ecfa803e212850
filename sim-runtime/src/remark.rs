//! Remarks: facts for the log of a run that are no records, such as exit statuses and system calls.
//!
//! Invariant: a remark enters no digest, and its text is made only for an observer that keeps it.

use crate::handle::Handle;
use crate::node::NodeId;

/// What a remark is about.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Topic {
    /// A process has ended.
    Exit,
    /// The main function of a node has returned an error.
    Error,
    /// A system call, or a signal.
    Call,
    /// A thread is held.
    Hold,
}

/// A fact at its place in a run.
#[derive(Clone, Debug)]
pub struct Remark {
    /// Global virtual time.
    pub time_ns: u64,
    /// The ordinal of the record that comes next.
    pub record: u64,
    /// The node whose code ran.
    pub node: NodeId,
    /// What it is about.
    pub topic: Topic,
    /// The fact, in one line.
    pub text: String,
}

#[doc(hidden)]
impl Handle {
    /// Whether the observer of the run keeps such remarks of the node whose code runs.
    pub fn keeps_remarks(&self, topic: Topic) -> bool {
        self.core.observer.as_ref().is_some_and(|observer| observer.keeps_remarks(self.owner().node, topic))
    }

    /// Passes a remark to that observer.
    pub fn remark(&self, topic: Topic, text: &dyn Fn() -> String) {
        if self.keeps_remarks(topic) {
            let (time_ns, record, node) = (self.now_ns(), self.record_count(), self.owner().node);
            let remark = Remark { time_ns, record, node, topic, text: text() };
            self.core.observed(|observer| observer.on_remark(remark));
        }
    }
}
