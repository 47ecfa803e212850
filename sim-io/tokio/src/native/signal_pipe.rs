//! Finds the pair of sockets that tokio makes for signals, when a process builds its first runtime.

use std::cell::Cell;
use std::ffi::c_int;
use std::sync::atomic::{AtomicI32, Ordering};

/// A new pipe gets this descriptor and the next, so that they are the same in each start of the test. They are above those that a test
/// has by chance, and below the usual limit.
const HIGH: c_int = 1_000;

/// For the first socket of each pair, the second one; or 0. The test may have built a runtime before we do.
static PEERS: [AtomicI32; 1_024] = [const { AtomicI32::new(0) }; _];

#[derive(Copy, Clone, PartialEq, Eq)]
enum Search {
    None,
    UnderWay,
    Found([c_int; 2]),
}

thread_local! {
    static SEARCH: Cell<Search> = const { Cell::new(Search::None) };
}

fn peer_of(descriptor: c_int) -> Option<&'static AtomicI32> {
    PEERS.get(usize::try_from(descriptor).ok()?)
}

/// Calls `build`, which builds a runtime, and returns the pipe that this uses.
pub(super) fn find<T>(build: impl FnOnce() -> T) -> (T, Option<[c_int; 2]>) {
    SEARCH.set(Search::UnderWay);
    let result = build();
    match SEARCH.replace(Search::None) {
        Search::Found(pair) => (result, Some(pair)),
        Search::None | Search::UnderWay => (result, None),
    }
}

/// The caller has made `pair`, and nobody else has it yet.
pub(super) fn note_pair(pair: &mut [c_int; 2]) {
    if SEARCH.get() != Search::UnderWay {
        peer_of(pair[0]).inspect(|peer| peer.store(pair[1], Ordering::Relaxed));
        return;
    }

    SEARCH.set(Search::None);
    for end in &mut *pair {
        // SAFETY: the descriptor is open, and is replaced where the caller has it.
        unsafe {
            if let high @ 0.. = libc::fcntl(*end, libc::F_DUPFD_CLOEXEC, HIGH) {
                libc::close(std::mem::replace(end, high));
            }
        }
    }
    SEARCH.set(Search::Found(*pair));
}

/// Each runtime copies the first socket.
#[inline]
pub(super) fn note_fcntl(descriptor: c_int, command: c_int) {
    if command == libc::F_DUPFD_CLOEXEC
        && SEARCH.get() == Search::UnderWay
        && let Some(peer @ 1..) = peer_of(descriptor).map(|peer| peer.load(Ordering::Relaxed))
        // The runtime also copies its epoll, which may have the number of a pair that is closed by now.
        && is_socket(descriptor)
    {
        SEARCH.set(Search::Found([descriptor, peer]));
    }
}

fn is_socket(descriptor: c_int) -> bool {
    // SAFETY: the structure consists of integers, and the call only fills it.
    unsafe {
        let mut status: libc::stat = std::mem::zeroed();
        libc::fstat(descriptor, &raw mut status) == 0 && status.st_mode & libc::S_IFMT == libc::S_IFSOCK
    }
}
