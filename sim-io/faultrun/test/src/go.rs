//! Builds the program of a Go test again. `go test` removes it, and a timeline must run the present code.
//!
//! Invariant: the build runs outside the simulation, and a timeline may come from a stranger. So only flags that name no program or
//! file reach `go`, and it gets the variables of the present shell.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use faultrun_common::native::{Tool, TrustedFolder};
use serde::{Deserialize, Serialize};
use sim_runtime::rng::hash_name;

const SWITCHES: [&str; 2] = ["race", "trimpath"];
const WITH_VALUE: [&str; 2] = ["tags", "mod"];
/// These change the program too, but cannot be repeated safely.
const UNSUPPORTED: &str = "asan msan cover covermode coverpkg coverprofile gcflags ldflags asmflags gccgoflags buildmode compiler \
    linkshared modfile overlay pgo toolexec fuzz";

/// An error quotes so many lines of the compiler.
const MOST_LINES: usize = 4;

/// The programs that this process has built or copied.
static CURRENT: Mutex<BTreeSet<PathBuf>> = Mutex::new(BTreeSet::new());

/// The arguments of `go test` that decide its program: flags, and the names of files if it was given no package.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(try_from = "Vec<String>")]
pub(super) struct GoBuild(Vec<String>);

impl TryFrom<Vec<String>> for GoBuild {
    type Error = String;

    fn try_from(words: Vec<String>) -> Result<Self, String> {
        match words.iter().find(|word| !is_harmless(word)) {
            Some(word) => Err(format!("`{}` cannot be an argument of a build", word.escape_debug())),
            None => Ok(Self(words)),
        }
    }
}

fn is_harmless(word: &str) -> bool {
    let is_plain = |text: &str| text.chars().all(|it| it.is_alphanumeric() || "_.,- ".contains(it));
    match word.strip_prefix('-').map(|flag| flag.split_once('=').ok_or(flag)) {
        // With `mod`, Go would download modules and change `go.mod`.
        Some(Ok(("mod", value))) => ["vendor", "readonly"].contains(&value),
        Some(Ok((name, value))) => {
            (WITH_VALUE.contains(&name) || SWITCHES.contains(&name)) && is_plain(value)
        }
        Some(Err(name)) => SWITCHES.contains(&name),
        None => is_plain(word) && is_source(word),
    }
}

fn is_source(word: &str) -> bool {
    Path::new(word).extension().is_some_and(|end| end == "go")
}

impl GoBuild {
    /// That of the `go test` which has started this process. `None` if it cannot be repeated.
    pub(super) fn of_parent() -> Option<Self> {
        let line =
            fs::read_to_string(format!("/proc/{}/cmdline", std::os::unix::process::parent_id())).ok()?;
        Self::of_command(&Vec::from_iter(line.split('\0')))
    }

    fn of_command(words: &[&str]) -> Option<Self> {
        let [_, "test", arguments @ ..] = words else { return None };
        let mut arguments = arguments.iter().take_while(|word| !["-args", "--args"].contains(word));
        let mut flags = Vec::new();
        let mut files = Vec::new();

        while let Some(word) = arguments.next() {
            let flag = word.trim_start_matches('-');
            let name = flag.split('=').next().unwrap_or(flag);
            if !word.starts_with('-') {
                files.extend(word.rsplit('/').next().filter(|name| is_source(name)).map(str::to_owned));
            } else if UNSUPPORTED.split_whitespace().any(|other| other == name) {
                return None;
            } else if WITH_VALUE.contains(&flag) {
                flags.push(format!("-{name}={}", arguments.next()?));
            } else if WITH_VALUE.contains(&name) || SWITCHES.contains(&name) {
                flags.push(format!("-{flag}"));
            }
        }
        [flags, files].concat().try_into().ok()
    }

    /// The name of the folder for its program.
    pub(super) fn folder_name(&self) -> String {
        format!("go-{:08x}", hash_name(&self.0.join(" ")) as u32)
    }

    /// Builds the test of the package in `folder` as `program`, unless this process has done so.
    pub(super) fn renew(&self, folder: &TrustedFolder, program: &Path) -> Result<(), String> {
        if CURRENT.lock().unwrap_or_else(PoisonError::into_inner).contains(program) {
            return Ok(());
        }

        // A folder, since `cp` keeps the mode of a file that exists.
        let temporary = tempfile::tempdir_in(program.with_file_name(""))
            .map_err(|error| format!("cannot write {}: {error}", program.display()))?;
        let unfinished = temporary.path().join("program");

        // `go test -c` would link another program, with symbols.
        let mut command = Tool::on_path("go");
        command.args(["test", "-count=1", "-vet=off", "-exec", r#"sh -c 'cp "$0" "$FAULTRUN_PROGRAM"'"#]);
        command.args(&self.0).env("FAULTRUN_PROGRAM", &unfinished);

        let output =
            command.run(folder).map_err(|error| format!("cannot start `go` to build the test: {error}"))?;
        if fs::rename(&unfinished, program).is_err() {
            let printed = [output.stderr, output.stdout].concat();
            let printed = String::from_utf8_lossy(&printed).replace('\t', " ");
            let lines =
                Vec::from_iter(printed.lines().filter(|line| !line.starts_with('#')).take(MOST_LINES));
            return Err(format!(
                "`go test` has built no test in {}: {}",
                folder.path().display(),
                lines.join("; ")
            ));
        }
        note_as_current(program);
        Ok(())
    }
}

/// Notes that `program` is built from the present code.
pub(super) fn note_as_current(program: &Path) {
    CURRENT.lock().unwrap_or_else(PoisonError::into_inner).insert(program.to_owned());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_harmless_flags_of_the_build_are_kept() {
        let kept =
            |line: &str| GoBuild::of_command(&Vec::from_iter(line.split(' '))).map(|it| it.0.join(" "));

        assert_eq!(kept("go test -run A -v ./...").unwrap(), "");
        assert_eq!(
            kept("go test x/a_test.go --race -tags a,b -args -cover").unwrap(),
            "-race -tags=a,b a_test.go"
        );
        for line in
            ["go test -toolexec=rm", "go test -ldflags -s", "go test -tags=$(x)", "go test -tags", "sh"]
        {
            assert_eq!(kept(line), None, "{line}");
        }
    }

    #[test]
    fn a_timeline_cannot_name_a_program_or_another_folder() {
        for word in ["-toolexec=rm", "-exec=rm", "-o=x.go", "-mod=mod", "../x.go", "example.com/x", "-tags"] {
            assert!(serde_json::from_value::<GoBuild>(serde_json::json!([word])).is_err(), "{word}");
        }
    }
}
