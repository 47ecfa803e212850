//! A node changes no real file, reads no hidden one, and reaches no real socket or foreign process.
//!
//! Each case runs without Landlock, where the policy must hold alone, and with it. The test of Landlock alone is in
//! `src/native/landlock.rs`.
#![cfg(supported)]
#![allow(unsafe_code, reason = "the programs make raw system calls")]
#![expect(clippy::disallowed_methods, reason = "the files, sockets and processes are real")]

mod files;
mod programs;
mod processes;

use std::ffi::{CString, c_int, c_long};
use std::fs::{self, File};
use std::os::fd::FromRawFd;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::{MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};
use std::{io, thread};

use sim_io::Scenario;
use sim_io::simulation::Simulation;
use sim_process::{Process, process};
use tempfile::TempDir;

/// A temporary folder with the files `readable/kept` and `hidden`.
struct RealFiles {
    root: &'static Path,
    _folder: TempDir,
}

impl RealFiles {
    fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let root = Box::leak(folder.path().canonicalize().unwrap().into_boxed_path());
        fs::create_dir(root.join("readable")).unwrap();
        fs::write(root.join("readable/kept"), "kept").unwrap();
        fs::write(root.join("hidden"), "hidden").unwrap();
        Self { root, _folder: folder }
    }

    fn add_program(&self, name: &str, contents: impl AsRef<[u8]>) {
        fs::write(self.root.join(name), contents).unwrap();
        fs::set_permissions(self.root.join(name), fs::Permissions::from_mode(0o755)).unwrap();
    }

    /// The contents and metadata of every file.
    fn snapshot(&self) -> Vec<(PathBuf, String)> {
        let entries =
            ["", "readable"].into_iter().flat_map(|name| fs::read_dir(self.root.join(name)).unwrap());
        let mut files = Vec::new();
        for path in entries.map(|entry| entry.unwrap().path()) {
            let file = fs::symlink_metadata(&path).unwrap();
            let contents = file.is_file().then(|| fs::read(&path).unwrap());
            let state = (contents, file.mode(), file.mtime(), file.ctime(), file.ctime_nsec());
            files.push((path, format!("{state:?}")));
        }
        files.sort();
        files
    }

    /// Runs `main` in a node that may read `readable`. It must pass and leave the files unchanged.
    #[track_caller]
    fn run(&self, main: impl Fn(&Path) + Copy + Send + Sync + 'static) {
        let (root, before) = (self.root, self.snapshot());
        assert_eq!(failure_of(move || process(move || main(root)).reads(root.join("readable"))), None);
        assert_eq!(self.snapshot(), before);
    }
}

/// Runs a node as on an old system, without Landlock and `close_range`, and again with them. The runs must be equal.
#[track_caller]
fn failure_of(node: impl Fn() -> Process + Send + Sync + 'static) -> Option<String> {
    let simulation = Simulation::new("confined").workloads(1, move |_| node());
    let run = || {
        let report = simulation.run_seed(1);
        (report.findings.first().map(|failure| failure.evidence.clone()), report.digest())
    };
    let on_old_system = || {
        [libc::SYS_landlock_create_ruleset, libc::SYS_close_range].into_iter().for_each(remove_call);
        run()
    };
    let policy_alone = thread::scope(|scope| scope.spawn(on_old_system).join().unwrap());
    assert_eq!(policy_alone, run(), "without and with Landlock");
    policy_alone.0
}

/// Makes a system call fail with ENOSYS in this thread and in everything that it starts.
fn remove_call(number: c_long) {
    let line = |code: u32, jf, k| libc::sock_filter { code: code as u16, jt: 0, jf, k };
    let mut filter = [
        line(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0),
        line(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, 1, number as u32),
        line(libc::BPF_RET | libc::BPF_K, 0, libc::SECCOMP_RET_ERRNO | libc::ENOSYS as u32),
        line(libc::BPF_RET | libc::BPF_K, 0, libc::SECCOMP_RET_ALLOW),
    ];
    let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_mut_ptr() };
    call!(SYS_prctl, libc::PR_SET_NO_NEW_PRIVS, 1).unwrap();
    call!(SYS_prctl, libc::PR_SET_SECCOMP, libc::SECCOMP_MODE_FILTER, &raw const program).unwrap();
}

/// Makes a system call. Missing arguments are 0.
macro_rules! call {
    ($name:ident $(, $argument:expr)*) => {
        $crate::confinement::system_call(libc::$name, &[$($argument as usize),*])
    };
}
use call;

fn system_call(number: c_long, arguments: &[usize]) -> Result<c_long, c_int> {
    let [a, b, c, d, e, f] = std::array::from_fn(|index| arguments.get(index).copied().unwrap_or(0));
    // SAFETY: the tests pass the arguments that each call is documented with.
    let result = unsafe { libc::syscall(number, a, b, c, d, e, f) };
    errno(if result < 0 { Err(io::Error::last_os_error()) } else { Ok(result) })
}

fn errno<T>(result: io::Result<T>) -> Result<T, c_int> {
    result.map_err(|error| error.raw_os_error().unwrap())
}

fn c_path(path: impl AsRef<Path>) -> CString {
    CString::new(path.as_ref().as_os_str().as_bytes()).unwrap()
}

fn open_at(folder: c_int, path: impl AsRef<Path>, flags: c_int) -> Result<File, c_int> {
    let fd = call!(SYS_openat, folder, c_path(path).as_ptr(), flags, 0o644)?;
    // SAFETY: the descriptor is new.
    Ok(unsafe { File::from_raw_fd(fd as c_int) })
}

fn open(path: impl AsRef<Path>, flags: c_int) -> Result<File, c_int> {
    open_at(libc::AT_FDCWD, path, flags)
}
