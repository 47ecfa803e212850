//! The requests of `NETLINK_ROUTE` for the links, addresses and routes of a node (rtnetlink(7)).

use std::ffi::c_int;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use sim_world::net::posix::Interface;

use super::address::{field, int_at, ints, octets, with_family};
use super::interfaces::{Card, QUEUE_LENGTH, card, cards, find, towards};
use super::netlink::{Answer, attribute, attributes};
use crate::abi::{Errno, Result, require};
use crate::objects::refuse_with;

/// The sizes of `ifinfomsg` and `rtmsg`.
const LINK_BYTES: usize = 16;
const ROUTE_BYTES: usize = 12;
/// The number of members of `rtnl_link_stats` and of `rtnl_link_stats64`. Traffic is not counted.
const COUNTERS: usize = 24;

pub(super) fn answer(kind: u16, flags: c_int, request: &[u8]) -> Result<Answer> {
    let family = request.first().copied().unwrap_or(0);
    let is_filtered = [libc::AF_INET, libc::AF_INET6].contains(&family.into());
    let of_family =
        |all: Vec<Vec<u8>>| all.into_iter().filter(|body| !is_filtered || body[0] == family).collect();
    Ok(match (kind, flags & libc::NLM_F_DUMP != 0) {
        (libc::RTM_GETLINK, true) => Answer::List(libc::RTM_NEWLINK, cards().iter().map(link).collect()),
        (libc::RTM_GETLINK, false) => Answer::One(libc::RTM_NEWLINK, link(&requested_card(request)?)),
        (libc::RTM_GETADDR, true) => Answer::List(libc::RTM_NEWADDR, of_family(addresses())),
        (libc::RTM_GETROUTE, true) => Answer::List(libc::RTM_NEWROUTE, of_family(vec![route()])),
        (libc::RTM_GETROUTE, false) => Answer::One(libc::RTM_NEWROUTE, route_to(destination(request)?)?),
        // Of each four types, only the one that reads needs no privilege.
        _ if kind % 4 != libc::RTM_GETLINK % 4 => return Err(Errno(libc::EPERM)),
        _ => return Err(refuse_with(libc::EOPNOTSUPP, format!("netlink request {kind}"))),
    })
}

/// The attribute `kind` of a request whose fixed part has `head_bytes`.
fn argument(request: &[u8], head_bytes: usize, kind: u16) -> Result<Option<&[u8]>> {
    let rest = request.get(head_bytes..).ok_or(Errno(libc::EINVAL))?;
    Ok(attributes(rest).find(|(found, _)| *found == kind).map(|(_, value)| value))
}

fn requested_card(request: &[u8]) -> Result<Card> {
    match (int_at(request, 4)?, argument(request, LINK_BYTES, libc::IFLA_IFNAME)?) {
        (index @ 1.., _) => find(|card| card.interface as c_int == index),
        (_, Some(name)) => find(|card| card.is_named(name)),
        (_, None) => Err(Errno(libc::EINVAL)),
    }
}

fn destination(request: &[u8]) -> Result<IpAddr> {
    let ip = argument(request, ROUTE_BYTES, libc::RTA_DST)?.unwrap_or(&[0; 16]);
    match request[0].into() {
        libc::AF_INET => field::<4>(ip, 0).map(IpAddr::from),
        libc::AF_INET6 => field::<16>(ip, 0).map(IpAddr::from),
        _ => Err(Errno(libc::EOPNOTSUPP)),
    }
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
        attribute(libc::IFLA_STATS64, &[0; 8 * COUNTERS]),
        attribute(libc::IFLA_STATS, &[0; 4 * COUNTERS]),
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

/// The `rtmsg` for packets to `ip`. Scripts learn the address of their host from its source.
fn route_to(ip: IpAddr) -> Result<Vec<u8>> {
    require(ip.is_ipv4() || ip.is_loopback(), libc::ENETUNREACH)?;
    let ip = if ip.is_unspecified() { Ipv4Addr::LOCALHOST.into() } else { ip };
    let card = towards(ip);
    let (kind, source) = match card.interface {
        Interface::Loopback if ip.is_ipv4() && ip.is_loopback() => (libc::RTN_LOCAL, card.ip.into()),
        Interface::Loopback => (libc::RTN_LOCAL, ip),
        _ => (libc::RTN_UNICAST, card.ip.into()),
    };
    let (family, bits) = if ip.is_ipv4() { (libc::AF_INET, 32) } else { (libc::AF_INET6, 128) };
    Ok([
        vec![
            family as u8,
            bits,
            0,
            0,
            libc::RT_TABLE_MAIN,
            libc::RTPROT_UNSPEC,
            libc::RT_SCOPE_UNIVERSE,
            kind,
        ],
        libc::RTM_F_CLONED.to_ne_bytes().to_vec(),
        attribute(libc::RTA_DST, &octets(ip, ip.is_ipv6())),
        attribute(libc::RTA_OIF, &ints(&[card.interface as c_int])),
        attribute(libc::RTA_PREFSRC, &octets(source, ip.is_ipv6())),
    ]
    .concat())
}
