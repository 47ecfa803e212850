//! Reads the facts that the files of releases have only as text.
//!
//! Invariant: the texts here are those of releases, and never change.

mod flags;

use serde::{Deserialize, Serialize};
use sim_runtime::verdict::{Category, Failure};

use crate::invocation::command_line;

pub(crate) use flags::{ENGINE, flags_of_result, flags_of_timeline, replay_with_faultrun};

/// The beginning of a file of `--junit`. Other programs write that format, too.
pub(crate) const JUNIT_HEAD: &str =
    "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<!-- The result of a campaign of simulated runs. -->\n";

/// A file in the folder of `--export`, and one of its lines.
pub(crate) const EXPORT_README: &str = "README.txt";
pub(crate) const EXPORT_LAYOUT: &str = "logs of the whole run: NODE/log.txt; root of each disk: NODE/disk";

const NOTE: &str = "\n  note: ";

/// The fingerprint of `failure` in a timeline file. For a history that is not linearizable, that is the one of the particular
/// violation, which releases up to 3337ca0a took for its kind. So such a file has the same bytes in every release.
pub(crate) fn fingerprint_in_timeline(failure: &Failure) -> u64 {
    match failure.details().former_kinds.first() {
        Some((category @ Category::Linearizability, property, shape)) => {
            Failure::new(*category, property, shape, String::new()).fingerprint()
        }
        _ => failure.fingerprint(),
    }
}

/// The fingerprint of the kind to which the failure in a timeline file belongs.
pub(crate) fn kind_in_timeline(verdict: Category, property: &str, fingerprint: u64) -> u64 {
    if (verdict, property) != (Category::Linearizability, "linearizability") {
        return fingerprint;
    }
    Failure::new(verdict, property, "no order of the operations explains the answers", String::new())
        .fingerprint()
}

/// Releases up to 29202fd did not store `first_start`. They ended a note of the evidence with these words.
pub(super) const MARK_OF_FIRST_START: &str = "; to leave that out, set `first_start: saved` in `x-faultrun`";

pub(super) fn tells_of_first_start(evidence: &str) -> bool {
    evidence.contains(MARK_OF_FIRST_START)
}

/// The stored command for the replay of `seed`, with another subcommand. Only that line has the flags with their quotes.
pub(crate) fn with_subcommand(reproduce: &str, seed: u64, subcommand: &str) -> String {
    reproduce.replacen(&format!(" replay {seed}"), &format!(" {subcommand} {seed}"), 1)
}

/// The command that prints the log of the run that a stored command repeats. `None` if that starts the program in another way than
/// this process would, as one from an earlier part of the campaign may.
pub(crate) fn logs_of(reproduce: &str) -> Option<String> {
    let run = reproduce.strip_prefix(&command_line(&["replay"], &[]))?;
    Some(command_line(&["logs"], &[]) + run)
}

/// `evidence` without the tasks that drive and judge a stuck run, if its first line has more than `longest` characters.
pub(crate) fn without_tasks_of_host(evidence: &str, longest: usize) -> String {
    let (line, rest) = evidence.split_at(evidence.find('\n').unwrap_or(evidence.len()));
    if line.chars().count() <= longest {
        return evidence.to_owned();
    }
    let others = line.split("; ").filter(|clause| !clause.contains(" of host (incarnation "));
    Vec::from_iter(others).join("; ") + rest
}

/// The stored evidence after the stored `title`, if its first clause is that title.
pub(crate) fn without_title<'a>(evidence: &'a str, title: &str) -> &'a str {
    evidence.strip_prefix(&format!("{title}; ")).unwrap_or(evidence)
}

/// The stored lines of a run's further failures that its `evidence` does not quote, as that of nondeterminism does.
pub(crate) fn not_quoted(further: &[String], evidence: &str) -> Vec<String> {
    further.iter().filter(|other| !evidence.contains(*other)).cloned().collect()
}

/// The offsets of the notes in stored evidence.
///
/// In the released format, each [`NOTE`] begins one. The offsets are stored only where that is wrong, as for a program that prints
/// such a line. Releases refuse an unknown key, and so can still read all other results.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Default, Serialize, Deserialize)]
pub(crate) struct NoteStarts(Option<Vec<usize>>);

impl NoteStarts {
    pub(crate) fn new(evidence: &str, starts: Vec<usize>) -> Self {
        Self((starts != Self::default().within(evidence)).then_some(starts))
    }

    pub(crate) fn is_implied(&self) -> bool {
        self.0.is_none()
    }

    /// The offsets. Those from a file may be invalid.
    pub(crate) fn within(&self, evidence: &str) -> Vec<usize> {
        self.0.clone().unwrap_or_else(|| evidence.match_indices(NOTE).map(|(start, _)| start).collect())
    }
}

/// Whether `text` is a summary to which nobody has added anything. Released summaries have no mark, only their form: a heading
/// with the verdict, failures with their blocks of code, and the table of checks.
pub(super) fn is_released_summary(text: &str) -> bool {
    const VERDICTS: [&str; 9] = [
        "not a pass: ",
        ": faults were enabled, but none struck",
        ": no failure in ",
        ": no new failure in ",
        ": a known failure cut ",
        ": no seeds run",
        ": interrupted: ",
        " corpus timeline",
        " skipped: not a valid timeline",
    ];
    const AFTER_RUNS: [&str; 3] = ["failed: ", "undecided", "idle, "];
    const BEGINNINGS: [&str; 4] = ["    ", "**`", "<details><summary>What happened", "</details>"];
    let mut lines = text.lines();
    let heading = lines.next().and_then(|line| line.strip_prefix("### ")).unwrap_or_default();
    let counts_runs =
        |word| [" run ", " runs "].iter().any(|runs| heading.contains(&format!("{runs}{word}")));
    if !VERDICTS.iter().any(|verdict| heading.contains(verdict)) && !AFTER_RUNS.into_iter().any(counts_runs) {
        return false;
    }
    let mut is_in_table = false;
    while let Some(line) = lines.next() {
        is_in_table = line.starts_with(if is_in_table { "| " } else { "| check | held |" });
        let is_ours = match line.strip_suffix("text").filter(|fence| fence.starts_with("```")) {
            Some(fence) => lines.any(|line| line == fence),
            None if is_in_table => true,
            None => line.is_empty() || BEGINNINGS.iter().any(|beginning| line.starts_with(beginning)),
        };
        if !is_ours {
            return false;
        }
    }
    true
}
