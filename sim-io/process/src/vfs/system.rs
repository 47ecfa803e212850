//! `/dev`, `/sys`, the generated files of `/etc`, and the machine's part of `/proc`.
//!
//! A text is generated when it is read, so it shows the run as it is. It cannot be written.

use std::path::Path;
use std::rc::Rc;
use std::sync::LazyLock;
use std::time::Duration;

use libc::{AF_INET, AF_INET6, SOCK_DGRAM, SOCK_RAW, SOCK_STREAM};
use sim_io::fs::FileId;
use sim_io::net::Net;
use sim_ordered::OrderedMap;
use sim_runtime::ambient::HostCall;
use sim_runtime::rng::hash_bytes;
use sim_runtime::time::wall_now;
use sim_runtime::{Handle, NodeId};
use sim_world::fs::inodes::{Inode, LARGEST_FILE_BYTES, Medium};

use self::Content::{Computed, Dev, Fixed, Folder, Link};
use super::{Vfs, network};
use crate::HOME;
use crate::abi::{GROUP, USER};
use crate::machine::Machine;
use crate::machine::facts::{FREE_MEMORY_BYTES, MEMORY_BYTES, RELEASE, VERSION, host_name};
use crate::machine::limits::{MAX_DESCRIPTORS, MAX_THREADS};
use crate::machine::semaphores::{MAX_COUNT, MAX_OPERATIONS, MAX_TOTAL};
use crate::objects::aio;
use crate::objects::clock::Clock;
use crate::objects::fs::{Device, Generated, Key, Lock, LockOwner, Node};

#[derive(Copy, Clone)]
enum Content {
    Folder,
    Fixed(&'static str),
    /// From the number of processors.
    Computed(fn(u32) -> String),
    Link(&'static str),
    Dev(Device),
    OwnProcess,
    OwnThread,
    SharedMemory,
}

pub(crate) const CGROUP: &str = "/sys/fs/cgroup";
const PROCESSORS: &str = "/sys/devices/system/cpu";

/// Computed texts get a final line break unless they are empty, and fixed ones always do.
const ENTRIES: &[(&str, Content)] = &[
    ("/dev/fd", Link("/proc/self/fd")),
    ("/dev/full", Dev(Device::Full)),
    ("/dev/null", Dev(Device::Null)),
    ("/dev/ptmx", Dev(Device::PseudoTerminals)),
    ("/dev/random", Dev(Device::Random)),
    ("/dev/shm", Content::SharedMemory),
    ("/dev/stderr", Link("/proc/self/fd/2")),
    ("/dev/stdin", Link("/proc/self/fd/0")),
    ("/dev/stdout", Link("/proc/self/fd/1")),
    ("/dev/tty", Dev(Device::Terminal)),
    ("/dev/urandom", Dev(Device::Urandom)),
    ("/dev/zero", Dev(Device::Zero)),
    ("/etc/group", Computed(|_| format!("root:x:0:\nuser:x:{GROUP}:\nnogroup:x:65534:"))),
    ("/etc/host.conf", Fixed("multi on")),
    ("/etc/hostname", Computed(|_| host_name())),
    ("/etc/hosts", Computed(|_| hosts())),
    // Without this link, programs that want the name of the zone compare all zones with the local time.
    ("/etc/localtime", Link("/etc/zoneinfo/UTC")),
    ("/etc/machine-id", Computed(|_| format!("{:032x}", identifier(u64::MAX)))),
    ("/etc/mtab", Link("/proc/self/mounts")),
    ("/etc/nsswitch.conf", Fixed("passwd: files\ngroup: files\nhosts: files")),
    ("/etc/os-release", Fixed("NAME=Linux\nID=linux\nPRETTY_NAME=Linux")),
    ("/etc/passwd", Computed(|_| users())),
    ("/etc/protocols", Fixed("ip 0 IP\nicmp 1 ICMP\ntcp 6 TCP\nudp 17 UDP\nipv6 41 IPv6")),
    // No server answers there, and none is asked.
    ("/etc/resolv.conf", Fixed("nameserver 127.0.0.1")),
    (
        "/etc/services",
        Fixed("ssh 22/tcp\nsmtp 25/tcp\ndomain 53/tcp\ndomain 53/udp\nhttp 80/tcp www\nhttps 443/tcp"),
    ),
    ("/etc/zoneinfo/UTC", Computed(|_| utc_zone())),
    ("/proc/cpuinfo", Computed(|count| processor_info(count, BASIC_FEATURES))),
    (
        "/proc/diskstats",
        Fixed(
            "   8       0 sda 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0\n   8       1 sda1 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0 0",
        ),
    ),
    ("/proc/filesystems", Fixed("nodev\tsysfs\nnodev\ttmpfs\nnodev\tproc\nnodev\tdevtmpfs\n\text4")),
    ("/proc/loadavg", Fixed("0.00 0.00 0.00 1/1 1000")),
    ("/proc/locks", Computed(|_| locks())),
    ("/proc/meminfo", Computed(|_| memory_info())),
    ("/proc/mounts", Link("self/mounts")),
    ("/proc/net/dev", Computed(|_| network::devices())),
    ("/proc/net/if_inet6", Fixed("00000000000000000000000000000001 01 80 10 80       lo")),
    ("/proc/net/raw", Computed(|_| network::internet(AF_INET, SOCK_RAW))),
    ("/proc/net/raw6", Computed(|_| network::internet(AF_INET6, SOCK_RAW))),
    ("/proc/net/route", Computed(|_| network::routes())),
    ("/proc/net/tcp", Computed(|_| network::internet(AF_INET, SOCK_STREAM))),
    ("/proc/net/tcp6", Computed(|_| network::internet(AF_INET6, SOCK_STREAM))),
    ("/proc/net/udp", Computed(|_| network::internet(AF_INET, SOCK_DGRAM))),
    ("/proc/net/udp6", Computed(|_| network::internet(AF_INET6, SOCK_DGRAM))),
    ("/proc/net/unix", Computed(|_| network::unix())),
    ("/proc/self", Content::OwnProcess),
    ("/proc/stat", Computed(statistics)),
    ("/proc/swaps", Fixed("Filename\t\t\t\tType\t\tSize\t\tUsed\t\tPriority")),
    ("/proc/sys/fs/aio-max-nr", Computed(|_| aio::MAX_REQUESTS.to_string())),
    ("/proc/sys/fs/aio-nr", Computed(|_| Machine::current().aio_requests().to_string())),
    ("/proc/sys/fs/file-max", Computed(|_| i64::MAX.to_string())),
    ("/proc/sys/fs/file-nr", Computed(|_| format!("{}\t0\t{}", descriptor_count(), i64::MAX))),
    ("/proc/sys/fs/nr_open", Computed(|_| MAX_DESCRIPTORS.to_string())),
    ("/proc/sys/fs/pipe-max-size", Fixed("1048576")),
    ("/proc/sys/kernel/cap_last_cap", Fixed("40")),
    ("/proc/sys/kernel/hostname", Computed(|_| host_name())),
    ("/proc/sys/kernel/ngroups_max", Fixed("65536")),
    ("/proc/sys/kernel/osrelease", Fixed(RELEASE)),
    ("/proc/sys/kernel/ostype", Fixed("Linux")),
    ("/proc/sys/kernel/pid_max", Fixed("4194304")),
    (
        "/proc/sys/kernel/random/boot_id",
        Computed(|_| uuid(identifier(Inode::root(Medium::Disk).power_losses().into()))),
    ),
    ("/proc/sys/kernel/random/entropy_avail", Fixed("256")),
    ("/proc/sys/kernel/random/uuid", Computed(|_| random_uuid())),
    (
        "/proc/sys/kernel/sem",
        Computed(|_| format!("{MAX_COUNT}\t{MAX_TOTAL}\t{MAX_OPERATIONS}\t{MAX_COUNT}")),
    ),
    ("/proc/sys/kernel/shmall", Computed(|_| LARGEST_FILE_BYTES.to_string())),
    ("/proc/sys/kernel/shmmax", Computed(|_| LARGEST_FILE_BYTES.to_string())),
    ("/proc/sys/kernel/threads-max", Computed(|_| MAX_THREADS.to_string())),
    ("/proc/sys/kernel/version", Fixed(VERSION)),
    ("/proc/sys/net/core/rmem_default", Fixed("212992")),
    ("/proc/sys/net/core/rmem_max", Fixed("212992")),
    ("/proc/sys/net/core/somaxconn", Fixed("4096")),
    ("/proc/sys/net/core/wmem_default", Fixed("212992")),
    ("/proc/sys/net/core/wmem_max", Fixed("212992")),
    ("/proc/sys/net/ipv4/ip_local_port_range", Fixed("49152\t65535")),
    ("/proc/sys/net/ipv4/ip_unprivileged_port_start", Fixed("0")),
    ("/proc/sys/net/ipv4/tcp_fastopen", Fixed("0")),
    ("/proc/sys/net/ipv4/tcp_fin_timeout", Fixed("60")),
    ("/proc/sys/net/ipv4/tcp_keepalive_intvl", Fixed("75")),
    ("/proc/sys/net/ipv4/tcp_keepalive_probes", Fixed("9")),
    ("/proc/sys/net/ipv4/tcp_keepalive_time", Fixed("7200")),
    ("/proc/sys/net/ipv4/tcp_syn_retries", Fixed("6")),
    ("/proc/sys/vm/max_map_count", Fixed("1048576")),
    ("/proc/sys/vm/mmap_min_addr", Fixed("65536")),
    ("/proc/sys/vm/overcommit_memory", Fixed("1")),
    ("/proc/sys/vm/swappiness", Fixed("0")),
    ("/proc/sys/vm/zone_reclaim_mode", Fixed("0")),
    ("/proc/thread-self", Content::OwnThread),
    (
        "/proc/uptime",
        Computed(|count| {
            [uptime(), uptime() * count]
                .map(|time| format!("{}.{:02}", time.as_secs(), time.subsec_millis() / 10))
                .join(" ")
        }),
    ),
    ("/proc/version", Computed(|_| format!("Linux version {RELEASE} {VERSION}"))),
    ("/proc/vmstat", Computed(|_| paging_statistics())),
    ("/sys/devices/system/cpu/online", Computed(processor_list)),
    ("/sys/devices/system/cpu/possible", Computed(processor_list)),
    ("/sys/devices/system/cpu/present", Computed(processor_list)),
    (CGROUP, Folder),
    ("/sys/kernel/mm/transparent_hugepage/enabled", Fixed("always madvise [never]")),
];

/// The entries that a container has in addition or instead. Its cgroup, of version 2, has no limits.
const CONTAINER_ENTRIES: &[(&str, Content)] = &[
    (
        "/proc/cgroups",
        Fixed(
            "#subsys_name\thierarchy\tnum_cgroups\tenabled\ncpuset\t0\t1\t1\ncpu\t0\t1\t1\ncpuacct\t0\t1\t1\n\
             memory\t0\t1\t1\npids\t0\t1\t1",
        ),
    ),
    ("/proc/cpuinfo", Computed(|count| processor_info(count, CURRENT_FEATURES))),
    ("/sys/fs/cgroup/cgroup.controllers", Fixed("cpuset cpu memory pids")),
    ("/sys/fs/cgroup/cgroup.type", Fixed("domain")),
    ("/sys/fs/cgroup/cpu.max", Fixed("max 100000")),
    (
        "/sys/fs/cgroup/cpu.stat",
        Fixed("usage_usec 0\nuser_usec 0\nsystem_usec 0\nnr_periods 0\nnr_throttled 0\nthrottled_usec 0"),
    ),
    ("/sys/fs/cgroup/cpu.weight", Fixed("100")),
    ("/sys/fs/cgroup/cpuset.cpus", Fixed("")),
    ("/sys/fs/cgroup/cpuset.cpus.effective", Computed(processor_list)),
    ("/sys/fs/cgroup/cpuset.mems", Fixed("")),
    ("/sys/fs/cgroup/cpuset.mems.effective", Fixed("0")),
    ("/sys/fs/cgroup/memory.current", Computed(|_| (MEMORY_BYTES - FREE_MEMORY_BYTES).to_string())),
    ("/sys/fs/cgroup/memory.high", Fixed("max")),
    ("/sys/fs/cgroup/memory.low", Fixed("0")),
    ("/sys/fs/cgroup/memory.max", Fixed("max")),
    (
        "/sys/fs/cgroup/memory.stat",
        Computed(|_| {
            format!("anon {}\nfile 0\ninactive_file 0\nactive_file 0", MEMORY_BYTES - FREE_MEMORY_BYTES)
        }),
    ),
    ("/sys/fs/cgroup/memory.swap.current", Fixed("0")),
    ("/sys/fs/cgroup/memory.swap.max", Fixed("max")),
    ("/sys/fs/cgroup/pids.max", Fixed("max")),
];

/// The entries that a node with a name server has instead.
const NAME_SERVER_ENTRIES: &[(&str, Content)] = &[
    ("/etc/nsswitch.conf", Fixed("passwd: files\ngroup: files\nhosts: files dns")),
    ("/etc/resolv.conf", Fixed("nameserver 127.0.0.11\noptions ndots:0")),
];

/// What every processor of the architecture has.
const BASIC_FEATURES: &str = if cfg!(target_arch = "x86_64") {
    "flags\t\t: fpu tsc cx8 cmov mmx fxsr sse sse2 lm"
} else {
    "Features\t: fp asimd"
};

/// x86-64-v3 or ARMv8.2, which the start scripts of some images look for. The real list would make runs depend on the machine.
const CURRENT_FEATURES: &str = if cfg!(target_arch = "x86_64") {
    "flags\t\t: fpu tsc cx8 cmov mmx fxsr sse sse2 syscall nx lm pni pclmulqdq ssse3 fma cx16 sse4_1 sse4_2 movbe popcnt aes xsave \
     avx f16c lahf_lm abm bmi1 avx2 bmi2"
} else {
    "Features\t: fp asimd aes pmull sha1 sha2 crc32 atomics fphp asimdhp asimdrdm dcpop"
};

type Tree = OrderedMap<&'static str, Content>;

/// The entries and the folders above them. `/etc` is on the disk.
fn tree_of(entries: &[(&'static str, Content)]) -> Tree {
    let above =
        entries.iter().flat_map(|&(path, _)| path.match_indices('/').skip(1).map(move |(at, _)| &path[..at]));
    above.filter(|path| *path != "/etc").map(|path| (path, Folder)).chain(entries.iter().copied()).collect()
}

impl Vfs<'_> {
    fn system_tree(self) -> &'static Tree {
        static OF_MACHINE: LazyLock<Tree> = LazyLock::new(|| tree_of(ENTRIES));
        static OF_CONTAINER: LazyLock<Tree> =
            LazyLock::new(|| tree_of(&[ENTRIES, CONTAINER_ENTRIES].concat()));
        if self.machine.container.is_in_use.get() { &OF_CONTAINER } else { &OF_MACHINE }
    }

    fn processors(self) -> u32 {
        self.machine.process(self.process).map_or(1, |process| process.launch.timing.processors)
    }

    pub(super) fn system_entry(self, path: &Path) -> Option<Node> {
        let text = path.to_str()?;
        let is_processor = || {
            let name = text.strip_prefix(PROCESSORS)?.strip_prefix('/')?;
            self.processor_names().any(|known| known == name).then_some(Folder)
        };
        let usual = self.system_tree().get(text).copied().or_else(is_processor)?;
        let has_name_server = self.machine.sockets.name_server.get().is_some();
        let replaced = NAME_SERVER_ENTRIES.iter().find(|(known, _)| has_name_server && *known == text);
        Some(Node::Generated(match replaced.map_or(usual, |(_, content)| *content) {
            Folder => Generated::Folder,
            Fixed(text) => Generated::Text(Rc::new(move || format!("{text}\n").into())),
            Computed(text) => {
                let processors = self.processors();
                let ended = |text: String| if text.is_empty() { text } else { text + "\n" };
                Generated::Text(Rc::new(move || ended(text(processors)).into()))
            }
            Link(target) => Generated::Link(target.into()),
            Dev(device) => Generated::Device(device),
            Content::OwnProcess => Generated::Link(self.process.0.to_string().into()),
            Content::OwnThread => {
                Generated::Link(format!("{}/task/{}", self.process.0, self.thread.0).into())
            }
            Content::SharedMemory => {
                return self
                    .machine
                    .files
                    .memory
                    .child("dev".as_ref())?
                    .child("shm".as_ref())
                    .map(Node::Stored);
            }
        }))
    }

    fn processor_names(self) -> impl Iterator<Item = String> {
        (0..self.processors()).map(|number| format!("cpu{number}"))
    }

    pub(super) fn system_names(self, folder: &Path) -> Vec<String> {
        let Some(folder) = folder.to_str().map(|path| path.trim_end_matches('/')) else { return Vec::new() };
        let names = self
            .system_tree()
            .keys()
            .filter_map(|path| path.strip_prefix(folder)?.strip_prefix('/'))
            .filter(|name| !name.contains('/'));
        names.map(String::from).chain(self.processor_names().filter(|_| folder == PROCESSORS)).collect()
    }
}

/// Each node by its number, and by the name that it was added under unless that has a space.
fn hosts() -> String {
    let world = Handle::current();
    let mut hosts = "127.0.0.1 localhost\n::1 ip6-localhost ip6-loopback".to_owned();
    for node in (0..world.node_count()).map(NodeId) {
        hosts += &format!("\n{} {node}", world.device::<Net>().address(node));
        let name = world.node_name(node);
        if !name.contains(char::is_whitespace) && name != node.to_string() {
            hosts += &format!(" {name}");
        }
    }
    hosts
}

fn uptime() -> Duration {
    Clock::Monotonic.now()
}

/// A tzfile(5) of version 2 with one type and no transition. It has header and data twice.
fn utc_zone() -> String {
    let zeros = |count| "\0".repeat(count);
    format!("TZif2{}\x01{}\x04{}UTC\0", zeros(34), zeros(3), zeros(6)).repeat(2) + "\nUTC0"
}

fn users() -> String {
    format!(
        "root:x:0:0:root:/root:/bin/sh\n\
         user:x:{USER}:{GROUP}:user:{HOME}:/bin/sh\n\
         nobody:x:65534:65534:nobody:/nonexistent:/bin/false"
    )
}

/// A number that differs between nodes and between values of `salt`.
fn identifier(salt: u64) -> u128 {
    let high = hash_bytes(salt, host_name().as_bytes());
    u128::from(high) << 64 | u128::from(hash_bytes(high, b"low"))
}

fn random_uuid() -> String {
    let mut bytes = [0; 16];
    crate::random::fill("uuid", &mut bytes, |bytes| {
        Handle::current().fill_with_entropy(HostCall::Entropy, bytes)
    });
    uuid(u128::from_be_bytes(bytes))
}

/// One of version 4.
fn uuid(bits: u128) -> String {
    let digits = format!("{:032x}", bits & !(0xf << 76 | 0x3 << 62) | 0x4 << 76 | 0x2 << 62);
    [&digits[..8], &digits[8..12], &digits[12..16], &digits[16..20], &digits[20..]].join("-")
}

fn processor_list(count: u32) -> String {
    if count == 1 { "0".to_owned() } else { format!("0-{}", count - 1) }
}

fn processor_info(count: u32, features: &str) -> String {
    let describe = |number| {
        format!(
            "processor\t: {number}\nmodel name\t: Simulated processor\ncpu MHz\t\t: 1000.000\nphysical id\t: 0\n\
             siblings\t: {count}\ncore id\t\t: {number}\ncpu cores\t: {count}\n{features}\n"
        )
    };
    (0..count).map(describe).collect::<Vec<_>>().join("\n")
}

fn memory_info() -> String {
    let sizes =
        [("MemTotal:", MEMORY_BYTES), ("MemFree:", FREE_MEMORY_BYTES), ("MemAvailable:", FREE_MEMORY_BYTES)];
    let unused = "Buffers: Cached: SwapCached: Active: Inactive: SwapTotal: SwapFree: Dirty: Writeback: Mapped: Shmem: Slab:";
    let all =
        sizes.into_iter().chain(unused.split(' ').map(|name| (name, 0))).chain([("Hugepagesize:", 2 << 20)]);
    all.map(|(name, bytes)| format!("{name:<15} {:>8} kB", bytes >> 10)).collect::<Vec<_>>().join("\n")
}

fn paging_statistics() -> String {
    let counters = "nr_dirty nr_writeback pgpgin pgpgout pswpin pswpout pgfault pgmajfault oom_kill";
    format!("nr_free_pages {}\n{} 0", FREE_MEMORY_BYTES >> 12, counters.replace(' ', " 0\n"))
}

fn descriptor_count() -> usize {
    Machine::current().processes().iter().map(|process| process.descriptors.numbers().len()).sum()
}

/// Only a record lock of this node shows its process.
fn locks() -> String {
    let files = Machine::current().files.clone();
    let roots = [files.mounts.roots(), vec![files.disk.clone()]].concat();
    let line = |(index, (file, Lock { owner, bytes, is_exclusive })): (usize, (Key, Lock))| {
        let (kind, process) = match owner {
            LockOwner::Process(node, process) => ("POSIX ", if node == files.node { process.0 } else { 0 }),
            LockOwner::OpenFile(_) => ("OFDLCK", -1),
            LockOwner::Flock(_) => ("FLOCK ", 0),
        };
        let (access, device) = (if is_exclusive { "WRITE" } else { "READ" }, file.0.device());
        let last = if bytes.end >= Lock::END { "EOF".to_owned() } else { (bytes.end - 1).to_string() };
        let root = roots.iter().find(|root| Key::of(root).0 == file.0);
        let number = root.and_then(|root| root.by_id(FileId(file.1))).map_or(file.1, |inode| inode.number());
        let (major, minor) = (libc::major(device), libc::minor(device));
        format!(
            "{}: {kind} ADVISORY  {access} {process} {major:02x}:{minor:02x}:{number} {} {last}",
            index + 1,
            bytes.start
        )
    };
    files.locks.all().into_iter().enumerate().map(line).collect::<Vec<_>>().join("\n")
}

/// Computation takes no virtual time, so the processors are idle.
fn statistics(count: u32) -> String {
    let line = |name: String, count: u32| {
        format!("cpu{name} 0 0 0 {} 0 0 0 0 0 0\n", (uptime() * count).as_millis() / 10)
    };
    let each: String = (0..count).map(|number| line(number.to_string(), 1)).collect();
    let (all, boot) = (line(" ".to_owned(), count), wall_now().saturating_sub(uptime()).as_secs());
    format!("{all}{each}intr 0\nctxt 0\nbtime {boot}\nprocesses 1\nprocs_running 1\nprocs_blocked 0")
}
