//! The real files that a node sees, by their paths in the node. All others are hidden.
//!
//! | grant | visible |
//! |---|---|
//! | the system's libraries, programs and time zones; paths given to `Process::reads` | everything below |
//! | the program given to `exec` with its interpreters, or else the test's executable | the file |
//! | a folder in the program's `PATH` | its executable files |
//!
//! The folders and links on the way to a grant are visible too, without their other entries. A node with an image has only the
//! grants that the test has named.
#![expect(clippy::disallowed_methods, reason = "these files are real")]

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::MetadataExt;
use std::path::{Component, Path, PathBuf};
use std::process::Command;
use std::sync::{Arc, LazyLock};
use std::{env, fs};

use sim_ordered::OrderedMap;

use super::interpreter::interpreter;
use crate::HOME;
use crate::consulted::{self, Aspect};

const SYSTEM_PATHS: [&str; 14] = [
    "/lib",
    "/lib64",
    "/usr/lib",
    "/usr/lib64",
    "/usr/local/lib",
    "/etc/ld.so.cache",
    "/usr/share/zoneinfo",
    "/bin",
    "/sbin",
    "/usr/bin",
    "/usr/sbin",
    "/usr/libexec",
    "/usr/local/bin",
    "/usr/local/sbin",
];

/// Where glibc searches for a program if there is no `PATH`.
const DEFAULT_PATH: &str = "/bin:/usr/bin";

/// As `MAXSYMLINKS` of Linux.
pub(crate) const MAX_LINKS: usize = 40;
/// Linux loads at most five nested scripts, an executable and its dynamic linker.
const MAX_LOADED_FILES: usize = 7;

/// The program that a test has named, with its `PATH` and working directory.
pub(crate) struct Program {
    name: PathBuf,
    search_path: Vec<PathBuf>,
    folder: PathBuf,
}

impl Program {
    pub(crate) fn of(command: &Command) -> Self {
        let path = command.get_envs().find_map(|(name, value)| value.filter(|_| name == "PATH"));
        let search_path = env::split_paths(path.unwrap_or(OsStr::new(DEFAULT_PATH))).collect();
        let folder = normal(&Path::new(HOME).join(command.get_current_dir().unwrap_or(Path::new(""))));
        Self { name: command.get_program().into(), search_path, folder }
    }

    /// The first working directory of a node that runs `program`.
    pub(crate) fn folder(program: Option<&Self>) -> &Path {
        program.map_or(Path::new(HOME), |program| &program.folder)
    }

    /// The paths that `execvp` tries.
    fn candidates(&self) -> Vec<PathBuf> {
        if self.name.as_os_str().as_bytes().contains(&b'/') {
            return vec![self.name.clone()];
        }
        self.search_path.iter().map(|folder| folder.join(&self.name)).collect()
    }
}

/// What a path of the node shows. A later variant shows more.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Grant {
    Ancestor,
    Programs(PathBuf),
    Tree(PathBuf),
    Link,
}

#[derive(Clone, Debug)]
struct Entry {
    grant: Grant,
    /// Paths that the test has not named depend on the machine, so a listing leaves them out.
    is_listed: bool,
}

/// The grants of one machine. Keys are absolute, without `.` and `..`. Methods that add or find read the real file system.
#[derive(Clone, Default, Debug)]
pub(crate) struct Grants(Arc<OrderedMap<OsString, Entry>>);

static SYSTEM: LazyLock<Grants> = LazyLock::new(|| {
    let mut grants = Grants::default();
    for path in SYSTEM_PATHS {
        grants.add(Path::new(path), Path::new("/"), Grant::Tree, true);
    }
    grants
});

impl Grants {
    /// The grants of every node.
    pub(crate) fn system() -> Self {
        // Each start of a node comes here, and the reports alone would take a seventieth of a short seed.
        if consulted::has_listener() {
            let granted = SYSTEM.0.keys().map(Path::new);
            granted.chain(SYSTEM_PATHS.map(Path::new)).for_each(|path| consulted::note(path, Aspect::Entry));
        }
        SYSTEM.clone()
    }

    /// Adds the grants of one program.
    pub(crate) fn extend(&mut self, readable: &[PathBuf], program: Option<&Program>) {
        let folder = Program::folder(program);
        readable.iter().for_each(|path| self.add(path, folder, Grant::Tree, true));
        let Some(program) = program else {
            return env::current_exe().iter().for_each(|path| self.add(path, folder, Grant::Tree, false));
        };
        for path in program.search_path.iter().filter(|path| path.is_absolute()) {
            self.add(path, folder, Grant::Programs, false);
        }
        for mut path in program.candidates() {
            for _ in 0..MAX_LOADED_FILES {
                consulted::note(&path, Aspect::Entry);
                // Opening a pipe or a device has effects.
                if !path.is_file() {
                    break;
                }
                self.add(&path, folder, Grant::Tree, false);
                let Some(next) = fs::File::open(&path).ok().as_ref().and_then(interpreter) else { break };
                path = next;
            }
        }
    }

    /// Shows the real file or folder `real` at the absolute `path`.
    pub(crate) fn mount(&mut self, path: &Path, real: &Path) {
        if let Some(Resolved { target, .. }) = resolve(real) {
            self.insert(&target, Grant::Tree(target.clone()), false);
            self.insert(path, Grant::Tree(target), true);
        }
    }

    /// As [`Grants::mount`], without showing `real` under its own path. Returns whether it exists.
    pub(crate) fn bind(&mut self, path: &Path, real: &Path) -> bool {
        resolve(real).map(|found| self.insert(path, Grant::Tree(found.target), true)).is_some()
    }

    /// Shows the target of a visible link, as the certificates in `/etc/ssl` require.
    pub(crate) fn add_target_of(&mut self, link: &Path) {
        let Some(Resolved { target, way }) = resolve(link) else { return };
        // The node has its own devices and time zone, and a link to a folder above would show the link's hidden neighbours.
        let is_device = target.starts_with("/dev") && !target.starts_with("/dev/shm");
        if is_device || target.starts_with("/sys") || link.starts_with(&target) {
            return;
        }
        for (path, grant) in way.into_iter().chain([(target.clone(), Grant::Tree(target))]) {
            if path != Path::new("/etc/localtime") && self.covering(&path).is_none() {
                self.insert(&path, grant, false);
            }
        }
    }

    /// A relative path starts at the real working directory, and appears at `folder` too.
    fn add(&mut self, path: &Path, folder: &Path, grant: fn(PathBuf) -> Grant, is_listed: bool) {
        let name = normal(&folder.join(path));
        if name.starts_with("/proc") {
            return self.insert(&name, grant(name.clone()), false);
        }
        let Some(Resolved { target, way }) = resolve(path) else { return };
        way.into_iter().for_each(|(path, grant)| self.insert(&path, grant, false));
        self.insert(&target, grant(target.clone()), false);
        self.insert(&name, grant(target), is_listed);
    }

    fn insert(&mut self, path: &Path, mut grant: Grant, is_listed: bool) {
        for path in path.ancestors() {
            let entry = Arc::make_mut(&mut self.0)
                .entry(path.into())
                .or_insert(Entry { grant: Grant::Ancestor, is_listed });
            entry.is_listed |= is_listed;
            if grant > entry.grant {
                entry.grant = grant;
            }
            grant = Grant::Ancestor;
        }
    }

    fn get(&self, path: &Path) -> Option<&Grant> {
        self.0.get(path.as_os_str()).map(|entry| &entry.grant)
    }

    /// The real path of the grant that has exactly this name.
    pub(crate) fn exact(&self, path: &Path) -> Option<PathBuf> {
        match self.get(path)? {
            Grant::Tree(real) => Some(real.clone()),
            Grant::Link => Some(path.to_owned()),
            Grant::Ancestor | Grant::Programs(_) => None,
        }
    }

    /// The real path of `path`, if it is in a granted folder or is one.
    pub(crate) fn covering(&self, path: &Path) -> Option<PathBuf> {
        let is_program = |real: &PathBuf| {
            consulted::note(real, Aspect::Entry);
            fs::metadata(real).is_ok_and(|file| file.is_file() && file.mode() & 0o111 != 0)
        };
        path.ancestors().enumerate().find_map(|(depth, folder)| match self.get(folder)? {
            Grant::Tree(real) if depth == 0 => Some(real.clone()),
            Grant::Tree(real) => Some(real.join(path.strip_prefix(folder).ok()?)),
            Grant::Programs(real) if depth == 1 => Some(real.join(path.file_name()?)).filter(is_program),
            _ => None,
        })
    }

    /// Whether `path` is a folder on the way to a grant.
    pub(crate) fn is_ancestor(&self, path: &Path) -> bool {
        matches!(self.get(path), Some(Grant::Ancestor | Grant::Programs(_)))
    }

    /// Whether the test has named `path` or a path below it.
    pub(crate) fn is_listed(&self, path: &Path) -> bool {
        self.0.get(path.as_os_str()).is_some_and(|entry| entry.is_listed)
    }

    /// The names that grants add to a listing of `folder`.
    pub(crate) fn listed_in(&self, folder: &Path) -> Vec<OsString> {
        let listed = self.0.iter().filter(|(_, entry)| entry.is_listed).map(|(path, _)| Path::new(path));
        listed
            .filter(|path| path.parent() == Some(folder))
            .filter_map(|path| Some(path.file_name()?.into()))
            .collect()
    }
}

struct Resolved {
    target: PathBuf,
    /// The folders and links that the lookup has passed.
    way: Vec<(PathBuf, Grant)>,
}

/// Looks up a real path. It never enters `/proc`, whose links lead to every file.
fn resolve(path: &Path) -> Option<Resolved> {
    let reversed = |path: &Path| path.iter().rev().map(OsString::from).collect::<Vec<_>>();
    let mut remaining = reversed(&std::path::absolute(path).ok()?);
    let (mut target, mut way, mut links) = (PathBuf::new(), Vec::new(), 0);
    while let Some(name) = remaining.pop() {
        if name == ".." {
            way.push((target.is_dir().then(|| target.clone())?, Grant::Ancestor));
            target.pop();
        } else if name != "." {
            target.push(name);
            if target == Path::new("/proc") || links > MAX_LINKS {
                return None;
            }
            consulted::note(&target, Aspect::Entry);
            if fs::symlink_metadata(&target).ok()?.is_symlink() {
                remaining.extend(reversed(&fs::read_link(&target).ok()?));
                way.push((target.clone(), Grant::Link));
                target.pop();
                links += 1;
            }
        }
    }
    Some(Resolved { target, way })
}

/// Removes `.` and `..` from an absolute path, without regard to links.
pub(crate) fn normal(path: &Path) -> PathBuf {
    let mut normal = PathBuf::from("/");
    for component in path.components() {
        match component {
            Component::Normal(name) => normal.push(name),
            Component::ParentDir => drop(normal.pop()),
            Component::RootDir | Component::CurDir | Component::Prefix(_) => {}
        }
    }
    normal
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn every_short_path_resolves_as_in_linux() {
        let temporary = tempfile::tempdir().unwrap();
        let root = temporary.path().join("1/2/3/4");
        fs::create_dir_all(root.join("dir/dir")).unwrap();
        for folder in [root.clone(), root.join("dir")] {
            fs::File::create_new(folder.join("file")).unwrap();
            symlink(root.join("dir/dir"), folder.join("absolute")).unwrap();
            for (link, target) in [("up", ".."), ("loop", "loop"), ("broken", "none"), ("chain", "./up/file")]
            {
                symlink(target, folder.join(link)).unwrap();
            }
        }
        let names = ["..", "dir", "file", "absolute", "up", "loop", "broken", "chain"];
        let mut paths = vec![root];
        for _ in 0..3 {
            paths = paths.iter().flat_map(|path| names.map(|name| path.join(name))).collect();
        }
        for path in paths {
            assert_eq!(resolve(&path).map(|found| found.target), fs::canonicalize(&path).ok(), "{path:?}");
        }
    }
}
