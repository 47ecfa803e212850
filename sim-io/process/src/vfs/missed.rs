//! Copies a real file into the node of a test's body when the body looks for it, so that the body never needs the real one.
//!
//! The first name of the path that the node lacks becomes a working copy. So a folder comes with all its entries, at no cost.
//!
//! Invariant: a path is copied at most once, so a file that the body has removed does not come back.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use sim_guard::unwatched;

use super::{LastLink, Place, Source, Vfs};
use crate::copy_rules::CopyRules;
use crate::machine::hidden_files::is_optional;
use crate::native::grants::normal;
use crate::objects::fs::{Location, MissedFiles, copied_from, is_for_debuggers, real_origin};

/// The node has its own, and the real ones lead to other processes and to hardware.
const GENERATED_FOLDERS: [&str; 3] = ["/dev", "/proc", "/sys"];

impl MissedFiles {
    /// A lookup has ended at `place`.
    pub(super) fn note_use(&self, request: &Request, place: &Place) {
        let Some(found) = place.entry.as_ref().or(request.may_create.then_some(&place.folder)) else {
            return;
        };
        let roots = self.roots.borrow();
        let Some(root) = roots.iter().find(|root| found.path.starts_with(root)) else { return };

        // Any other entry is one that the body has created in a copied folder.
        if found.path == *root || found.stored().is_some_and(|inode| copied_from(inode).is_some()) {
            self.used.borrow_mut().insert(found.path.clone());
        }
    }
}

/// A lookup that may copy a real file.
pub(super) struct Request {
    path: PathBuf,
    may_create: bool,
}

impl Request {
    pub(super) fn new(start: &Location, path: &Path, last: LastLink) -> Self {
        Self { path: start.path.join(path), may_create: matches!(last, LastLink::Create | LastLink::Name) }
    }

    /// A search through many folders must not copy each of them.
    fn succeeds_on_real_machine(&self) -> bool {
        let has_folder = || self.path.parent().is_some_and(Path::is_dir);
        unwatched(|| self.path.symlink_metadata().is_ok() || self.may_create && has_folder())
    }
}

impl Vfs<'_> {
    /// `folder` has no entry `name`. Returns the copy of the real one, if `request` needs it.
    pub(super) fn copy_missed(self, request: &Request, folder: &Location, name: &OsStr) -> Option<Location> {
        let files = &self.machine.files;
        let path = folder.path.join(name);
        let is_generated = GENERATED_FOLDERS.iter().any(|generated| path.starts_with(generated));
        if is_generated || files.is_in_working_copy(&path) || folder.is_removed() {
            return None;
        }

        let real = unwatched(|| path.symlink_metadata()).ok()?;
        let is_needless = is_optional(&normal(&request.path)) || is_for_debuggers(&request.path);
        if is_needless || !request.succeeds_on_real_machine() {
            return None;
        }
        // Sockets, pipes and files that the user may not read have no origin.
        let rules = Arc::new(CopyRules::plain());
        real_origin(path.clone(), &rules)?;

        // The installation looks the path up too.
        files.missed.are_copied.set(false);
        let root = Vfs::as_root(self.machine);
        let copied = if real.is_dir() {
            root.install_source(&path, &Source::WorkingCopy(path.clone(), rules))
        } else {
            let copied = root.install_copy(&path, &path, LastLink::Keep);
            copied.inspect(|()| files.working_copies.borrow_mut().push(path.clone()))
        };
        files.missed.are_copied.set(true);

        copied.ok()?;
        files.missed.roots.borrow_mut().push(path);
        self.child(&self.refresh(folder.clone()), name)
    }
}
