//! Where the manual is.
//!
//! The manual is a book in the folder `docs` of this crate, `sim-io/docs` in the repository. Begin with its `README.md`, or build it
//! with `mdbook build sim-io/docs`. Each module here names the pages for one topic.

/// Tests of a tokio service, or of any Linux program: `docs/start/tokio.md`, then `docs/guides/rust_services.md`.
pub mod your_service {}

/// Tests of a program that is written for `sim-io`: `docs/start/protocol.md`, then `docs/guides/protocols.md`.
pub mod your_protocol {}

/// Faults that only your program knows: `docs/guides/custom_faults.md`.
pub mod your_faults {}

/// Tests of a protocol whose nodes may lie: `docs/guides/byzantine_faults.md`.
pub mod byzantine_faults {}

/// Every single fault at every moment of one run: `docs/guides/sweep.md`.
///
/// Rare moments and probes are part of every campaign: `docs/design/seed.md`.
pub mod sweep {}

/// From a failed test to its cause: `docs/guides/reading_a_failure.md`.
pub mod reading_a_failure {}

/// Tests on each commit, and longer searches: `docs/guides/ci.md`.
pub mod in_ci {}

/// What happens in a run: `docs/design/run.md`. What its result means: `docs/reference/verdicts.md`.
pub mod how_it_works {}

/// The faults, and their effects on messages and files: `docs/reference/faults.md` and `docs/reference/fault_model.md`.
pub mod fault_model {}

/// A program that is written for `sim-io`, on the real operating system: `docs/guides/production.md`.
pub mod production {}

/// Pages whose examples are documentation tests. Other pages quote their code from test files.
#[cfg(doctest)]
mod examples {
    #[doc = include_str!("../docs/guides/production.md")]
    struct Production;

    #[doc = include_str!("../docs/reference/histories.md")]
    struct Histories;
}
