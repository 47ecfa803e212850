//! Difference: what matters first between a run that fails and the same run without a fault.
//!
//! The two runs are the same until the fault strikes. After that, times and records differ everywhere, so entries are
//! compared by what they say. An entry of the failing run is *missing* in the other one if its node does not say the same
//! there as often; an entry of the other run is *new* if nothing in the failing run says the same. Where a missing and a new
//! entry are of one kind and come at about the same time, the same step went otherwise.
//!
//! | in this order | example |
//! |---|---|
//! | an event that went otherwise, and the next message of its node that did | "n2 finds 1/2 on its disk, not 1/1, and refuses its vote" |
//! | the step next to the violation that went otherwise | "n1→n3 value 7, not 0" |
//! | a missing event that led to the violation | "n3 never becomes leader of term 2" |
//! | a new event | "n4 lets go of the lock before n5 holds the lock" |
//! | any step that went otherwise, is missing, or is new | |
//!
//! Invariant: nothing of the program is known but the words of its entries. What faults, devices and the runtime do is not
//! compared.

use std::collections::BTreeSet;

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::NodeId;

use super::causal_slice::steps_back;
use super::cited::Mention;
use super::description::{Description, Origin, Weight};
use super::entries::{Passage, TimelineEntries};
use super::labels::Label;
use super::proof::Proof;

/// Entries that are in one order: what a node does by itself, or sends to one other node.
type Track = (NodeId, Option<NodeId>);

/// The failing run beside another one.
pub(super) struct Comparison<'a> {
    entries: &'a TimelineEntries,
    other: &'a TimelineEntries,
    roots: &'a [u64],
    /// Steps of reasons between entries of the failing run and the violation.
    steps: OrderedMap<u64, u32>,
    missing: Vec<u64>,
    new: OrderedMap<Track, Vec<u64>>,
    /// The entry of the other run that says the same as the last of the roots.
    end: Option<u64>,
}

/// Two entries are the same step if they are less than this apart.
const SAME_STEP_NS: u64 = 10_000_000;
/// The same, where nothing better is found.
const ABOUT_THE_SAME_STEP_NS: u64 = 50_000_000;
/// An event that went otherwise shows what a fault did if it comes this soon after the first difference.
const SOON_NS: u64 = 100_000_000;
/// Beyond so many steps from the violation, a message that differs explains less than a missing event.
const NEAR: u32 = 8;

/// Who says an entry and what, if it is the program's own and worth telling. A receipt says what its sending says.
fn statement(entries: &TimelineEntries, ordinal: u64) -> Option<(NodeId, String)> {
    let entry = &entries[ordinal];
    let is_receipt = matches!(entry.passage, Passage::Received { .. });
    let is_shown = entry.description.weight > Weight::Detail && entry.description.origin == Origin::Program;
    (is_shown && !is_receipt && entry.node != NodeId::HOST).then(|| (entry.node, entries.sentence(ordinal)))
}

fn track(entries: &TimelineEntries, ordinal: u64) -> Track {
    let entry = &entries[ordinal];
    match entry.passage {
        Passage::Sent { to, .. } => (entry.node, Some(to)),
        _ => (entry.node, None),
    }
}

fn is_event(entries: &TimelineEntries, ordinal: u64) -> bool {
    entries[ordinal].description.weight >= Weight::Scene
}

impl<'a> Comparison<'a> {
    pub(super) fn new(entries: &'a TimelineEntries, proof: &'a Proof, other: &'a TimelineEntries) -> Self {
        let until = proof.noticed.unwrap_or(entries.len());
        let until_ns = until.checked_sub(1).map_or(0, |last| entries[last].time_ns);
        // What is late in the other run is not missing.
        let late_ns = until_ns + until_ns / 5 + ABOUT_THE_SAME_STEP_NS;
        let mut said: OrderedMap<(NodeId, String), Vec<u64>> = OrderedMap::new();
        for (ordinal, _) in other.iter().take_while(|(_, entry)| entry.time_ns <= late_ns) {
            if let Some(statement) = statement(other, ordinal) {
                said.entry(statement).or_default().push(ordinal);
            }
        }
        let mut times: OrderedMap<(NodeId, String), usize> = OrderedMap::new();
        let (mut missing, mut end) = (Vec::new(), None);
        let last = proof.roots.iter().max();
        for ordinal in 0..until {
            let Some(statement) = statement(entries, ordinal) else { continue };
            let time = times.entry(statement.clone()).or_default();
            match said.get(&statement).and_then(|ordinals| ordinals.get(*time)) {
                Some(same) if Some(&ordinal) == last => end = Some(*same),
                Some(_) => {}
                None => missing.push(ordinal),
            }
            *time += 1;
        }
        let mut new: OrderedMap<Track, Vec<u64>> = OrderedMap::new();
        let first = said.iter().filter(|(statement, _)| !times.contains_key(*statement));
        let first: BTreeSet<u64> = first.map(|(_, ordinals)| ordinals[0]).collect();
        let in_time = first.into_iter().filter(|ordinal| other[*ordinal].time_ns <= until_ns);
        in_time.for_each(|ordinal| new.entry(track(other, ordinal)).or_default().push(ordinal));
        Self { entries, other, roots: &proof.roots, steps: steps_back(entries, proof), missing, new, end }
    }

    /// The first difference that matters, as a clause.
    pub(super) fn difference(&self) -> Option<String> {
        self.other_event()
            .or_else(|| self.other_step(SAME_STEP_NS, NEAR))
            .or_else(|| self.missing_event())
            .or_else(|| self.new_event())
            .or_else(|| self.other_step(ABOUT_THE_SAME_STEP_NS, u32::MAX))
            .or_else(|| self.missing_step())
            .or_else(|| self.new_step())
    }

    /// Missing entries that the violation follows from, without those that prove it.
    fn reasons(&self) -> impl Iterator<Item = u64> {
        let is_reason = |entry: &u64| self.steps.contains_key(entry) && !self.roots.contains(entry);
        self.missing.iter().copied().filter(is_reason)
    }

    fn other_event(&self) -> Option<String> {
        let soon_ns = self.entries[*self.missing.first()?].time_ns + SOON_NS;
        let is_soon = |entry: &&u64| self.entries[**entry].time_ns <= soon_ns;
        let events = self.missing.iter().take_while(is_soon).filter(|entry| is_event(self.entries, **entry));
        let mut events = events.filter(|event| !self.roots.contains(event));
        let (event, instead) =
            events.find_map(|event| Some((*event, self.instead_of(*event, SAME_STEP_NS)?)))?;
        let message = self.other_message(self.entries[event].node, event);
        let message = message.map_or_else(String::new, |message| format!("; {message}"));
        Some(self.but_not(instead, event) + &message)
    }

    /// The first message that a node sends otherwise after an entry.
    fn other_message(&self, node: NodeId, after: u64) -> Option<String> {
        let is_sent = |entry: &&u64| matches!(track(self.entries, **entry), (by, Some(_)) if by == node);
        let mut sent = self.missing.iter().filter(|entry| **entry > after).filter(is_sent);
        sent.find_map(|sent| Some(self.but_not(self.instead_of(*sent, SAME_STEP_NS)?, *sent)))
    }

    fn other_step(&self, within_ns: u64, farthest: u32) -> Option<String> {
        let near = self.reasons().filter(|entry| self.steps[entry] <= farthest);
        let replaced =
            near.filter_map(|entry| Some((self.steps[&entry], entry, self.instead_of(entry, within_ns)?)));
        replaced.min().map(|(_, entry, instead)| self.but_not(instead, entry))
    }

    fn missing_event(&self) -> Option<String> {
        let mut events =
            self.reasons().filter(|entry| self.entries[*entry].description.weight == Weight::Scene);
        events.next().map(|event| self.never(event))
    }

    /// That a node does not come back without having been down goes without saying.
    fn missing_step(&self) -> Option<String> {
        let mut steps =
            self.reasons().filter(|entry| self.entries[*entry].description.weight != Weight::Turn);
        steps.next().map(|step| self.never(step))
    }

    fn new_event(&self) -> Option<String> {
        let event = *self.new.values().flatten().filter(|entry| is_event(self.other, **entry)).min()?;
        let sentence = self.other.sentence(event);
        match (self.end, self.roots.iter().max()) {
            (Some(end), Some(last)) if event < end => {
                Some(format!("{sentence} before {} ({})", self.entries.sentence(*last), Mention(*last)))
            }
            _ => Some(sentence),
        }
    }

    /// The first thing that a node in question does only in the other run.
    fn new_step(&self) -> Option<String> {
        let nodes: OrderedSet<NodeId> = self.roots.iter().map(|root| self.entries[*root].node).collect();
        let steps = self.new.iter().filter(|((node, _), _)| nodes.contains(node));
        steps.flat_map(|(_, entries)| entries).min().map(|step| self.other.sentence(*step))
    }

    /// The new entry that is in the place of a missing one.
    fn instead_of(&self, missing: u64, within_ns: u64) -> Option<u64> {
        let entry = &self.entries[missing];
        let new = self.new.get(&track(self.entries, missing))?.iter().copied();
        let apart_ns = |other: u64| self.other[other].time_ns.abs_diff(entry.time_ns);
        let alike = new.filter(|other| is_of_kind(&entry.description, &self.other[*other].description));
        alike.filter(|other| apart_ns(*other) <= within_ns).min_by_key(|other| apart_ns(*other))
    }

    fn but_not(&self, instead: u64, missing: u64) -> String {
        let (text, other) = (&self.entries[missing].description.text, &self.other[instead].description.text);
        format!("{} {} ({})", self.other.subject(instead), contrasted(other, text), Mention(missing))
    }

    fn never(&self, missing: u64) -> String {
        let statement = statement(self.entries, missing);
        let again = if (0..missing).any(|earlier| self::statement(self.entries, earlier) == statement) {
            " again"
        } else {
            ""
        };
        let text = &self.entries[missing].description.text;
        let name = |node| self.entries.name(node);
        match track(self.entries, missing) {
            (by, Some(to)) => {
                format!("{} never sends {} {text}{again} ({})", name(by), name(to), Mention(missing))
            }
            // The name of an event need not be a verb.
            (by, None)
                if matches!(
                    self.entries[missing].description.known_label(),
                    Some(Label::Event | Label::LogLine | Label::Operation)
                ) =>
            {
                format!("{} never reports \"{text}\"{again} ({})", name(by), Mention(missing))
            }
            (by, None) => format!("{} never {text}{again} ({})", name(by), Mention(missing)),
        }
    }
}

/// Whether two entries of one track may be the same step: messages that are counted under one name, or texts that begin
/// with the same two words, those with values left out. Programs describe their entries in free text, so nothing else is known of them.
fn is_of_kind(one: &Description, other: &Description) -> bool {
    fn verb(description: &Description) -> impl Iterator<Item = &str> {
        let is_name = |word: &&str| !word.contains(|c: char| c == '=' || c.is_ascii_digit());
        description.text.split(' ').filter(is_name).take(2)
    }
    let is_counted_alike = one.label == other.label && !one.label.is_empty() && one.weight < Weight::Scene;
    is_counted_alike || verb(one).eq(verb(other))
}

/// A text, and what `other` has instead: one word in its place, or else all of it.
fn contrasted(text: &str, other: &str) -> String {
    let (words, others): (Vec<&str>, Vec<&str>) = (text.split(' ').collect(), other.split(' ').collect());
    let differing: Vec<usize> = (0..words.len()).filter(|at| others.get(*at) != Some(&words[*at])).collect();
    let is_in_list = differing
        .iter()
        .any(|at| words[..=*at].iter().any(|word| word.starts_with('[')) && words[*at].ends_with(']'));
    let (&[at], true) = (&differing[..], words.len() == others.len() && !is_in_list) else {
        return format!("{text}, not \"{other}\"");
    };
    const MARKS: [char; 5] = ['(', ')', ',', ';', ':'];
    let instead = others[at].trim_matches(MARKS);
    let end = words[..=at].join(" ").trim_end_matches(MARKS).len();
    match text.split_at(end) {
        (_, "") => format!("{text}, not {instead}"),
        (before, after) => format!("{before} (not {instead}){after}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_word_that_differs_is_told_in_its_place() {
        for (text, other, expected) in [
            ("value 7", "value 0", "value 7, not 0"),
            (
                "votes of n1 n3, log ends 4/1",
                "votes of n1 n2, log ends 4/1",
                "votes of n1 n3 (not n2), log ends 4/1",
            ),
            ("refused (ends 2/2)", "granted (ends 1/1)", "refused (ends 2/2), not \"granted (ends 1/1)\""),
            ("ok [1 7]", "ok [1 9]", "ok [1 7], not \"ok [1 9]\""),
            ("a", "a a", "a, not \"a a\""),
            ("a a", "a", "a a, not \"a\""),
        ] {
            assert_eq!(contrasted(text, other), expected);
        }
    }
}
