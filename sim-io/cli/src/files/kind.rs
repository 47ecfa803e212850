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
use super::stored::is_released_summary;

pub(crate) use super::stored::{EXPORT_LAYOUT, EXPORT_README, JUNIT_HEAD};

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

/// Fields that only these JSON files have, as JSON pointers.
const JSON_FILES: [(Kind, &str, &[&str]); 11] = [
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

/// Completes a summary, so that it is recognized in any wording. One in the words of a release needs nothing.
pub(crate) fn recognizable_summary(text: String) -> String {
    if is_released_summary(&text) {
        return text;
    }
    let mark = summary_mark(text.lines().count());
    text + &mark + "\n"
}

/// The last line of a summary in other words. Its number shows whether somebody has added lines.
fn summary_mark(lines: usize) -> String {
    format!("<!-- campaign-summary lines={lines} -->")
}

/// Whether `text` is a summary to which nobody has added anything.
fn is_summary(text: &str) -> bool {
    let mut lines = text.lines();
    let has_mark = lines.next_back().is_some_and(|last| last == summary_mark(lines.count()));
    has_mark || is_released_summary(text)
}

#[cfg(test)]
mod tests {
    use super::{CAMPAIGN, Kind, TIMELINE, other_kind, recognizable_summary};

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
    fn a_summary_in_new_words_is_recognized_too() {
        let released = "### raft: no failure in 1 run\n\n";
        assert_eq!(recognizable_summary(released.to_owned()), released);

        let reworded = recognizable_summary("### raft: all is well\n\n".to_owned());
        assert_eq!(Kind::of(&reworded), Some(Kind::Summary));
        assert_eq!(Kind::of(&format!("{reworded}My analysis\n")), None);
        assert_eq!(Kind::of(&format!("# My analysis\n{reworded}")), None);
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
