//! Code that the tests of several crates share.
//!
//! | item | purpose |
//! |---|---|
//! | [`quick_or_full`] | a test is short in `cargo test`, and has its full size in `.ci/long full` |
//! | [`layers`] | the modules of a crate import only those below them |
//! | [`signals`] | a child process does not inherit ignored or blocked signals |

pub mod layers;
pub mod signals;

/// Returns `full` if the tests are compiled with the variable `FULL_TESTS`, as in `.ci/long full`, and otherwise `quick`.
///
/// The attribute `test_needs::quick` does the same for the arguments of `#[sim_io::test]`.
pub const fn quick_or_full<T: Copy>(quick: T, full: T) -> T {
    if option_env!("FULL_TESTS").is_some() { full } else { quick }
}
