//! Names: the changes to folders that are visible and not durable.
//!
//! ```text
//!   create, rename, remove ──► visible folder ──(pending changes)──sync_dir done──► durable folder
//!                                                     │
//!                                                power loss ──► each survives or not
//! ```
//!
//! A rename is one change of two names, so that a power loss undoes both or none: rename-over leaves the old
//! or the new file, never none.
//!
//! Invariants: changes that share a name keep their order: one survives only if all earlier pending ones on
//! its names have; so do the removal of a folder and what emptied it, and what happens in a folder and how that
//! got its name. No file with a durable name is lost by moving it. A change belongs to the folder of its last
//! name (of a rename, the target), and is durable once that is synced, together with the earlier ones that it
//! needs; that a folder's own name is durable is for a sync of *its* folder. The move of a folder to another parent
//! needs all earlier changes that gave a folder a name: some subsets of those would tie a folder into itself.
//! Not here: walking paths (`disk.rs`).

use std::ffi::{OsStr, OsString};

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::rng::{hash_bytes, mix};

/// Names a file or folder of a disk; never reused.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct FileId(pub u64);

/// What a change does to one name.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Link {
    pub(super) dir: FileId,
    pub(super) name: OsString,
    pub(super) before: Option<FileId>,
    pub(super) after: Option<FileId>,
}

impl Link {
    /// The name that it changes.
    fn place(&self) -> (FileId, &OsStr) {
        (self.dir, &self.name)
    }
}

/// One change: of one name, or (a rename) of two, the target last.
#[derive(Clone, Debug)]
pub(super) struct NameChange {
    pub(super) links: Vec<Link>,
    /// It gives a folder a name.
    pub(super) names_folder: bool,
}

impl NameChange {
    fn home(&self) -> &Link {
        self.links.last().expect("a change has a name")
    }

    fn moves_folder(&self) -> bool {
        self.names_folder && self.links[0].dir != self.home().dir
    }

    /// Whom it leaves without a name.
    pub(super) fn dropped(&self) -> impl Iterator<Item = FileId> {
        let gone = self.links.iter().filter_map(|link| link.before);
        gone.filter(|id| !self.links.iter().any(|link| link.after == Some(*id)))
    }
}

/// The changes of one disk that are visible and not durable, oldest first.
#[derive(Clone, Debug, Default)]
pub(super) struct PendingNames {
    changes: Vec<NameChange>,
    /// Of each, in the journal.
    positions: Vec<u64>,
}

/// What a power loss made of the pending changes.
#[derive(Debug, Default)]
pub(super) struct NameFates {
    pub(super) kept: Vec<NameChange>,
    pub(super) lost: Vec<NameChange>,
}

impl PendingNames {
    pub(super) fn push(&mut self, change: NameChange, position: u64) {
        self.changes.push(change);
        self.positions.push(position);
    }

    pub(super) fn iter(&self) -> impl Iterator<Item = &NameChange> {
        self.changes.iter()
    }

    /// Takes out, in order, what a sync of `dir` that began at position `upto` makes durable.
    pub(super) fn take_synced(&mut self, dir: FileId, upto: u64) -> Vec<NameChange> {
        self.take(|position, change| position < upto && change.home().dir == dir)
    }

    /// Takes out the latest change, and the earlier ones that it needs.
    pub(super) fn take_latest(&mut self) -> Vec<NameChange> {
        let latest = self.positions.last().copied();
        self.take(|position, _| Some(position) == latest)
    }

    pub(super) fn len(&self) -> usize {
        self.changes.len()
    }

    /// The position of the change at this place.
    pub(super) fn position(&self, place: usize) -> Option<u64> {
        self.positions.get(place).copied()
    }

    /// How many changes have a position below `upto`.
    pub(super) fn count_below(&self, upto: u64) -> usize {
        self.positions.partition_point(|position| *position < upto)
    }

    /// Takes out the oldest `count` changes.
    pub(super) fn take_oldest(&mut self, count: usize) -> Vec<NameChange> {
        self.positions.drain(..count);
        self.changes.drain(..count).collect()
    }

    /// Takes out everything.
    pub(super) fn take_all(&mut self) -> Vec<NameChange> {
        self.positions.clear();
        std::mem::take(&mut self.changes)
    }

    /// Takes out what is wanted, and the earlier changes that it needs.
    fn take(&mut self, wanted: impl Fn(u64, &NameChange) -> bool) -> Vec<NameChange> {
        // The usual case, since most programs keep their files in one folder.
        if self.changes.iter().zip(&self.positions).all(|(change, position)| wanted(*position, change)) {
            return self.take_all();
        }

        let mut later = Touched::default();
        let mut needed = vec![false; self.changes.len()];
        for (at, change) in self.changes.iter().enumerate().rev() {
            if wanted(self.positions[at], change) || later.need(change) {
                needed[at] = true;
                later.add(change);
            }
        }
        let positions = std::mem::take(&mut self.positions);
        let mut taken = Vec::new();
        for (at, change) in std::mem::take(&mut self.changes).into_iter().enumerate() {
            if needed[at] {
                taken.push(change);
            } else {
                self.changes.push(change);
                self.positions.push(positions[at]);
            }
        }
        taken
    }

    /// Takes out everything, parted by what `survives` says of (the name, how many earlier changes of it were
    /// kept, whether a sync of its folder is in flight).
    pub(super) fn part(
        &mut self,
        is_flushing: impl Fn(FileId, u64) -> bool,
        survives: impl Fn(&Link, u64, bool) -> bool,
    ) -> NameFates {
        let mut kept_before: OrderedMap<(FileId, &OsStr), u64> = OrderedMap::new();
        let mut lost = Touched::default();
        let mut is_kept = Vec::with_capacity(self.changes.len());
        for (change, position) in self.changes.iter().zip(&self.positions) {
            let home = change.home();
            let earlier = kept_before.entry(home.place()).or_default();
            let survives = !lost.undo(change) && survives(home, *earlier, is_flushing(home.dir, *position));
            if survives {
                *earlier += 1;
            } else {
                lost.add(change);
            }
            is_kept.push(survives);
        }
        let mut fates = NameFates::default();
        for (change, is_kept) in self.take_all().into_iter().zip(is_kept) {
            if is_kept { fates.kept.push(change) } else { fates.lost.push(change) }
        }
        fates
    }
}

/// The names and folders that a set of changes touches. It finds the changes that depend on the set in one pass: a folder
/// may have many thousands of pending changes, too many to compare each with each.
#[derive(Debug, Default)]
struct Touched<'a> {
    names: OrderedSet<(FileId, &'a OsStr)>,
    /// Folders in which names were changed.
    folders: OrderedSet<FileId>,
    /// Files and folders that were given a name.
    named: OrderedSet<FileId>,
    /// Files and folders that lost their name.
    dropped: OrderedSet<FileId>,
    names_folder: bool,
    moves_folder: bool,
}

impl<'a> Touched<'a> {
    fn add(&mut self, change: &'a NameChange) {
        self.names.extend(change.links.iter().map(Link::place));
        self.folders.extend(change.links.iter().map(|link| link.dir));
        self.named.extend(change.links.iter().filter_map(|link| link.after));
        self.dropped.extend(change.dropped());
        self.names_folder |= change.names_folder;
        self.moves_folder |= change.moves_folder();
    }

    /// Whether one of these changes cannot be durable before `earlier` is: both are of one name, this one removes a
    /// folder that `earlier` helped to empty, or it moves a folder and `earlier` named one.
    fn need(&self, earlier: &NameChange) -> bool {
        let mut links = earlier.links.iter();
        links.any(|link| self.names.contains(&link.place()) || self.dropped.contains(&link.dir))
            || self.moves_folder && earlier.names_folder
    }

    /// Whether `later` is undone when these changes are: it needs one of them, or is in a folder that has its name from
    /// one of them (a file that it moved then stays where it was).
    fn undo(&self, later: &NameChange) -> bool {
        let mut links = later.links.iter();
        links.any(|link| self.names.contains(&link.place()) || self.named.contains(&link.dir))
            || later.dropped().any(|folder| self.folders.contains(&folder))
            || self.names_folder && later.moves_folder()
    }
}

/// A number for a name in a folder that has the number `dir`; the root has 0. It depends on the path alone,
/// so that an edit of a timeline leaves the fates of other files where they were.
pub(super) fn name_key(dir: u64, name: &OsStr) -> u64 {
    mix(dir, hash_bytes(0, name.as_encoded_bytes()))
}
