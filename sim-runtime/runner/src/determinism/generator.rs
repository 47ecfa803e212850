//! Recognises a library's random generator in the backtrace of its seeding.
//!
//! Such a generator belongs to a thread, and seeds itself at its first draw: tokio's from a static counter, and that of `fastrand` from the
//! clock and the id of the thread. Each run has a new thread, so the program's line in that backtrace is the first draw of the run.
//!
//! Not here: the experiments that show whether the seed matters (`statics.rs`, `checker.rs`).

use std::fmt;

use serde::{Deserialize, Serialize};
use sim_runtime::frames::{Call, Frames, Owner};

/// Who draws from the generator.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum Generator {
    TokioSelect,
    /// The name of a crate.
    Library(String),
}

impl Generator {
    /// The one that the innermost line of the program has called.
    pub(super) fn called_in(frames: &Frames) -> Option<Self> {
        let is_of_program = |call: &Call| matches!(call.source, Some((Owner::Program, ..)));
        let called = Vec::from_iter(frames.calls_above("").into_iter().take_while(|it| !is_of_program(it)));

        if called.iter().any(|call| call.function.contains("macros::support::thread_rng_n")) {
            return Some(Self::TokioSelect);
        }
        called.iter().rev().find_map(library_of_generator).map(Self::Library)
    }
}

/// The crate of `call`, if its name or that of one of its modules says that it makes random numbers.
fn library_of_generator(call: &Call) -> Option<String> {
    let path = match &call.source {
        // An inlined function can lack its path, so the file is the better witness.
        Some((Owner::Dependency, file, _)) => file.trim_end_matches(".rs").replace('/', "::"),
        Some(_) => return None,
        None => call.function.trim_start_matches('<').rsplit_once("::")?.0.to_owned(),
    };
    let (first, modules) = path.split_once("::").unwrap_or((&path, ""));
    let library = first.trim_end_matches(|it: char| it.is_ascii_digit() || it == '.' || it == '-');

    let is_ours = ["std", "core"].contains(&library) || library.starts_with("sim_");
    let has_telling_name = library.ends_with("rand") || library.ends_with("random");
    let has_telling_module = modules.split("::").any(|module| ["rand", "rng"].contains(&module));
    (!is_ours && (has_telling_name || has_telling_module)).then(|| library.to_owned())
}

impl fmt::Display for Generator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TokioSelect => f.write_str("`tokio::select!` picks a branch with it"),
            Self::Library(name) => write!(f, "`{name}` draws from it"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_generator_within_the_line_of_the_program_counts() {
        let library = |name: &str| Some(Generator::Library(name.to_owned()));
        let program = "1: shop::pay\n at /shop/src/lib.rs:3:1";
        for (frame, expected) in [
            ("0: fastrand::global_rng::random_seed", library("fastrand")),
            (
                "0: {closure#0}\n at /a/registry/src/b/fastrand-2.5.0/src/global_rng.rs:9:1",
                library("fastrand"),
            ),
            ("0: tokio::util::rand::RngSeed::new", library("tokio")),
            ("0: tokio::macros::support::thread_rng_n", Some(Generator::TokioSelect)),
            ("0: std::hash::random::RandomState::new", None),
            ("0: sim_runtime::rng::rng", None),
            ("0: operands::branding::next_id", None),
        ] {
            assert_eq!(
                Generator::called_in(&Frames::parse(&format!("{frame}\n{program}"))),
                expected,
                "{frame}"
            );
            assert_eq!(Generator::called_in(&Frames::parse(&format!("{program}\n{frame}"))), None, "{frame}");
        }
    }
}
