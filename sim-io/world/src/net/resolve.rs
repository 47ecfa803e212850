//! Addresses as programs write them: `connect("10.0.0.1:80")`, `bind(("localhost", 80))`.
//!
//! Names are looked up among the nodes of the run: `localhost`, the name that a node was added under, and `n1` for node 1.
//! Nothing leaves the simulation. A program that runs for real asks the operating system.

use std::array;
use std::io::{self, ErrorKind};
use std::iter::{self, Copied};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, SocketAddrV6};
use std::{slice, vec};

use sim_runtime::{Handle, NodeId};

use super::device::Net;
use crate::backend::return_if_real;

/// What can be bound, connected and sent to: as the traits of this name in `std::net` and `tokio::net`.
pub trait ToSocketAddrs {
    /// The addresses, the preferred one first.
    type Iter: Iterator<Item = SocketAddr>;

    /// Looks up the addresses.
    ///
    /// # Errors
    /// `InvalidInput` for text that is no address with a port, `Other` for the name of no node.
    ///
    /// # Panics
    /// For a name, outside a run.
    fn to_socket_addrs(&self) -> io::Result<Self::Iter>;
}

/// Types that are one address.
macro_rules! single {
    ($($address:ty),* $(,)?) => {$(
        impl ToSocketAddrs for $address {
            type Iter = iter::Once<SocketAddr>;

            #[inline]
            fn to_socket_addrs(&self) -> io::Result<Self::Iter> {
                Ok(iter::once(SocketAddr::from(*self)))
            }
        }
    )*};
}

single! {
    SocketAddr, SocketAddrV4, SocketAddrV6,
    (IpAddr, u16), (Ipv4Addr, u16), (Ipv6Addr, u16), ([u8; 4], u16), ([u8; 16], u16), ([u16; 8], u16),
}

impl ToSocketAddrs for (&str, u16) {
    type Iter = vec::IntoIter<SocketAddr>;

    fn to_socket_addrs(&self) -> io::Result<Self::Iter> {
        let (host, port) = *self;
        Ok(look_up(host)?.into_iter().map(|ip| SocketAddr::new(ip, port)).collect::<Vec<_>>().into_iter())
    }
}

impl ToSocketAddrs for (String, u16) {
    type Iter = vec::IntoIter<SocketAddr>;

    fn to_socket_addrs(&self) -> io::Result<Self::Iter> {
        (self.0.as_str(), self.1).to_socket_addrs()
    }
}

impl ToSocketAddrs for str {
    type Iter = vec::IntoIter<SocketAddr>;

    fn to_socket_addrs(&self) -> io::Result<Self::Iter> {
        if let Ok(addr) = self.parse() {
            return Ok(vec![addr].into_iter());
        }
        let invalid =
            || io::Error::new(ErrorKind::InvalidInput, "invalid socket address: expected HOST:PORT");
        let (host, port) = self.rsplit_once(':').ok_or_else(invalid)?;
        (host, port.parse().map_err(|_| invalid())?).to_socket_addrs()
    }
}

impl ToSocketAddrs for String {
    type Iter = vec::IntoIter<SocketAddr>;

    fn to_socket_addrs(&self) -> io::Result<Self::Iter> {
        self.as_str().to_socket_addrs()
    }
}

impl<'a> ToSocketAddrs for &'a [SocketAddr] {
    type Iter = Copied<slice::Iter<'a, SocketAddr>>;

    fn to_socket_addrs(&self) -> io::Result<Self::Iter> {
        Ok(self.iter().copied())
    }
}

impl<const N: usize> ToSocketAddrs for [SocketAddr; N] {
    type Iter = array::IntoIter<SocketAddr, N>;

    fn to_socket_addrs(&self) -> io::Result<Self::Iter> {
        Ok((*self).into_iter())
    }
}

impl<T: ToSocketAddrs + ?Sized> ToSocketAddrs for &T {
    type Iter = T::Iter;

    #[inline]
    fn to_socket_addrs(&self) -> io::Result<Self::Iter> {
        (**self).to_socket_addrs()
    }
}

/// The preferred address.
#[inline]
pub(super) fn first(addr: &impl ToSocketAddrs) -> io::Result<SocketAddr> {
    addr.to_socket_addrs()?.next().ok_or_else(no_address)
}

/// Tries one address after the other, as std does: what comes of the first that works, or the last error.
pub(super) async fn first_that_works<T>(
    addr: impl ToSocketAddrs,
    attempt: impl AsyncFn(SocketAddr) -> io::Result<T>,
) -> io::Result<T> {
    let mut error = None;
    for addr in addr.to_socket_addrs()? {
        match attempt(addr).await {
            Ok(value) => return Ok(value),
            Err(why) => error = Some(why),
        }
    }
    Err(error.unwrap_or_else(no_address))
}

#[cold]
fn no_address() -> io::Error {
    io::Error::new(ErrorKind::InvalidInput, "no socket address was given")
}

fn look_up(host: &str) -> io::Result<Vec<IpAddr>> {
    if let Ok(ip) = host.parse() {
        return Ok(vec![ip]);
    }
    if host == "localhost" {
        return Ok(vec![Ipv4Addr::LOCALHOST.into()]);
    }
    return_if_real!(super::real::look_up(host));
    let world = Handle::current();
    let nodes = || (0..world.node_count()).map(NodeId);
    let mut found: Vec<NodeId> = nodes().filter(|node| world.node_name(*node) == host).collect();
    if found.is_empty() {
        found = nodes().filter(|node| node.to_string() == host).collect();
    }
    if found.is_empty() {
        return Err(io::Error::other(format!("failed to look up {host:?}: no node has this name")));
    }
    let net = world.device::<Net>();
    Ok(found.into_iter().map(|node| net.address(node)).collect())
}
