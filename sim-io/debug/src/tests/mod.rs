//! Real programs in nodes. These are unit tests because a further executable would lengthen the build.
#![expect(clippy::disallowed_methods, reason = "programs and core files are real")]

mod crashes;
mod damage;
mod future_names;
mod looking;
mod variable;

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

const C: &str = include_str!("crashes.c");
const GO: &str = include_str!("crashes.go");

/// An executable in a temporary folder.
struct Program {
    folder: TempDir,
    path: PathBuf,
}

impl Program {
    /// `command` builds `server` from the file `name`.
    fn build(name: &str, source: &str, command: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join(name), source).unwrap();
        run(folder.path(), command);
        Self { path: folder.path().join("server"), folder }
    }

    fn of_c(flags: &str) -> Self {
        Self::build("crashes.c", C, &format!("cc -pthread -Wl,--build-id {flags} crashes.c -o server"))
    }

    fn of_go() -> Self {
        let command = "CGO_ENABLED=0 go build -ldflags='-s -w' -o server crashes.go";
        Self::build("crashes.go", GO, command)
    }
}

/// Returns both streams.
fn run(folder: &Path, script: &str) -> String {
    let output = Command::new("sh").args(["-ec", script]).current_dir(folder).output().unwrap();
    let text = String::from_utf8_lossy_owned([output.stdout, output.stderr].concat());
    assert!(output.status.success(), "{script}: {text}");
    text
}

/// Checks that `text` has the `parts` in this order. `@NAME` at the end of a part stands for the line with that comment.
#[track_caller]
fn expect_in_order(text: &str, source: &str, parts: &[&str]) {
    let mut rest = text;
    for part in parts {
        let part = match part.split_once('@') {
            Some((before, name)) => {
                let line = source.lines().position(|line| line.ends_with(&format!("// {name}"))).expect(name);
                format!("{before}{}", line + 1)
            }
            None => (*part).to_owned(),
        };
        rest = rest.split_once(&part).unwrap_or_else(|| panic!("no `{part}` at its place in:\n{text}")).1;
    }
}
