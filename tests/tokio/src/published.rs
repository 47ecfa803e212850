//! Builds the tests that are in the published packages of tokio and other crates, as they are.
//!
//! ```text
//!   a manifest in the target folder ──cargo metadata──► package in the registry's folder ──► its tests as targets of the manifest
//! ```

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs, io};

use serde_json::Value;

/// The versions whose tests these are, and what they need. The features are named as those of the crates: the tests ask for them.
const MANIFEST: &str = r#"
[workspace]

[package]
name = "published"
version = "0.1.0"
edition = "2021"
autotests = false

[lib]
path = "lib.rs"

[features]
default = ["full", "test-util", "of-others"]
full = ["fs", "io-std", "io-util", "macros", "net", "process", "rt", "rt-multi-thread", "signal", "sync", "time"]
fs = []
io-std = []
io-util = []
macros = []
net = []
process = []
rt = []
rt-multi-thread = []
signal = []
sync = []
test-util = []
time = []
of-others = [
    "balance", "buffer", "compat", "filter", "hedge", "join-map", "limit", "load-shed", "managed",
    "ready-cache", "retry", "rt_tokio_1", "spawn-ready", "steer", "unmanaged", "util",
]
balance = []
buffer = []
compat = []
filter = []
hedge = []
join-map = []
limit = []
load-shed = []
managed = []
ready-cache = []
retry = []
rt_tokio_1 = []
spawn-ready = []
steer = []
unmanaged = []
util = []

[dependencies]
async-stream = "0.3"
bb8 = "=0.9.1"
bytes = "1"
deadpool = { version = "=0.13.1", features = ["rt_tokio_1"] }
futures = { version = "0.3", features = ["async-await"] }
futures-core = "0.3"
futures-io = "0.3"
futures-sink = "0.3"
futures-test = "0.3"
futures-util = "0.3"
itertools = "0.15"
libc = "0.2"
nix = { version = "0.31", default-features = false, features = ["fs", "socket"] }
parking_lot = "0.12"
pin-project-lite = "0.2"
rand = "0.9"
socket2 = { version = "0.6", features = ["all"] }
tempfile = "3"
tokio = { version = "=1.54.2", features = ["full", "test-util"] }
tokio-stream = { version = "=0.1.19", features = ["full"] }
tokio-test = "0.4"
tokio-util = { version = "=0.7.20", features = ["full"] }
tower = { version = "=0.5.3", features = ["full"] }
tower-layer = "0.3"
tower-service = "0.3"
tower-test = "0.4"
tracing = "0.1"
tracing-subscriber = "0.3"

# Warnings are those of the crates.
[lints.rust]
warnings = "allow"

[profile.dev]
debug = false
"#;

/// Files that belong to another platform, or to interfaces that tokio calls unstable.
const OTHERS: [&str; 4] = ["emscripten", "uring", "wasm", "windows"];

/// An executable with tests.
#[derive(Clone, Debug)]
pub struct Binary {
    /// As the file that it was made from.
    pub name: String,
    pub path: PathBuf,
}

/// A generated package with the dependencies of the tests.
pub struct Package {
    pub folder: PathBuf,
    /// The folder `tests` of each dependency, in the registry's folder.
    sources: BTreeMap<String, PathBuf>,
}

impl Package {
    /// Creates the package `target/NAME`, and downloads the crates.
    pub fn create(name: &str) -> io::Result<Self> {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("target").join(name);
        fs::create_dir_all(&folder)?;
        write(&folder.join("lib.rs"), "")?;

        let manifest = folder.join("Cargo.toml");
        if !fs::read_to_string(&manifest).is_ok_and(|before| before.starts_with(MANIFEST)) {
            fs::write(&manifest, MANIFEST)?;
        }

        let metadata: Value =
            serde_json::from_slice(&cargo(&manifest, &["metadata", "--format-version=1"])?)?;
        let packages = metadata["packages"].as_array().into_iter().flatten();
        let sources = packages.filter_map(|package| {
            let tests = Path::new(package["manifest_path"].as_str()?).with_file_name("tests");
            Some((package["name"].as_str()?.to_owned(), tests))
        });

        Ok(Self { folder, sources: sources.collect() })
    }

    /// The folder `tests` of a crate.
    pub fn sources(&self, of_crate: &str) -> io::Result<&Path> {
        let missing = || io::Error::other(format!("{of_crate} is not in the registry's folder"));
        self.sources.get(of_crate).map(PathBuf::as_path).ok_or_else(missing)
    }

    /// The root files of the crate's test targets whose names begin with one of `topics`, by those names.
    pub fn files(&self, of_crate: &str, topics: &[&str]) -> io::Result<BTreeMap<String, PathBuf>> {
        let mut files = BTreeMap::new();
        for entry in fs::read_dir(self.sources(of_crate)?)? {
            let path = entry?.path();
            let name = path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            let is_asked_for = topics.iter().any(|topic| name.starts_with(topic))
                && !OTHERS.iter().any(|other| name.contains(other));

            let file = if path.is_dir() { path.join("main.rs") } else { path };
            if file.is_file() && is_asked_for {
                files.insert(name, file);
            }
        }
        Ok(files)
    }

    /// Adds `tables` to the manifest, and builds the tests that they declare, in the order of their names.
    pub fn build(&self, tables: &str) -> io::Result<Vec<Binary>> {
        let manifest = self.folder.join("Cargo.toml");
        write(&manifest, &format!("{MANIFEST}{tables}"))?;

        let arguments = ["build", "--tests", "--keep-going", "--message-format=json-render-diagnostics"];
        binaries_in(&cargo(&manifest, &arguments)?)
    }
}

/// Builds tokio's files whose names begin with one of `topics`, in the order of their names.
///
/// # Errors
/// When cargo fails, with what it says.
pub fn build(topics: &[&str]) -> io::Result<Vec<Binary>> {
    let package = Package::create("published")?;

    let mut tables = String::new();
    for (name, file) in package.files("tokio", topics)? {
        tables += &format!("\n[[test]]\nname = {name:?}\npath = {file:?}\n");
    }
    package.build(&tables)
}

/// The executables of tests that cargo's messages name.
fn binaries_in(messages: &[u8]) -> io::Result<Vec<Binary>> {
    let mut binaries = Vec::new();
    for message in serde_json::Deserializer::from_slice(messages).into_iter::<Value>() {
        let message = message?;
        if let (Some(path), Some(name), true) = (
            message["executable"].as_str(),
            message["target"]["name"].as_str(),
            message["target"]["kind"][0] == "test",
        ) {
            binaries.push(Binary { name: name.to_owned(), path: path.into() });
        }
    }
    binaries.sort_by(|one, other| one.name.cmp(&other.name));
    Ok(binaries)
}

/// Leaves a file alone that is right, since cargo builds anew what is younger.
pub fn write(path: &Path, text: &str) -> io::Result<()> {
    if fs::read_to_string(path).is_ok_and(|before| before == text) { Ok(()) } else { fs::write(path, text) }
}

/// What cargo prints. Its messages for people go to the terminal.
fn cargo(manifest: &Path, arguments: &[&str]) -> io::Result<Vec<u8>> {
    let cargo = env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let mut command = Command::new(cargo);
    command.args(arguments).arg("--manifest-path").arg(manifest);
    // A hundred executables are sooner built than they would be optimised.
    command.env("CARGO_PROFILE_DEV_OPT_LEVEL", "0").env("CARGO_PROFILE_DEV_DEBUG", "false");
    let output = command.stderr(Stdio::inherit()).output()?;
    if output.status.success() {
        Ok(output.stdout)
    } else {
        Err(io::Error::other(format!("`cargo {}` failed", arguments[0])))
    }
}
