//! Finds the real files that runs open.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};

use sim_process::consulted::{self, Aspect};

/// Calls `run`, and returns the files that its runs open. Those of a folder that they only list are not among them.
pub fn opened_by(run: &mut dyn FnMut()) -> BTreeSet<PathBuf> {
    let all = Arc::new(Mutex::new(BTreeSet::new()));
    let noted = all.clone();
    let note = move |path: &Path, aspect| {
        if aspect == Aspect::Contents {
            noted.lock().unwrap_or_else(PoisonError::into_inner).extend(std::path::absolute(path));
        }
    };
    consulted::listen(Arc::new(note), run);
    std::mem::take(&mut all.lock().unwrap_or_else(PoisonError::into_inner))
}
