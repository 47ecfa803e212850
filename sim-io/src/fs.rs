//! Files and folders, and what a crash leaves of them.
//!
//! The functions and [`File`] resemble those of `std::fs`, but are `async`. Each node has a disk of its own, which [`DiskConfig`]
//! describes. An invariant reads the disks through the device [`Disks`].
//!
//! A write is visible at once and durable only after a sync that began after it; a sync takes
//! virtual time, and a power loss in that window flushes part of it. A power loss leaves of each unsynced
//! 512-byte sector the old bytes, the new ones, a version in between, or new bytes up to a point and older ones
//! after; of the length, one that the file had since its last sync, or the end of a page in between. Durable bytes that no unsynced change
//! covers are never touched. Names are durable only after [`sync_dir`] of their folder; a rename over another
//! file leaves the old or the new, never none. A kill loses nothing.
//!
//! Errors have the kinds and the numbers ([`std::io::Error::raw_os_error`]) of the operating system. A write that does not
//! fit on the disk writes what fits and returns the short count; the next one fails with ENOSPC.
//!
//! On Windows, errors have the kinds and the texts of Linux, and no numbers. `\` separates names there as `/` does.

// For programs.
pub use sim_world::fs::{
    Attributes, DirEntry, File, FileId, Metadata, OpenOptions, create_dir, create_dir_all, exists, hard_link,
    limit_open_files, metadata, read, read_dir, read_to_string, remove_dir, remove_dir_all, remove_file,
    rename, sync_dir, sync_dir_all, write,
};

// For tests.
pub use sim_world::fs::{DiskConfig, Disks, FSYNC_IN_FLIGHT, Image, Side};
