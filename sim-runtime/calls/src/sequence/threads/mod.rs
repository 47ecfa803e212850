//! Sequences under `multi_thread`, whose calls run on threads.
//!
//! ```text
//!   steps, one at a time ──► steps in parallel ──► the oracles, one step at a time
//!
//!   the sequence's own thread ──orders──► thread A, B or C, which owns the futures of its calls ──outcomes──► the story
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `generate` | draws steps, and the threads for them |
//! | `parts` | turns steps into orders, and their outcomes into the story |
//! | `crew` | starts the threads, and waits for them |
//! | `member` | one of those threads |
//! | `wake_ups` | the oracle for lost wake-ups, beside workers that run at any time |
//!
//! Invariants: outside `Crew::run`, no call runs. No sequence runs twice, since it would have other switches, so each alarm is final.

pub(super) mod generate;
pub(super) mod parts;
pub(crate) mod crew;
mod member;
pub(super) mod wake_ups;
