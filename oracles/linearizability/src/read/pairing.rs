//! Combines the events of each process into calls with their ends.
//!
//! Invariants: a process has one call at a time; a call that ends in `info` leaves its process busy for ever in
//! Jepsen, but files exist that go on, so it may call again.
//! Not here: the called operation (`meaning.rs`).

use sim_ordered::OrderedMap;

use super::datum::{Datum, Event, Kind};
use super::{Malformed, malformed};

/// A step of a history. Calls are numbered from 0.
pub enum Step {
    Call { event: Event, process: u32 },
    End { call: u32, event: Event },
}

/// The pending call of a process.
struct Asked {
    line: usize,
    f: String,
    key: String,
    value: Datum,
}

impl Asked {
    fn of(event: &Event) -> Self {
        Self { line: event.line, f: event.f.clone(), key: event.key.clone(), value: event.value.clone() }
    }
}

/// Whether an answer tells of another write than the one that was called. Jepsen's answers repeat the value; others say
/// nothing, that it went well, or something of another kind: then the call says what was written.
pub fn contradicts(f: &str, answer: &Datum, written: &Datum) -> bool {
    const WRITES: [&str; 7] = ["write", "put", "append", "cas", "add", "remove", "enqueue"];
    match (answer, written) {
        _ if !WRITES.contains(&f) => false,
        (Datum::Text(answer), Datum::Text(_)) if answer.eq_ignore_ascii_case("ok") => false,
        (Datum::Int(_), Datum::Int(_))
        | (Datum::Literal(_), Datum::Literal(_))
        | (Datum::Text(_), Datum::Text(_))
        | (Datum::List(_), Datum::List(_)) => answer != written,
        _ => false,
    }
}

/// The steps of a history, and the names of its processes.
pub fn pair(events: Vec<Event>) -> Result<(Vec<Step>, Vec<String>), Malformed> {
    let mut processes: OrderedMap<String, u32> = OrderedMap::new();
    let mut names = Vec::new();
    // By process: the number of the call that it waits for, and the call.
    let mut open: Vec<Option<(u32, Asked)>> = Vec::new();
    let mut steps = Vec::with_capacity(events.len());
    let mut calls = 0;
    for mut event in events {
        let process = *processes.entry(event.process.clone()).or_insert_with(|| {
            names.push(event.process.clone());
            open.push(None);
            open.len() as u32 - 1
        });
        let waits = &mut open[process as usize];
        let name = &event.process;
        match (event.kind, waits.take()) {
            (Kind::Invoke, None) => {
                *waits = Some((calls, Asked::of(&event)));
                calls += 1;
                steps.push(Step::Call { event, process });
            }
            (Kind::Invoke, Some((_, Asked { line, .. }))) => {
                let what =
                    format!("expected the return of process {name}, whose call in line {line} is still open");
                return malformed(event.line, what);
            }
            (_, None) => {
                let what = format!("expected a call of process {name} before its return");
                return malformed(event.line, what);
            }
            (_, Some((_, Asked { line, f, .. }))) if f != event.f => {
                let what = format!("expected the return of `{f}` (line {line}), found that of `{}`", event.f);
                return malformed(event.line, what);
            }
            (_, Some((_, Asked { line, key, .. }))) if key != event.key && !event.key.is_empty() => {
                let what = format!("expected key {key}, as in line {line}, found {}", event.key);
                return malformed(event.line, what);
            }
            (Kind::Ok, Some((_, Asked { line, value, .. })))
                if contradicts(&event.f, &event.value, &value) =>
            {
                let what = format!(
                    "expected value {value} of `{}`, as in line {line}, or none, found {}",
                    event.f, event.value
                );
                return malformed(event.line, what);
            }
            (_, Some((call, _))) => {
                if matches!(event.value, Datum::Keyword(_)) {
                    // A reason, like `:timed-out`.
                    event.value = Datum::Nil;
                }
                steps.push(Step::End { call, event });
            }
        }
    }
    Ok((steps, names))
}
