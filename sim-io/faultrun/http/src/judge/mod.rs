//! The part of the client in a seed with faults: its requests, and the verdict on pages and items afterwards.

pub(crate) mod pages;
pub mod operations;
pub(crate) mod causes;
pub mod history;
pub mod progress;
pub(crate) mod accepted;
pub(crate) mod retrial;
pub(crate) mod final_reads;
