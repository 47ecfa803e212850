//! Recognizes the files that commands write, to say what a file is that was given instead of another.

use serde_json::Value;

pub(crate) const TIMELINE: &str = "a timeline";
pub(crate) const CAMPAIGN: &str = "the result of `campaign`";
pub(crate) const SWEEP: &str = "the result of `sweep`";

/// Fields that only files of this kind have.
const KINDS: [(&str, &[&str]); 9] = [
    (TIMELINE, &["config", "plan"]),
    (CAMPAIGN, &["verdicts", "run_digests"]),
    ("the result of `replay`", &["behaviour_digest"]),
    ("the result of `check-determinism`", &["perturbations", "divergences"]),
    ("the result of `explore`", &["findings", "frontier"]),
    (SWEEP, &["pilot_digest"]),
    ("the result of `bench`", &["rounds", "scaling"]),
    ("a trace for ui.perfetto.dev", &["traceEvents"]),
    ("the result of `mutants`", &["mutants", "matrix"]),
];

/// What the file with this text is instead of `expected`; `None` if no command writes such files.
pub(crate) fn other_kind(text: &str, expected: &str) -> Option<&'static str> {
    kind_of(text).filter(|kind| *kind != expected)
}

/// What the file with this text is; `None` if no command writes such files.
pub(crate) fn kind_of(text: &str) -> Option<&'static str> {
    let value: Value = serde_json::from_str(text).ok()?;
    let has_fields = |(_, fields): &&(&str, &[&str])| fields.iter().all(|field| value.get(field).is_some());
    KINDS.iter().find(has_fields).map(|(kind, _)| *kind)
}

#[cfg(test)]
mod tests {
    use super::{CAMPAIGN, TIMELINE, other_kind};

    #[test]
    fn files_are_recognized_by_their_fields() {
        let timeline = r#"{"seed": 1, "config": {}, "plan": {}}"#;
        assert_eq!(other_kind(timeline, CAMPAIGN), Some("a timeline"));
        for text in [timeline, r#"{"config": {}}"#, "[1]", "text"] {
            assert_eq!(other_kind(text, TIMELINE), None, "{text}");
        }
    }
}
