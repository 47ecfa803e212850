//! Drivers for known engines. Their sources are part of this program, and are compiled when they are needed.

#[cfg(unix)]
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fmt, fs, io};

use faultrun_common::native::{self, Tool, TrustedFolder};
use sim_process::{Process, exec};
use sim_runtime::rng::hash_bytes;

/// An engine that has a driver here.
struct KnownEngine {
    name: &'static str,
    source: &'static str,
    kind: Kind,
}

/// Where an engine comes from.
#[derive(Copy, Clone)]
enum Kind {
    /// A C or C++ library of the system, and the package of Debian with its headers.
    Library { compiler: &'static str, library: &'static str, package: &'static str },
    /// A crate, in this version unless another one is named.
    Crate { version: &'static str },
    /// A Python package, in the same way.
    Package { version: &'static str },
}

const KNOWN: [KnownEngine; 7] = [
    KnownEngine {
        name: "duckdb",
        source: include_str!("../drivers/duckdb.py"),
        kind: Kind::Package { version: "2.0.1" },
    },
    KnownEngine {
        name: "leveldb",
        source: include_str!("../drivers/leveldb.cc"),
        kind: Kind::Library { compiler: "c++", library: "leveldb", package: "libleveldb-dev" },
    },
    KnownEngine {
        name: "lmdb",
        source: include_str!("../drivers/lmdb.c"),
        kind: Kind::Library { compiler: "cc", library: "lmdb", package: "liblmdb-dev" },
    },
    KnownEngine {
        name: "redb",
        source: include_str!("../drivers/redb.rs"),
        kind: Kind::Crate { version: "4.2.0" },
    },
    KnownEngine {
        name: "rocksdb",
        source: include_str!("../drivers/leveldb.cc"),
        kind: Kind::Library { compiler: "c++", library: "rocksdb", package: "librocksdb-dev" },
    },
    KnownEngine {
        name: "sled",
        source: include_str!("../drivers/sled.rs"),
        kind: Kind::Crate { version: "0.34.7" },
    },
    KnownEngine {
        name: "sqlite",
        source: include_str!("../drivers/sqlite.c"),
        kind: Kind::Library { compiler: "cc", library: "sqlite3", package: "libsqlite3-dev" },
    },
];

/// Of a driver in Rust, to which its engine is added.
const MANIFEST: &str = r#"[package]
name = "driver"
edition = "2024"
[workspace]
[profile.dev]
opt-level = 2
[dependencies]
"#;

/// The file name of a driver.
const PROGRAM: &str = "driver";

/// A program that answers commands for an engine, with its arguments.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Driver {
    program: PathBuf,
    /// The program, or a folder that has all it needs.
    readable: PathBuf,
    arguments: Vec<String>,
}

/// The driver cannot be used.
#[derive(Debug)]
pub struct DriverError(String);

impl fmt::Display for DriverError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for DriverError {}

impl Driver {
    /// `line` begins with the path of an executable, or with the name of a known engine. Arguments follow, separated by spaces. The
    /// known engines are `duckdb`, `leveldb`, `lmdb`, `redb`, `rocksdb`, `sled` and `sqlite`. Those that are crates or Python packages may
    /// have a version, as in `redb@4.1.0`.
    ///
    /// # Errors
    /// When there is no such program, or the driver of the known engine cannot be compiled.
    pub fn new(line: &str) -> Result<Self, DriverError> {
        let mut words = line.split_whitespace().map(str::to_owned);
        let first = words.next().unwrap_or_default();
        let arguments = words.collect();
        let (name, version) =
            first.split_once('@').map_or((&*first, None), |(name, version)| (name, Some(version)));
        let known = KNOWN.iter().find(|engine| engine.name == name);
        let readable = match known {
            Some(engine) => engine.build(version)?,
            None => executable(&first)?,
        };
        let is_folder = known.is_some_and(|engine| matches!(engine.kind, Kind::Package { .. }));
        let program = if is_folder { readable.join(PROGRAM) } else { readable.clone() };
        Ok(Self { program, readable, arguments })
    }

    /// Starts it in the simulation. It is to execute the commands of so many clients at once.
    pub fn start(&self, clients: u64) -> Process {
        let mut command = Command::new(&self.program);
        command.args(&self.arguments).env("CLIENTS", clients.to_string());
        // An interpreter reads the program, too.
        exec(&mut command).reads(&self.readable).crashes_between_calls()
    }
}

/// The whole path of an executable file.
fn executable(path: &str) -> Result<PathBuf, DriverError> {
    let known = || KNOWN.map(|engine| engine.name).join(", ");
    let program = Path::new(path).canonicalize().map_err(|error| {
        DriverError(format!("cannot find the driver `{path}`: {error}; help: known engines are {}", known()))
    })?;
    #[cfg(not(unix))]
    let is_executable = program.is_file();
    #[cfg(unix)]
    let is_executable =
        program.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0);
    if is_executable {
        Ok(program)
    } else {
        Err(DriverError(format!("the driver `{path}` is not an executable file")))
    }
}

impl KnownEngine {
    /// Compiles the driver, unless that was done before, and returns where it is.
    fn build(&self, version: Option<&str>) -> Result<PathBuf, DriverError> {
        let version = match (self.kind, version) {
            (Kind::Crate { version: usual } | Kind::Package { version: usual }, version) => {
                version.unwrap_or(usual)
            }
            (Kind::Library { .. }, None) => "system",
            (Kind::Library { .. }, Some(_)) => {
                let text =
                    format!("the version of {} is that of the system, and cannot be chosen", self.name);
                return Err(DriverError(text));
            }
        };

        // It can come from a timeline, and becomes part of a path, a manifest and a requirement of pip.
        if !version.chars().all(|letter| letter.is_ascii_alphanumeric() || ".+-".contains(letter)) {
            let version = version.escape_debug();
            return Err(DriverError(format!("invalid version `{version}`: expected one such as 4.1.0")));
        }

        let digest = hash_bytes(0, [MANIFEST, self.source].concat().as_bytes());
        let driver = env::temp_dir().join(format!("sim-engines-{}-{version}-{digest:x}", self.name));
        if driver.exists() || native::is_only_reading() {
            return Ok(driver);
        }
        // Another process may compile it at the same time.
        let moved = tempfile::tempdir().and_then(|temporary| {
            let compiled = self.compile(version, &temporary.path().join("build"))?;
            fs::rename(compiled, &driver)
        });
        match moved {
            Ok(()) => Ok(driver),
            Err(error) => Err(DriverError(format!("cannot compile the driver of {}: {error}", self.name))),
        }
    }

    /// Compiles the driver in `folder`, and returns where it is.
    #[expect(clippy::disallowed_methods, reason = "compilers read real files")]
    fn compile(&self, version: &str, folder: &Path) -> io::Result<PathBuf> {
        let trusted = TrustedFolder::create(folder)?;
        let folder = trusted.path();

        let mut command;
        let (driver, help) = match self.kind {
            Kind::Library { compiler, library, package } => {
                let source = folder.join(if compiler == "cc" { "driver.c" } else { "driver.cc" });
                fs::write(&source, self.source)?;
                let driver = folder.join(PROGRAM);
                command = Tool::on_path(compiler);
                command.args(["-O1", "-w", "-o"]).args([&driver, &source]);
                command.args([format!("-D{}", self.name.to_uppercase()), format!("-l{library}")]);
                (driver, format!("install {package}"))
            }
            Kind::Crate { .. } => {
                let name = self.name;
                fs::write(folder.join("Cargo.toml"), format!("{MANIFEST}{name} = \"={version}\"\n"))?;
                fs::create_dir(folder.join("src"))?;
                fs::write(folder.join("src/main.rs"), self.source)?;
                command = Tool::on_path("cargo");
                command.args(["build", "--quiet", "--target-dir", "target"]);
                (folder.join("target/debug/driver"), format!("{name} {version} is downloaded from crates.io"))
            }
            Kind::Package { .. } => {
                let program = folder.join(PROGRAM);
                fs::write(&program, self.source)?;
                #[cfg(unix)]
                fs::set_permissions(&program, fs::Permissions::from_mode(0o755))?;
                command = Tool::on_path("python3");
                command.args(["-m", "pip", "install", "--quiet", "--target"]).arg(folder);
                command.arg(format!("{}=={version}", self.name));
                (folder.to_owned(), "install python3-pip".to_owned())
            }
        };
        let output = command.run(&trusted)?;
        if output.status.success() {
            return Ok(driver);
        }
        let errors = String::from_utf8_lossy(&output.stderr);
        let error =
            errors.lines().find(|line| line.contains("error")).unwrap_or("the compiler failed").trim();
        Err(io::Error::other(format!("{error}; help: {help}")))
    }
}
