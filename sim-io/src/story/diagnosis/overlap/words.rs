//! The rows for two requests: their steps in few words, and of many steps those that can conflict.

use sim_ordered::CompactSort;

use super::super::calls::without_ids;
use super::{Case, Served, Step, first_line};
use crate::story::description::without_middle;
use crate::story::side_by_side::Row;
use crate::story::sql::{one_line, without_columns};
use crate::story::traffic::Message;

/// With more rows, the statements that only read other tables are left out.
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
    /// Its statements in lower case, if it is SQL and not essential.
    sql: Option<String>,
    /// Whether it is a request, its answer, or a statement that has failed or waited.
    is_essential: bool,
}

pub(super) fn rows<'a>(
    case: &Case<'_>,
    pair: &[Served<'_>; 2],
    steps: impl Iterator<Item = (&'a Step<'a>, usize)>,
) -> Vec<Row> {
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
                let text = case.entries.files.changes[&step.at].noun();
                entries.push(Entry { at: step.at, side, text, sql: None, is_essential: false });
            }
        }
    }

    entries.compact_sort_by_key(|entry| entry.at);
    entries.dedup_by(|later, earlier| (later.side, &later.text) == (earlier.side, &earlier.text));
    if entries.len() > MANY_ROWS {
        keep_conflicting(&mut entries);
    }

    let from_ns = case.entries[pair[0].during.start].time_ns;
    let row = |Entry { at, side, text, .. }| Row { after_ns: case.entries[at].time_ns - from_ns, side, text };
    without_middle_rows(entries).into_iter().map(row).collect()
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

    let text = String::from_utf8_lossy(message.bytes);
    let body = text.split_once("\r\n\r\n").map_or("", |(_, body)| body);
    without_middle(format!("{line} {}", one_line(body.as_bytes())).trim_end(), longest)
}

/// A statement stands where it reaches its database, since that order decides a race.
fn of_call(case: &Case<'_>, call: &Message<'_>, side: usize) -> Vec<Entry> {
    let at = call.arrival.unwrap_or(call.at);
    let statement = if call.is_sql_request() { without_columns(&call.decoded) } else { call.text.clone() };
    let text = without_middle(&without_ids(&statement), LONGEST_REQUEST);

    let answers = Vec::from_iter(call.answers.iter().map(|place| &case.traffic[*place]));
    let answer = Vec::from_iter(answers.iter().map(|answer| answer.text.as_str())).join("; ");
    let answer = answer.replace(" [in a transaction]", "").replace(" [in a failed transaction]", "");
    let answer = answer.trim_end_matches("; ready");
    let error = answer.find("ERROR ");
    let answer = without_middle(&without_ids(&answer[error.unwrap_or(0)..]), LONGEST_ANSWER);

    let waited =
        answers.first().filter(|it| case.entries[it.at].time_ns > case.entries[at].time_ns + WAITED_NS);
    let is_essential = error.is_some() || waited.is_some();
    let sql = (call.is_sql_request() && !is_essential).then(|| call.decoded.to_lowercase());
    let entry = |at, text| Entry { at, side, text, sql: sql.clone(), is_essential };

    match waited {
        Some(first) => vec![entry(at, format!("{text} [waits]")), entry(first.at, format!("⇒ {answer}"))],
        // The statement comes again when it is executed.
        None if text.starts_with("prepares ") && !is_essential => Vec::new(),
        // As for `BEGIN` and `COMMIT`.
        None if answers.is_empty() || text.starts_with(&answer) => vec![entry(at, text)],
        None => vec![entry(at, format!("{text} ⇒ {answer}"))],
    }
}

fn words_of(sql: &str) -> impl Iterator<Item = &str> {
    sql.split(|letter: char| !letter.is_alphanumeric() && letter != '_').filter(|word| !word.is_empty())
}

/// The tables that `sql` changes.
fn changed_tables(sql: &str) -> Vec<String> {
    let words = Vec::from_iter(words_of(sql).filter(|word| !["public", "only"].contains(word)));
    let table = |at: usize| match words[at..] {
        ["insert", "into", table, ..] | ["delete", "from", table, ..] => Some(table),
        // `for update` locks, and `do update set` belongs to an insert.
        ["update", table, ..] if at == 0 || !["for", "do", "key"].contains(&words[at - 1]) => Some(table),
        _ => None,
    };
    (0..words.len()).filter_map(table).map(str::to_owned).collect()
}

/// Removes the statements that concern no table which one of the requests changes, and neither end a transaction nor take a lock.
fn keep_conflicting(entries: &mut Vec<Entry>) {
    let tables = Vec::from_iter(entries.iter().flat_map(|entry| changed_tables(&entry.text.to_lowercase())));
    let matters = |word: &str| {
        ["begin", "commit", "rollback"].contains(&word)
            || word.contains("_lock")
            || tables.iter().any(|table| table == word)
    };
    entries.retain(|entry| entry.sql.as_ref().is_none_or(|sql| words_of(sql).any(matters)));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_writes_change_tables() {
        for (sql, tables) in [
            ("begin; update public.\"team\" set name = 1", &["team"][..]),
            (
                "with gone as (delete from a) insert into b values (1) on conflict do update set c = 1",
                &["a", "b"],
            ),
            ("select * from a for update nowait", &[]),
            ("update", &[]),
        ] {
            assert_eq!(changed_tables(sql), tables, "{sql}");
        }
    }
}
