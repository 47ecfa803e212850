//! Builds the tests that are in tokio's published package, as they are.
//!
//! ```text
//!   a manifest in the target folder ──cargo metadata──► package in the registry's folder ──► its tests as targets of the manifest
//! ```

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{env, fs, io};

use serde_json::Value;

/// The version whose tests these are, and what they need. The features are named as tokio's: the tests ask for them.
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
default = ["full", "test-util"]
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

[dependencies]
async-stream = "0.3"
bytes = "1"
futures = { version = "0.3", features = ["async-await"] }
futures-test = "0.3"
libc = "0.2"
nix = { version = "0.31", default-features = false, features = ["fs", "socket"] }
pin-project-lite = "0.2"
rand = "0.9"
socket2 = { version = "0.6", features = ["all"] }
tempfile = "3"
tokio = { version = "=1.54.2", features = ["full", "test-util"] }
tokio-stream = "0.1"
tokio-test = "0.4"

# Warnings are tokio's.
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

/// A generated package with the dependencies of tokio's tests.
pub struct Package {
    pub folder: PathBuf,
    /// tokio's folder `tests`, in the registry's folder.
    pub sources: PathBuf,
}

impl Package {
    /// Creates the package `target/NAME`, and downloads tokio.
    pub fn create(name: &str) -> io::Result<Self> {
        let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("target").join(name);
        fs::create_dir_all(&folder)?;
        write(&folder.join("lib.rs"), "")?;

        let manifest = folder.join("Cargo.toml");
        if !manifest.exists() {
            fs::write(&manifest, MANIFEST)?;
        }

        let metadata: Value =
            serde_json::from_slice(&cargo(&manifest, &["metadata", "--format-version=1"])?)?;
        let packages = metadata["packages"].as_array().into_iter().flatten();
        let tokio = packages
            .filter(|package| package["name"] == "tokio")
            .find_map(|package| package["manifest_path"].as_str())
            .ok_or_else(|| io::Error::other("tokio is not in the registry's folder"))?;

        Ok(Self { folder, sources: Path::new(tokio).with_file_name("tests") })
    }

    /// The files of tests whose names begin with one of `topics`, by their names without `.rs`.
    pub fn files(&self, topics: &[&str]) -> io::Result<BTreeMap<String, PathBuf>> {
        let mut files = BTreeMap::new();
        for entry in fs::read_dir(&self.sources)? {
            let file = entry?.path();
            let name = file.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            let is_asked_for = topics.iter().any(|topic| name.starts_with(topic))
                && !OTHERS.iter().any(|other| name.contains(other));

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

/// Builds the files whose names begin with one of `topics`, in the order of their names.
///
/// # Errors
/// When cargo fails, with what it says.
pub fn build(topics: &[&str]) -> io::Result<Vec<Binary>> {
    let package = Package::create("published")?;

    let mut tables = String::new();
    for (name, file) in package.files(topics)? {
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
