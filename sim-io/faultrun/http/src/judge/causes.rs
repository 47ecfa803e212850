//! Names the unsynced file with which a power loss has taken a write, if there is one.
//!
//! Such a loss is a kind of its own. A user who accepts it, as for the default settings of a database, still sees all other losses.
//!
//! Invariant: a file is named only for a write that the power loss has taken from it. A write that has survived is never put down to it.

use std::collections::BTreeSet;

use sim_io::fs::Disks;
use sim_runtime::Handle;
use sim_world::fs::{UndoneChange, UndoneKind};

use crate::items::item::{Anomaly, State, Suspect, Write};
use crate::items::store::Store;
use crate::plan::has_word;
use crate::plan::hosts::Hosts;
use crate::plan::markers::PREFIX;

/// A suspect with its collection.
pub(crate) type Found<'a, 'b> = (&'b Store<'a>, Suspect);

/// Must precede the first power loss.
pub(crate) fn watch(world: &Handle) {
    world.device::<Disks>().look_for_undone_words(PREFIX);
}

/// The changes with words of items that the power losses of this run have undone.
pub(crate) struct Causes(Vec<UndoneChange>);

impl Causes {
    pub(crate) fn of_run() -> Self {
        let mut changes = Handle::current().device::<Disks>().undone_changes();
        changes.retain(|change| !is_of_log(change));
        Self(changes)
    }

    /// The change that has undone the write that `suspect` contradicts. `all` are the suspects of the run.
    pub(crate) fn of(
        &self,
        (store, suspect): &Found<'_, '_>,
        all: &[Found<'_, '_>],
    ) -> Option<&UndoneChange> {
        let write = suspect.contradicted_write()?;
        let own = self.of_write(store, suspect);
        if suspect.anomaly != Anomaly::Returned {
            return own;
        }

        // A delete writes no word. But a file that has lost an earlier write has also lost what followed.
        let of_earlier = |(store, other): &Found<'_, '_>| {
            let is_earlier = end_ns(other.contradicted_write()?) <= write.call.sent_ns;
            self.of_write(store, other).filter(|change| is_earlier && change.time_ns > write.call.sent_ns)
        };
        own.or_else(|| all.iter().find_map(of_earlier))
    }

    fn of_write(&self, store: &Store<'_>, suspect: &Suspect) -> Option<&UndoneChange> {
        let write = suspect.contradicted_write().filter(|_| suspect.anomaly != Anomaly::Duplicated)?;
        let item = &suspect.item;
        let word =
            if write.effect == State::Updated { item.value(write.effect) } else { item.marker.clone() };
        let is_in = |words: &BTreeSet<String>| words.iter().any(|found| found.starts_with(&word));

        let has_undone_it = |change: &&UndoneChange| {
            let is_gone = is_in(&change.words) && !is_in(&change.kept_words);
            // A journal that is back undoes only the last transaction.
            let is_in_reach =
                change.kind != UndoneKind::Removal || is_last_before(change.time_ns, write, store);
            change.time_ns > write.call.sent_ns && is_gone && is_in_reach
        };
        self.0.iter().filter(has_undone_it).min_by_key(|change| (change.time_ns, change.kind))
    }
}

fn end_ns(write: &Write) -> u64 {
    write.call.sent_ns + write.call.latency.as_nanos() as u64
}

/// Whether `store` has acknowledged no write between the answer to `write` and `time_ns`.
fn is_last_before(time_ns: u64, write: &Write, store: &Store<'_>) -> bool {
    let is_between = |other: &Write| {
        other.is_acknowledged && other.call.sent_ns >= end_ns(write) && end_ns(other) < time_ns
    };
    !store.items.borrow().iter().flat_map(|item| &item.writes).any(is_between)
}

/// Messages mention items too, and no application syncs them.
fn is_of_log(change: &UndoneChange) -> bool {
    let (folder, name) = change.path.rsplit_once('/').unwrap_or_default();
    let is_named_so = name.contains(".log") || name.ends_with(".out") || has_word(folder, "log");

    is_named_so && change.is_text
}

/// The kind of all losses with this cause, whatever their collection.
pub(crate) fn shape(change: &UndoneChange) -> String {
    format!("a write is lost with the unsynced {} of {}", noun(change), without_ids(&change.path))
}

pub(crate) fn note(change: &UndoneChange, cluster: &Hosts) -> String {
    let host = cluster.name_of(change.node);
    let seconds = change.time_ns as f64 / 1e9;
    let relation = match change.kind {
        UndoneKind::Removal => "whose folder had this item",
        _ => "which had this item",
    };
    format!(
        "the power loss of {host} at {seconds:.3} s has undone the unsynced {} of {}, {relation}",
        noun(change),
        change.path
    )
}

fn noun(change: &UndoneChange) -> &'static str {
    match change.kind {
        UndoneKind::Name => "name",
        UndoneKind::Removal => "removal",
        _ => "data",
    }
}

/// `path` with `*` for the parts that differ between runs: numbers, hashes and the words of items.
fn without_ids(path: &str) -> String {
    let is_boundary = |letter: char| !letter.is_ascii_alphanumeric();
    let mut plain = String::new();
    for part in path.split_inclusive(is_boundary) {
        let word = part.trim_end_matches(is_boundary);
        let digits = word.chars().filter(char::is_ascii_digit).count();

        // `sqlite3` is a name, and `3a` the beginning of a hash.
        let is_id = digits > 1 || digits == 1 && word.len() <= 2;
        plain += if is_id { "*" } else { word };
        plain += &part[word.len()..];
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_files_of_different_runs_have_one_name() {
        for (path, expected) in [
            ("/data/db.sqlite3-wal", "/data/db.sqlite3-wal"),
            ("/data/appendonly.aof.2.incr.aof", "/data/appendonly.aof.*.incr.aof"),
            ("/pg_wal/000000010000000000000002", "/pg_wal/*"),
            ("/uploads/2020/3a/frq10007.txt", "/uploads/*/*/*.txt"),
            ("/dätä/é", "/dätä/é"),
        ] {
            assert_eq!(without_ids(path), expected);
        }
    }
}
