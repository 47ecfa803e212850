//! The system calls that can change a file or reach a socket: the filter that stops them, and the targets of each.
//!
//! Calls that need a descriptor which is open for writing, or a connected socket, are not stopped. The call that made it was.

use std::ffi::{OsStr, c_int, c_long};
use std::net::{IpAddr, SocketAddr};
use std::os::unix::ffi::OsStrExt;
use std::path::{Path, PathBuf};
use std::sync::LazyLock;

use libc::sock_filter;
use syscalls::Sysno;

use super::paths::{self, LastLink, RealPath};
use crate::abi::Result;
use crate::native::bpf::{self, ALLOW, ASK, jump};
use crate::native::memory::Memory;
use crate::native::seccomp::SystemCall;

/// As the mode of an `openat` that creates nothing, it lets the call pass. The fork of each seed with threads opens its own memory, and a
/// turn of the supervisor would lengthen a short seed by a sixth. The filter is against accidents, which never pass this mode.
pub(crate) const UNCHECKED_MODE: u32 = 0x7369_0000;

const WRITING: c_int = libc::O_WRONLY | libc::O_RDWR | libc::O_CREAT | libc::O_TRUNC;

/// What a call does to a file.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Change {
    Contents,
    Removal,
    Rename,
    NewFolder,
    Other,
}

/// The object that a call would affect.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Target {
    File(RealPath, Change),
    /// It connects or sends there.
    Server(SocketAddr),
    /// It binds a socket to this address.
    Port(SocketAddr),
    UnixServer(RealPath),
    /// A socket without a path or a port, such as an abstract one.
    OtherSocket,
    Program(PathBuf),
    /// Mounts, and files by their handles.
    Machine,
}

/// Whether a call follows a link at the end of its path.
#[derive(Copy, Clone)]
enum Follows {
    Always,
    Never,
    /// Unless this argument has `AT_SYMLINK_NOFOLLOW`.
    Unless(usize),
    /// If this argument has `AT_SYMLINK_FOLLOW`.
    If(usize),
}

/// A target, by the indexes of its arguments.
#[derive(Copy, Clone)]
enum Operand {
    /// A path from the working folder.
    Name(usize, Follows),
    /// A folder's descriptor, and then a path. Without a path, it is the file of the descriptor.
    At(usize, Follows),
    Descriptor,
    /// The address of `connect` or `sendto`, and then its length.
    Peer(usize),
    Bound,
    /// One `msghdr`, or as many `mmsghdr` as this argument says.
    Messages(Option<usize>),
    Program(usize),
    Machine,
}

/// With which arguments a call is stopped.
#[derive(Copy, Clone)]
enum When {
    Always,
    /// This argument has the flags of `open`.
    Writing(usize),
    /// They are at the address in this argument, where a filter cannot read them.
    WritingAt(usize),
    NotNull(usize),
}

struct Row {
    /// Not every architecture has the older calls, so they are known by their names.
    name: &'static str,
    when: When,
    change: Change,
    operands: &'static [Operand],
}

const fn row(name: &'static str, operands: &'static [Operand]) -> Row {
    Row { name, when: When::Always, change: Change::Other, operands }
}

const ROWS: &[Row] = {
    use Follows::*;
    use Operand::*;
    &[
        Row { when: When::Writing(1), change: Change::Contents, ..row("open", &[Name(0, Always)]) },
        Row { when: When::Writing(2), change: Change::Contents, ..row("openat", &[At(0, Always)]) },
        Row { when: When::WritingAt(2), change: Change::Contents, ..row("openat2", &[At(0, Always)]) },
        Row { change: Change::Contents, ..row("creat", &[Name(0, Always)]) },
        Row { change: Change::Contents, ..row("truncate", &[Name(0, Always)]) },
        // Names.
        Row { change: Change::Removal, ..row("unlink", &[Name(0, Never)]) },
        Row { change: Change::Removal, ..row("unlinkat", &[At(0, Never)]) },
        Row { change: Change::Removal, ..row("rmdir", &[Name(0, Never)]) },
        Row { change: Change::NewFolder, ..row("mkdir", &[Name(0, Never)]) },
        Row { change: Change::NewFolder, ..row("mkdirat", &[At(0, Never)]) },
        row("mknod", &[Name(0, Never)]),
        row("mknodat", &[At(0, Never)]),
        Row { change: Change::Rename, ..row("rename", &[Name(0, Never), Name(1, Never)]) },
        Row { change: Change::Rename, ..row("renameat", &[At(0, Never), At(2, Never)]) },
        Row { change: Change::Rename, ..row("renameat2", &[At(0, Never), At(2, Never)]) },
        row("link", &[Name(0, Never), Name(1, Never)]),
        row("linkat", &[At(0, If(4)), At(2, Never)]),
        row("symlink", &[Name(1, Never)]),
        row("symlinkat", &[At(1, Never)]),
        // Attributes.
        row("chmod", &[Name(0, Always)]),
        row("fchmod", &[Descriptor]),
        row("fchmodat", &[At(0, Always)]),
        row("fchmodat2", &[At(0, Unless(3))]),
        row("chown", &[Name(0, Always)]),
        row("lchown", &[Name(0, Never)]),
        row("fchown", &[Descriptor]),
        row("fchownat", &[At(0, Unless(4))]),
        row("utime", &[Name(0, Always)]),
        row("utimes", &[Name(0, Always)]),
        row("futimesat", &[At(0, Always)]),
        row("utimensat", &[At(0, Unless(3))]),
        row("setxattr", &[Name(0, Always)]),
        row("lsetxattr", &[Name(0, Never)]),
        row("fsetxattr", &[Descriptor]),
        row("setxattrat", &[At(0, Unless(2))]),
        row("removexattr", &[Name(0, Always)]),
        row("lremovexattr", &[Name(0, Never)]),
        row("fremovexattr", &[Descriptor]),
        row("removexattrat", &[At(0, Unless(2))]),
        row("file_setattr", &[At(0, Unless(4))]),
        // Sockets.
        row("connect", &[Peer(1)]),
        row("bind", &[Bound]),
        Row { when: When::NotNull(4), ..row("sendto", &[Peer(4)]) },
        row("sendmsg", &[Messages(None)]),
        row("sendmmsg", &[Messages(Some(2))]),
        // Programs.
        row("execve", &[Program(0)]),
        row("execveat", &[Program(1)]),
        // These would change the meaning of paths, or do without them.
        row("mount", &[Machine]),
        row("umount2", &[Machine]),
        row("move_mount", &[Machine]),
        row("mount_setattr", &[Machine]),
        row("pivot_root", &[Machine]),
        row("chroot", &[Machine]),
        row("open_by_handle_at", &[Machine]),
    ]
};

/// It is asked at each call of a task node.
fn row_of(number: c_long) -> Option<&'static Row> {
    static BY_NUMBER: LazyLock<Vec<Option<&Row>>> = LazyLock::new(|| {
        let mut rows = vec![None; Sysno::last().id() as usize + 1];
        numbered_rows().for_each(|(number, row)| rows[number as usize] = Some(row));
        rows
    });
    *BY_NUMBER.get(number as usize)?
}

fn numbered_rows() -> impl Iterator<Item = (u32, &'static Row)> {
    ROWS.iter().filter_map(|row| Some((row.name.parse::<Sysno>().ok()?.id() as u32, row)))
}

/// The program that the kernel runs at each system call.
pub(super) fn filter() -> Vec<sock_filter> {
    // A ring works on files without a system call, and nobody knows what a newer call does. Libraries expect kernels that lack both.
    let mut program = vec![
        bpf::LOAD_ARCHITECTURE,
        jump(libc::BPF_JEQ, bpf::ARCHITECTURE, 0, 3),
        bpf::LOAD_NUMBER,
        jump(libc::BPF_JGT, Sysno::last().id() as u32, 1, 0),
        jump(libc::BPF_JEQ, libc::SYS_io_uring_setup as u32, 0, 1),
        bpf::fail(libc::ENOSYS),
    ];
    for (number, row) in numbered_rows() {
        let rule = match row.when {
            When::Always | When::WritingAt(_) => vec![ASK],
            When::Writing(index) => {
                vec![
                    bpf::load_lower_half(index),
                    jump(libc::BPF_JSET, WRITING as u32, 0, 3),
                    bpf::load_lower_half(index + 1),
                    jump(libc::BPF_JEQ, UNCHECKED_MODE, 1, 0),
                    ASK,
                    ALLOW,
                ]
            }
            When::NotNull(index) => vec![
                bpf::load_lower_half(index),
                jump(libc::BPF_JEQ, 0, 0, 2),
                bpf::load_upper_half(index),
                jump(libc::BPF_JEQ, 0, 1, 0),
                ASK,
                ALLOW,
            ],
        };
        program.extend(bpf::for_call(number, rule));
    }
    program.push(ALLOW);
    program
}

/// The targets of a call that the filter has stopped. It fails if the arguments cannot be read.
pub(super) fn targets(call: &SystemCall) -> Result<Vec<Target>> {
    let row = row_of(call.number).expect("the filter stops only these calls");
    if let When::WritingAt(index) = row.when
        && Memory(call.thread).get::<c_int>(call.arguments[index])? & WRITING == 0
    {
        return Ok(Vec::new());
    }

    let mut targets = Vec::new();
    for operand in row.operands {
        targets.extend(operand.targets(call, row.change)?);
    }
    Ok(targets)
}

impl Operand {
    fn targets(self, call: &SystemCall, change: Change) -> Result<Vec<Target>> {
        let arguments = call.arguments;
        let memory = Memory(call.thread);
        let file = |folder: c_int, address: u64, follows: Follows| {
            let path = if address == 0 { PathBuf::new() } else { memory.path(address)? };
            let real = paths::resolve(call.thread, folder, &path, follows.last_link(arguments))?;
            Ok(Vec::from_iter(real.map(|real| Target::File(real, change))))
        };
        let socket = |index: usize, role| {
            socket_at(call, arguments[index], arguments[index + 1] as u32, role).map(Vec::from_iter)
        };

        match self {
            Self::Name(index, follows) => file(libc::AT_FDCWD, arguments[index], follows),
            Self::At(index, follows) => file(arguments[index] as c_int, arguments[index + 1], follows),
            Self::Descriptor => file(arguments[0] as c_int, 0, Follows::Always),
            Self::Peer(index) => socket(index, End::Remote),
            Self::Bound => socket(1, End::Local),
            Self::Messages(count_at) => {
                let count =
                    count_at.map_or(1, |index| (arguments[index] as u32).min(libc::UIO_MAXIOV as u32));
                let mut targets = Vec::new();
                for number in 0..u64::from(count) {
                    let header = arguments[1] + number * size_of::<libc::mmsghdr>() as u64;
                    let [address, len] = memory.get::<[u64; 2]>(header)?;
                    targets.extend(socket_at(call, address, len as u32, End::Remote)?);
                }
                Ok(targets)
            }
            Self::Program(index) => Ok(vec![Target::Program(memory.path(arguments[index])?)]),
            Self::Machine => Ok(vec![Target::Machine]),
        }
    }
}

impl Follows {
    fn last_link(self, arguments: [u64; 6]) -> LastLink {
        let has = |index: usize, flag: c_int| arguments[index] as c_int & flag != 0;
        let follows = match self {
            Self::Always => true,
            Self::Never => false,
            Self::Unless(index) => !has(index, libc::AT_SYMLINK_NOFOLLOW),
            Self::If(index) => has(index, libc::AT_SYMLINK_FOLLOW),
        };
        if follows { LastLink::Followed } else { LastLink::Kept }
    }
}

#[derive(Copy, Clone, PartialEq, Eq)]
enum End {
    Local,
    Remote,
}

/// `None` if the address reaches nobody.
fn socket_at(call: &SystemCall, address: u64, len: u32, end: End) -> Result<Option<Target>> {
    if address == 0 {
        return Ok(None);
    }
    let bytes =
        Memory(call.thread).bytes(address, (len as usize).min(size_of::<libc::sockaddr_storage>()))?;
    if let Some(path) = unix_path(&bytes) {
        let last_link = if end == End::Local { LastLink::Kept } else { LastLink::Followed };
        let real = paths::resolve(call.thread, libc::AT_FDCWD, path, last_link)?;
        return Ok(real.map(|real| match end {
            End::Local => Target::File(real, Change::Other),
            End::Remote => Target::UnixServer(real),
        }));
    }
    Ok(socket_of(&bytes, end))
}

/// The path in a `sockaddr`.
fn unix_path(bytes: &[u8]) -> Option<&Path> {
    let rest = bytes.strip_prefix(&(libc::AF_UNIX as u16).to_ne_bytes())?;
    let path = rest.split(|byte| *byte == 0).next().filter(|path| !path.is_empty())?;
    Some(Path::new(OsStr::from_bytes(path)))
}

/// Reads any other `sockaddr`. Linux rejects one that is too short.
fn socket_of(bytes: &[u8], end: End) -> Option<Target> {
    let (family, rest) = bytes.split_first_chunk()?;
    let internet = |ip: IpAddr| {
        let address = SocketAddr::new(ip.to_canonical(), u16::from_be_bytes(*rest.first_chunk()?));
        Some(if end == End::Local { Target::Port(address) } else { Target::Server(address) })
    };

    match c_int::from(u16::from_ne_bytes(*family)) {
        libc::AF_INET => internet(IpAddr::from(*rest.get(2..)?.first_chunk::<4>()?)),
        libc::AF_INET6 => internet(IpAddr::from(*rest.get(6..)?.first_chunk::<16>()?)),
        // One ends the association of a datagram socket. With the other, glibc lists the interfaces.
        libc::AF_UNSPEC | libc::AF_NETLINK => None,
        _ => Some(Target::OtherSocket),
    }
}

/// What a call does to the file at its last path, and the operand that has this path.
fn change_of(number: c_long, arguments: [u64; 6]) -> Option<(Change, Operand)> {
    let row = row_of(number)?;
    let only_reads = matches!(row.when, When::Writing(index) if arguments[index] as c_int & WRITING == 0);
    let operand = row.operands.last().filter(|it| matches!(it, Operand::Name(..) | Operand::At(..)))?;
    (!only_reads).then_some((row.change, *operand))
}

pub(super) fn changes_named_file(number: c_long, arguments: [u64; 6]) -> bool {
    change_of(number, arguments).is_some()
}

/// The address of the path that a call creates or writes, unless that path starts at a descriptor.
pub(super) fn written_name(number: c_long, arguments: [u64; 6]) -> Option<(u64, Change)> {
    match change_of(number, arguments)? {
        (Change::Removal, _) => None,
        (change, Operand::Name(index, _)) => Some((arguments[index], change)),
        (change, Operand::At(index, _)) if arguments[index] as c_int == libc::AT_FDCWD => {
            Some((arguments[index + 1], change))
        }
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use rand_core::{Rng, SeedableRng};
    use rand_xoshiro::Xoshiro256PlusPlus;

    use super::*;

    #[cfg(target_arch = "x86_64")]
    #[test]
    fn each_row_names_a_call() {
        ROWS.iter().for_each(|row| assert!(row.name.parse::<Sysno>().is_ok(), "{}", row.name));
    }

    #[test]
    fn a_whole_address_is_never_taken_for_harmless() {
        let mut random = Xoshiro256PlusPlus::seed_from_u64(1);
        for len in (2..=128).cycle().take(2_000) {
            let mut bytes = vec![0; len];
            random.fill_bytes(&mut bytes);
            let family = [libc::AF_INET, libc::AF_INET6, libc::AF_UNIX][random.next_u32() as usize % 3];
            bytes[..2].copy_from_slice(&(family as u16).to_ne_bytes());

            let is_read = unix_path(&bytes).is_some() || socket_of(&bytes, End::Remote).is_some();
            assert!(is_read || len < 24, "{bytes:?}");
        }
    }
}
