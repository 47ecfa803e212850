//! Chooses one of the user's values.
//!
//! A story names a value by its `Debug` text, which outlives a change of the list. Without such a text, a replay takes the first value.

use std::fmt::Debug;

use crate::alarm::Alarm;
use crate::random::Random;
use crate::text::printable;

/// A choice collects its values each time.
const MOST_VALUES: usize = 1_000;

pub(super) const SEPARATOR: &str = ", ";

/// Returns a value and its text. `wanted` has the texts of this choice and of later ones, with [`SEPARATOR`] between them.
pub(super) fn choose<T: Debug>(
    values: impl IntoIterator<Item = T>,
    wanted: &str,
    random: Option<&mut Random>,
) -> (T, String) {
    let mut values = Vec::from_iter(values.into_iter().take(MOST_VALUES + 1));
    let index = index_of_choice(values.len(), &|index| text_of(&values[index]), wanted, random);
    let value = values.swap_remove(index);
    let text = text_of(&value);
    (value, text)
}

fn index_of_choice(
    count: usize,
    text_at: &dyn Fn(usize) -> String,
    wanted: &str,
    random: Option<&mut Random>,
) -> usize {
    if count == 0 || count > MOST_VALUES {
        Alarm::invalid(format!("invalid values for `choose`: expected 1 to {MOST_VALUES} of them")).raise();
    }
    if wanted.is_empty() {
        return random.map_or(0, |random| random.below(count));
    }

    let is_wanted = |text: &str| {
        wanted.strip_prefix(text).is_some_and(|rest| rest.is_empty() || rest.starts_with(SEPARATOR))
    };
    // In a replay, an earlier difference can lead a call to other choices than its text has.
    (0..count).find(|index| is_wanted(&text_at(*index))).unwrap_or(0)
}

fn text_of(value: &dyn Debug) -> String {
    let text = printable(format!("{value:?}"));
    // Two slashes would begin a comment.
    if text.contains("//") { text.replace('/', "\\/") } else { text }
}
