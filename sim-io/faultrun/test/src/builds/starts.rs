//! A runner that starts no test. It notes how its tool would have started each test executable.

use std::path::Path;
use std::{fs, io};

use faultrun_common::native::{Tool, TrustedFolder};

use super::Step;
use super::tool::run;
use crate::recording::{SAVED, create_saved};
use crate::variables;
use faultrun_common::Words;

/// No word has a space, since cargo and Go split a runner at those.
pub(super) const RUNNER: [&str; 3] = ["sh", "-c", r#"eval${IFS}"$FAULTRUN_NOTE""#];

const NOTE: &str = "FAULTRUN_NOTE";
/// Go removes its executables, so they are copied.
const SCRIPT: &str = r#"d=$(mktemp -d "$FAULTRUN_STARTS/XXXXXX") && printf "%s\0" "$(pwd -P)" "$0" "$@" >"$d/words" && cat /proc/$$/environ >"$d/variables" && case $0 in *.test) cp "$0" "$d/program";; esac"#;
const STARTS: &str = "FAULTRUN_STARTS";

/// Runs `command`, which has [`RUNNER`]. Calls `take` with each start of a test executable and the folder of its notes, in a fixed order.
pub(super) fn note(
    command: &mut Tool,
    folder: &TrustedFolder,
    mut take: impl FnMut(Step, &Path) -> io::Result<()>,
) -> Result<(), String> {
    let saved = create_saved(folder).map_err(|error| unwritable(&error))?;
    let starts = tempfile::tempdir_in(saved).map_err(|error| unwritable(&error))?;

    run(command.env(STARTS, starts.path()).env(NOTE, SCRIPT), folder)?;

    let mut all = Vec::new();
    for noted in fs::read_dir(starts.path()).map_err(|error| unwritable(&error))?.flatten() {
        all.push((read(&noted.path()).map_err(|error| unwritable(&error))?, noted.path()));
    }

    all.sort_by_key(|(step, _)| {
        (step.folder.clone(), Path::new(&step.words[0]).file_name().map(ToOwned::to_owned))
    });
    all.into_iter().try_for_each(|(step, noted)| take(step, &noted)).map_err(|error| unwritable(&error))
}

fn read(noted: &Path) -> io::Result<Step> {
    let list = |name| {
        let bytes = fs::read(noted.join(name))?;
        io::Result::Ok(Vec::from_iter(
            String::from_utf8_lossy(&bytes).split_terminator('\0').map(str::to_owned),
        ))
    };
    let mut words = list("words")?;
    let folder = words.remove(0).into();

    let all = list("variables")?;
    let pairs = all.iter().filter_map(|variable| variable.split_once('='));
    let lasting = pairs.filter(|(name, _)| ![STARTS, NOTE].contains(name) && !variables::is_volatile(name));
    let environment = lasting.map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    Ok(Step { runner: Words::new(), words, folder, environment, is_doc_tests: false })
}

/// The part of a project's `runner` that a run starts. If that is faultrun, the run already does its job.
pub(super) fn within_run(runner: &[String]) -> Words {
    let is_faultrun = |pair: &[String]| Path::new(&pair[0]).ends_with("faultrun") && pair[1] == "test";
    let Some(at) = runner.windows(2).position(is_faultrun) else { return runner.to_vec() };

    let after = runner[at..].iter().skip_while(|word| *word != "--").skip(1);
    runner[..at].iter().chain(after).cloned().collect()
}

pub(super) fn unwritable(error: &io::Error) -> String {
    format!("cannot keep the test executables in {SAVED}: {error}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn faultrun_does_not_run_within_itself() {
        for (runner, kept) in [
            ("valgrind -q", "valgrind -q"),
            ("/bin/faultrun test --seeds 3", ""),
            ("env A=b faultrun test -- ./prepare", "env A=b ./prepare"),
        ] {
            let words = Vec::from_iter(runner.split(' ').map(str::to_owned));
            assert_eq!(within_run(&words).join(" "), kept);
        }
    }
}
