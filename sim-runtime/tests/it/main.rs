//! The integration tests of this crate, as one executable.

mod ambient;
mod blocking;
mod calls;
mod cancel_safety;
mod checks;
mod dropping;
mod executor;
mod invariants;
mod joining;
mod orders;
mod pct;
mod waiting;
mod waking;
