//! The one case in which `check-history` follows elle-cli although no execution explains the history.
//!
//! Elle ignores a read of a register whose value nobody wrote. elle-cli's example of a valid history has such a read between
//! a write and its read, where it cannot be the initial value.

use serde_json::Value;
use sim_io::checks::histories::{self, Event, Kind, Model, Options, Verdict};

/// The history without its first read of a value that nobody wrote, and a note that says so. `None` unless the read is a
/// transaction of its own, the value is not the usual initial 0, and a later transaction reads the key again.
pub fn without_stray_read(events: &[Event], options: &Options) -> Option<(Vec<Event>, String)> {
    let Ok(Verdict::Invalid(anomaly)) = histories::check(Model::RwRegister, events, options) else {
        return None;
    };
    let ("garbage-read", &[invoked, completed]) = (anomaly.name.as_str(), &anomaly.events[..]) else {
        return None;
    };
    let [step] = steps(&events[completed]) else { return None };
    let reads_again = |event: &Event| {
        event.kind == Kind::Ok && steps(event).iter().any(|other| other[0] == step[0] && other[1] == step[1])
    };
    if step[2] == 0 || !events[completed + 1..].iter().any(reads_again) {
        return None;
    }
    let note = format!(
        "line {} reads a value that no transaction wrote; it is ignored, as in Elle; use --consistency-model or --initial to report it",
        events[completed].line()?
    );
    let others = events.iter().enumerate().filter(|(at, _)| ![invoked, completed].contains(at));
    Some((others.map(|(_, event)| event.clone()).collect(), note))
}

fn steps(event: &Event) -> &[Value] {
    event.value.as_array().map_or(&[], Vec::as_slice)
}
