//! Renames, whose error can depend on the version of the kernel.
//!
//! If several things are wrong with a call, POSIX lets it report any of them. A rename can have a trailing slash after a name that
//! is no folder, and also a target that contains the source. Up to Linux 6.18, `do_renameat2` in `fs/namei.c` tests the slash first.
//! Since 6.19, `__start_renaming` tests the ancestry first, and so does a node.
//!
//! Invariant: two errors count as equal only if the files show that both apply.

use std::ffi::{CStr, c_int, c_uint};
use std::fs;
use std::path::{Path, PathBuf};

use libc::{AT_FDCWD, EINVAL, ENOTDIR, ENOTEMPTY, RENAME_EXCHANGE, RENAME_NOREPLACE};

use super::caller::{Call, Caller};
use crate::native::natively;

pub const RENAME: Call = |c| {
    let source = c.name();
    let target = c.name();

    c.accept_any_of(competing_errors(source, target, 0));
    call!(c, rename(source.as_ptr(), target.as_ptr()));
};

pub const RENAME_WITH_FLAGS: Call = |c| {
    let source = c.name();
    let target = c.name();
    let flags = one_of!(c, RENAME_NOREPLACE, RENAME_EXCHANGE);

    c.accept_any_of(competing_errors(source, target, flags));
    call!(c, renameat2(AT_FDCWD, source.as_ptr(), AT_FDCWD, target.as_ptr(), flags));
};

/// An existing entry of a folder, as a rename sees it: a symbolic link at the end of the path is not followed.
struct Entry {
    path: PathBuf,
    is_folder: bool,
    has_slash: bool,
}

impl Entry {
    fn find(name: &CStr) -> Option<Self> {
        let name = name.to_str().ok()?;
        let relative = Path::new(".").join(name);
        let path = relative.parent()?.canonicalize().ok()?.join(relative.file_name()?);
        let is_folder = fs::symlink_metadata(&path).ok()?.is_dir();

        Some(Self { path, is_folder, has_slash: name.ends_with('/') })
    }

    fn contains(&self, other: &Self) -> bool {
        other.path != self.path && other.path.starts_with(&self.path)
    }
}

/// The two errors of a rename with both a wrong slash and a wrong ancestry. Any other rename has none.
fn competing_errors(source: &CStr, target: &CStr, flags: c_uint) -> &'static [c_int] {
    let Some((source, target)) = Entry::find(source).zip(Entry::find(target)) else { return &[] };

    let exchanges = flags == RENAME_EXCHANGE;
    let named_by_target = if exchanges { &target } else { &source };
    let source_has_wrong_slash = source.has_slash && !source.is_folder;
    let target_has_wrong_slash = target.has_slash && !named_by_target.is_folder;
    let has_wrong_slash = source_has_wrong_slash || target_has_wrong_slash;
    let is_nested = target.contains(&source) || source.contains(&target);

    match flags {
        _ if !has_wrong_slash || !is_nested => &[],
        // Every kernel reports the existing target first.
        RENAME_NOREPLACE => &[],
        RENAME_EXCHANGE => &[ENOTDIR, EINVAL],
        _ => &[ENOTDIR, ENOTEMPTY],
    }
}

/// The description of a rename that has failed with `error`.
fn described(source: &CStr, target: &CStr, error: c_int) -> String {
    let mut caller = Caller::new();
    caller.accept_any_of(competing_errors(source, target, 0));

    // SAFETY: the pointer is that of this thread's `errno`.
    unsafe { *libc::__errno_location() = error };
    caller.returned("rename", -1);
    caller.run(|_| {}, 0)
}

#[sim_io::test]
fn two_errors_are_equal_only_if_both_apply() {
    natively(|| {
        fs::create_dir_all("d/e").unwrap();
        fs::write("d/a", "").unwrap();
        fs::write("a", "").unwrap();
        std::os::unix::fs::symlink("d", "link").unwrap();
        let are_equal = |source, target, first, second| {
            described(source, target, first) == described(source, target, second)
        };

        assert!(are_equal(c"d/a", c"d/", ENOTDIR, ENOTEMPTY));
        assert!(are_equal(c"link/a", c"d/", ENOTDIR, ENOTEMPTY));
        assert!(!are_equal(c"d/a", c"d/", ENOTDIR, libc::EISDIR));
        for (source, target) in [(c"d/a", c"d"), (c"d/e", c"d/"), (c"a", c"d/"), (c"d/a", c"link/")] {
            assert!(!are_equal(source, target, ENOTDIR, ENOTEMPTY), "{source:?} to {target:?}");
        }
        String::new()
    });
}
