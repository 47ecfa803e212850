//! Ready-made checks for any program. A program names its operations by `tracing` events, or records them.
//!
//! | check | violated when |
//! |---|---|
//! | [`unique`] | two nodes report the same value: two leaders in one term |
//! | [`at_most_once`] | one incarnation of a node reports a value twice: a request is applied twice |
//! | [`never_twice`] | a value is reported a second time, by any node: two orders with one number |
//! | [`never_decreases`] | a value is smaller than one reported before, by any node: an old fencing token |
//! | [`exclusive`] | two nodes are between two events at a time: two holders of a lock |
//! | [`acknowledged_stays`] | an acknowledged value is missing at the end |
//! | [`broken_connections`] | a program gives a connection up, or finds a malformed frame, although nothing has struck that connection |
//! | [`Linearizable`] | no order of the recorded operations explains all answers |
//! | [`linearizable`] | the same, also where clients are processes of their own |
//! | [`history()`] | the operations of clients contradict a model of Jepsen: register, set, counter, queue, bank, transactions, jobs, lock, unique ids |
//! | [`returns_within`] | an operation of a client takes too long after the faults, or never returns |
//!
//! That everything finishes after the faults needs no check: a run without progress is `stuck`.
//!
//! ```
//! # use sim_io::{checks, simulation::Simulation};
//! let simulation = Simulation::new("elections")
//!     .processes(3, |node| async move {
//!         tracing::info!(term = u64::from(node.id.0), "becomes leader");
//!     })
//!     .invariant(|| checks::unique("becomes leader", "term"));
//! ```

pub mod histories;
pub mod linearizability;
mod events;
mod history;
mod latency;
mod operations;
mod reported_operations;

pub use events::{acknowledged_stays, at_most_once, exclusive, never_decreases, never_twice, unique};
pub use history::{Invocation, history, recorded_history};
pub use latency::{Latencies, returns_within};
pub(crate) use operations::KeptOperations;
pub use operations::{
    Linearizable, OPERATIONS_FAILED, OPERATIONS_OK, OPERATIONS_UNKNOWN, Operation, Operations,
};
pub(crate) use reported_operations::{OPERATION_BEGINS, OPERATION_ENDS};
pub use reported_operations::{ReportedOperation, linearizable};
pub use sim_world::broken_connections::broken_connections;

#[doc(hidden)]
pub use self::{
    history::{history_of_clients, recorded_history_of_clients},
    latency::clients_return_within,
};
