//! A mistake in a cluster file: its place, its cause, and a suggestion.

use std::fmt::{self, Display};

use sim_runtime::marks::HELP;

/// Longer words are not compared, since that takes the product of their lengths in time and memory.
const LONGEST_NAME: usize = 100;

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Problem {
    /// `FILE:LINE`. A mistake in a flag has none.
    place: Option<String>,
    pub(crate) cause: String,
    help: String,
}

pub(crate) type Result<T> = std::result::Result<T, Problem>;

impl Problem {
    pub(crate) fn new(place: &dyn Display, cause: impl Display, help: impl Display) -> Self {
        Self { place: Some(place.to_string()), ..Self::without_place(cause, help) }
    }

    pub(crate) fn without_place(cause: impl Display, help: impl Display) -> Self {
        Self { place: None, cause: cause.to_string(), help: help.to_string() }
    }
}

/// As compilers print it.
impl Display for Problem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        if let Some(place) = &self.place {
            write!(out, "{place}: ")?;
        }
        write!(out, "{}{HELP}{}", self.cause, self.help)
    }
}

/// Proposes the known word that is closest to `word`, or else lists all.
pub(crate) fn suggestion<'a>(word: &str, known: impl IntoIterator<Item = &'a str>) -> String {
    let known: Vec<_> = known.into_iter().collect();
    let distance = |other: &&str| match word.len().max(other.len()) {
        ..=LONGEST_NAME => strsim::damerau_levenshtein(&word.to_lowercase(), other),
        _ => usize::MAX,
    };
    match known.iter().copied().min_by_key(distance) {
        Some(closest) if distance(&closest) <= closest.len().div_ceil(4) => {
            format!("did you mean `{closest}`?")
        }
        Some(_) => format!("expected one of {}", known.join(", ")),
        None => "there is none to choose from".to_owned(),
    }
}
