//! The checkers. Each gets operations in the order of their invocations, all with functions of its model, and refuses
//! values of the wrong shape before it looks for anomalies.

pub mod linearizable;
mod elements;
mod final_reads;
pub mod set;
mod set_order;
pub mod queue;
pub mod counter;
pub mod bank;
pub mod steps;
pub mod isolation;
pub mod long_fork;
