//! madsim's stream, without its empty messages.
//!
//! madsim sends a message at each flush, even an empty one, and hyper flushes whenever it is woken. Both ends of an idle connection
//! would wake each other without end, and the benchmark would measure that.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};

use madsim::net::TcpStream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// A stream that flushes only after a write.
pub struct QuietStream {
    stream: TcpStream,
    needs_flush: bool,
}

impl QuietStream {
    pub fn new(stream: TcpStream) -> Self {
        Self { stream, needs_flush: false }
    }
}

impl AsyncRead for QuietStream {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context, buffer: &mut ReadBuf) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_read(cx, buffer)
    }
}

impl AsyncWrite for QuietStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.needs_flush = true;
        Pin::new(&mut self.stream).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context) -> Poll<io::Result<()>> {
        if self.needs_flush {
            ready!(Pin::new(&mut self.stream).poll_flush(cx))?;
            self.needs_flush = false;
        }
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }
}
