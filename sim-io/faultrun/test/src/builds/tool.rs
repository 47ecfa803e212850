//! Runs a build tool outside the simulation, and quotes its errors.

use std::io::IsTerminal;
use std::process::Stdio;

use faultrun_common::native::{Tool, TrustedFolder};

use super::progress;

/// An error quotes so many lines of the tool.
const MOST_LINES: usize = 20;

/// The output of a tool that has succeeded.
pub(super) struct Printed {
    pub(super) stdout: String,
    pub(super) stderr: String,
}

/// Returns its standard output. A terminal shows the tool's own progress.
pub(super) fn run(command: &mut Tool, folder: &TrustedFolder) -> Result<String, String> {
    if std::io::stderr().is_terminal() {
        command.stderr(Stdio::inherit());
    }
    Ok(capture(command, folder)?.stdout)
}

pub(super) fn capture(command: &mut Tool, folder: &TrustedFolder) -> Result<Printed, String> {
    const STEP: &str = "building the tests";
    let name = command.name();

    let output = sim_cli::internal::watch::renamed(STEP, || progress::wait_for(command.start(folder)?, STEP))
        .map_err(|error| format!("cannot start `{name}` to build the tests: {error}"))?;
    let stdout = String::from_utf8_lossy(&output.stdout).into_owned();
    let stderr = String::from_utf8_lossy(&output.stderr).into_owned();
    if output.status.success() {
        return Ok(Printed { stdout, stderr });
    }

    let lines = stderr
        .lines()
        .chain(stdout.lines().filter(|line| !line.starts_with(['{', '?']) && !line.starts_with("ok ")));
    let telling = lines.skip_while(|line| line.starts_with(' ')).take(MOST_LINES);
    let quoted: String = telling.map(|line| format!("\n  {}", line.replace('\t', " "))).collect();
    Err(format!("`{name}` cannot build the tests{quoted}"))
}
