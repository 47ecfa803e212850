//! `DatagramSocket`: a UDP socket of a node process, with the errors of Linux.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::io;
use std::net::{IpAddr, Ipv4Addr, Shutdown, SocketAddr};
use std::rc::{Rc, Weak};

use sim_runtime::device::{Device, DeviceApi};
use sim_runtime::{Handle, NodeId};

use super::delivery::ANSWER_TOKEN;
use super::table::{Datagram, Endpoint, Envelope, Membership, SharedEndpoint};
use crate::net::device::Net;
use crate::net::network_state::{Network, SharedNetwork};
use crate::net::posix::{
    BoundIp, Change, Interface, NAME_SERVER, Observer, Options, Ready, Route, Shut, fail, notify, unspecified,
};
use crate::net::socket::OVERHEAD_BYTES;
use crate::net::udp::MAX_DATAGRAM_BYTES;

/// `igmp_max_memberships`.
const MAX_MEMBERSHIPS: usize = 20;
const MAX_V6_DATAGRAM_BYTES: usize = 65_527;
/// Without this delay, a program that repeats a failed lookup would make many more calls than one that repeats a `connect`.
const LOOKUP_NS: u64 = 500_000;

/// The fields of the IP header that a sender chooses.
#[derive(Copy, Clone, Debug)]
pub struct IpHeader {
    /// The source address, in place of the bound one.
    pub source: Option<IpAddr>,
    /// The interface of a multicast, in place of that of the options.
    pub interface: Option<Interface>,
    /// The time to live. With 0, a multicast stays within the node.
    pub ttl: u8,
    /// The type of service.
    pub tos: u8,
}

/// A UDP socket. Each method is the system call of its name on a non-blocking socket, and fails as that does.
#[derive(Debug)]
pub struct DatagramSocket {
    world: Handle,
    network: SharedNetwork,
    node: NodeId,
    endpoint: SharedEndpoint,
    /// The argument of `bind`.
    bound: SocketAddr,
    shut: Shut,
}

impl DatagramSocket {
    /// A socket of the calling node.
    pub fn new(is_v6: bool, options: Options, observer: Weak<dyn Observer>) -> Self {
        let world = Handle::current();
        let (owner, bound) = (world.owner(), SocketAddr::new(unspecified(is_v6), 0));
        let endpoint = Rc::new(RefCell::new(Endpoint {
            owner,
            observer,
            options,
            local: bound,
            peer: None,
            groups: Vec::new(),
            received: VecDeque::new(),
            refused: VecDeque::new(),
            queued_bytes: 0,
            is_refused: false,
        }));
        let network = world.device::<Net>().network();
        network.borrow_mut().datagrams.endpoints.add(&endpoint);
        Self { world, network, node: owner.node, endpoint, bound, shut: Shut::default() }
    }

    /// Replaces all options.
    pub fn set_options(&self, options: Options) {
        let endpoint = &mut *self.endpoint.borrow_mut();
        if !options.queues_errors {
            endpoint.queued_bytes -=
                endpoint.refused.drain(..).map(|datagram| datagram.size()).sum::<usize>();
        }
        endpoint.options = options;
    }

    /// `getsockname`.
    pub fn local_addr(&self) -> SocketAddr {
        self.endpoint.borrow().local
    }

    /// The address that the socket is connected to.
    pub fn peer_addr(&self) -> Option<SocketAddr> {
        self.endpoint.borrow().peer
    }

    fn move_to(&self, local: SocketAddr) {
        let endpoints = &mut self.network.borrow_mut().datagrams.endpoints;
        endpoints.remove(&self.endpoint);
        self.endpoint.borrow_mut().local = local;
        endpoints.add(&self.endpoint);
    }

    /// Takes a port.
    pub fn bind(&mut self, address: SocketAddr) -> io::Result<()> {
        let port = self.free_port(address)?;
        self.bound = address;
        self.move_to(SocketAddr::new(address.ip(), port));
        Ok(())
    }

    fn free_port(&self, address: SocketAddr) -> io::Result<u16> {
        let Network { net, datagrams, .. } = &mut *self.network.borrow_mut();
        let Endpoint { options, local, .. } = &*self.endpoint.borrow();
        BoundIp::check(address.ip(), &net.addresses, self.node, options)?;
        if local.port() != 0 {
            return fail(libc::EINVAL);
        }
        let (ip, port) = (BoundIp::new(address.ip(), options), address.port());
        if port == 0 {
            return datagrams.sockets.choose(self.node, |port| datagrams.endpoints.is_bound(self.node, port));
        }
        let conflicts = datagrams.endpoints.at(self.node, port).iter().any(|other| {
            let other = other.borrow();
            let is_shared = options.reuse_address && other.options.reuse_address
                || options.reuse_port && other.options.reuse_port;
            ip.overlaps(other.ip()) && !is_shared
        });
        if conflicts || datagrams.sockets.is_bound(self.node, port) {
            fail(libc::EADDRINUSE)
        } else {
            Ok(port)
        }
    }

    /// Takes a port if the socket has none, as every `connect` and `send` does first.
    pub fn autobind(&mut self) -> io::Result<()> {
        if self.local_addr().port() == 0 { self.bind(self.bound).or(fail(libc::EAGAIN)) } else { Ok(()) }
    }

    fn route(&self, source: Option<IpAddr>, to: IpAddr) -> io::Result<Route> {
        let Endpoint { options, local, .. } = &*self.endpoint.borrow();
        let from = BoundIp::new(source.unwrap_or(local.ip()), options);
        let route = Route::find(&self.network.borrow().net.addresses, self.node, from, to)?;
        if route.is_to_group() && !to.is_multicast() && !options.broadcast {
            fail(libc::EACCES)
        } else {
            Ok(route)
        }
    }

    /// Sets the peer. An IPv4 address outside the network is accepted, since programs find their own address this way.
    pub fn connect(&mut self, to: SocketAddr) -> io::Result<()> {
        self.autobind()?;
        let route = self.route(None, to.ip())?;
        let endpoint = &mut *self.endpoint.borrow_mut();
        endpoint.peer = Some(SocketAddr::new(route.to, to.port()));
        if endpoint.local.ip().is_unspecified() {
            endpoint.local.set_ip(route.from);
        }
        Ok(())
    }

    /// Forgets the peer, and the address and port that the kernel chose: `connect` to `AF_UNSPEC`.
    pub fn disconnect(&self) {
        self.endpoint.borrow_mut().peer = None;
        self.move_to(self.bound);
    }

    /// Ends one or both directions. As on Linux, it takes effect even if it fails.
    pub fn shutdown(&mut self, how: Shutdown) -> io::Result<()> {
        self.shut.add(how);
        let observer = self.endpoint.borrow().observer.clone();
        notify(&observer, Change::State);
        self.peer_addr().map_or(fail(libc::ENOTCONN), |_| Ok(()))
    }

    /// `IP_ADD_MEMBERSHIP`.
    pub fn join(&self, group: Membership) -> io::Result<()> {
        let groups = &mut self.endpoint.borrow_mut().groups;
        if groups.contains(&group) {
            return fail(libc::EADDRINUSE);
        }
        if groups.len() == MAX_MEMBERSHIPS {
            return fail(libc::ENOBUFS);
        }
        groups.push(group);
        Ok(())
    }

    /// `IP_DROP_MEMBERSHIP`.
    pub fn leave(&self, group: Membership) -> io::Result<()> {
        let groups = &mut self.endpoint.borrow_mut().groups;
        let Some(at) = groups.iter().position(|joined| *joined == group) else {
            return fail(libc::EADDRNOTAVAIL);
        };
        groups.remove(at);
        Ok(())
    }

    /// Sends one datagram.
    pub fn send(&mut self, bytes: &[u8], to: SocketAddr, header: IpHeader) -> io::Result<()> {
        self.autobind()?;
        let route = self.route(header.source, to.ip())?;
        if route.node.is_none() && !route.is_to_group() {
            return fail(libc::ENETUNREACH);
        }
        if bytes.len() > if to.is_ipv6() { MAX_V6_DATAGRAM_BYTES } else { MAX_DATAGRAM_BYTES } {
            return fail(libc::EMSGSIZE);
        }
        self.take_error().map_or(Ok(()), Err)?;
        if self.shut.write {
            return fail(libc::EPIPE);
        }
        let envelope = self.envelope(route, to.port(), header);
        let owner = self.endpoint.borrow().owner;
        for node in route
            .node
            .map_or_else(|| self.nodes_of_group(&envelope), |node| vec![self.port_owner(node, to.port())])
        {
            let (woken, notices) = {
                let Network { net, datagrams, .. } = &mut *self.network.borrow_mut();
                let woken = datagrams.send_enveloped(&self.world, net, (owner, node), envelope, bytes);
                (woken, std::mem::take(&mut datagrams.endpoints.notices))
            };
            woken.wake(&self.world);
            notices.send();
        }
        Ok(())
    }

    /// Has an answer from [`NAME_SERVER`] arrive shortly. It leaves no record, and no fault hits it.
    pub fn expect_answer(&self, bytes: Vec<u8>) {
        let to = SocketAddr::new(Ipv4Addr::LOCALHOST.into(), self.local_addr().port());
        let Network { net, datagrams, .. } = &mut *self.network.borrow_mut();
        let (memory, arrived_ns) = (net.memory(self.node), self.world.now_ns() + LOOKUP_NS);
        let _charge = memory.charge(bytes.len() + OVERHEAD_BYTES);
        if !memory.is_exhausted() {
            let answer = Datagram { envelope: Envelope::plain(NAME_SERVER, to), bytes, arrived_ns, _charge };
            let index = datagrams.endpoints.answers.insert((Rc::downgrade(&self.endpoint), answer));
            self.world.at(arrived_ns, Net::ID, ANSWER_TOKEN | index as u64);
        }
    }

    fn envelope(&self, route: Route, port: u16, header: IpHeader) -> Envelope {
        let Endpoint { options, local, .. } = &*self.endpoint.borrow();
        let chosen = header.interface.or(options.multicast_interface).filter(|_| route.to.is_multicast());
        let chose_loopback = chosen == Some(Interface::Loopback);
        let is_loopback = chose_loopback || route.to.is_loopback() || route.from.is_loopback();
        let from = if chose_loopback && local.ip().is_unspecified() {
            Ipv4Addr::LOCALHOST.into()
        } else {
            route.from
        };
        Envelope {
            from: SocketAddr::new(from, local.port()),
            to: SocketAddr::new(route.to, port),
            interface: if is_loopback { Interface::Loopback } else { Interface::Ethernet },
            is_to_group: route.is_to_group(),
            ttl: header.ttl,
            tos: header.tos,
        }
    }

    fn port_owner(&self, node: NodeId, port: u16) -> NodeId {
        let Network { net, datagrams, .. } = &*self.network.borrow();
        net.addresses.port_owner(node, &|node| datagrams.endpoints.is_bound(node, port))
    }

    /// The nodes that have a receiver for a broadcast or multicast.
    fn nodes_of_group(&self, envelope: &Envelope) -> Vec<NodeId> {
        let is_loopback = envelope.interface == Interface::Loopback;
        let reaches_others = !is_loopback && envelope.ttl > 0;
        let reaches_own =
            is_loopback || !envelope.to.ip().is_multicast() || self.endpoint.borrow().options.multicast_loop;
        let Network { net, datagrams, .. } = &mut *self.network.borrow_mut();
        (0..self.world.node_count())
            .map(NodeId)
            .filter(|node| if *node == self.node { reaches_own } else { reaches_others })
            .filter(|node| net.addresses.share_a_network(self.node, *node))
            .filter(|node| {
                datagrams.task_receives(*node, envelope)
                    || !datagrams.endpoints.receivers(*node, envelope).is_empty()
            })
            .collect()
    }

    /// The room that its unread datagrams take.
    pub fn queued_bytes(&self) -> usize {
        self.endpoint.borrow().queued_bytes
    }

    /// The next datagram, which stays in the buffer.
    pub fn peek(&self) -> Option<Rc<Datagram>> {
        self.endpoint.borrow().received.front().cloned()
    }

    /// Takes the next datagram.
    pub fn receive(&self) -> Option<Rc<Datagram>> {
        let endpoint = &mut *self.endpoint.borrow_mut();
        if let Some(moments) = &self.network.borrow().net.moments
            && endpoint.received.front().is_some_and(|next| next.envelope.from != NAME_SERVER)
        {
            crate::net::moments::pass_receive(moments, endpoint.owner, None);
        }
        endpoint.received.pop_front().inspect(|datagram| endpoint.queued_bytes -= datagram.size())
    }

    /// Takes the next datagram that met a closed port: `MSG_ERRQUEUE`.
    pub fn receive_refused(&self) -> Option<Rc<Datagram>> {
        let mut endpoint = self.endpoint.borrow_mut();
        let datagram = endpoint.refused.pop_front()?;
        endpoint.queued_bytes -= datagram.size();
        endpoint.is_refused = !endpoint.refused.is_empty();
        if endpoint.is_refused {
            let observer = endpoint.observer.clone();
            drop(endpoint);
            notify(&observer, Change::Error);
        }
        Some(datagram)
    }

    /// `SO_ERROR`.
    pub fn take_error(&self) -> Option<io::Error> {
        let is_refused = std::mem::take(&mut self.endpoint.borrow_mut().is_refused);
        is_refused.then(|| crate::conventions::os_error(libc::ECONNREFUSED))
    }

    /// `poll`.
    pub fn ready(&self) -> Ready {
        let endpoint = self.endpoint.borrow();
        Ready {
            can_read: self.shut.read || !endpoint.received.is_empty(),
            can_write: true,
            has_urgent: false,
            has_failed: endpoint.is_refused || !endpoint.refused.is_empty(),
            is_read_closed: self.shut.read,
            is_closed: self.shut.read && self.shut.write,
        }
    }
}

impl Drop for DatagramSocket {
    fn drop(&mut self) {
        self.network.borrow_mut().datagrams.endpoints.remove(&self.endpoint);
    }
}
