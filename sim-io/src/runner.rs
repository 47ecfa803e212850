//! Many runs of one simulation: campaigns, shrinking and checks of determinism.
//!
//! [`#[sim_io::test]`](macro@crate::test) and the command line of `sim-cli` call these for you.

pub use sim_runner::{Scenario, Timeline, check_determinism, target};

/// Timelines, and the trait for programs that run them.
pub mod scenario {
    pub use sim_runner::scenario::{Scenario, Timeline};
}

/// Many seeds on many threads.
pub mod campaign {
    pub use sim_runner::campaign::{FailedRun, Settings, Summary, run};
}

/// Reduces a failing timeline to the parts that the failure needs.
pub mod shrink {
    pub use sim_runner::shrink::{Settings, Shrunk, shrink};
}

/// Runs each seed several times, and reports where the runs differ.
pub mod determinism {
    pub use sim_runner::determinism::{Checked, KnownCause, Settings, check};
}

// The test attributes expand to calls of these.
#[doc(hidden)]
pub use sim_runner::{should_panic, testing};
