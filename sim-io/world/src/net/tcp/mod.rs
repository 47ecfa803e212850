//! Byte streams over the links of the network: TCP as programs see it.
//!
//! Modules in the order in which a byte passes through them:
//!
//! | module | what it owns |
//! |---|---|
//! | `config` | buffers, timeouts, short reads and short writes, as data |
//! | `listener`, `stream`, `split` | what programs hold |
//! | `socket`, `socket_data` | what node processes hold |
//! | `device` | `Tcp`: calls from handles, timers, nodes that go down |
//! | `ports` | listeners, backlogs, who occupies which port |
//! | `leases` | the ports of node processes: address reuse, TIME_WAIT |
//! | `connection` | two ends and two half streams; how an end is closed |
//! | `socket_end`, `timeouts` | the end of a node process: readiness, keepalive |
//! | `handshake` | how a connection begins |
//! | `transmit` | flights, acknowledgements, windows, sending again |
//! | `harsh` | faults that make reads and writes short |
//! | `half_stream`, `byte_queue` | one direction: how far its bytes have come, and the bytes |
//! | `counters`, `dump` | what happened, and what `netstat` would say |
//!
//! What a program can rely on is what Linux gives it. Inside a live stream bytes are never lost, reordered or
//! duplicated: loss becomes delay, a cut stalls the stream, and after healing it goes on with the next
//! retransmission, or the connection has timed out. A write succeeds when its bytes are in the kernel; whether
//! they arrive, nobody says. A peer whose power failed is silent for ever; only who sends finds out.
//!
//! ```
//! use futures::{AsyncReadExt, AsyncWriteExt};
//! use sim_io::net::{TcpListener, TcpStream, addr_of};
//! use sim_runtime::{NodeId, World};
//!
//! let mut world = World::new(7, Default::default());
//! let handle = world.handle();
//! let server = handle.add_node("server", || async {
//!     let listener = TcpListener::bind(addr_of(sim_runtime::node::id(), 80)).await.expect("the port is free");
//!     while let Ok((mut stream, _)) = listener.accept().await {
//!         let mut request = Vec::new();
//!         stream.read_to_end(&mut request).await.expect("the client lives");
//!         stream.write_all(&request).await.expect("the client lives");
//!     }
//! });
//! handle.boot(server);
//! let echoed = world.run(async move {
//!     let mut stream = TcpStream::connect(addr_of(server, 80)).await.expect("it listens");
//!     stream.write_all(b"hello").await.expect("it lives");
//!     stream.close().await.expect("it is open");
//!     let mut answer = Vec::new();
//!     stream.read_to_end(&mut answer).await.expect("it lives");
//!     answer
//! });
//! assert_eq!(echoed.as_deref(), Some(&b"hello"[..]));
//! ```
//!
//! Not here: links, cuts (`net`).

mod config;
mod listener;
mod stream;
mod split;
mod socket;
mod socket_data;
mod device;
mod ports;
mod leases;
mod connection;
mod socket_end;
mod timeouts;
mod handshake;
mod transmit;
mod harsh;
mod moments;
mod half_stream;
mod byte_queue;
mod counters;
mod dump;

pub use config::TcpConfig;
pub(crate) use connection::{KILL_RESETS, RESET_DESTROYS};
pub(crate) use counters::{FLIGHTS_SPLIT, WRITES_CUT, WRITES_REFUSED};
pub(super) use device::Streams;
pub use device::Tcp;
pub(crate) use device::{PARTIAL_READ, PARTIAL_WRITE};
pub use listener::{Incoming, TcpListener};
pub use split::{OwnedReadHalf, OwnedWriteHalf, ReadHalf, WriteHalf};
pub use stream::TcpStream;
pub use {socket::TcpSocket, socket_data::TcpInfo, socket_end::TcpState};
