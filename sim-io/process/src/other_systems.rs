//! Node processes where they cannot run: everything compiles, and says why.

#![allow(missing_docs, reason = "what only our other crates call is described with its version for Linux")]

use std::fmt;
use std::path::PathBuf;
use std::pin::Pin;
use std::process::Command;
use std::task::{Context, Poll};

use sim_io::simulation::Outcome;

use crate::Explanation;

/// On Linux with glibc: runs `main` as the main function of a process. Here it fails.
///
/// # Cancel safety
/// Here it starts nothing, so there is nothing to cancel.
pub fn process<T: Outcome>(main: impl FnOnce() -> T + 'static) -> Process {
    drop(main);
    Process
}

/// On Linux with glibc: runs an executable as the program of a node. Here it fails.
///
/// # Cancel safety
/// Here it starts nothing, so there is nothing to cancel.
pub fn exec(_command: &mut Command) -> Process {
    Process
}

/// On Linux with glibc: a fault that kills one process of a node. Here it finds none.
pub fn kill_process<P>() -> sim_io::CustomFault<P> {
    sim_io::CustomFault::new(sim_io::FaultName::new("kill_process")).only_on(|_, _| false)
}

/// On Linux with glibc: a fault that holds threads of a node. Here it finds none.
pub fn hold_threads<P>() -> sim_io::CustomFault<P> {
    sim_io::CustomFault::new(sim_world::holds::HOLD_THREADS).only_on(|_, _| false)
}

/// The main future of a node that is a process of its own, on Linux.
///
/// # Cancel safety
/// Here it starts nothing, so there is nothing to cancel.
#[derive(Debug)]
pub struct Process;

/// Here no program makes any attempt.
pub struct AttemptReader;

impl AttemptReader {
    pub fn of_current_node() -> Self {
        Self
    }

    pub fn read(&self) -> crate::test_environment::Attempts {
        Default::default()
    }
}

impl Process {
    /// On Linux with glibc: lets the program read real files.
    #[must_use]
    pub fn reads(self, _path: impl Into<PathBuf>) -> Self {
        self
    }

    /// On Linux with glibc: puts a file on the node's disk.
    #[must_use]
    pub fn initial_file(self, _path: impl Into<PathBuf>, _contents: impl Into<Vec<u8>>) -> Self {
        self
    }

    /// On Linux with glibc: copies a real file or folder to the node's disk.
    #[must_use]
    pub fn initial_copy(self, _path: impl Into<PathBuf>, _source: impl Into<PathBuf>) -> Self {
        self
    }

    /// On Linux with glibc: limits the data on the node's disk.
    #[must_use]
    pub fn disk_limit(self, _bytes: u64) -> Self {
        self
    }

    /// On Linux with glibc: sets what the program reads from its standard input.
    #[must_use]
    pub fn input(self, _lines: impl IntoIterator<Item: Into<String>, IntoIter: 'static> + 'static) -> Self {
        self
    }

    /// On Linux with glibc: lets the program read real files under another name.
    #[must_use]
    pub fn reads_at(self, _path: impl Into<PathBuf>, _source: impl Into<PathBuf>) -> Self {
        self
    }

    /// On Linux with glibc: puts an empty folder on the node's disk.
    #[must_use]
    pub fn initial_folder(self, _path: impl Into<PathBuf>) -> Self {
        self
    }

    /// On Linux with glibc: passes standard output to a function.
    #[must_use]
    pub fn on_stdout(self, _receive: impl Fn(&[u8]) + 'static) -> Self {
        self
    }

    /// On Linux with glibc: passes standard error to a function.
    #[must_use]
    pub fn on_stderr(self, _receive: impl Fn(&[u8]) + 'static) -> Self {
        self
    }

    /// On Linux with glibc: passes the writes to a file to a function.
    #[must_use]
    pub fn on_file_write(self, _path: impl Into<PathBuf>, _receive: impl Fn(&[u8]) + 'static) -> Self {
        self
    }

    /// On Linux with glibc: sets the user of the program.
    #[must_use]
    pub fn user(self, _user: impl Into<String>) -> Self {
        self
    }

    /// On Linux with glibc: adds a supplementary group.
    #[must_use]
    pub fn group(self, _group: impl Into<String>) -> Self {
        self
    }

    /// On Linux with glibc: makes the program process 1.
    #[must_use]
    pub fn process_one(self) -> Self {
        self
    }

    /// On Linux with glibc: runs the program under a minimal process 1.
    #[must_use]
    pub fn init(self) -> Self {
        self
    }

    /// On Linux with glibc: sets the signal that asks the program to shut down.
    #[must_use]
    pub fn stop_signal(self, _signal: i32) -> Self {
        self
    }

    /// On Linux with glibc: sets the host name.
    #[must_use]
    pub fn host_name(self, _name: impl Into<String>) -> Self {
        self
    }

    /// On Linux with glibc: makes standard input a pipe.
    pub fn piped_stdin(&mut self) -> Stdin {
        Stdin(())
    }

    /// On Linux with glibc: gives the node a new IP address at each restart.
    #[must_use]
    pub fn new_address_on_restart(self) -> Self {
        self
    }

    /// On Linux with glibc: sets the number of processors that the program sees.
    #[must_use]
    pub fn processors(self, _count: u32) -> Self {
        self
    }

    /// On Linux with glibc: sets the shortest sleep.
    #[must_use]
    pub fn timer_slack(self, _slack: std::time::Duration) -> Self {
        self
    }

    /// On Linux with glibc: trades interleavings for speed.
    #[must_use]
    pub fn fast(self) -> Self {
        self
    }

    /// On Linux with glibc: lets threads also switch at atomic instructions.
    #[must_use]
    pub fn switches_at_atomics(self) -> Self {
        self
    }

    /// On Linux with glibc: prints the system calls of the program.
    #[must_use]
    pub fn trace_calls(self) -> Self {
        self
    }

    /// On Linux with glibc: limits the output that reaches the run.
    #[must_use]
    pub fn output_limit(self, _bytes: u64) -> Self {
        self
    }

    /// On Linux with glibc: lets a crash come between two system calls that change files.
    #[must_use]
    pub fn crashes_between_calls(self) -> Self {
        self
    }
}

impl Process {
    /// Has no effect.
    #[must_use]
    pub fn as_test(self, _test: &crate::test_environment::TestEnvironment) -> Self {
        self
    }

    /// Has no effect.
    #[must_use]
    pub fn with_threads_of_tokio(self, _has_threads: bool) -> Self {
        self
    }

    /// Has no effect.
    #[must_use]
    pub fn watched_by(self, _watch: tokio_tasks::TokioWatch) -> Self {
        self
    }

    /// Has no effect.
    #[must_use]
    pub fn initial_disk(self, _disk: sim_world::fs::InitialDisk) -> Self {
        self
    }

    /// On Linux with glibc: lets a tap listen to reports.
    #[must_use]
    pub fn tap(self, _tap: impl crate::tap::Tap + 'static) -> Self {
        self
    }

    /// On Linux with glibc: sets the namespaces that outlast a restart.
    #[must_use]
    pub fn keeps(self, _namespaces: crate::engine::KeptNamespaces) -> Self {
        self
    }

    /// On Linux with glibc: answers DNS queries.
    #[must_use]
    pub fn name_server(self, _server: crate::engine::NameServer) -> Self {
        self
    }

    /// On Linux with glibc: adds a program that the simulator carries out.
    #[must_use]
    pub fn built_in(self, _path: &'static str, _program: crate::engine::BuiltIn) -> Self {
        self
    }

    /// On Linux with glibc: tells a debugger that a crash fails the run.
    #[must_use]
    pub fn crash_is_failure(self) -> Self {
        self
    }

    /// On Linux with glibc: passes the crashes of descendants to a function.
    #[must_use]
    pub fn on_child_crash(self, _receive: impl Fn(&str, &str) + 'static) -> Self {
        self
    }

    /// On Linux with glibc: passes each printed line to a function.
    #[must_use]
    pub fn on_line(self, _receive: impl Fn(&str) + 'static) -> Self {
        self
    }

    /// On Linux with glibc: passes the ends of descendants to a function.
    #[must_use]
    pub fn on_child_end(self, _receive: impl Fn(crate::child_end::ChildEnd) + 'static) -> Self {
        self
    }

    /// On Linux with glibc: enters the program and its descendants in a tree.
    #[must_use]
    pub fn with_program_tree(self, _tree: std::rc::Rc<crate::program_tree::ProgramTree>) -> Self {
        self
    }
}

impl Process {
    /// On Linux with glibc: hides a folder of an image.
    #[must_use]
    pub fn initial_empty_folder(self, _path: impl Into<PathBuf>) -> Self {
        self
    }
}

impl Process {
    /// On Linux with glibc: mounts a file system in memory.
    #[must_use]
    pub fn tmpfs(self, _path: impl Into<PathBuf>, _tmpfs: crate::Tmpfs) -> Self {
        self
    }

    /// On Linux with glibc: mounts a file system that nodes share.
    #[must_use]
    pub fn volume(self, _path: impl Into<PathBuf>, _volume: &crate::Volume) -> Self {
        self
    }
}

impl Process {
    #[must_use]
    pub fn working_copy(
        self,
        _path: impl Into<PathBuf>,
        _source: impl Into<PathBuf>,
        _rules: std::sync::Arc<crate::copy_rules::CopyRules>,
    ) -> Self {
        self
    }

    /// On Linux with glibc: starts a volume with the files of another run.
    #[must_use]
    pub fn initial_volume(self, _name: impl Into<String>, _disk: sim_world::fs::InitialDisk) -> Self {
        self
    }
}

/// On Linux with glibc: what the processes of a node wait for. Here it has none.
pub fn waits_of(_node: sim_io::NodeId) -> Vec<String> {
    Vec::new()
}

/// On Linux with glibc: whether all threads of a node wait without a timeout.
pub fn is_deadlocked(_node: sim_io::NodeId) -> bool {
    false
}

/// On Linux with glibc: tells when a node has spun for too long.
#[derive(Debug)]
pub struct SpinWatch(());

impl SpinWatch {
    /// There is nothing to watch here.
    pub fn begin(_node: sim_io::NodeId) -> Self {
        Self(())
    }

    /// None spins here.
    pub fn look(
        &mut self,
        _held: std::time::Duration,
        _last_output_at: std::time::Duration,
    ) -> Option<std::time::Duration> {
        None
    }
}

/// On Linux with glibc: adds the stacks of all threads of a node to the failure that follows.
pub fn note_all_stacks(_node: sim_io::NodeId) {}

/// On Linux with glibc: the work of a node.
#[derive(Copy, Clone, PartialEq, Eq, Default, Debug)]
pub struct Activity {
    /// System calls.
    pub calls: u64,
    /// Executed programs.
    pub programs: u64,
    /// From files.
    pub read_bytes: u64,
}

impl Activity {
    /// None runs here.
    pub fn threads_started(_node: sim_io::NodeId) -> u32 {
        0
    }

    /// None runs here.
    pub fn programs_started(_node: sim_io::NodeId) -> Vec<PathBuf> {
        Vec::new()
    }

    /// Here it is none.
    pub fn of(_node: sim_io::NodeId) -> Self {
        Self::default()
    }

    /// Here it is none.
    pub fn of_run() -> Self {
        Self::default()
    }
}

/// Here no program is watched.
pub mod tokio_tasks {
    use std::path::{Path, PathBuf};

    pub use crate::tokio_report::{Report, RunningTests, Test, has_tokio, is_tool};

    /// It sees nothing.
    #[derive(Clone)]
    pub struct TokioWatch(());

    impl TokioWatch {
        /// The arguments have no effect.
        pub fn new(_varies_order: bool, _focus: Option<u64>, _work_of_each: u64) -> Self {
            Self(())
        }

        /// It is empty.
        pub fn report(&self) -> Report {
            Report::default()
        }

        /// Has no effect.
        pub fn skip_time(&self, _is_wanted: bool) {}

        /// Has no effect.
        pub fn tell(&self, _running: RunningTests) {}

        /// Has no effect.
        pub fn spare_lone_threads(&self) {}

        /// Has no effect.
        pub fn spend_only_on_tests(&self) {}

        /// Has no effect.
        pub fn look_for_recurrence(&self) {}

        /// There is none.
        pub fn work(&self) -> u64 {
            0
        }

        /// Has no effect.
        pub fn conclude_examination(&self) {}
    }

    /// No executable is read here.
    pub fn has_tests(_path: &Path) -> bool {
        false
    }

    /// No step is reported here.
    pub fn executable_of(_code: u64) -> Option<(PathBuf, u64)> {
        None
    }
}

/// On Linux with glibc: an image, with the settings that override its own.
#[derive(Clone, Debug)]
pub struct Container(());

impl Container {
    /// On Linux with glibc: takes all settings from an image.
    pub fn new(_image: &crate::Image) -> Self {
        Self(())
    }

    /// On Linux with glibc: replaces the entrypoint.
    #[must_use]
    pub fn entrypoint(self, _words: impl IntoIterator<Item: Into<String>>) -> Self {
        self
    }

    /// On Linux with glibc: replaces the command.
    #[must_use]
    pub fn command(self, _words: impl IntoIterator<Item: Into<String>>) -> Self {
        self
    }

    /// On Linux with glibc: sets an environment variable.
    #[must_use]
    pub fn env(self, _name: impl Into<String>, _value: impl Into<String>) -> Self {
        self
    }

    /// On Linux with glibc: removes an environment variable.
    #[must_use]
    pub fn env_remove(self, _name: &str) -> Self {
        self
    }

    /// On Linux with glibc: sets the working directory.
    #[must_use]
    pub fn current_dir(self, _path: impl Into<String>) -> Self {
        self
    }

    /// On Linux with glibc: sets the user.
    #[must_use]
    pub fn user(self, _user: impl Into<String>) -> Self {
        self
    }

    /// On Linux with glibc: the program and its arguments.
    pub fn words(&self) -> Vec<String> {
        Vec::new()
    }

    /// On Linux with glibc: runs the entrypoint with the command. Here it fails.
    pub fn run(&self) -> Process {
        Process
    }

    /// On Linux with glibc: runs another program of the image. Here it fails.
    pub fn exec(&self, _words: impl IntoIterator<Item: Into<String>>) -> Process {
        Process
    }
}

/// The writing end of a program's standard input, on Linux.
#[derive(Debug)]
pub struct Stdin(());

impl Stdin {
    /// On Linux with glibc: adds to the input.
    pub fn write(&self, _bytes: &[u8]) {}
}

/// Node processes cannot run.
pub struct ProcessError;

impl ProcessError {
    /// On Linux with glibc: the exit status.
    pub fn status(&self) -> Option<u8> {
        None
    }

    /// Its text, in parts.
    pub fn explanation(&self) -> Explanation {
        Explanation::new(self.to_string())
    }
}

impl fmt::Debug for ProcessError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "node processes need {}", env!("NEEDS"))
    }
}

impl fmt::Display for ProcessError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

impl std::error::Error for ProcessError {}

impl Future for Process {
    type Output = Result<(), ProcessError>;

    fn poll(self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<Self::Output> {
        Poll::Ready(Err(ProcessError))
    }
}

/// On Linux with glibc: a debugger's command.
pub fn guest(
    _node: sim_runtime::NodeId,
    _words: &[String],
    _variables: &[(&str, &str)],
    _on_effect: Box<dyn Fn(crate::Effect)>,
) -> Option<Process> {
    None
}

/// On Linux with glibc: drops the settings for [`guest`].
pub fn forget_surroundings() {}
