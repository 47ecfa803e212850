//! Threads of node processes: an update of a file that another thread overwrote.
//!
//! ```text
//!   thread 1   reads /list ─────────────────────────── replaces /list
//!   thread 2                  replaces /list (for a request of the violation)
//! ```

use sim_runtime::NodeId;

use super::{Case, Diagnosis, TELLING};
use crate::fs::FileId;
use crate::story::files::{ChangeKind, FileChange};

pub(super) fn tell(case: &Case<'_>, diagnosis: &mut Diagnosis) {
    let observation = lost_update(case, diagnosis).or_else(|| count(case));
    diagnosis.observations.extend(observation);
}

/// Whether a change discards all that a path had.
fn replaces(change: &FileChange) -> bool {
    matches!(change.kind, ChangeKind::Rename { .. } | ChangeKind::Resize { len: 0 })
}

fn lost_update(case: &Case<'_>, diagnosis: &mut Diagnosis) -> Option<String> {
    let (changes, details) = (&case.entries.files.changes, &case.tape.contents.disks);
    // Only an acknowledged request connects an update with the failure.
    let acknowledged = case.requests.iter().filter(|request| request.is_success);
    let mut updates = acknowledged.flat_map(|request| changes.range(request.during.clone()));
    updates.find_map(|(lost, update)| {
        let entry = &case.entries[*lost];
        let is_of_path = |(at, change): &(&u64, &FileChange)| case.entries[**at].node == entry.node && change.path == update.path;
        let loser = details.thread(*lost).filter(|_| replaces(update))?;
        let (later, replacement) = changes.range(lost + 1..case.end.max(lost + 1)).filter(is_of_path).find(|(_, change)| replaces(change))?;
        let winner = details.thread(*later).filter(|winner| *winner != loser)?;
        if case.entries[*later].incarnation != entry.incarnation {
            return None;
        }
        let reads = |file: u64| details.reads.get(&(entry.node, winner, FileId(file))).into_iter().flatten().copied();
        // A thread that has read the update keeps it.
        if reads(update.file).any(|read| (lost + 1..=*later).contains(&read)) {
            return None;
        }
        let before = || changes.range(..*lost).rev();
        let own_update = before().filter(is_of_path).find(|(at, _)| details.thread(**at) == Some(winner));
        let mut older_reads = before().filter(is_of_path).take(4).flat_map(|(_, change)| reads(change.file));
        let began = if older_reads.any(|read| read <= *lost && own_update.is_none_or(|(own, _)| read > *own)) {
            "read it"
        } else {
            // A read of a file that does not exist yet leaves no trace.
            let is_first = !before().any(|change| is_of_path(&change));
            let is_prepared = before().any(|(at, change)| case.entries[*at].node == entry.node && change.file == replacement.file);
            (is_first && is_prepared).then_some("began its version")?
        };
        diagnosis.choose(*lost, TELLING);
        diagnosis.choose(*later, TELLING);
        Some(format!(
            "Two threads of {} updated {} at once. Thread {winner} {began} before thread {loser} replaced it (#{lost}), and replaced it again (#{later}) without reading the update.",
            case.who(*lost),
            update.path,
        ))
    })
}

/// Where there is no fault, threads are a likely source of a failure that only some seeds have.
fn count(case: &Case<'_>) -> Option<String> {
    let root = *case.proof.roots.last().filter(|_| case.faults().next().is_none() && !case.is_opaque())?;
    let node: NodeId = case.entries[root].node;
    let threads = case.tape.contents.disks.thread_ids.range((node, 0)..=(node, u32::MAX)).count();
    (threads > 1)
        .then(|| format!("{} ran {threads} threads, in an order that the seed chose.", case.who(root)))
}
