//! The program as a user runs it, for tests of the command line.

#![allow(dead_code, reason = "each test file uses some of it")]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};

/// A slow command prints its progress and its first failure early. Without this, its output would depend on the machine's load.
pub const NEVER_SLOW: (&str, &str) = ("SIM_PROGRESS_AFTER", "3600");

/// The program with these arguments, default signals, and nothing on its standard input.
pub fn command(args: &[&str]) -> Command {
    let mut command = test_support::signals::command(env!("CARGO_BIN_EXE_raft-sim"));
    command.args(args).envs([NEVER_SLOW]).stdin(Stdio::null());
    command
}

/// What it did.
pub fn bin(args: &[&str]) -> Output {
    command(args).output().expect("it starts")
}

/// Waits until `child` has used this much CPU time, which takes longer on a busy machine. Without `/proc` it waits for that time.
#[expect(clippy::disallowed_methods, reason = "the process is real")]
pub fn let_work(child: &Child, cpu_ms: u64) {
    let used_ms = || {
        let status = fs::read_to_string(format!("/proc/{}/stat", child.id())).ok()?;
        let fields: Vec<_> = status.rsplit_once(") ")?.1.split(' ').collect();
        let ticks: u64 = fields[11..=12].iter().flat_map(|ticks| ticks.parse::<u64>()).sum();
        (fields[0] != "Z").then_some(ticks * 10)
    };
    let mut waited_ms = 0;
    while used_ms().unwrap_or(waited_ms) < cpu_ms && waited_ms < 120_000 {
        std::thread::sleep(std::time::Duration::from_millis(10));
        waited_ms += 10;
    }
}

/// What it printed.
pub fn stdout(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned()
}

/// What it complained of.
pub fn stderr(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// A folder of one test alone, empty.
pub fn folder(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(name);
    let _ = fs::remove_dir_all(&folder);
    fs::create_dir_all(&folder).expect("a folder for the test");
    folder
}

/// A path as an argument.
pub fn text(path: &Path) -> &str {
    path.to_str().expect("a name in Unicode")
}
