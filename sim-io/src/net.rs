//! UDP and TCP sockets, and the addresses of nodes.
//!
//! A [`UdpSocket`] can lose, repeat and reorder datagrams. A [`TcpStream`] is a stream of bytes with the traits of `futures::io`, which can
//! be slow or break. [`NetConfig`] describes the links between the nodes.
//!
//! ```
//! use sim_io::net::{UdpSocket, addr_of};
//! use sim_runtime::{NodeId, World};
//!
//! let mut world = World::new(7, Default::default());
//! let handle = world.handle();
//! let server = handle.add_node("server", || async {
//!     let socket = UdpSocket::bind(addr_of(sim_runtime::node::id(), 7000)).await.expect("the port is free");
//!     while let Ok((request, from)) = socket.recv().await {
//!         socket.send_to(&request, from).await.expect("the socket lives as long as its node");
//!     }
//! });
//! handle.boot(server);
//! let echoed = world.run(async move {
//!     let socket = UdpSocket::bind(addr_of(NodeId::HOST, 0)).await.expect("an ephemeral port is free");
//!     socket.send_to(b"hello", addr_of(server, 7000)).await.expect("it is short");
//!     socket.recv().await.expect("the socket is alive").0
//! });
//! assert_eq!(echoed.as_deref(), Some(&b"hello"[..]));
//! ```
//!
//! Addresses can be written as for `std::net` and `tokio::net`: `"10.0.0.1:80"` is port 80 of node 1, `"localhost:80"` and
//! `"127.0.0.1:80"` are the own node, `"n1:80"` and the name that a node was added under work too.

// For programs.
pub use sim_world::net::{
    Incoming, MAX_DATAGRAM_BYTES, OwnedReadHalf, OwnedWriteHalf, ReadHalf, Readiness, SocketAddr,
    TcpListener, TcpStream, ToSocketAddrs, UdpSocket, WriteHalf, addr_of, ip_of, node_of,
};

// For tests.
pub use sim_world::net::{NetConfig, TcpConfig};

// The devices behind the sockets. `crate::script` is the simpler way to disturb them.
#[doc(hidden)]
pub use sim_world::net::{Net, Tcp};
