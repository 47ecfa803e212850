//! Compares a command with the files that `record` has written for its releases. `README.md` describes the files.
//!
//! Not here: timelines, cluster files and results of searches, which the tests of each command open themselves.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};

use serde_json::Value;

/// The release whose flags and JSON keys must still exist.
const LATEST_RELEASE: &str = "3337ca0a";

/// An executable of this workspace.
#[derive(Copy, Clone, Debug)]
pub struct Executable {
    /// Its path.
    pub path: &'static str,
    /// The folder with one folder for each of its releases.
    pub releases: &'static str,
}

impl Executable {
    /// Runs it in `folder`. `line` has the arguments, separated by spaces.
    pub fn run(self, folder: &Path, line: &str) -> Output {
        let mut command = Command::new(self.path);
        // Without these, it has no cache.
        command.env_remove("XDG_CACHE_HOME").env_remove("HOME");
        command.args(line.split(' ')).current_dir(folder).stdin(Stdio::null()).output().expect("it starts")
    }

    /// The standard output of a command that finds a failure or none.
    pub fn stdout(self, folder: &Path, line: &str) -> String {
        let output = self.run(folder, line);
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(matches!(output.status.code(), Some(0 | 1)), "`{line}`: {}: {stderr}", output.status);
        String::from_utf8(output.stdout).expect(line)
    }

    /// The same as JSON.
    pub fn json(self, folder: &Path, line: &str) -> Value {
        serde_json::from_str(&self.stdout(folder, line)).expect(line)
    }

    /// The folders of its releases.
    pub fn releases(self) -> Vec<PathBuf> {
        let entries = fs::read_dir(self.releases).expect(self.releases);
        let folders: BTreeSet<_> =
            entries.map(|entry| entry.expect("listed").path()).filter(|path| path.is_dir()).collect();
        assert!(!folders.is_empty(), "no release in {}", self.releases);
        folders.into_iter().collect()
    }

    fn recorded(self, name: &str) -> String {
        read(&Path::new(self.releases).join(LATEST_RELEASE).join(name))
    }

    /// Each line of `flags.txt` is accepted, and its flags have the defaults that the line gives them.
    ///
    /// clap parses all flags before `--help` and then stops, so nothing runs. Hidden flags and commands count.
    pub fn assert_flags(self) {
        let folder = Path::new(self.releases);
        let mut commands = BTreeSet::new();
        for line in self.recorded("flags.txt").lines() {
            let (command, flags) = line.split_once(": ").expect("a command and flags");
            if commands.insert(command) {
                let unknown = self.run(folder, &format!("{command} --no-such-flag --help"));
                assert_eq!(unknown.status.code(), Some(2), "`{command} --help` does not check its flags");
            }
            let help = self.stdout(folder, &format!("{command} {} --help", flags.replace(":=", "=")));
            assert!(help.contains("Usage:"), "`{line}` prints no help: {help}");
            for (flag, default) in flags.split(' ').filter_map(|flag| flag.split_once(":=")) {
                // The help of a hidden flag cannot be read.
                if let Some(text) = description(&help, flag) {
                    let expected = format!("[default: {default}]");
                    assert!(text.contains(&expected), "`{command} {flag}` lacks {expected}: {text}");
                }
            }
        }
    }

    /// Each command of `keys.txt` prints the recorded keys, with their types. `folder` has the files that they read.
    pub fn assert_keys(self, folder: &Path) {
        let recorded = self.recorded("keys.txt");
        for (line, expected) in recorded.split("$ ").filter_map(|section| section.split_once('\n')) {
            let stdout = self.stdout(folder, line);
            let mut keys = BTreeSet::new();
            if !expected.is_empty() {
                for value in serde_json::Deserializer::from_str(&stdout).into_iter() {
                    add_keys(&value.expect(line), "", &mut keys);
                }
            }

            let missing: Vec<_> = expected.lines().filter(|key| !keys.contains(*key)).collect();
            assert!(missing.is_empty(), "`{line}` lacks {missing:?}");
        }
    }
}

fn read(file: &Path) -> String {
    let text = fs::read_to_string(file).unwrap_or_default();
    assert!(!text.is_empty(), "{} is missing or empty", file.display());
    text
}

/// The entry of `flag` in a help text, in one line, under whichever heading it stands.
fn description(help: &str, flag: &str) -> Option<String> {
    // The lines of a description are indented further.
    let declares = |line: &str| line.get(..7).is_some_and(|start| start.trim_start().starts_with('-'));
    let names = |line: &str| line.split_whitespace().find(|word| word.starts_with("--")) == Some(flag);
    let mut lines = help.lines().skip_while(|line| !(declares(line) && names(line)));
    let entry = [lines.next()?].into_iter().chain(lines.take_while(|line| !declares(line)));
    Some(entry.flat_map(str::split_whitespace).collect::<Vec<_>>().join(" "))
}

/// Adds the paths in `value` with their types, in the notation of `keys.txt`.
fn add_keys(value: &Value, path: &str, keys: &mut BTreeSet<String>) {
    let kind = match value {
        Value::Null => "any",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(items) => {
            items.iter().for_each(|item| add_keys(item, &format!("{path}[]"), keys));
            "array"
        }
        Value::Object(fields) => {
            fields.iter().for_each(|(key, item)| add_keys(item, &format!("{path}.{key}"), keys));
            "object"
        }
    };
    keys.extend([format!("{path}: {kind}"), format!("{path}: any")]);
}

/// A checksum of the bytes of timeline files, without the lines that describe the executable, its version and the machine.
pub fn checksum(timelines: &str) -> String {
    let (mut hasher, mut key) = (crc32fast::Hasher::new(), "");
    for line in timelines.split_inclusive('\n') {
        key = line.strip_prefix("  \"").and_then(|rest| rest.split('"').next()).unwrap_or(key);
        if !["simulator", "program", "inputs", "target", "processor"].contains(&key) {
            hasher.update(line.as_bytes());
        }
    }
    format!("{:08x}", hasher.finalize())
}

/// The lines of `digests.txt` that begin with `group` are exactly these pairs of a case and its digests.
pub fn assert_digests(group: &str, cases: &[(String, String)]) {
    let prefix = format!("{group}: ");
    let actual: BTreeSet<_> =
        cases.iter().map(|(case, digests)| format!("{prefix}{case} => {digests}")).collect();
    // For `record --digests`.
    actual.iter().for_each(|line| println!("digest of {line}"));
    let file = read(&Path::new(env!("CARGO_MANIFEST_DIR")).join("digests.txt"));
    let pinned: BTreeSet<_> =
        file.lines().filter(|line| line.starts_with(&prefix)).map(str::to_owned).collect();
    assert!(
        actual == pinned,
        "pinned: {:#?}\nnow: {:#?}\nIf runs are meant to change, run `tests/released/record --digests`.",
        pinned.difference(&actual).collect::<Vec<_>>(),
        actual.difference(&pinned).collect::<Vec<_>>(),
    );
}
