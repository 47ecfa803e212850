//! The real files that a node may read or execute. All others are hidden.
//!
//! | files | read | execute |
//! |---|---|---|
//! | libraries, time zones, the running executable, paths given to `Process::reads` | yes | yes |
//! | the program given to `exec`, its interpreters, programs in its `PATH` and in the system's folders | no | yes |
//!
//! Invariant: a grant covers the files below it, but never `/proc` of another process.
//! Not here: the targets of links in a readable folder (`policy`).

use std::env;
use std::ffi::OsStr;
use std::fs::FileType;
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::LazyLock;

use super::interpreter::loaded_files;
use super::lookup::{LastLink, Lookup, OWN_EXECUTABLE, normal};

/// Code and time zones, which are the same wherever a program runs. A program that cannot find its libraries does not start.
const ALWAYS_READABLE: [&str; 9] = [
    "/lib",
    "/lib64",
    "/usr/lib",
    "/usr/lib64",
    "/usr/local/lib",
    "/etc/ld.so.cache",
    "/usr/share/zoneinfo",
    OWN_EXECUTABLE,
    "/proc/self/maps",
];

/// Scripts start installed programs, as in `#!/usr/bin/env python3`.
const ALWAYS_EXECUTABLE: [&str; 7] =
    ["/bin", "/sbin", "/usr/bin", "/usr/sbin", "/usr/libexec", "/usr/local/bin", "/usr/local/sbin"];

/// Where glibc searches for a program if there is no `PATH`.
const DEFAULT_PATH: &str = "/bin:/usr/bin";

/// The program that a test has named, and its `PATH`.
pub(crate) struct Program {
    name: PathBuf,
    search_path: Vec<PathBuf>,
}

impl Program {
    pub(crate) fn of(command: &Command) -> Self {
        let path = command.get_envs().find_map(|(name, value)| value.filter(|_| name == "PATH"));
        let search_path = env::split_paths(path.unwrap_or(OsStr::new(DEFAULT_PATH))).collect();
        Self { name: command.get_program().into(), search_path }
    }

    /// The paths that `execvp` tries.
    fn candidates(&self) -> Vec<PathBuf> {
        if self.name.as_os_str().as_bytes().contains(&b'/') {
            return vec![self.name.clone()];
        }
        self.search_path.iter().map(|folder| folder.join(&self.name)).collect()
    }
}

/// The grants of one node process.
#[derive(Clone, Default, Debug)]
pub(crate) struct Grants {
    /// Readable paths, as the test wrote them and resolved.
    names: Vec<PathBuf>,
    /// Readable paths that are symbolic links. The link itself can be inspected.
    links: Vec<PathBuf>,
    /// Resolved paths.
    readable: Vec<PathBuf>,
    /// Resolved paths that can be executed but not read.
    executable: Vec<PathBuf>,
}

static SYSTEM: LazyLock<Grants> = LazyLock::new(|| {
    let mut grants = Grants::default();
    ALWAYS_READABLE.iter().for_each(|path| grants.add_readable(Path::new(path)));
    ALWAYS_EXECUTABLE.iter().for_each(|path| grants.add_executable(Path::new(path)));
    grants
});

impl Grants {
    /// The grants of every node, with `readable` and `program`.
    pub(crate) fn new(readable: &[PathBuf], program: Option<&Program>) -> Self {
        let mut grants = SYSTEM.clone();
        // In a node, a relative path is on the simulated disk.
        readable.iter().filter(|path| path.is_absolute()).for_each(|path| grants.add_readable(path));
        let Some(program) = program else { return grants };
        for folder in program.search_path.iter().filter(|folder| folder.is_absolute()) {
            grants.add_executable(folder);
        }
        for file in program.candidates().iter().flat_map(|path| loaded_files(Lookup::of_simulator(), path)) {
            if file.kind.as_ref().is_ok_and(FileType::is_file) && !grants.may_execute(&file.path) {
                grants.executable.push(file.path);
            }
        }
        grants
    }

    fn add_readable(&mut self, path: &Path) {
        let [link, target] =
            [LastLink::Keep, LastLink::Follow].map(|last| Lookup::of_simulator().resolve(path, last).path);
        if link != target {
            self.links.push(link);
        }
        add(&mut self.names, normal(path));
        add(&mut self.names, target.clone());
        add(&mut self.readable, target);
    }

    fn add_executable(&mut self, path: &Path) {
        add(&mut self.executable, Lookup::of_simulator().resolve(path, LastLink::Follow).path);
    }

    /// Whether `path`, without `.` and `..`, names a real file rather than one on the simulated disk.
    pub(crate) fn is_real(&self, path: &Path) -> bool {
        covers(&self.names, path)
    }

    pub(super) fn may_read(&self, resolved: &Path) -> bool {
        let is_granted = covers(&self.readable, resolved) || self.links.iter().any(|link| link == resolved);
        is_granted && !is_of_foreign_process(resolved)
    }

    pub(super) fn may_execute(&self, resolved: &Path) -> bool {
        covers(&self.executable, resolved) || self.may_read(resolved)
    }
}

fn covers(roots: &[PathBuf], path: &Path) -> bool {
    roots.iter().any(|root| path.starts_with(root))
}

fn add(roots: &mut Vec<PathBuf>, path: PathBuf) {
    if !roots.contains(&path) {
        roots.push(path);
    }
}

pub(super) fn is_of_foreign_process(resolved: &Path) -> bool {
    let name = resolved.strip_prefix("/proc").ok().and_then(|rest| rest.iter().next());
    name.is_some_and(|name| name.as_bytes().iter().all(u8::is_ascii_digit))
}
