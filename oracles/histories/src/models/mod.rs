//! The checkers. Each gets operations in the order of their invocations, all with functions of its model, and refuses
//! values of the wrong shape before it looks for anomalies.

pub mod linearizable;
pub mod observed;
mod elements;
mod final_reads;
pub mod set;
mod set_order;
pub mod jobs;
pub mod lock;
pub mod unique_ids;
pub mod queue;
mod budget;
mod sums;
mod transfers;
mod ledger;
pub mod counter;
mod counter_order;
pub mod bank;
pub mod steps;
pub mod isolation;
pub mod long_fork;
