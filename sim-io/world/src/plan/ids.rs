//! The ids that each source of faults gives out.
//!
//! | from | source |
//! |---|---|
//! | 1 | the sequence that outages share; 0 stands for "no fault" in records |
//! | 500,001 | the rounds of `faultrun`, in place of that sequence |
//! | 1,000,000 × n + 1 | the built-in kind with the number n, if it has a sequence of its own |
//! | 1,000,000 × (100 + n) + 1 | the nth custom kind of a simulation, from 0 |
//! | 1,000,000 × (1,000 + n) | the nth [`Incident`]; the first is the rolling deploy |
//! | 1,900,000,000 | rare moments, then premises |
//! | 2,000,000,000 | sweeps |
//! | 3,000,000,000 | the faults of a minority in a comparison of throughput |
//! | 4,000,000,000 | the calls of `crate::script` |
//!
//! Invariant: these numbers never change. An id seeds the draws of its fault, and what a power loss leaves of a disk.

use std::ops::Range;

use super::config::Incident;
use super::faults::FaultKind;
use super::table::Table;

pub(crate) const FIRST_SHARED: u32 = 1;
pub(crate) const FIRST_AT_RARE_MOMENTS: u32 = 1_900_000_000;
/// The first id of the faults that sweeps add.
pub const FIRST_OF_SWEEPS: u32 = 2_000_000_000;
/// The first id of the faults in a comparison of throughput.
pub const FIRST_OF_MINORITY: u32 = 3_000_000_000;
/// The first id of the faults that a test causes itself.
pub const FIRST_SCRIPTED: u32 = 4_000_000_000;

const BLOCK_SIZE: u32 = 1_000_000;
const FIRST_CUSTOM_BLOCK: u32 = 100;
const FIRST_INCIDENT_BLOCK: u32 = 1_000;
const _: () = assert!(FIRST_CUSTOM_BLOCK + Table::MOST_CUSTOM as u32 == FIRST_INCIDENT_BLOCK);

fn block_from(first: u32) -> Range<u32> {
    first..first + BLOCK_SIZE
}

pub(crate) fn of_kind(kind: FaultKind) -> Range<u32> {
    block_from(BLOCK_SIZE * kind as u32 + 1)
}

pub(crate) fn of_custom_kind(nth: usize) -> Range<u32> {
    block_from(BLOCK_SIZE * (FIRST_CUSTOM_BLOCK + nth as u32) + 1)
}

pub(crate) fn of_incident(incident: Incident) -> Range<u32> {
    block_from(BLOCK_SIZE * (FIRST_INCIDENT_BLOCK + incident as u32))
}

pub(crate) fn is_of_incident(id: u32) -> bool {
    (BLOCK_SIZE * FIRST_INCIDENT_BLOCK..FIRST_AT_RARE_MOMENTS).contains(&id)
}

/// Whether this is the id of a step of a rolling deploy.
pub(crate) fn is_of_deploy(id: u32) -> bool {
    of_incident(Incident::RollingDeploy).contains(&id)
}

/// The id for one more fault, where `greatest` is the greatest that is taken.
pub(super) fn after(greatest: Option<u32>) -> u32 {
    let next = greatest.unwrap_or(0).saturating_add(1);
    if is_of_deploy(next) { of_incident(Incident::RollingDeploy).end } else { next }
}
