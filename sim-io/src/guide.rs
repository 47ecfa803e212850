//! Where the manual is.
//!
//! The manual is a book in the folder `docs` of this crate, `sim-io/docs` in the repository. Begin with its `README.md`, or build it
//! with `mdbook build sim-io/docs`.
//!
//! | topic | pages in `docs` |
//! |---|---|
//! | tests of a tokio service, or of any Linux program | `start/tokio.md`, then `guides/rust_services.md` |
//! | tests of a program that is written for `sim-io` | `start/protocol.md`, then `guides/protocols.md` |
//! | faults that only your program knows | `guides/custom_faults.md` |
//! | nodes that may lie | `guides/byzantine_faults.md` |
//! | every single fault at every moment of one run | `guides/sweep.md` |
//! | from a failed test to its cause | `guides/reading_a_failure.md` |
//! | tests on each commit, and longer searches | `guides/ci.md` |
//! | what happens in a run, and what its result means | `design/run.md`, `reference/verdicts.md` |
//! | the faults, and their effects on messages and files | `reference/faults.md`, `reference/fault_model.md` |
//! | the same program on the real operating system | `guides/production.md` |

/// Pages whose examples are documentation tests. Other pages quote their code from test files.
#[cfg(doctest)]
mod examples {
    #[doc = include_str!("../docs/guides/production.md")]
    struct Production;

    #[doc = include_str!("../docs/reference/histories.md")]
    struct Histories;
}
