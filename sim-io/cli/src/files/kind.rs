//! Recognizes the files that the commands of any release have written, by their content.
//!
//! That decides whether an output may replace a file, and names a file that was given instead of another.

use std::fmt;
use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use serde_json::Value;
use sim_runner::page::is_page;

use super::input::decode;

/// The kind of an output. It may replace an earlier one of the same kind.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Kind {
    /// A timeline file.
    Timeline,
    /// `--json`, of any command: scripts use one name for all.
    Result,
    /// `--perfetto`
    Trace,
    /// `--html`
    Page,
    /// `--summary`
    Summary,
    /// `--junit`
    JUnit,
    /// A file of `--export`. None is recognized, so none is replaced.
    Export,
}

pub(crate) const TIMELINE: &str = "a timeline";
pub(crate) const CAMPAIGN: &str = "the result of `campaign`";
pub(crate) const SWEEP: &str = "the result of `sweep`";
const TRACE: &str = "a trace for ui.perfetto.dev";

/// The beginning of a file of `--junit`. Other programs write that format, too.
pub(crate) const JUNIT_HEAD: &str =
    "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<!-- The result of a campaign of simulated runs. -->\n";

/// A file in the folder of `--export`, and one of its lines.
pub(crate) const EXPORT_README: &str = "README.txt";
pub(crate) const EXPORT_LAYOUT: &str = "logs of the whole run: NODE/log.txt; root of each disk: NODE/disk";

/// Fields that only these JSON files have, as JSON pointers.
const JSON_FILES: [(Kind, &str, &[&str]); 15] = [
    (Kind::Timeline, TIMELINE, &["/config", "/plan"]),
    (Kind::Result, CAMPAIGN, &["/verdicts", "/run_digests"]),
    (Kind::Result, "the result of `replay`", &["/behaviour_digest"]),
    (Kind::Result, "the result of `shrink`", &["/before", "/after", "/tried"]),
    (Kind::Result, "the result of `check-determinism`", &["/perturbations", "/divergences"]),
    (Kind::Result, "the result of `check-history`", &["/files/0/verdict", "/files/0/operations"]),
    (Kind::Result, "the result of `explore`", &["/findings", "/frontier"]),
    (Kind::Result, SWEEP, &["/pilot_digest"]),
    (Kind::Result, "the result of `bench`", &["/rounds", "/scaling"]),
    (Kind::Result, "the result of `mutants`", &["/mutants", "/matrix"]),
    (Kind::Result, "the result of `mutants --ablation`", &["/mutants", "/features", "/ranges"]),
    (Kind::Result, "the result of `shrink-report`", &["/seeds", "/defects"]),
    (Kind::Result, "the result of `stability`", &["/files", "/compared", "/rows"]),
    (Kind::Result, "the result of `explore-report`", &["/mutants", "/budget_cpu_ms"]),
    (Kind::Trace, TRACE, &["/traceEvents"]),
];

impl Kind {
    /// The kind of the file with this text; `None` if no command writes such files.
    fn of(text: &str) -> Option<Self> {
        if is_page(text) {
            Some(Self::Page)
        } else if text.starts_with(JUNIT_HEAD) {
            Some(Self::JUnit)
        } else if is_summary(text) {
            Some(Self::Summary)
        } else {
            let value = serde_json::from_str(text).ok()?;
            json_file(&value).map(|(kind, _)| kind).filter(|kind| kind.has_details(&value))
        }
    }

    /// Other programs also write traces, and files with a `config` and a `plan`.
    fn has_details(self, value: &Value) -> bool {
        match self {
            Self::Timeline => value["seed"].is_u64() && value["plan"]["faults"].is_array(),
            Self::Trace => {
                let last = value["traceEvents"].as_array().and_then(|events| events.last());
                let names_a_node = |event: &Value| {
                    event["name"] == "process_name"
                        && event["tid"] == 0
                        && event.as_object().is_some_and(|members| members.len() == 5)
                };
                value.as_object().is_some_and(|members| members.len() == 2)
                    && value["displayTimeUnit"] == "ns"
                    && last.is_some_and(names_a_node)
            }
            Self::Result | Self::Page | Self::Summary | Self::JUnit | Self::Export => true,
        }
    }

    /// The same for a regular file. One that begins like no output, such as a large archive, is not read further.
    #[expect(clippy::disallowed_methods, reason = "the file is a real one")]
    pub(super) fn of_file(path: &Path) -> io::Result<Option<Self>> {
        const BYTE_ORDER_MARKS: [u8; 3] = [0xef, 0xfe, 0xff];
        let (mut file, mut bytes) = (File::open(path)?, vec![0]);
        file.read_exact(&mut bytes)?;
        if !b"{<#".contains(&bytes[0]) && !BYTE_ORDER_MARKS.contains(&bytes[0]) {
            return Ok(None);
        }
        file.read_to_end(&mut bytes)?;
        Ok(decode(&bytes).and_then(|text| Self::of(&text)))
    }
}

/// Whether a command has written this regular file or folder, or may be about to: outputs are empty at first.
pub fn is_output(path: &Path) -> bool {
    match Kind::of_file(path) {
        Ok(kind) => kind.is_some(),
        Err(error) if error.kind() == io::ErrorKind::IsADirectory => {
            std::fs::read_to_string(path.join(EXPORT_README)).is_ok_and(|text| text.contains(EXPORT_LAYOUT))
        }
        Err(error) => error.kind() == io::ErrorKind::UnexpectedEof,
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Timeline => TIMELINE,
            Self::Result => "a result of `--json`",
            Self::Trace => TRACE,
            Self::Page => "a page of `--html`",
            Self::Summary => "the summary of a campaign",
            Self::JUnit => "a report of `--junit`",
            Self::Export => "a file of this export",
        })
    }
}

/// What the file with this text is instead of `expected`; `None` if no command writes such files.
pub(crate) fn other_kind(text: &str, expected: &str) -> Option<&'static str> {
    kind_of(text).filter(|kind| *kind != expected)
}

/// What the JSON file with this text is; `None` if no command writes such files.
pub(crate) fn kind_of(text: &str) -> Option<&'static str> {
    json_file(&serde_json::from_str(text).ok()?).map(|(_, name)| name)
}

fn json_file(value: &Value) -> Option<(Kind, &'static str)> {
    let has_all = |fields: &[&str]| fields.iter().all(|field| value.pointer(field).is_some());
    JSON_FILES.iter().find(|(_, _, fields)| has_all(fields)).map(|(kind, name, _)| (*kind, *name))
}

/// Whether `text` is a summary to which nobody has added anything. Released summaries have no mark, only their form: a heading
/// with the verdict, failures with their blocks of code, and the table of checks.
fn is_summary(text: &str) -> bool {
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

#[cfg(test)]
mod tests {
    use super::{CAMPAIGN, Kind, TIMELINE, other_kind};

    #[test]
    fn files_are_recognized_by_their_fields() {
        let timeline = r#"{"seed": 1, "config": {}, "plan": {}}"#;
        assert_eq!(other_kind(timeline, CAMPAIGN), Some("a timeline"));
        for text in [timeline, r#"{"config": {}}"#, r#"{"files": ["index.ts"]}"#, "[1]", "text"] {
            assert_eq!(other_kind(text, TIMELINE), None, "{text}");
        }
    }

    #[test]
    fn similar_files_of_other_programs_are_no_outputs() {
        let event = r#"{"ph": "X", "name": "compile", "pid": 1, "tid": 0, "ts": 0}"#;
        for text in [
            &format!(r#"{{"traceEvents": [{event}]}}"#),
            &format!(r#"{{"displayTimeUnit": "ns", "traceEvents": [{event}]}}"#),
            r#"{"config": {"region": "north"}, "plan": {"steps": []}}"#,
        ] {
            assert_eq!(Kind::of(text), None, "{text}");
        }
    }

    #[test]
    fn a_summary_is_recognized_unless_something_was_added() {
        let failure = "**`raft` fails with seed 1**\n\n````text\n# a\n```\n````\n\n";
        for verdict in [
            "no failure in 1 run",
            "1 of 2 runs failed: 1 kind",
            "1 of 1 corpus timeline failed",
            "1 of 1 run undecided",
            "`not a pass: the check \"pages\" could not judge`",
            "faults were enabled, but none struck in 2 runs",
            "9 of 9 runs idle, more than 0 per million",
            "interrupted: 1 of 9 seeds run",
        ] {
            let summary = format!("### raft: {verdict}\n\n{failure}| check | held |\n| --- | --: |\n\n");
            assert_eq!(Kind::of(&format!("{summary}| my | table |\n")), None, "{verdict}");
            assert_eq!(Kind::of(&summary), Some(Kind::Summary), "{verdict}");
            assert_eq!(Kind::of(&format!("{summary}My analysis\n")), None, "{verdict}");
        }
        assert_eq!(Kind::of("### Notes: what failed\n"), None);
    }
}
