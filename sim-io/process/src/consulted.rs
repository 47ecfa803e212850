//! Reports the real paths that runs depend on, so that a caller can keep the result of a run until one of them changes.
//!
//! Invariant: a path is reported before the simulator looks at it, also if nothing is there.
#![cfg_attr(not(supported), allow(dead_code, reason = "no node runs here"))]

use std::path::Path;
use std::sync::{Arc, PoisonError, RwLock};

use sim_guard::unwatched;

/// What a run learns of a real path.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Aspect {
    /// Whether it exists, its type and mode, and the bytes of a file or the target of a link.
    Entry,
    /// The names in a folder.
    Names,
    /// The bytes of a file that a program opens or executes. Its `Entry` was reported before.
    Contents,
    /// The names in a folder that is copied to a simulated disk, where no later search for a name is reported.
    CopiedNames,
}

/// Hears of a path, perhaps many times.
pub type Listener = Arc<dyn Fn(&Path, Aspect) + Send + Sync>;

static LISTENERS: RwLock<Vec<Listener>> = RwLock::new(Vec::new());

struct Listening(Listener);

impl Drop for Listening {
    fn drop(&mut self) {
        let mut listeners = LISTENERS.write().unwrap_or_else(PoisonError::into_inner);
        listeners.retain(|listener| !Arc::ptr_eq(listener, &self.0));
    }
}

/// Calls `run`. Meanwhile, `listener` hears of the paths of all runs in this process: a run has a thread of its own.
pub fn listen<T>(listener: Listener, run: impl FnOnce() -> T) -> T {
    LISTENERS.write().unwrap_or_else(PoisonError::into_inner).push(listener.clone());
    let _listening = Listening(listener);
    run()
}

/// Reports a path. A caller that has kept the result of a run reports its paths again.
pub fn note(path: &Path, aspect: Aspect) {
    unwatched(|| {
        LISTENERS
            .read()
            .unwrap_or_else(PoisonError::into_inner)
            .iter()
            .for_each(|listener| listener(path, aspect));
    });
}

pub(crate) fn has_listener() -> bool {
    !LISTENERS.read().unwrap_or_else(PoisonError::into_inner).is_empty()
}
