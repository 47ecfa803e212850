//! What a stream can do now: for code that stands between a program and its sockets, such as `epoll`.

/// What an end of a stream can do without waiting.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub struct Readiness {
    /// A read returns at once: with bytes, the end of the stream or an error.
    pub can_read: bool,
    /// A write returns at once.
    pub can_write: bool,
    /// The peer has sent all that it ever will.
    pub is_read_closed: bool,
    /// The stream takes no more bytes.
    pub is_write_closed: bool,
    /// The next call returns an error.
    pub has_failed: bool,
    /// Grows when bytes or the end of the stream arrive.
    pub arrived: u64,
}

impl Readiness {
    /// Of a connection that the kernel has forgotten.
    pub(super) const CLOSED: Self = Self {
        can_read: true,
        can_write: true,
        is_read_closed: true,
        is_write_closed: true,
        has_failed: false,
        arrived: u64::MAX,
    };
}
