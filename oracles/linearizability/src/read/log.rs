//! Lines of Jepsen's log: `INFO  jepsen.util - 3 :invoke :read nil`, parted by tabs or blanks;
//! whatever stands before `jepsen.util`, and with a colon for the dash in later versions. Jepsen's `history.txt` has the
//! same lines without the logger.
//!
//! Invariants: comments and lines of other loggers are skipped, lines of the nemesis too.
//! Not here: the meaning of values such as `:timed-out` (`meaning.rs`).

use super::datum::{Datum, Event, Kind, NamedClients, word};
use super::{Malformed, edn, is_comment, malformed};

pub fn events(text: &str) -> Result<Vec<Event>, Malformed> {
    let (mut events, mut named) = (Vec::new(), NamedClients::default());
    for (at, line) in text.lines().enumerate() {
        let number = at + 1;
        if line.trim().is_empty() || is_comment(line.trim_start()) {
            continue;
        }
        let logged = line.split_once("jepsen.util - ").or_else(|| line.split_once("jepsen.util: "));
        let (process, rest) = word_and_rest(logged.map_or(line, |(_, event)| event));
        let (kind, rest) = word_and_rest(rest);
        let (f, value) = word_and_rest(rest);
        let is_process = process.starts_with(':') || process.parse::<u64>().is_ok();
        // A log line may begin with a number and its level: `1234 INFO ..`.
        let is_bare =
            is_process && (kind.starts_with(':') || kind != "INFO" && Kind::of(kind, number).is_ok());
        if logged.is_none() && !is_bare {
            if ["INFO", "WARN", "ERROR", "DEBUG"].iter().any(|level| line.contains(level)) {
                continue;
            }
            let what = "expected a line `INFO  jepsen.util - PROCESS :TYPE :F VALUE`, the same without the logger, JSON or EDN";
            return malformed(number, what);
        }
        if f.is_empty() {
            return malformed(number, "expected process, type, function and value, separated by blanks");
        }
        if process.starts_with(':') && !named.admit(process, Kind::of(kind, number).ok()) {
            continue;
        }
        if !is_process {
            return malformed(number, format!("expected a number as process, found `{process}`"));
        }
        let kind = Kind::of(kind, number)?;
        // The error follows the value.
        let may_go_on = matches!(kind, Kind::Fail | Kind::Info);
        let value = if value.is_empty() { Datum::Nil } else { edn::value(value, number, may_go_on)? };
        let process = process.to_owned();
        events.push(Event {
            line: number,
            process,
            kind,
            f: word(f),
            key: String::new(),
            value,
            time_ns: None,
            node: None,
            is_final: false,
        });
    }
    Ok(events)
}

fn word_and_rest(text: &str) -> (&str, &str) {
    let text = text.trim();
    text.split_once(char::is_whitespace).map_or((text, ""), |(word, rest)| (word, rest.trim()))
}
