//! Tells apart the tests in TAP and in Node's `spec` that have the same name, as `cash > rounds` and `card > rounds`.
//!
//! Invariants: a name does not depend on which tests have failed; a name that occurs once stays as it is, since timelines store it.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::position::indentation;
use super::{node, quotes, tap};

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
    for (name, places) in places_in_tap(lines).into_iter().chain(places_in_spec(lines)) {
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

fn places_in_tap<'a>(lines: &'a [&'a str]) -> BTreeMap<&'a str, Places<'a>> {
    let mut tree = Tree::default();
    for index in quotes::unquoted(lines) {
        let depth = indentation(lines[index]);
        let line = lines[index].trim_start();

        if lines[index].starts_with("TAP version") {
            tree.levels.clear();
        } else if let Some(heading) = line.strip_prefix("# Subtest: ") {
            tree.levels.entry(depth).or_default().heading = Some(heading);
        } else if let Some((number, name)) = tap::numbered_name(line)
            && let Some(place) = tree.end(depth, number)
        {
            tree.add(name, place, index);
        }
    }
    tree.places
}

/// Its results have no numbers, and its summary repeats the failed ones in their order, without their suites.
fn places_in_spec<'a>(lines: &'a [&'a str]) -> BTreeMap<&'a str, Places<'a>> {
    let mut tree = Tree::default();
    if !node::is_of_spec(lines) {
        return tree.places;
    }

    let mut unrepeated = BTreeMap::<&str, VecDeque<Option<Place<'_>>>>::new();
    for index in quotes::unquoted(lines) {
        let depth = indentation(lines[index]);
        let line = lines[index].trim_start();
        let is_in_summary = index > 0 && node::is_place(lines[index - 1]);

        if line.starts_with("ℹ duration_ms ") {
            tree.levels.clear();
        } else if let Some(name) = node::ended_name(line) {
            let place = if is_in_summary {
                unrepeated.get_mut(line).and_then(VecDeque::pop_front).flatten()
            } else {
                let place = tree.end(depth, tree.levels.get(&depth).map_or(0, |level| level.number) + 1);
                unrepeated.entry(line).or_default().push_back(place.clone());
                place
            };
            if let Some(place) = place {
                tree.add(name, place, index);
            }
        } else if let Some(heading) = line.strip_prefix(node::HEADING) {
            tree.levels.entry(depth).or_default().heading = Some(heading);
        }
    }
    tree.places
}

/// The suites of a test, and its numbers at all levels.
type Place<'a> = (Vec<&'a str>, Vec<u64>);

#[derive(Default)]
struct Tree<'a> {
    /// By their indentation.
    levels: BTreeMap<usize, Level<'a>>,
    places: BTreeMap<&'a str, Places<'a>>,
}

impl<'a> Tree<'a> {
    /// Notes a result. `None` if it is that of a suite.
    fn end(&mut self, depth: usize, number: u64) -> Option<Place<'a>> {
        let is_suite = self.levels.split_off(&(depth + 1)).values().any(|level| level.number > 0);
        self.levels.insert(depth, Level { heading: None, number });

        let levels = || self.levels.values().take(MOST_LEVELS);
        let suites = levels().filter_map(|level| level.heading).collect();
        (!is_suite).then(|| (suites, levels().map(|level| level.number).collect()))
    }

    fn add(&mut self, name: &'a str, (suites, numbers): Place<'a>, index: usize) {
        self.places
            .entry(name)
            .or_default()
            .entry(suites)
            .or_default()
            .entry(numbers)
            .or_default()
            .insert(index);
    }
}
