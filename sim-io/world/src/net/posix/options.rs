//! The socket options that change what the network does.

use std::any::Any;
use std::rc::Rc;
use std::time::Duration;

use super::route::Interface;

/// Options of a socket. A connection inherits those that its listener has during the handshake.
#[derive(Clone, Debug, Default)]
pub struct Options {
    /// `SO_REUSEADDR`.
    pub reuse_address: bool,
    /// `SO_REUSEPORT`.
    pub reuse_port: bool,
    /// `IPV6_V6ONLY`.
    pub v6_only: bool,
    /// `IP_FREEBIND`: any address can be bound.
    pub free_bind: bool,
    /// `SO_SNDBUF`, in place of the configured size.
    pub send_buffer_bytes: Option<usize>,
    /// `SO_RCVBUF`, in place of the configured size.
    pub receive_buffer_bytes: Option<usize>,
    /// `SO_RCVLOWAT`.
    pub low_water_bytes: usize,
    /// `SO_KEEPALIVE`.
    pub keepalive: Option<Keepalive>,
    /// `TCP_USER_TIMEOUT`.
    pub user_timeout: Option<Duration>,
    /// `TCP_SYNCNT`, in place of the configured timeout.
    pub syn_retries: Option<u8>,
    /// `TCP_LINGER2`, in place of 60 s.
    pub fin_timeout: Option<Duration>,
    /// `SO_LINGER` with a time of 0.
    pub resets_on_close: bool,
    /// `SO_OOBINLINE`.
    pub urgent_inline: bool,
    /// `SO_BROADCAST`.
    pub broadcast: bool,
    /// `IP_RECVERR`.
    pub queues_errors: bool,
    /// `IP_MULTICAST_LOOP`.
    pub multicast_loop: bool,
    /// `IP_MULTICAST_ALL`: the socket also receives the groups that other sockets of the node have joined.
    pub multicast_all: bool,
    /// `IP_MULTICAST_IF`.
    pub multicast_interface: Option<Interface>,
    /// The caller's own record of the options, so that it is inherited with them.
    pub record: Option<Rc<dyn Any>>,
}

/// When an idle connection is probed and given up.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct Keepalive {
    /// `TCP_KEEPIDLE`.
    pub idle: Duration,
    /// `TCP_KEEPINTVL`.
    pub interval: Duration,
    /// `TCP_KEEPCNT`.
    pub probes: u32,
}
