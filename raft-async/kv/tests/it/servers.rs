//! A cluster of real processes in a temporary folder, for the tests and the benchmark.
//!
//! Invariants: all addresses are ports of loopback that it has reserved; no process outlives it.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::fd::OwnedFd;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};

use raft_async::types::{ServerId, SessionId};
use raft_async::{ClientConfig, Transport};
use rustix::net::{self, AddressFamily, SocketType};
use rustix::process::{Pid, Signal, kill_process};
use tempfile::TempDir;
use test_support::signals;

/// A port that the kernel gives to nobody else, also while its server is down: it is bound, without a listener.
pub struct Port {
    pub address: SocketAddr,
    _socket: OwnedFd,
}

impl Port {
    pub fn reserve() -> Self {
        let socket = net::socket(AddressFamily::INET, SocketType::STREAM, None).expect("a socket");
        net::sockopt::set_socket_reuseaddr(&socket, true).expect("the server can bind it too");
        net::bind(&socket, &SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).expect("a port is free");
        let address = net::getsockname(&socket).expect("bound").try_into().expect("IPv4");
        Self { address, _socket: socket }
    }
}

/// A process that is killed when this is dropped.
pub struct Process(pub Child);

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// On the disk of the build: the system's temporary folder may be in memory.
pub fn temporary_folder() -> TempDir {
    tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR")).expect("a temporary folder")
}

pub struct Servers {
    running: BTreeMap<u16, Process>,
    ports: Vec<Port>,
    folder: TempDir,
    /// Arguments of `serve`.
    options: Vec<String>,
}

impl Servers {
    /// Servers 1 to `count`. None runs yet.
    pub fn new(count: usize, options: &str) -> Self {
        Self {
            running: BTreeMap::new(),
            ports: (0..count).map(|_| Port::reserve()).collect(),
            folder: temporary_folder(),
            options: options.split_whitespace().map(str::to_owned).collect(),
        }
    }

    pub fn address(&self, id: u16) -> SocketAddr {
        self.ports[usize::from(id) - 1].address
    }

    fn addresses(&self) -> impl Iterator<Item = (ServerId, SocketAddr)> {
        (1..).map(ServerId).zip(self.ports.iter().map(|port| port.address))
    }

    pub fn client(&self, session: u64) -> ClientConfig {
        let config = ClientConfig::new(SessionId(session), self.addresses().collect());
        ClientConfig { transport: Transport::Tcp, attempt_timeout_ms: 250, ..config }
    }

    pub fn data_dir(&self, id: u16) -> PathBuf {
        self.folder.path().join(format!("data-{id}"))
    }

    fn log_file(&self, id: u16) -> PathBuf {
        self.folder.path().join(format!("log-{id}"))
    }

    /// The standard error of the latest process of a server.
    pub fn log(&self, id: u16) -> String {
        std::fs::read_to_string(self.log_file(id)).unwrap_or_default()
    }

    /// The option `--cluster` with some of the servers.
    pub fn cluster_of(&self, ids: impl IntoIterator<Item = u16>) -> String {
        let servers: Vec<_> = ids.into_iter().map(|id| format!("{id}={}", self.address(id))).collect();
        format!("--cluster={}", servers.join(","))
    }

    /// `raft-kv` with these servers as its cluster.
    pub fn command(&self, arguments: &str) -> Command {
        let mut command =
            signals::command(std::env::var_os("RAFT_KV").unwrap_or(env!("CARGO_BIN_EXE_raft-kv").into()));
        command
            .arg(self.cluster_of(self.addresses().map(|(id, _)| id.0)))
            .args(arguments.split_whitespace())
            .stdin(Stdio::null());
        command
    }

    /// `raft-kv serve` in the folder of server `id`.
    pub fn serve(&self, id: u16, arguments: &str) -> Command {
        let mut command = self.command(&format!("serve {arguments}"));
        command.args(&self.options).arg("--data-dir").arg(self.data_dir(id));
        if std::env::var_os("RAFT_KV").is_none() {
            command.arg("--allow-test-build");
        }
        command
    }

    pub fn start(&mut self, id: u16, arguments: &str) {
        let log = std::fs::File::create(self.log_file(id)).expect("created");
        let child = self.serve(id, &format!("--id {id} {arguments}")).stderr(log).spawn().expect("started");
        assert!(self.running.insert(id, Process(child)).is_none(), "server {id} was running");
    }

    /// Sends a signal to a server, which must not have ended by itself, and waits for its end.
    pub fn stop(&mut self, id: u16, signal: Signal) -> ExitStatus {
        let mut process = self.running.remove(&id).expect("it was started");
        assert_eq!(process.0.try_wait().expect("a child"), None, "server {id}: {}", self.log(id));
        kill_process(Pid::from_child(&process.0), signal).expect("signalled");
        process.0.wait().expect("a child")
    }
}

impl Drop for Servers {
    fn drop(&mut self) {
        if std::thread::panicking() {
            self.addresses().for_each(|(id, _)| eprintln!("log of server {id}:\n{}", self.log(id.0)));
        }
    }
}
