//! The entries of a folder. Of several sources with one name, the first counts:
//!
//! 1. the disk with its image, or the memory behind `/dev/shm`
//! 2. a real file that the test has named
//! 3. a generated entry
//! 4. a real file in a readable folder
//! 5. a folder on the way to a real file
//! 6. a usual entry such as `/var/log`, unless the node has an image

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};

use sim_guard::unwatched;
use sim_ordered::{CompactSort, OrderedSet};
use sim_runtime::Handle;
use sim_runtime::rng::{hash_bytes, mix};
use sim_world::circumstances::Current;
use sim_world::fs::inodes::Inode;

use super::Vfs;
use super::initial::USUAL_ENTRIES;
use crate::abi::{Errno, Result, require};
use crate::objects::fs::{Entry, Generated, Location, Node, initialise};

/// `Path::join` allocates twice, and a lookup needs two paths for each of its names.
fn joined(folder: &Path, name: &OsStr) -> PathBuf {
    let mut path = PathBuf::with_capacity(folder.as_os_str().len() + 1 + name.len());
    path.as_mut_os_string().push(folder);
    path.push(name);
    path
}

impl Vfs<'_> {
    pub(super) fn child(self, folder: &Location, name: &OsStr) -> Option<Location> {
        let path = joined(&folder.path, name);
        let node = match &folder.node {
            Node::Stored(_)
                if self.machine.files.uncopied.borrow().as_ref().is_some_and(|it| it.has(&path)) =>
            {
                self.unstored(&path)?
            }
            Node::Stored(inode) => match inode.child(name) {
                Some(child) => Node::Stored(child),
                None if inode.is_removed() || inode.is_mounted() => return None,
                None if self.machine.files.is_in_working_copy(&path) => return None,
                None => self.unstored(&path)?,
            },
            Node::Real(real) => Node::Real(self.machine.files.real.find(joined(&real.path, name))?),
            Node::Generated(_) | Node::Open(_) => self.unstored(&path)?,
        };
        Some(Location { node: self.machine.files.mounts.cross(node), path })
    }

    fn unstored(self, path: &Path) -> Option<Node> {
        if let Some(rest @ [b'0'..=b'9', ..]) = path.as_os_str().as_bytes().strip_prefix(b"/proc/") {
            return self.process_entry(str::from_utf8(rest).ok()?).map(Node::Generated);
        }
        if let Some((_, program)) =
            self.machine.files.built_in.get().filter(|(at, _)| path.as_os_str() == *at)
        {
            return Some(Node::Generated(Generated::Program(program)));
        }
        let real = &self.machine.files.real;
        let grants = real.grants.borrow();
        let named = || real.find(grants.exact(path)?).map(Node::Real);
        match self.system_entry(path).filter(|_| !self.is_left_to_image(path)) {
            Some(text @ Node::Generated(Generated::Text(_))) => named().or(Some(text)),
            Some(entry) if path.starts_with("/etc") => named().or(Some(entry)),
            Some(generated) => Some(generated),
            None => named()
                .or_else(|| real.find(unwatched(|| grants.covering(path))?).map(Node::Real))
                .or_else(|| grants.is_ancestor(path).then_some(Node::Generated(Generated::Ancestor)))
                .or_else(|| self.usual_entry(path).map(Node::Generated)),
        }
    }

    fn usual_entry(self, path: &Path) -> Option<Generated> {
        let (_, target) = USUAL_ENTRIES.iter().find(|(known, _)| path.as_os_str() == *known)?;
        (!self.machine.files.has_image())
            .then(|| target.map_or(Generated::Ancestor, |to| Generated::Link(to.into())))
    }

    /// The entry at an absolute path without links, whatever the permissions.
    pub(super) fn entry_at(self, path: &Path) -> Option<Location> {
        path.iter().skip(1).try_fold(self.machine.files.root(), |folder, name| self.child(&folder, name))
    }

    pub(super) fn parent(self, folder: &Location) -> Option<Location> {
        self.entry_at(folder.path.parent().unwrap_or(&folder.path))
    }

    /// Brings a location that was kept up to date.
    pub(crate) fn refresh(self, location: Location) -> Location {
        match location.node {
            Node::Generated(Generated::Ancestor) => self.entry_at(&location.path).unwrap_or(location),
            _ => Location { path: location.current_path(), ..location },
        }
    }

    pub(crate) fn list(self, folder: &Location) -> Result<Vec<Entry>> {
        let folder = self.refresh(folder.clone());
        require(!folder.is_removed(), libc::ENOENT)?;
        let entry =
            |name: OsString, found: &Location| Entry { name, number: found.number(), kind: found.kind() };
        let parent = self.parent(&folder);
        let mut entries =
            vec![entry(".".into(), &folder), entry("..".into(), parent.as_ref().unwrap_or(&folder))];
        let mut others = self.unstored_names(&folder);
        if let Some(inode) = folder.stored() {
            inode.check_read_faults()?;
            for (name, child) in inode.entries() {
                others.remove(&name);
                entries.push(entry(name, &Location { node: Node::Stored(child), path: Default::default() }));
            }
        }
        self.machine.files.real.is_listing.set(true);
        entries.extend(
            others.into_iter().filter_map(|name| self.child(&folder, &name).map(|found| entry(name, &found))),
        );
        self.machine.files.real.is_listing.set(false);

        // Linux lists the folders that it generates in a fixed order.
        if matches!(folder.node, Node::Generated(_)) {
            return Ok(entries);
        }

        let current = Current::of(&Handle::current());
        let given = current.given.borrow();
        if let Some(order) = given.folder_order {
            entries[2..]
                .compact_sort_by_key(|entry| mix(order, hash_bytes(order, entry.name.as_encoded_bytes())));
        } else if given.start.is_some() {
            // The order of the disk depends on the seed, which stands for the order of threads in such a run.
            entries[2..].compact_sort_by_key(|entry| entry.name.clone());
        }
        Ok(entries)
    }

    /// Some of these names may have no entry.
    fn unstored_names(self, folder: &Location) -> OrderedSet<OsString> {
        let real = &self.machine.files.real;
        if let Node::Real(file) = &folder.node {
            return real.names_in(&file.path).into_iter().collect();
        }
        if self.machine.files.is_in_working_copy(&folder.path) {
            return OrderedSet::new();
        }
        let grants = real.grants.borrow();
        let readable = unwatched(|| grants.covering(&folder.path)).map(|path| real.names_in(&path));
        let generated = self.system_names(&folder.path).into_iter().chain(self.process_names(&folder.path));
        let usual = USUAL_ENTRIES
            .iter()
            .map(|(path, _)| Path::new(path))
            .filter(|it| it.parent() == Some(&folder.path));
        generated
            .map(OsString::from)
            .chain(usual.filter_map(Path::file_name).map(OsString::from))
            .chain(grants.listed_in(&folder.path))
            .chain(readable.unwrap_or_default())
            .collect()
    }

    /// The inode of an entry that is to be changed. Fails with EROFS for a real one, and with EPERM for a generated one.
    pub(crate) fn changeable(self, entry: &Location) -> Result<Inode> {
        match &entry.node {
            Node::Stored(inode) => require(!inode.is_read_only(), libc::EROFS).map(|()| inode.clone()),
            Node::Generated(Generated::Ancestor) => self.store_folder(entry),
            Node::Real(_) => Err(Errno(libc::EROFS)),
            Node::Generated(_) | Node::Open(_) => Err(Errno(libc::EPERM)),
        }
    }

    /// The inode of a folder in which a name is to be changed.
    pub(crate) fn writable_folder(self, folder: &Location) -> Result<Inode> {
        require(!folder.is_removed(), libc::ENOENT)?;
        folder.permit(self.credentials, libc::W_OK | libc::X_OK)?;
        self.changeable(folder)
    }

    /// Puts a folder on the disk, with those above it. Its real entries stay visible.
    pub(super) fn store_folder(self, folder: &Location) -> Result<Inode> {
        match &folder.node {
            Node::Stored(inode) => return Ok(inode.clone()),
            Node::Real(_) | Node::Generated(Generated::Ancestor) => {}
            Node::Generated(_) | Node::Open(_) => return Err(Errno(libc::EACCES)),
        }
        let parent = self.store_folder(&self.parent(folder).ok_or(Errno(libc::ENOENT))?)?;
        let name = folder.path.file_name().unwrap_or_default();
        let install =
            || Ok(parent.install(name, None).inspect(|inode| initialise(inode, libc::S_IFDIR | 0o755))?);
        parent.child(name).map_or_else(install, Ok)
    }
}
