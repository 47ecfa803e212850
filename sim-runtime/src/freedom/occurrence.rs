//! Where a failure can happen, by the freedoms that it needs.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Freedom;

/// If a failure needs several things, the last of their variants decides.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Occurrence {
    /// It needs only time, threads or random bytes.
    AsItIs,
    /// It needs another order of tasks, or a budget that runs out after the first operation of a poll.
    WithOtherOrder,
    /// It needs a new waker, or a spurious poll.
    WithNewWaker,
    /// Its runs have needed a poll that begins without any budget, but they are too few to rule out chance.
    Unknown,
    /// It needs such a poll. A search only warns of it.
    NotOnTokio,
}

impl Freedom {
    /// For a failure that needs it, but no poll that begins without any budget.
    pub fn occurrence(self) -> Occurrence {
        match self {
            Self::LateJob | Self::Switches => Occurrence::AsItIs,
            Self::Gather | Self::Budget => Occurrence::WithOtherOrder,
            Self::NewWaker => Occurrence::WithNewWaker,
        }
    }
}

impl Occurrence {
    /// [`Self::NotOnTokio`] is about the test as it is written, and does not clear the code that it tests.
    pub const HELP_FOR_WARNING: &str = "help: the test passes. If this is the fault of the tested code, it can still occur \
        in a task that has just done 128 operations, or with `flavor = \"multi_thread\"`";
}

/// The words after "can happen:".
impl fmt::Display for Occurrence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::AsItIs => "in this test, as it is",
            Self::WithOtherOrder => "with several threads, or after 128 operations in one poll",
            Self::WithNewWaker => "when the future runs in a `select!`, or moves to another task",
            Self::Unknown => {
                "unknown: it may need a poll that begins without any budget, which today's tokio never makes"
            }
            Self::NotOnTokio => "not on today's tokio: it needs a poll that begins without any budget",
        })
    }
}
