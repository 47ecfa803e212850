//! Lines that programs print: shortened for a story, and judged by how alarming they are.
//!
//! Invariant: only conventions that many programs share are known: clock times, JSON logs, names of log levels.
//! Not here: which lines are shown (`diagnosis/output.rs`).

use serde_json::{Map, Value};
use sim_runtime::event::{Event, Level};

use super::description::without_middle;

const LONGEST: usize = 150;

/// Python begins a traceback with these words.
pub const TRACEBACK: &str = "Traceback (most recent call last)";
/// It prints these between the tracebacks of chained exceptions.
pub const CHAINED: [&str; 2] =
    ["During handling of the above exception", "The above exception was the direct cause"];

/// How alarming a line is.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Severity {
    Normal,
    Warning,
    Error,
    Fatal,
}

/// The line of an event that stands for input or output of a node process.
pub(super) fn line_of(event: &Event) -> Option<&str> {
    matches!(event.name.as_str(), "stdin" | "stdout" | "stderr").then(|| event.text("line").ok())?
}

pub(super) fn severity_of(event: &Event) -> Severity {
    match line_of(event) {
        Some(line) => severity(&without_metadata(line)),
        None if event.level == Level::ERROR => Severity::Error,
        None if event.level == Level::WARN => Severity::Warning,
        None => Severity::Normal,
    }
}

/// By its gravest word.
pub fn severity(line: &str) -> Severity {
    let of = |word: &str| match word.to_ascii_lowercase().as_str() {
        "fatal" | "ftl" | "panic" | "panicked" | "emerg" | "critical" | "assertion" | "crashed" => {
            Severity::Fatal
        }
        "error" | "err" | "errored" | "failed" | "failure" | "cannot" | "unable" | "invalid" | "bad"
        | "wrong" => Severity::Error,
        word if word.starts_with("corrupt") || word.ends_with("exception") || word.ends_with("error") => {
            Severity::Error
        }
        "warn" | "warning" | "wrn" | "lost" | "missing" | "truncated" | "unexpected" => Severity::Warning,
        _ => Severity::Normal,
    };
    // Frames of a stack are indented, or are calls.
    if line.starts_with([' ', '\t']) {
        return Severity::Normal;
    }
    let is_call = |word: &str| word.find('(').is_some_and(|at| at > 0);
    let words = line.split(' ').filter(|word| !is_call(word) && !word.contains(".go:"));
    words.flat_map(|word| word.split(|c: char| !c.is_alphabetic())).map(of).max().unwrap_or(Severity::Normal)
}

/// A line without its time, in the length of about two lines of a story.
pub(super) fn shortened(line: &str) -> String {
    let line: String = without_metadata(line).chars().map(|c| if c.is_control() { ' ' } else { c }).collect();
    without_middle(line.trim(), LONGEST)
}

/// An explanation has its own times.
pub fn without_metadata(line: &str) -> String {
    of_json(line).unwrap_or_else(|| without_time(line))
}

/// "level: message field=value" for a line of a structured log.
fn of_json(line: &str) -> Option<String> {
    const METADATA: [&str; 9] =
        ["ts", "t", "time", "timestamp", "@timestamp", "caller", "pid", "hostname", "stacktrace"];
    let mut fields: Map<String, Value> = line.starts_with('{').then(|| serde_json::from_str(line).ok())??;
    let plain = |value: Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let level = plain(fields.remove("level").or_else(|| fields.remove("severity"))?);
    let message = plain(fields.remove("msg").or_else(|| fields.remove("message"))?);
    let error = fields.remove_entry("error");
    let others = error.into_iter().chain(fields).filter(|(name, _)| !METADATA.contains(&name.as_str()));
    let others: String = others.map(|(name, value)| format!(" {name}={}", plain(value))).collect();
    Some(format!("{level}: {message}{others}"))
}

/// Without the date, time and process id at its beginning.
fn without_time(line: &str) -> String {
    const FIRST_WORDS: usize = 6;
    const NAMES: &str = "Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec Mon Tue Wed Thu Fri Sat Sun";
    let is_time = |word: &&str| {
        let fits = |bytes: &[u8]| {
            bytes
                .iter()
                .enumerate()
                .all(|(at, byte)| if at % 3 == 2 { *byte == b':' } else { byte.is_ascii_digit() })
        };
        word.as_bytes().windows("12:00:00".len()).any(fits)
    };
    let is_date = |word: &&str| {
        let name = word.trim_start_matches('[');
        word.is_empty()
            || word.contains(|c: char| c.is_ascii_digit())
            || NAMES.split(' ').any(|known| known == name)
    };
    let words: Vec<&str> = line.split(' ').collect();
    let Some(time) = words.iter().take(FIRST_WORDS).take_while(|word| is_date(word)).position(is_time) else {
        return line.to_owned();
    };
    let rest = &words[time + 1..];
    let rest = rest.strip_prefix(&["UTC"]).unwrap_or(rest).join(" ");
    if rest.trim().is_empty() { line.to_owned() } else { rest.trim_start().to_owned() }
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::mix;

    use super::*;

    #[test]
    fn times_of_logs_are_left_out_and_other_times_stay() {
        for (line, short) in [
            ("7:M 25 Dec 2026 18:00:00.123 * Ready", "* Ready"),
            ("[7] 2026/12/25 18:00:00.123456 [INF] Ready", "[INF] Ready"),
            ("2026-12-25 18:00:00.123 UTC [7] LOG: ready", "[7] LOG: ready"),
            (
                r#"{"level":"warn","ts":1.5,"msg":"slow","took":2,"error":"late"}"#,
                "warn: slow error=late took=2",
            ),
            (r#"{"type":"ok"}"#, r#"{"type":"ok"}"#),
            ("booked for 12:00:00 today", "booked for 12:00:00 today"),
            ("12:00:00", "12:00:00"),
        ] {
            assert_eq!(shortened(line), short);
        }
    }

    #[test]
    fn frames_of_a_stack_are_not_alarming() {
        assert_eq!(severity("panic: index out of range"), Severity::Fatal);
        assert_eq!(severity("java.io.EOFException"), Severity::Error);
        assert_eq!(severity("0 errors so far"), Severity::Normal);
        assert_eq!(severity("\tat Error.create(Error.java:3)"), Severity::Normal);
        assert_eq!(severity("zap.(*Logger).Panic(0xc000)"), Severity::Normal);
    }

    #[test]
    fn any_line_becomes_short_and_printable() {
        let parts = [
            "{",
            "}",
            "\"level\":",
            "\"msg\":",
            "\"é\"",
            ",",
            " ",
            "12:00:00",
            "Dec",
            "UTC",
            "\x1b[1m",
            "日本",
            "\t",
        ];
        for seed in 0..2_000 {
            let part = |at| parts[(mix(seed, at) % parts.len() as u64) as usize];
            let line: String = (0..seed % 90).map(part).collect();
            let short = shortened(&line);
            assert!(
                short.chars().count() <= LONGEST && !short.contains(char::is_control),
                "{line:?}: {short:?}"
            );
            severity(&line);
        }
    }
}
