//! Who may reach a target.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

use super::calls::{Change, Target};
use super::paths::resolve_own;

/// Devices that store nothing, and terminals.
const DEVICES: [&str; 8] = [
    "/dev/null",
    "/dev/zero",
    "/dev/full",
    "/dev/random",
    "/dev/urandom",
    "/dev/tty",
    "/dev/ptmx",
    "/dev/pts",
];

/// They are open already, wherever the shell has sent them.
const STANDARD_STREAMS: [&str; 2] = ["/dev/stdout", "/dev/stderr"];

/// glibc asks these local services before it reads `/etc/passwd` or `/etc/hosts`.
const NAME_SERVICES: [&str; 4] =
    ["/run/nscd/socket", "/var/run/nscd/socket", "/run/systemd/userdb", "/var/lib/sss/pipes"];

/// The files of code coverage, which are written at an exit, wherever the user's tool wants them.
const PROFILES: [&str; 2] = ["profraw", "gcda"];

const DNS_PORT: u16 = 53;

/// The callers that may reach a target, from the most to the fewest. The simulator itself always may.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Access {
    Anyone,
    /// Also real threads, although a node may have sent them the work.
    AllButNodes,
    /// The code of the test, with its scripts, invariants and programs.
    Test,
    Simulator,
}

/// The real paths and servers that a test may reach. The paths have no links.
pub(super) struct Places {
    /// Without the attribute, the code of the test may reach everything. The temporary folder is then that of the machine.
    is_test_free: bool,
    temporary_folder: PathBuf,
    build_folders: Vec<PathBuf>,
    named_paths: Vec<PathBuf>,
    named_servers: Vec<SocketAddr>,
}

/// `None` until the test or the first run begins, or a place is named.
static PLACES: Mutex<Option<Places>> = Mutex::new(None);

pub(super) fn places() -> MutexGuard<'static, Option<Places>> {
    PLACES.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(super) fn enforce(own: Places) {
    *places() = Some(own);
}

/// Until [`enforce`], the places are those of a test without the attribute.
pub(super) fn change(change: impl FnOnce(&mut Places)) {
    let of_free_test = || Places { is_test_free: true, ..Places::new(&std::env::temp_dir(), &[]) };
    change(places().get_or_insert_with(of_free_test));
}

impl Places {
    pub(super) fn new(temporary_folder: &Path, build_folders: &[PathBuf]) -> Self {
        Self {
            is_test_free: false,
            temporary_folder: resolve_own(temporary_folder).unwrap_or_else(|| temporary_folder.to_owned()),
            build_folders: Vec::from_iter(build_folders.iter().filter_map(|folder| resolve_own(folder))),
            named_paths: Vec::new(),
            named_servers: Vec::new(),
        }
    }

    pub(super) fn add_path(&mut self, path: &Path) {
        self.named_paths.extend(resolve_own(path));
    }

    pub(super) fn add_server(&mut self, addresses: &[SocketAddr]) {
        let canonical = |address: &SocketAddr| SocketAddr::new(address.ip().to_canonical(), address.port());
        self.named_servers.extend(addresses.iter().map(canonical));
    }

    pub(super) fn temporary_folder(&self) -> &Path {
        &self.temporary_folder
    }

    pub(super) fn access_to(&self, target: &Target) -> Access {
        let access = self.usual_access_to(target);
        if self.is_test_free { access.min(Access::Test) } else { access }
    }

    fn usual_access_to(&self, target: &Target) -> Access {
        let is_named = |address| self.named_servers.contains(address);
        match target {
            Target::File(path, Change::Contents) if is_within(&path.named, &STANDARD_STREAMS) => {
                Access::Anyone
            }
            Target::File(path, change) => self.access_to_file(&path.resolved, *change),

            Target::UnixServer(path) if is_within(&path.named, &NAME_SERVICES) => Access::Anyone,
            Target::UnixServer(path) => self.access_to_folder_of(&path.resolved),

            // No server has this port. glibc connects to it to sort the addresses of a name.
            Target::Server(address) if address.port() == 0 => Access::Anyone,
            Target::Server(address) if is_named(address) => Access::AllButNodes,
            // A client looks up the name of a remote server again.
            Target::Server(address) if address.port() == DNS_PORT && self.has_remote_server() => {
                Access::AllButNodes
            }

            // A free port is nobody else's.
            Target::Port(address) if address.port() == 0 => Access::AllButNodes,
            Target::Port(address) if self.named_servers.iter().any(|it| it.port() == address.port()) => {
                Access::AllButNodes
            }

            Target::Program(_) => Access::Test,
            Target::Server(_) | Target::Port(_) | Target::OtherSocket | Target::Machine => Access::Simulator,
        }
    }

    fn has_remote_server(&self) -> bool {
        self.named_servers.iter().any(|address| !address.ip().is_loopback())
    }

    fn access_to_file(&self, path: &Path, change: Change) -> Access {
        if change == Change::Contents && is_within(path, &DEVICES) || is_of_process(path) {
            return Access::Anyone;
        }

        let is_profile = path.extension().is_some_and(|it| PROFILES.iter().any(|profile| it == *profile));
        // Code coverage makes each folder above its file, as `create_dir_all` may.
        let has_no_effect = change == Change::NewFolder && path.exists();
        let leads_to_named_path = self.named_paths.iter().any(|named| named.starts_with(path));
        match self.access_to_folder_of(path) {
            _ if change == Change::NewFolder && leads_to_named_path => Access::AllButNodes,
            Access::Simulator if is_profile || has_no_effect => Access::Test,
            access => access,
        }
    }

    fn access_to_folder_of(&self, path: &Path) -> Access {
        let is_own = !self.is_test_free && path.starts_with(&self.temporary_folder);
        if is_own || is_within(path, &self.named_paths) {
            Access::AllButNodes
        } else if is_within(path, &self.build_folders) {
            Access::Test
        } else {
            Access::Simulator
        }
    }
}

fn is_within(path: &Path, folders: &[impl AsRef<Path>]) -> bool {
    folders.iter().any(|folder| path.starts_with(folder))
}

/// The memory and the settings of a process, which the simulator writes for its nodes, and files in memory.
/// The rest of `/proc` has the settings of the machine.
fn is_of_process(path: &Path) -> bool {
    let entry = path.strip_prefix("/proc").ok().and_then(|rest| rest.iter().next());
    let is_number = entry.is_some_and(|name| name.as_encoded_bytes().iter().all(u8::is_ascii_digit));
    is_number || path.as_os_str().as_encoded_bytes().starts_with(b"/memfd:")
}
