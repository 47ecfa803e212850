//! Calls on names, contents, locks and mappings of files. What differs between Linux's file systems is left out.

use std::ptr::null_mut;
use std::{fs, mem};

use libc::*;

use super::caller::{Call, Caller, Mapping};
use super::renames;

const MAPPED_BYTES: usize = 8_192;

pub const TREE: Call = |c| {
    call!(c, mkdir(c.pick(&[c"d"]).as_ptr(), 0o777));
    call!(c, symlink(target(c), c.pick(&[c"link"]).as_ptr()));
};

pub const CREATE: Call = |c| {
    let path = c.pick(&[c"a", c"a", c"b"]).as_ptr();
    let flags =
        one_of!(c, O_RDWR, O_RDWR, O_RDWR, O_RDONLY, O_WRONLY) | some_of!(c, O_APPEND, O_TRUNC, O_CLOEXEC);
    call!(c, open(path, flags | one_of!(c, O_CREAT), 0o666));
};

/// The target of a symbolic link. It is never the folder of the link or one above, so `..` stays in the working folder.
fn target(c: &mut Caller) -> *const c_char {
    c.pick(&[c"a", c"b", c"d", c"d/", c"e", c"d/a", c"link"]).as_ptr()
}

fn mode(c: &mut Caller) -> mode_t {
    one_of!(c, 0o777, 0o755, 0o700, 0o644, 0o500, 0o300, 0)
}

fn note_status(c: &mut Caller, call: impl FnOnce(&mut Caller, *mut stat) -> i64) -> i64 {
    // SAFETY: `stat` consists of integers.
    let mut status: stat = unsafe { mem::zeroed() };
    if call(c, &raw mut status) == 0 {
        let counts = (status.st_mode & S_IFMT != S_IFDIR).then_some((status.st_nlink, status.st_size));
        c.note(format_args!("mode {:o}, links and size {counts:?}", status.st_mode));
    }
    status.st_size
}

const FSTAT: Call = |c| _ = note_status(c, |c, status| call!(c, fstat(c.fd(), status)));

pub const NAMES: &[Call] = &[
    FSTAT,
    |c| {
        _ = call!(
            c,
            open(c.path(), one_of!(c, O_CREAT | O_RDWR, O_CREAT) | some_of!(c, O_EXCL, O_NOFOLLOW), mode(c))
        )
    },
    |c| {
        _ = call!(
            c,
            open(
                c.path(),
                one_of!(c, O_RDONLY, O_WRONLY, O_PATH) | some_of!(c, O_DIRECTORY, O_NOFOLLOW, O_TRUNC)
            )
        )
    },
    |c| _ = call!(c, openat(c.fd(), c.pick(&[c"a", c"e"]).as_ptr(), some_of!(c, O_CREAT), 0o644)),
    |c| _ = call!(c, close(c.fd())),
    |c| _ = call!(c, mkdir(c.path(), mode(c))),
    |c| _ = call!(c, rmdir(c.path())),
    |c| _ = call!(c, unlink(c.path())),
    renames::RENAME,
    renames::RENAME_WITH_FLAGS,
    |c| _ = call!(c, linkat(AT_FDCWD, c.path(), AT_FDCWD, c.path(), some_of!(c, AT_SYMLINK_FOLLOW))),
    |c| _ = call!(c, symlink(target(c), c.path())),
    |c| _ = call!(c, chmod(c.path(), mode(c))),
    |c| _ = call!(c, fchmod(c.fd(), mode(c))),
    |c| _ = call!(c, umask(one_of!(c, 0, 0o022, 0o077))),
    |c| _ = call!(c, access(c.path(), some_of!(c, R_OK, W_OK, X_OK))),
    |c| _ = call!(c, truncate(c.path(), c.offset())),
    |c| _ = note_status(c, |c, status| call!(c, stat(c.path(), status))),
    |c| _ = note_status(c, |c, status| call!(c, lstat(c.path(), status))),
    |c| {
        let len = call!(c, readlink(c.path(), c.buffer().cast(), c.size()));
        c.note_bytes(len);
    },
    |c| {
        let entries = fs::read_dir(c.pick(&[".", "d", "e", "link"]));
        c.returned("opendir", if entries.is_ok() { 0 } else { -1 });
        let mut names: Vec<_> =
            entries.into_iter().flatten().map(|entry| entry.unwrap().file_name()).collect();
        names.sort();
        c.note(names);
    },
];

pub const CONTENTS: &[Call] = &[
    CREATE,
    FSTAT,
    |c| _ = call!(c, pwrite(c.fd(), c.buffer(), c.size(), c.offset())),
    |c| _ = call!(c, pwritev(c.fd(), c.vectors().as_ptr(), 2, c.offset())),
    |c| {
        let len = call!(c, pread(c.fd(), c.buffer(), c.size(), c.offset()));
        c.note_bytes(len);
    },
    |c| _ = call!(c, lseek(c.fd(), c.offset(), one_of!(c, SEEK_SET, SEEK_CUR, SEEK_END, 9))),
    |c| _ = call!(c, ftruncate(c.fd(), c.offset())),
    |c| {
        _ = call!(
            c,
            fallocate(
                c.fd(),
                some_of!(c, FALLOC_FL_KEEP_SIZE, FALLOC_FL_KEEP_SIZE | FALLOC_FL_PUNCH_HOLE),
                c.offset(),
                c.offset()
            )
        )
    },
    |c| _ = call!(c, copy_file_range(c.fd(), null_mut(), c.fd(), &mut c.pick(&[0, 10, 6_000]), c.size(), 0)),
    |c| _ = call!(c, unlink(c.pick(&[c"b"]).as_ptr())),
];

fn range(c: &mut Caller, kind: c_int) -> flock {
    let (l_start, l_len) = (c.pick(&[0, 5, 10, 20]), c.pick(&[0, 1, 5, 10, -5]));
    flock { l_type: kind as _, l_whence: SEEK_SET as _, l_start, l_len, l_pid: 0 }
}

pub const LOCKS: &[Call] = &[
    CREATE,
    |c| _ = call!(c, flock(c.fd(), LOCK_NB | one_of!(c, LOCK_SH, LOCK_EX, LOCK_UN))),
    |c| {
        let (fd, command, kind) =
            (c.fd(), one_of!(c, F_SETLK, F_OFD_SETLK), one_of!(c, F_RDLCK, F_WRLCK, F_UNLCK));
        call!(c, fcntl(fd, command, &range(c, kind)));
    },
    |c| {
        let (fd, command, kind) = (c.fd(), one_of!(c, F_GETLK, F_OFD_GETLK), one_of!(c, F_RDLCK, F_WRLCK));
        let mut lock = range(c, kind);
        call!(c, fcntl(fd, command, &raw mut lock));
        // Linux may report any of several conflicting locks.
        c.note(c_int::from(lock.l_type) == F_UNLCK);
    },
];

/// Calls `call` with the index of a mapping, if there is one.
fn with_mapping(c: &mut Caller, call: fn(&mut Caller, usize, Mapping)) {
    if !c.mappings.is_empty() {
        let index = c.pick(&Vec::from_iter(0..c.mappings.len()));
        call(c, index, c.mappings[index]);
    }
}

/// How much of a mapping is inside its file.
fn mapped_len(c: &mut Caller, mapping: Mapping) -> usize {
    MAPPED_BYTES.min(note_status(c, |c, status| call!(c, fstat(mapping.file, status))) as usize)
}

pub const MAPPINGS: &[Call] = &[
    |c| {
        let (fd, protection) = (c.fd(), one_of!(c, PROT_READ, PROT_READ | PROT_WRITE));
        // SAFETY: the kernel chooses the address.
        let start = unsafe { mmap(null_mut(), MAPPED_BYTES, protection, MAP_SHARED, fd, 0) };
        if c.returned("mmap", if start == MAP_FAILED { -1 } else { 0 }) == 0 {
            let file = call!(c, fcntl(fd, F_DUPFD, 100)) as c_int;
            c.mappings.push(Mapping { start, file, protection });
        }
    },
    |c| {
        with_mapping(c, |c, _, mapping| {
            let len = mapped_len(c, mapping);
            // SAFETY: the bytes are mapped and inside the file, and the buffer is longer.
            unsafe { c.buffer().copy_from(mapping.start, len) };
            c.note_bytes(len as i64);
        })
    },
    |c| {
        with_mapping(c, |c, _, mapping| {
            let end = mapped_len(c, mapping);
            if end > 0 && mapping.protection & PROT_WRITE != 0 {
                let offset = c.below(end);
                let len = c.size().min(end - offset);
                // SAFETY: the bytes are writable and inside the file.
                unsafe { mapping.start.byte_add(offset).copy_from(c.buffer(), len) };
                c.note(format_args!("stores {len} bytes at {offset}"));
            }
        })
    },
    |c| {
        with_mapping(c, |c, index, Mapping { start, .. }| match c.below(3) {
            0 => {
                _ = call!(
                    c,
                    msync(start.byte_add(c.pick(&[0, 1, 4_096])), 100, some_of!(c, MS_SYNC, MS_ASYNC))
                )
            }
            1 => _ = call!(c, munmap(c.mappings.remove(index).start, MAPPED_BYTES)),
            _ => {
                let protection = one_of!(c, PROT_READ, PROT_READ | PROT_WRITE);
                if call!(c, mprotect(start, MAPPED_BYTES, protection)) == 0 {
                    c.mappings[index].protection = protection;
                }
            }
        })
    },
];
