//! The binaries that were read before. A campaign meets the same crash many times.

use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::SystemTime;

use sim_process::inspect::ProcessView;

use super::Binary;
use super::elf::Elf;

const KEPT: usize = 32;

/// A build id, because each run has its own copy of a program on a simulated disk.
#[derive(Clone, PartialEq, Eq)]
pub(crate) enum Identity {
    Build(Vec<u8>),
    File(PathBuf, Option<SystemTime>),
}

/// With the length, since `strip` keeps the build id, and with the separate debug file.
pub(crate) type Key = (Identity, u64, Option<PathBuf>);

pub(crate) struct Cache(Vec<(Key, Binary)>);

/// The caller must not stop a thread while it has the cache: that can wait for another run, which may wait for the cache.
pub(crate) fn lock() -> MutexGuard<'static, Cache> {
    static CACHE: Mutex<Cache> = Mutex::new(Cache(Vec::new()));
    CACHE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Of the file `real`, which `process` has mapped.
pub(crate) fn key(process: &ProcessView, real: &Path) -> Option<Key> {
    let elf = Elf::open(real)?;
    let identity = match elf.section(".note.gnu.build-id").or_else(|| elf.section(".note.go.buildid")) {
        Some(id) => Identity::Build(id),
        None => Identity::File(real.to_owned(), real.metadata().and_then(|it| it.modified()).ok()),
    };
    let debug = elf.debug_path().map(|path| process.file_of_image(&path).unwrap_or_else(|| path.into()));
    Some((identity, elf.len, debug.filter(|path| path.is_file())))
}

impl Cache {
    /// The binary in the file `real`.
    pub(crate) fn get(&mut self, key: &Key, real: &Path) -> Option<&Binary> {
        let entry = match self.0.iter().position(|(known, _)| known == key) {
            Some(at) => self.0.remove(at),
            None => {
                let binary = Binary::new(&Elf::open(real)?, key.2.as_deref().and_then(Elf::open).as_ref());
                (key.clone(), binary)
            }
        };
        self.0.truncate(KEPT - 1);
        self.0.insert(0, entry);
        Some(&self.0[0].1)
    }
}
