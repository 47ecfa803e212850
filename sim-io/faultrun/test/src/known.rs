//! The failures that a project has accepted, and the signatures by which its file names them.
//!
//! ```text
//!   the test `gets` fails at `assert_eq!(value, 7);`: assertion left right failed
//! ```
//!
//! A signature has the text of the failing line in place of its number, which any edit above it would change. The message alone would
//! not do, since all `assert_eq!` of a test have the same one.
//!
//! Invariant: the file changes no run, and no timeline stores it.
//! Not here: how patterns match and are counted (`known` in crate `sim-runner`).

use std::path::{Component, Path};
use std::{fs, io};

use sim_cli::app::{OwnLine, Repetition};
use sim_runtime::secrets::Secrets;
use sim_runtime::status;
use sim_runtime::words::{escaped, without_numbers};

use super::recording::Recording;
use super::verdict::{ENDLESS_TEST, TEST, Verdict};

/// A signature quotes so much of a statement, and of a message.
const MOST_CHARS: usize = 100;
const MOST_LINES: usize = 4;

/// The patterns in the nearest file, from the folder of the command up to the top of its repository.
pub(super) fn patterns(recording: &Recording) -> Result<Vec<String>, String> {
    for folder in recording.folder.ancestors().take_while(|folder| folder.starts_with(recording.checkout())) {
        let file = folder.join(Repetition::KNOWN_FILE);
        match fs::read_to_string(&file) {
            Ok(text) => {
                let lines = text.lines().map(str::trim).filter(|it| !it.is_empty() && !it.starts_with('#'));
                return Ok(lines.map(str::to_owned).collect());
            }
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(format!("cannot read {}: {error}", file.display())),
        }
    }
    Ok(Vec::new())
}

/// Gives the `verdict` of a test its signature. Its runner has worked in `folder`.
pub(super) fn sign(verdict: &mut Verdict, folder: &Path, secrets: &Secrets) {
    let name = &verdict.shape;
    let signature = if verdict.property == ENDLESS_TEST {
        format!("the test `{name}` does not end")
    } else if verdict.property == TEST {
        let reason = verdict.details.sentence.split_once('\n').map_or("", |(_, reason)| reason);
        // The guard takes any file that a run reads for a file of its program.
        let statement = status::unwatched(|| statement_at(OwnLine::find(reason)?, folder));

        let mut signature = format!("the test `{name}` fails");
        if let Some(Statement { text, twins }) = statement {
            signature += &format!(" at `{}`", beginning(&secrets.masked(&text)));
            if twins > 0 {
                signature += &format!(" ({})", twins + 1);
            }
        }
        let words = without_numbers(&secrets.masked(reason));
        if !words.is_empty() {
            signature += &format!(": {}", beginning(&words));
        }
        signature
    } else {
        return;
    };
    verdict.details.signature = Some(escaped(&secrets.masked(&signature)));
}

fn beginning(text: &str) -> String {
    text.chars().take(MOST_CHARS).collect::<String>().trim_end().to_owned()
}

struct Statement {
    /// As one line.
    text: String,
    /// The number of earlier ones in its function that a signature would quote alike.
    twins: usize,
}

fn statement_at(line: OwnLine<'_>, folder: &Path) -> Option<Statement> {
    // The output of the command chooses this file, so it must not lead out of the project.
    let file = Path::new(line.file);
    let file = file.strip_prefix(folder).unwrap_or(file);
    if !file.components().all(|part| matches!(part, Component::Normal(_) | Component::CurDir)) {
        return None;
    }

    // cargo's paths begin at the root of the workspace.
    let root = folder.ancestors().find(|above| above.join("Cargo.lock").is_file());
    let path = root.into_iter().chain([folder]).map(|it| it.join(file)).find(|path| path.is_file())?;
    let source = fs::read_to_string(path).ok()?;

    let lines = Vec::from_iter(source.lines().map(str::trim));
    let index = line.number.checked_sub(1).filter(|index| *index < lines.len())?;
    let text = text_at(&lines, index);

    let function = lines[..=index].iter().rposition(|line| begins_function(line)).unwrap_or(0);
    let twins =
        (function..index).filter(|other| beginning(&text_at(&lines, *other)) == beginning(&text)).count();
    Some(Statement { text, twins })
}

fn text_at(lines: &[&str], index: usize) -> String {
    // A line such as `.unwrap();` says nothing without the beginning of its chain.
    let first = lines[..=index].iter().rposition(|line| !line.starts_with('.')).unwrap_or(0);

    let mut text = lines[first..index].concat();
    for part in lines[index..].iter().take(MOST_LINES) {
        text += part;
        if !text.ends_with(['(', ',']) {
            break;
        }
    }
    text
}

fn begins_function(line: &str) -> bool {
    const KEYWORDS: [&str; 6] = ["fn", "def", "func", "fun", "function", "void"];

    let is_of_javascript = line.starts_with("it(") || line.starts_with("test(");
    is_of_javascript || line.split(' ').take(3).any(|word| KEYWORDS.contains(&word))
}

/// Whether the runner has left out tests, because one has failed. A known failure would then hide those.
pub(super) fn has_stopped_at_failure(words: &[String], lines: &[&str]) -> bool {
    const FLAGS: [&str; 4] = ["failfast", "test.failfast", "fail-fast", "bail"];

    let is_flag = |word: &String| {
        let name = word.trim_start_matches('-').split('=').next().unwrap_or_default();
        word.starts_with('-') && FLAGS.contains(&name)
    };
    let prints = |start: &str, part: &str| {
        lines.iter().any(|line| line.trim_start().starts_with(start) && line.contains(part))
    };

    // As in "3/5 tests run".
    let is_of_nextest = prints("Summary [", "/");
    let is_of_pytest = prints("!", " stopping after ");
    let goes_on_to_targets = prints("error: ", " target failed") || prints("error: ", " targets failed");
    let is_of_cargo = prints("error: test failed", "") && !goes_on_to_targets;
    words.iter().any(is_flag) || is_of_nextest || is_of_pytest || is_of_cargo
}
