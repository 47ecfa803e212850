//! Files and folders, and what a crash leaves of them.
//!
//! ```text
//!   program ──File, create_dir, rename ..──► Disks ──one a node──► Disk { names, contents }
//!                                              │ fsync: 2-6 ms        │
//!                                              └── power loss ────────┴──► old, new, shorn, zero; kept, lost
//! ```
//!
//! | module | what it owns |
//! |---|---|
//! | `folders` | functions on paths: folders, names, whole files |
//! | `options`, `file`, `cursor` | opening files, open files, the `futures::io` traits |
//! | `real` | the files of a program that runs for real |
//! | `inodes` | the disk by inode, for the kernel of node processes |
//! | `process` | the incarnation behind a call, and the future of a sync |
//! | `moments` | reports calls to a sweep |
//! | `disks` | the device: all disks, power losses, queries of oracles |
//! | `volumes` | disks that several nodes share |
//! | `syncs` | syncs in flight: how long they take, whether they fail |
//! | `disk` | one node's disk: folders, files, where a path leads |
//! | `content` | bytes of a file that are visible and not durable |
//! | `synced_pages` | pending writes that a sync of a range has made durable |
//! | `sparse`, `ranges` | the bytes of one version of a file, without its holes |
//! | `head`, `shared` | bytes that files of many disks and runs start with, and the pages written over them |
//! | `names` | names that are visible and not durable |
//! | `journal`, `writeback` | a file system like ext4: its transactions, and what changes of files add to them |
//! | `details` | paths, threads and losses, for stories |
//! | `undone` | the files in which a power loss has undone given words |
//! | `backup` | copies of a whole disk |
//! | `copy` | a disk with its unsynced changes, as a crash leaves it to another run |
//! | `export` | such a copy in a real folder |
//! | `initial` | such a copy as the start of other runs |
//! | `encoded` | the same, in a form that can be stored |
//! | `power`, `crash`, `ordered` | a power loss: of a disk, of a file's sectors, of its blocks on ext4 |
//! | `worst_case` | the results of a power loss that searches try on purpose |
//! | `trouble` | what a fault does to a disk for a while |
//! | `attributes` | permissions and times |
//! | `config`, `counters`, `errors` | what disks are like, what happened to them, what they answer |
//!
//! `sim_io::fs` describes the model.

mod folders;
mod options;
mod file;
mod cursor;
#[cfg(feature = "real")]
mod real;
pub mod inodes;
mod process;
mod moments;
mod disks;
mod volumes;
mod syncs;
mod disk;
mod content;
mod synced_pages;
mod sparse;
mod head;
mod shared;
mod ranges;
mod names;
mod journal;
mod writeback;
mod power;
mod crash;
mod ordered;
mod worst_case;
mod details;
mod undone;
mod backup;
mod copy;
mod export;
mod initial;
#[cfg(unix)]
mod encoded;
mod disk_fault;
mod attributes;
mod config;
pub mod counters;
mod errors;

pub use crate::descriptors::limit_open_files;
pub use attributes::Attributes;
pub use backup::Backup;
pub use config::DiskConfig;
pub use config::{CONDITIONS, FATE, FSYNC, NAME_FATE};
pub use copy::{ChangeId, DiskCopy, LostChange, LostKind};
pub use details::{ChangedFile, DiskDetails, Name, PowerLossDetails};
pub use disk::{Image, Side};
pub use disk_fault::DiskFault;
pub use disks::Disks;
#[cfg(unix)]
pub use encoded::EncodedDisk;
pub use export::DiskSnapshot;
pub use file::File;
pub use folders::{
    DirEntry, Metadata, create_dir, create_dir_all, exists, hard_link, metadata, read, read_dir,
    read_to_string, remove_dir, remove_dir_all, remove_file, rename, sync_dir, sync_dir_all, write,
};
pub use initial::InitialDisk;
pub use moments::{FileOperation, Follower, follow_files};
pub use names::FileId;
pub use options::OpenOptions;
pub use syncs::FSYNC_IN_FLIGHT;
pub use undone::{UndoneChange, UndoneKind};
pub use volumes::keeper;
pub use worst_case::WorstCase;
