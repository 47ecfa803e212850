//! Follows a path and its links, as path_resolution(7) describes.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use sim_guard::unwatched;

use super::missed::Request;
use super::{Vfs, missing};
use crate::abi::{Errno, Result, require};
use crate::native::grants::MAX_LINKS;
use crate::objects::fs::{File, Generated, Location, Node, copied_from};

const MAX_NAME_BYTES: usize = 255;

/// The treatment of a symbolic link at the end of a path.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum LastLink {
    Follow,
    /// It is followed only if a slash comes after it.
    Keep,
    /// It is followed unless a slash comes after it, since no file can be created there.
    Create,
    /// It is never followed: the call is about the name.
    Name,
}

/// The last name of a path, taken or free.
pub(crate) struct Place {
    pub(crate) folder: Location,
    /// It can be `.` or `..`, and is empty for the root.
    pub(crate) name: OsString,
    pub(crate) has_slash: bool,
    pub(crate) entry: Option<Location>,
}

impl Place {
    pub(crate) fn has_plain_name(&self) -> bool {
        !matches!(self.name.as_bytes(), b"" | b"." | b"..")
    }

    pub(crate) fn existing(self) -> Result<Location> {
        let entry = self.entry.ok_or(Errno(libc::ENOENT))?;
        require(!self.has_slash || entry.is_folder(), libc::ENOTDIR).map(|()| entry)
    }
}

/// The state of one lookup.
struct Walk {
    links: usize,
    /// The folder that it must not leave.
    boundary: Option<Location>,
    /// Set in the node of a test's body.
    request: Option<Request>,
}

impl Vfs<'_> {
    /// Looks up `path`, which begins at `start` if it is relative.
    pub(crate) fn place(self, start: Location, path: &Path, last: LastLink) -> Result<Place> {
        let start = self.refresh(start);
        let boundary = self.restricts(libc::RESOLVE_BENEATH | libc::RESOLVE_IN_ROOT).then(|| start.clone());
        let missed = &self.machine.files.missed;
        let request = if missed.are_copied.get() { Some(Request::new(&start, path, last)) } else { None };

        let mut walk = Walk { links: 0, boundary, request };
        let place = self.walk(&mut walk, start, path, last)?;
        if let Some(request) = &walk.request {
            missed.note_use(request, &place);
        }
        Ok(place)
    }

    /// The bytes of a small file that the simulator itself reads.
    pub(crate) fn contents(self, path: &Path) -> Result<Vec<u8>> {
        const MAX_BYTES: u64 = 16 << 20;
        let file = self.place(self.machine.files.root(), path, LastLink::Follow)?.existing()?;
        require(file.kind() == libc::S_IFREG, libc::EINVAL)?;
        let len = file.size().min(MAX_BYTES) as usize;
        File::peek(&self.machine.files, file, len)
    }

    /// The root folder of the process, after a `chroot`.
    pub(crate) fn changed_root(self) -> Option<Location> {
        let root = self.machine.thread(self.thread).ok()?.process.root.borrow().clone();
        root.map(|root| self.refresh(root))
    }

    fn restricts(self, flags: u64) -> bool {
        self.restrictions & flags != 0
    }

    fn walk(self, walk: &mut Walk, mut folder: Location, path: &Path, last: LastLink) -> Result<Place> {
        let bytes = path.as_os_str().as_bytes();
        require(!bytes.is_empty(), libc::ENOENT)?;
        if bytes[0] == b'/' {
            require(!self.restricts(libc::RESOLVE_BENEATH), libc::EXDEV)?;
            folder = walk
                .boundary
                .clone()
                .or_else(|| self.changed_root())
                .unwrap_or_else(|| self.machine.files.root());
        }
        let mut names =
            bytes.split(|byte| *byte == b'/').filter(|name| !name.is_empty()).map(OsStr::from_bytes);
        let last_name = names.next_back().unwrap_or_default();
        for name in names {
            folder = self.step(walk, folder, name, Some(LastLink::Follow))?.existing()?;
        }
        let has_slash = bytes.ends_with(b"/");
        let onward = match (last, has_slash) {
            (LastLink::Follow, _) | (LastLink::Keep, true) => Some(LastLink::Follow),
            (LastLink::Create, false) => Some(LastLink::Create),
            (LastLink::Name, _) | (LastLink::Keep, false) | (LastLink::Create, true) => None,
        };
        let mut place = self.step(walk, folder, last_name, onward)?;
        place.has_slash |= has_slash;
        Ok(place)
    }

    /// With `onward`, a link is followed, and that is the rule for the last name of its target.
    fn step(
        self,
        walk: &mut Walk,
        folder: Location,
        name: &OsStr,
        onward: Option<LastLink>,
    ) -> Result<Place> {
        require(folder.is_folder(), libc::ENOTDIR)?;
        if !name.is_empty() {
            folder.permit(self.credentials, libc::X_OK)?;
        }
        require(name.len() <= MAX_NAME_BYTES, libc::ENAMETOOLONG)?;
        let mut entry = match name.as_bytes() {
            b"" | b"." => Some(folder.clone()),
            b".." if walk.boundary.as_ref().is_some_and(|boundary| boundary.path == folder.path) => {
                require(self.restricts(libc::RESOLVE_IN_ROOT), libc::EXDEV)?;
                Some(folder.clone())
            }
            b".." if self.changed_root().is_some_and(|root| root.path == folder.path) => Some(folder.clone()),
            b".." => self.parent(&folder),
            _ => self.child(&folder, name),
        };
        if entry.is_none() {
            missing::report(&folder.path, name);
            entry = walk.request.as_ref().and_then(|request| self.copy_missed(request, &folder, name));
        }
        if let Some(last) = onward
            && let Some(link) = entry.as_ref().filter(|entry| entry.kind() == libc::S_IFLNK)
        {
            walk.links += 1;
            require(walk.links <= MAX_LINKS && !self.restricts(libc::RESOLVE_NO_SYMLINKS), libc::ELOOP)?;
            let Node::Generated(Generated::Shortcut(target)) = &link.node else {
                return self.walk(walk, folder, &self.read_link(link)?, last);
            };
            require(!self.restricts(libc::RESOLVE_NO_MAGICLINKS), libc::ELOOP)?;
            require(walk.boundary.is_none(), libc::EXDEV)?;
            entry = Some(self.refresh(Location::clone(target)));
        }
        if self.restricts(libc::RESOLVE_NO_XDEV) {
            require(entry.as_ref().is_none_or(|entry| entry.key().0 == folder.key().0), libc::EXDEV)?;
        }
        Ok(Place { folder, name: name.to_owned(), has_slash: false, entry })
    }

    /// Fails with EINVAL if `link` is no symbolic link.
    pub(crate) fn read_link(self, link: &Location) -> Result<PathBuf> {
        match &link.node {
            Node::Stored(inode) => {
                let target = inode.metadata(|_, extras| extras.target.clone()).ok_or(Errno(libc::EINVAL))?;
                if let Some(real) = copied_from(inode) {
                    unwatched(|| self.machine.files.real.grants.borrow_mut().add_target_of(&real));
                }
                Ok(target)
            }
            Node::Real(file) if link.kind() == libc::S_IFLNK => {
                let is_followed_for_real = !self.machine.files.has_image();
                let target = self.machine.files.real.read_link(file, is_followed_for_real)?;
                // The link appears in another folder than its real one, where `..` has another meaning.
                let is_moved = file.path != link.path && (target.iter().any(|name| name == ".."));
                Ok(if is_moved && is_followed_for_real { file.path.with_file_name(target) } else { target })
            }
            Node::Generated(Generated::Link(target)) => Ok(target.clone()),
            Node::Generated(Generated::Shortcut(target)) => Ok(target.shown_path()),
            _ => Err(Errno(libc::EINVAL)),
        }
    }
}
