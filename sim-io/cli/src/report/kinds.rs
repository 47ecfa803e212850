//! The failures of a campaign by kind, as the page and the JUnit XML describe them.

use std::path::Path;

use sim_runtime::verdict::Category;

use crate::files::corpus::FailedFile;
use crate::files::outcome::{Failed, Outcome, ShrunkRun};
use crate::invocation::command_line;
use crate::numbers::{counted, grouped};

/// More seeds of one kind than this are only counted.
const SEEDS: usize = 200;

/// Longer evidence is cut. XML parsers refuse a text of some megabytes.
const EVIDENCE_CHARS: usize = 20_000;

/// Runs that are no pass for one reason, or one file of the corpus.
pub(super) struct KindOfFailure<'a> {
    pub(super) verdict: Category,
    pub(super) property: &'a str,
    /// The same in every campaign: the beginning of its fingerprint, or the name of the file.
    pub(super) id: String,
    /// The pattern that marks it as known.
    pub(super) known: Option<&'a str>,
    /// Otherwise, how to mark it.
    pub(super) advice: Option<&'a str>,
    /// "3 of 200 runs".
    pub(super) frequency: String,
    /// Empty for a file.
    pub(super) seeds: String,
    pub(super) smallest: Run<'a>,
}

/// The run that stands for a kind.
pub(super) struct Run<'a> {
    /// Which it is, and its size.
    pub(super) title: String,
    pub(super) evidence: String,
    pub(super) faults: &'a [String],
    pub(super) explanation: &'a [String],
    /// The purpose of each command, and its line.
    pub(super) commands: Vec<(&'a str, String)>,
}

impl KindOfFailure<'_> {
    /// Whether it fails the campaign.
    pub(super) fn is_new_failure(&self) -> bool {
        self.verdict.is_failure() && self.known.is_none()
    }
}

/// New failures first, then the runs that are idle or undecided, then known failures.
pub(super) fn all(outcome: &Outcome) -> Vec<KindOfFailure<'_>> {
    let files = outcome.corpus.iter().flat_map(|corpus| &corpus.failures).map(|file| of_file(outcome, file));
    let mut kinds: Vec<_> = files.chain(outcome.kinds().iter().map(|runs| of_seeds(outcome, runs))).collect();
    kinds.sort_by_key(|kind| (kind.known.is_some(), !kind.verdict.is_failure()));
    kinds
}

fn of_file<'a>(outcome: &'a Outcome, failed: &'a FailedFile) -> KindOfFailure<'a> {
    let FailedFile { file, verdict, property, evidence, known, .. } = failed;
    let (title, evidence) = (file.display().to_string(), with_others(evidence, &[]));
    KindOfFailure {
        verdict: *verdict,
        property,
        id: file.file_name().unwrap_or_default().display().to_string(),
        known: known.as_deref(),
        advice: None,
        frequency: "a timeline of the corpus".to_owned(),
        seeds: String::new(),
        smallest: Run {
            title,
            evidence,
            faults: &[],
            explanation: &[],
            commands: commands_for_file(outcome, file),
        },
    }
}

fn of_seeds<'a>(outcome: &'a Outcome, runs: &[&'a Failed]) -> KindOfFailure<'a> {
    let first = runs[0];
    let mut seeds: Vec<String> = runs.iter().take(SEEDS).map(|run| run.seed.to_string()).collect();
    if runs.len() > SEEDS {
        seeds.push(format!("and {} more", grouped((runs.len() - SEEDS) as u64)));
    }
    let shrunk = runs.iter().find_map(|run| Some(shrunk_run(outcome, run, run.shrunk.as_ref()?)));
    let smallest = runs.iter().min_by_key(|run| (run.size.is_none(), run.size)).unwrap_or(&first);
    KindOfFailure {
        verdict: first.verdict,
        property: &first.property,
        id: first.fingerprint.chars().take(8).collect(),
        known: first.known.as_deref(),
        advice: first.to_mark_as_known.as_deref(),
        frequency: format!("{} of {}", grouped(runs.len() as u64), counted(outcome.runs, "run")),
        seeds: seeds.join(", "),
        smallest: shrunk.unwrap_or_else(|| whole_run(outcome, smallest)),
    }
}

fn shrunk_run<'a>(outcome: &'a Outcome, failed: &Failed, shrunk: &'a ShrunkRun) -> Run<'a> {
    let how_far = if shrunk.is_complete { "shrunk" } else { "partly shrunk" };
    Run {
        title: format!("seed {}, {how_far} in {}: {}", failed.seed, counted(shrunk.runs, "run"), shrunk.size),
        evidence: with_others(&shrunk.evidence, &shrunk.also),
        faults: &shrunk.faults,
        explanation: &shrunk.explanation,
        commands: commands_for_file(outcome, &shrunk.file),
    }
}

fn whole_run<'a>(outcome: &'a Outcome, failed: &Failed) -> Run<'a> {
    let size = failed.size.map(|size| {
        format!(": {}, {} ms of virtual time", counted(size.faults, "fault"), grouped(size.virtual_ms))
    });
    // The stored command has the flags of the campaign, with their quotes.
    let seed = failed.seed;
    let line = |command: &str| {
        failed.reproduce.replacen(&format!(" replay {seed}"), &format!(" {command} {seed}"), 1)
    };
    let mut commands = commands(outcome, &line);
    if failed.verdict.is_failure() && failed.verdict != Category::Hung {
        commands.push(("shrink", line("shrink")));
    }
    Run {
        title: format!("seed {seed}, not shrunk{}", size.unwrap_or_default()),
        evidence: with_others(&failed.evidence, &failed.also),
        faults: &[],
        explanation: &[],
        commands,
    }
}

fn commands_for_file<'a>(outcome: &'a Outcome, file: &Path) -> Vec<(&'a str, String)> {
    commands(outcome, &|command| command_line(&[command, &file.display().to_string()], &[]))
}

fn commands<'a>(outcome: &'a Outcome, line: &dyn Fn(&str) -> String) -> Vec<(&'a str, String)> {
    let further = outcome.inspect_with.iter().map(|command| (command.as_str(), line(command)));
    [("reproduce", line("replay")), ("explain", line("replay") + " --trace")]
        .into_iter()
        .chain(further)
        .collect()
}

fn with_others(evidence: &str, others: &[String]) -> String {
    let mut text: String = evidence.chars().take(EVIDENCE_CHARS).collect();
    if text.len() < evidence.len() {
        text += " ..";
    }
    others.iter().fold(text, |text, other| text + "\nalso: " + other)
}

/// `text` as the content of an element or an attribute, in HTML and XML. Characters that XML forbids are escaped as on a terminal.
pub(super) fn markup(text: &str) -> String {
    let text =
        sim_runtime::words::printable(text).replace('\u{fffe}', r"\u{fffe}").replace('\u{ffff}', r"\u{ffff}");
    sim_io::checks::linearizability::html::escaped(&text)
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    #[test]
    fn any_text_becomes_character_data_of_xml() {
        let parts = [
            "<", ">", "&", "\"", "]]>", "\0", "\u{1b}", "\u{b}", "\u{85}", "\u{fffe}", "\u{ffff}", "\n", "é",
            "&lt;",
        ];
        let mut stream = Stream::derive(1, "texts");
        for _ in 0..200 {
            let text: String = (0..8).map(|_| *stream.pick(&parts)).collect();
            let rest = ["&lt;", "&gt;", "&quot;", "&amp;"]
                .iter()
                .fold(markup(&text), |rest, entity| rest.replace(entity, ""));
            let is_allowed = |c: char| matches!(c, '\n' | ' '..='~' | 'é') && !"<>&\"".contains(c);
            assert!(rest.chars().all(is_allowed), "{text:?} became {rest:?}");
        }
    }
}
