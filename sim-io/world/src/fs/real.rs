//! The files of a program that runs for real: those of the operating system.
//!
//! As in the simulation, only syncs wait. They run on tokio's threads for blocking calls. Every other call is made at once on
//! the program's thread. On another thread, a write could land after its future was dropped, or behind a later write, and no
//! simulation would have tested that.
//!
//! Invariant: a sync goes on when nobody waits for it.

use std::fs::{self, File};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::os::fd::AsRawFd;
use std::os::unix::fs::{FileExt, MetadataExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use super::attributes::Attributes;
use super::errors;
use super::folders::{DirEntry, Metadata};
use super::names::FileId;

/// An open file or folder.
#[derive(Debug)]
pub(super) struct Open {
    /// Shared with syncs in flight.
    file: Arc<File>,
    id: FileId,
    is_folder: bool,
}

impl Open {
    pub(super) fn new(file: File) -> io::Result<Self> {
        let Metadata { id, folder, .. } = metadata(file.metadata()?);
        Ok(Self { file: Arc::new(file), id, is_folder: folder })
    }

    pub(super) fn id(&self) -> FileId {
        self.id
    }

    pub(super) fn metadata(&self) -> io::Result<Metadata> {
        self.file.metadata().map(metadata)
    }

    pub(super) fn len(&self) -> io::Result<u64> {
        Ok(self.metadata()?.len)
    }

    pub(super) fn set_len(&self, len: u64) -> io::Result<()> {
        self.file.set_len(len)
    }

    /// All bytes from the cursor on.
    pub(super) fn read_all(&self) -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        (&*self.file).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    pub(super) fn read(&self, into: &mut [u8]) -> io::Result<usize> {
        (&*self.file).read(into)
    }

    pub(super) fn write(&self, bytes: &[u8]) -> io::Result<usize> {
        (&*self.file).write(bytes)
    }

    pub(super) fn seek(&self, to: SeekFrom) -> io::Result<u64> {
        (&*self.file).seek(to)
    }

    pub(super) fn read_at(&self, into: &mut [u8], offset: u64) -> io::Result<usize> {
        self.file.read_at(into, offset)
    }

    pub(super) fn read_exact_at(&self, into: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_exact_at(into, offset)
    }

    pub(super) fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<usize> {
        self.file.write_at(bytes, offset)
    }

    pub(super) fn write_all_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.file.write_all_at(bytes, offset)
    }

    pub(super) fn append(&self, bytes: &[u8]) -> io::Result<u64> {
        let end = self.len()?;
        self.write_all_at(bytes, end).map(|()| end)
    }

    /// Starts `fsync`, or `fdatasync` if not `all` of a file is wanted.
    pub(super) fn sync(&self, all: bool) -> impl Future<Output = io::Result<()>> + use<> {
        let (file, all) = (self.file.clone(), all || self.is_folder);
        let sync = tokio::task::spawn_blocking(move || if all { file.sync_all() } else { file.sync_data() });
        async { sync.await? }
    }

    pub(super) fn read_dir(&self) -> io::Result<Vec<DirEntry>> {
        read_dir(&self.link()?, Path::new(""))
    }

    pub(super) fn path(&self) -> io::Result<PathBuf> {
        let path = fs::read_link(self.link()?)?;
        if self.metadata()?.links == 0 { Err(errors::not_found()) } else { Ok(path) }
    }

    /// A symbolic link to the file, wherever it is now.
    fn link(&self) -> io::Result<PathBuf> {
        if !cfg!(target_os = "linux") {
            return Err(io::Error::new(ErrorKind::Unsupported, "only Linux finds the path of an open file"));
        }
        Ok(format!("/proc/self/fd/{}", self.file.as_raw_fd()).into())
    }
}

/// Starts a sync of a folder.
pub(super) fn sync_dir(path: &Path) -> io::Result<impl Future<Output = io::Result<()>> + use<>> {
    let folder = File::options().read(true).custom_flags(libc::O_DIRECTORY).open(path)?;
    Ok(Open::new(folder)?.sync(true))
}

/// The entries of `folder`, with paths below `named`. Symbolic links are not followed.
pub(super) fn read_dir(folder: &Path, named: &Path) -> io::Result<Vec<DirEntry>> {
    let mut entries = Vec::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        match entry.metadata() {
            Ok(found) => {
                entries.push(DirEntry { path: named.join(entry.file_name()), metadata: metadata(found) })
            }
            // Another process has removed it meanwhile.
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(entries)
}

pub(super) fn metadata(found: fs::Metadata) -> Metadata {
    let since_epoch = |time: io::Result<SystemTime>| {
        time.ok().and_then(|time| time.duration_since(SystemTime::UNIX_EPOCH).ok()).unwrap_or(Duration::ZERO)
    };
    Metadata {
        id: FileId(found.ino()),
        len: if found.is_dir() { 0 } else { found.len() },
        folder: found.is_dir(),
        links: u32::try_from(found.nlink()).unwrap_or(u32::MAX),
        attributes: Attributes {
            mode: found.mode() & 0o7777,
            created: since_epoch(found.created()),
            accessed: since_epoch(found.accessed()),
            modified: since_epoch(found.modified()),
        },
    }
}
