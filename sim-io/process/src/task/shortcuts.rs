//! Short ways to the same sockets and `epoll`, for the three calls that a busy node makes most.
//!
//! A handler serves all flags, families and signals, and allocates its future. That is little beside the context switches of a process,
//! but a third of a round trip between task nodes.
//!
//! Invariant: a shortcut that returns `None` has changed nothing.

use std::ffi::{c_int, c_long};
use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;
use std::time::Duration;

use sim_runtime::time::sleep;

use super::thread::{Killed, TaskThread, Wait};
use crate::abi::{Errno, Fd};
use crate::native::fiber::Buffer;
use crate::native::memory::Memory;
use crate::objects::epoll::Epoll;
use crate::objects::socket::Socket;

impl TaskThread {
    /// A plain `send` or `recv` on a TCP socket that does not block.
    pub(super) fn transfer_at_once(&self, number: c_long, arguments: [u64; 6]) -> Option<i64> {
        let [descriptor, address, len, flags, peer, _] = arguments;
        let is_plain = flags as c_int & !libc::MSG_NOSIGNAL == 0 && peer == 0 && address != 0 && len != 0;
        if !is_plain || self.node.turns.is_due() {
            return None;
        }

        let Ok(file) = self.node.context.process.descriptors.get(Fd(descriptor as c_int)) else {
            return None;
        };
        let socket = file.downcast::<Socket>()?.plain_stream()?;
        let buffer = Buffer { address, len: len as usize };
        match number {
            _ if !file.is_nonblocking() => None,
            libc::SYS_sendto => socket.send_segment(buffer.bytes()).then_some(len as i64),
            _ => Some(match socket.receive_segment(buffer.len, |bytes| buffer.fill(bytes))? {
                Poll::Ready(count) => count as i64,
                Poll::Pending => -i64::from(libc::EAGAIN),
            }),
        }
    }

    /// The `epoll_wait` of the event loop.
    pub(super) fn wait_for_events(
        &self,
        epoll: &Epoll,
        [_, to, most, timeout_ms, ..]: [u64; 6],
    ) -> Result<i64, Killed> {
        let timeout_ms = timeout_ms as c_int;
        let mut timer = None;
        let events = poll_fn(|cx| {
            match epoll.report(most as c_int as usize, |events| Memory::OWN.put_all(to, events)) {
                Ok(0) if timeout_ms != 0 => epoll.queue.wait(cx.waker()),
                Ok(count) => return Poll::Ready(count as i64),
                Err(Errno(number)) => return Poll::Ready(-i64::from(number)),
            }
            if timeout_ms < 0 {
                return Poll::Pending;
            }

            let timer = timer.get_or_insert_with(|| sleep(Duration::from_millis(timeout_ms as u64)));
            Pin::new(timer).poll(cx).map(|()| 0)
        });
        self.wait(Wait::EventLoop, events)
    }
}
