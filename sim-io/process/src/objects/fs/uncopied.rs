//! A folder within a working copy that is shown as a readable one, and not copied.

use std::path::{Path, PathBuf};

#[derive(Clone, Debug)]
pub(crate) struct Uncopied {
    folder: PathBuf,
    /// Folders within it that are copied, as are those that lead to them.
    exceptions: Vec<PathBuf>,
}

impl Uncopied {
    pub(crate) fn new(folder: PathBuf, copied: &[PathBuf]) -> Self {
        let exceptions = copied.iter().filter(|it| it.starts_with(&folder)).cloned().collect();
        Self { folder, exceptions }
    }

    pub(crate) fn has(&self, path: &Path) -> bool {
        path.starts_with(&self.folder)
            && !self.exceptions.iter().any(|copied| copied.starts_with(path) || path.starts_with(copied))
    }

    /// The folder and its exceptions.
    pub(crate) fn folders(&self) -> impl Iterator<Item = &PathBuf> {
        [&self.folder].into_iter().chain(&self.exceptions)
    }
}
