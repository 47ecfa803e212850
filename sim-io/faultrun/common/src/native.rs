//! Starts programs outside the simulation: build tools, version managers, container engines and their credential helpers.
//!
//! A timeline may come from a stranger, and such a tool runs code that it finds in its working folder. Invariants:
//!
//! - Only [`Tool::start`] starts a program, and it needs a [`TrustedFolder`]. faultrun's test `native_starts` forbids other ways.
//! - The name of a tool is a constant, or comes from the user's settings for Docker. Its variables are those of the present shell. A
//!   timeline chooses neither.
//! - Nothing starts while a timeline [is only read](is_only_reading).
//!
//! Not here: which arguments of a tool are harmless. Its caller knows that.

use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::{env, fs, io};

pub use sim_cli::internal::is_only_reading;
use sim_cli::internal::signals;

/// A folder in which tools may run and write.
#[derive(Debug)]
pub struct TrustedFolder(PathBuf);

impl TrustedFolder {
    /// Returns `None` unless `folder` belongs to the project in which the user has started this program.
    pub fn check(folder: &Path) -> Option<Self> {
        let here = env::current_dir().ok()?;
        let folder = folder.canonicalize().ok()?;
        (project_of(&folder) == project_of(&here)).then_some(Self(folder))
    }

    /// The folder in which the user has started this program.
    ///
    /// # Errors
    /// If it has been removed.
    pub fn current() -> io::Result<Self> {
        env::current_dir().map(Self)
    }

    /// Creates an empty folder.
    ///
    /// # Errors
    /// If it exists, or cannot be created.
    pub fn create(folder: &Path) -> io::Result<Self> {
        fs::create_dir(folder)?;
        folder.canonicalize().map(Self)
    }

    /// Its absolute path, without links.
    pub fn path(&self) -> &Path {
        &self.0
    }
}

/// The innermost repository around `folder`, or else its Go module, whose tests run in the folders of their packages. Without either, a
/// folder is a project of its own.
fn project_of(folder: &Path) -> &Path {
    // A repository of settings in the home folder says nothing about the downloads there.
    let home = env::var_os("HOME").and_then(|home| Path::new(&home).canonicalize().ok());
    let marked_by = |name: &str| {
        let nearest = folder.ancestors().find(|above| above.join(name).exists());
        nearest.filter(|root| Some(*root) != home.as_deref())
    };
    marked_by(".git").or_else(|| marked_by("go.mod")).unwrap_or(folder)
}

/// A program that the user has installed, with its arguments. It has no input, and both of its outputs are pipes.
#[derive(Debug)]
pub struct Tool {
    name: &'static str,
    command: Command,
}

impl Tool {
    /// The program `name` on the user's `PATH`.
    pub fn on_path(name: &'static str) -> Self {
        Self::at(name, Path::new(name))
    }

    /// The version manager `name` that owns the folder `shims`. Returns `None` unless that folder is on the user's `PATH`.
    pub fn of_shims(name: &'static str, shims: &Path) -> Option<Self> {
        let path = env::var_os("PATH")?;
        let installed = env::split_paths(&path).find(|folder| folder.is_absolute() && folder == shims)?;

        let own = installed.with_file_name("bin").join(name);
        Some(if own.is_file() { Self::at(name, &own) } else { Self::on_path(name) })
    }

    /// Docker's credential helper `store` on the user's `PATH`. Its input is a pipe. Returns `None` if `store` would make it a path.
    pub fn credential_helper(store: &str) -> Option<Self> {
        let mut tool = Self::at("credential helper", Path::new(&format!("docker-credential-{store}")));
        tool.command.stdin(Stdio::piped());
        (!store.contains('/')).then_some(tool)
    }

    fn at(name: &'static str, program: &Path) -> Self {
        let mut command = signals::child(program);
        command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
        Self { name, command }
    }

    /// Its name, for messages.
    pub fn name(&self) -> &'static str {
        self.name
    }

    /// Adds an argument.
    pub fn arg(&mut self, argument: impl AsRef<OsStr>) -> &mut Self {
        self.args([argument])
    }

    /// Adds arguments.
    pub fn args(&mut self, arguments: impl IntoIterator<Item: AsRef<OsStr>>) -> &mut Self {
        self.command.args(arguments);
        self
    }

    /// Sets a variable. Neither its name nor its value may come from a timeline.
    pub fn env(&mut self, name: &str, value: impl AsRef<OsStr>) -> &mut Self {
        self.command.env(name, value);
        self
    }

    /// Redirects its standard error.
    pub fn stderr(&mut self, destination: impl Into<Stdio>) -> &mut Self {
        self.command.stderr(destination);
        self
    }

    /// Starts it in `folder`.
    ///
    /// # Errors
    /// If it cannot start, or a timeline is only being read.
    pub fn start(&mut self, folder: &TrustedFolder) -> io::Result<Child> {
        if is_only_reading() {
            return Err(io::Error::other("no program starts while a timeline is only read"));
        }
        self.command.current_dir(folder.path()).env("PWD", folder.path()).spawn()
    }

    /// Starts it in `folder`, and waits for its end.
    ///
    /// # Errors
    /// As for [`Tool::start`].
    pub fn run(&mut self, folder: &TrustedFolder) -> io::Result<Output> {
        self.start(folder)?.wait_with_output()
    }
}
