//! The times of the files in a checkout. A clone gives them new ones, so a timeline has those that its command has seen.
//!
//! Invariant: an edit never hides behind a recorded time. Such a time belongs to a path with its contents, and no source of a compiler
//! has one, since an edit that is taken back must cause a build, too.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim_process::copy_rules::TimeOf;
use sim_runtime::rng::{hash_bytes, hash_name};

const COMPILED: &str = "c cc cpp cxx h hh hpp s S rs go java kt scala ts tsx proto";
const BUILD_FILES: [&str; 6] =
    ["Makefile", "makefile", "GNUmakefile", "CMakeLists.txt", "build.ninja", "meson.build"];
/// Tools write and install there. So they do in hidden folders.
const GENERATED: [&str; 6] = ["node_modules", "site-packages", "__pycache__", "target", "build", "venv"];
const MOST_FILES: usize = 300;
const MOST_BYTES: u64 = 1 << 20;

/// The files that the runs of this process have looked up. They keep the time that they had then.
static SEEN: Mutex<BTreeMap<PathBuf, Duration>> = Mutex::new(BTreeMap::new());
/// The latest time of any file, in seconds.
static LATEST: AtomicU64 = AtomicU64::new(0);

/// Nanoseconds since 1970, by a hash of the path in the checkout and the contents.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct FileTimes(BTreeMap<u32, u64>);

impl FileTimes {
    /// Those that runs have seen below `root`. With too many, those nearest to it. The command runs in `folder`.
    pub(super) fn seen(root: &Path, folder: &Path) -> Self {
        // A rule there can depend on any file.
        if [root, folder].iter().any(|folder| BUILD_FILES.iter().any(|name| folder.join(name).exists())) {
            return Self::default();
        }

        let seen = SEEN.lock().unwrap_or_else(PoisonError::into_inner);
        let mut files = Vec::from_iter(seen.iter().filter(|(path, _)| path.starts_with(root)));
        files.sort_by_key(|(path, _)| path.iter().count());

        let entry = |(path, time): (&PathBuf, &Duration)| Some((key(root, path)?, time.as_nanos() as u64));
        Self(files.into_iter().filter_map(entry).take(MOST_FILES).collect())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The times for the runs of a checkout at `root`.
    pub(super) fn for_runs(&self, root: &Path) -> TimeOf {
        let recorded = self.0.clone();
        let root = root.to_owned();
        let known = Mutex::new(BTreeMap::<PathBuf, Duration>::new());

        Box::new(move |path, real| {
            if !is_recorded(&root, path) {
                // Other programs keep changing folders, such as those in a home folder.
                if path.extension().is_some() {
                    LATEST.fetch_max(real.as_secs(), Ordering::Relaxed);
                }
                return real;
            }

            let find = || {
                LATEST.fetch_max(real.as_secs(), Ordering::Relaxed);
                let time = (!recorded.is_empty()).then(|| recorded.get(&key(&root, path)?)).flatten();
                let first = || {
                    *SEEN
                        .lock()
                        .unwrap_or_else(PoisonError::into_inner)
                        .entry(path.to_owned())
                        .or_insert(real)
                };
                time.map_or_else(first, |ns| Duration::from_nanos(*ns))
            };
            *known.lock().unwrap_or_else(PoisonError::into_inner).entry(path.to_owned()).or_insert_with(find)
        })
    }
}

/// No source that a run has looked up is newer.
pub(super) fn latest() -> Duration {
    Duration::from_secs(LATEST.load(Ordering::Relaxed) + 1)
}

fn is_recorded(root: &Path, path: &Path) -> bool {
    let is_generated = |name: &std::ffi::OsStr| {
        name.as_encoded_bytes().starts_with(b".") || GENERATED.iter().any(|folder| name == *folder)
    };
    let is_compiled = path.extension().is_some_and(|end| COMPILED.split(' ').any(|known| end == known));
    path.strip_prefix(root).is_ok_and(|within| !within.iter().any(is_generated)) && !is_compiled
}

/// `None` for a folder, a link, a large file, and a program.
fn key(root: &Path, path: &Path) -> Option<u32> {
    let name = hash_name(path.strip_prefix(root).ok()?.to_str()?);
    let real = path.symlink_metadata().ok()?;
    let bytes = (real.is_file() && real.len() <= MOST_BYTES).then(|| fs::read(path).ok())??;
    (!bytes.starts_with(b"\x7fELF")).then(|| hash_bytes(name, &bytes) as u32)
}
