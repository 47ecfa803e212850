//! The inode numbers that programs see. As on ext4, a new file gets the lowest number of a removed one.
//!
//! A [`FileId`] is never used again, so the number of an inode is its id unless it has taken another.
//!
//! Invariant: no two inodes that programs can reach have the same number.

use sim_ordered::{OrderedMap, OrderedSet};

use super::{Inode, Medium, exists};
use crate::fs::disk::Disk;
use crate::fs::names::FileId;

#[derive(Clone, Debug, Default)]
pub(super) struct Numbers {
    taken: OrderedMap<FileId, u64>,
    /// With the removed inodes that have them. A number is free once nothing holds its inode.
    released: OrderedMap<u64, FileId>,
}

impl Disk {
    /// A power loss can bring back a removed file and keep the one that has taken its number. The newer one then shows its id.
    pub(in crate::fs) fn separate_numbers(&mut self) {
        let (old, mut used) = (std::mem::take(&mut self.extras.numbers).taken, OrderedSet::new());
        for (&id, &number) in &old {
            if exists(self, id) && !exists(self, FileId(number)) && used.insert(number) {
                self.extras.numbers.taken.insert(id, number);
            }
        }
    }
}

impl Inode {
    /// Its `st_ino`.
    pub fn number(&self) -> u64 {
        self.or_default(|disk| disk.extras.numbers.taken.get(&self.id).copied()).unwrap_or(self.id.0)
    }

    /// Offers the number of an inode that has lost its last name to new ones. As tmpfs, memory does not reuse numbers.
    pub fn release_number(&self) {
        if self.medium == Medium::Disk && self.is_removed() {
            let number = self.number();
            self.or_default(|disk| disk.extras.numbers.released.insert(number, self.id));
        }
    }

    /// Gives a new inode the lowest free number, if there is one.
    pub fn reuse_number(&self) {
        self.or_default(|disk| {
            let is_gone = |id: FileId| !exists(disk, id) || !disk.inode(id).is_live();
            let number = *disk.extras.numbers.released.iter().find(|(_, id)| is_gone(**id))?.0;
            disk.extras.numbers.released.remove(&number);
            disk.extras.numbers.taken.insert(self.id, number)
        });
    }
}
