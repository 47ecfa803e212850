//! The UDP sockets of node processes: connected sockets, shared ports, ICMP errors, broadcast and multicast.
//!
//! | module | what it owns |
//! |---|---|
//! | `socket` | `DatagramSocket`: the calls of a program |
//! | `delivery` | the way of a datagram, and of the error that answers it |
//! | `table` | the bound sockets, and which of them receives a datagram |
//!
//! These items serve `sim-process` and may change in any release.

mod socket;
mod delivery;
mod table;

pub(super) use delivery::ERROR_TOKEN;
pub use socket::{DatagramSocket, IpHeader};
pub(super) use table::Endpoints;
pub use table::{Datagram, Envelope, Membership};
