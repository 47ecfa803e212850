//! `NETLINK_ROUTE` sockets, which list the links, addresses and routes of a node (rtnetlink(7)), and the messages of
//! `NETLINK_SOCK_DIAG`.
//!
//! Links, addresses and routes never change while a process lives, so a socket that joins a group hears nothing.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::ffi::c_int;
use std::net::{Ipv6Addr, Shutdown};
use std::rc::Rc;

use sim_io::net::posix::Interface;

use super::address::{Address, field, int_at, ints, with_family};
use super::diagnostics;
use super::interfaces::{Card, QUEUE_LENGTH, card, cards};
use super::options::{Name, Options};
use super::protocol::{Incoming, Outgoing, Protocol};
use super::summary::Lister;
use crate::abi::{Errno, Result, Ucred, require};
use crate::objects::blocking::AGAIN;
use crate::objects::{Events, Transfer, WaitQueue, refuse_with};

const HEADER_BYTES: usize = size_of::<libc::nlmsghdr>();
const MAX_REQUEST_BYTES: usize = 64 << 10;
/// Further replies are dropped, and the next read fails with ENOBUFS.
const MAX_REPLIES: usize = 64;
/// A longer list takes several replies, since programs read into a buffer of one page.
const MAX_REPLY_BYTES: usize = 3_776;

#[derive(Default)]
pub(super) struct Netlink {
    /// `None` for `NETLINK_ROUTE`.
    sockets: Option<Lister>,
    /// 0 until it is bound.
    port: Cell<c_int>,
    groups: Cell<c_int>,
    replies: RefCell<VecDeque<Vec<u8>>>,
    has_overflowed: Cell<bool>,
    options: RefCell<Rc<Options>>,
    queue: WaitQueue,
}

/// The port and the groups of a `sockaddr_nl`.
fn parse(address: &Address<'_>) -> Result<(c_int, c_int)> {
    require(address.family()? == libc::AF_NETLINK, libc::EINVAL)?;
    Ok((int_at(&address.bytes, 4)?, int_at(&address.bytes, 8)?))
}

fn encode(port: c_int, groups: c_int) -> Vec<u8> {
    with_family(libc::AF_NETLINK, &[vec![0; 2], ints(&[port, groups])].concat())
}

pub(super) fn attribute(kind: u16, value: &[u8]) -> Vec<u8> {
    let mut bytes = [&(4 + value.len() as u16).to_ne_bytes(), &kind.to_ne_bytes(), value].concat();
    bytes.resize(bytes.len().next_multiple_of(4), 0);
    bytes
}

/// An `ifinfomsg` with its attributes.
fn link(card: &Card) -> Vec<u8> {
    let (broadcast, state) =
        if card.broadcast.is_some() { (0xff, libc::IF_OPER_UP) } else { (0, libc::IF_OPER_UNKNOWN) };
    [
        with_family(libc::AF_UNSPEC, &card.hardware.to_ne_bytes()),
        ints(&[card.interface as c_int, card.flags, 0]),
        attribute(libc::IFLA_IFNAME, format!("{}\0", card.name).as_bytes()),
        attribute(libc::IFLA_TXQLEN, &QUEUE_LENGTH.to_ne_bytes()),
        attribute(libc::IFLA_OPERSTATE, &[state as u8]),
        attribute(libc::IFLA_MTU, &card.mtu.to_ne_bytes()),
        attribute(libc::IFLA_ADDRESS, &card.mac),
        attribute(libc::IFLA_BROADCAST, &[broadcast; 6]),
    ]
    .concat()
}

/// An `ifaddrmsg` with its attributes, for each address.
fn addresses() -> Vec<Vec<u8>> {
    let head = |family, prefix_bits, interface| {
        let scope =
            if interface == Interface::Loopback { libc::RT_SCOPE_HOST } else { libc::RT_SCOPE_UNIVERSE };
        [[family as u8, prefix_bits, libc::IFA_F_PERMANENT as u8, scope], (interface as c_int).to_ne_bytes()]
            .concat()
    };
    let v4 = cards().map(|card| {
        [
            head(libc::AF_INET, card.prefix_bits, card.interface),
            attribute(libc::IFA_ADDRESS, &card.ip.octets()),
            attribute(libc::IFA_LOCAL, &card.ip.octets()),
            card.broadcast.map(|ip| attribute(libc::IFA_BROADCAST, &ip.octets())).unwrap_or_default(),
            attribute(libc::IFA_LABEL, format!("{}\0", card.name).as_bytes()),
        ]
        .concat()
    });
    let v6 = [
        head(libc::AF_INET6, 128, Interface::Loopback),
        attribute(libc::IFA_ADDRESS, &Ipv6Addr::LOCALHOST.octets()),
    ];
    v4.into_iter().chain([v6.concat()]).collect()
}

/// The `rtmsg` of the only route, with its attributes.
fn route() -> Vec<u8> {
    let card = card(Interface::Ethernet);
    [
        vec![libc::AF_INET as u8, card.prefix_bits, 0, 0],
        vec![libc::RT_TABLE_MAIN, libc::RTPROT_KERNEL, libc::RT_SCOPE_LINK, libc::RTN_UNICAST, 0, 0, 0, 0],
        attribute(libc::RTA_DST, &(card.ip & card.netmask()).octets()),
        attribute(libc::RTA_PREFSRC, &card.ip.octets()),
        attribute(libc::RTA_OIF, &ints(&[card.interface as c_int])),
    ]
    .concat()
}

/// The type and the bodies of the messages that answer a request.
fn dump(kind: u16, flags: c_int, family: u8) -> Result<(u16, Vec<Vec<u8>>)> {
    let is_filtered = [libc::AF_INET, libc::AF_INET6].contains(&family.into());
    let of_family =
        |all: Vec<Vec<u8>>| all.into_iter().filter(|body| !is_filtered || body[0] == family).collect();
    match (kind, flags & libc::NLM_F_DUMP != 0) {
        (libc::RTM_GETLINK, true) => Ok((libc::RTM_NEWLINK, cards().iter().map(link).collect())),
        (libc::RTM_GETADDR, true) => Ok((libc::RTM_NEWADDR, of_family(addresses()))),
        (libc::RTM_GETROUTE, true) => Ok((libc::RTM_NEWROUTE, of_family(vec![route()]))),
        // Of each four types, only the one that reads needs no privilege.
        _ if kind % 4 != libc::RTM_GETLINK % 4 => Err(Errno(libc::EPERM)),
        _ => Err(refuse_with(libc::EOPNOTSUPP, format!("netlink request {kind}"))),
    }
}

impl Netlink {
    pub(super) fn new(sockets: Option<Lister>) -> Self {
        Self { sockets, ..Self::default() }
    }

    /// The groups of `NETLINK_SOCK_DIAG` report the end of each socket.
    fn check_groups(&self, groups: c_int) -> Result<()> {
        if groups != 0 && self.sockets.is_some() {
            return Err(refuse_with(libc::EPERM, "the groups of NETLINK_SOCK_DIAG"));
        }
        Ok(())
    }

    fn autobind(&self, caller: Ucred) {
        if self.port.get() == 0 {
            self.port.set(caller.process.0);
        }
    }

    fn answer(&self, request: &[u8]) -> Result<()> {
        let [kind, flags] = [field(request, 4)?, field(request, 6)?].map(u16::from_ne_bytes);
        let ids = ints(&[int_at(request, 8)?, self.port.get()]);
        let message = |kind: u16, flags: c_int, body: &[u8]| {
            let len = ints(&[(HEADER_BYTES + body.len()) as c_int]);
            [&len[..], &kind.to_ne_bytes(), &(flags as u16).to_ne_bytes(), &ids, body].concat()
        };
        let answer = match &self.sockets {
            Some(list) => diagnostics::dump(kind, flags.into(), &request[HEADER_BYTES..], list),
            None => dump(kind, flags.into(), request.get(HEADER_BYTES).copied().unwrap_or(0)),
        };
        let mut replies = self.replies.borrow_mut();
        match answer {
            _ if replies.len() >= MAX_REPLIES => self.has_overflowed.set(true),
            Ok((kind, bodies)) => {
                let longest = HEADER_BYTES + bodies.iter().map(Vec::len).max().unwrap_or(0);
                for part in bodies.chunks(MAX_REPLY_BYTES / longest) {
                    replies.push_back(
                        part.iter().flat_map(|body| message(kind, libc::NLM_F_MULTI, body)).collect(),
                    );
                }
                replies.push_back(message(libc::NLMSG_DONE as u16, libc::NLM_F_MULTI, &[0; 4]));
            }
            Err(Errno(error)) => {
                let body = [&ints(&[-error]), &request[..HEADER_BYTES]].concat();
                replies.push_back(message(libc::NLMSG_ERROR as u16, libc::NLM_F_CAPPED, &body));
            }
        }
        self.queue.notify(Events::IN);
        Ok(())
    }
}

impl Protocol for Netlink {
    fn queue(&self) -> &WaitQueue {
        &self.queue
    }

    fn events(&self) -> Events {
        Events::OUT
            | Events::IN.when(!self.replies.borrow().is_empty())
            | Events::ERR.when(self.has_overflowed.get())
    }

    fn bind(&self, address: &Address<'_>, caller: Ucred) -> Result<()> {
        let (port, groups) = parse(address)?;
        require([0, port].contains(&self.port.get()), libc::EINVAL)?;
        self.check_groups(groups)?;
        self.port.set(port);
        self.groups.set(groups);
        self.autobind(caller);
        Ok(())
    }

    fn connect(&self, address: &Address<'_>, caller: Ucred) -> Result<()> {
        require(address.family()? == libc::AF_UNSPEC || parse(address)? == (0, 0), libc::EPERM)?;
        self.autobind(caller);
        Ok(())
    }

    fn shutdown(&self, _how: Shutdown) -> Result<()> {
        Err(Errno(libc::EOPNOTSUPP))
    }

    fn local_address(&self) -> Vec<u8> {
        encode(self.port.get(), self.groups.get())
    }

    fn peer_address(&self) -> Result<Vec<u8>> {
        Ok(encode(0, 0))
    }

    fn take_error(&self) -> Option<Errno> {
        self.has_overflowed.take().then_some(Errno(libc::ENOBUFS))
    }

    fn send(&self, transfer: &mut Transfer, message: &mut Outgoing<'_>) -> Result<()> {
        require(message.flags & libc::MSG_OOB == 0, libc::EOPNOTSUPP)?;
        require(message.to.as_ref().map_or(Ok((0, 0)), parse)? == (0, 0), libc::EPERM)?;
        require(transfer.remaining() <= MAX_REQUEST_BYTES, libc::EMSGSIZE)?;
        self.autobind(transfer.caller);
        let bytes = transfer.take(MAX_REQUEST_BYTES)?;
        let mut rest = &bytes[..];
        while let Ok(len) = int_at(rest, 0).map(|len| len as usize)
            && (HEADER_BYTES..=rest.len()).contains(&len)
        {
            self.answer(&rest[..len])?;
            rest = rest.get(len.next_multiple_of(4)..).unwrap_or_default();
        }
        Ok(())
    }

    fn receive(&self, transfer: &mut Transfer, flags: c_int, message: &mut Incoming) -> Result<()> {
        require(flags & libc::MSG_OOB == 0, libc::EOPNOTSUPP)?;
        self.take_error().map_or(Ok(()), Err)?;
        let mut replies = self.replies.borrow_mut();
        let reply = if flags & libc::MSG_PEEK == 0 { replies.pop_front() } else { replies.front().cloned() };
        message.from = encode(0, 0);
        message.put_datagram(transfer, &reply.ok_or(AGAIN)?)
    }

    fn options(&self) -> Rc<Options> {
        self.options.borrow().clone()
    }

    fn apply(&self, options: Rc<Options>) {
        self.options.replace(options);
    }

    fn set_option(&self, name: Name, value: &[u8]) -> Option<Result<()>> {
        matches!(name, (libc::SOL_NETLINK, libc::NETLINK_ADD_MEMBERSHIP | libc::NETLINK_DROP_MEMBERSHIP))
            .then(|| require(int_at(value, 0)? > 0, libc::EINVAL).and_then(|()| self.check_groups(1)))
    }

    fn count(&self, _request: u64) -> Option<Result<usize>> {
        None
    }
}
