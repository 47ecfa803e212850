//! The two network interfaces of a node, and the `ioctl`s of netdevice(7) that describe them.

use std::ffi::c_int;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use sim_io::net::Net;
use sim_runtime::Handle;
use sim_world::net::posix::{BROADCAST, Interface};

use super::address::{encode, int_at, ints, with_family};
use crate::abi::{Errno, Ptr, Result};
use crate::native::memory::Memory;

const REQUEST_BYTES: usize = size_of::<libc::ifreq>();
pub(super) const QUEUE_LENGTH: c_int = 1_000;

/// The description of an interface.
pub(crate) struct Card {
    pub(super) interface: Interface,
    pub(crate) name: &'static str,
    pub(super) flags: c_int,
    pub(super) mtu: c_int,
    pub(super) hardware: u16,
    pub(super) mac: [u8; 6],
    pub(crate) ip: Ipv4Addr,
    pub(super) prefix_bits: u8,
    pub(super) broadcast: Option<Ipv4Addr>,
}

impl Card {
    pub(crate) fn netmask(&self) -> Ipv4Addr {
        (u32::MAX << (32 - self.prefix_bits)).into()
    }

    /// `name` ends at its first zero.
    pub(super) fn is_named(&self, name: &[u8]) -> bool {
        name.split(|byte| *byte == 0).next() == Some(self.name.as_bytes())
    }

    /// An `ifreq` with its name.
    fn request(&self, value: &[u8]) -> Vec<u8> {
        let mut bytes = vec![0; REQUEST_BYTES];
        bytes[..self.name.len()].copy_from_slice(self.name.as_bytes());
        bytes[libc::IFNAMSIZ..][..value.len()].copy_from_slice(value);
        bytes
    }
}

pub(super) fn card(interface: Interface) -> Card {
    let up = libc::IFF_UP | libc::IFF_RUNNING | libc::IFF_LOWER_UP;
    if interface == Interface::Loopback {
        return Card {
            interface,
            name: "lo",
            flags: up | libc::IFF_LOOPBACK,
            mtu: 65_536,
            hardware: libc::ARPHRD_LOOPBACK,
            mac: [0; 6],
            ip: Ipv4Addr::LOCALHOST,
            prefix_bits: 8,
            broadcast: None,
        };
    }
    let world = Handle::current();
    let IpAddr::V4(ip) = world.device::<Net>().address(world.owner().node) else {
        unreachable!("nodes have IPv4 addresses")
    };
    let [a, b, c, d] = ip.octets();
    Card {
        interface,
        name: "eth0",
        flags: up | libc::IFF_BROADCAST | libc::IFF_MULTICAST,
        mtu: 1_500,
        hardware: libc::ARPHRD_ETHER,
        mac: [2, 0, a, b, c, d],
        ip,
        prefix_bits: world.device::<Net>().prefix_bits(world.owner().node),
        broadcast: Some(BROADCAST),
    }
}

pub(crate) fn cards() -> [Card; 2] {
    [Interface::Loopback, Interface::Ethernet].map(card)
}

pub(super) fn find(is_meant: impl Fn(&Card) -> bool) -> Result<Card> {
    cards().into_iter().find(is_meant).ok_or(Errno(libc::ENODEV))
}

/// The interface that has `index`, or else `ip`. `None` if both are zero.
pub(super) fn select(index: c_int, ip: Ipv4Addr) -> Result<Option<Interface>> {
    let card = match index {
        0 if ip.is_unspecified() => return Ok(None),
        0 => find(|card| card.ip == ip)?,
        _ => find(|card| card.interface as c_int == index)?,
    };
    Ok(Some(card.interface))
}

/// The interface by which packets leave for `ip`.
pub(super) fn towards(ip: IpAddr) -> Card {
    let [loopback, ethernet] = cards();
    if ip.is_loopback() || ip.is_unspecified() || ip == ethernet.ip { loopback } else { ethernet }
}

/// `IP_MTU`.
pub(super) fn path_mtu(peer: Option<SocketAddr>) -> Result<Vec<u8>> {
    Ok(ints(&[towards(peer.ok_or(Errno(libc::ENOTCONN))?.ip()).mtu.min(65_535)]))
}

fn socket_address(ip: Ipv4Addr) -> Vec<u8> {
    encode((ip, 0).into(), false)
}

/// `None` if the request is not about interfaces.
pub(super) fn ioctl(memory: Memory, request: u64, argument: Ptr<u8>) -> Option<Result<()>> {
    let value: fn(&Card) -> Vec<u8> = match request {
        libc::SIOCGIFCONF => return Some(list(memory, argument)),
        libc::SIOCGIFNAME | libc::SIOCGIFINDEX => |card| ints(&[card.interface as c_int]),
        libc::SIOCGIFFLAGS => |card| (card.flags as u16).to_ne_bytes().to_vec(),
        libc::SIOCGIFADDR | libc::SIOCGIFDSTADDR => |card| socket_address(card.ip),
        libc::SIOCGIFNETMASK => |card| socket_address(card.netmask()),
        libc::SIOCGIFBRDADDR => |card| socket_address(card.broadcast.unwrap_or(Ipv4Addr::UNSPECIFIED)),
        libc::SIOCGIFHWADDR => |card| with_family(card.hardware.into(), &card.mac),
        libc::SIOCGIFMTU => |card| ints(&[card.mtu]),
        libc::SIOCGIFTXQLEN => |_| ints(&[QUEUE_LENGTH]),
        libc::SIOCGIFMETRIC | libc::SIOCGIFMAP => |_| Vec::new(),
        _ => return None,
    };
    Some(memory.bytes(argument, REQUEST_BYTES).and_then(|bytes| {
        let card = find(|card| match request {
            libc::SIOCGIFNAME => int_at(&bytes, libc::IFNAMSIZ) == Ok(card.interface as c_int),
            _ => card.is_named(&bytes),
        })?;
        memory.write(argument, &card.request(&value(&card)))
    }))
}

/// Fills an `ifconf`. Without a buffer, stores only the length.
fn list(memory: Memory, argument: Ptr<u8>) -> Result<()> {
    let (room, buffer): (c_int, u64) = (memory.get(argument.cast())?, memory.get(argument.field(8))?);
    let mut bytes = cards().map(|card| card.request(&socket_address(card.ip))).concat();
    if buffer != 0 {
        bytes.truncate(room.max(0) as usize / REQUEST_BYTES * REQUEST_BYTES);
        memory.write(buffer, &bytes)?;
    }
    memory.put(argument.cast(), bytes.len() as c_int)
}
