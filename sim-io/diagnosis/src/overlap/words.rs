//! The rows for two requests: their steps in few words, without those that have no part in their race.

use sim_io::diagnoser::{Case, Gist, Message, Row, without_ids, without_middle};
use sim_ordered::CompactSort;
use sim_runtime::words::counted;

use super::conflicts::{self, Relevance, Statement};
use super::{Served, Step, first_line};
use crate::databases::sql::{one_line, without_columns};

/// With more rows, the statements that only read other tables are left out even if none conflicts.
const MANY_ROWS: usize = 20;
const MOST_ROWS: usize = 30;
const LONGEST_REQUEST: usize = 240;
const LONGEST_ANSWER: usize = 130;
/// An answer that takes longer has waited, probably for a lock, and gets a row of its own.
const WAITED_NS: u64 = 5_000_000;

/// A row before it has its time.
struct Entry {
    at: u64,
    side: usize,
    text: String,
    /// Its statements in lower case, if it is SQL.
    sql: Option<String>,
    /// Whether it is a request, its answer, or a statement that has failed or waited.
    is_essential: bool,
}

/// Returns the rows, and a legend that goes on from another sentence.
pub(super) fn rows<'a>(
    case: &Case<'_>,
    pair: &[Served<'_>; 2],
    steps: impl Iterator<Item = (&'a Step<'a>, usize)>,
) -> (Vec<Row>, String) {
    let mut entries = Vec::new();
    for (side, served) in pair.iter().enumerate() {
        let request = http(served.request, LONGEST_REQUEST);
        entries.push(Entry { at: served.during.start, side, text: request, sql: None, is_essential: true });
        if let Some(answer) = served.answer {
            let text = format!("answers {}", http(answer, LONGEST_ANSWER));
            entries.push(Entry { at: answer.at, side, text, sql: None, is_essential: true });
        }
    }
    for (step, side) in steps {
        match step.call {
            Some(call) => entries.extend(of_call(case, call, side)),
            None => {
                let text = case.file_changes()[&step.at].noun();
                entries.push(Entry { at: step.at, side, text, sql: None, is_essential: false });
            }
        }
    }

    entries.compact_sort_by_key(|entry| entry.at);
    entries.dedup_by(|later, earlier| (later.side, &later.text) == (earlier.side, &earlier.text));
    let legend = mark_conflicts(&mut entries, pair);

    let from_ns = case.entries[pair[0].during.start].time_ns;
    let row = |Entry { at, side, text, .. }| Row { after_ns: case.entries[at].time_ns - from_ns, side, text };
    (without_middle_rows(entries).into_iter().map(row).collect(), legend)
}

/// Of too many entries: the first and the last ones, and all that are no plain statement or change.
fn without_middle_rows(entries: Vec<Entry>) -> Vec<Entry> {
    const GAP: &str = "(further steps)";

    let middle = MOST_ROWS / 2..entries.len().saturating_sub(MOST_ROWS / 2);
    let mut kept: Vec<Entry> = Vec::new();
    for (place, entry) in entries.into_iter().enumerate() {
        if !middle.contains(&place) || entry.is_essential {
            kept.push(entry);
        } else if kept.iter().rfind(|last| last.side == entry.side).is_none_or(|last| last.text != GAP) {
            kept.push(Entry { text: GAP.to_owned(), ..entry });
        }
    }
    kept
}

/// The first line of an HTTP message without its version, and its body.
fn http(message: &Message<'_>, longest: usize) -> String {
    let line = one_line(first_line(message));
    let line = Vec::from_iter(line.split(' ').filter(|word| !word.starts_with("HTTP/"))).join(" ");

    without_middle(format!("{line} {}", one_line(body_of(message).as_bytes())).trim_end(), longest)
}

fn body_of(message: &Message<'_>) -> String {
    let text = String::from_utf8_lossy(message.bytes);
    text.split_once("\r\n\r\n").map_or("", |(_, body)| body).to_owned()
}

/// A statement stands where it reaches its database, since that order decides a race.
fn of_call(case: &Case<'_>, call: &Message<'_>, side: usize) -> Vec<Entry> {
    let at = call.arrival.unwrap_or(call.at);
    let statement = if call.is_sql_request() { without_columns(&call.decoded) } else { call.text.clone() };
    let text = without_middle(&without_ids(&statement), LONGEST_REQUEST);

    let answers = Vec::from_iter(call.answers.iter().map(|place| &case.traffic[*place]));
    let gist = Gist(answers.iter().flat_map(|answer| &answer.gist.0).cloned().collect());
    let answer = without_middle(&without_ids(&gist.outcome()), LONGEST_ANSWER);

    let waited =
        answers.first().filter(|it| case.entries[it.at].time_ns > case.entries[at].time_ns + WAITED_NS);
    let is_essential = gist.has_error() || waited.is_some();
    let sql = call.is_sql_request().then(|| call.decoded.to_lowercase());
    let entry = |at, text| Entry { at, side, text, sql: sql.clone(), is_essential };

    match waited {
        Some(first) => vec![
            entry(at, format!("{text} [waits]")),
            Entry { sql: None, ..entry(first.at, format!("⇒ {answer}")) },
        ],
        // The statement comes again when it is executed.
        None if call.gist.is_preparation() && !is_essential => Vec::new(),
        // As for `BEGIN` and `COMMIT`.
        None if answers.is_empty() || text.starts_with(&answer) => vec![entry(at, text)],
        None => vec![entry(at, format!("{text} ⇒ {answer}"))],
    }
}

/// Marks the statements that conflict, and removes those that are unrelated. Returns the sentences that say so.
fn mark_conflicts(entries: &mut Vec<Entry>, pair: &[Served<'_>; 2]) -> String {
    // A step that is no statement may put what was read into a cache.
    let needs_last_reads = [0, 1].map(|side| {
        let has_succeeded = pair[side].answer.is_some_and(is_success);
        let last_step = entries.iter().rfind(|entry| entry.side == side && !entry.is_essential);
        !has_succeeded || last_step.is_some_and(|step| step.sql.is_none())
    });
    let statements = entries.iter().filter_map(|it| Some(Statement { side: it.side, sql: it.sql.as_ref()? }));
    let bodies = pair.each_ref().map(|served| body_of(served.request).to_lowercase()).join("\n");
    let ratings = conflicts::rate(&Vec::from_iter(statements), needs_last_reads, &bodies);

    // Without a conflict, the race may be in a view or a trigger, and any statement may matter.
    let has_conflicts = ratings.contains(&Relevance::Conflicts);
    let before = entries.len();
    if !has_conflicts && before <= MANY_ROWS {
        return String::new();
    }

    let mut ratings = ratings.into_iter();
    entries.retain_mut(|entry| {
        let rating = entry.sql.as_ref().and_then(|_| ratings.next());
        if rating == Some(Relevance::Conflicts) {
            entry.text.insert_str(0, "* ");
        }
        entry.is_essential || rating != Some(Relevance::Unrelated)
    });

    let legend = if has_conflicts {
        " * marks a conflict: both requests use that table, and at least one changes it."
    } else {
        ""
    };
    match before - entries.len() {
        0 => legend.to_owned(),
        removed => format!("{legend} Not shown: {}.", counted(removed as u64, "unrelated statement")),
    }
}

fn is_success(answer: &Message<'_>) -> bool {
    let status = first_line(answer).split(|byte| *byte == b' ').nth(1);
    matches!(status, Some([b'2' | b'3', ..]))
}
