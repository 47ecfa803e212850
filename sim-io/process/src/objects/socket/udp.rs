//! UDP sockets: flags, control messages and the options of multicast.
//!
//! Not here: ports and delivery (`sim_world::net::endpoint`).

use std::cell::{Cell, RefCell};
use std::ffi::c_int;
use std::net::{IpAddr, Ipv4Addr, Shutdown, SocketAddr};
use std::rc::Rc;

use libc::{SOL_IP, SOL_IPV6, SOL_UDP};
use sim_world::net::endpoint::{DatagramSocket, Envelope, IpHeader};
use sim_world::net::posix::{self, Interface, NAME_SERVER};
use sim_world::net::tcp::TcpState;

use super::address::{Address, encode, field, int_at, ints, octets};
use super::interfaces;
use super::options::{Name, Options, refuse_name};
use super::protocol::{Control, Incoming, Outgoing, Protocol};
use super::summary::Usage;
use crate::abi::{Errno, Result, Ucred, require};
use crate::engine::{NameServer, Transport};
use crate::objects::blocking::AGAIN;
use crate::objects::{Events, Transfer, WaitQueue};

const HEADER_BYTES: usize = 28;
const MAX_SEGMENTS: usize = 128;

/// A datagram that has not left yet.
struct Draft {
    to: SocketAddr,
    header: IpHeader,
    /// `UDP_SEGMENT`: unless 0, the bytes leave as datagrams of this size.
    segment_bytes: usize,
    bytes: Vec<u8>,
}

pub(super) struct Udp {
    socket: RefCell<DatagramSocket>,
    is_v6: bool,
    options: RefCell<Rc<Options>>,
    multicast_interface: Cell<Option<Interface>>,
    /// Held back by `MSG_MORE` or `UDP_CORK`.
    corked: Cell<Option<Draft>>,
    queue: Rc<WaitQueue>,
    name_server: Option<NameServer>,
}

impl Udp {
    pub(super) fn new(is_v6: bool, name_server: Option<NameServer>) -> Self {
        let queue = Rc::new(WaitQueue::default());
        let socket = DatagramSocket::new(
            is_v6,
            Options::for_network(Rc::default()),
            Rc::<WaitQueue>::downgrade(&queue),
        );
        let (options, multicast_interface, corked) = Default::default();
        Self { socket: RefCell::new(socket), is_v6, options, multicast_interface, corked, queue, name_server }
    }

    /// An IPv6 socket also takes a `sockaddr_in`.
    fn destination(&self, address: &Address<'_>) -> Result<SocketAddr> {
        address.internet(self.is_v6 && address.family()? != libc::AF_INET)
    }

    fn draft(&self, message: &Outgoing<'_>) -> Result<Draft> {
        let to = match &message.to {
            Some(address) => Some(self.destination(address)?).filter(|to| to.port() != 0).ok_or(libc::EINVAL),
            None => self.socket.borrow().peer_addr().ok_or(libc::EDESTADDRREQ),
        };
        let (to, options) = (to.map_err(Errno)?, self.options());
        let (level, ttl, tos) = match to.ip() {
            IpAddr::V4(ip) if ip.is_multicast() => (SOL_IP, libc::IP_MULTICAST_TTL, libc::IP_TOS),
            IpAddr::V4(_) => (SOL_IP, libc::IP_TTL, libc::IP_TOS),
            IpAddr::V6(_) => (SOL_IPV6, libc::IPV6_UNICAST_HOPS, libc::IPV6_TCLASS),
        };
        let [ttl, tos] = [ttl, tos].map(|number| options.get((level, number)) as u8);
        let header = IpHeader { source: None, interface: None, ttl, tos };
        let segment_bytes = options.get((SOL_UDP, libc::UDP_SEGMENT)) as usize;
        let mut draft = Draft { to, header, segment_bytes, bytes: Vec::new() };
        let applies = |control: &&Control| {
            [level, SOL_UDP].contains(&control.name.0)
                || self.is_v6 && control.name == (SOL_IPV6, libc::IPV6_PKTINFO)
        };
        message.control.iter().filter(applies).try_for_each(|control| draft.apply(control))?;
        Ok(draft)
    }

    fn transmit(&self, Draft { to, header, segment_bytes, bytes }: &Draft) -> Result<()> {
        let mut socket = self.socket.borrow_mut();
        let unfragmented = interfaces::towards(to.ip()).mtu as usize - HEADER_BYTES;
        if let Some(server) = self.name_server.as_ref().filter(|_| *to == NAME_SERVER) {
            server(bytes, Transport::Udp).into_iter().for_each(|answer| socket.expect_answer(answer));
        } else if (1..bytes.len()).contains(segment_bytes) {
            require(
                *segment_bytes <= unfragmented && bytes.len() <= segment_bytes * MAX_SEGMENTS,
                libc::EINVAL,
            )?;
            bytes.chunks(*segment_bytes).try_for_each(|segment| socket.send(segment, *to, *header))?;
        } else {
            let discovery = self.options().get((SOL_IP, libc::IP_MTU_DISCOVER)) as c_int;
            let may_fragment = ![libc::IP_PMTUDISC_DO, libc::IP_PMTUDISC_PROBE].contains(&discovery);
            require(may_fragment || bytes.len() <= unfragmented, libc::EMSGSIZE)?;
            socket.send(bytes, *to, *header)?;
        }
        // The datagram has left the send buffer.
        self.queue.notify(Events::OUT);
        Ok(())
    }

    /// Adds the control messages that the options ask for, in the order of Linux.
    fn describe(&self, envelope: &Envelope, message: &mut Incoming) {
        let Envelope { to, interface, ttl, tos, .. } = *envelope;
        let options = self.options();
        let mut add = |level, option, kind, data: &dyn Fn() -> Vec<u8>| {
            if options.is_on((level, option)) {
                message.add((level, kind), data());
            }
        };
        let index = || ints(&[interface as c_int]);
        add(SOL_IPV6, libc::IPV6_RECVPKTINFO, libc::IPV6_PKTINFO, &|| {
            [octets(to.ip(), true), index()].concat()
        });
        if to.is_ipv6() {
            add(SOL_IPV6, libc::IPV6_RECVHOPLIMIT, libc::IPV6_HOPLIMIT, &|| ints(&[ttl.into()]));
            return add(SOL_IPV6, libc::IPV6_RECVTCLASS, libc::IPV6_TCLASS, &|| ints(&[tos.into()]));
        }
        add(SOL_IP, libc::IP_PKTINFO, libc::IP_PKTINFO, &|| {
            let local = if envelope.is_to_group { interfaces::card(interface).ip.into() } else { to.ip() };
            [index(), octets(local, false), octets(to.ip(), false)].concat()
        });
        add(SOL_IP, libc::IP_RECVTTL, libc::IP_TTL, &|| ints(&[ttl.into()]));
        add(SOL_IP, libc::IP_RECVTOS, libc::IP_TOS, &|| vec![tos]);
        add(SOL_IP, libc::IP_RECVORIGDSTADDR, libc::IP_ORIGDSTADDR, &|| encode(to, false));
    }

    /// `MSG_ERRQUEUE`: a datagram that met a closed port, with a `sock_extended_err`.
    fn receive_error(&self, transfer: &mut Transfer, message: &mut Incoming) -> Result<()> {
        let datagram = self.socket.borrow().receive_refused().ok_or(AGAIN)?;
        let closed = datagram.envelope.to;
        // The origin, type and code of "port unreachable".
        let icmp =
            if closed.is_ipv6() { [libc::SO_EE_ORIGIN_ICMP6, 1, 4] } else { [libc::SO_EE_ORIGIN_ICMP, 3, 3] };
        let offender = encode(SocketAddr::new(closed.ip(), 0), self.is_v6);
        let name = if self.is_v6 { (SOL_IPV6, libc::IPV6_RECVERR) } else { (SOL_IP, libc::IP_RECVERR) };
        message.add(name, [&ints(&[libc::ECONNREFUSED])[..], &icmp, &[0; 9], &offender].concat());
        (message.from, message.flags) = (encode(closed, self.is_v6), libc::MSG_ERRQUEUE);
        message.put_datagram(transfer, &datagram.bytes)
    }

    /// Joins or leaves the group of an `ip_mreq`, `ip_mreqn` or `group_req`.
    fn change_membership(&self, number: c_int, value: &[u8]) -> Result<()> {
        let (group, interface) = match number {
            libc::IP_ADD_MEMBERSHIP | libc::IP_DROP_MEMBERSHIP => (
                field::<4>(value, 0)?,
                interfaces::select(int_at(value, 8).unwrap_or(0), field(value, 4)?.into()),
            ),
            _ => (field(value, 12)?, interfaces::select(int_at(value, 0)?, Ipv4Addr::UNSPECIFIED)),
        };
        require(IpAddr::from(group).is_multicast(), libc::EINVAL)?;
        let membership = (group.into(), interface?.unwrap_or(Interface::Ethernet));
        match number {
            libc::IP_ADD_MEMBERSHIP | libc::MCAST_JOIN_GROUP => Ok(self.socket.borrow().join(membership)?),
            _ => Ok(self.socket.borrow().leave(membership)?),
        }
    }

    /// `IP_MULTICAST_IF`, from an `in_addr`, `ip_mreq` or `ip_mreqn`.
    fn choose_interface(&self, value: &[u8]) -> Result<()> {
        let ip = field(value, 4).or(field(value, 0))?;
        let interface = interfaces::select(int_at(value, 8).unwrap_or(0), ip.into());
        self.multicast_interface.set(interface.or(Err(Errno(libc::EADDRNOTAVAIL)))?);
        self.apply(self.options());
        Ok(())
    }
}

impl Draft {
    fn apply(&mut self, Control { name, data }: &Control) -> Result<()> {
        let byte = || {
            require(data.len() == size_of::<c_int>(), libc::EINVAL)?;
            u8::try_from(int_at(data, 0)?).or(Err(Errno(libc::EINVAL)))
        };
        let specific = |ip: IpAddr| Some(ip.to_canonical()).filter(|ip| !ip.is_unspecified());
        match *name {
            (SOL_IP, libc::IP_TOS) if data.len() == 1 => self.header.tos = data[0],
            (SOL_IPV6, libc::IPV6_TCLASS | libc::IPV6_HOPLIMIT) if *data == ints(&[-1]) => {}
            (SOL_IP, libc::IP_TOS) | (SOL_IPV6, libc::IPV6_TCLASS) => self.header.tos = byte()?,
            (SOL_IP, libc::IP_TTL) | (SOL_IPV6, libc::IPV6_HOPLIMIT) => self.header.ttl = byte()?,
            (SOL_IP, libc::IP_PKTINFO) => {
                self.header.interface = interfaces::select(int_at(data, 0)?, Ipv4Addr::UNSPECIFIED)?;
                self.header.source = specific(field::<4>(data, 4)?.into());
            }
            (SOL_IPV6, libc::IPV6_PKTINFO) => self.header.source = specific(field::<16>(data, 0)?.into()),
            (SOL_UDP, libc::UDP_SEGMENT) => self.segment_bytes = u16::from_ne_bytes(field(data, 0)?).into(),
            _ => return Err(refuse_name(libc::EINVAL, "sendmsg", *name)),
        }
        Ok(())
    }
}

impl Protocol for Udp {
    fn queue(&self) -> &WaitQueue {
        &self.queue
    }

    fn events(&self) -> Events {
        self.socket.borrow().ready().into()
    }

    fn bind(&self, address: &Address<'_>, _caller: Ucred) -> Result<()> {
        Ok(self.socket.borrow_mut().bind(address.internet(self.is_v6)?)?)
    }

    fn connect(&self, address: &Address<'_>, _caller: Ucred) -> Result<()> {
        match address.family()? {
            libc::AF_UNSPEC => self.socket.borrow().disconnect(),
            _ => self.socket.borrow_mut().connect(self.destination(address)?)?,
        }
        Ok(())
    }

    fn shutdown(&self, how: Shutdown) -> Result<()> {
        Ok(self.socket.borrow_mut().shutdown(how)?)
    }

    fn local_address(&self) -> Vec<u8> {
        encode(self.socket.borrow().local_addr(), self.is_v6)
    }

    fn peer_address(&self) -> Result<Vec<u8>> {
        let peer = self.socket.borrow().peer_addr().filter(|peer| peer.port() != 0);
        Ok(encode(peer.ok_or(Errno(libc::ENOTCONN))?, self.is_v6))
    }

    fn take_error(&self) -> Option<Errno> {
        self.socket.borrow().take_error().map(Errno::from)
    }

    fn send(&self, transfer: &mut Transfer, message: &mut Outgoing<'_>) -> Result<()> {
        let (len, max_len) = (transfer.remaining(), usize::from(u16::MAX));
        self.socket.borrow_mut().autobind()?;
        require(len <= max_len, libc::EMSGSIZE)?;
        require(message.flags & libc::MSG_OOB == 0, libc::EOPNOTSUPP)?;
        let mut draft = self.corked.take().map_or_else(|| self.draft(message), Ok)?;
        require(draft.bytes.len() + len <= max_len, libc::EMSGSIZE)?;
        draft.bytes.extend(transfer.peek(len)?);
        if message.flags & libc::MSG_MORE != 0 || self.options().is_on((SOL_UDP, libc::UDP_CORK)) {
            self.corked.set(Some(draft));
        } else {
            self.transmit(&draft)?;
        }
        transfer.advance(len);
        Ok(())
    }

    fn receive(&self, transfer: &mut Transfer, flags: c_int, message: &mut Incoming) -> Result<()> {
        if flags & libc::MSG_ERRQUEUE != 0 {
            return self.receive_error(transfer, message);
        }
        self.take_error().map_or(Ok(()), Err)?;
        let socket = self.socket.borrow();
        let Some(datagram) = (if flags & libc::MSG_PEEK == 0 { socket.receive() } else { socket.peek() })
        else {
            return require(socket.ready().is_read_closed && !transfer.is_nonblocking(), libc::EAGAIN);
        };
        message.from = encode(datagram.envelope.from, self.is_v6);
        message.add_timestamp(&self.options(), datagram.arrived_ns);
        self.describe(&datagram.envelope, message);
        message.put_datagram(transfer, &datagram.bytes)
    }

    fn options(&self) -> Rc<Options> {
        self.options.borrow().clone()
    }

    fn apply(&self, options: Rc<Options>) {
        let is_corked = |options: &Options| options.is_on((SOL_UDP, libc::UDP_CORK));
        let before = self.options.replace(options.clone());
        if is_corked(&before)
            && !is_corked(&options)
            && let Some(draft) = self.corked.take()
        {
            // Linux does not report this error either.
            let _ = self.transmit(&draft);
        }
        let multicast_interface = self.multicast_interface.get();
        self.socket.borrow().set_options(posix::Options { multicast_interface, ..options.for_network() });
    }

    fn get_option(&self, name: Name) -> Option<Result<Vec<u8>>> {
        match name {
            (SOL_IP, libc::IP_MTU) | (SOL_IPV6, libc::IPV6_MTU) => {
                Some(interfaces::path_mtu(self.socket.borrow().peer_addr()))
            }
            (SOL_IP, libc::IP_MULTICAST_IF) => Some(Ok(self
                .multicast_interface
                .get()
                .map_or([0; 4], |it| interfaces::card(it).ip.octets())
                .to_vec())),
            _ => None,
        }
    }

    fn set_option(&self, (level, number): Name, value: &[u8]) -> Option<Result<()>> {
        match number {
            _ if level != SOL_IP => None,
            libc::IP_ADD_MEMBERSHIP
            | libc::IP_DROP_MEMBERSHIP
            | libc::MCAST_JOIN_GROUP
            | libc::MCAST_LEAVE_GROUP => Some(self.change_membership(number, value)),
            libc::IP_MULTICAST_IF => Some(self.choose_interface(value)),
            _ => None,
        }
    }

    fn usage(&self) -> Usage {
        let socket = self.socket.borrow();
        let state = socket.peer_addr().map_or(TcpState::Closed, |_| TcpState::Established);
        let addresses = Some((socket.local_addr(), socket.peer_addr()));
        Usage { state, addresses, received: socket.queued_bytes(), ..Usage::default() }
    }

    fn count(&self, request: u64) -> Option<Result<usize>> {
        match request {
            libc::FIONREAD => {
                Some(Ok(self.socket.borrow().peek().map_or(0, |datagram| datagram.bytes.len())))
            }
            libc::TIOCOUTQ => Some(Ok(0)),
            _ => None,
        }
    }
}
