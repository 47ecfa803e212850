//! Copies of a whole disk, for twins, for restarts from an old disk, and for exports.

use std::path::PathBuf;

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::NodeId;

use super::attributes::Attributes;
use super::content::Content;
use super::disk::{Body, Disk, Folder, ROOT, Side};
use super::disks::Disks;
use super::inodes::InodeExtras;
use super::names::FileId;
use super::sparse::SparseBytes;
use super::volumes::DiskId;
use crate::conventions::join;

/// One side of a disk at one instant. A folder comes before its contents.
pub struct Backup {
    pub(super) entries: Vec<Entry>,
    /// Initial files that a node process must not receive again.
    pub(super) installed: OrderedSet<PathBuf>,
    /// The metadata of the root folder, if that has an origin or is a volume's.
    pub(super) root: Option<(Attributes, InodeExtras)>,
}

pub(super) struct Entry {
    pub(super) path: PathBuf,
    /// Hard links have the same id.
    pub(super) id: FileId,
    pub(super) attributes: Attributes,
    pub(super) extras: InodeExtras,
    /// `None` for a folder.
    pub(super) bytes: Option<SparseBytes>,
}

#[doc(hidden)]
impl Disks {
    /// The disk as programs see it.
    pub fn back_up(&self, node: NodeId) -> Backup {
        self.copy(node.into(), Side::Visible)
    }

    pub(super) fn copy(&self, at: DiskId, side: Side) -> Backup {
        let mut state = self.state();
        let disk = state.disk_at(at);
        let (mut entries, mut folders) = (Vec::new(), vec![(ROOT, PathBuf::from("/"))]);
        // Durable names of moved folders can form a cycle.
        let mut entered = OrderedSet::from([ROOT]);
        while let Some((folder, path)) = folders.pop() {
            for (name, &id) in disk.folder(folder).into_iter().flat_map(|folder| folder.names(side)) {
                let bytes = disk.content(id).map(|content| {
                    let mut bytes = SparseBytes::default();
                    bytes.copy_from(content.side(side));
                    bytes
                });
                if bytes.is_none() && entered.insert(id) {
                    folders.push((id, join(&path, name)));
                }
                entries.push(Entry {
                    path: join(&path, name),
                    id,
                    attributes: disk.inode(id).attributes,
                    // Restored folders have other ids.
                    extras: InodeExtras { found_at: None, ..disk.inode(id).extras.clone() },
                    bytes,
                });
            }
        }
        let root = disk.inode(ROOT);
        let root = (root.extras.inherited.is_some() || at.volume.is_some())
            .then(|| (root.attributes, root.extras.clone()));
        Backup { entries, installed: disk.extras.installed.clone(), root }
    }

    /// Replaces the disk of a node that has no power. Everything on it is durable.
    pub fn restore(&self, node: NodeId, backup: &Backup) {
        let mut state = self.state();
        let disk = state.disk(node);
        disk.empty();
        disk.fill(backup);
    }
}

impl Disk {
    /// Puts the files of `backup` on an empty disk, durably.
    pub(super) fn fill(&mut self, backup: &Backup) {
        self.extras.installed.clone_from(&backup.installed);
        if let Some(metadata) = &backup.root {
            let root = self.inode_mut(ROOT);
            (root.attributes, root.extras) = metadata.clone();
        }
        let mut restored = OrderedMap::new();
        for Entry { path, id, attributes, extras, bytes } in &backup.entries {
            let place = self.place(path).expect("its folder is restored");
            if let Some(file) = restored.get(id) {
                self.link_at(&place, *file);
                continue;
            }
            let body = bytes.as_ref().map_or(Body::Folder(Folder::default()), |bytes| {
                let mut content = Content::default();
                content.durable.copy_from(bytes);
                content.reread();
                Body::File(content)
            });
            let file = self.create_at(&place, body);
            self.inode_mut(file).attributes = *attributes;
            self.inode_mut(file).extras = extras.clone();
            self.count_unseen_links(file);
            restored.insert(*id, file);
        }
        self.commit_now();
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use sim_runtime::{Options, World};

    use super::*;

    #[test]
    fn a_copy_keeps_symbolic_links_and_the_list_of_initial_files() {
        let world = World::new(1, Options::default());
        let (disks, link) = (world.handle().device::<Disks>(), Path::new("/link"));
        {
            let mut state = disks.state();
            let disk = state.disk(NodeId(1));
            let id = disk.create_at(&disk.place(link).expect("a path"), Body::File(Content::default()));
            disk.inode_mut(id).extras.target = Some("target".into());
            disk.extras.installed.insert(link.into());
        }
        disks.restore(NodeId(2), &disks.back_up(NodeId(1)));
        let mut state = disks.state();
        let copy = state.disk(NodeId(2));
        assert_eq!(copy.inode(copy.find(link).expect("it is copied")).extras.target, Some("target".into()));
        assert!(copy.extras.installed.contains(link));
    }
}
