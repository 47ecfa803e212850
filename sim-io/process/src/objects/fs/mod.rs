//! The files of one machine.
//!
//! | module | contents |
//! |---|---|
//! | `node` | a file, folder, link or device of any file system, and its status |
//! | `permission` | the owner of a file, and who may use it |
//! | `file` | the object that `open` returns |
//! | `stored` | changes of files on the disk and in `/dev/shm` |
//! | `page_cache` | the real memory of mapped files |
//! | `real` | readable files of the real machine |
//! | `image` | the files of an image |
//! | `working_copy` | a writable copy of a real folder |
//! | `uncopied` | a folder within such a copy that stays real |
//! | `mounts` | tmpfs and volumes, and the state that machines share for volumes |
//! | `locks` | `flock`, record locks and locks of open files |
//! | `inotify` | watches |
//!
//! Invariant: only syncs take virtual time.
//! Not here: paths (`vfs`), and the effects of a power loss (`sim_io::fs`).

mod node;
mod permission;
mod file;
mod stored;
mod page_cache;
mod real;
mod image;
mod working_copy;
mod uncopied;
mod mounts;
mod locks;
mod inotify;

use std::cell::{Cell, RefCell};
use std::path::PathBuf;
use std::rc::Rc;

pub(crate) use file::{Entry, File};
pub use image::{image_entry_of, origin_of};
pub(crate) use inotify::Inotify;
pub(crate) use locks::{Lock, LockOwner};
pub(crate) use mounts::{Mount, VolumeFiles};
pub(crate) use node::{BLOCK_BYTES, Device, FileSystem, Generated, Key, Location, Node, Status};
pub(crate) use page_cache::{Mapping, Mirror, copy_to, mappings_of};
pub(crate) use permission::{may_set_group_id, mode_grants, owner_for};
pub(crate) use real::is_for_debuggers;
use sim_ordered::OrderedSet;
use sim_runtime::{Handle, NodeId};
use sim_world::fs::inodes::{Inode, Medium};
pub(crate) use stored::{initialise, mark_changed, mark_modified, seals};
pub(crate) use uncopied::Uncopied;
pub(crate) use working_copy::{copied_from, real_origin};

use crate::engine::BuiltIn;
use crate::output::Sink;

/// The state that the processes of a machine share.
pub(crate) struct Files {
    pub(crate) node: NodeId,
    /// The root of the disk.
    pub(crate) disk: Inode,
    /// The root of the file system in memory. It has `dev/shm`, and a folder of System V segments.
    pub(crate) memory: Inode,
    pub(crate) real: real::RealFiles,
    image: image::ImageFiles,
    pub(crate) working_copies: RefCell<Vec<PathBuf>>,
    pub(crate) uncopied: RefCell<Option<Uncopied>>,
    pub(crate) missed: MissedFiles,
    pub(crate) cache: Rc<page_cache::PageCache>,
    pub(crate) mounts: mounts::Mounts,
    pub(crate) locks: locks::Locks,
    pub(crate) watches: inotify::Watches,
    /// See [`crate::Process::on_file_write`].
    pub(crate) sinks: RefCell<Vec<(PathBuf, Sink)>>,
    /// See [`crate::Activity`].
    pub(crate) read_bytes: Cell<u64>,
    /// See [`crate::Process::built_in`].
    pub(crate) built_in: Cell<Option<(&'static str, BuiltIn)>>,
}

/// The real files that a machine has copied when the body of a test looked for them.
#[derive(Default)]
pub(crate) struct MissedFiles {
    /// Only the node of a body gets any.
    pub(crate) are_copied: Cell<bool>,
    pub(crate) roots: RefCell<Vec<PathBuf>>,
    /// The paths at or below the roots that lookups have led to.
    pub(crate) used: RefCell<OrderedSet<PathBuf>>,
}

impl Default for Files {
    /// The files of the current node.
    fn default() -> Self {
        let (disk, cache) = (Inode::root(Medium::Disk), Rc::<page_cache::PageCache>::default());
        disk.set_cache(cache.clone());
        Self {
            node: Handle::current().owner().node,
            disk,
            memory: Inode::root(Medium::Memory),
            real: real::RealFiles::new(),
            image: image::ImageFiles::default(),
            working_copies: RefCell::default(),
            uncopied: RefCell::default(),
            missed: Default::default(),
            cache,
            mounts: mounts::Mounts::default(),
            locks: locks::Locks::default(),
            watches: inotify::Watches::default(),
            sinks: RefCell::default(),
            read_bytes: Cell::default(),
            built_in: Cell::default(),
        }
    }
}

impl Files {
    /// The folder of System V segments in `memory`.
    pub(crate) const SEGMENTS: &str = "segments";

    pub(crate) fn root(&self) -> Location {
        Location { node: Node::Stored(self.disk.clone()), path: "/".into() }
    }
}
