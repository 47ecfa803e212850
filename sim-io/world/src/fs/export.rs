//! Writes a simulated disk to a real folder, with modes, times of modification, holes, hard links and symbolic links.
//!
//! Invariant: nothing is written outside the folder. Every name is created anew, inside a folder that this export has created,
//! so no path leads through a symbolic link.
//! Not exported: the unchanged files of an image, the memory file system, sockets, pipes, extended attributes, and the set-user-ID and set-group-ID bits.

use std::fmt;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Seek, SeekFrom, Write};
#[cfg(unix)]
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Component, Path, PathBuf};
use std::time::SystemTime;

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::{Handle, NodeId};

use super::attributes::Attributes;
use super::backup::{Backup, Entry};
use super::crash::SECTOR;
use super::disk::Side;
use super::disks::Disks;
use super::inodes::Caches;
use super::sparse::SparseBytes;

/// The bits of a mode that hold the type of a file, and their value for a regular one.
pub(super) const TYPE: u32 = 0o170_000;
const REGULAR: u32 = 0o100_000;

/// One side of a node's disk at one instant; see `Simulation::snapshot`.
pub struct DiskSnapshot {
    pub(super) own: Backup,
    /// The volumes that the node has used, by name.
    pub(super) volumes: Vec<(String, Backup)>,
}

// As for `Disks`.
impl std::panic::UnwindSafe for DiskSnapshot {}

impl fmt::Debug for DiskSnapshot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.own.entries.iter().map(|entry| &entry.path)).finish()
    }
}

impl DiskSnapshot {
    /// At the end of a run only: stores to mapped files are written back first, those of all nodes since they can share a volume.
    pub fn take_all(world: &Handle, side: Side) -> Vec<(NodeId, Self)> {
        let nodes = (1..world.node_count()).map(NodeId);
        if side == Side::Visible {
            nodes.clone().for_each(|node| world.device::<Caches>().release(node));
        }
        nodes.map(|node| (node, Self::take(&world.device::<Disks>(), node, side))).collect()
    }

    fn take(disks: &Disks, node: NodeId, side: Side) -> Self {
        let volumes = disks.state().volumes_of(node);
        let volumes = volumes.into_iter().map(|(name, at)| (name, disks.copy(at, side))).collect();
        Self { own: disks.copy(node.into(), side), volumes }
    }

    /// Calls `visit` with the path, the attributes and the contents of each regular file that the run has written.
    pub fn visit_written(&self, mut visit: impl FnMut(&Path, &Attributes, Vec<u8>)) {
        /// A sparse file can be far larger than memory.
        const MOST_BYTES: u64 = 1 << 30;
        for Entry { path, attributes, extras, bytes, .. } in &self.own.entries {
            let is_written = |bytes: &&SparseBytes| !extras.is_original(bytes) && bytes.len() <= MOST_BYTES;
            if let Some(bytes) =
                bytes.as_ref().filter(is_written).filter(|_| attributes.mode & TYPE == REGULAR)
            {
                visit(path, attributes, bytes.to_vec());
            }
        }
    }

    /// Creates `folder` as the root of the disk. A symbolic link to an absolute path on the disk becomes a relative one, so that it
    /// leads to the same file in the folder. Each shared volume of the node becomes a folder in `.volumes`.
    ///
    /// # Errors
    /// If `folder` exists, or something cannot be written.
    pub fn write_to(&self, folder: &Path) -> io::Result<()> {
        self.own.write_to(folder)?;
        let volumes = folder.join(".volumes");
        if !self.volumes.is_empty() {
            fs::create_dir(&volumes)?;
        }
        self.volumes.iter().try_for_each(|(name, volume)| volume.write_to(&volumes.join(plain_name(name))))
    }
}

/// One name for a folder, which differs for different texts.
fn plain_name(name: &str) -> String {
    let escaped = name.replace('%', "%25").replace('/', "%2F");
    if matches!(name, "" | "." | "..") { format!("%{escaped}") } else { escaped }
}

impl Backup {
    fn write_to(&self, folder: &Path) -> io::Result<()> {
        fs::create_dir(folder)?;
        let on_disk: OrderedSet<&Path> = self.entries.iter().map(|entry| entry.path.as_path()).collect();
        let mut created = OrderedMap::from([(Path::new("/"), folder.to_owned())]);
        let (mut files, mut folder_modes) = (OrderedMap::new(), Vec::new());
        for entry in &self.entries {
            let Entry { path, id, attributes, extras, bytes } = entry;
            let named =
                |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", path.display()));
            let place = path.parent().and_then(|parent| created.get(parent)).zip(path.file_name());
            // On Windows, a name such as `c:x` would lead to another drive.
            let place = place.filter(|(_, name)| cfg!(unix) || !name.as_encoded_bytes().contains(&b':'));
            let real = place.map(|(parent, name)| parent.join(name));
            let real = real.ok_or_else(|| named(ErrorKind::InvalidFilename.into()))?;
            match (&extras.target, bytes) {
                (_, Some(bytes)) if extras.is_original(bytes) => {}
                (Some(target), _) => symlink(link_target(path, target, &on_disk), real).map_err(named)?,
                (None, None) => {
                    fs::create_dir(&real).map_err(named)?;
                    folder_modes.push((real.clone(), mode_of(entry, 0o755)));
                    created.insert(path, real);
                }
                (None, Some(_)) if ![0, REGULAR].contains(&(attributes.mode & TYPE)) => {}
                (None, Some(bytes)) => {
                    if let Some(first) = files.get(id) {
                        fs::hard_link(first, real).map_err(named)?;
                    } else {
                        write_file(&real, entry, bytes).map_err(named)?;
                        files.insert(id, real);
                    }
                }
            }
        }
        // Last, and from the inside: a folder may be read-only.
        folder_modes.into_iter().rev().try_for_each(|(folder, mode)| set_mode(&folder, mode))
    }
}

/// A file that was made through `sim_io::fs` has no mode.
fn mode_of(entry: &Entry, usual: u32) -> u32 {
    let mode = entry.attributes.mode;
    if mode & TYPE == 0 { usual } else { mode & 0o1777 }
}

#[cfg(unix)]
fn set_mode(real: &Path, mode: u32) -> io::Result<()> {
    fs::set_permissions(real, fs::Permissions::from_mode(mode))
}

/// Only node processes set modes, and they need Linux.
#[cfg(not(unix))]
fn set_mode(_: &Path, _: u32) -> io::Result<()> {
    Ok(())
}

/// Only node processes make symbolic links.
#[cfg(not(unix))]
fn symlink(_: PathBuf, _: PathBuf) -> io::Result<()> {
    Err(ErrorKind::Unsupported.into())
}

fn write_file(real: &Path, entry: &Entry, bytes: &SparseBytes) -> io::Result<()> {
    const MOST_BYTES: u64 = 1 << 20;
    let mut file = File::create_new(real)?;
    file.set_len(bytes.len())?;
    let (mut sectors, mut buffer) = (bytes.sectors().peekable(), Vec::new());
    while let Some(first) = sectors.next() {
        let mut end = first + 1;
        while (end - first) * SECTOR < MOST_BYTES && sectors.next_if_eq(&end).is_some() {
            end += 1;
        }
        buffer.resize(((end - first) * SECTOR) as usize, 0);
        let count = bytes.read(first * SECTOR, &mut buffer);
        file.seek(SeekFrom::Start(first * SECTOR))?;
        file.write_all(&buffer[..count])?;
    }
    let modified = entry.attributes.modified;
    if let Some(time) = SystemTime::UNIX_EPOCH.checked_add(modified).filter(|_| !modified.is_zero()) {
        file.set_modified(time)?;
    }
    set_mode(real, mode_of(entry, 0o644))
}

/// The text for the link at `path` with which it leads to `target` in the export. An absolute target in a folder that the disk does
/// not have, such as a program of the host, stays.
fn link_target(path: &Path, target: &Path, on_disk: &OrderedSet<&Path>) -> PathBuf {
    let depth = path.components().count().saturating_sub(2);
    let is_on_disk =
        target == Path::new("/") || target.ancestors().take(2).any(|path| on_disk.contains(path));
    let is_up = |part: &Component<'_>| matches!(part, Component::RootDir | Component::ParentDir);
    // On the disk, `..` of the root is the root.
    let leaves_root = target.is_relative() && target.components().take_while(is_up).count() > depth;
    if !is_on_disk && !leaves_root {
        return target.to_owned();
    }
    let up = std::iter::repeat_n(Component::ParentDir, depth);
    let relative: PathBuf = up.chain(target.components().skip_while(is_up)).collect();
    if relative.as_os_str().is_empty() { PathBuf::from(".") } else { relative }
}

#[cfg(all(test, unix))]
#[expect(clippy::disallowed_methods, reason = "the folder is a real one")]
mod tests {
    use std::os::unix::fs::{FileExt, MetadataExt};

    use super::*;
    use crate::fs::FileId;
    use crate::fs::inodes::InodeExtras;

    fn folder(path: &str, mode: u32) -> Entry {
        let attributes = Attributes { mode: 0o040_000 | mode, ..Attributes::default() };
        Entry { path: path.into(), id: FileId(0), attributes, extras: InodeExtras::default(), bytes: None }
    }

    fn file(path: &str, id: u64, mode: u32, offset: u64) -> Entry {
        let (mut bytes, attributes) = (SparseBytes::default(), Attributes { mode, ..Attributes::default() });
        bytes.write(offset, b"data");
        Entry { id: FileId(id), attributes, bytes: Some(bytes), ..folder(path, 0) }
    }

    fn link(path: &str, target: impl Into<PathBuf>) -> Entry {
        let extras = InodeExtras { target: Some(target.into()), ..InodeExtras::default() };
        Entry { extras, ..file(path, 0, 0o120_777, 0) }
    }

    fn write(entries: Vec<Entry>, to: &Path) -> io::Result<()> {
        Backup { entries, installed: OrderedSet::new(), root: None }.write_to(to)
    }

    #[test]
    fn modes_holes_and_links_are_kept() {
        let temporary = tempfile::tempdir().expect("a folder");
        let root = temporary.path().join("disk");
        let entries = vec![
            folder("/data", 0o700),
            file("/data/a", 1, REGULAR | 0o4750, 0),
            file("/data/same", 1, REGULAR | 0o4750, 0),
            file("/data/sparse", 2, 0, 1 << 30),
            file("/data/socket", 3, 0o140_755, 0),
            link("/data/relative", "a"),
            link("/data/absolute", "/data/a"),
            link("/data/above", "../../../data/a"),
            link("/data/host", "/usr/bin/env"),
        ];
        write(entries, &root).expect("written");
        let of = |name: &str| root.join("data").join(name);
        let metadata = |name| fs::metadata(of(name)).expect(name);
        assert_eq!(["", "a", "sparse"].map(|name| metadata(name).mode() & 0o7777), [0o700, 0o750, 0o644]);
        assert_eq!(metadata("a").ino(), metadata("same").ino());
        assert!(metadata("sparse").len() == (1 << 30) + 4 && metadata("sparse").blocks() < 1 << 12);
        let mut end = [0; 5];
        File::open(of("sparse")).expect("a file").read_exact_at(&mut end, (1 << 30) - 1).expect("read");
        assert_eq!(&end, b"\0data");
        for name in ["relative", "absolute", "above"] {
            assert_eq!(fs::read(of(name)).expect(name), b"data");
        }
        assert_eq!(fs::read_link(of("host")).expect("a link"), Path::new("/usr/bin/env"));
        assert!(!of("socket").exists());
        assert_eq!(write(Vec::new(), &root).expect_err("it exists").kind(), ErrorKind::AlreadyExists);
    }

    #[test]
    fn no_path_or_link_leads_outside() {
        let temporary = tempfile::tempdir().expect("a folder");
        let outside = temporary.path().join("outside");
        fs::create_dir(&outside).expect("a folder");
        let disks = [
            vec![link("/a", &outside), file("/a/file", 1, 0, 0)],
            vec![link("/a", &outside), folder("/a", 0o700), file("/a/file", 1, 0, 0)],
            vec![link("/a", outside.join("file")), file("/a", 1, 0, 0)],
            vec![file("/../outside/file", 1, 0, 0)],
            vec![folder("/..", 0o700), folder("/../outside", 0o700), file("/../outside/file", 1, 0, 0)],
        ];
        for (number, entries) in disks.into_iter().enumerate() {
            assert!(write(entries, &temporary.path().join(number.to_string())).is_err(), "{number}");
            assert_eq!(fs::read_dir(&outside).expect("a folder").count(), 0, "{number}");
        }
    }
}
