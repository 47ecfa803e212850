//! Finds the real file behind a path, as Linux would for the thread that has named it.
//!
//! `canonicalize` cannot do that: the file need not exist, a link may lead to one that is about to be created, and `/proc/self` is the caller's.

use std::ffi::c_int;
use std::io;
use std::path::{Component, Path, PathBuf};

/// Linux gives up after so many links.
const MOST_LINKS: u32 = 40;

/// What a call does with a link at the end of its path.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum LastLink {
    Followed,
    Kept,
}

/// Both paths are absolute.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct RealPath {
    /// As the caller has written it.
    pub(super) named: PathBuf,
    /// Without links and dots.
    pub(super) resolved: PathBuf,
}

/// `folder` is a descriptor of `thread`, or `AT_FDCWD`. `None` if it is not open, so that the call fails.
pub(super) fn resolve(
    thread: c_int,
    folder: c_int,
    path: &Path,
    last_link: LastLink,
) -> io::Result<Option<RealPath>> {
    let entry_of_thread = PathBuf::from(format!("/proc/{thread}"));
    let start = match folder {
        _ if path.is_absolute() => PathBuf::new(),
        libc::AT_FDCWD => entry_of_thread.join("cwd").read_link()?,
        _ => match entry_of_thread.join(format!("fd/{folder}")).read_link() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            file => file?,
        },
    };
    // The link of a pipe or a socket is no path.
    let named = PathBuf::from_iter(entry_of_thread.join(start).join(path).components());

    let last_link =
        if path.as_os_str().as_encoded_bytes().ends_with(b"/") { LastLink::Followed } else { last_link };
    let mut walk = Walk { entry_of_thread, reached: PathBuf::new(), links: 0 };
    walk.follow(&named, last_link);
    Ok(Some(RealPath { named, resolved: walk.reached }))
}

/// The same for a path of the calling process.
pub(super) fn resolve_own(path: &Path) -> Option<PathBuf> {
    Some(resolve(std::process::id() as c_int, libc::AT_FDCWD, path, LastLink::Followed).ok()??.resolved)
}

struct Walk {
    entry_of_thread: PathBuf,
    reached: PathBuf,
    links: u32,
}

impl Walk {
    fn follow(&mut self, path: &Path, last_link: LastLink) {
        let mut components = path.components().peekable();
        while let Some(component) = components.next() {
            match component {
                Component::CurDir => {}
                Component::ParentDir => _ = self.reached.pop(),
                _ => {
                    self.reached.push(component);
                    if components.peek().is_some() || last_link == LastLink::Followed {
                        self.follow_link();
                    }
                }
            }
        }
    }

    fn follow_link(&mut self) {
        if ["/proc/self", "/proc/thread-self"].iter().any(|own| self.reached == Path::new(own)) {
            self.reached.clone_from(&self.entry_of_thread);
        } else if self.links < MOST_LINKS
            && let Ok(target) = self.reached.read_link()
        {
            self.links += 1;
            self.reached.pop();
            self.follow(&target, LastLink::Followed);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn links_are_followed_also_to_a_file_that_does_not_exist() {
        let temporary = tempfile::tempdir().unwrap();
        let root = temporary.path().canonicalize().unwrap();
        fs::create_dir_all(root.join("a/b")).unwrap();
        for (link, target) in [("deep", "a/b"), ("dangling", "deep/../new"), ("circle", "circle")] {
            symlink(target, root.join(link)).unwrap();
        }

        for (path, last_link, expected) in [
            ("deep/../x", LastLink::Kept, "a/x"),
            ("dangling", LastLink::Followed, "a/new"),
            ("dangling", LastLink::Kept, "dangling"),
            ("deep/", LastLink::Kept, "a/b"),
            ("circle", LastLink::Followed, "circle"),
        ] {
            let real = resolve(std::process::id() as c_int, libc::AT_FDCWD, &root.join(path), last_link);
            assert_eq!(real.unwrap().unwrap().resolved, root.join(expected), "{path}");
        }
    }
}
