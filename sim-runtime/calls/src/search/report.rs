//! The words of a search: its failures, or what it has done.

use std::fmt::Write;
use std::io::{self, Write as _};
use std::panic::Location;
use std::{env, thread};

use super::campaign::Campaign;
use super::failure::{Certainty, Failure};
use crate::alarm::Rule;
use crate::counts::{CheckRow, Counts};
use crate::story::Line;
use crate::text::{counted, grouped, printable};

/// Further kinds get one line each.
const MOST_STORIES: usize = 6;

/// In fewer sequences, a check may judge nothing by chance.
const FEWEST_SEQUENCES_FOR_GAPS: u64 = 10;

/// Parts of tokio's panics, each with its cure.
const CURES: [(&str, &str); 2] = [
    ("the context of a Tokio", "enable the feature `tokio` of `sim-calls`"),
    ("IO is disabled", "sockets need the simulator: await the search in a test with `#[sim_tokio::test]`"),
];

/// The test that runs a search.
pub(super) struct Test {
    /// `None` outside the test harness.
    pub(super) name: Option<String>,
    pub(super) place: &'static Location<'static>,
}

impl Test {
    /// The one that runs on this thread. The test harness names each thread after its test.
    pub(super) fn at(place: &'static Location<'static>) -> Self {
        Self { name: thread::current().name().filter(|name| *name != "main").map(str::to_owned), place }
    }

    fn reproduce(&self, seed: u64) -> String {
        let Some(name) = &self.name else { return format!("run this program with SIM_SEED={seed}") };
        let package = env::var_os("CARGO_PKG_NAME").map(|name| format!(" -p {}", name.to_string_lossy()));
        let package = package.unwrap_or_default();
        // It is `PROFILE/build/PACKAGE/HASH/out/NAME`.
        let is_release = env::current_exe()
            .is_ok_and(|file| file.ancestors().nth(5).is_some_and(|it| it.ends_with("release")));
        let profile = if is_release { " --release" } else { "" };
        let target = self.target().map(|target| format!(" --test {target}")).unwrap_or_default();
        printable(format!(
            "SIM_SEED={seed} cargo test{profile}{package}{target} {name} -- --exact --nocapture"
        ))
    }

    /// The file or folder in `tests` after which the executable is named. It may have dashes in place of underscores.
    fn target(&self) -> Option<&str> {
        let executable = env::current_exe().ok()?;
        let (stem, _hash) = executable.file_stem()?.to_str()?.rsplit_once('-')?;
        let parts =
            Vec::from_iter(self.place.file().split(['/', '\\']).map(|part| part.trim_end_matches(".rs")));
        let is_target = |pair: &&[&str]| pair[0] == "tests" && pair[1].replace('-', "_") == stem;
        parts.windows(2).find(is_target).map(|pair| pair[1])
    }
}

pub(super) struct Report {
    /// Why the test does not pass.
    pub(super) error: Option<String>,
    /// What a pass has done.
    pub(super) summary: String,
    /// These are shown also if the test harness captures the output.
    pub(super) warnings: Vec<String>,
}

impl Report {
    pub(super) fn of_error(error: &str) -> Self {
        Self { error: Some(format!("error: {error}")), summary: String::new(), warnings: Vec::new() }
    }

    /// Without a `test`, the simulator names the seed and the command.
    pub(super) fn of(campaign: &Campaign<'_>, test: Option<&Test>) -> Self {
        let counts = &campaign.counts;
        let mut new = Vec::from_iter(campaign.new_failures());
        new.sort_by_key(|failure| failure.rank());
        let new = with_each_alarm_first(&new);

        let mut warnings = Vec::new();
        for pattern in campaign.known() {
            let matched = Vec::from_iter(campaign.failures.iter().filter(|failure| failure.matches(pattern)));
            let sequences = matched.iter().map(|failure| failure.sequences).sum();
            let pattern = printable(pattern.clone());
            match (matched.first().and_then(|failure| failure.seed), test) {
                (Some(seed), Some(test)) => {
                    warnings.push(format!(
                        "{}, as in: {}",
                        known_line(&pattern, sequences),
                        test.reproduce(seed)
                    ));
                }
                (Some(_), None) => warnings.push(known_line(&pattern, sequences)),
                // One simulated seed is only a part of its test.
                (None, None) => {}
                (None, Some(_)) => {
                    warnings.push(format!("warning: the known failure `{pattern}` has not occurred"))
                }
            }
            warnings.extend(several_kinds(&pattern, matched.iter().map(|failure| &failure.kind)));
        }
        if !new.is_empty() {
            return Self { error: Some(failures(&new, counts, test)), summary: String::new(), warnings };
        }

        let cut_short = cut_short(campaign);
        let mut gaps = Vec::new();
        let has_enough = counts.sequences >= FEWEST_SEQUENCES_FOR_GAPS;
        if has_enough && campaign.counts_calls() && counts.operations.iter().all(|row| row.calls.started == 0)
        {
            gaps.push("no operation has run: expected a handle with an operation".to_owned());
        } else if has_enough && 2 * cut_short > counts.sequences {
            let sequences = counted(counts.sequences, "sequence");
            gaps.push(format!(
                "known failures, or oracles that are off, have cut {} of {sequences} short",
                grouped(cut_short)
            ));
        }
        if let Some(limit) = campaign.reached_limit() {
            let noun = if campaign.counts_calls() { "sequence" } else { "seed" };
            let (seconds, done) = (limit.time.as_secs_f32(), counted(counts.sequences, noun));
            let text = format!("the time limit of {seconds} s has ended the search after {done}");
            let cure = "set SIM_SEARCH_TIME to more seconds";
            if counts.sequences < limit.fewest_seeds {
                gaps.push(format!("{text}, and a pass needs {}: {cure}", limit.fewest_seeds));
            } else {
                warnings.push(format!("warning: {text}: to run all, {cure}"));
            }
        }
        for row in counts.checks.iter().filter(|row| is_gap(row, counts)) {
            gaps.push(format!("{} has judged no sequence", row.name));
        }
        warnings.extend(not_covered(counts));

        let error = if gaps.is_empty() { None } else { Some(format!("not a pass: {}", gaps.join("; "))) };
        Self { error, summary: summary(counts, cut_short), warnings }
    }
}

/// The sequences that a known failure, or an oracle that is off, has ended.
pub(super) fn cut_short(campaign: &Campaign<'_>) -> u64 {
    // The other crash points of a store's seed are tried all the same.
    let cutting = campaign.failures.iter().filter(|failure| !failure.alarm.rule.is_of_store());
    campaign.counts.cut_short + cutting.map(|failure| failure.sequences).sum::<u64>()
}

pub(super) fn known_line(pattern: &str, sequences: u64) -> String {
    format!("known: `{pattern}` in {}", counted(sequences, "sequence"))
}

/// The warning for a `pattern` that has matched more than one of the `kinds` of failure.
pub(super) fn several_kinds<'a>(pattern: &str, kinds: impl Iterator<Item = &'a String>) -> Option<String> {
    let kinds = Vec::from_iter(kinds.map(|kind| format!("`{kind}`")));
    (kinds.len() > 1).then(|| format!("warning: `{pattern}` covers several kinds: {}", kinds.join(", ")))
}

/// Whether that check keeps the search from being a pass.
fn is_gap(row: &CheckRow, counts: &Counts) -> bool {
    row.judged == 0 && row.is_asked_for && counts.sequences >= FEWEST_SEQUENCES_FOR_GAPS
}

/// The warnings for the operations that have never run, and for the checks that have judged nothing.
pub(super) fn not_covered(counts: &Counts) -> Vec<String> {
    let operations = counts.operations.iter().filter(|row| row.calls.started == 0);
    let operations = operations.map(|row| format!("`{}.{}` has never run", row.kind, row.name));
    let checks = counts.checks.iter().filter(|row| row.judged == 0 && !is_gap(row, counts));
    let subjects = operations.chain(checks.map(|row| row.name.to_string()));
    subjects.map(|subject| format!("warning: not covered: {subject}")).collect()
}

/// Kinds with one alarm or one rule often have one cause, so each of those gets a story before any gets its second.
fn with_each_alarm_first<'a>(failures: &[&'a Failure]) -> Vec<&'a Failure> {
    let mut numbered = Vec::new();
    for (index, failure) in failures.iter().enumerate() {
        let earlier = || failures[..index].iter().map(|other| &other.alarm);
        let with_alarm = earlier().filter(|alarm| alarm.is_like(&failure.alarm)).count();
        let with_rule = earlier().filter(|alarm| alarm.rule == failure.alarm.rule).count();
        numbered.push(((with_alarm, with_rule), *failure));
    }
    numbered.sort_by_key(|entry| entry.0);
    numbered.into_iter().map(|entry| entry.1).collect()
}

fn failures(new: &[&Failure], counts: &Counts, test: Option<&Test>) -> String {
    let mut text = String::new();
    for (index, failure) in new.iter().enumerate() {
        text.push_str(&heading(failure, test));
        if counts.sequences > 1 && test.is_some() {
            let _ = write!(
                text,
                " ({} of {})",
                grouped(failure.sequences),
                counted(counts.sequences, "sequence")
            );
        }
        text.push('\n');
        if index < MOST_STORIES {
            write_failure(&mut text, failure, test);
        }
    }

    if new[0].seed.is_some() {
        text.push_str("help: to keep a story as a test, pass its lines to `.replay(..)`\n");
        let _ = writeln!(
            text,
            "help: to accept a failure and search on, add its kind, as in `.known_failure({:?})`",
            new[0].kind
        );
    }
    text.trim_end().to_owned()
}

fn heading(failure: &Failure, test: Option<&Test>) -> String {
    let start = match (failure.certainty, failure.seed.filter(|_| test.is_some())) {
        (Certainty::Doubtful, _) => "not a pass".to_owned(),
        (_, Some(seed)) => format!("seed {seed}"),
        (_, None) => "failure".to_owned(),
    };
    format!("{start}: {}", failure.kind)
}

/// Prints `failure` also if the test harness captures the output. `next` is what the test goes on to do.
pub(super) fn print_early(failure: &Failure, test: &Test, next: &str) {
    let name = test.name.as_deref().unwrap_or("search");
    let mut text =
        format!("\nnote: `{name}` has a first failure, and {next}\n{}\n", heading(failure, Some(test)));
    write_failure(&mut text, failure, Some(test));
    let _ = io::stderr().write_all(text.as_bytes());
}

fn write_failure(text: &mut String, failure: &Failure, test: Option<&Test>) {
    let Failure { alarm, attempt, .. } = failure;
    let _ = writeln!(text, "  rule: {}", alarm.evidence);
    text.push_str(&story(&attempt.story));
    for line in attempt.output.iter().filter(|line| **line != alarm.evidence) {
        let _ = writeln!(text, "  output: {line}");
    }

    match failure.certainty {
        Certainty::Confirmed | Certainty::NotReplayed | Certainty::BeingShrunk => {}
        Certainty::NotShrunk => text.push_str(concat!(
            "  note: the time limit has ended the shrinking, so the story may be long, and its kind incomplete\n",
            "  help: set SIM_SEARCH_TIME to more seconds\n"
        )),
        Certainty::NotRepeated => {
            text.push_str("  note: replays pass, so chance or an earlier sequence has a part in it\n")
        }
        Certainty::Doubtful => text.push_str(concat!(
            "  note: replays with more real time pass, so the object may wait for a thread or a real timer\n",
            "  help: `#[sim_tokio::test]` simulates those\n"
        )),
    }
    for (_, cure) in
        CURES.iter().filter(|(words, _)| alarm.rule == Rule::Panic && alarm.evidence.contains(words))
    {
        let _ = writeln!(text, "  help: {cure}");
    }
    if let Some((test, seed)) = test.zip(failure.seed) {
        let _ = writeln!(text, "  reproduce: {}", test.reproduce(seed));
    }
    text.push('\n');
}

pub(super) fn story(lines: &[Line]) -> String {
    let has_remark = |line: &&Line| !line.remark.is_empty() || line.place.is_some();
    let widths = lines.iter().filter(has_remark).map(|line| line.first_column().chars().count());
    let width = widths.max().unwrap_or_default();

    let mut text = String::new();
    for line in lines {
        let _ = writeln!(text, "    {line:width$}");
    }
    text
}

pub(super) fn summary(counts: &Counts, cut_short: u64) -> String {
    let names = Vec::from_iter(counts.operations.iter().map(|row| format!("{}.{}", row.kind, row.name)));
    let width =
        names.iter().map(|name| name.chars().count()).max().unwrap_or_default().max("operation".len());

    let mut text = format!("{} without a new failure", counted(counts.sequences, "sequence"));
    if cut_short > 0 {
        let _ = write!(text, ", of which {} were cut short", grouped(cut_short));
    }
    let _ = writeln!(text, "\n  {:width$}  {:>9}  {:>9}  {:>9}", "operation", "ended", "waited", "cancelled");
    for (name, row) in names.iter().zip(&counts.operations) {
        let [ended, waited, cancelled] =
            [row.calls.ended, row.calls.waited, row.calls.cancelled].map(grouped);
        let _ = match row.calls.started {
            0 => writeln!(text, "  {name:width$}  not covered"),
            _ => writeln!(text, "  {name:width$}  {ended:>9}  {waited:>9}  {cancelled:>9}"),
        };
    }
    for row in &counts.checks {
        let _ = writeln!(text, "  {}: {} judged", row.name, counted(row.judged, "sequence"));
    }
    text
}
