//! Functions on paths: folders, names, whole files.
//!
//! All of it acts on the disk of the node whose code calls it; paths start at the root, and there are no symbolic links.
//!
//! Invariants: names change at once for every program on the node and are durable after [`sync_dir`] of their
//! folder; only that takes virtual time.
//! Not here: which names survive a power loss (`names.rs`).

use std::ffi::{OsStr, OsString};
use std::io;
use std::path::{Path, PathBuf};

use futures::future::try_join_all;
use sim_runtime::device::DeviceApi;
use sim_runtime::rng::hash_bytes;

use super::attributes::Attributes;
use super::config::LISTING;
use super::disk::{Body, Disk};
use super::errors::{self, is_about_root};
use super::file::File;
use super::names::{FileId, name_key};
use super::process::{Process, Syncing};
use super::syncs::Target;
use crate::backend::return_if_real;
use crate::conventions::{join, with_slashes};
use crate::descriptors::Descriptor;
use crate::moments::{MomentKind, Turn};

/// What is known of a file or folder without opening it.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Metadata {
    pub(super) id: FileId,
    pub(super) len: u64,
    pub(super) folder: bool,
    pub(super) links: u32,
    pub(super) attributes: Attributes,
}

#[expect(clippy::len_without_is_empty, reason = "the shape of std::fs::Metadata")]
impl Metadata {
    /// Bytes; 0 for a folder.
    pub fn len(&self) -> u64 {
        self.len
    }

    /// Whether it is a file.
    pub fn is_file(&self) -> bool {
        !self.folder
    }

    /// Whether it is a folder.
    pub fn is_dir(&self) -> bool {
        self.folder
    }

    /// How many names it has.
    pub fn links(&self) -> u32 {
        self.links
    }

    /// Permissions and times, as far as they were set.
    pub fn attributes(&self) -> Attributes {
        self.attributes
    }

    /// Which file or folder it is.
    pub fn id(&self) -> FileId {
        self.id
    }
}

pub(super) fn metadata_of(disk: &Disk, id: FileId) -> Metadata {
    let content = disk.content(id);
    Metadata {
        id,
        len: content.map_or(0, |content| content.len()),
        folder: content.is_none(),
        links: disk.links(id),
        attributes: disk.inode(id).attributes,
    }
}

/// A name in a folder.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DirEntry {
    pub(super) path: PathBuf,
    pub(super) metadata: Metadata,
}

impl DirEntry {
    /// The whole path, as the folder was named.
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The last part.
    pub fn file_name(&self) -> &OsStr {
        self.path.file_name().unwrap_or_default()
    }

    /// What it is.
    pub fn metadata(&self) -> Metadata {
        self.metadata
    }
}

/// Makes a folder. Its name is durable after [`sync_dir`] of the folder that it is in.
///
/// # Errors
/// `AlreadyExists`, `NotFound` or `NotADirectory` as from the operating system.
///
/// # Cancel safety
/// Cancel safe: it can wait only before it acts, so a dropped call has changed nothing.
pub async fn create_dir(path: impl AsRef<Path>) -> io::Result<()> {
    return_if_real!(std::fs::create_dir(path));
    Turn::ANY.await;
    let process = Process::current();
    let (place, id) = process.act_on_names(|disk| {
        let place = match disk.place(path.as_ref()) {
            Err(error) if is_about_root(&error) => return Err(errors::exists()),
            place => place?,
        };
        if place.id.is_some() {
            return Err(errors::exists());
        }
        let id = disk.create_at(&place, Body::Folder(Default::default()));
        Ok((place, id))
    })?;
    process.note_name(&place, Some(id));
    process.pass_name(MomentKind::Create, &place);
    Ok(())
}

/// Makes a folder and those that it is in, as far as they are missing.
///
/// # Errors
/// `AlreadyExists` or `NotADirectory` when a file is in the way.
///
/// # Cancel safety
/// A dropped call may have made some of the folders. Another call makes the rest.
pub async fn create_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    return_if_real!(std::fs::create_dir_all(path));
    let mut missing = Vec::new();
    for folder in path.as_ref().ancestors().filter(|path| !path.as_os_str().is_empty()) {
        match metadata(folder).await {
            Ok(found) if found.is_dir() => break,
            Ok(_) => return Err(errors::exists()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => missing.push(folder),
            Err(error) => return Err(error),
        }
    }
    for folder in missing.into_iter().rev() {
        create_dir(folder).await?;
    }
    Ok(())
}

/// What is in a folder, in an order that depends on the seed, as it depends on the file system elsewhere. It stays the
/// same throughout a run.
///
/// # Errors
/// `NotFound`, `NotADirectory`.
///
/// # Cancel safety
/// Cancel safe: it never waits.
pub async fn read_dir(path: impl AsRef<Path>) -> io::Result<Vec<DirEntry>> {
    return_if_real!(super::real::read_dir(path.as_ref(), path.as_ref()));
    let (process, path) = (Process::current(), path.as_ref());
    let _descriptor = Descriptor::take(&process.world, process.owner)?;
    list(&process, path, |disk| disk.find(path))
}

/// What is in the folder that `find` finds, which was named `path`.
pub(super) fn list(
    process: &Process,
    path: &Path,
    find: impl FnOnce(&Disk) -> io::Result<FileId>,
) -> io::Result<Vec<DirEntry>> {
    let mut entries: Vec<DirEntry> = process.act_on_names(|disk| {
        let id = find(disk)?;
        let folder = disk.folder(id).ok_or_else(errors::not_a_folder)?;
        let entry = |(name, id): (&OsString, &FileId)| DirEntry {
            path: join(path, name),
            metadata: metadata_of(disk, *id),
        };
        Ok(folder.visible.iter().map(entry).collect())
    })?;
    // The key alone, which is no draw: the order is a property of the disk, not a condition that comes and goes.
    let key = process.world.condition_key(LISTING, process.owner.node.0.into()).base();
    entries.sort_by_cached_key(|entry| name_key(key, entry.file_name()));
    Ok(entries)
}

/// Removes a file's name. Open handles go on; durable after [`sync_dir`].
///
/// # Errors
/// `NotFound`, `IsADirectory`.
///
/// # Cancel safety
/// Cancel safe: it can wait only before it acts, so a dropped call has changed nothing.
pub async fn remove_file(path: impl AsRef<Path>) -> io::Result<()> {
    return_if_real!(std::fs::remove_file(path));
    Turn::ANY.await;
    let removed = remove(path.as_ref(), |disk, id| match disk.content(id) {
        Some(_) => Ok(()),
        None => Err(errors::is_a_folder()),
    });
    removed.map_err(|error| if is_about_root(&error) { errors::is_a_folder() } else { error })
}

/// Removes an empty folder. Durable after [`sync_dir`] of the folder that it is in.
///
/// # Errors
/// `NotFound`, `NotADirectory`, `DirectoryNotEmpty`.
///
/// # Cancel safety
/// Cancel safe: it can wait only before it acts, so a dropped call has changed nothing.
pub async fn remove_dir(path: impl AsRef<Path>) -> io::Result<()> {
    return_if_real!(std::fs::remove_dir(path));
    Turn::ANY.await;
    remove(path.as_ref(), |disk, id| match disk.folder(id) {
        None => Err(errors::not_a_folder()),
        Some(folder) if !folder.visible.is_empty() => Err(errors::folder_not_empty()),
        Some(_) => Ok(()),
    })
}

/// Removes a folder with all that is in it.
///
/// # Errors
/// `NotFound`, `NotADirectory`.
///
/// # Cancel safety
/// A dropped call may have removed a part of the contents. Another call removes the rest.
pub async fn remove_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    return_if_real!(std::fs::remove_dir_all(path));
    let (folders, files) = all_in(path.as_ref()).await?;
    for file in files {
        remove_file(file).await?;
    }
    for folder in folders.iter().rev() {
        remove_dir(folder).await?;
    }
    Ok(())
}

/// Syncs a folder with all that is in it, at the same time.
///
/// # Errors
/// `NotFound`, `NotADirectory`, and those of a sync.
///
/// # Cancel safety
/// Not cancel safe: the syncs that have begun go on, but their errors are lost, as with [`File::sync_data`].
pub async fn sync_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    let (folders, files) = all_in(path.as_ref()).await?;
    let sync = async |path| File::open(path).await?.sync_all().await;
    try_join_all(files.into_iter().chain(folders).map(sync)).await?;
    Ok(())
}

/// A folder and those in it, each before those that it has; and the files in them.
async fn all_in(path: &Path) -> io::Result<(Vec<PathBuf>, Vec<PathBuf>)> {
    let (mut folders, mut files) = (vec![path.to_owned()], Vec::new());
    let mut listed = 0;
    while let Some(folder) = folders.get(listed) {
        for entry in read_dir(folder.clone()).await? {
            let found = if entry.metadata().is_dir() { &mut folders } else { &mut files };
            found.push(entry.path().to_owned());
        }
        listed += 1;
    }
    Ok((folders, files))
}

fn remove(path: &Path, may: impl FnOnce(&Disk, FileId) -> io::Result<()>) -> io::Result<()> {
    let process = Process::current();
    let place = process.act_on_names(|disk| {
        let place = disk.place(path)?;
        may(disk, place.id.ok_or_else(errors::not_found)?)?;
        disk.remove_at(&place);
        Ok(place)
    })?;
    process.note_name(&place, None);
    process.pass_name(MomentKind::Remove, &place);
    Ok(())
}

/// Gives a file or folder another name, over a file (or an empty folder) that has it. A power loss before
/// [`sync_dir`] of the target's folder leaves the old or the new state, both names included, never a mixture.
///
/// # Errors
/// `NotFound`; `IsADirectory`, `NotADirectory` or `DirectoryNotEmpty` when the target cannot be replaced by
/// the source; `InvalidInput` when a folder would move into itself.
///
/// # Cancel safety
/// Cancel safe: it can wait only before it acts, so a dropped call has changed nothing.
pub async fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    return_if_real!(std::fs::rename(from, to));
    Turn::ANY.await;
    let process = Process::current();
    let changed = process.act_on_names(|disk| {
        let source = disk.place(from.as_ref())?;
        let id = source.id.ok_or_else(errors::not_found)?;
        let target = disk.place(to.as_ref())?;
        if target.id == Some(id) {
            return Ok(None);
        }
        let moves_a_folder = disk.content(id).is_none();
        if moves_a_folder && disk.is_within(target.dir, id) {
            return Err(errors::into_itself());
        }
        if !moves_a_folder && target.is_folder {
            return Err(if target.id.is_some() { errors::is_a_folder() } else { errors::not_a_folder() });
        }
        if let Some(replaced) = target.id {
            match disk.folder(replaced) {
                Some(_) if !moves_a_folder => return Err(errors::is_a_folder()),
                Some(folder) if !folder.visible.is_empty() => return Err(errors::folder_not_empty()),
                None if moves_a_folder => return Err(errors::not_a_folder()),
                _ => {}
            }
        }
        disk.rename_to(&source, &target);
        Ok(Some((source, target, id)))
    })?;
    if let Some((source, target, id)) = changed {
        process.note_name(&source, None);
        process.note_name(&target, Some(id));
        process.pass_name(MomentKind::Rename, &target);
    }
    Ok(())
}

/// Gives a file another name. Each can be removed without the other. Durable after [`sync_dir`] of the new name's folder.
///
/// # Errors
/// `NotFound`, `AlreadyExists`; `PermissionDenied` for a folder.
///
/// # Cancel safety
/// Cancel safe: it can wait only before it acts, so a dropped call has changed nothing.
pub async fn hard_link(original: impl AsRef<Path>, link: impl AsRef<Path>) -> io::Result<()> {
    return_if_real!(std::fs::hard_link(original, link));
    Turn::ANY.await;
    let process = Process::current();
    let (place, id) = process.act_on_names(|disk| {
        let id = disk.find(original.as_ref())?;
        let place = match disk.place(link.as_ref()) {
            Err(error) if is_about_root(&error) => return Err(errors::exists()),
            place => place?,
        };
        if place.id.is_some() {
            return Err(errors::exists());
        }
        if disk.content(id).is_none() {
            return Err(errors::link_to_folder());
        }
        if place.is_folder {
            return Err(errors::not_found());
        }
        disk.link_at(&place, id);
        Ok((place, id))
    })?;
    process.note_name(&place, Some(id));
    process.pass_name(MomentKind::Create, &place);
    Ok(())
}

/// Makes durable the names that were created, renamed or removed in a folder before this call's first poll.
/// Takes as long as an fsync. The same as to open the folder with [`File::open`] and sync that.
///
/// # Errors
/// `NotFound`, `NotADirectory`; EIO: the changes stay pending.
///
/// # Cancel safety
/// A sync that has begun goes on, but its result is lost. After a dropped call, the names may not be durable.
pub async fn sync_dir(path: impl AsRef<Path>) -> io::Result<()> {
    return_if_real!(super::real::sync_dir(path.as_ref())?.await);
    Turn::ANY.await;
    let process = Process::current();
    let _descriptor = Descriptor::take(&process.world, process.owner)?;
    let path = path.as_ref();
    let id = process.act_on_names(|disk| {
        let id = disk.find(path)?;
        disk.folder(id).map(|_| id).ok_or_else(errors::not_a_folder)
    })?;
    Syncing::start(&process, id, Target::Names(path_hash(path))).await
}

/// Names a folder in records.
pub(super) fn path_hash(path: &Path) -> u64 {
    hash_bytes(0, with_slashes(path).as_os_str().as_encoded_bytes())
}

/// What is at `path`.
///
/// # Errors
/// `NotFound`, `NotADirectory`.
///
/// # Cancel safety
/// Cancel safe: it never waits.
pub async fn metadata(path: impl AsRef<Path>) -> io::Result<Metadata> {
    return_if_real!(std::fs::metadata(path).map(super::real::metadata));
    Process::current().act_on_names(|disk| Ok(metadata_of(disk, disk.find(path.as_ref())?)))
}

/// Whether something is at `path`.
///
/// # Errors
/// Those of [`metadata`] but `NotFound`, as `std::fs::exists`.
///
/// # Cancel safety
/// Cancel safe: it never waits.
pub async fn exists(path: impl AsRef<Path>) -> io::Result<bool> {
    match metadata(path).await {
        Ok(_) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
        Err(error) => Err(error),
    }
}

/// All bytes of a file.
///
/// # Errors
/// See [`OpenOptions::open`](super::OpenOptions::open) and [`File::read_at`].
///
/// # Cancel safety
/// Cancel safe: it never waits.
pub async fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    File::open(path).await?.read_all()
}

/// All of a file, as text.
///
/// # Errors
/// Those of [`read`]; `InvalidData` when it is not UTF-8.
///
/// # Cancel safety
/// Cancel safe: it never waits.
pub async fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    String::from_utf8(read(path).await?).map_err(|_| errors::not_text())
}

/// Creates a file, or cuts it to nothing, and writes `bytes`. Nothing is synced.
///
/// # Errors
/// See [`OpenOptions::open`](super::OpenOptions::open) and [`File::write_at`].
///
/// # Cancel safety
/// Not cancel safe: in a simulation, a dropped call may leave the file empty, with neither the old bytes nor the new.
pub async fn write(path: impl AsRef<Path>, bytes: impl AsRef<[u8]>) -> io::Result<()> {
    File::create(path).await?.write_all_at(bytes.as_ref(), 0).await
}
