//! The folders and files that a disk starts with.
//!
//! Invariant: a disk receives each of them once, durably. A restart does not bring back what a program has changed or removed.
#![expect(clippy::disallowed_methods, reason = "initial files are copied from real ones")]

use std::ffi::OsStr;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::rc::Rc;
use std::sync::Arc;
use std::{fs, io};

use sim_guard::unwatched;
use sim_images::Image;
use sim_ordered::CompactSort;
use sim_world::fs::InitialDisk;
use sim_world::fs::inodes::{DEFAULT_LIMIT_BYTES, Inode, SharedBytes};

use super::{LastLink, Mountable, Vfs};
use crate::HOME;
use crate::abi::{Errno, Result, require};
use crate::consulted::{self, Aspect};
use crate::copy_rules::CopyRules;
use crate::engine::{BuiltIn, NameServer};
use crate::machine::Machine;
use crate::native::grants::{Program, normal};
use crate::objects::fs::{BLOCK_BYTES, Files, Location, Node, Uncopied, initialise, real_origin};
use crate::output::Sink;
use crate::test_environment::TestEnvironment;

pub(super) const FOLDER: u32 = libc::S_IFDIR | 0o755;
const SHARED_FOLDER: u32 = libc::S_IFDIR | 0o1777;

const DISK_FOLDERS: [(&str, u32); 8] = [
    ("/etc", FOLDER),
    ("/home", FOLDER),
    (HOME, FOLDER),
    ("/run", FOLDER),
    ("/tmp", SHARED_FOLDER),
    ("/var", FOLDER),
    ("/var/lib", FOLDER),
    ("/var/tmp", SHARED_FOLDER),
];
const MEMORY_FOLDERS: [(&str, u32); 3] =
    [("/dev", FOLDER), ("/dev/shm", SHARED_FOLDER), (Files::SEGMENTS, FOLDER)];

/// Further entries of every distribution, with the targets of the links. A folder reaches the disk when it is first changed, so
/// it does not shift the numbers of files, which are part of the digests of stored timelines.
pub(super) const USUAL_ENTRIES: [(&str, Option<&str>); 6] = [
    ("/run/lock", None),
    ("/var/cache", None),
    ("/var/lock", Some("/run/lock")),
    ("/var/log", None),
    ("/var/run", Some("/run")),
    ("/var/spool", None),
];

/// The contents of an initial file.
pub(crate) enum Source {
    Bytes(Vec<u8>),
    /// A real file or folder.
    Real(PathBuf),
    /// A real folder whose entries are copied when they are looked up.
    WorkingCopy(PathBuf, Arc<CopyRules>),
    Folder,
    /// A folder without the files that an image has there.
    EmptyFolder,
}

/// The files that a test gives to a program.
#[derive(Default)]
pub(crate) struct FileSettings {
    pub(crate) readable: Vec<PathBuf>,
    /// Paths in the node, with the real ones that they show.
    pub(crate) mounted: Vec<(PathBuf, PathBuf)>,
    pub(crate) sinks: Vec<(PathBuf, Sink)>,
    /// The executable, if the node runs one.
    pub(crate) program: Option<Program>,
    pub(crate) image: Option<Image>,
    pub(crate) disk: Option<InitialDisk>,
    pub(crate) initial: Vec<(PathBuf, Source)>,
    pub(crate) mounts: Vec<(PathBuf, Mountable)>,
    /// By the name of a volume. A later one counts.
    pub(crate) volume_disks: Vec<(String, InitialDisk)>,
    pub(crate) limit_bytes: Option<u64>,
    pub(crate) has_tools: bool,
    pub(crate) name_server: Option<NameServer>,
    pub(crate) built_in: Option<(&'static str, BuiltIn)>,
    /// In place of the home folder.
    pub(crate) working_folder: Option<PathBuf>,
    /// See [`TestEnvironment::executables`].
    pub(crate) executables: Option<Uncopied>,
    /// The node gets a copy of each real file that it looks for.
    pub(crate) copies_missed_files: bool,
}

impl FileSettings {
    /// Adds the folders of a test.
    pub(crate) fn add_test(&mut self, test: &TestEnvironment) {
        let rules = Arc::new(CopyRules::plain());

        let real = |folder: &PathBuf| unwatched(|| folder.canonicalize()).ok();
        let mut folders: Vec<_> = test.folders.iter().filter_map(real).collect();
        // A folder comes right before those within it, which its copy includes.
        folders.compact_sort();
        self.executables = test.executables.clone().map(|folder| Uncopied::new(folder, &folders));
        folders.dedup_by(|inner, outer| inner.starts_with(outer));
        let copy = |folder: PathBuf| (folder.clone(), Source::WorkingCopy(folder, rules.clone()));
        self.initial.extend(folders.into_iter().map(copy));

        // This shows the links on the way to each copy.
        self.readable.extend_from_slice(&test.folders);
        self.readable.extend(test.executables.clone());
        self.working_folder = Some(test.working_folder.clone());
        self.copies_missed_files = true;
    }
}

/// Prepares the machine for a program, and returns its working folder.
pub(crate) fn prepare(machine: &Rc<Machine>, settings: &FileSettings) -> io::Result<Location> {
    let files = &machine.files;
    let vfs = Vfs::as_root(machine);
    let limit_bytes = settings.limit_bytes.unwrap_or(DEFAULT_LIMIT_BYTES);
    if let Some(disk) = &settings.disk
        && files.disk.begin_install(Path::new(""))
    {
        disk.install(&files.disk);
        if files.disk.origin().is_none() {
            initialise(&files.disk, FOLDER);
        }
    }
    files.note_image();
    settings.image.iter().try_for_each(|image| vfs.install_image(image))?;
    for (root, folders) in [(&files.disk, &DISK_FOLDERS[..]), (&files.memory, &MEMORY_FOLDERS)] {
        if root.begin_install(Path::new("")) {
            initialise(root, FOLDER);
            folders
                .iter()
                .try_for_each(|(path, mode)| install_standard_folder(root, Path::new(path), *mode))?;
        }
        root.set_limit(limit_bytes);
    }
    let folder = Program::folder(settings.program.as_ref());
    for (path, sink) in &settings.sinks {
        let (path, mut sinks) = (normal(&folder.join(path)), files.sinks.borrow_mut());
        sinks.retain(|(known, _)| *known != path);
        sinks.push((path, sink.clone()));
    }
    files.built_in.update(|earlier| settings.built_in.or(earlier));
    if let Some(server) = &settings.name_server {
        machine.sockets.name_server.get_or_init(|| server.clone());
    }
    if files.has_image() { vfs.mount_over_image(settings, folder) } else { vfs.add_files(settings, folder) }?;
    vfs.mount_all(settings, folder)?;
    if settings.has_tools {
        super::tools::add(machine);
    }
    if let Some(uncopied) = &settings.executables {
        files.uncopied.replace(Some(uncopied.clone()));
        // This copies the folders above them in every run.
        for folder in uncopied.folders() {
            vfs.entry_at(folder);
        }
    }
    files.missed.are_copied.update(|are_copied| are_copied || settings.copies_missed_files);
    let working_folder = settings.working_folder.as_deref().unwrap_or(Path::new(HOME));
    Ok(vfs.entry_at(working_folder).filter(Location::is_folder).unwrap_or_else(|| files.root()))
}

fn install_standard_folder(root: &Inode, path: &Path, mode: u32) -> io::Result<()> {
    let mut folder = root.clone();
    for name in path.iter().filter(|name| *name != "/") {
        let install = || folder.install(name, None).inspect(|inode| initialise(inode, mode));
        folder = folder.child(name).map_or_else(install, Ok)?;
    }
    Ok(())
}

impl Vfs<'_> {
    /// Adds the readable and the initial files of a program, whose relative paths start at `folder`.
    fn add_files(self, settings: &FileSettings, folder: &Path) -> io::Result<()> {
        let files = &self.machine.files;
        unwatched(|| files.real.grants.borrow_mut().extend(&settings.readable, settings.program.as_ref()));
        for (path, real) in &settings.mounted {
            unwatched(|| files.real.grants.borrow_mut().mount(&normal(&folder.join(path)), real));
        }
        let paths = settings.initial.iter().map(|(path, _)| normal(&folder.join(path)));
        let new: Vec<_> = paths.clone().filter(|path| files.disk.begin_install(path)).collect();
        for (path, (_, source)) in paths.zip(&settings.initial).filter(|(path, _)| new.contains(path)) {
            self.install_source(&path, source)
                .map_err(|error| io::Error::other(format!("initial file {}: {error}", path.display())))?;
        }
        Ok(())
    }

    pub(super) fn install_source(self, path: &Path, source: &Source) -> io::Result<()> {
        match source {
            Source::Bytes(bytes) => {
                let permissions = if bytes.starts_with(b"#!") { 0o700 } else { 0o600 };
                self.install(path, libc::S_IFREG | permissions, bytes).map(drop).map_err(io::Error::from)
            }
            Source::Folder | Source::EmptyFolder => {
                self.install(path, libc::S_IFDIR | 0o700, &[]).map(drop).map_err(io::Error::from)
            }
            Source::Real(real) => self.install_copy(path, real, LastLink::Follow),
            Source::WorkingCopy(real, rules) => {
                let origin = real_origin(real.clone(), rules).ok_or(io::ErrorKind::NotFound)?;
                self.machine.files.real.has_real_times.update(|has| has || rules.modified.is_some());
                self.install(path, FOLDER, &[])?.set_origin(origin);
                self.machine.files.working_copies.borrow_mut().push(path.to_owned());
                Ok(())
            }
        }
    }

    /// Creates an entry and the missing folders above it. It replaces a file, and joins a folder.
    pub(super) fn install(self, path: &Path, mode: u32, bytes: &[u8]) -> Result<Inode> {
        let bytes = (mode & libc::S_IFMT != libc::S_IFDIR).then_some(bytes);
        self.install_with(path, mode, &|folder, name| folder.install(name, bytes))
    }

    /// The same, where `create` makes the entry in its folder.
    fn install_with(
        self,
        path: &Path,
        mode: u32,
        create: &dyn Fn(&Inode, &OsStr) -> io::Result<Inode>,
    ) -> Result<Inode> {
        let is_folder = mode & libc::S_IFMT == libc::S_IFDIR;
        let last = if is_folder { LastLink::Follow } else { LastLink::Name };
        let find = || self.place(self.machine.files.root(), path, last);
        let place = match (find(), path.parent()) {
            (Err(Errno(libc::ENOENT)), Some(parent)) => {
                self.install(parent, FOLDER, &[]).and_then(|_| find())
            }
            (place, _) => place,
        }?;
        match &place.entry {
            Some(entry) if entry.is_folder() => {
                return require(is_folder, libc::EISDIR).and_then(|()| self.store_folder(entry));
            }
            Some(_) if is_folder => return Err(Errno(libc::ENOTDIR)),
            Some(Location { node: Node::Stored(_), .. }) => {
                self.store_folder(&place.folder)?.remove(&place.name)?
            }
            _ => {}
        }
        let inode = create(&self.store_folder(&place.folder)?, &place.name)?;
        initialise(&inode, mode);
        Ok(inode)
    }

    /// Copies only the owner's permissions, since the others depend on the real umask.
    pub(super) fn install_copy(self, path: &Path, real: &Path, last: LastLink) -> io::Result<()> {
        let named = |error: io::Error| io::Error::other(format!("cannot copy {}: {error}", real.display()));
        consulted::note(real, Aspect::Entry);
        let found =
            unwatched(|| if last == LastLink::Follow { real.metadata() } else { real.symlink_metadata() })
                .map_err(named)?;
        let mode = found.mode() & (libc::S_IFMT | 0o100) | 0o600;
        if found.is_dir() {
            self.install(path, mode, &[])?;
            consulted::note(real, Aspect::CopiedNames);
            let names = unwatched(|| fs::read_dir(real)?.map(|entry| Ok(entry?.file_name())).collect());
            let mut names: Vec<_> = io::Result::map_err(names, named)?;
            names.compact_sort();
            for name in names {
                self.install_copy(&path.join(&name), &real.join(&name), LastLink::Keep)?;
            }
        } else if found.is_symlink() {
            let target = unwatched(|| fs::read_link(real)).map_err(named)?;
            self.install(path, mode | 0o777, &[])?.metadata(|_, extras| extras.target = Some(target));
        } else if !found.is_file() {
            return Err(named(io::Error::other("it is not a file, folder or symbolic link")));
        } else if found.len() > BLOCK_BYTES {
            // A smaller file costs no more than its inode, and those of `/proc` and `/sys` do not know their lengths.
            let real =
                unwatched(|| fs::File::open(real).and_then(|_| std::path::absolute(real))).map_err(named)?;
            let bytes = SharedBytes::of_file(real, found.len());
            self.install_with(path, mode, &|folder, name| folder.install_shared(name, &bytes))?;
        } else {
            self.install(path, mode, &unwatched(|| fs::read(real)).map_err(named)?)?;
        }
        Ok(())
    }
}
