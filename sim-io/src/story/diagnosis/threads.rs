//! Threads of node processes: where to look for a race, and an update of a file that another thread overwrote.
//!
//! ```text
//!   thread 1   reads /list ─────────────────────────── replaces /list
//!   thread 2                  replaces /list (for a request of the violation)
//! ```

use sim_runtime::NodeId;
use sim_runtime::verdict::Category;
use sim_world::holds::HOLD_THREADS;
use sim_world::thread_log::Focus;

use super::{Case, Diagnosis, Label, Passage, TELLING};
use crate::fs::FileId;
use crate::parts::Overlap;
use crate::story::cited::{Cited, cited};
use crate::story::entries::TimelineEntry;
use crate::story::files::{ChangeKind, FileChange};

const LAST_HOLDS: usize = 24;
/// The stack of a call takes about a millisecond.
const LAST_CALLS: u64 = 2_000;

impl Case<'_> {
    /// Where to look for a race. `None` if nothing points to one.
    pub(crate) fn focus(&self) -> Option<Focus> {
        let census = &self.tape.contents.census;
        let holds = census.holds.partition_point(|record| *record <= self.end);
        let first_call =
            (census.calls > 0 && self.is_alone()).then(|| census.calls.saturating_sub(LAST_CALLS));
        let focus =
            Focus { holds: holds.saturating_sub(LAST_HOLDS)..holds, first_call, chosen_calls: Vec::new() };
        // A run that hangs takes long, and ends by real time.
        let is_repeatable = self.failure.category != Category::Hung;
        // Such a failure is reported long after its requests, so the last holds are not theirs.
        let is_of_requests = self.details.has::<Overlap>();
        (is_repeatable && !is_of_requests && (holds > 0 || first_call.is_some())).then_some(focus)
    }

    pub(crate) fn tell_race(&self, lines: Vec<String>, diagnosis: &mut Diagnosis) {
        if self.is_alone() && !lines.is_empty() {
            diagnosis.is_about_threads = true;
            diagnosis.observations.clear();
        }
        diagnosis.observations.extend(lines);
    }

    /// Whether a client or a test has failed without another node, without events, and without a fault other than holds.
    fn is_alone(&self) -> bool {
        let Some(node) = self.details.node.filter(|node| *node > self.subject.last_server) else {
            return false;
        };
        let holds = self.tape.contents.custom_faults.iter().filter(|it| it.name == HOLD_THREADS.as_str());
        let is_telling = |entry: &TimelineEntry| match entry.passage {
            Passage::Sent { to, .. } => to != entry.node,
            _ => entry.node == node && entry.description.is(Label::Event),
        };
        self.operations.is_empty()
            && self.callers.is_empty()
            && self.faults().count() <= holds.count()
            && !self.entries.iter().any(|(_, entry)| is_telling(entry))
    }
}

pub(super) fn tell(case: &Case<'_>, diagnosis: &mut Diagnosis) {
    let observation = lost_update(case, diagnosis).or_else(|| count(case).map(Cited::from));
    diagnosis.observe_all(observation);
}

/// Whether a change discards all that a path had.
fn replaces(change: &FileChange) -> bool {
    matches!(change.kind, ChangeKind::Rename { .. } | ChangeKind::Resize { len: 0 })
}

fn lost_update(case: &Case<'_>, diagnosis: &mut Diagnosis) -> Option<Cited> {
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
        Some(cited!(
            "Two threads of {} updated {} at once. Thread {winner} {began} before thread {loser} replaced it{}, and replaced it again{} without reading the update.",
            case.who(*lost),
            &update.path,
            Cited::record(*lost),
            Cited::record(*later),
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
