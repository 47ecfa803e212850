//! Adds up the searches of all seeds of a test with `#[sim_tokio::test]`, so that a pass has one report.
//!
//! ```text
//!   a search passes in a node ──lines──► `sim-tokio` takes them when the body has ended ──► Totals, in the test's process
//! ```
//!
//! The counts are lines of text, since the node may be a fork or a process.
#![cfg_attr(
    not(all(feature = "stores", feature = "tokio")),
    allow(dead_code, unreachable_pub, reason = "each feature has one side")
)]

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;
use std::panic::Location;
use std::sync::{Mutex, PoisonError};

use super::campaign::Campaign;
use super::messages::Message;
use super::report;
use crate::counts::Counts;
use crate::text::printable;

/// The lines of the running seed. `None` unless `sim-tokio` takes them: it may link another version of this crate.
static PASSES: Mutex<Option<String>> = Mutex::new(None);

/// Keeps the counts of the search at `place` for the totals. Its report ends with `footer`. False if nobody would take them.
pub(super) fn note_pass(campaign: &Campaign<'_>, place: &Location<'_>, footer: &str) -> bool {
    let counts = &campaign.counts;
    let mut lines = format!("search\t{}\n", printable(place.to_string()));
    let operations = counts.operations.iter().cloned().map(Message::Operation);
    let checks = counts.checks.iter().cloned().map(Message::Check);
    let done = Message::Done { sequences: counts.sequences, cut_short: report::cut_short(campaign) };
    for message in operations.chain(checks).chain([done]) {
        let _ = writeln!(lines, "{message}");
    }
    for pattern in campaign.known() {
        for failure in campaign.failures.iter().filter(|failure| failure.matches(pattern)) {
            let [pattern, kind] = [pattern.clone(), failure.kind.clone()].map(printable);
            let _ = writeln!(lines, "known\t{}\t{pattern}\t{kind}", failure.sequences);
        }
    }
    for line in footer.lines() {
        let _ = writeln!(lines, "footer\t{line}");
    }

    let passes = &mut *PASSES.lock().unwrap_or_else(PoisonError::into_inner);
    passes.as_mut().map(|passes| passes.push_str(&lines)).is_some()
}

/// What the searches of a test have done in its seeds so far.
#[derive(Default)]
pub struct Totals(Vec<Total>);

#[derive(Default)]
struct Total {
    place: String,
    /// The earlier searches of its seed at that place. A loop or a function can search several declarations there.
    earlier: usize,
    counts: Counts,
    /// By the pattern of a known failure: its sequences, and the kinds that it has covered.
    known: BTreeMap<String, (u64, BTreeSet<String>)>,
    footer: Vec<String>,
}

impl Totals {
    /// From now on, a search that passes in a node prints nothing, and leaves its counts for [`Totals::take_lines`].
    pub fn begin_collecting() {
        *PASSES.lock().unwrap_or_else(PoisonError::into_inner) = Some(String::new());
    }

    /// In the process of a node: the lines of its searches since the previous call.
    pub fn take_lines() -> String {
        // A run that fails can end while one of its threads has the lock.
        let passes = PASSES.try_lock().ok();
        passes.and_then(|mut passes| passes.as_mut().map(std::mem::take)).unwrap_or_default()
    }

    /// Adds the lines of one seed.
    pub fn add(&mut self, lines: &str) {
        let mut places = Vec::new();
        let mut current = None;
        for line in lines.lines() {
            if let Some(place) = line.strip_prefix("search\t") {
                let earlier = places.iter().filter(|other| **other == place).count();
                places.push(place);
                current = Some(self.total_at(place, earlier));
            } else if let Some(total) = &mut current {
                total.add(line);
            }
        }
    }

    fn total_at(&mut self, place: &str, earlier: usize) -> &mut Total {
        let index = self.0.iter().position(|total| total.place == place && total.earlier == earlier);
        match index {
            Some(index) => &mut self.0[index],
            None => self.0.push_mut(Total { place: place.to_owned(), earlier, ..Total::default() }),
        }
    }

    /// The summary of each search, and its warnings.
    pub fn reports(&self) -> impl Iterator<Item = (String, Vec<String>)> {
        self.0.iter().map(|total| (total.summary(), total.warnings()))
    }
}

impl Total {
    fn add(&mut self, line: &str) {
        match Vec::from_iter(line.split('\t'))[..] {
            ["footer", text] if self.footer.iter().all(|known| known != text) => {
                self.footer.push(text.to_owned())
            }
            ["known", sequences, pattern, kind] => {
                let (sum, kinds) = self.known.entry(pattern.to_owned()).or_default();
                *sum += sequences.parse().unwrap_or(0);
                kinds.insert(kind.to_owned());
            }
            _ => match Message::parse(line) {
                Some(Message::Operation(row)) => self.counts.add_operation(row),
                Some(Message::Check(row)) => self.counts.add_check(row),
                Some(Message::Done { sequences, cut_short }) => {
                    self.counts.sequences += sequences;
                    self.counts.cut_short += cut_short;
                }
                _ => {}
            },
        }
    }

    fn summary(&self) -> String {
        let footer = String::from_iter(self.footer.iter().flat_map(|line| [line, "\n"]));
        report::summary(&self.counts, self.counts.cut_short) + &footer
    }

    fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for (pattern, (sequences, kinds)) in &self.known {
            warnings.push(report::known_line(pattern, *sequences));
            warnings.extend(report::several_kinds(pattern, kinds.iter()));
        }
        warnings.extend(report::not_covered(&self.counts));
        warnings
    }
}
