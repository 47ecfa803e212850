//! A connection in memory that does all that the traits of I/O allow.
//!
//! | module | contents |
//! |---|---|
//! | `connection` | the bytes and the faults of both ends |
//! | `step` | the steps that disturb an end, and their text |
//! | `traits` | the traits of tokio and of futures |
//!
//! Not here: the drawing of those steps, and the oracle for a missing flush (`sequence/pipes.rs`).

#[cfg_attr(not(any(feature = "tokio", feature = "futures")), allow(dead_code, reason = "no trait uses it"))]
pub(crate) mod connection;
pub(crate) mod step;
#[cfg(any(feature = "tokio", feature = "futures"))]
mod traits;

use std::fmt;
use std::sync::Arc;

use self::connection::{Connection, Side};
use self::step::{Fault, Io};
use crate::alarm::Alarm;
use crate::declare::object::Object;
use crate::declare::shared::check_name;

/// One end of a connection in memory, from [`Object::pipe`].
///
/// It implements `AsyncRead` and `AsyncWrite` of tokio with the feature `tokio`, and those of futures with the feature `futures`.
///
/// Like a TLS stream, it holds the bytes that it accepts until a flush or a shutdown, and loses them if it is dropped before. Steps of
/// the sequence stall it, shorten its counts, fail it or close it.
pub struct Pipe {
    connection: Arc<Connection>,
    side: Side,
}

impl Pipe {
    /// Lets the writes of this end arrive without a flush, as those of a TCP socket do.
    #[must_use]
    pub fn unbuffered(self) -> Self {
        self.connection.with(|state| state.stop_buffering(self.side));
        self
    }

    /// Keeps steps from failing or closing either end of this pipe, and from making a write return 0. They still stall it, and shorten
    /// its counts.
    #[must_use]
    pub fn unbreakable(self) -> Self {
        self.connection.with(|state| state.is_breakable = false);
        self
    }
}

impl Drop for Pipe {
    fn drop(&mut self) {
        self.connection.with(|state| state.drop_end(self.side));
    }
}

impl fmt::Debug for Pipe {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Pipe({})", self.connection.names[self.side])
    }
}

impl Object {
    /// Returns the two ends of a new [`Pipe`]. Each reads what the other writes. Stories call them by these names.
    ///
    /// A handshake within the declaration meets short counts and needs its flushes. As a call, it also meets stalls and failures.
    pub fn pipe(&mut self, first: &'static str, second: &'static str) -> (Pipe, Pipe) {
        for name in [first, second] {
            check_name(name, "=/");
            if name.contains(' ') {
                Alarm::invalid(format!("invalid name `{name}` for an end of a pipe: expected one word"))
                    .raise();
            }
            if first == second || self.pipes.iter().any(|pipe| pipe.names.contains(&name)) {
                Alarm::invalid(format!("two ends of pipes have the name `{name}`")).raise();
            }
        }

        let connection = Arc::new(Connection::new([first, second]));
        for (side, name) in connection.names.into_iter().enumerate() {
            let most_bytes = self.choose_rarely(format!("most bytes at once for {name}"), &[1, 3], 8);
            let is_vectored = self.choose_rarely(format!("vectored writes for {name}"), &[true], 3).is_some();
            connection.with(|state| {
                state.ends[side].is_vectored = is_vectored;
                if let Some(most_bytes) = most_bytes {
                    state.add_fault(side, Io::Read, Fault::Shorten(most_bytes), 0);
                    state.add_fault(side, Io::Write, Fault::Shorten(most_bytes), 0);
                }
            });
        }
        self.pipes.push(connection.clone());
        (Pipe { connection: connection.clone(), side: 0 }, Pipe { connection, side: 1 })
    }
}
