//! Sockets, named pipes and timers of node processes. Each program runs on the real kernel, too.
#![allow(unsafe_code, reason = "some of these calls are C's")]
#![expect(clippy::disallowed_methods, reason = "the programs use std as programs do")]

use std::ffi::CString;
use std::fs;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{TcpListener, TcpStream, UdpSocket};
use std::os::linux::net::SocketAddrExt;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{FileTypeExt, OpenOptionsExt};
use std::os::unix::net::{SocketAddr, UnixDatagram, UnixListener, UnixStream};
use std::thread;
use std::time::{Duration, Instant};

use sim_io::simulation::Simulation;
use sim_process::process;
use test_needs::{needs, quick};

fn ms(n: u64) -> Duration {
    Duration::from_millis(n)
}

fn unix_sockets() -> io::Result<()> {
    let name = SocketAddr::from_abstract_name(format!("sim-process-{}", std::process::id()))?;
    let listener = UnixListener::bind_addr(&name)?;
    assert_eq!(UnixListener::bind_addr(&name).unwrap_err().kind(), ErrorKind::AddrInUse);
    let mut client = UnixStream::connect_addr(&name)?;
    let (mut server, from) = listener.accept()?;
    assert!(from.is_unnamed());
    assert_eq!(client.peer_addr()?.as_abstract_name(), name.as_abstract_name());
    client.write_all(b"hello")?;
    drop(client);
    let mut text = String::new();
    server.read_to_string(&mut text)?;
    assert_eq!(text, "hello");
    assert_eq!(server.write(b"x").unwrap_err().kind(), ErrorKind::BrokenPipe);

    let (one, other) = UnixDatagram::pair()?;
    one.send(b"first")?;
    one.send(b"second")?;
    let mut bytes = [0; 3];
    assert_eq!(other.recv(&mut bytes)?, 3, "the rest of a datagram is lost");
    assert_eq!((other.recv(&mut bytes)?, &bytes), (3, b"sec"));
    Ok(())
}

fn time_limits() -> io::Result<()> {
    let listener = TcpListener::bind("127.0.0.1:0")?;
    let mut client = TcpStream::connect(listener.local_addr()?)?;
    // The real kernel rounds up to its ticks, of 10 ms at most.
    client.set_read_timeout(Some(ms(40)))?;
    assert_eq!(client.read_timeout()?, Some(ms(40)));
    let begun = Instant::now();
    assert_eq!(client.read(&mut [0; 1]).unwrap_err().kind(), ErrorKind::WouldBlock);
    assert!(begun.elapsed() >= ms(39));
    Ok(())
}

/// Addresses of IPv6 reach the own node.
fn ipv6() -> io::Result<()> {
    let one = UdpSocket::bind("[::1]:0")?;
    let other = UdpSocket::bind("[::1]:0")?;
    one.send_to(b"hello", other.local_addr()?)?;
    let mut bytes = [0; 9];
    assert_eq!(other.peek_from(&mut bytes)?, (5, one.local_addr()?));
    assert_eq!(other.recv_from(&mut bytes)?, (5, one.local_addr()?));
    Ok(())
}

fn timers() {
    let time = |ms: i64| libc::timespec { tv_sec: 0, tv_nsec: ms * 1_000_000 };
    let setting = libc::itimerspec { it_value: time(20), it_interval: time(10) };
    // SAFETY: the structure is valid, and there is room for a number.
    let read = |timer| unsafe {
        let mut count = 0_u64;
        assert_eq!(libc::read(timer, (&raw mut count).cast(), 8), 8);
        count
    };
    let begun = Instant::now();
    // SAFETY: the structure is valid.
    let timer = unsafe {
        let timer = libc::timerfd_create(libc::CLOCK_MONOTONIC, libc::TFD_CLOEXEC);
        assert_eq!(libc::timerfd_settime(timer, 0, &raw const setting, std::ptr::null_mut()), 0);
        timer
    };
    let count = read(timer);
    assert!(count >= 1 && begun.elapsed() >= ms(9 + 10 * count));
    thread::sleep(ms(35));
    assert!(read(timer) >= 3);
}

fn named_pipes() -> io::Result<()> {
    let path = std::env::temp_dir().join(format!("sim-process-{}", std::process::id()));
    let name = CString::new(path.as_os_str().as_bytes())?;
    // SAFETY: the name ends with a zero.
    assert_eq!(unsafe { libc::mkfifo(name.as_ptr(), 0o600) }, 0);
    assert!(fs::metadata(&path)?.file_type().is_fifo());
    let open = |options: &mut fs::OpenOptions| options.custom_flags(libc::O_NONBLOCK).open(&path);
    let nobody_reads = open(fs::OpenOptions::new().write(true)).unwrap_err();
    assert_eq!(nobody_reads.raw_os_error(), Some(libc::ENXIO));
    let mut reader = open(fs::OpenOptions::new().read(true))?;
    for text in ["one", "other"] {
        let mut writer = open(fs::OpenOptions::new().write(true))?;
        assert_eq!(reader.read(&mut [0; 9]).unwrap_err().kind(), ErrorKind::WouldBlock);
        writer.write_all(text.as_bytes())?;
        drop(writer);
        let mut read = String::new();
        reader.read_to_string(&mut read)?;
        assert_eq!(read, text);
    }
    fs::remove_file(&path)
}

/// A write that may wait is whole, however little room there is.
fn long_writes() -> io::Result<()> {
    const BYTES: usize = 500_000;
    let (mut one, mut other) = UnixStream::pair()?;
    let reader = thread::spawn(move || other.read_to_end(&mut Vec::new()));
    assert_eq!(one.write(&vec![1; BYTES])?, BYTES);
    drop(one);
    assert_eq!(reader.join().expect("it does not panic")?, BYTES);
    Ok(())
}

fn without_ipv6() -> io::Result<()> {
    long_writes()?;
    named_pipes()?;
    unix_sockets()?;
    time_limits()?;
    timers();
    Ok(())
}

/// It runs alone: a process that another test starts would keep closed descriptors open until its `execve`.
#[sim_io::test]
fn sockets_on_the_real_kernel() {
    without_ipv6().unwrap();
}

#[needs(ipv6)]
#[test]
fn ipv6_on_the_real_kernel() {
    ipv6().unwrap();
}

#[quick(seeds = 3, check_determinism = 1)]
#[sim_io::test(seeds = 5, check_determinism)]
fn sockets_in_a_node() -> Simulation {
    Simulation::new("sockets").workloads(1, |_| process(|| without_ipv6().and_then(|()| ipv6())))
}
