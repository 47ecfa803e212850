//! The instructions of a program or library before which a thread can be held. Only x86-64 is decoded.
//!
//! | module | contents |
//! |---|---|
//! | `functions` | where functions are, from tables that a stripped file keeps |
//! | `packages` | whose code a function is |
//! | `sites` | the calls and accesses to memory in a function |
//! | `shared` | those among them that use what threads share |
//! | `hotspot` | sites in the interpreter of a JVM |
//! | `breakpoints` | breakpoints at those, in the memory of a process |

mod functions;
mod packages;
mod sites;
mod shared;
mod hotspot;
mod breakpoints;

use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::sync::{Arc, Mutex, OnceLock};

use sim_ordered::OrderedMap;
use sim_runtime::external::without_watchdog;

pub(crate) use breakpoints::{Breakpoints, CodeMemory, Trap};
pub(crate) use functions::{Code, Function};
pub(crate) use hotspot::{enters_compiled_method, interpreter_sites};
pub(crate) use packages::{Package, is_standard_library};
pub(crate) use sites::{Site, SiteKind};

/// Whether the instructions of this processor are decoded.
pub(crate) const IS_DECODED: bool = cfg!(target_arch = "x86_64");

/// Device, inode, size and time of the last change.
type Version = (u64, u64, u64, i64, i64);

/// A result for each file. That of a file with a name is computed once in the life of this process.
pub(super) struct ByFile<T>(Mutex<OrderedMap<Version, Arc<OnceLock<T>>>>);

impl<T: Clone + Default> ByFile<T> {
    pub(super) const fn new() -> Self {
        Self(Mutex::new(OrderedMap::new()))
    }

    pub(super) fn get(&self, file: &File, compute: impl FnOnce() -> T) -> T {
        sim_guard::unwatched(|| {
            let Ok(status) = file.metadata() else { return T::default() };
            let version = (status.dev(), status.ino(), status.size(), status.ctime(), status.ctime_nsec());
            let slot = if status.nlink() > 0 {
                self.0.lock().expect("nothing panics under this lock").entry(version).or_default().clone()
            } else {
                Arc::default()
            };
            if let Some(result) = slot.get() {
                return result.clone();
            }
            // In a debug build that can take seconds, which are not the program's. Other runs wait here for the first.
            without_watchdog(|| slot.get_or_init(compute).clone())
        })
    }
}

pub(crate) fn code_of(file: &File) -> Arc<Code> {
    static KNOWN: ByFile<Arc<Code>> = ByFile::new();
    if !IS_DECODED {
        return Arc::default();
    }
    KNOWN.get(file, || Code::read(file).unwrap_or_default().into())
}
