//! Texts and devices that programs and C libraries expect on every machine.
//!
//! Texts cannot be written. They are made when they are opened, so that they show the run as it is.
//! Not here: name lookup within the simulation (`sim_io::net`), which has the same names.

use std::fmt::Write;
use std::path::Path;

use sim_io::net::ip_of;
use sim_runtime::ambient::HostCall;
use sim_runtime::{Handle, NodeId};

use super::open_file::Body;
use crate::HOME;
use crate::kernel::USER;

/// What has no contents of its own.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Device {
    Null,
    Zero,
    Random,
}

/// The device at `path`. It is simulated even if the node may read the real `/dev`.
pub(super) fn device(path: &Path) -> Option<Device> {
    match path.to_str()? {
        "/dev/null" => Some(Device::Null),
        "/dev/zero" => Some(Device::Zero),
        "/dev/random" | "/dev/urandom" => Some(Device::Random),
        _ => None,
    }
}

/// The text or device at `path`, if there is one.
pub(super) fn find(path: &Path) -> Option<Body> {
    let text = |text: &str| Some(Body::Text(text.as_bytes().to_vec()));
    match path.to_str()? {
        "/etc/hosts" => text(&hosts()),
        "/etc/hostname" | "/proc/sys/kernel/hostname" => {
            text(&format!("{}\n", Handle::current().owner().node))
        }
        "/etc/nsswitch.conf" => text("passwd: files\ngroup: files\nhosts: files\n"),
        // Nobody answers there, and nobody is asked.
        "/etc/resolv.conf" => text("nameserver 127.0.0.1\n"),
        "/etc/passwd" => {
            text(&format!("root:x:0:0:root:/root:/bin/sh\nuser:x:{USER}:{USER}:user:{HOME}:/bin/sh\n"))
        }
        "/etc/group" => text(&format!("root:x:0:\nuser:x:{USER}:\n")),

        // No limits, and the four processors that `sched_getaffinity` reports.
        "/proc/self/cgroup" => text("0::/\n"),
        "/proc/self/mountinfo" => text("1 0 8:1 / / rw - ext4 /dev/sda1 rw\n"),
        "/proc/self/mounts" | "/proc/mounts" => text("/dev/sda1 / ext4 rw 0 0\n"),
        "/sys/devices/system/cpu/online" | "/sys/devices/system/cpu/possible" => text("0-3\n"),
        "/proc/sys/kernel/random/uuid" => text(&format!("{}\n", random_uuid())),
        "/proc/sys/net/core/somaxconn" => text("4096\n"),
        "/proc/sys/vm/overcommit_memory" => text("1\n"),
        "/sys/kernel/mm/transparent_hugepage/enabled" => text("always madvise [never]\n"),
        _ => device(path).map(Body::Device),
    }
}

/// One of version 4.
fn random_uuid() -> String {
    let mut bytes = [0; 16];
    Handle::current().fill_with_entropy(HostCall::Entropy, &mut bytes);
    let digits =
        format!("{:032x}", u128::from_be_bytes(bytes) & !(0xf << 76 | 0x3 << 62) | 0x4 << 76 | 0x2 << 62);
    [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]].join("-")
}

/// Each node by its number, and by the name that it was added under unless that has a space.
fn hosts() -> String {
    let world = Handle::current();
    let mut hosts = "127.0.0.1 localhost\n".to_owned();
    for node in (0..world.node_count()).map(NodeId) {
        let name = world.node_name(node);
        let name = Some(name).filter(|name| !name.contains(char::is_whitespace) && *name != node.to_string());
        let name = name.map_or_else(String::new, |name| format!(" {name}"));
        writeln!(hosts, "{} {node}{name}", ip_of(node)).expect("a text can be written to");
    }
    hosts
}
