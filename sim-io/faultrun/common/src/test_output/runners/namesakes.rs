//! Tells apart the tests in TAP that have the same name, as `cash > rounds` and `card > rounds`.
//!
//! Invariants: a name does not depend on which tests have failed; a name that occurs once stays as it is, since timelines store it.

use std::collections::{BTreeMap, BTreeSet};

use super::position::indentation;
use super::{quotes, tap};

/// Each test copies the names of its suites, so any output must have few levels.
const MOST_LEVELS: usize = 16;

/// The latest lines with one indentation.
#[derive(Default)]
struct Level<'a> {
    heading: Option<&'a str>,
    number: u64,
}

/// The indices of the results with one name, by their suites and then by their numbers at all levels. A script may print a result twice.
type Places<'a> = BTreeMap<Vec<&'a str>, BTreeMap<Vec<u64>, BTreeSet<usize>>>;

/// The longer names of such tests, by the indices of their results.
pub(super) fn distinct_names(lines: &[&str]) -> BTreeMap<usize, String> {
    let mut names = BTreeMap::new();
    for (name, places) in places_by_name(lines) {
        if places.values().map(BTreeMap::len).sum::<usize>() == 1 {
            continue;
        }

        for (suites, tests) in places {
            let path = [&suites[..], &[name]].concat().join(" > ");
            for (indices, ordinal) in tests.values().zip(1..) {
                let name = if tests.len() == 1 { path.clone() } else { format!("{path} ({ordinal})") };
                names.extend(indices.iter().map(|index| (*index, name.clone())));
            }
        }
    }
    names
}

/// The names of such tests as they are printed.
pub(crate) fn shared_names<'a>(lines: &[&'a str]) -> Vec<&'a str> {
    let printed = |index: usize| Some(tap::numbered_name(lines[index].trim_start())?.1);
    distinct_names(lines).into_keys().filter_map(printed).collect()
}

fn places_by_name<'a>(lines: &'a [&'a str]) -> BTreeMap<&'a str, Places<'a>> {
    let mut places = BTreeMap::<_, Places<'_>>::new();
    let mut levels = BTreeMap::<usize, Level<'_>>::new();

    for index in quotes::unquoted(lines) {
        let depth = indentation(lines[index]);
        let line = lines[index].trim_start();

        if lines[index].starts_with("TAP version") {
            levels.clear();
        } else if let Some(heading) = line.strip_prefix("# Subtest: ") {
            levels.entry(depth).or_default().heading = Some(heading);
        } else if let Some((number, name)) = tap::numbered_name(line) {
            let is_suite = levels.split_off(&(depth + 1)).values().any(|level| level.number > 0);
            levels.insert(depth, Level { heading: None, number });
            if is_suite {
                continue;
            }

            let suites = levels.values().take(MOST_LEVELS).filter_map(|level| level.heading).collect();
            let numbers = levels.values().take(MOST_LEVELS).map(|level| level.number).collect();
            places
                .entry(name)
                .or_default()
                .entry(suites)
                .or_default()
                .entry(numbers)
                .or_default()
                .insert(index);
        }
    }
    places
}
