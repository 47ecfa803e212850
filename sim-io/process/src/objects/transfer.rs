//! The buffers of one read or write, and its progress.
//!
//! Invariant: the simulator never allocates for the length that a program states. An object asks for as many bytes as it can take.

use std::ffi::c_int;

use crate::abi::{NO_ID, Pid, Ptr, Result, Ucred, require};
use crate::native::memory::{MAX_COPY_BYTES, Memory};

/// Linux transfers no more in one call (`MAX_RW_COUNT`).
const MAX_BYTES: usize = 0x7fff_f000;
/// No address of a process is higher.
const ADDRESS_LIMIT: u64 = 1 << 56;

enum Buffers {
    Process(Memory, Vec<(Ptr<u8>, usize)>),
    Simulator(Vec<u8>),
}

/// One read or write.
pub(crate) struct Transfer {
    buffers: Buffers,
    len: usize,
    done: usize,
    /// The offset of `pread` and `pwrite`. It does not advance.
    pub(crate) offset: Option<u64>,
    /// The flags of the open file, with `RWF_*` applied: `O_NONBLOCK`, `O_APPEND`, `O_SYNC` and so on.
    pub(crate) flags: c_int,
    pub(crate) caller: Ucred,
    /// `RLIMIT_FSIZE` of the caller. A write that fails with EFBIG under a limit raises SIGXFSZ.
    pub(crate) max_file_bytes: u64,
    /// Set by an object that waits with a timeout: a signal then ends the call with EINTR despite `SA_RESTART`.
    pub(crate) has_timeout: bool,
    /// Cleared by an object whose EPIPE comes without SIGPIPE.
    pub(crate) raises_sigpipe: bool,
}

impl Transfer {
    fn new(buffers: Buffers, len: usize) -> Self {
        Self {
            buffers,
            len: len.min(MAX_BYTES),
            done: 0,
            offset: None,
            flags: 0,
            caller: Ucred { process: Pid::INIT, user: NO_ID, group: NO_ID },
            max_file_bytes: u64::MAX,
            has_timeout: false,
            raises_sigpipe: true,
        }
    }

    fn of_parts(memory: Memory, parts: Vec<(Ptr<u8>, usize)>) -> Result<Self> {
        let is_valid =
            |(start, len): &(Ptr<u8>, usize)| start.address().saturating_add(*len as u64) < ADDRESS_LIMIT;
        require(parts.iter().all(is_valid), libc::EFAULT)?;
        let len = parts.iter().map(|(_, len)| MAX_BYTES.min(*len)).sum();
        Ok(Self::new(Buffers::Process(memory, parts), len))
    }

    /// One buffer of a process.
    pub(crate) fn single(memory: Memory, start: Ptr<u8>, len: usize) -> Result<Self> {
        Self::of_parts(memory, vec![(start, len)])
    }

    /// The buffers that an array of `iovec` names.
    pub(crate) fn vectored(memory: Memory, vectors: Ptr<libc::iovec>, count: usize) -> Result<Self> {
        require(count <= libc::UIO_MAXIOV as usize, libc::EINVAL)?;
        let vectors = memory.array(vectors, count)?;
        require(vectors.iter().all(|vector| isize::try_from(vector.iov_len).is_ok()), libc::EINVAL)?;
        Self::of_parts(
            memory,
            vectors.iter().map(|part| (Ptr::new(part.iov_base as u64), part.iov_len)).collect(),
        )
    }

    /// A write of `bytes` from the simulator, as in `sendfile`.
    pub(crate) fn from_bytes(bytes: Vec<u8>) -> Self {
        let len = bytes.len();
        Self::new(Buffers::Simulator(bytes), len)
    }

    /// A read of at most `len` bytes into the simulator. See [`Transfer::into_bytes`].
    pub(crate) fn to_bytes(len: usize) -> Self {
        Self::new(Buffers::Simulator(Vec::new()), len.min(MAX_COPY_BYTES))
    }

    /// The bytes that were read into the simulator.
    pub(crate) fn into_bytes(self) -> Vec<u8> {
        match self.buffers {
            Buffers::Simulator(bytes) => bytes,
            Buffers::Process(..) => Vec::new(),
        }
    }

    pub(crate) fn done(&self) -> usize {
        self.done
    }

    pub(crate) fn remaining(&self) -> usize {
        self.len - self.done
    }

    pub(crate) fn is_nonblocking(&self) -> bool {
        self.flags & libc::O_NONBLOCK != 0
    }

    /// Whether all buffers of the process start and end at multiples of `bytes`.
    pub(crate) fn is_aligned(&self, bytes: usize) -> bool {
        let Buffers::Process(_, parts) = &self.buffers else { return true };
        parts
            .iter()
            .all(|(start, len)| (start.address() as usize).is_multiple_of(bytes) && len.is_multiple_of(bytes))
    }

    /// In a read: stores as many of `bytes` as fit, and advances. Returns their number.
    pub(crate) fn put(&mut self, bytes: &[u8]) -> Result<usize> {
        let bytes = &bytes[..bytes.len().min(self.remaining())];
        match &mut self.buffers {
            Buffers::Simulator(buffer) => buffer.extend_from_slice(bytes),
            Buffers::Process(memory, parts) => {
                pieces(parts, self.done, bytes.len())
                    .try_for_each(|(at, range)| memory.write(at, &bytes[range]))?;
            }
        }
        self.done += bytes.len();
        Ok(bytes.len())
    }

    /// In a write: the next bytes, at most `max_len` and [`MAX_COPY_BYTES`]. Does not advance.
    pub(crate) fn peek(&self, max_len: usize) -> Result<Vec<u8>> {
        let len = max_len.min(self.remaining()).min(MAX_COPY_BYTES);
        match &self.buffers {
            Buffers::Simulator(buffer) => Ok(buffer[self.done..][..len].to_vec()),
            Buffers::Process(memory, parts) => {
                let mut bytes = vec![0; len];
                pieces(parts, self.done, len)
                    .try_for_each(|(at, range)| memory.read(at, &mut bytes[range]))?;
                Ok(bytes)
            }
        }
    }

    /// Counts `count` more bytes as transferred.
    pub(crate) fn advance(&mut self, count: usize) {
        self.done += count.min(self.remaining());
    }

    /// [`Transfer::peek`] and [`Transfer::advance`].
    pub(crate) fn take(&mut self, max_len: usize) -> Result<Vec<u8>> {
        self.peek(max_len).inspect(|bytes| self.advance(bytes.len()))
    }

    /// Counts nothing as transferred. A write whose sync has failed then reports its error.
    pub(crate) fn rewind(&mut self) {
        self.done = 0;
    }

    /// The result of the call. An error counts only if nothing was transferred.
    pub(crate) fn result(&self, outcome: Result<()>) -> Result<usize> {
        if self.done > 0 { Ok(self.done) } else { outcome.map(|()| 0) }
    }
}

/// Splits `len` bytes over `parts`, after their first `skip` bytes.
fn pieces(
    parts: &[(Ptr<u8>, usize)],
    mut skip: usize,
    len: usize,
) -> impl Iterator<Item = (Ptr<u8>, std::ops::Range<usize>)> {
    let mut end = 0;
    parts.iter().map_while(move |(address, part_len)| {
        let (start, skipped) = (end, skip.min(*part_len));
        skip -= skipped;
        end += (part_len - skipped).min(len - start);
        (start < len).then_some((address.at(skipped), start..end))
    })
}
