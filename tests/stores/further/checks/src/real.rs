//! Crashes with real files, without the simulator. They need `strace`.

use std::fs::{self, File};
use std::os::unix::process::ExitStatusExt;
use std::path::Path;
use std::process::{self, Command, ExitStatus};
use std::{env, thread};

use sim_tokio::stores::Result;
use tempfile::{NamedTempFile, TempDir};

const FOLDER: &str = "REAL_FOLDER";

/// The child does `work`, and exits without dropping the result. The parent gets the folder for it.
async fn work_if_child<T>(work: impl AsyncFnOnce(&Path) -> Result<T>) -> TempDir {
    let Some(folder) = env::var_os(FOLDER) else { return tempfile::tempdir().unwrap() };
    let _open = work(Path::new(&folder)).await.unwrap();
    process::exit(0)
}

/// Starts the current test again under `strace`.
fn run_child(folder: &Path, options: &[&str]) -> (ExitStatus, String) {
    let trace = NamedTempFile::new().unwrap();
    let mut strace = Command::new("strace");
    strace.args(["-f", "-y", "-o"]).arg(trace.path()).args(options);
    strace.arg(env::current_exe().unwrap()).args([
        "--exact",
        thread::current().name().unwrap(),
        "--nocapture",
    ]);
    let output = strace.env(FOLDER, folder).output().expect("`strace` must be installed");
    eprint!("{}", String::from_utf8_lossy(&output.stderr));
    (output.status, fs::read_to_string(trace).unwrap())
}

/// The folder that `work` leaves if it gets `SIGKILL` before its `nth` system call among `calls` on `file`. Call it first in a test.
///
/// An empty `file` stands for any. Each thread has its own count.
pub async fn killed_before<T>(
    nth: usize,
    calls: &str,
    file: &str,
    work: impl AsyncFnOnce(&Path) -> Result<T>,
) -> TempDir {
    let folder = work_if_child(work).await;
    let path = folder.path().join(file).display().to_string();
    let inject = format!("inject={calls}:signal=KILL:when={nth}");
    let (status, trace) =
        run_child(folder.path(), &["-P", &path, "-e", &inject][if file.is_empty() { 2 } else { 0 }..]);
    assert_eq!(status.signal(), Some(9), "{trace}");
    folder
}

/// The writes, renames and syncs of `work`, one in each line. Call it first in a test.
pub async fn traced<T>(work: impl AsyncFnOnce(&Path) -> Result<T>) -> String {
    let folder = work_if_child(work).await;
    let (status, trace) = run_child(folder.path(), &["-e", "trace=/write|rename|sync"]);
    assert!(status.success(), "{trace}");
    trace
}

/// Asserts that no `fsync` or `fdatasync` follows the last `call` on `file`.
#[track_caller]
pub fn assert_no_sync_after(trace: &str, call: &str, file: &str) {
    let lines = Vec::from_iter(trace.lines());
    let last = lines.iter().rposition(|line| line.contains(call) && line.contains(file));
    let rest = &lines[last.unwrap_or_else(|| panic!("no such call:\n{trace}"))..];
    assert!(!rest.iter().any(|line| line.contains(" fsync(") || line.contains(" fdatasync(")), "{trace}");
}

/// Removes the last `bytes` of a file, as a power loss during an append can.
pub fn cut(file: &Path, bytes: u64) {
    let file = File::options().write(true).open(file).unwrap();
    file.set_len(file.metadata().unwrap().len() - bytes).unwrap();
}

/// Adds zeros to a file, as a power loss during an append does if the new length has reached the disk and the data has not.
pub fn add_zeros(file: &Path, bytes: u64) {
    let file = File::options().write(true).open(file).unwrap();
    file.set_len(file.metadata().unwrap().len() + bytes).unwrap();
}
