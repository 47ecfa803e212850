//! Shows another checkout at the path that a timeline has recorded. Programs hash, print and copy their paths, so a new one changes a run.
//!
//! Invariant: all other modules work with real paths. They are translated only on their way into a node, and back.

use std::fs;
use std::path::{Path, PathBuf};

use super::builds::Step;
use super::checkout::moved;
use super::recording::Recording;

/// The two paths of a checkout.
#[derive(Clone)]
pub(super) struct Alias {
    pub(super) real: PathBuf,
    pub(super) in_node: PathBuf,
}

impl Alias {
    /// Returns `None` in the recorded checkout, and if this one cannot work at the recorded path.
    pub(super) fn of(recording: &Recording) -> Option<Self> {
        let in_node = recording.first_checkout.clone()?;
        let real = recording.checkout().to_owned();

        let are_nested = real.starts_with(&in_node) || in_node.starts_with(&real);
        let existing = in_node.ancestors().find(|above| above.symlink_metadata().is_ok())?;
        let is_plain_folder = existing.is_dir() && existing.canonicalize().is_ok_and(|path| path == existing);
        let has_cmake_build = has_cmake_build(&real) || has_cmake_build(&recording.folder);

        (is_plain_folder && !are_nested && !has_cmake_build).then_some(Self { real, in_node })
    }

    /// `step` with the paths that the node has.
    pub(super) fn step_in_node(&self, step: &Step) -> Step {
        let mut step = step.clone();
        for text in step.words.iter_mut().chain(step.environment.values_mut()) {
            *text = moved(text, &self.real.to_string_lossy(), &self.in_node.to_string_lossy());
        }
        step.folder = rebased(&step.folder, &self.real, &self.in_node);
        step
    }

    /// The real path of a file of the node.
    pub(super) fn real_path(&self, path: &Path) -> PathBuf {
        rebased(path, &self.in_node, &self.real)
    }
}

fn rebased(path: &Path, old: &Path, new: &Path) -> PathBuf {
    // `join` would add a slash for an empty rest.
    path.strip_prefix(old).map_or_else(|_| path.to_owned(), |rest| new.iter().chain(rest).collect())
}

/// CMake refuses a build folder that has moved.
fn has_cmake_build(folder: &Path) -> bool {
    let children = fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    children.chain([folder.to_owned()]).any(|build| build.join("CMakeCache.txt").exists())
}
