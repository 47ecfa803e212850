//! Shows a request with its connection, its answer and what became of both, in as few rows as possible.
//!
//! ```text
//!   client-1→db-1 c3: GET n ⇒ 112
//!   client-1→db-1 c3: SET n 115 [arrives at 8761.492 ms]
//!   db-1→client-1 c3: ⇒ OK [does not arrive]
//! ```
//!
//! Not here: which calls matter (`operations`, `sessions`, `values`, `workers`).

use std::ops::RangeInclusive;

use super::{Caption, Case, Diagnosis, TELLING};
use crate::story::cited::{Cited, cited};
use crate::story::description::without_middle;
use crate::story::devices::millis;
use crate::story::gist::SEPARATOR;
use crate::story::labels::Track;
use crate::story::search::has_text;
use crate::story::spans::spans;
use crate::story::traffic::Message;

/// A message that takes longer has its time told, and a call that takes longer has a row for its answer.
const SLOW_NS: u64 = 10_000_000;
const LONGEST_REQUEST: usize = 180;
const LONGEST_ANSWER: usize = 130;
/// Each of several commands in one message keeps at least this length.
const SHORTEST_PART: usize = 44;
/// A hash or an id of at least this length is told by its beginning.
const LONG_ID: usize = 24;
const LONG_WORD: usize = 48;
const KEPT_OF_ID: usize = 6;
/// Of many faults, so many are shown for one period.
const MOST_FAULTS: usize = 3;

/// Shows the call that the message at `place` belongs to.
pub(super) fn show(case: &Case<'_>, place: usize, steps: u32, diagnosis: &mut Diagnosis) {
    let all = &case.traffic;
    let place = all[place].request.filter(|request| all[*request].answers.contains(&place)).unwrap_or(place);
    let message = &all[place];
    let Some(connection) = message.connection else { return diagnosis.choose(message.at, steps) };
    let took_ns = |arrival: u64| case.entries[arrival].time_ns - case.entries[message.at].time_ns;
    let answers: Vec<&Message<'_>> = message.answers.iter().map(|answer| &all[*answer]).collect();
    let is_quick =
        answers.iter().all(|answer| answer.arrival.is_some_and(|arrival| took_ns(arrival) <= SLOW_NS));
    let mut text = format!("c{connection}: {}{}", brief(case, message), fate(case, message));
    let mut covers: Vec<u64> = message.arrival.into_iter().collect();
    for answer in answers {
        if is_quick {
            text += &format!(" ⇒ {}", brief(case, answer));
            covers.extend(answer.arrival.into_iter().chain([answer.at]));
        } else {
            let text = format!("c{connection}: ⇒ {}{}", brief(case, answer), fate(case, answer));
            diagnosis.caption(
                answer.at,
                steps,
                Caption { text, covers: answer.arrival.into_iter().collect() },
            );
        }
    }
    let is_reply = |later: &Message<'_>| later.connection == message.connection && !later.is_request;
    if message.is_request && message.arrival.is_some() && !all[place..].iter().any(is_reply) {
        text += " [no answer]";
    }
    diagnosis.caption(message.at, steps, Caption { text, covers });
}

/// Shows the first and the last of these calls, `most` in all.
pub(super) fn show_some(
    case: &Case<'_>,
    places: &[usize],
    most: usize,
    steps: u32,
    diagnosis: &mut Diagnosis,
) {
    let is_shown = |nth: usize| nth < most.div_ceil(2) || nth + most / 2 >= places.len();
    for (_, place) in places.iter().enumerate().filter(|(nth, _)| is_shown(*nth)) {
        show(case, *place, steps, diagnosis);
    }
}

/// Of many faults, shows the last ones that last during these records. Few faults are all shown in any case.
pub(super) fn show_faults(case: &Case<'_>, during: RangeInclusive<u64>, diagnosis: &mut Diagnosis) {
    if case.has_few_faults() {
        return;
    }
    let mut faults = spans(case.entries);
    faults.retain(|fault| {
        Track::Fault.has(&fault.track)
            && fault.name != crate::plan::PROBING.as_str()
            && fault.begins <= *during.end()
            && fault.ends.is_none_or(|end| end >= *during.start())
    });
    faults.iter().rev().take(MOST_FAULTS).for_each(|fault| diagnosis.choose(fault.begins, TELLING));
}

/// The beginning of a message in quotes, and its record.
pub(super) fn quoted(message: &Message<'_>) -> Cited {
    cited!("`{}`{}", without_middle(&without_ids(&message.text), 60), Cited::record(message.at))
}

fn fate(case: &Case<'_>, message: &Message<'_>) -> String {
    match message.arrival.map(|arrival| case.entries[arrival].time_ns) {
        None => " [does not arrive]".to_owned(),
        Some(at_ns) if at_ns - case.entries[message.at].time_ns > SLOW_NS => {
            format!(" [arrives at {}]", millis(at_ns))
        }
        Some(_) => String::new(),
    }
}

/// The text of a message. If that omits the value of the violation, it says so.
fn brief(case: &Case<'_>, message: &Message<'_>) -> String {
    let (text, longest) =
        (without_ids(&message.text), if message.is_request { LONGEST_REQUEST } else { LONGEST_ANSWER });
    if text.is_empty() {
        return "empty".to_owned();
    }
    let each = (longest / text.split(SEPARATOR).count()).max(SHORTEST_PART);
    let mut brief = text.clone();
    if text.chars().count() > longest {
        let parts: Vec<String> = text.split(SEPARATOR).map(|part| without_middle(part, each)).collect();
        brief = without_middle(&parts.join(SEPARATOR), longest);
    }
    match case.promise().map(|request| request.value.as_str()) {
        Some(value) if !has_text(brief.as_bytes(), value) && message.has(value) => {
            format!("{brief} [contains {value}]")
        }
        _ => brief,
    }
}

/// With only the beginnings of hashes, ids and base64.
pub fn without_ids(text: &str) -> String {
    let text = abbreviated(text, LONG_ID, |c| matches!(c, '0'..='9' | 'a'..='f' | '-'));
    abbreviated(&text, LONG_WORD, |c| c.is_ascii_alphanumeric() || c == '+')
}

fn abbreviated(text: &str, long: usize, is_of_id: fn(char) -> bool) -> String {
    let shortened = |part: &str| {
        let id = part.trim_end_matches(|c| !is_of_id(c));
        if id.len() < long {
            part.to_owned()
        } else {
            format!("{}..{}", &id[..KEPT_OF_ID], &part[id.len()..])
        }
    };
    text.split_inclusive(|c| !is_of_id(c)).map(shortened).collect()
}
