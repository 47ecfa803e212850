//! Sockets of all families.
//!
//! | module | contents |
//! |---|---|
//! | `object` | `Socket`: blocking, timeouts and the options of all families |
//! | `protocol` | the trait of the four protocols, and their messages |
//! | `tcp`, `udp` | the Internet protocols, on `sim_io::net` |
//! | `name_stream` | the name server's end of a TCP connection |
//! | `unix`, `unix_data`, `in_flight` | Unix sockets: names and connections, messages, passed descriptors |
//! | `netlink`, `routing`, `interfaces` | the lists of interfaces, addresses and routes |
//! | `summary`, `diagnostics` | the lists of sockets |
//! | `options` | the table of options: modelled, harmless or refused |
//! | `address` | socket addresses as bytes |

mod object;
mod protocol;
mod tcp;
mod udp;
mod name_stream;
mod unix;
mod unix_data;
mod in_flight;
mod netlink;
mod routing;
mod interfaces;
mod summary;
mod diagnostics;
mod options;
mod address;

pub(crate) use address::{Address, SocketFiles, int_at};
pub(crate) use interfaces::cards;
pub(crate) use object::{Socket, Sockets};
pub(crate) use protocol::{Control, Incoming, Outgoing};
pub(crate) use summary::{Lister, Summary};
pub(crate) use unix::SocketNames;
