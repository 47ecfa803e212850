//! Reads and writes the memory of another process.
//!
//! Invariant: a place that the process does not have is its error (EFAULT), as with a real kernel.
#![allow(unsafe_code, reason = "the memory is another process's")]

use std::ffi::{CString, OsString, c_int, c_void};
use std::fs::File;
use std::io;
use std::mem::MaybeUninit;
use std::os::fd::FromRawFd;
use std::os::unix::ffi::OsStringExt;
use std::path::PathBuf;
use std::slice;

use crate::abi::{Errno, Ptr, Result, SigAction, SigInfo, SigSet, require};

/// The largest copy that the simulator allocates for. Larger transfers are made in parts.
pub(crate) const MAX_COPY_BYTES: usize = 16 << 20;

/// The memory of a process.
#[derive(Copy, Clone, Debug)]
pub(crate) struct Memory(pub(crate) c_int);

/// A type of which all bytes are valid, whatever they are, and none is padding that matters.
///
/// # Safety
/// It must be so.
pub(crate) unsafe trait Plain: Copy {}

macro_rules! plain {
    ($($type:ty),* $(,)?) => {$(
        // SAFETY: integers, and structures of C that consist of them.
        unsafe impl Plain for $type {}
    )*};
}

// SAFETY: an array has no bytes but those of its elements.
unsafe impl<T: Plain, const N: usize> Plain for [T; N] {}

plain!(u8, i16, u16, u32, i32, u64, i64, SigAction, SigInfo, SigSet, libc::rlimit, libc::signalfd_siginfo);
plain!(libc::itimerval, libc::sigevent, libc::timex);
plain!(libc::timespec, libc::timeval, libc::iovec, libc::epoll_event, libc::pollfd, libc::linger);
plain!(libc::sockaddr_in, libc::sockaddr_in6, libc::msghdr, libc::mmsghdr, libc::cmsghdr, libc::stat);
plain!(libc::clone_args, libc::ucred, libc::itimerspec, libc::sigaction, libc::utsname, libc::flock);
plain!(libc::sembuf, libc::semid_ds);
plain!(libc::shmid_ds, libc::statx, libc::statx_timestamp, libc::sysinfo, libc::rusage);

/// Memory that several processes can map, as a file without a place. `name` is shown in their `/proc/self/maps`.
///
/// # Errors
/// Those of the kernel: there is no descriptor left.
pub(crate) fn create_memory_file(name: &str) -> io::Result<File> {
    let name = CString::new(name)?;
    // SAFETY: the name ends with a zero, and the result is a descriptor that nobody owns yet.
    unsafe {
        match libc::memfd_create(name.as_ptr(), libc::MFD_CLOEXEC) {
            -1 => Err(io::Error::last_os_error()),
            descriptor => Ok(File::from_raw_fd(descriptor)),
        }
    }
}

pub(crate) fn page_bytes() -> u64 {
    // SAFETY: only integers.
    unsafe { libc::sysconf(libc::_SC_PAGESIZE) as u64 }
}

/// A value of zeros.
pub(crate) fn zeroed<T: Plain>() -> T {
    // SAFETY: all bytes make a `T`, says its trait.
    unsafe { MaybeUninit::zeroed().assume_init() }
}

/// The bytes of a value that was read from memory or made by [`zeroed`].
pub(crate) fn bytes_of<T: Plain>(value: &T) -> &[u8] {
    // SAFETY: the slice covers exactly the value, all of whose bytes are valid.
    unsafe { slice::from_raw_parts(std::ptr::from_ref(value).cast(), size_of::<T>()) }
}

fn copy_own(from: libc::iovec, to: libc::iovec) -> Result<()> {
    if from.iov_base as usize == 0 || to.iov_base as usize == 0 {
        return Err(Errno(libc::EFAULT));
    }
    // SAFETY: see `Memory::OWN`. A string is read beyond its end, but within its page.
    unsafe { libc::memmove(to.iov_base, from.iov_base, to.iov_len) };
    Ok(())
}

/// Every method fails with EFAULT where the process has no such memory. An address is a [`Ptr`] or a `u64`.
impl Memory {
    /// That of a task node, which is the simulator's own. Only null is noticed: its addresses must come from a valid system call.
    pub(crate) const OWN: Self = Self(-1);

    /// Fills `values` from `address` on.
    pub(crate) fn read<T: Plain>(self, address: impl Into<Ptr<T>>, values: &mut [T]) -> Result<()> {
        let len = size_of_val(values);
        if len == 0 {
            return Ok(());
        }
        let to = libc::iovec { iov_base: values.as_mut_ptr().cast(), iov_len: len };
        let from = libc::iovec { iov_base: address.into().address() as *mut c_void, iov_len: len };
        if self.0 == Self::OWN.0 {
            return copy_own(from, to);
        }
        // SAFETY: `to` is a slice that may be written with any bytes, and the kernel checks `from`.
        let count = unsafe { libc::process_vm_readv(self.0, &raw const to, 1, &raw const from, 1, 0) };
        require(count == len as isize, libc::EFAULT)
    }

    /// Copies `bytes` to `address`.
    pub(crate) fn write(self, address: impl Into<Ptr<u8>>, bytes: &[u8]) -> Result<()> {
        self.put_all(address, bytes)
    }

    /// The value at `address`.
    pub(crate) fn get<T: Plain>(self, address: impl Into<Ptr<T>>) -> Result<T> {
        let mut value = zeroed();
        self.read(address, slice::from_mut(&mut value))?;
        Ok(value)
    }

    /// The value at `address`, unless that is null.
    pub(crate) fn get_optional<T: Plain>(self, address: Ptr<T>) -> Result<Option<T>> {
        (!address.is_null()).then(|| self.get(address)).transpose()
    }

    /// Stores `value` at `address`.
    pub(crate) fn put<T: Plain>(self, address: impl Into<Ptr<T>>, value: T) -> Result<()> {
        self.put_all(address, &[value])
    }

    /// Stores `value` at `address`, unless that is null.
    pub(crate) fn put_optional<T: Plain>(self, address: Ptr<T>, value: T) -> Result<()> {
        if address.is_null() { Ok(()) } else { self.put(address, value) }
    }

    /// Stores `values` from `address` on, one after the other.
    pub(crate) fn put_all<T: Plain>(self, address: impl Into<Ptr<T>>, values: &[T]) -> Result<()> {
        let len = size_of_val(values);
        if len == 0 {
            return Ok(());
        }
        let from = libc::iovec { iov_base: values.as_ptr().cast_mut().cast(), iov_len: len };
        let to = libc::iovec { iov_base: address.into().address() as *mut c_void, iov_len: len };
        if self.0 == Self::OWN.0 {
            return copy_own(from, to);
        }
        // SAFETY: `from` is a slice, which the kernel only reads; it checks `to`.
        let count = unsafe { libc::process_vm_writev(self.0, &raw const from, 1, &raw const to, 1, 0) };
        require(count == len as isize, libc::EFAULT)
    }

    /// `count` values from `address` on. Fails with ENOMEM above [`MAX_COPY_BYTES`].
    pub(crate) fn array<T: Plain>(self, address: impl Into<Ptr<T>>, count: usize) -> Result<Vec<T>> {
        require(count <= MAX_COPY_BYTES / size_of::<T>(), libc::ENOMEM)?;
        let mut values = vec![zeroed(); count];
        self.read(address, &mut values)?;
        Ok(values)
    }

    /// `len` bytes from `address` on. Fails with ENOMEM above [`MAX_COPY_BYTES`].
    pub(crate) fn bytes(self, address: impl Into<Ptr<u8>>, len: usize) -> Result<Vec<u8>> {
        self.array(address, len)
    }

    /// The bytes from `address` up to a zero, or the first `max_len` of them.
    pub(crate) fn string(self, address: impl Into<Ptr<u8>>, max_len: usize) -> Result<Vec<u8>> {
        /// An aligned block never reaches into the next page, which may not be there.
        const BLOCK: usize = 512;
        let (address, mut text, mut block) = (address.into(), Vec::new(), [0; BLOCK]);
        while text.len() < max_len {
            let at = address.at(text.len());
            let part = &mut block[..(BLOCK - at.address() as usize % BLOCK).min(max_len - text.len())];
            self.read(at, part)?;
            if let Some(end) = part.iter().position(|byte| *byte == 0) {
                text.extend_from_slice(&part[..end]);
                break;
            }
            text.extend_from_slice(part);
        }
        Ok(text)
    }

    /// The path that begins at `address` and ends with a zero.
    pub(crate) fn path(self, address: impl Into<Ptr<u8>>) -> Result<PathBuf> {
        const MAX_LEN: usize = libc::PATH_MAX as usize;
        let text = self.string(address, MAX_LEN)?;
        if text.len() < MAX_LEN {
            Ok(OsString::from_vec(text).into())
        } else {
            Err(Errno(libc::ENAMETOOLONG))
        }
    }
}
