//! Bytes that any number of files, disks and runs start with. They are held once, in a real file or in memory.
//!
//! Invariant: they never change. A real file is open only during a read, so their number is not limited by descriptors.
//! Not here: the writes to a file that began with them (`head.rs`).

use std::fs::File;
use std::io::{Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use sim_guard::unwatched;

/// Immutable contents of a file. A clone copies no bytes.
#[derive(Clone, Debug)]
pub struct SharedBytes(Arc<Source>);

#[derive(Debug)]
enum Source {
    Memory(Vec<u8>),
    File { path: PathBuf, len: u64 },
}

impl SharedBytes {
    /// Bytes in memory.
    pub fn of(bytes: Vec<u8>) -> Self {
        Self(Arc::new(Source::Memory(bytes)))
    }

    /// The real file at `path`, which has `len` bytes. It is not opened yet. A read panics if the file is gone or shorter.
    pub fn of_file(path: PathBuf, len: u64) -> Self {
        Self(Arc::new(Source::File { path, len }))
    }

    /// The real file that consists of these bytes.
    pub fn path(&self) -> Option<&Path> {
        match &*self.0 {
            Source::Memory(_) => None,
            Source::File { path, .. } => Some(path),
        }
    }

    /// The number of bytes.
    pub fn len(&self) -> u64 {
        match &*self.0 {
            Source::Memory(bytes) => bytes.len() as u64,
            Source::File { len, .. } => *len,
        }
    }

    /// Whether there is none.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// A copy of them.
    pub fn to_vec(&self) -> Vec<u8> {
        let mut all = vec![0; self.len() as usize];
        self.read(0, &mut all);
        all
    }

    /// Fills `into`, which must end within the bytes.
    #[expect(clippy::disallowed_methods, reason = "the file is a real one")]
    pub(super) fn read(&self, offset: u64, into: &mut [u8]) {
        match &*self.0 {
            _ if into.is_empty() => {}
            Source::Memory(bytes) => into.copy_from_slice(&bytes[offset as usize..][..into.len()]),
            Source::File { path, .. } => {
                let read = unwatched(|| {
                    let mut file = File::open(path)?;
                    file.seek(SeekFrom::Start(offset))?;
                    file.read_exact(into)
                });
                // An I/O error in the node would be blamed on its program.
                read.unwrap_or_else(|error| {
                    panic!("cannot read {}, which must not change during a run: {error}", path.display())
                });
            }
        }
    }
}
