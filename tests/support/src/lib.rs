//! Code that the tests of several crates share.
//!
//! | item | purpose |
//! |---|---|
//! | [`quick_or_full`] | a test is short in `cargo test`, and has its full size in `.ci/long full` |
//! | [`seeds_or`] | the variable `SEEDS` shortens a test of a long suite |
//! | [`layers`] | the modules of a crate import only those below them |
//! | [`signals`] | a child process does not inherit ignored or blocked signals |

pub mod layers;
#[cfg(unix)]
pub mod signals;

/// No process inherits ignored or blocked signals on Windows.
#[cfg(not(unix))]
pub mod signals {
    /// A plain command.
    pub fn command(program: impl AsRef<std::ffi::OsStr>) -> std::process::Command {
        std::process::Command::new(program)
    }
}

/// Returns `full` if the tests are compiled with the variable `FULL_TESTS`, as in `.ci/long full`, and otherwise `quick`.
///
/// The attribute `test_needs::quick` does the same for the arguments of `#[sim_io::test]`.
pub const fn quick_or_full<T: Copy>(quick: T, full: T) -> T {
    if option_env!("FULL_TESTS").is_some() { full } else { quick }
}

/// Returns the number in the variable `SEEDS`, or `default` if it is not set.
///
/// # Panics
/// If the variable is not a whole number.
#[expect(clippy::disallowed_methods, reason = "it says how long to test, not what")]
pub fn seeds_or(default: u64) -> u64 {
    let Ok(text) = std::env::var("SEEDS") else { return default };
    text.parse().unwrap_or_else(|_| panic!("invalid SEEDS `{text}`: expected a whole number"))
}
