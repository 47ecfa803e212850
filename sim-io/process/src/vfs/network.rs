//! The tables of `/proc/net`, in the formats of proc_net(5) and without their last line break.

use std::ffi::c_int;
use std::net::Ipv4Addr;

use sim_world::net::tcp::TcpState;

use crate::machine::Machine;
use crate::objects::socket::{Summary, cards};

/// Each word of 32 bits is shown as the processor reads it.
fn hexadecimal(ip: &[u8]) -> String {
    ip.as_chunks().0.iter().map(|word| format!("{:08X}", u32::from_ne_bytes(*word))).collect()
}

/// `tcp`, `udp` and `raw`, and their forms for IPv6.
pub(super) fn internet(family: c_int, kind: c_int) -> String {
    let addresses = match family {
        libc::AF_INET => "local_address rem_address  ",
        _ => "local_address                         remote_address                       ",
    };
    let (more_names, more_fields) =
        if kind == libc::SOCK_STREAM { ("", "100 0 0 10 0") } else { (" ref pointer drops", "0") };
    let mut text = format!(
        "  sl  {addresses} st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode{more_names}"
    );
    let sockets = Machine::current().open_sockets();
    let listed = sockets.iter().filter(|socket| (socket.family, socket.kind) == (family, kind));
    for (slot, (socket, ends)) in listed.filter_map(|socket| Some((socket, socket.endpoints()?))).enumerate()
    {
        let [local, peer] = ends.map(|(ip, port)| format!("{}:{port:04X}", hexadecimal(&ip)));
        let Summary { usage, user, inode, .. } = socket;
        let sent = if usage.state == TcpState::Listen { 0 } else { usage.sent };
        text += &format!(
            "\n{slot:4}: {local} {peer} {:02X} {sent:08X}:{:08X} 00:00000000 00000000 {user:5}        0 {inode} 1 \
             0000000000000000 {more_fields}",
            usage.state as u8, usage.received
        );
    }
    text
}

pub(super) fn unix() -> String {
    /// `__SO_ACCEPTCON`.
    const LISTENS: u32 = 1 << 16;
    let mut text = "Num       RefCount Protocol Flags    Type St Inode Path".to_owned();
    for socket in Machine::current().open_sockets().iter().filter(|socket| socket.family == libc::AF_UNIX) {
        let Summary { usage, kind, inode, .. } = socket;
        let flags = if usage.state == TcpState::Listen { LISTENS } else { 0 };
        let state = if usage.state == TcpState::Established { 3 } else { 1 };
        text +=
            &format!("\n0000000000000000: 00000002 00000000 {flags:08X} {kind:04X} {state:02X} {inode:5}");
        if let name @ [_, ..] = &socket.name()[..] {
            // A path ends with a zero, and an abstract name begins with one.
            let shown = if name[0] == 0 { name } else { &name[..name.len() - 1] };
            text += &format!(" {}", String::from_utf8_lossy(shown).replace('\0', "@"));
        }
    }
    text
}

/// `dev`. Traffic is not counted.
pub(super) fn devices() -> String {
    const HEAD: &str = "Inter-|   Receive                                                |  Transmit\n \
        face |bytes    packets errs drop fifo frame compressed multicast|bytes    packets errs drop fifo colls carrier compressed";
    cards()
        .iter()
        .fold(HEAD.to_owned(), |text, card| format!("{text}\n{:>6}:{}", card.name, "       0".repeat(16)))
}

pub(super) fn routes() -> String {
    let [_, card] = cards();
    let [network, mask] =
        [card.ip & card.netmask(), card.netmask()].map(|ip: Ipv4Addr| hexadecimal(&ip.octets()));
    format!(
        "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n\
         {}\t{network}\t00000000\t0001\t0\t0\t0\t{mask}\t0\t0\t0",
        card.name
    )
}
