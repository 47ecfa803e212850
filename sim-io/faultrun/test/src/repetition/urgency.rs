//! Which failures a report shows first. Under another order of tasks, many assertions fail only because their tests assume the usual one.

use std::path::Path;

use sim_diagnosis::causes::TestRun;
use sim_runtime::verdict::{Category, Failure};

/// The most urgent comes first.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Urgency {
    /// A panic of Rust outside the code of tests.
    LibraryPanic,
    /// Also a timeout of tokio.
    Hang,
    Other,
}

impl Urgency {
    pub(super) fn of(failure: &Failure) -> Self {
        let source = |file: &Path| {
            // cargo's paths begin at the root of the workspace.
            let here = std::env::current_dir().ok()?;
            here.ancestors().find_map(|folder| std::fs::read_to_string(folder.join(file)).ok())
        };

        if places_of_panics(&failure.evidence).any(|(file, line)| is_of_library(file, line, &source)) {
            Self::LibraryPanic
        } else if failure.category == Category::Hung || TestRun::is_of_waiting(failure) {
            Self::Hang
        } else {
            Self::Other
        }
    }
}

/// As in "panicked at src/lib.rs:2:9". These are the words of Rust's own hook, in the output of the test that the evidence quotes.
fn places_of_panics(evidence: &str) -> impl Iterator<Item = (&Path, usize)> {
    evidence.split("panicked at ").skip(1).filter_map(|rest| {
        let mut parts = rest.splitn(3, ':');
        Some((Path::new(parts.next()?), parts.next()?.parse().ok()?))
    })
}

/// Tests stand in files of their own, or at the end of the file that they test.
fn is_of_library(file: &Path, line: usize, source: &dyn Fn(&Path) -> Option<String>) -> bool {
    let is_for_tests =
        |name: &str| name.split(['_', '-', '.']).any(|word| ["test", "tests", "testing"].contains(&word));
    // The folders above a dependency are the user's.
    let own_parts = file.iter().rev().take(if file.is_absolute() { 3 } else { usize::MAX });
    if file.starts_with("/rustc") || own_parts.filter_map(|part| part.to_str()).any(is_for_tests) {
        return false;
    }

    let is_mark_of_test = |text: &str| {
        text.trim_start().starts_with("#[") && (text.contains("test]") || text.contains("::test("))
    };
    let Some(source) = source(file).filter(|_| file.is_relative()) else { return file.is_absolute() };
    let lines = Vec::from_iter(source.lines().take(line));
    let is_module_of_tests = |pair: &[&str]| {
        pair[0].contains("cfg(")
            && pair[0].contains("test")
            && pair[1].contains("mod ")
            && pair[1].ends_with('{')
    };
    !lines.iter().any(|text| is_mark_of_test(text)) && !lines.windows(2).any(is_module_of_tests)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_panic_is_of_the_library_unless_it_stands_among_tests() {
        let text = "#[cfg(test)]\nmod mocks;\nfn get() {}\n#[cfg(test)]\nmod tests {\nfn helper() {}\n}";
        let source = |file: &Path| match file.to_str()? {
            "src/lib.rs" => Some(text.to_owned()),
            "src/flat.rs" => {
                Some("fn get() {}\n#[tokio::test(start_paused = true)]\nasync fn gets() {}".to_owned())
            }
            _ => None,
        };

        for (place, expected) in [
            ("src/lib.rs:3:1", true),
            ("src/lib.rs:6:1", false),
            ("src/flat.rs:1:1", true),
            ("src/flat.rs:3:1", false),
            ("src/missing.rs:1:1", false),
            ("tests/pool.rs:1:1", false),
            ("src/pool_tests.rs:1:1", false),
            ("/user/.cargo/registry/src/index/bytes-1.0.0/src/lib.rs:9:1", true),
            ("/rustc/0123/library/core/src/ops/function.rs:250:5", false),
        ] {
            let evidence = format!("the test `gets` fails\n  panicked at {place}");
            let found = places_of_panics(&evidence).map(|(file, line)| is_of_library(file, line, &source));
            assert_eq!(Vec::from_iter(found), [expected], "{place}");
        }
    }
}
