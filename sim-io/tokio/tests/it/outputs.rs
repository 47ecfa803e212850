//! Starts an ignored test of this executable, as a user would, and reads its output.

use std::path::Path;
use std::process::{Command, Stdio};

pub const AS_PROCESS: &str = "each seed runs as a process";
pub const DENIED: &str = "not a pass: a call to the real machine is denied";
pub const USED_COPIES: &str = "the body has used copies of real files";

/// The output of the test with this path in the working folder `folder`. It must pass or fail as given.
#[track_caller]
pub fn output_in(folder: &Path, test: &str, variables: &[(&str, &str)], passes: bool) -> String {
    let mut command = Command::new(std::env::current_exe().unwrap());
    command.args([test, "--exact", "--ignored", "--show-output"]).current_dir(folder);
    let output = command.envs(variables.iter().copied()).stdin(Stdio::null()).output().unwrap();

    let text = String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned();
    assert!(text.contains("running 1 test") && output.status.success() == passes, "{test}: {text}");
    text
}

#[track_caller]
pub fn assert_has(text: &str, parts: &[&str]) {
    parts.iter().for_each(|part| assert!(text.contains(part), "`{part}` is missing in {text}"));
}

#[track_caller]
pub fn assert_lacks(text: &str, parts: &[&str]) {
    parts.iter().for_each(|part| assert!(!text.contains(part), "`{part}` is in {text}"));
}

/// The place of the line that ends with the comment `mark`, in the file with this `path` and `source`.
pub fn line_in(path: &str, source: &str, mark: &str) -> String {
    let index = source.lines().position(|line| line.ends_with(&format!("// {mark}"))).expect(mark);
    format!("{}:{}", path.rsplit('/').next().unwrap(), index + 1)
}
