//! The integration tests of this crate, as one executable.

mod ambient;
mod blocking;
mod checks;
mod dropping;
mod executor;
mod invariants;
mod joining;
mod pct;
mod waiting;
mod waking;
