//! Tells the tables that hold the data of a write from those that only record it, such as logs and sessions.
//!
//! A name only raises the suspicion that a table is for bookkeeping. It holds data nevertheless if:
//!
//! - the path of the request has its name;
//! - it receives a sent marker that no unsuspected table has;
//! - the write changes no unsuspected table, and no mere view of a page changes this one.

use std::collections::BTreeSet;

use super::effect::{Effect, WrittenRow};
use crate::client::call::Call;
use crate::client::html::without_query;
use crate::plan::markers::{has_marker, markers_in};
use crate::plan::request::{Body, Request, text_of};
use crate::plan::{has_word, noun, words_of};

/// Tables with one of these words at the end of their names are mostly about other rows, or about the server.
const TECHNICAL: &str = "cache log logentry history audit trail journal queue outbox stat statistic counter bucket tokenbucket throttle";
/// The same, but many applications call their items so.
const AMBIGUOUS: &str = "session activity event version revision change notification job visit attempt lock";
/// These words say the same wherever they stand, as in `journal_details`.
const ANYWHERE: [&str; 7] = ["histor", "audit", "journal", "cache", "queue", "changelog", "fts"];

/// `whole` without sessions, logs and the like, unless they are among the `data_tables`, or one of the `paths` names them.
pub(crate) fn without(whole: &Effect, paths: &[&str], data_tables: &BTreeSet<String>) -> Effect {
    whole.of_tables(|table| data_tables.contains(table) || !is_suspected(table, paths))
}

/// The suspected tables that hold the data of the write that `call` has made. A view of a page changes the `viewed` ones.
pub(super) fn data_tables(whole: &Effect, call: &Call, viewed: &BTreeSet<String>) -> BTreeSet<String> {
    let paths = [without_query(&call.shown.path)];
    let plain = without(whole, &paths, &BTreeSet::new());

    // A new session comes with its cookie, and may keep the input of a form that was refused.
    let sets_cookie = call.answer().is_some_and(|answer| answer.header("set-cookie").is_some());
    let is_new_item =
        |row: &WrittenRow| row.is_inserted() && !(sets_cookie && has_word(&row.id.table, "session"));
    let suspected = || whole.changed().filter(|row| is_suspected(&row.id.table, &paths));

    let mut tables = BTreeSet::new();
    for marker in sent_markers(&call.shown) {
        let has = |cell: &str| cell.to_lowercase().contains(&marker);
        if !plain.rows.iter().flat_map(cells).any(has) {
            let receives = |row: &&WrittenRow| {
                let mut new_cells = row.now().into_iter().flat_map(|now| now.values().flatten());
                new_cells.any(|cell| has(cell) && (is_new_item(row) || is_single_value(cell)))
            };
            tables.extend(likeliest(suspected().filter(receives)));
        }
    }

    if tables.is_empty() && !plain.is_write() {
        let is_of_ours = |row: &WrittenRow| cells(row).any(|cell| has_marker(cell) && is_single_value(cell));
        let is_item = |row: &&WrittenRow| {
            let is_unexplained = is_new_item(row) && !viewed.contains(&row.id.table);
            is_unexplained || row.is_substantial() && is_of_ours(row)
        };
        tables.extend(likeliest(suspected().filter(is_item)));
    }
    tables
}

/// An item is mostly written before the rows that record it.
fn likeliest<'a>(rows: impl Iterator<Item = &'a WrittenRow>) -> Option<String> {
    rows.map(|row| &row.id.table).min_by_key(|table| !ends_with_one_of(table, AMBIGUOUS)).cloned()
}

/// Its values before and after.
fn cells(row: &WrittenRow) -> impl Iterator<Item = &str> {
    row.base.iter().chain(row.now()).flat_map(|values| values.values().flatten()).map(String::as_str)
}

/// False for JSON, HTML and other serialised data.
fn is_single_value(cell: &str) -> bool {
    !cell.contains(['{', '<', ';', '='])
}

fn sent_markers(request: &Request) -> BTreeSet<String> {
    let mut texts = Vec::from_iter(request.body.members().iter().map(|(_, value)| text_of(value)));
    texts.extend(request.query().into_iter().map(|(_, value)| value));
    if let Body::Text(text) = &request.body {
        texts.push(text.clone());
    }
    texts.iter().flat_map(|text| markers_in(text)).map(str::to_owned).collect()
}

fn ends_with_one_of(table: &str, list: &str) -> bool {
    words_of(table).last().is_some_and(|last| list.split(' ').any(|known| noun(known) == noun(last)))
}

fn is_suspected(table: &str, paths: &[&str]) -> bool {
    let is_named =
        |word: &str| paths.iter().flat_map(|path| words_of(path)).any(|it| noun(&it) == noun(word));
    let words = words_of(table);

    let last =
        words.last().filter(|_| ends_with_one_of(table, TECHNICAL) || ends_with_one_of(table, AMBIGUOUS));
    let others = words.iter().filter(|word| ANYWHERE.iter().any(|known| word.starts_with(known)));
    last.into_iter().chain(others).any(|word| !is_named(word))
}
