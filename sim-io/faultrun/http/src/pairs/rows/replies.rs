//! Compares the answer to a write with its answer alone. Many sites refuse a form with the status of a success, and say so only on
//! the next page.

use std::collections::BTreeSet;

use crate::client::call::Call;
use crate::client::html::without_query;
use crate::writes::effect::Effect;

/// The status of an answer, and the target of its redirect without ids.
#[derive(PartialEq, Eq)]
pub(super) struct Head(Option<u16>, Vec<String>);

impl Head {
    pub(super) fn of(call: &Call, effect: &Effect) -> Self {
        let target = call.answer().and_then(|answer| answer.header("location")).unwrap_or_default();
        // Replicas have different names.
        let path =
            target.split_once("://").map_or(target, |(_, rest)| rest.trim_start_matches(|it| it != '/'));

        let generated = new_values(effect);
        let plain = |segment: &str| match is_word(segment) && !generated.contains(segment) {
            true => segment.to_owned(),
            false => "*".to_owned(),
        };
        Self(call.status(), without_query(path).split('/').map(plain).collect())
    }
}

/// The words that the user reads after a write, apart from numbers and from the values of new rows.
pub(super) struct Wording(BTreeSet<String>);

impl Wording {
    pub(super) fn of(page: &Call, effect: &Effect) -> Self {
        let generated = new_values(effect);
        let text = page.body();
        let words = text.split(|letter: char| !letter.is_alphanumeric() && letter != '-');
        let words = words.filter(|word| is_word(word) && !generated.contains(word));

        // "1 team" becomes "2 teams".
        Self(words.map(|word| word.trim_end_matches('s').to_lowercase()).collect())
    }

    pub(super) fn says_more_than(&self, usual: &Self) -> bool {
        !self.0.is_subset(&usual.0)
    }
}

fn is_word(text: &str) -> bool {
    !text.contains(|letter: char| letter.is_ascii_digit())
}

/// The values of new rows that are long enough to be random ids.
fn new_values(effect: &Effect) -> BTreeSet<&str> {
    const SHORTEST_ID: usize = 6;

    let rows =
        effect.rows.iter().filter(|row| row.base.is_none()).flat_map(|row| row.versions.iter().flatten());
    rows.flat_map(|row| row.values().flatten())
        .map(String::as_str)
        .filter(|it| it.len() >= SHORTEST_ID)
        .collect()
}
