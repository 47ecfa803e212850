//! Shared by pipes, sockets and `epoll`: blocking calls from non-blocking attempts, and the memory of their buffers.

use sim_io::net::Net;
use sim_runtime::Handle;
use sim_world::net::posix::BufferMemory;

use super::WaitQueue;
use crate::abi::{Errno, Result};

pub(crate) const AGAIN: Errno = Errno(libc::EAGAIN);

/// Calls `attempt`. If the call may block, repeats it after each edge while it fails with EAGAIN.
pub(crate) async fn retry<T>(
    queue: &WaitQueue,
    is_nonblocking: bool,
    mut attempt: impl FnMut() -> Result<T>,
) -> Result<T> {
    queue.until(|| Some(attempt()).filter(|result| is_nonblocking || !matches!(result, Err(AGAIN)))).await
}

/// The account of the calling node.
pub(crate) fn buffer_memory() -> BufferMemory {
    let world = Handle::current();
    world.device::<Net>().buffer_memory(world.owner().node)
}
