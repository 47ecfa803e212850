//! In a new node process: removes the access to real files, sockets and terminals that the fork has inherited.
//!
//! Neither barrier covers these: both check a file when it is opened.
#![allow(unsafe_code, reason = "descriptors and mappings are replaced behind their owners")]
#![expect(clippy::disallowed_methods, reason = "these files are real")]

use std::ffi::{OsStr, c_int, c_uint, c_void};
use std::fs::{self, File};
use std::io::{self, Read};
use std::os::fd::{AsRawFd, IntoRawFd, RawFd};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use rustix::process::{Resource, Rlimit, setrlimit};

/// Leaves the process with the descriptor `kept`, and with `/dev/null` as its standard streams.
///
/// # Safety
/// The process is a new fork with one thread, and never returns to the code that owns its descriptors.
pub(crate) unsafe fn release(kept: RawFd) -> io::Result<()> {
    // A core dump would be a real file in the real working directory.
    setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) })?;
    replace_standard_streams()?;
    close_others(kept)?;
    make_file_mappings_private()
}

/// The simulation answers for 0 to 2. They stay open, so that no real file gets one of these numbers.
fn replace_standard_streams() -> io::Result<()> {
    let null = File::options().read(true).write(true).open("/dev/null")?.into_raw_fd();
    for stream in 0..=libc::STDERR_FILENO {
        // SAFETY: only integers.
        if unsafe { libc::dup2(null, stream) } < 0 {
            return Err(io::Error::last_os_error());
        }
    }
    Ok(())
}

fn close_others(kept: RawFd) -> io::Result<()> {
    const FIRST: RawFd = libc::STDERR_FILENO + 1;
    let close_range = |first: RawFd, last: RawFd| {
        // SAFETY: see `release`.
        first > last
            || unsafe { libc::syscall(libc::SYS_close_range, first as c_uint, last as c_uint, 0) } == 0
    };
    if close_range(FIRST, kept - 1) && close_range(kept + 1, RawFd::MAX) {
        return Ok(());
    }
    // Older containers forbid `close_range`.
    let entries = fs::read_dir("/proc/self/fd")?.flatten();
    let open: Vec<RawFd> = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
    for fd in open.into_iter().filter(|fd| *fd >= FIRST && *fd != kept) {
        // SAFETY: see `release`.
        unsafe { libc::close(fd) };
    }
    Ok(())
}

/// A store to a shared mapping changes its file without a system call.
fn make_file_mappings_private() -> io::Result<()> {
    let mut maps = Vec::with_capacity(16 << 10);
    File::open("/proc/self/maps")?.read_to_end(&mut maps)?;
    maps.split(|byte| *byte == b'\n')
        .filter_map(SharedMapping::parse)
        .try_for_each(SharedMapping::make_private)
}

/// A shared mapping of a file that has a name.
struct SharedMapping<'a> {
    start: usize,
    len: usize,
    protection: c_int,
    offset: usize,
    path: &'a Path,
}

impl<'a> SharedMapping<'a> {
    /// Reads a line of `/proc/self/maps`: `start-end rwxs offset device inode path`.
    fn parse(line: &'a [u8]) -> Option<Self> {
        let number = |digits: &[u8]| usize::from_str_radix(str::from_utf8(digits).ok()?, 16).ok();
        let mut fields = line.splitn(6, |byte| *byte == b' ');
        let mut range = fields.next()?.split(|byte| *byte == b'-');
        let &[read, write, execute, b's'] = fields.next()? else { return None };
        let (start, end) = (number(range.next()?)?, number(range.next()?)?);
        let offset = number(fields.next()?)?;
        let path = fields.nth(2)?.trim_ascii_start();
        // Anonymous shared memory appears as a deleted file.
        if !path.starts_with(b"/") || path.ends_with(b" (deleted)") {
            return None;
        }
        let bit = |letter: u8, bit: c_int| if letter == b'-' { 0 } else { bit };
        let protection =
            bit(read, libc::PROT_READ) | bit(write, libc::PROT_WRITE) | bit(execute, libc::PROT_EXEC);
        Some(Self {
            start,
            len: end.checked_sub(start)?,
            protection,
            offset,
            path: OsStr::from_bytes(path).as_ref(),
        })
    }

    /// Maps the same bytes copy-on-write. A device, or a file that cannot be opened again, becomes inaccessible.
    fn make_private(self) -> io::Result<()> {
        const FLAGS: c_int = libc::MAP_FIXED | libc::MAP_PRIVATE | libc::MAP_NORESERVE;
        let file = self.path.is_file().then(|| File::open(self.path).ok()).flatten();
        let (protection, flags, fd, offset) = match &file {
            Some(file) => (self.protection, FLAGS, file.as_raw_fd(), self.offset as libc::off_t),
            None => (libc::PROT_NONE, FLAGS | libc::MAP_ANONYMOUS, -1, 0),
        };
        // SAFETY: the range is exactly one mapping. It keeps its contents, or every access to it faults.
        let mapped =
            unsafe { libc::mmap(self.start as *mut c_void, self.len, protection, flags, fd, offset) };
        if mapped == libc::MAP_FAILED { Err(io::Error::last_os_error()) } else { Ok(()) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_shared_mapping_of_a_named_file_is_parsed() {
        let line = *b"1000-3000 rw-s 00004000 fe:00 12    /a file";
        let SharedMapping { start, len, protection, offset, path } = SharedMapping::parse(&line).unwrap();
        assert_eq!((start, len, offset, path), (0x1000, 0x2000, 0x4000, Path::new("/a file")));
        assert_eq!(protection, libc::PROT_READ | libc::PROT_WRITE);
        assert!(SharedMapping::parse(b"1000-3000 rw-s 00000000 00:01 12 /dev/zero (deleted)").is_none());
        for (at, byte) in (0..line.len()).flat_map(|at| (0..=u8::MAX).map(move |byte| (at, byte))) {
            let mut damaged = line;
            damaged[at] = byte;
            if let Some(mapping) = SharedMapping::parse(&damaged) {
                assert!(damaged[13] == b's' && mapping.path.is_absolute(), "{}", damaged.escape_ascii());
            }
        }
    }
}
