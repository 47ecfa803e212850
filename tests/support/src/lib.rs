//! Code that the tests of several crates share.
//!
//! | item | purpose |
//! |---|---|
//! | [`quick_or_full`] | a test is short in `cargo test`, and has its full size in `.ci/long full` |
//! | [`signals`] | a child process does not inherit ignored or blocked signals |

pub mod signals;

/// Returns `full` if the variable `FULL_TESTS` is set, as in `.ci/long full`, and otherwise `quick`.
///
/// Call it outside a simulated run, which may not read the environment.
pub fn quick_or_full<T>(quick: T, full: T) -> T {
    if std::env::var_os("FULL_TESTS").is_some() { full } else { quick }
}
