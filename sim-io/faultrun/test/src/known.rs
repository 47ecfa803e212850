//! The failures that a project has accepted.
//!
//! Invariant: the file changes no run, and no timeline stores it.
//! Not here: the text that a pattern is compared with (`signature`), and how patterns match and are counted (`known` in crate
//! `sim-runner`).

use std::io;

use sim_cli::internal::files::read_text;

use super::recording::Recording;
use crate::names;
use faultrun_common::test_output::{has_stopped_early, has_unplanned_failure};

/// The patterns in the nearest file, from the folder of the command up to the top of its repository.
pub(super) fn patterns(recording: &Recording) -> Result<Vec<String>, String> {
    for folder in recording.folder.ancestors().take_while(|folder| folder.starts_with(recording.checkout())) {
        let file = folder.join(names::KNOWN_FILE);
        match read_text(&file) {
            Ok(text) => {
                let lines = text
                    .split(['\n', '\r'])
                    .map(str::trim)
                    .filter(|it| !it.is_empty() && !it.starts_with('#'));
                return Ok(lines.map(str::to_owned).collect());
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(format!("cannot read {}: {error}", file.display())),
        }
    }
    Ok(Vec::new())
}

/// Whether the runner may have left out tests, because one has failed. A known failure would then hide those.
pub(super) fn has_stopped_at_failure(words: &[String], lines: &[&str]) -> bool {
    const FLAGS: &str = "failfast test.failfast fail-fast bail max-failures gtest_fail_fast stop-on-failure stop-on-error stop-on-defect";
    const SHORT_FLAGS: [(&str, &str); 4] =
        [("unittest", "-f"), ("jest", "-b"), ("mocha", "-b"), ("playwright", "-x")];

    // A word can be a script.
    let words = Vec::from_iter(words.iter().flat_map(|word| word.split_whitespace()));
    let is_flag = |word: &&str| {
        let name = word.trim_start_matches('-').split('=').next().unwrap_or_default();
        word.starts_with('-') && FLAGS.split(' ').any(|flag| flag == name)
    };
    let has_short_flag = SHORT_FLAGS.iter().any(|(runner, flag)| {
        words.iter().skip_while(|word| !word.ends_with(runner)).any(|word| word == flag)
    });
    let prints = |start: &str, part: &str| {
        lines.iter().any(|line| line.trim_start().starts_with(start) && line.contains(part))
    };

    // As in "3/5 tests run".
    let is_of_nextest = prints("Summary [", "/");
    let is_of_pytest = prints("!", " stopping after ") || prints("!", " Interrupted: ");
    let goes_on_to_targets = prints("error: ", " target failed") || prints("error: ", " targets failed");
    let is_of_cargo = prints("error: test failed", "") && !goes_on_to_targets;
    let has_flag = has_short_flag || words.iter().any(is_flag);
    let lacks_end = has_stopped_early(lines) || has_unplanned_failure(lines);
    has_flag || is_of_nextest || is_of_pytest || is_of_cargo || lacks_end
}
