//! What the threads of a node wait for: their system calls, with the peers and files of those.
//!
//! Invariant: this only reads, and its text has no address and no real id, so it can be part of the evidence of a failure.

use std::ffi::c_int;
use std::net::{IpAddr, SocketAddr};

use sim_io::net::Net;
use sim_ordered::OrderedSet;
use sim_runtime::{Handle, NodeId};

use crate::abi::Fd;
use crate::machine::{Machine, Process, Thread};
use crate::native::seccomp::SystemCall;
use crate::objects::OpenFile;
use crate::objects::epoll::Epoll;
use crate::objects::socket::Socket;
use crate::syscalls::table::{self, Kind};

const SHOWN_LINES: usize = 8;
const SHOWN_TARGETS: usize = 4;
/// The most descriptors that are read from the arguments of `poll` and `select`.
const MAX_DESCRIPTORS: usize = 1_024;

/// What a call waits on, in words. Ports sort first, since a server has one port and many peers.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    Port(String),
    Other(String),
}

/// One line for each process of `node`.
pub fn waits_of(node: NodeId) -> Vec<String> {
    let Some(machine) = Machine::of(node) else { return Vec::new() };
    let processes = machine.processes().into_iter().filter(|process| !process.has_ended());
    first_of(processes.filter_map(|process| of_process(&process)).collect(), SHOWN_LINES)
}

/// Whether every thread of `node` has waited for a second in a call without a timeout, and no timer is set.
/// Only another node can end such waits.
pub fn is_deadlocked(node: NodeId) -> bool {
    /// Data between the sockets of one node arrives within this time.
    const SETTLED_NS: u64 = 1_000_000_000;
    let now_ns = Handle::current().now_ns();
    let is_blocked = |thread: &Thread| {
        let launch = &thread.process.launch;
        thread.blocked_since_ns.get().is_some_and(|since_ns| now_ns - since_ns >= SETTLED_NS)
            && launch.timers.is_empty()
            && launch.queue.is_empty()
    };
    let processes = Machine::of(node).map(|machine| machine.processes()).unwrap_or_default();
    let threads: Vec<_> = processes.iter().flat_map(|process| process.threads()).collect();
    !threads.is_empty() && threads.iter().all(|thread| is_blocked(thread))
}

fn first_of(mut items: Vec<String>, count: usize) -> Vec<String> {
    if items.len() > count + 1 {
        let more = items.drain(count..).count();
        items.push(format!("and {more} more"));
    }
    items
}

/// Equal waits are counted, since a runtime has many idle threads.
fn of_process(process: &Process) -> Option<String> {
    let threads = process.threads();
    let first = threads.first()?;
    let title = format!("{} (process {})", String::from_utf8_lossy(&first.name.borrow()), process.id.0);
    if !process.may_run() {
        return Some(format!("{title}: stopped by a signal"));
    }
    let mut waits: Vec<(String, usize)> = Vec::new();
    for wait in threads.iter().map(|thread| of_thread(thread)) {
        match waits.iter_mut().find(|(known, _)| *known == wait) {
            Some((_, count)) => *count += 1,
            None => waits.push((wait, 1)),
        }
    }
    let counted = |(wait, count): (String, usize)| match count {
        1 => wait,
        _ => format!("{wait} ({count} threads)"),
    };
    let waits = first_of(waits.into_iter().map(counted).collect(), SHOWN_LINES);
    Some(format!("{title}: {}", waits.join("; ")))
}

fn of_thread(thread: &Thread) -> String {
    let Some(call) = thread.real.unfinished_call() else { return "runs without a system call".to_owned() };
    let targets = OrderedSet::from_iter(targets(&thread.process, &call));
    let names = targets.into_iter().map(|(Target::Port(name) | Target::Other(name))| name);
    match first_of(names.collect(), SHOWN_TARGETS).join(", ") {
        targets if targets.is_empty() => call.name(),
        targets => format!("{} on {targets}", call.name()),
    }
}

/// The peers, ports and files that a call is about.
fn targets(process: &Process, call: &SystemCall) -> Vec<Target> {
    let (memory, arguments) = (process.memory, call.arguments);
    let kinds = table::row(call.number).map_or(&[][..], |row| row.arguments);
    let place = |kind| kinds.iter().position(|other| *other == kind);
    let descriptors: Vec<c_int> = match call.name().as_str() {
        "connect" => {
            let address =
                memory.bytes(arguments[1], (arguments[2] as usize).min(size_of::<libc::sockaddr_storage>()));
            return address.ok().and_then(|address| peer(&address)).map(Target::Other).into_iter().collect();
        }
        "poll" | "ppoll" => {
            let all =
                memory.array::<libc::pollfd>(arguments[0], (arguments[1] as usize).min(MAX_DESCRIPTORS));
            all.unwrap_or_default().iter().map(|one| one.fd).collect()
        }
        "select" | "pselect6" => {
            let count = (arguments[0] as usize).min(MAX_DESCRIPTORS);
            let sets: Vec<_> =
                arguments[1..3].iter().filter_map(|set| memory.bytes(*set, count.div_ceil(8)).ok()).collect();
            let is_set = |fd: &usize| sets.iter().any(|set| set[fd / 8] >> (fd % 8) & 1 == 1);
            (0..count).filter(is_set).map(|fd| fd as c_int).collect()
        }
        _ => match (place(Kind::Path), place(Kind::Fd)) {
            (Some(at), _) => {
                return memory
                    .path(arguments[at])
                    .iter()
                    .map(|path| Target::Other(path.display().to_string()))
                    .collect();
            }
            (None, Some(0)) if arguments[0] == 0 => return vec![Target::Other("standard input".to_owned())],
            (None, Some(0)) => vec![arguments[0] as c_int],
            (None, _) => Vec::new(),
        },
    };
    let files = descriptors.into_iter().filter_map(|fd| process.descriptors.get(Fd(fd)).ok());
    files.flat_map(|file| targets_of_file(&file)).collect()
}

fn targets_of_file(file: &OpenFile) -> Vec<Target> {
    match file.downcast::<Epoll>() {
        // An event loop watches pipes and counters of its own, which say nothing.
        Some(epoll) => epoll.watched_files().iter().filter_map(|file| file.downcast().map(socket)).collect(),
        None => vec![
            file.downcast().map_or_else(|| Target::Other(file.object.name().display().to_string()), socket),
        ],
    }
}

fn socket(socket: &Socket) -> Target {
    let own = socket.local_address();
    let listening = || match internet(&own) {
        Some(address) if address.port() == 0 => None,
        Some(address) if address.ip().is_loopback() => {
            Some(Target::Port(format!("port {} of localhost", address.port())))
        }
        Some(address) => Some(Target::Port(format!("port {}", address.port()))),
        None => peer(&own).map(Target::Other),
    };
    let connected = socket.peer_address().ok().and_then(|address| peer(&address));
    connected.map(Target::Other).or_else(listening).unwrap_or_else(|| Target::Other("a socket".to_owned()))
}

/// A host with its port, or the path of a Unix socket.
fn peer(address: &[u8]) -> Option<String> {
    let Some(address) = internet(address) else {
        let (family, path) = address.split_first_chunk()?;
        let path = path.split(|byte| *byte == 0).next().filter(|path| !path.is_empty())?;
        return (c_int::from(u16::from_ne_bytes(*family)) == libc::AF_UNIX)
            .then(|| String::from_utf8_lossy(path).into());
    };
    let world = Handle::current();
    let node =
        (1..world.node_count()).map(NodeId).find(|node| world.device::<Net>().address(*node) == address.ip());
    Some(
        node.map_or(address.to_string(), |node| {
            format!("{}:{}", world.node_summary(node).name, address.port())
        }),
    )
}

/// Reads a `sockaddr_in` or a `sockaddr_in6`.
fn internet(address: &[u8]) -> Option<SocketAddr> {
    let (family, rest) = address.split_first_chunk()?;
    let (port, rest) = rest.split_first_chunk()?;
    let ip = match u16::from_ne_bytes(*family).into() {
        libc::AF_INET => IpAddr::from(*rest.first_chunk::<4>()?),
        libc::AF_INET6 => IpAddr::from(*rest.get(4..)?.first_chunk::<16>()?),
        _ => return None,
    };
    Some(SocketAddr::new(ip.to_canonical(), u16::from_be_bytes(*port)))
}
