//! The failures of a campaign by kind, as all reports describe them.

use std::collections::BTreeSet;
use std::path::Path;

use sim_io::story::Outline;
use sim_runtime::verdict::{Category, NOTE};
use sim_runtime::words::seconds;

use super::evidence::{folded, folded_with_harm};
use crate::files::corpus::FailedFile;
use crate::files::outcome::{Failed, Outcome, ShrunkRun};
use crate::files::stored;
use crate::invocation::command_line;
use crate::numbers::{counted, grouped};
use crate::waiver::{Offer, Waived};

/// More seeds of one kind than this are only counted.
const SEEDS: usize = 200;

/// Longer evidence is cut. XML parsers refuse a text of some megabytes.
const EVIDENCE_CHARS: usize = 20_000;

/// Runs that are no pass for one reason, or one file of the corpus.
pub(super) struct KindOfFailure<'a> {
    pub(super) verdict: Category,
    pub(super) property: &'a str,
    /// What is wrong, in a few words.
    pub(super) title: String,
    /// The same in every campaign: the beginning of its fingerprint, or the name of the file.
    pub(super) id: String,
    /// The pattern that marks it as known.
    pub(super) known: Option<&'a str>,
    /// Otherwise, how to mark it.
    pub(super) advice: Option<&'a str>,
    /// How to turn off the rule with which it begins.
    pub(super) offer: Option<&'a Offer>,
    /// Whether it occurs only in seeds that make the first start of a cluster.
    pub(super) is_of_first_start: bool,
    pub(super) runs: u64,
    /// "3 of 200 runs".
    pub(super) frequency: String,
    /// Empty for a file.
    pub(super) seeds: String,
    /// The other verdicts of runs that begin with the same broken rule, each with its lowest seed.
    pub(super) other_outcomes: Option<String>,
    /// The run that stands for it, or that of the file.
    pub(super) first: Run<'a>,
    shrunk: Option<Run<'a>>,
    /// The shrunk run or the seed with the fewest faults, and its size.
    pub(super) smallest: Option<String>,
}

/// A run that stands for a kind.
#[derive(Default)]
pub(super) struct Run<'a> {
    /// `seed 7`, or a file.
    pub(super) name: String,
    pub(super) evidence: String,
    /// The offsets of its notes. Empty for a shrunk run, whose evidence is shown whole.
    note_starts: Vec<usize>,
    /// The offset of the violation to which a broken rule has led.
    pub(super) harm_start: Option<usize>,
    /// Its other failures.
    pub(super) also: &'a [String],
    outline: Option<&'a Outline>,
    pub(super) faults: &'a [String],
    pub(super) explanation: &'a [String],
    /// The purpose of each command, and its line.
    pub(super) commands: Vec<(&'a str, String)>,
}

impl<'a> KindOfFailure<'a> {
    /// Whether it fails the campaign.
    pub(super) fn is_new_failure(&self) -> bool {
        self.verdict.is_failure() && self.known.is_none()
    }

    /// The run that explains it best.
    pub(super) fn clearest(&self) -> &Run<'a> {
        self.shrunk.as_ref().unwrap_or(&self.first)
    }
}

impl Run<'_> {
    pub(super) fn command(&self, purpose: &str) -> Option<&str> {
        self.commands.iter().find(|(other, _)| *other == purpose).map(|(_, line)| line.as_str())
    }

    /// The sentence of its evidence with the program's output, and the notes.
    pub(super) fn sentence_and_notes(&self) -> (&str, Vec<&str>) {
        let mut sentence = self.evidence.as_str();
        let mut notes = Vec::new();
        for start in self.note_starts.iter().rev() {
            // Long evidence has lost its last notes.
            if let Some((before, rest)) = sentence.split_at_checked(*start)
                && let Some(note) = rest.get(NOTE.len()..)
            {
                sentence = before;
                notes.push(note);
            }
        }

        notes.reverse();
        (sentence, notes)
    }

    /// The evidence with the other failures.
    pub(super) fn all_evidence(&self) -> String {
        let evidence = folded_with_harm(&self.evidence, self.harm_start);
        self.also.iter().fold(evidence, |text, other| text + "\nalso: " + &folded(other))
    }

    /// A line for each event of its outline, and one for the cause.
    pub(super) fn outline_lines(&self) -> Vec<String> {
        let Some(outline) = self.outline else { return Vec::new() };
        let width = outline.events.iter().map(|event| seconds(event.at_ns).len()).max().unwrap_or(0);

        let events =
            outline.events.iter().map(|event| format!("  {:>width$}  {}", seconds(event.at_ns), event.text));
        events.chain(outline.cause.iter().map(|cause| format!("likely cause: {cause}"))).collect()
    }
}

/// New failures first, then the runs that are idle or undecided, then known failures.
pub(super) fn all(outcome: &Outcome) -> Vec<KindOfFailure<'_>> {
    let files = outcome.corpus.iter().flat_map(|corpus| &corpus.failures).map(|file| of_file(outcome, file));
    let mut kinds: Vec<_> = files.chain(outcome.kinds().iter().map(|runs| of_seeds(outcome, runs))).collect();
    kinds.sort_by_key(|kind| (kind.known.is_some(), !kind.verdict.is_failure()));
    kinds
}

/// The title of a failure for which the program has no words of its own.
fn usual_title(verdict: Category, property: &str) -> String {
    match verdict {
        Category::Linearizability => "the history is not linearizable".to_owned(),
        Category::Invariant => property.to_owned(),
        _ => format!("{verdict}: {property}"),
    }
}

fn of_file<'a>(outcome: &'a Outcome, failed: &'a FailedFile) -> KindOfFailure<'a> {
    let FailedFile { file, verdict, property, evidence, known, .. } = failed;
    KindOfFailure {
        verdict: *verdict,
        property,
        title: usual_title(*verdict, property),
        id: file.file_name().unwrap_or_default().display().to_string(),
        known: known.as_deref(),
        advice: None,
        offer: None,
        is_of_first_start: false,
        runs: 1,
        frequency: "a timeline of the corpus".to_owned(),
        seeds: String::new(),
        other_outcomes: None,
        first: Run {
            note_starts: failed.note_starts.within(evidence),
            ..run_of_file(outcome, file, evidence)
        },
        shrunk: None,
        smallest: None,
    }
}

fn of_seeds<'a>(outcome: &'a Outcome, runs: &[&'a Failed]) -> KindOfFailure<'a> {
    let first = runs[0];
    let mut seeds: Vec<u64> = runs.iter().map(|run| run.seed).collect();
    seeds.sort_unstable();
    let mut seeds: Vec<String> = seeds.iter().take(SEEDS).map(u64::to_string).collect();
    if runs.len() > SEEDS {
        seeds.push(format!("and {} more", grouped((runs.len() - SEEDS) as u64)));
    }

    let shrunk = runs.iter().find_map(|run| Some((run.seed, run.shrunk.as_ref()?)));
    let fingerprint = first.origin.as_ref().map_or(&first.fingerprint, |origin| &origin.fingerprint);
    KindOfFailure {
        verdict: first.verdict,
        property: &first.property,
        title: title_of(runs),
        id: fingerprint.chars().take(8).collect(),
        known: first.known.as_deref(),
        advice: first.to_mark_as_known.as_deref(),
        offer: first.to_turn_off.as_ref(),
        is_of_first_start: first.is_of_first_start,
        runs: runs.len() as u64,
        frequency: format!("{} of {}", grouped(runs.len() as u64), counted(outcome.runs, "run")),
        seeds: seeds.join(", "),
        other_outcomes: other_outcomes(runs),
        first: whole_run(outcome, first),
        shrunk: shrunk.map(|(_, shrunk)| shrunk_run(outcome, shrunk)),
        smallest: shrunk.map(|(seed, shrunk)| size_of_shrunk(seed, shrunk)).or_else(|| smallest_seed(runs)),
    }
}

/// Says only what is true of all `runs`. They have their first rule in common, or the verdict of the first run, or both.
fn title_of(runs: &[&Failed]) -> String {
    let first = runs[0];
    let own_title = first.title.clone().filter(|_| runs.iter().all(|run| run.title == first.title));
    let title = own_title.unwrap_or_else(|| usual_title(first.verdict, &first.property));

    let rule = first.origin.as_ref().map(|origin| &origin.rule).filter(|rule| **rule != first.property);
    let Some(rule) = rule.filter(|rule| runs.iter().all(|run| run.has_broken(rule))) else { return title };

    let is_alike = |run: &&&Failed| {
        run.origin.as_ref().is_some_and(|origin| origin.rule == *rule) && run.has_broken(&first.property)
    };
    match runs.iter().filter(is_alike).count() {
        alike if alike == runs.len() => format!("{rule}, then {title}"),
        alike => format!("{rule}, then {title} in {} of these runs", grouped(alike as u64)),
    }
}

fn other_outcomes(runs: &[&Failed]) -> Option<String> {
    let rule = &runs[0].origin.as_ref()?.rule;
    let mut named = BTreeSet::from([rule, &runs[0].property]);
    let others = runs.iter().filter(|run| named.insert(&run.property));

    let outcomes: Vec<String> = others.map(|run| format!("{} (seed {})", run.property, run.seed)).collect();
    (!outcomes.is_empty()).then(|| outcomes.join("; "))
}

fn size_of_shrunk(seed: u64, shrunk: &ShrunkRun) -> String {
    let how_far = if shrunk.is_complete { "shrunk" } else { "partly shrunk" };
    format!("seed {seed}, {how_far} in {}: {}", counted(shrunk.runs, "run"), shrunk.size)
}

fn smallest_seed(runs: &[&Failed]) -> Option<String> {
    let (size, seed) = runs.iter().filter_map(|run| Some((run.size?, run.seed))).min()?;
    let time = seconds(size.virtual_ms.saturating_mul(1_000_000));
    Some(format!("seed {seed}, not shrunk: {}, {time} of virtual time", counted(size.faults, "fault")))
}

fn shrunk_run<'a>(outcome: &'a Outcome, shrunk: &'a ShrunkRun) -> Run<'a> {
    Run {
        also: &shrunk.also,
        faults: &shrunk.faults,
        explanation: &shrunk.explanation,
        ..run_of_file(outcome, &shrunk.file, &shrunk.evidence)
    }
}

fn run_of_file<'a>(outcome: &'a Outcome, file: &Path, evidence: &str) -> Run<'a> {
    let name = file.display().to_string();
    // A file of the corpus can be older than these options.
    let options = outcome.waived.as_ref().map(Waived::options_of_rules).unwrap_or_default();
    let line = |command: &str| command_line(&[command, &name], &options);
    let commands = commands(outcome, Some(line("replay") + " --trace"), &line);
    Run { name, evidence: shortened(evidence), commands, ..Run::default() }
}

fn whole_run<'a>(outcome: &'a Outcome, failed: &'a Failed) -> Run<'a> {
    let seed = failed.seed;
    let line = |command: &str| stored::with_subcommand(&failed.reproduce, seed, command);
    let explain = match failed.verdict {
        Category::Hung => None,
        Category::Nondeterministic => Some(line("replay") + " --trace"),
        verdict if verdict.is_failure() => Some(line("shrink")),
        _ => Some(line("replay") + " --trace"),
    };

    let evidence = failed.evidence_from_origin();
    let origin_bytes = evidence.len() - failed.evidence.len();
    let note_starts = failed.note_starts.within(&failed.evidence);

    Run {
        name: format!("seed {seed}"),
        evidence: shortened(&evidence),
        note_starts: note_starts.iter().map(|start| start.saturating_add(origin_bytes)).collect(),
        harm_start: failed.origin.as_ref().and_then(|rule| rule.harm_start(&failed.property)),
        also: &failed.also,
        outline: failed.outline.as_ref(),
        commands: commands(outcome, explain, &line),
        ..Run::default()
    }
}

fn commands<'a>(
    outcome: &'a Outcome,
    explain: Option<String>,
    line: &dyn Fn(&str) -> String,
) -> Vec<(&'a str, String)> {
    let mut commands = Vec::from_iter(explain.map(|explain| ("explain", explain)));
    commands.push(("reproduce", line("replay")));
    commands.extend(outcome.inspect_with.iter().map(|command| (command.as_str(), line(command))));
    commands
}

fn shortened(evidence: &str) -> String {
    sim_runtime::words::shortened(evidence, EVIDENCE_CHARS)
}

/// `text` as the content of an element or an attribute, in HTML and XML. Characters that XML forbids are escaped as on a terminal.
pub(super) fn markup(text: &str) -> String {
    let text =
        sim_runtime::words::printable(text).replace('\u{fffe}', r"\u{fffe}").replace('\u{ffff}', r"\u{ffff}");
    linearizability::html::escaped(&text)
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    /// The title of runs that each have broken a rule, and then have that verdict.
    fn title(runs: &[(&str, &str)]) -> String {
        let run = |(rule, property): &(&str, &str)| {
            let run = serde_json::json!({
                "seed": 1, "verdict": "invariant", "property": property, "properties": [property, rule], "fingerprint": "",
                "evidence": "", "reproduce": "", "origin": {"rule": rule, "fingerprint": "", "evidence": "", "has_harm": true},
            });
            serde_json::from_value(run).expect("a failed run")
        };
        let runs: Vec<Failed> = runs.iter().map(run).collect();
        title_of(&Vec::from_iter(&runs))
    }

    #[test]
    fn a_title_is_true_of_all_its_runs() {
        assert_eq!(title(&[("vote", "leaders"), ("vote", "leaders")]), "vote, then leaders");
        assert_eq!(title(&[("vote", "leaders"), ("vote", "vote")]), "vote, then leaders in 1 of these runs");
        assert_eq!(title(&[("vote", "leaders"), ("vote", "logs")]), "vote, then leaders in 1 of these runs");
        assert_eq!(title(&[("vote", "leaders"), ("sync", "leaders")]), "leaders");
        assert_eq!(title(&[("vote", "vote"), ("sync", "vote")]), "vote");
    }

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
