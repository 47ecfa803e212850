//! What each load needs from the faults of a seed. The planners read this, and do not ask which load there is.

use std::time::Duration;

use super::cluster::Load;
use super::prepared::Prepared;

/// A round of the HTTP client needs a write before its fault, one that the fault meets, and a read.
const REQUESTS_PER_ROUND: u64 = 3;
/// A round of a workload needs an operation before its fault, and one that the fault meets.
const OPERATIONS_PER_ROUND: u64 = 2;

#[derive(Copy, Clone)]
pub(crate) struct Needs {
    /// Whether the load waits while a round goes on. Otherwise it may end during the first.
    pub(crate) can_wait: bool,
    pub(crate) calls: Calls,
    /// The time of a call, if the pilot run has measured it.
    pub(crate) time_of_call: Option<Duration>,
    /// Whether it marks the moment at which a write is acknowledged.
    pub(crate) has_writes: bool,
    /// The number of rounds for which its calls suffice.
    pub(crate) most_rounds: Option<u64>,
}

/// The calls that a load makes during the faults. Each passes a moment at which a fault can be aimed.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Calls {
    /// It makes none, or faultrun does not see them.
    Unknown,
    /// The clients of a workload follow their own timetables.
    OfClients,
    /// So many requests are spread over the faults.
    Requests(u64),
    /// A suite of tests is run so many times, in the seeds that have tests during their faults.
    RepeatedTests(u64),
    /// A suite that cannot be repeated runs only after the faults.
    SingleTests,
}

impl Needs {
    pub(crate) fn of(cluster: &Prepared) -> Self {
        let test = &cluster.test;
        let idle = Self {
            can_wait: true,
            calls: Calls::Unknown,
            time_of_call: None,
            has_writes: false,
            most_rounds: None,
        };

        match (&test.load, cluster.suite) {
            (Load::Program(_) | Load::Templates(_), _) => Self { can_wait: false, ..idle },
            (Load::Workload(..), _) => {
                let operations = u64::from(test.operations) * u64::from(test.clients);
                let most_rounds = Some(operations / OPERATIONS_PER_ROUND);
                Self { calls: Calls::OfClients, has_writes: true, most_rounds, ..idle }
            }
            (Load::Tests(_), Some(suite)) => {
                let calls =
                    if suite.is_repeatable { Calls::RepeatedTests(suite.rounds) } else { Calls::SingleTests };
                Self { calls, time_of_call: Some(suite.time), most_rounds: Some(suite.rounds), ..idle }
            }
            (Load::Http(_), _) if cluster.plan.has_requests() => {
                let plan = &cluster.plan;
                let time_of_write = plan.collections().map(|collection| collection.latency).max();
                Self {
                    calls: Calls::Requests(plan.operations),
                    time_of_call: time_of_write,
                    has_writes: time_of_write.is_some(),
                    most_rounds: Some(plan.operations / REQUESTS_PER_ROUND),
                    ..idle
                }
            }
            (Load::None | Load::Http(_) | Load::Tests(_), _) => idle,
        }
    }

    /// Whether requests or tests use the services. They need time between the faults, and the usual timers of TCP.
    pub(crate) fn needs_room(&self) -> bool {
        matches!(self.calls, Calls::Requests(_) | Calls::RepeatedTests(_) | Calls::SingleTests)
    }
}
