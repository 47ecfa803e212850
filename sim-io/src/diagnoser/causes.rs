//! Why a test command fails, as results store it and reports name it.
//!
//! Not here: how runs show it (`sim_diagnosis::causes`).

use std::fmt;

use serde::{Deserialize, Serialize};
use sim_runner::shrink::{Settings, Shrunk, Watch};
use sim_runtime::freedom::Occurrence;

use super::{Diagnoser, Plan};
use crate::simulation::{Core, CoreConfig, CoreTimeline};

/// A shrunk timeline, and the causes of its failure.
type WithCauses = (Shrunk<CoreConfig, Plan>, Vec<Cause>);

pub(super) type ShrinkToCauses =
    fn(&Core, CoreTimeline, &Settings, &Watch<CoreConfig, Plan>) -> Option<WithCauses>;

/// [`Core::shrink`], which also names the causes if `start` is the timeline of a test command.
pub fn shrink_to_causes(
    core: &Core,
    start: CoreTimeline,
    settings: &Settings,
    watch: &Watch<CoreConfig, Plan>,
) -> Option<WithCauses> {
    match Diagnoser::linked() {
        Some(diagnoser) => (diagnoser.shrink_to_causes)(core, start, settings, watch),
        None => Some((core.shrink(start, settings, watch)?, Vec::new())),
    }
}

/// What a failure needs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Cause {
    /// The part of the timeline.
    pub part: Part,
    /// The end of a sentence that begins with "the test".
    pub words: String,
    /// At most one cause of a failure has it, and only if its test has tokio.
    pub can_happen: Option<Occurrence>,
}

/// A part of the timeline of a test command.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Part {
    /// Holds, or the order that the seed chose.
    Threads,
    /// The order of tokio's tasks, and its other rare behaviours.
    Tasks,
    /// Delays.
    Lateness,
    /// The start of the run.
    Time,
    /// The order in which folders list their entries.
    FolderOrder,
    /// Those of the system.
    RandomBytes,
    /// The failure needs none of them.
    Nothing,
}

impl Part {
    /// A cause in this part.
    pub fn cause(self, words: impl Into<String>) -> Cause {
        Cause { part: self, words: words.into(), can_happen: None }
    }
}

/// What a test needs to fail.
#[derive(Copy, Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "name")]
pub enum FailureClass {
    /// An order of threads or processes.
    Race,
    /// An order of tokio's tasks, or another of its rare behaviours.
    TaskOrder,
    /// A thread that is late.
    Delay {
        /// The shortest delay with which the test was seen to fail.
        us: u64,
        /// Whether it was seen not to fail with a slightly shorter one.
        is_least: bool,
    },
    /// A thread that is late, together with an order of tokio's tasks.
    DelayAndTaskOrder {
        /// As for [`Self::Delay`].
        us: u64,
        /// Likewise.
        is_least: bool,
    },
    /// The time or the date at which it runs.
    TimeOfDay,
    /// Those of the system.
    RandomBytes,
    /// The order in which a folder lists its entries.
    FolderOrder,
    /// The runs have shown none of these.
    #[default]
    Unknown,
}

impl fmt::Display for FailureClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Race => f.write_str("race"),
            Self::TaskOrder => f.write_str("order of tasks"),
            Self::Delay { us, is_least } => {
                let tenths = us.div_ceil(100);
                let bound = if is_least { "" } else { " or less" };
                write!(f, "delay of {}.{} ms{bound}", tenths / 10, tenths % 10)
            }
            Self::DelayAndTaskOrder { us, is_least } => {
                write!(f, "{}, and {}", Self::Delay { us, is_least }, Self::TaskOrder)
            }
            Self::TimeOfDay => f.write_str("time of day"),
            Self::RandomBytes => f.write_str("random bytes"),
            Self::FolderOrder => f.write_str("order of a folder"),
            Self::Unknown => f.write_str("unknown"),
        }
    }
}
