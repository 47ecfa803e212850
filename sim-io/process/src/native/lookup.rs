//! Resolves a real path as Linux would for a node process.
//!
//! `fs::canonicalize` does not fit: it takes `/proc/self` for the simulator, always follows the last link, and does not say where a
//! failed lookup ended.
//!
//! Invariant: in a result, the folder of the process is `/proc/self`. A number under `/proc` is a foreign process.

use std::ffi::{OsStr, OsString, c_int};
use std::fs::{self, FileType};
use std::io;
use std::os::unix::ffi::OsStrExt;
use std::path::{Component, Path, PathBuf};

const OWN_FOLDER: &str = "/proc/self";
/// The running executable. It is not resolved further, because it stays valid when a build replaces the file.
pub(super) const OWN_EXECUTABLE: &str = "/proc/self/exe";

/// As `MAXSYMLINKS` of Linux.
const MAX_LINKS: usize = 40;

/// Whether a symbolic link at the end of a path is followed.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum LastLink {
    Follow,
    Keep,
}

/// The result of a lookup.
#[derive(Debug)]
pub(super) struct Target {
    /// Absolute, and without links as far as it exists.
    pub(super) path: PathBuf,
    pub(super) kind: io::Result<FileType>,
    /// The symbolic links that were followed, in order.
    pub(super) links: Vec<PathBuf>,
}

/// The real file system as the process with this id sees it.
#[derive(Copy, Clone, Debug)]
pub(crate) struct Lookup(pub(crate) c_int);

impl Lookup {
    pub(super) fn of_simulator() -> Self {
        Self(std::process::id() as c_int)
    }

    fn own_folder(self) -> PathBuf {
        PathBuf::from(format!("/proc/{}", self.0))
    }

    /// The name of a resolved path in the simulator.
    pub(super) fn for_simulator(self, path: &Path) -> PathBuf {
        replace_prefix(path, Path::new(OWN_FOLDER), &self.own_folder())
    }

    fn for_node(self, path: &Path) -> PathBuf {
        replace_prefix(path, &self.own_folder(), Path::new(OWN_FOLDER))
    }

    /// The path of the folder that is open as the real descriptor `fd`.
    pub(crate) fn open_folder(self, fd: c_int) -> io::Result<PathBuf> {
        let link = self.own_folder().join(format!("fd/{fd}"));
        match fs::metadata(&link) {
            Ok(file) if file.is_dir() => Ok(self.for_node(&fs::read_link(link)?)),
            Ok(_) => Err(io::Error::from_raw_os_error(libc::ENOTDIR)),
            Err(_) => Err(io::Error::from_raw_os_error(libc::EBADF)),
        }
    }

    /// Whether the process runs the program at `path`.
    pub(crate) fn is_running(self, path: &Path) -> bool {
        fs::read_link(self.own_folder().join("exe")).is_ok_and(|executable| executable == path)
    }

    /// A relative path starts at the real working directory.
    pub(super) fn resolve(self, path: &Path, last: LastLink) -> Target {
        let mut remaining = reversed_names(&Path::new("/proc/self/cwd").join(path));
        let mut reached = PathBuf::from("/");
        let mut links = Vec::new();
        let kind = self.walk(&mut reached, &mut remaining, &mut links, last);
        reached.extend(remaining.iter().rev());
        Target { path: self.for_node(&normal(&reached)), kind, links }
    }

    /// Moves names from `remaining` to `reached` until none is left or one cannot be looked up.
    fn walk(
        self,
        reached: &mut PathBuf,
        remaining: &mut Vec<OsString>,
        links: &mut Vec<PathBuf>,
        last: LastLink,
    ) -> io::Result<FileType> {
        let own_executable = self.own_folder().join("exe");
        while let Some(name) = remaining.pop() {
            match name.as_bytes() {
                b"" | b"." => continue,
                b".." => {
                    reached.pop();
                    continue;
                }
                _ => reached.push(name),
            }
            let kind = fs::symlink_metadata(&reached)?.file_type();
            if remaining.is_empty() && (!kind.is_symlink() || last == LastLink::Keep) {
                return Ok(kind);
            }
            if remaining.is_empty() && *reached == own_executable {
                break;
            }
            if kind.is_symlink() {
                links.push(self.for_node(reached));
                if links.len() > MAX_LINKS {
                    return Err(io::Error::from_raw_os_error(libc::ELOOP));
                }
                let target = self.read_link(reached)?;
                reached.pop();
                if target.is_absolute() {
                    *reached = PathBuf::from("/");
                }
                remaining.extend(reversed_names(&target));
            } else if !kind.is_dir() {
                return Err(io::Error::from_raw_os_error(libc::ENOTDIR));
            }
        }
        Ok(fs::metadata(reached)?.file_type())
    }

    fn read_link(self, link: &Path) -> io::Result<PathBuf> {
        match link.to_str() {
            Some(OWN_FOLDER) => Ok(self.own_folder()),
            // The folders of all threads have the same entries.
            Some("/proc/thread-self") => Ok(self.own_folder().join(format!("task/{}", self.0))),
            _ => fs::read_link(link),
        }
    }
}

/// Unlike `Path::components`, this keeps a final `/` or `/.`, which makes Linux follow the link before it.
fn reversed_names(path: &Path) -> Vec<OsString> {
    let names = path.as_os_str().as_bytes().rsplit(|byte| *byte == b'/');
    names.map(|name| OsStr::from_bytes(name).to_owned()).collect()
}

fn replace_prefix(path: &Path, old: &Path, new: &Path) -> PathBuf {
    path.strip_prefix(old).map_or_else(|_| path.to_owned(), |rest| new.iter().chain(rest).collect())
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
    use std::os::unix::fs::{MetadataExt, symlink};

    use super::*;

    #[test]
    fn every_short_path_resolves_as_in_linux() {
        let temporary = tempfile::tempdir().unwrap();
        let root = temporary.path().join("1/2/3/4");
        fs::create_dir_all(root.join("dir/dir")).unwrap();
        for folder in [root.clone(), root.join("dir")] {
            fs::File::create_new(folder.join("file")).unwrap();
            symlink(root.join("dir/dir"), folder.join("absolute")).unwrap();
            for (link, target) in [("up", ".."), ("loop", "loop"), ("broken", "none"), ("chain", "up/file")] {
                symlink(target, folder.join(link)).unwrap();
            }
        }
        let names = ["", ".", "..", "dir", "file", "absolute", "up", "loop", "broken", "chain"];
        let mut paths = vec![root.display().to_string()];
        for _ in 0..3 {
            paths = paths.iter().flat_map(|path| names.map(|name| format!("{path}/{name}"))).collect();
        }
        let inode =
            |file: io::Result<fs::Metadata>| file.map(|file| file.ino()).map_err(|error| error.kind());
        for path in paths {
            for (last, expected) in
                [(LastLink::Follow, fs::metadata(&path)), (LastLink::Keep, fs::symlink_metadata(&path))]
            {
                let target = Lookup::of_simulator().resolve(Path::new(&path), last);
                let found = target.kind.and_then(|_| fs::symlink_metadata(&target.path));
                if found.is_ok() && last == LastLink::Follow {
                    assert_eq!(target.path, fs::canonicalize(&path).unwrap());
                }
                assert_eq!(inode(found), inode(expected), "{path} {last:?}");
            }
        }
    }
}
