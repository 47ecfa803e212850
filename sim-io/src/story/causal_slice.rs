//! Causal slice: the part of a run that a story shows by default.
//!
//! ```text
//!   proof ──roots──► causes of causes, nearest first ─┐
//!   entries that set the scene meanwhile ───────────────┴──► as many as fit
//! ```
//!
//! Nearly all of a run is in the causal past of its end: every heartbeat is. So an entry counts by how many steps of
//! *reasons* lie between it and the violation (a program says what an entry follows from, not only what came before
//! it), and the nearest are shown.
//!
//! Invariants: what proves the violation is always shown; a receipt and its sending are shown together or not at all.
//! Not here: what follows from what ([`super::Description::causes`]), lines (`rows.rs`).

use std::cmp::Reverse;
use std::collections::{BTreeSet, BinaryHeap};

use sim_ordered::{CompactSort, OrderedMap, OrderedSet};

use super::description::{Origin, Weight};
use super::diagnosis::Diagnosis;
use super::entries::{Passage, TimelineEntries};
use super::proof::Proof;

/// How much is told.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Limit {
    /// Every record.
    pub all: bool,
    /// No record after this one.
    pub until: Option<u64>,
    /// Maximum number of lines. The evidence is always complete.
    pub lines: usize,
}

impl Default for Limit {
    fn default() -> Self {
        Self { all: false, until: None, lines: 60 }
    }
}

/// Maximum number of steps from an event back to its reasons.
const FARTHEST: u32 = 40;
/// Steps from the violation at which an entry that sets the scene counts, by weight. It does at the nodes, and in the
/// time, of the entries that are near.
const TURN: u32 = 4;
const SCENE: u32 = 9;
const NODES: u32 = 4;
const TIME: u32 = 8;
/// How far an entry is from the one before it on its node, where it is not known whether it follows from it.
const MAYBE: u32 = 4;
/// How far the latest entries of the nodes in question are from a violation.
const LATEST: u32 = 2;
/// With at most this many faults before the violation, all are shown, and what they destroyed: after shrinking, each one matters.
pub const FEW_FAULTS: usize = 8;
/// One fault can cut hundreds of writes. A stream whose writer ignores that breaks at once, so the latest ones are shown with the faults.
const LATEST_CUT_WRITES: usize = 3;

/// Which entries are shown, so that `height` of them is within reach.
pub fn select(
    entries: &TimelineEntries,
    proof: &Proof,
    limit: Limit,
    height: impl Fn(&BTreeSet<u64>) -> usize,
) -> BTreeSet<u64> {
    select_with(entries, proof, &Diagnosis::default(), limit, height)
}

/// The same, with the entries that a diagnosis chooses and without those that it hides.
pub(super) fn select_with(
    entries: &TimelineEntries,
    proof: &Proof,
    diagnosis: &Diagnosis,
    limit: Limit,
    height: impl Fn(&BTreeSet<u64>) -> usize,
) -> BTreeSet<u64> {
    let end = limit.until.map_or(entries.len(), |until| entries.len().min(until.saturating_add(1)));
    if limit.all {
        return (0..end).collect();
    }
    // What comes after the violation explains nothing.
    let end = proof.noticed.map_or(end, |noticed| end.min(noticed));
    let steps = steps_back(entries, proof);
    let mut ranked = ranked(entries, proof, &steps);
    ranked.retain(|(steps, entry)| {
        proof.roots.contains(entry)
            || !diagnosis.hidden.contains(entry)
                && (*steps == 0 || entries[*entry].description.weight > Weight::Detail)
    });
    // What lies further from the violation than the calls that explain it would only fill the room.
    if diagnosis.follows_calls && diagnosis.is_opaque {
        ranked.retain(|(steps, _)| *steps <= TURN);
    }
    ranked.extend(diagnosis.chosen.iter().map(|(entry, steps)| (*steps, *entry)));
    ranked.retain(|(_, entry)| *entry < end);
    // Of what is equally far, the latest first.
    ranked.compact_sort_by_key(|(steps, entry)| (*steps, u64::MAX - entry));
    let certain = ranked.iter().take_while(|(steps, _)| *steps == 0).count();
    let (mut fits, mut too_many) = (certain, ranked.len() + 1);
    while too_many - fits > 1 {
        let guess = fits + (too_many - fits) / 2;
        if height(&with_messages(entries, diagnosis, &ranked[..guess], end)) <= limit.lines {
            fits = guess;
        } else {
            too_many = guess;
        }
    }
    with_messages(entries, diagnosis, &ranked[..fits], end)
}

/// How many steps of reasons lie between each entry of the causal past and the roots.
pub(super) fn steps_back(entries: &TimelineEntries, proof: &Proof) -> OrderedMap<u64, u32> {
    let mut steps: OrderedMap<u64, u32> = OrderedMap::new();
    let roots = proof.roots.iter().map(|root| (0, *root));
    let ends = roots.chain(proof.latest.iter().map(|entry| (LATEST, *entry)));
    let mut edge: BinaryHeap<Reverse<(u32, u64)>> =
        ends.filter(|(_, entry)| *entry < entries.len()).map(Reverse).collect();
    while let Some(Reverse((far, entry))) = edge.pop() {
        if far > FARTHEST || steps.contains_key(&entry) {
            continue;
        }
        steps.insert(entry, far);
        let sent = match entries[entry].passage {
            Passage::Received { sent, .. } => sent,
            _ => None,
        };
        let description = &entries[entry].description;
        // A message is one step, however long it takes.
        let causes = description.causes.iter().map(|cause| (u32::from(Some(*cause) != sent), *cause));
        let reasons = causes.chain(description.before.map(|before| (MAYBE, before)));
        edge.extend(
            reasons.filter(|(_, cause)| *cause < entry).map(|(by, cause)| Reverse((far + by, cause))),
        );
    }
    steps
}

/// Entries with their distances, those that set the scene among them.
fn ranked(entries: &TimelineEntries, proof: &Proof, steps: &OrderedMap<u64, u32>) -> Vec<(u32, u64)> {
    let near = |most: u32| steps.iter().filter(move |(_, steps)| **steps <= most).map(|(entry, _)| *entry);
    let involved: OrderedSet<_> = near(NODES).map(|entry| entries[entry].node).collect();
    let first = near(TIME).min().unwrap_or(0);
    let last = proof.roots.iter().copied().max().unwrap_or(entries.len());
    let until = proof.noticed.unwrap_or(last).min(entries.len());
    let few_faults = entries.faults().take_while(|fault| *fault < until).count() <= FEW_FAULTS;
    let cut_writes = &entries.cut_writes[..entries.cut_writes.partition_point(|write| *write < until)];
    let cut_writes = &cut_writes[cut_writes.len().saturating_sub(LATEST_CUT_WRITES)..];
    let is_needed = |entry: &u64| {
        let is_fault = || entries[*entry].description.origin == Origin::Fault;
        few_faults && (is_fault() || entries.is_loss(*entry) || cut_writes.contains(entry))
    };
    let by_reasons =
        steps.iter().map(|(entry, steps)| (if is_needed(entry) { 1.min(*steps) } else { *steps }, *entry));
    let mut ranked: Vec<(u32, u64)> = by_reasons.collect();
    let others = (0..until).filter(|entry| is_needed(entry) && !steps.contains_key(entry));
    ranked.extend(others.map(|entry| (1, entry)));
    for (ordinal, entry) in entries.iter().filter(|(ordinal, _)| (first..=last).contains(ordinal)) {
        let struck = entry.description.struck.iter().any(|node| involved.contains(node));
        let far = match entry.description.weight {
            _ if !(struck || involved.is_empty() || involved.contains(&entry.node)) => continue,
            Weight::Turn => TURN,
            Weight::Scene => SCENE,
            Weight::Cause | Weight::Detail => continue,
        };
        if !steps.contains_key(&ordinal) && !is_needed(&ordinal) {
            ranked.push((far, ordinal));
        }
    }
    ranked
}

/// A receipt without its sending, or a sending whose receipt matters, would be half a message.
fn with_messages(
    entries: &TimelineEntries,
    diagnosis: &Diagnosis,
    ranked: &[(u32, u64)],
    end: u64,
) -> BTreeSet<u64> {
    let mut shown: BTreeSet<u64> = ranked.iter().map(|(_, entry)| *entry).collect();
    for (_, entry) in ranked {
        if let Some(caption) = diagnosis.captions.get(entry) {
            shown.extend(&caption.covers);
            continue;
        }
        match &entries[*entry].passage {
            Passage::Received { sent: Some(sent), .. } => {
                shown.insert(*sent);
            }
            Passage::Sent { arrivals, .. } if !arrivals.iter().any(|arrival| shown.contains(arrival)) => {
                shown.extend(arrivals.first().filter(|arrival| **arrival < end));
            }
            _ => {}
        }
    }
    shown
}
