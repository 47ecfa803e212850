//! Ordinary calls of std and libc give the same results on Linux, in a node process and in a task node, or the task node gives way.
#![allow(clippy::disallowed_methods, unsafe_code, reason = "users call these")]

use std::fs::{self, File};
use std::io::{self, IsTerminal, Read, Seek, Write};
use std::net::{TcpListener, TcpStream, ToSocketAddrs, UdpSocket};
use std::os::fd::{AsFd, AsRawFd};
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt, symlink};
use std::os::unix::net::{UnixDatagram, UnixListener, UnixStream};
use std::process::{Command, Stdio};
use std::time::{Duration, SystemTime};
use std::{env, ptr, thread};

use crate::outputs::{AS_PROCESS, assert_has, assert_lacks, output_in};

type Call = (&'static str, fn() -> io::Result<String>);

fn shown(value: impl std::fmt::Debug) -> io::Result<String> {
    Ok(format!("{value:?}"))
}

/// The result of a function of libc, with its error.
fn checked(result: impl Into<i64>) -> io::Result<i64> {
    Some(result.into()).filter(|result| *result >= 0).ok_or_else(io::Error::last_os_error)
}

/// Maps the first byte of a file.
fn map(file: &File, protection: i32, flags: i32) -> io::Result<*mut u8> {
    let address = unsafe { libc::mmap(ptr::null_mut(), 1, protection, flags, file.as_raw_fd(), 0) };
    checked(address as i64).map(|_| address.cast())
}

/// Each runs in a folder with the file `fixture`, and after the ones before it.
const IN_TASK: &[Call] = &[
    ("read", || fs::read_to_string("fixture")),
    ("errors of paths", || shown(["none", "fixture/x", "."].map(|path| fs::read(path).unwrap_err().kind()))),
    ("append", || File::options().append(true).open("fixture")?.write(b"!").and_then(shown)),
    ("copy", || fs::copy("fixture", "copy").and_then(shown)),
    ("links", || {
        symlink("copy", "soft")?;
        fs::hard_link("copy", "hard")?;
        shown((
            fs::read_link("soft")?,
            fs::metadata("soft")?.nlink(),
            fs::canonicalize("soft")?.ends_with("copy"),
        ))
    }),
    ("permissions and times", || {
        fs::set_permissions("copy", PermissionsExt::from_mode(0o640))?;
        File::open("copy")?.set_modified(SystemTime::UNIX_EPOCH)?;
        shown((fs::metadata("copy")?.mode(), fs::metadata("copy")?.mtime()))
    }),
    ("folders", || {
        fs::create_dir_all("a/b")?;
        fs::rename("hard", "a/b/c")?;
        let error = fs::remove_dir("a").unwrap_err().kind();
        fs::remove_dir_all("a")?;
        shown((error, fs::read_dir(".")?.count()))
    }),
    ("temporary files", || {
        let mut file = tempfile::tempfile()?;
        file.set_len(7)?;
        let kept = tempfile::NamedTempFile::new_in(".")?.persist("kept")?;
        shown((
            file.try_clone()?.seek(io::SeekFrom::End(0))?,
            file.stream_position()?,
            kept.metadata()?.len(),
        ))
    }),
    ("flock", || {
        let files = [File::open("copy")?, File::open("copy")?];
        shown(
            files
                .each_ref()
                .map(|file| unsafe { libc::flock(file.as_raw_fd(), libc::LOCK_EX | libc::LOCK_NB) }),
        )
    }),
    ("mapping of a fixture", || {
        shown(unsafe { *map(&File::open("fixture")?, libc::PROT_READ, libc::MAP_PRIVATE)? })
    }),
    ("mapping of a file that changes", || {
        let byte = map(&File::open("copy")?, libc::PROT_READ, libc::MAP_SHARED)?;
        File::options().write(true).open("copy")?.write_at(b"x", 0)?;
        shown(unsafe { byte.read_volatile() })
    }),
    ("devices", || {
        File::open("/dev/urandom")?.read_exact(&mut [0; 8])?;
        shown((fs::write("/dev/null", "x").is_ok(), fs::write("/dev/full", "x").unwrap_err().kind()))
    }),
    ("executable", || shown(fs::metadata(env::current_exe()?)?.len())),
    ("own descriptor", || {
        let file = File::open("fixture")?;
        shown(fs::read_link(format!("/proc/self/fd/{}", file.as_raw_fd()))?.ends_with("fixture"))
    }),
    ("pipe", || {
        let (reader, mut writer) = io::pipe()?;
        drop(reader);
        shown(writer.write(b"x").unwrap_err().kind())
    }),
    ("tcp", || {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        let mut client = TcpStream::connect_timeout(&listener.local_addr()?, Duration::from_secs(9))?;
        client.set_read_timeout(Some(Duration::from_millis(1)))?;
        let errors = [client.read(&mut [0]).err(), TcpListener::bind(listener.local_addr()?).err()];
        shown((errors.map(|error| error.map(|it| it.kind())), listener.accept()?.1 == client.local_addr()?))
    }),
    ("udp", || {
        let socket = UdpSocket::bind("127.0.0.1:0")?;
        socket.send_to(b"abc", socket.local_addr()?)?;
        shown((socket.peek(&mut [0; 9])?, socket.recv(&mut [0; 2])?))
    }),
    ("unix sockets", || {
        let listener = UnixListener::bind("socket")?;
        UnixStream::connect("socket")?.write_all(b"hello")?;
        shown((io::read_to_string(listener.accept()?.0)?, UnixDatagram::pair()?.0.send(b"x")?))
    }),
    ("numeric hosts", || {
        let by_libc = |host: &std::ffi::CStr| {
            let mut found = ptr::null_mut();
            unsafe { libc::getaddrinfo(host.as_ptr(), ptr::null(), ptr::null(), &raw mut found) }
        };
        shown((("127.0.0.1", 80).to_socket_addrs()?.next(), [c"127.0.0.1", c"127.1"].map(by_libc)))
    }),
    ("terminals", || {
        shown((io::stdin().is_terminal(), io::stderr().is_terminal(), io::stdin().read(&mut [0])?))
    }),
    ("variables", || {
        let names = ["HOME", "TZ", "TMPDIR"];
        names.iter().for_each(|name| unsafe { env::set_var(name, "/tmp") });
        shown(names.map(env::var))
    }),
    ("blocked signals", || unsafe {
        let mut set = std::mem::zeroed();
        libc::sigaddset(&raw mut set, libc::SIGUSR1);
        libc::pthread_sigmask(libc::SIG_BLOCK, &raw const set, ptr::null_mut());
        libc::pthread_sigmask(libc::SIG_BLOCK, ptr::null(), &raw mut set);
        shown(libc::sigismember(&raw const set, libc::SIGUSR1))
    }),
    ("working folder", || {
        fs::create_dir("inner")?;
        env::set_current_dir("inner")?;
        shown((env::current_dir()?.ends_with("inner"), fs::exists("../fixture")?))
    }),
];

/// Each runs in a test of its own, since the first one moves its test to a process.
const IN_PROCESS: &[Call] = &[
    ("output of a program", || shown(Command::new("cat").arg("fixture").output()?)),
    ("input of a program", || {
        shown(Command::new("cat").stdin(File::open("fixture")?).stdout(Stdio::null()).status()?)
    }),
    ("missing program", || shown(Command::new("/no such program").output().unwrap_err().kind())),
    ("thread", || shown(thread::scope(|scope| scope.spawn(|| 7).join().ok()))),
    ("copy of the output", || io::stdout().as_fd().try_clone_to_owned().and_then(|_| shown(()))),
    ("flags of the output", || checked(unsafe { libc::fcntl(1, libc::F_GETFD) }).and_then(shown)),
    ("output by its name", || File::options().append(true).open("/dev/stdout")?.write(b"\n").and_then(shown)),
    ("status", || shown(fs::read_to_string("/proc/self/status")?.contains("VmRSS"))),
    ("list of descriptors", || shown(fs::read_dir("/proc/self/fd")?.count() >= 3)),
    ("mapping for stores", || {
        let file = File::options().read(true).write(true).open("fixture")?;
        unsafe { map(&file, libc::PROT_WRITE, libc::MAP_SHARED)?.write_volatile(b'x') };
        fs::read_to_string("fixture")
    }),
    ("mapping that becomes writable", || {
        let file = File::options().read(true).write(true).open("fixture")?;
        let byte = map(&file, libc::PROT_READ, libc::MAP_SHARED)?;
        checked(unsafe { libc::mprotect(byte.cast(), 1, libc::PROT_WRITE) })?;
        unsafe { byte.write_volatile(b'x') };
        fs::read_to_string("fixture")
    }),
    ("poll of the output", || {
        let mut entry = libc::pollfd { fd: 1, events: libc::POLLOUT, revents: 0 };
        shown((checked(unsafe { libc::poll(&raw mut entry, 1, 0) })?, entry.revents))
    }),
];

/// Prints the results of the call that `CALL` names, or else of all that a task node can make.
fn print_results() {
    let calls = match env::var("CALL") {
        Ok(wanted) => Vec::from_iter(IN_PROCESS.iter().filter(|(name, _)| *name == wanted)),
        Err(_) => Vec::from_iter(IN_TASK),
    };
    for (name, call) in calls {
        println!("result of {name}: {:?}", call());
    }
}

#[test]
#[ignore = "its caller runs it"]
fn on_linux() {
    print_results();
}

#[sim_tokio::test(seeds = 1)]
#[ignore = "its caller runs it"]
async fn in_a_node() {
    print_results();
}

/// Returns the lines with results, and the whole output.
fn results(test: &str, variables: &[(&str, &str)]) -> (Vec<String>, String) {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("fixture"), "bytes").unwrap();

    let text = output_in(folder.path(), &format!("ordinary_calls::{test}"), variables, true);
    // On one core, the harness prints the name of the test before its first line.
    let results = text.lines().filter_map(|line| Some(line[line.find("result of")?..].to_owned()));
    (results.collect(), text)
}

#[test]
fn both_kinds_of_node_give_the_results_of_linux() {
    let (expected, text) = results("on_linux", &[]);
    assert_eq!(expected.iter().filter(|line| line.contains(": Ok(")).count(), IN_TASK.len(), "{text}");

    for kind in ["task", "process"] {
        let (found, text) = results("in_a_node", &[("SIM_TOKIO", kind)]);
        assert_eq!(found.len(), expected.len(), "{text}");
        let differing = Vec::from_iter(found.iter().zip(&expected).filter(|(ours, theirs)| ours != theirs));
        assert!(differing.is_empty(), "{kind}: {differing:#?}");
        assert_lacks(&text, &["warning"]);
    }
}

#[test]
fn a_call_that_a_task_node_cannot_make_moves_the_test_to_a_process() {
    for (name, _) in IN_PROCESS {
        let (expected, text) = results("on_linux", &[("CALL", name)]);
        assert_has(&text, &[&format!("result of {name}: Ok(")]);

        let (found, text) = results("in_a_node", &[("CALL", name)]);
        assert_eq!(found, expected, "{text}");
        // A thread moves it to a task node of another kind.
        assert_eq!(text.contains(AS_PROCESS), *name != "thread" || !cfg!(target_arch = "x86_64"), "{text}");
    }
}
