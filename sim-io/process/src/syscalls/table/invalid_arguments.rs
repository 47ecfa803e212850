//! Gives every call of the table huge and invalid arguments in a node. The simulator must neither panic, hang nor run out of memory.
//!
//! Each call has a child process of its own, which may crash or block. `SIM_SEEDS` tries more, and `SIM_STRACE=all` shows the calls.
#![cfg(test)]
#![allow(unsafe_code, reason = "the arguments are invalid on purpose, in a process that may crash")]
#![expect(clippy::disallowed_methods, reason = "nodes use std")]

use std::ffi::{CStr, c_int, c_long};
use std::fs::{self, File};
use std::io::{self, Write};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::os::fd::IntoRawFd;
use std::os::unix::net::{UnixDatagram, UnixStream};
use std::ptr::null_mut;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::time::Duration;

use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use sim_io::Simulation;
use sim_runtime::Handle;
use sim_runtime::rng::Stream;

use super::{Kind, Row, rows};

const MEMORY_CAP_BYTES: u64 = 2 << 30;

/// Calls with options get ten times as many.
const TRIES_PER_ARGUMENT: usize = 12;

/// The memory that pointers lead to. Its address is fixed, so that it is the same number in each run.
const ARENA: u64 = 0x2000_0000_0000;
const ARENA_BYTES: u64 = 1 << 16;
const SLOT_BYTES: u64 = 512;

const EXTREMES: [i64; 14] = [
    -1,
    -2,
    -4_096,
    4_096,
    65_537,
    999_999_999,
    (1 << 31) - 1,
    1 << 31,
    (1 << 32) - 1,
    1 << 40,
    1 << 62,
    i64::MAX - 4_095,
    i64::MAX,
    i64::MIN,
];

const PATHS: [&CStr; 12] = [
    c"file",
    c"file",
    c"new",
    c"folder",
    c"folder/new",
    c"loop",
    c"file/",
    c"",
    c".",
    c"user.name",
    c"/dev/shm/file",
    c"/proc/self/fd/3",
];

#[sim_io::test(seeds = 1)]
fn no_argument_panics_or_exhausts_the_simulator() -> Simulation {
    // Each worker thread has an arena of the allocator, and each of its runs has another.
    let threads = std::thread::available_parallelism().map_or(1, |count| count.get() as u64);
    let limit = getrlimit(Resource::As);
    let cap = (MEMORY_CAP_BYTES + threads * (160 << 20)).min(limit.current.unwrap_or(u64::MAX));
    setrlimit(Resource::As, Rlimit { current: Some(cap), ..limit }).unwrap();
    let node = |_| {
        let seed = Handle::current().seed();
        crate::process(move || try_all(seed)).disk_limit(64 << 20)
    };
    Simulation::new("arguments").workloads(1, node).grace(Duration::from_secs(3_600))
}

fn try_all(seed: u64) -> io::Result<()> {
    // SAFETY: the memory is new, and zeros are valid counters.
    let results = unsafe { &*map(0, 4_096, libc::MAP_SHARED).cast::<[AtomicU32; 2]>() };
    map(ARENA, ARENA_BYTES, libc::MAP_PRIVATE | libc::MAP_FIXED_NOREPLACE);
    // The children signal all processes of the node.
    set_signal_mask(u64::MAX);
    // A call that is always refused does not look at its arguments.
    for row in rows().filter(|row| row.handler.is_some() || row.unsupervised.is_some()) {
        // SAFETY: the process has one thread.
        let child = unsafe { libc::fork() };
        assert!(child >= 0, "before {}: {}", row.number, io::Error::last_os_error());
        if child == 0 {
            try_call(row, seed, results);
        }
        // SAFETY: only integers and null.
        unsafe {
            libc::sleep(2);
            libc::kill(-1, libc::SIGKILL);
            while libc::waitpid(-1, null_mut(), libc::__WALL) > 0 {}
        }
        // A call may have filled the disk, or removed a file or the permission to do so.
        for path in [&format!("{}/file", row.number), &format!("{}/new", row.number), "/dev/shm/file"] {
            let _ = fs::remove_file(path);
        }
    }
    let [succeeded, failed] = results.each_ref().map(|count| count.load(Relaxed));
    assert!(succeeded > 1_000 && failed > 1_000, "{succeeded} calls succeeded, and {failed} failed");
    Ok(())
}

fn try_call(row: &Row, seed: u64, results: &[AtomicU32; 2]) -> ! {
    let name = row.number.name();
    let kinds = if row.handler.is_some() { row.arguments } else { &[Kind::Long; 3] };
    fs::create_dir_all(format!("{name}/folder")).and_then(|()| std::env::set_current_dir(name)).unwrap();
    let last_fd = if kinds.contains(&Kind::Fd) || kinds.contains(&Kind::Path) || name == "io_submit" {
        open_objects().unwrap()
    } else {
        2
    };
    let mut values = Values { stream: Stream::derive(seed, name), last_fd, slots: 0 };
    interrupt_waits();
    let has_options =
        name.ends_with("tl") || name.ends_with("sockopt") || ["futex", "io_submit"].contains(&name);
    let id = create_object_for(name);
    let mut accepted = None::<[u64; 6]>;
    for _ in 0..1 + kinds.len() * TRIES_PER_ARGUMENT * if has_options { 10 } else { 1 } {
        // Most of the arguments that were accepted last stay, so that the others get past the first checks.
        let mut arguments = accepted.unwrap_or_default();
        for (argument, kind) in arguments.iter_mut().zip(kinds) {
            if accepted.is_none() || values.stream.below(5) < 2 {
                *argument = values.argument(*kind);
            }
        }
        if let Some(id) = id.filter(|_| values.stream.below(8) > 0) {
            arguments[0] = id;
        }
        if name == "io_submit" && values.stream.below(8) > 0 {
            arguments[2] = values.aio_requests();
        }
        if name == "mmap" {
            // Linux would fill real memory.
            arguments[3] &= !((libc::MAP_POPULATE | libc::MAP_LOCKED) as u64);
        }
        let [a, b, c, d, e, f] = arguments;
        // SAFETY: none, but only this process can suffer.
        let result = unsafe { libc::syscall(c_long::from(row.number.id()), a, b, c, d, e, f) };
        if result == 0 && (name.contains("fork") || name.contains("clone")) {
            break;
        }
        results[usize::from(result == -1)].fetch_add(1, Relaxed);
        accepted = if result == -1 { accepted } else { Some(arguments) };
        if name == "vfork" {
            break;
        }
    }
    // SAFETY: it has no demands.
    unsafe { libc::_exit(0) }
}

/// The id of a new object for the first argument of the call `name`, if it takes one that is no descriptor.
fn create_object_for(name: &str) -> Option<u64> {
    let mut context = 0_u64;
    // SAFETY: only integers, and the address of one.
    unsafe {
        match name {
            "io_submit" | "io_getevents" | "io_pgetevents" | "io_cancel" | "io_destroy" => {
                assert_eq!(libc::syscall(libc::SYS_io_setup, 8, &raw mut context), 0);
                Some(context)
            }
            "semop" | "semtimedop" | "semctl" => Some(libc::semget(libc::IPC_PRIVATE, 9, 0o600) as u64),
            _ => None,
        }
    }
}

/// Opens one object of each kind, with data to read. Returns the last descriptor.
fn open_objects() -> io::Result<u64> {
    let mut file = File::options().read(true).write(true).create_new(true).open("file")?;
    std::os::unix::fs::symlink("loop", "loop")?;
    let (listener, udp) = (TcpListener::bind("127.0.0.1:0")?, UdpSocket::bind("127.0.0.1:7")?);
    let (mut client, server) = (TcpStream::connect(listener.local_addr()?)?, listener.accept()?);
    let (mut pipe, mut stream, datagrams) = (io::pipe()?, UnixStream::pair()?, UnixDatagram::pair()?);
    for writer in [&mut file as &mut dyn Write, &mut client, &mut pipe.1, &mut stream.0] {
        writer.write_all(&[1; 5_000])?;
    }
    udp.connect(udp.local_addr()?).and_then(|()| udp.send(b"data"))?;
    datagrams.0.send(b"data")?;
    std::mem::forget((file, listener, udp, client, server, pipe, stream, datagrams, File::open(".")?));
    // SAFETY: only integers, a string and an empty set.
    let others = unsafe {
        [
            libc::socket(libc::AF_INET, libc::SOCK_STREAM, 0),
            libc::epoll_create1(0),
            libc::eventfd(1, 0),
            libc::timerfd_create(libc::CLOCK_MONOTONIC, 0),
            libc::signalfd(-1, &std::mem::zeroed(), 0),
            libc::memfd_create(c"file".as_ptr(), libc::MFD_ALLOW_SEALING),
        ]
    };
    assert!(!others.contains(&-1), "{others:?}");
    Ok(File::open("/proc/self/status")?.into_raw_fd() as u64)
}

struct Values {
    stream: Stream,
    last_fd: u64,
    slots: u64,
}

impl Values {
    fn argument(&mut self, kind: Kind) -> u64 {
        match kind {
            // Without SIGKILL and SIGSTOP, which the parent cannot block.
            Kind::Signal => self.pick(&[0, libc::SIGALRM, libc::SIGCHLD, 64, 65, -1, c_int::MIN]) as u64,
            Kind::Size | Kind::Long if self.stream.below(3) == 0 => self.pick(&EXTREMES) as u64,
            Kind::Int | Kind::Long | Kind::Size | Kind::Hex | Kind::Octal => self.word(),
            _ if self.stream.below(8) == 0 => {
                self.pick(&[0, 1, ARENA + ARENA_BYTES - 3, u64::MAX, (1 << 31) - 1])
            }
            Kind::Fd if self.stream.below(3) == 0 => self.pick(&[libc::AT_FDCWD, 3]) as u64,
            Kind::Fd => self.stream.below(self.last_fd + 1),
            Kind::Path if self.stream.below(10) == 0 => self.store(&[b'x'; 5_000]),
            Kind::Path => self.pick(&PATHS).as_ptr() as u64,
            Kind::Address => {
                let family = self.pick(&[libc::AF_INET, libc::AF_UNIX, libc::AF_UNSPEC, 255]);
                self.store(&[family as u8, 0, 0, 7, 127, 0, 0, 1])
            }
            Kind::Ptr | Kind::Strings | Kind::In | Kind::Out | Kind::Time => {
                // Pairs of an address and a length are vectors and headers of messages.
                let has_pairs = self.stream.below(3) == 0;
                let word = |at| if has_pairs && at % 2 == 0 { self.recent_slot() } else { self.word() };
                let bytes: Vec<u8> = (0..16).map(word).flat_map(u64::to_ne_bytes).collect();
                self.store(&bytes)
            }
        }
    }

    /// A list with one `iocb`, most of whose fields are plausible.
    fn aio_requests(&mut self) -> u64 {
        let command = self.stream.below(10) | self.stream.below(self.last_fd + 1) << 32;
        let mut words = [0, self.stream.below(32) << 32, command, self.recent_slot(), self.word(), 0, 0, 0];
        if self.stream.below(3) == 0 {
            (words[1], words[3], words[4]) = (0, self.stream.below(2), 0);
        }
        words[self.stream.below(8) as usize] = self.word();
        let request = self.store(words.map(u64::to_ne_bytes).as_flattened());
        self.store(&request.to_ne_bytes())
    }

    fn word(&mut self) -> u64 {
        match self.stream.below(16) {
            0..3 => 0,
            3..7 => self.pick(&[1, 1, 2, 3, 4, 6, 8, 16]),
            7..9 => self.stream.below(70),
            9 => 1 << self.stream.below(64),
            // Private futexes, later commands of `fcntl`, and `ioctl`.
            10 => self.pick(&[128, 1_024, 0x5410, 0x5418, 0x8910]) + self.stream.below(12),
            11 => self.recent_slot(),
            _ => self.pick(&EXTREMES) as u64,
        }
    }

    fn pick<T: Copy>(&mut self, values: &[T]) -> T {
        values[self.stream.below(values.len() as u64) as usize]
    }

    fn recent_slot(&mut self) -> u64 {
        slot(self.slots.saturating_sub(self.stream.below(4)))
    }

    fn store(&mut self, bytes: &[u8]) -> u64 {
        self.slots += 1;
        // SAFETY: slots are in the first half of the arena, and the bytes are shorter than the second.
        unsafe { (slot(self.slots) as *mut u8).copy_from(bytes.as_ptr(), bytes.len()) };
        slot(self.slots)
    }
}

fn slot(number: u64) -> u64 {
    ARENA + number * SLOT_BYTES % (ARENA_BYTES / 2)
}

fn map(address: u64, len: u64, flags: c_int) -> *mut libc::c_void {
    let access = libc::PROT_READ | libc::PROT_WRITE;
    // SAFETY: no mapping is replaced.
    let start = unsafe { libc::mmap(address as _, len as usize, access, flags | libc::MAP_ANONYMOUS, -1, 0) };
    assert_ne!(start, libc::MAP_FAILED);
    start
}

fn set_signal_mask(mask: u64) {
    // SAFETY: the mask has the kernel's size.
    unsafe { libc::syscall(libc::SYS_rt_sigprocmask, libc::SIG_SETMASK, &raw const mask, 0_usize, 8_usize) };
}

/// Makes a call that waits fail with EINTR after at most 20 ms.
fn interrupt_waits() {
    extern "C" fn ignore(_signal: c_int) {}
    let period = libc::timeval { tv_sec: 0, tv_usec: 20_000 };
    // SAFETY: the structures are valid, and the handler does nothing.
    unsafe {
        let action = libc::sigaction { sa_sigaction: ignore as *const () as usize, ..std::mem::zeroed() };
        libc::sigaction(libc::SIGALRM, &raw const action, null_mut());
        libc::setitimer(
            libc::ITIMER_REAL,
            &libc::itimerval { it_interval: period, it_value: period },
            null_mut(),
        );
    }
    set_signal_mask(!(1 << (libc::SIGALRM - 1)));
}
