//! Files that a power loss damaged, and that a program then read, or with which it failed to start.
//!
//! Not here: the losses that belong to a request (`losses`).

use sim_ordered::CompactSort;
use sim_runtime::verdict::Category;
use sim_runtime::words::counted;

use super::{Case, Diagnosis, NEEDED, Reruns, losses};
use crate::fs::FileId;
use crate::story::cited::{Cited, Mention, cited};
use crate::story::files::{ChangeKind, Contents, Loss};

const MOST_READ: usize = 2;
const MOST_LISTED: usize = 4;

pub(super) fn tell(case: &Case<'_>, reruns: &Reruns, diagnosis: &mut Diagnosis) {
    let crashed = case.details.node.filter(|_| case.failure.category == Category::Crash);
    let losses = case.entries.files.losses.range(..case.end).filter(|(at, _)| {
        reruns.may_need(case.entries, **at)
            && crashed.map_or(case.has_few_faults(), |node| case.entries[**at].node == node)
    });
    let losses: Vec<(u64, &Loss)> = losses.map(|(at, loss)| (*at, loss)).collect();
    let mut read: Vec<(u64, u64, &Loss)> =
        losses.iter().filter_map(|(at, loss)| Some((last_read(case, *at, loss)?, *at, *loss))).collect();
    // The last file that a program reads before it fails is the most likely cause.
    read.compact_sort_by_key(|(read, ..)| std::cmp::Reverse(*read));
    for (read, at, loss) in read.iter().take(if crashed.is_some() { MOST_READ } else { 1 }) {
        losses::choose(case, *at, NEEDED, diagnosis);
        let end = if crashed.is_some() { ", and then failed" } else { "" };
        diagnosis.observe(cited!(
            "The power loss left {}{}. {} read that file after its restart{}{end}.",
            states(case, loss).concat(),
            Cited::record(*at),
            case.who(*at),
            Cited::aside(*read, format!(" (before {})", Mention(*read)))
        ));
    }
    // The search for a missing file leaves no trace.
    let Some((last, _)) = losses.last().filter(|_| crashed.is_some() && case.has_processes()) else { return };
    let is_unread = |(at, _): &&(u64, &Loss)| {
        case.entries[*at].time_ns == case.entries[*last].time_ns
            && !read.iter().any(|(_, other, _)| other == at)
    };
    let mut others: Vec<String> =
        losses.iter().filter(is_unread).flat_map(|(_, loss)| states(case, loss)).collect();
    if others.len() > MOST_LISTED {
        let more = others.split_off(MOST_LISTED).len();
        others.push(format!("{} damaged", counted(more as u64, "more file")));
    }
    if !others.is_empty() {
        let also = if read.is_empty() { "" } else { " also" };
        diagnosis.observe(format!(
            "The last power loss of {} before it failed{also} left {}.",
            case.who(*last),
            others.join(", ")
        ));
    }
}

/// The record after the last read of a damaged file, before anything else changes it.
fn last_read(case: &Case<'_>, at: u64, loss: &Loss) -> Option<u64> {
    let (node, file) = (case.entries[at].node, loss.contents?.file);
    let mut changes = case.entries.files.changes.range(at..case.end);
    let changed = changes.find(|(later, change)| change.file == file && case.entries[**later].node == node);
    let until = changed.map_or(case.end, |(later, _)| *later);
    let reads = case
        .tape
        .contents
        .disks
        .reads
        .iter()
        .filter(|((reader, _, id), _)| (*reader, *id) == (node, FileId(file)));
    reads.filter_map(|(_, reads)| reads.range(at + 1..=until).next_back().copied()).max()
}

/// "/data/version empty, in place of 5 bytes", for each file of a loss.
fn states(case: &Case<'_>, loss: &Loss) -> Vec<String> {
    let Some(Contents { len, len_before, .. }) = loss.contents else {
        let state = |(at, _): &(u64, Vec<u8>)| {
            let change = &case.entries.files.changes[at];
            match &change.kind {
                ChangeKind::Remove => format!("{} in place, although it had been removed", change.path),
                ChangeKind::Rename { from } => format!("{} not replaced by {from}", change.path),
                _ => format!("{} missing", change.path),
            }
        };
        return loss.changes.iter().map(state).collect();
    };
    let before = counted(len_before, "byte");
    let state = match len {
        0 => format!("empty, in place of {before}"),
        _ if len < len_before => format!("cut to {len} of {before}"),
        _ => "with old or damaged contents".to_owned(),
    };
    loss.paths.iter().map(|path| format!("{path} {state}")).collect()
}
