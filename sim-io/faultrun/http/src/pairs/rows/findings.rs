//! The failure for a pair of writes. Its shape names a table and a kind of harm, so the pairs with one cause have one shape.
//!
//! ```text
//! table `teams`: a row is duplicated; POST /teams twice at once adds 2 rows; one after the other, at most 1
//!   first, at 4.1 s: curl ..
//!   second, at 4.1 s: curl ..
//!   rows of `teams`, at once:
//!     id = 2, name = "frq60003"
//!     id = 3, name = "frq60003"
//! ```

use sim_runtime::secrets;
use sim_runtime::words::{counted, shortened};

use super::claims::Claim;
use super::meeting::{main_table, shared_rows};
use super::sent::SentValues;
use super::statements::without_texts;
use super::trials::Trial;
use crate::client::call::Call;
use crate::client::filling::IDENTIFYING;
use crate::client::masks::hide;
use crate::context::database::{Row, RowChange, Table};
use crate::plan::markers::has_marker;
use crate::plan::{has_word, is_secret};
use crate::writes::effect::{Effect, RowId, WrittenRow, is_time};

const MOST_ROWS: usize = 4;
/// A row shows so many columns, or more if they have the values of the request. Any of those may be the one that must not repeat.
const USUAL_COLUMNS: usize = 5;
const MOST_COLUMNS: usize = 16;
const VALUE_CHARS: usize = 60;
const STATEMENT_CHARS: usize = 160;

/// Decides which columns of a row are shown.
struct Focus<'a> {
    claim: &'a Claim,
    sent: &'a [SentValues],
}

pub(super) fn shape_of_claim(claim: &Claim) -> String {
    let harm = match claim {
        Claim::Deleted { .. } | Claim::MarkedDeleted { .. } => "a deleted row is back",
        Claim::Updated { .. } | Claim::Added { .. } => "a sent value is lost",
        Claim::Once { table, .. } => return shape_of_duplicate(table),
        Claim::Moved { .. } => "an action takes effect twice",
    };
    format!("table `{}`: {harm}", claim.table())
}

pub(super) fn shape_of_duplicate(table: &str) -> String {
    format!("table `{table}`: a row is duplicated")
}

/// Describes the rows that the `pair` has added beyond the bound of `claim`.
pub(super) fn excess(claim: &Claim, pair: &str, at_once: &Trial) -> String {
    let table = claim.table();
    let sent = Vec::from_iter(at_once.calls.iter().map(|call| SentValues::of(&call.shown)));
    let focus = &Focus { claim, sent: &sent };

    let rows = at_once.whole_effect.inserted(table).take(MOST_ROWS);
    let rows = Vec::from_iter(rows.filter_map(|row| Some(row_in_words(&row.table, row.now()?, None, focus))));
    format!("table `{table}`: {pair} at once leaves more rows than any order in series: {}", rows.join("; "))
}

/// `alone` has the effect of each write by itself. Timelines store the result, and `stored::is_shape_of_error` reads it.
pub(super) fn shape_of_error(alone: [&Effect; 2], is_one_write: bool, call: &Call) -> String {
    let shared = shared_rows(alone);
    let is_deleted =
        |row: &&WrittenRow| alone.iter().filter_map(|it| it.row(&row.id)).any(WrittenRow::is_deleted);
    let added = alone[0].changed().filter(|row| is_one_write && row.is_added());

    let meetings = [
        (main_table(shared.iter().copied().filter(is_deleted)), "deletes its row"),
        (main_table(added), "adds the same row"),
        (main_table(shared).or(main_table(alone[0].changed())), "changes its row"),
    ];
    let (table, deed) =
        meetings.into_iter().find_map(|(table, deed)| Some((table?, deed))).expect("a write changes a row");
    format!("table `{}`: a request gets {} while another {deed}", table.name, call.result())
}

/// Says how the `pair` has broken the claim of the `write`.
pub(super) fn fact(claim: &Claim, pair: &str, write: &str, at_once: &Trial) -> String {
    match claim {
        Claim::Once { table, growth: usual, .. } if *usual <= 0 => {
            let excess = counted(at_once.effect.growth(table).abs_diff(*usual) as u64, "more row");
            format!("{pair} at once leaves {excess} than one after the other")
        }
        Claim::Once { table, growth: usual, .. } => {
            let added = counted(at_once.effect.growth(table).unsigned_abs() as u64, "row");
            format!("{pair} at once adds {added}; one after the other, at most {usual}")
        }
        Claim::Deleted { .. } | Claim::MarkedDeleted { .. } => {
            format!("after {pair} at once, the row exists; one after the other, it stays deleted")
        }
        Claim::Updated { column, .. } => {
            format!(
                "after {pair} at once, `{column}` lacks the value of {write}; one after the other, it has it"
            )
        }
        Claim::Moved { column, .. } => {
            format!("{pair} at once changes `{column}` twice; one after the other, only once")
        }
        Claim::Added { .. } => {
            format!("after {pair} at once, no row has the value of {write}; one after the other, one has it")
        }
    }
}

/// The rows of `claim` after both trials, and the writes that have led to those at once.
pub(super) fn evidence(claim: &Claim, at_once: &Trial, in_series: &Trial) -> Vec<String> {
    let sent = Vec::from_iter(at_once.calls.iter().map(|call| SentValues::of(&call.shown)));
    let focus = &Focus { claim, sent: &sent };

    let mut notes = Vec::from_iter(at_once.cause.clone());
    for (label, trial) in [("at once", at_once), ("one after the other", in_series)] {
        let rows = trial.effect.rows.iter().filter(|row| claim.concerns(row)).take(MOST_ROWS);
        let shown = |row: &WrittenRow| match row.now() {
            Some(values) => {
                row_in_words(&row.table, values, row.base.as_ref().filter(|_| !row.is_inserted()), focus)
            }
            None => format!("deleted: {}", row_in_words(&row.table, &row.id.key, None, focus)),
        };
        notes.push(listed(&format!("rows of `{}`, {label}", claim.table()), rows.map(shown)));
    }

    let is_concerned = |change: &&RowChange| {
        let mut ids = change.before.iter().chain(&change.after).map(|row| RowId::of(&change.table, row));
        ids.any(|id| at_once.effect.row(&id).is_some_and(|row| claim.concerns(row)))
    };
    let changes = at_once.effect.changes.iter().filter(is_concerned).take(MOST_ROWS);
    notes.push(listed("their writes, at once", changes.map(|change| change_in_words(change, focus))));
    notes
}

fn listed(title: &str, lines: impl Iterator<Item = String>) -> String {
    let lines = String::from_iter(lines.map(|line| format!("\n    {line}")));
    format!("{title}:{}", if lines.is_empty() { " none" } else { &lines })
}

fn change_in_words(change: &RowChange, focus: &Focus<'_>) -> String {
    let RowChange { table, before, after, statement } = change;
    let summary = match (before, after) {
        (None, Some(new)) => format!("insert {}", row_in_words(table, new, None, focus)),
        (Some(old), Some(new)) => format!("update {}", row_in_words(table, new, Some(old), focus)),
        (Some(old), None) => {
            format!("delete {}", row_in_words(table, &RowId::of(table, old).key, None, focus))
        }
        (None, None) => String::new(),
    };

    match statement {
        Some(text) => format!("{summary}\n      {}", shortened(&without_texts(text), STATEMENT_CHARS)),
        None => summary,
    }
}

/// The key of `row`, and the columns that say most.
fn row_in_words(table: &Table, row: &Row, earlier: Option<&Row>, focus: &Focus<'_>) -> String {
    let rank = |name: &String, value: &Option<String>| {
        let is_claimed = matches!(focus.claim, Claim::Updated { column, .. } | Claim::MarkedDeleted { column, .. } if column == name);
        let is_new =
            !is_time(name) && earlier.map_or(value.is_some(), |earlier| earlier.get(name) != Some(value));
        let text = value.as_deref().filter(|text| is_new && !text.is_empty());

        let is_own = text.is_some_and(|text| has_marker(&text.to_lowercase()));
        let is_sent = text
            .is_some_and(|text| focus.sent.iter().any(|it| it.stored_in(name, None, Some(text)).is_some()));
        let identifies = text.is_some() && has_word(name, IDENTIFYING);

        let needed = [table.key.contains(name), is_claimed, identifies, is_own, is_sent];
        let place =
            needed.into_iter().chain([is_new && has_word(name, "id"), is_new]).position(|holds| holds)?;
        Some((place, place < needed.len()))
    };

    let mut cells =
        Vec::from_iter(row.iter().filter_map(|(name, value)| Some((rank(name, value)?, name, value))));
    cells.sort();
    let needed = cells.iter().filter(|((_, is_needed), ..)| *is_needed).count();
    cells.truncate(needed.clamp(USUAL_COLUMNS, MOST_COLUMNS));
    Vec::from_iter(cells.into_iter().map(|(_, name, value)| cell_in_words(name, value.as_deref()))).join(", ")
}

fn cell_in_words(column: &str, value: Option<&str>) -> String {
    let is_hidden = is_secret(column) || has_word(column, "hash digest salt session");
    let shown = match value.map(|text| secrets::current().masked(text).into_owned()) {
        None => "NULL".to_owned(),
        Some(text) if is_hidden && !has_marker(&text.to_lowercase()) => hide(&text),
        Some(text) if text.parse::<i64>().is_ok() => text,
        Some(text) => format!("{:?}", shortened(&text, VALUE_CHARS)),
    };
    format!("{column} = {shown}")
}
