//! Names the unsynced file with which a power loss has taken a write, if there is one.
//!
//! Such a loss is a kind of its own. A user who accepts it, as for the default settings of a database, still sees all other losses.

use sim_io::fs::{Disks, UndoneChange, UndoneKind};
use sim_runtime::Handle;

use super::item::{Item, PREFIX, State};
use crate::model::cluster::Cluster;
use crate::model::http::has_word;

/// Must precede the first power loss.
pub(super) fn watch(world: &Handle) {
    world.device::<Disks>().look_for_undone_words(PREFIX);
}

/// The changes with words of items that the power losses of this run have undone.
pub(super) struct Causes(Vec<UndoneChange>);

impl Causes {
    pub(super) fn of_run() -> Self {
        let mut changes = Handle::current().device::<Disks>().undone_changes();
        changes.retain(|change| !is_of_log(change));
        Self(changes)
    }

    /// The first change that has held the write of `item` with this `effect`.
    pub(super) fn of_write(&self, item: &Item, effect: State) -> Option<&UndoneChange> {
        let sent_ns = item.write(effect)?.call.sent_ns;
        let word = if effect == State::Updated { item.value(effect) } else { item.marker.clone() };
        let has_word = |change: &&UndoneChange| change.words.iter().any(|found| found.starts_with(&word));

        let later = self.0.iter().filter(|change| change.time_ns > sent_ns);
        later.filter(has_word).min_by_key(|change| (change.time_ns, change.kind))
    }
}

/// Messages mention items too, and no application syncs them.
fn is_of_log(change: &UndoneChange) -> bool {
    let (folder, name) = change.path.rsplit_once('/').unwrap_or_default();
    let is_named_so = name.contains(".log") || name.ends_with(".out") || has_word(folder, "log");

    is_named_so && change.is_text
}

/// The kind of all losses with this cause, whatever their collection.
pub(super) fn shape(change: &UndoneChange) -> String {
    format!("a write is lost with the unsynced {} of {}", noun(change), without_ids(&change.path))
}

pub(super) fn note(change: &UndoneChange, cluster: &Cluster) -> String {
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
