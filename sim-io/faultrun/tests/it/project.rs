//! A temporary folder with a cluster file, in which `faultrun` runs.

use std::fs;
use std::path::PathBuf;
use std::process::{Command, Output, Stdio};

use tempfile::TempDir;

/// The second folder is its cache.
pub struct Project(TempDir, TempDir);

/// The exit status, and both streams.
#[derive(Debug)]
pub struct Ended {
    pub status: i32,
    pub stdout: String,
    pub stderr: String,
}

impl Project {
    pub fn empty() -> Self {
        Self(tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap())
    }

    pub fn new(cluster: &str) -> Self {
        Self::empty().with("cluster.yaml", cluster)
    }

    /// A host that does nothing, and a client that runs the shell code `answer` for each request, which is in `$line`.
    /// `ok VALUE` and `fail` print answers. `keys` are further keys of `x-faultrun`.
    pub fn scripted(keys: &str, answer: &str) -> Self {
        const ANSWERS: &str =
            r#"ok() { echo "{\"type\":\"ok\",\"value\":${1:-null}}"; }; fail() { echo '{"type":"fail"}'; }"#;
        let services = "services:\n  idle: {command: sleep 1000}";
        Self::new(&format!(
            "{services}\nx-faultrun: {{client: sh client.sh, clients: 1, faults: none, {keys}}}"
        ))
        .with("client.sh", &format!("{ANSWERS}\nwhile read -r line; do\n{answer}\ndone"))
    }

    /// Replaces `old` in the cluster file.
    pub fn edited(self, old: &str, new: &str) -> Self {
        let cluster = self.read("cluster.yaml");
        assert!(cluster.contains(old), "no `{old}` in:\n{cluster}");
        self.with("cluster.yaml", &cluster.replace(old, new))
    }

    /// Adds `timeline.json`: the timeline of the command `replay`, with the parameters that release 48ba09c writes.
    pub fn with_released_rules(self, replay: &str) -> Self {
        let mut timeline: serde_json::Value =
            serde_json::from_str(&self.run(&format!("{replay} --plan")).stdout).unwrap();
        timeline["config"]["parameters"].take();
        self.with("timeline.json", &timeline.to_string())
    }

    pub fn with(self, name: &str, text: &str) -> Self {
        fs::write(self.path(name), text).unwrap();
        self
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Its `XDG_CACHE_HOME`.
    pub fn cache(&self) -> PathBuf {
        self.1.path().to_owned()
    }

    pub fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).expect(name)
    }

    pub fn run(&self, line: &str) -> Ended {
        self.command(line).output().unwrap().into()
    }

    pub fn command(&self, line: &str) -> Command {
        let mut command = Command::new(env!("CARGO_BIN_EXE_faultrun"));
        command.args(shlex::split(line).unwrap()).current_dir(&self.0).stdin(Stdio::null());
        command.env("XDG_CACHE_HOME", self.cache());
        command
    }
}

impl From<Output> for Ended {
    fn from(output: Output) -> Self {
        let text = |bytes| String::from_utf8(bytes).unwrap();
        Self {
            status: output.status.code().unwrap(),
            stdout: text(output.stdout),
            stderr: text(output.stderr),
        }
    }
}

impl Ended {
    #[track_caller]
    pub fn expect(self, status: i32, parts: &[&str]) -> Self {
        let text = format!("{}{}", self.stdout, self.stderr);
        assert_eq!(self.status, status, "{text}");
        parts.iter().for_each(|part| assert!(text.contains(part), "no `{part}` in:\n{text}"));
        self
    }

    /// The arguments of the first command that reproduces a failure.
    pub fn reproduction(&self) -> &str {
        let line =
            self.stdout.lines().find_map(|line| line.strip_prefix("  reproduce: ")).expect(&self.stdout);
        &line[line.find("replay").expect(line)..]
    }
}
