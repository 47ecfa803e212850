//! Names in folders. The caller has checked that a change is valid for the kinds of the inodes.

use std::ffi::{OsStr, OsString};
use std::io;
use std::path::PathBuf;

use sim_runtime::device::DeviceApi;
use sim_runtime::rng::mix;

use super::space::ENTRY_BYTES;
use super::{Inode, Medium, SharedBytes, exists};
use crate::fs::config::LISTING;
use crate::fs::disk::{Body, Disk, Place, ROOT, checked};
use crate::fs::errors;
use crate::fs::names::{FileId, name_key};
use crate::moments::MomentKind;

fn note_found(disk: &mut Disk, id: FileId, dir: FileId, name: &OsStr) {
    let found_at = &mut disk.inode_mut(id).extras.found_at;
    if found_at.as_ref().is_none_or(|(old_dir, old_name)| *old_dir != dir || old_name != name) {
        *found_at = Some((dir, name.to_owned()));
    }
}

impl Inode {
    /// The entry `name` of this folder.
    pub fn child(&self, name: &OsStr) -> Option<Self> {
        self.reveal(name);
        self.or_default(|disk| {
            let id = *disk.folder(self.id)?.visible.get(name)?;
            note_found(disk, id, self.id, name);
            Some(self.hold(disk, id))
        })
    }

    /// The path from the node's root under which it was last found, with the renames since. The name may have been removed.
    pub fn path(&self) -> Option<PathBuf> {
        let mut path = self.mount.as_ref().map_or(Some(PathBuf::new()), |mount| mount.point.path())?;
        self.or_default(|disk| {
            let (mut names, mut id) = (Vec::new(), self.id);
            while id != self.top() {
                let (dir, name) =
                    disk.inode(id).extras.found_at.as_ref().filter(|(dir, _)| exists(disk, *dir))?;
                names.push(name);
                id = *dir;
            }
            path.extend(names.into_iter().rev());
            Some(path)
        })
    }

    /// Whether it has no name.
    pub fn is_removed(&self) -> bool {
        self.id != ROOT && self.or_default(|disk| disk.links(self.id)) == 0
    }

    /// Whether it outlives this handle.
    pub fn has_other_users(&self) -> bool {
        !self.is_removed() || self.or_default(|disk| disk.inode(self.id).held) > 1
    }

    /// Its `st_nlink`. That of a folder counts `.`, and the `..` of each folder in it. A folder with an origin has 1, as
    /// in overlayfs.
    pub fn links(&self) -> u32 {
        self.or_default(|disk| match disk.folder(self.id) {
            Some(_) if disk.inode(self.id).extras.inherited.is_some() => {
                disk.links(self.id).max((self.id == ROOT).into())
            }
            Some(folder) if self.id == ROOT || disk.links(self.id) > 0 => {
                2 + folder.visible.values().filter(|id| disk.folder(**id).is_some()).count() as u32
            }
            _ => disk.links(self.id),
        })
    }

    /// Whether it is a folder with entries.
    pub fn has_entries(&self) -> bool {
        self.reveal_all();
        self.or_default(|disk| disk.folder(self.id).is_some_and(|folder| !folder.visible.is_empty()))
    }

    /// The entries of this folder, in the order of [`read_dir`](crate::fs::read_dir).
    pub fn entries(&self) -> Vec<(OsString, Self)> {
        self.reveal_all();
        let mut entries: Vec<_> = self.or_default(|disk| {
            let names = disk.folder(self.id).map(|folder| folder.visible.clone()).unwrap_or_default();
            names.into_iter().map(|(name, id)| (name, self.hold(disk, id))).collect()
        });
        let key = self.process.world.condition_key(LISTING, self.process.owner.node.0.into()).base();
        entries.sort_by_cached_key(|(name, _)| name_key(key, name));
        entries
    }

    fn place(&self, name: &OsStr) -> io::Result<Place> {
        let path = self.path().filter(|_| !self.is_removed()).ok_or_else(errors::not_found)?;
        let key = name_key(path.iter().fold(0, name_key), checked(name)?);
        self.reveal(name);
        self.with(|disk| {
            let id = disk.folder(self.id).ok_or_else(errors::not_a_folder)?.visible.get(name).copied();
            Ok(Place { dir: self.id, name: name.to_owned(), id, key, is_folder: false })
        })
    }

    fn free_place(&self, name: &OsStr) -> io::Result<Place> {
        self.charge(ENTRY_BYTES)?;
        Some(self.place(name)?).filter(|place| place.id.is_none()).ok_or_else(errors::exists)
    }

    fn taken_place(&self, name: &OsStr) -> io::Result<Place> {
        self.or_default(|disk| disk.spend(ENTRY_BYTES));
        Some(self.place(name)?).filter(|place| place.id.is_some()).ok_or_else(errors::not_found)
    }

    /// Completes a change after which `place` names `id`.
    fn changed(&self, place: &Place, id: Option<FileId>) {
        if let Some(id) = id {
            self.or_default(|disk| note_found(disk, id, place.dir, &place.name));
        }
        match self.medium {
            Medium::Disk => self.process.note_name(place, id),
            Medium::Memory => self.or_default(|disk| {
                disk.commit_now();
                disk.free_orphans();
            }),
        }
    }

    /// Reports a call that has changed names.
    fn pass(&self, kind: MomentKind, place: &Place) {
        if self.medium == Medium::Disk {
            self.process.pass_name(kind, place);
        }
    }

    fn create_at(&self, place: &Place, is_folder: bool) -> io::Result<Self> {
        let body = if is_folder { Body::Folder(Default::default()) } else { Body::File(Default::default()) };
        self.with(|disk| {
            let id = disk.create_at(place, body);
            Ok(self.hold(disk, id))
        })
    }

    /// Creates an empty file or folder in this folder.
    pub fn create(&self, name: &OsStr, is_folder: bool) -> io::Result<Self> {
        self.check_faults()?;
        let place = self.free_place(name)?;
        let created = self.create_at(&place, is_folder)?;
        self.changed(&place, Some(created.id));
        self.pass(MomentKind::Create, &place);
        Ok(created)
    }

    /// Creates a file with `bytes`, or a folder without. It is durable at once, no fault hits it, and no record is written.
    pub fn install(&self, name: &OsStr, bytes: Option<&[u8]>) -> io::Result<Self> {
        self.charge(bytes.map_or(0, |bytes| bytes.len() as u64))?;
        let created = self.install_empty(name, bytes.is_none())?;
        if let Some(bytes) = bytes {
            self.or_default(|disk| {
                let content = disk.content_mut(created.id);
                content.visible_mut().write(0, bytes);
                content.durable.write(0, bytes);
            });
        }
        Ok(created)
    }

    /// As [`Inode::install`]. Only the pages that are written later take memory, and count against the limit.
    pub fn install_shared(&self, name: &OsStr, bytes: &SharedBytes) -> io::Result<Self> {
        let created = self.install_empty(name, false)?;
        self.or_default(|disk| *disk.content_mut(created.id) = bytes.clone().into());
        Ok(created)
    }

    fn install_empty(&self, name: &OsStr, is_folder: bool) -> io::Result<Self> {
        let place = self.free_place(name)?;
        let created = self.create_at(&place, is_folder)?;
        self.or_default(|disk| {
            note_found(disk, created.id, self.id, name);
            disk.pending.take_latest().into_iter().for_each(|change| disk.make_durable(change));
            disk.inode_mut(created.id).syncs = Default::default();
        });
        if self.medium == Medium::Disk {
            self.process.note_initial(&place, created.id);
        }
        Ok(created)
    }

    /// Removes a name with everything below it, under the rules of [`Inode::install`].
    pub fn uninstall(&self, name: &OsStr) -> io::Result<()> {
        let place = self.taken_place(name)?;
        self.or_default(|disk| {
            disk.remove_at(&place);
            disk.pending.take_latest().into_iter().for_each(|change| disk.make_durable(change));
        });
        Ok(())
    }

    /// Creates a file without a name in the file system of this folder.
    pub fn create_unnamed(&self) -> io::Result<Self> {
        self.check_faults()?;
        self.charge(ENTRY_BYTES)?;
        self.with(|disk| {
            let id = disk.create_unnamed(mix(disk.inode(self.id).key, disk.inodes.len() as u64));
            Ok(self.hold(disk, id))
        })
    }

    /// Gives `file` a further name in this folder.
    pub fn link(&self, name: &OsStr, file: &Self) -> io::Result<()> {
        self.check_faults()?;
        let place = self.free_place(name)?;
        self.or_default(|disk| disk.link_at(&place, file.id));
        self.changed(&place, Some(file.id));
        self.pass(MomentKind::Create, &place);
        Ok(())
    }

    /// Removes a name from this folder.
    pub fn remove(&self, name: &OsStr) -> io::Result<()> {
        self.check_faults()?;
        let place = self.taken_place(name)?;
        self.or_default(|disk| disk.remove_at(&place));
        self.changed(&place, None);
        self.pass(MomentKind::Remove, &place);
        Ok(())
    }

    /// Moves an entry of this folder to `folder`, over the entry that has the name there.
    pub fn rename(&self, name: &OsStr, folder: &Self, new_name: &OsStr) -> io::Result<()> {
        self.check_faults()?;
        let (source, target) = (self.taken_place(name)?, folder.place(new_name)?);
        self.or_default(|disk| disk.rename_to(&source, &target));
        self.changed(&source, None);
        self.changed(&target, source.id);
        self.pass(MomentKind::Rename, &target);
        Ok(())
    }

    /// Swaps an entry of this folder with one of `folder`.
    pub fn exchange(&self, name: &OsStr, folder: &Self, other_name: &OsStr) -> io::Result<()> {
        self.check_faults()?;
        let (one, other) = (self.taken_place(name)?, folder.taken_place(other_name)?);
        self.or_default(|disk| disk.exchange(&one, &other));
        self.changed(&one, other.id);
        self.changed(&other, one.id);
        self.pass(MomentKind::Rename, &other);
        Ok(())
    }
}
