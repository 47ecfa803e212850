//! The errors and paths of the simulated machine, which follows Unix on every host.
//!
//! | | on Unix | on Windows |
//! |---|---|---|
//! | an error | the host's error of that number | the kind and the text that it has on Linux, and no number |
//! | separators in the paths of a program | `/` | `/`, and the `\` that `Path::join` writes |
//! | separator in the paths that we make or hash | `/` | `/` |
//!
//! Invariant: a run on Windows has the digest that it has on Linux. So nothing else in the simulated machine calls
//! `Error::from_raw_os_error`, `Path::join` or `Path::components`, which follow the host. The exception is a program that prints an
//! error with `Debug`, as `unwrap` does: std writes `Os { .. }` on Linux, and `Custom { .. }` here.
//! Not here: the paths of source files (`sim_runtime::frames::with_slashes`).

use std::borrow::Cow;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

/// The error for a constant of `libc`, such as `ENOENT`.
#[cfg(unix)]
#[inline]
pub(crate) fn os_error(errno: i32) -> std::io::Error {
    std::io::Error::from_raw_os_error(errno)
}

/// Windows has other meanings for these numbers: 17 is not `EEXIST` there, but a move to another drive.
#[cfg(not(unix))]
pub(crate) use as_on_linux::os_error;

#[cfg(any(not(unix), all(test, target_os = "linux", target_env = "gnu")))]
mod as_on_linux {
    use std::io::{Error, ErrorKind, ErrorKind::*};

    /// The constant of the host, the number on Linux, the kind if stable Rust has a name for it, and glibc's text.
    const ERRORS: [(i32, i32, Option<ErrorKind>, &str); 30] = [
        (libc::EPERM, 1, Some(PermissionDenied), "Operation not permitted"),
        (libc::ENOENT, 2, Some(NotFound), "No such file or directory"),
        (libc::EIO, 5, None, "Input/output error"),
        (libc::EBADF, 9, None, "Bad file descriptor"),
        (libc::EAGAIN, 11, Some(WouldBlock), "Resource temporarily unavailable"),
        (libc::EACCES, 13, Some(PermissionDenied), "Permission denied"),
        (libc::EBUSY, 16, Some(ResourceBusy), "Device or resource busy"),
        (libc::EEXIST, 17, Some(AlreadyExists), "File exists"),
        (libc::ENOTDIR, 20, Some(NotADirectory), "Not a directory"),
        (libc::EISDIR, 21, Some(IsADirectory), "Is a directory"),
        (libc::EINVAL, 22, Some(InvalidInput), "Invalid argument"),
        (libc::EMFILE, 24, None, "Too many open files"),
        (libc::EFBIG, 27, Some(FileTooLarge), "File too large"),
        (libc::ENOSPC, 28, Some(StorageFull), "No space left on device"),
        (libc::EPIPE, 32, Some(BrokenPipe), "Broken pipe"),
        (libc::ENAMETOOLONG, 36, Some(InvalidFilename), "File name too long"),
        (libc::ENOTEMPTY, 39, Some(DirectoryNotEmpty), "Directory not empty"),
        (libc::EMSGSIZE, 90, None, "Message too long"),
        (libc::EAFNOSUPPORT, 97, None, "Address family not supported by protocol"),
        (libc::EADDRINUSE, 98, Some(AddrInUse), "Address already in use"),
        (libc::EADDRNOTAVAIL, 99, Some(AddrNotAvailable), "Cannot assign requested address"),
        (libc::ENETUNREACH, 101, Some(NetworkUnreachable), "Network is unreachable"),
        (libc::ECONNABORTED, 103, Some(ConnectionAborted), "Software caused connection abort"),
        (libc::ECONNRESET, 104, Some(ConnectionReset), "Connection reset by peer"),
        (libc::ENOBUFS, 105, None, "No buffer space available"),
        (libc::EISCONN, 106, None, "Transport endpoint is already connected"),
        (libc::ENOTCONN, 107, Some(NotConnected), "Transport endpoint is not connected"),
        (libc::ETIMEDOUT, 110, Some(TimedOut), "Connection timed out"),
        (libc::ECONNREFUSED, 111, Some(ConnectionRefused), "Connection refused"),
        (libc::EALREADY, 114, None, "Operation already in progress"),
    ];

    pub(crate) fn os_error(errno: i32) -> Error {
        // `ErrorKind::Uncategorized` is unstable, but std gives it to each number that it does not know.
        let uncategorized = Error::from_raw_os_error(i32::MAX).kind();

        match ERRORS.iter().find(|(constant, ..)| *constant == errno) {
            Some((_, number, kind, text)) => {
                Error::new(kind.unwrap_or(uncategorized), format!("{text} (os error {number})"))
            }
            None => Error::new(uncategorized, format!("errno {errno}")),
        }
    }

    #[cfg(all(test, unix))]
    #[test]
    fn each_error_has_the_kind_and_the_text_of_the_real_one() {
        // A stable program cannot name these kinds, so it cannot tell them from `Uncategorized` in a `match`.
        let stable = |kind: ErrorKind| match format!("{kind:?}").as_str() {
            "InputOutputError" | "TooManyOpenFiles" => Error::from_raw_os_error(i32::MAX).kind(),
            _ => kind,
        };
        for (errno, ..) in ERRORS {
            let (ours, real) = (os_error(errno), Error::from_raw_os_error(errno));
            assert_eq!((ours.kind(), ours.to_string()), (stable(real.kind()), real.to_string()));
        }
    }
}

#[inline]
pub(crate) fn is_separator(byte: u8) -> bool {
    byte == b'/' || cfg!(windows) && byte == b'\\'
}

/// The name with these encoded bytes. On Windows it must be valid Unicode.
#[inline]
pub(crate) fn name_of(bytes: &[u8]) -> Option<&OsStr> {
    #[cfg(unix)]
    return Some(std::os::unix::ffi::OsStrExt::from_bytes(bytes));
    #[cfg(not(unix))]
    str::from_utf8(bytes).ok().map(OsStr::new)
}

/// The encoded names in `path`, with `..` and without `.`. A drive of Windows, such as `C:`, is a name like any other.
pub(crate) fn parts(path: &Path) -> impl Iterator<Item = &[u8]> {
    let parts = path.as_os_str().as_encoded_bytes().split(|byte| is_separator(*byte));
    parts.filter(|part| !matches!(*part, b"" | b"."))
}

/// Whether `path` ends with `/` or `/.`.
pub(crate) fn asks_for_a_folder(path: &Path) -> bool {
    matches!(*path.as_os_str().as_encoded_bytes(), [.., last, b'.'] | [.., last] if is_separator(last))
}

/// `path` with `/` for each separator.
#[inline]
pub(crate) fn with_slashes(path: &Path) -> Cow<'_, Path> {
    if cfg!(windows) { Cow::Owned(path.to_string_lossy().replace('\\', "/").into()) } else { path.into() }
}

/// The path of `name` in `folder`.
#[inline]
pub(crate) fn join(folder: &Path, name: impl AsRef<OsStr>) -> PathBuf {
    if !cfg!(windows) {
        return folder.join(name.as_ref());
    }

    let mut path = with_slashes(folder).into_owned().into_os_string();
    if path.as_encoded_bytes().last().is_some_and(|last| *last != b'/') {
        path.push("/");
    }
    path.push(name);
    path.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_that_the_host_has_joined_is_the_path_with_slashes() {
        let path = Path::new("/a").join(".").join("b");

        assert_eq!(Vec::from_iter(parts(&path)), [b"a", b"b"]);
        assert_eq!(with_slashes(&path).as_os_str(), "/a/./b");
        assert_eq!(join(&path, "c:d").as_os_str(), "/a/./b/c:d");
        assert_eq!(
            [path.join(""), path.join("."), path.join(".."), path].map(|path| asks_for_a_folder(&path)),
            [true, true, false, false]
        );
    }

    #[test]
    fn no_path_has_a_prefix() {
        assert_eq!(Vec::from_iter(parts(Path::new("//a/b/c"))), [b"a", b"b", b"c"]);
        assert_eq!(Vec::from_iter(parts(Path::new("c:/.."))), [b"c:", b".."]);
    }
}
