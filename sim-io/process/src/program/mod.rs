//! [`Process`]: the main future of a node that is a process of its own.
//!
//! Not here: how its threads run (`run`).

mod activity;
mod library_statics;
mod container;
mod guest;
mod mounts;
mod supervision;
mod user;

use std::cell::RefCell;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::pin::Pin;
use std::process::Command;
use std::rc::Rc;
use std::task::{Context, Poll};
use std::time::Duration;
use std::{fmt, io, mem};

pub use activity::Activity;
pub use container::Container;
pub use guest::{forget_surroundings, guest};
use sim_io::simulation::Outcome;
use sim_runtime::external::end_run_undecided;
use sim_runtime::verdict::UNFIT_MACHINE;
use sim_world::fs::InitialDisk;

use self::user::UserSettings;
use crate::abi::Signal;
use crate::child_end::ChildEnd;
use crate::copied_values;
use crate::effect::Effect;
use crate::engine::KeptNamespaces;
use crate::explanation::Explanation;
use crate::input::Input;
use crate::machine::timing::{MAX_PROCESSORS, Switches, TimingOptions};
use crate::machine::{CrashListener, Launch, Machine, Role, facts};
use crate::native::grants::Program;
use crate::native::requirements::{check_machine, note_nested_node};
use crate::native::start::{MAIN_THREAD, Main};
use crate::native::unshared::Unshared;
use crate::objects::pipe::PipeEnd;
use crate::objects::stdio::Stdin;
use crate::output::{LineListener, Sink, Stream};
use crate::program_tree::ProgramTree;
use crate::run::{Running, Supervised, call_trace};
use crate::tap::Tap;
use crate::test_environment::TestEnvironment;
use crate::tokio_tasks::TokioWatch;
use crate::vfs::{self, FileSettings, Source};

/// Runs `main` as the program of a node, in a process of its own.
///
/// Return the result from the closure that is passed to `Simulation::processes` or `Simulation::workloads`.
///
/// # Cancel safety
/// The future is not cancel safe: see [`Process`].
pub fn process<T: Outcome>(main: impl FnOnce() -> T + 'static) -> Process {
    Process {
        state: Unshared(State::New(Some(Box::new(move || main().error())))),
        settings: Unshared::default(),
    }
}

/// Runs an executable as the program of a node. It can be written in any language.
///
/// Program, arguments, environment variables and working directory are taken from `command`. Its other settings are ignored. The
/// program does not inherit the environment variables of the test, so that runs are the same on every machine.
///
/// The program can start others from the node's disk, the system's folders such as `/usr/bin`, the `PATH` of `command`, and the
/// paths given to [`Process::reads`]. If it exits with status 0, the node runs until its last descendant has ended, so a daemon
/// keeps serving. If it fails, its descendants are killed.
///
/// ```no_run
/// # use std::process::Command;
/// # use sim_io::simulation::Simulation;
/// Simulation::new("cache").processes(1, |_| sim_process::exec(Command::new("redis-server").args(["--port", "6379"])));
/// ```
///
/// # Cancel safety
/// The future is not cancel safe: see [`Process`].
pub fn exec(command: &mut Command) -> Process {
    let mut copy = Command::new(command.get_program());
    copy.args(command.get_args()).env_clear();
    copy.envs(command.get_envs().filter_map(|(name, value)| Some((name, value?))));
    if let Some(folder) = command.get_current_dir() {
        copy.current_dir(folder);
    }
    let environment =
        copy.get_envs().filter_map(|(name, value)| Some((name.into(), value?.into()))).collect();
    let default_variables = DefaultVariables::default();
    let defaults = default_variables.clone();
    let mut node = process(move || -> Result<(), CannotStart> {
        for (name, value) in defaults.borrow().iter() {
            if copy.get_envs().all(|(given, _)| given != *name) {
                copy.env(name, value);
            }
        }
        Err(CannotStart(copy.exec().to_string()))
    });
    node.settings.default_variables = default_variables;
    node.settings.environment = environment;
    node.settings.executable = Some(command.get_program().to_string_lossy().into_owned());
    node.settings.files.program = Some(Program::of(command));
    node
}

/// The main future of a node that is a process of its own.
///
/// # Cancel safety
/// Not cancel safe: dropping it kills the process and its descendants. Waiting on `&mut process` is cancel safe.
pub struct Process {
    state: Unshared<State>,
    settings: Unshared<Settings>,
}

/// The variables that an executable gets unless its command sets them. They are known just before its process is forked.
type DefaultVariables = Rc<RefCell<Vec<(&'static str, String)>>>;

#[derive(Default)]
pub(crate) struct Settings {
    default_variables: DefaultVariables,
    environment: Vec<(OsString, OsString)>,
    executable: Option<String>,
    files: FileSettings,
    user: UserSettings,
    role: Role,
    stop_signal: Option<Signal>,
    renews_address: bool,
    kept_namespaces: KeptNamespaces,
    timing: TimingOptions,
    traces_calls: bool,
    output_limit_bytes: Option<u64>,
    line_listener: Option<LineListener>,
    sinks: [Option<Sink>; 2],
    tap: Option<Box<dyn Tap>>,
    crash_listener: Option<CrashListener>,
    end_listener: Option<Box<dyn Fn(ChildEnd)>>,
    program_tree: Option<Rc<ProgramTree>>,
    effect_listener: Option<Box<dyn Fn(Effect)>>,
    crash_is_failure: bool,
    tokio: Option<TokioWatch>,
    host_name: Option<String>,
    input_pipe: Option<PipeEnd>,
    pub(crate) input: Input,
    pub(crate) changes_take_time: bool,
}

impl Process {
    /// Lets the program read and execute the real file at `path`, or all files in a real folder.
    ///
    /// Otherwise, a program sees only the files on the simulated disk of its node. There, `/tmp` and the home folder exist, and the
    /// home folder is the working directory. Real files cannot be written. If their content differs between two machines, runs may
    /// differ, too. They must not change during a run.
    ///
    /// A relative `path` starts at the working directory of the test. The program finds the file under the same relative path, and
    /// under its real absolute path. A file on the simulated disk hides a real one of the same name.
    ///
    /// `path` may be a symbolic link. Links inside the folder are followed, also to files outside it. Real devices, named pipes
    /// and sockets cannot be opened, and the folders of other processes in `/proc` stay hidden.
    ///
    /// ```no_run
    /// # use sim_process::process;
    /// # fn main_of_service() {}
    /// let service = process(main_of_service).reads("/etc/ssl").reads(concat!(env!("CARGO_MANIFEST_DIR"), "/fixtures"));
    /// ```
    ///
    /// Shared libraries, installed programs, time zones and the program's own executable can always be read. Local time is UTC unless the program sets
    /// `TZ`. `/etc/hosts` contains the names of all nodes.
    #[must_use]
    pub fn reads(mut self, path: impl Into<PathBuf>) -> Self {
        self.settings.files.readable.push(path.into());
        self
    }

    /// [`Process::reads`] under another name: the program finds the real file or folder `source` at `path`. Its runs then do not depend
    /// on where `source` is.
    #[must_use]
    pub fn reads_at(mut self, path: impl Into<PathBuf>, source: impl Into<PathBuf>) -> Self {
        self.settings.files.mounted.push((path.into(), source.into()));
        self
    }

    /// Puts a file with `contents` on the node's disk before the program first starts.
    ///
    /// The file is durable, and the program can change or remove it. A restart does not bring it back; a disk that
    /// [was lost](sim_io::fs::DiskConfig::lost_with_power) gets it again. A relative `path` starts at the program's working
    /// directory. Missing folders are created. The mode is 0600, or 0700 if the contents begin with `#!`.
    ///
    /// ```no_run
    /// # fn main_of_service() {}
    /// let service = sim_process::process(main_of_service).initial_file("/etc/service.conf", "port = 80\n");
    /// ```
    #[must_use]
    pub fn initial_file(mut self, path: impl Into<PathBuf>, contents: impl Into<Vec<u8>>) -> Self {
        self.settings.files.initial.push((path.into(), Source::Bytes(contents.into())));
        self
    }

    /// Copies the real file or folder `source` to `path` on the node's disk, under the rules of [`Process::initial_file`].
    ///
    /// Folders and executable files get the mode 0700, and other files 0600. Symbolic links inside a folder are copied as links. A
    /// later initial file replaces an earlier one with the same path. The node fails if `source` cannot be read.
    ///
    /// The bytes of a file stay in the real one, which must not change during a run. Only the pages that the program writes take
    /// memory, and count against [`Process::disk_limit`].
    ///
    /// ```no_run
    /// # fn main_of_service() {}
    /// let service = sim_process::process(main_of_service).initial_copy("/var/lib/service", "fixtures/version-1");
    /// ```
    #[must_use]
    pub fn initial_copy(mut self, path: impl Into<PathBuf>, source: impl Into<PathBuf>) -> Self {
        self.settings.files.initial.push((path.into(), Source::Real(source.into())));
        self
    }

    /// Puts an empty folder with the mode 0700 on the node's disk, under the rules of [`Process::initial_file`]. A folder that exists
    /// keeps its contents.
    #[must_use]
    pub fn initial_folder(mut self, path: impl Into<PathBuf>) -> Self {
        self.settings.files.initial.push((path.into(), Source::Folder));
        self
    }

    /// Sets how many bytes of data the node's disk holds at most, and `/dev/shm` too. The default is 1 GiB.
    ///
    /// The simulator keeps files in memory, at up to three times their size. A write beyond the limit fails with `ENOSPC` and is
    /// reported as a refused call. To test a full disk, set [`capacity_bytes`](sim_io::fs::DiskConfig::capacity_bytes) instead.
    #[must_use]
    pub fn disk_limit(mut self, bytes: u64) -> Self {
        self.settings.files.limit_bytes = Some(bytes);
        self
    }

    /// Sets what the program reads from its standard input, line by line. By default, that is empty.
    ///
    /// Each line is an event with the name `stdin` when the program reads it, as `stdout` is for what it prints.
    ///
    /// ```no_run
    /// # use std::process::Command;
    /// let calculator = sim_process::exec(&mut Command::new("bc")).input(["1 + 1", "2 * 3"]);
    /// ```
    #[must_use]
    pub fn input(
        mut self,
        lines: impl IntoIterator<Item: Into<String>, IntoIter: 'static> + 'static,
    ) -> Self {
        self.settings.input = Input::new(lines.into_iter().map(Into::into));
        self
    }

    /// Makes the program's standard input a pipe, and returns its writing end.
    ///
    /// # Panics
    /// Outside a run.
    pub fn piped_stdin(&mut self) -> Stdin {
        let (stdin, reader) = Stdin::new();
        self.settings.input_pipe = Some(reader);
        stdin
    }

    /// Passes the bytes of the program's standard output to `receive`. They become no events, and are not part of its error.
    #[must_use]
    pub fn on_stdout(mut self, receive: impl Fn(&[u8]) + 'static) -> Self {
        self.settings.sinks[Stream::Stdout as usize] = Some(Rc::new(receive));
        self
    }

    /// The same for its standard error.
    #[must_use]
    pub fn on_stderr(mut self, receive: impl Fn(&[u8]) + 'static) -> Self {
        self.settings.sinks[Stream::Stderr as usize] = Some(Rc::new(receive));
        self
    }

    /// Passes the bytes that any process of the node writes to the file `path` to `receive`, until the node goes down. The program
    /// creates and opens the file as usual, and it stays empty. `path` must not contain symbolic links.
    #[must_use]
    pub fn on_file_write(mut self, path: impl Into<PathBuf>, receive: impl Fn(&[u8]) + 'static) -> Self {
        self.settings.files.sinks.push((path.into(), Rc::new(receive)));
        self
    }

    /// Sets the name that `gethostname` returns on the node, until it goes down. The default is `n1`, `n2`, and so on. To make the name
    /// resolve, give the nodes an [initial](Process::initial_file) `/etc/hosts`.
    ///
    /// # Panics
    /// Unless `name` has 1 to 64 bytes.
    #[must_use]
    #[track_caller]
    pub fn host_name(mut self, name: impl Into<String>) -> Self {
        let name = name.into();
        assert!((1..=64).contains(&name.len()), "invalid host name {name:?}: expected 1 to 64 bytes");
        self.settings.host_name = Some(name);
        self
    }

    /// Gives the node a new IP address at each restart, as a rescheduled container gets one.
    ///
    /// Its names, such as `n1`, then resolve to the new address, and nobody answers at the old one. This finds clients that resolve a
    /// name only once. The program must bind `0.0.0.0` or its name, and its peers must use the name.
    #[must_use]
    pub fn new_address_on_restart(mut self) -> Self {
        self.settings.renews_address = true;
        self
    }

    /// Sets the number of processors that the program sees. The default is 4.
    ///
    /// One thread runs at a time in any case, but runtimes start fewer threads for fewer processors.
    ///
    /// # Panics
    /// Unless `count` is 1 to 64.
    #[must_use]
    #[track_caller]
    pub fn processors(mut self, count: u32) -> Self {
        assert!(
            (1..=MAX_PROCESSORS).contains(&count),
            "invalid number of processors {count}: expected 1 to {MAX_PROCESSORS}"
        );
        self.settings.timing.processors = Some(count);
        self
    }

    /// Sets the timer slack: a shorter sleep lasts this long. The default is Linux's, 50 µs, and grows to 1 ms while a thread of
    /// an executable does nothing but shorter sleeps.
    ///
    /// A larger slack saves the calls of threads that poll. Timers and the timeouts of other calls stay exact.
    ///
    /// # Panics
    /// If `slack` exceeds one second.
    #[must_use]
    #[track_caller]
    pub fn timer_slack(mut self, slack: Duration) -> Self {
        assert!(slack <= Duration::from_secs(1), "invalid timer slack {slack:?}: expected at most 1s");
        self.settings.timing.timer_slack = Some(slack);
        self
    }

    /// Trades interleavings for speed: one processor, and a timer slack of 10 ms. One seed in 16 keeps the defaults.
    ///
    /// [`Process::processors`] and [`Process::timer_slack`] take precedence, in every seed.
    #[must_use]
    pub fn fast(mut self) -> Self {
        self.settings.timing.is_fast = true;
        self
    }

    /// Lets threads also switch between system calls, as at atomic instructions, throughout the run. These are the holds of
    /// [`hold_threads`](crate::hold_threads), but they last at most two microseconds.
    #[must_use]
    pub fn switches_at_atomics(mut self) -> Self {
        self.settings.timing.switches = Switches::Always;
        self
    }

    /// Prints the system calls, signals and exits of the program and its descendants to standard error, as `strace -f` does. The
    /// run does not change. Calls that the simulator does not see, such as `brk`, are missing.
    ///
    /// The environment variable `SIM_STRACE` does the same for `all` nodes, or for a list such as `n1,n3`.
    #[must_use]
    pub fn trace_calls(mut self) -> Self {
        self.settings.traces_calls = true;
        self
    }

    /// Sets how many bytes of printed lines and `tracing` events reach the run from this start of the program. The default is
    /// 256 MiB. Each line or event counts 256 bytes more than its text.
    ///
    /// Checks do not see further output. That is reported as a refused call.
    #[must_use]
    pub fn output_limit(mut self, bytes: u64) -> Self {
        self.settings.output_limit_bytes = Some(bytes);
        self
    }

    /// Has each system call that changes a file take a microsecond, so that a crash can come between two of them.
    ///
    /// By default, a program does everything at once until it waits for something, and crashes come while it waits.
    #[must_use]
    pub fn crashes_between_calls(mut self) -> Self {
        self.settings.changes_take_time = true;
        self
    }
}

#[doc(hidden)]
impl Process {
    /// Starts the node with the disk that a node process has left in another run, under the rules of [`Process::initial_file`].
    #[must_use]
    pub fn initial_disk(mut self, disk: InitialDisk) -> Self {
        self.settings.files.disk = Some(disk);
        self
    }

    /// Lets `tap` listen to the reports of the program and its descendants.
    #[must_use]
    pub fn tap(mut self, tap: impl Tap + 'static) -> Self {
        self.settings.tap = Some(Box::new(tap));
        self
    }

    /// Calls `receive` with the names of the program and the signal whenever a descendant aborts or faults.
    #[must_use]
    pub fn on_child_crash(mut self, receive: impl Fn(&str, &str) + 'static) -> Self {
        self.settings.crash_listener = Some(Box::new(receive));
        self
    }

    /// Calls `receive` with each line that becomes an event. An invariant sees that event only after the step, which may never end.
    #[must_use]
    pub fn on_line(mut self, receive: impl Fn(&str) + 'static) -> Self {
        self.settings.line_listener = Some(Box::new(receive));
        self
    }

    /// Calls `receive` whenever a descendant ends before the program.
    #[must_use]
    pub fn on_child_end(mut self, receive: impl Fn(ChildEnd) + 'static) -> Self {
        self.settings.end_listener = Some(Box::new(receive));
        self
    }

    /// Enters the program and its descendants in `tree`.
    #[must_use]
    pub fn with_program_tree(mut self, tree: Rc<ProgramTree>) -> Self {
        self.settings.program_tree = Some(tree);
        self
    }

    /// The same in some seeds, if the program has a tokio runtime with several threads.
    #[must_use]
    pub fn with_threads_of_tokio(mut self, has_threads: bool) -> Self {
        self.settings.timing.switches = if has_threads { Switches::AsFreedom } else { Switches::None };
        self
    }

    /// Lets `watch` see the tasks of tokio in the executables that the program and its descendants start.
    #[must_use]
    pub fn watched_by(mut self, watch: TokioWatch) -> Self {
        self.settings.tokio = Some(watch);
        self
    }

    /// Gives the program the folders of a test, and the name of its thread.
    #[must_use]
    pub fn as_test(mut self, test: &TestEnvironment) -> Self {
        self.settings.files.add_test(test);
        MAIN_THREAD.get_or_init(|| test.thread_name.clone());
        self
    }
}

enum State {
    New(Option<Main>),
    Running(Box<Supervised>),
}

impl fmt::Debug for Process {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Process").finish_non_exhaustive()
    }
}

/// A node process failed: it returned an error, exited with a status other than 0, or was killed by a signal.
pub struct ProcessError {
    explanation: Box<Explanation>,
    status: Option<u8>,
}

impl ProcessError {
    fn new(text: String) -> Self {
        Self { explanation: Box::new(Explanation::new(text)), status: None }
    }

    /// The exit status, or 128 plus the number of the signal that killed the program. `None` if it did not start, or its main
    /// function returned an error.
    pub fn status(&self) -> Option<u8> {
        self.status
    }

    /// Its text, in parts.
    #[doc(hidden)]
    pub fn explanation(&self) -> Explanation {
        (*self.explanation).clone()
    }
}

/// The error of a program is reported with `Debug`.
struct CannotStart(String);

impl fmt::Debug for CannotStart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for ProcessError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.explanation, f)
    }
}

impl fmt::Display for ProcessError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.explanation, f)
    }
}

impl std::error::Error for ProcessError {}

impl Future for Process {
    type Output = Result<(), ProcessError>;

    fn poll(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Self::Output> {
        let running = match &mut *self.state {
            State::Running(running) => running,
            State::New(main) => {
                crate::task::refuse_in_task("starts a node process");
                // An error of the future would be taken for a failure of the program.
                if let Err(obstacle) = check_machine() {
                    end_run_undecided(UNFIT_MACHINE, note_nested_node().unwrap_or(obstacle));
                    return Poll::Pending;
                }
                let main = main.take().expect("a future is not polled after its end");
                let settings = mem::take(&mut *self.settings);
                *self.state = State::Running(Box::new(Supervised::new(start(main, settings)?)));
                return self.poll(cx);
            }
        };
        running
            .poll(cx)
            .map_err(|error| ProcessError { explanation: Box::new(error), status: running.status })
    }
}

fn start(main: Main, settings: Settings) -> Result<Running, ProcessError> {
    if settings.renews_address {
        Machine::current().renew_address();
    }
    if settings.host_name.is_some() {
        Machine::current().host_name.replace(settings.host_name.clone());
    }
    let traces_calls =
        call_trace::is_wanted(settings.traces_calls).map_err(|error| ProcessError::new(error.to_string()))?;
    let machine = Machine::current();
    let mut launch = Launch {
        role: if machine.container.command().is_some() { Role::Ordinary } else { settings.role },
        executable: settings.executable,
        stop_signal: settings.stop_signal,
        changes_take_time: settings.changes_take_time,
        timing: settings.timing.draw(),
        traces_calls,
        tap: settings.tap,
        crash_listener: settings.crash_listener,
        end_listener: settings.end_listener,
        program_tree: settings.program_tree,
        effect_listener: settings.effect_listener,
        crash_is_failure: settings.crash_is_failure,
        tokio: settings.tokio,
        ..Launch::default()
    };
    launch.output.borrow_mut().limit_bytes = settings.output_limit_bytes;
    launch.output.borrow_mut().sinks = settings.sinks;
    launch.output.borrow_mut().line_listener = settings.line_listener;
    if launch.role != Role::Ordinary {
        machine.files.unmount_all();
        if settings.files.image.is_some() {
            let mounted: Vec<_> = settings.files.initial.iter().map(|(path, _)| path.as_path()).collect();
            machine.renew_namespaces(settings.kept_namespaces, &mounted);
        }
    }
    vfs::prepare(&machine, &settings.files)
        .and_then(|home| {
            let (credentials, home_of_user) = settings.user.resolve(&machine).map_err(io::Error::other)?;
            launch.credentials = Rc::new(credentials);
            let host = settings.files.image.as_ref().map(|_| ("HOSTNAME", facts::host_name()));
            settings
                .default_variables
                .replace(home_of_user.map(|home| ("HOME", home)).into_iter().chain(host).collect());
            let start = |main| Running::start(main, launch, settings.input, settings.input_pipe);
            let start_function =
                |main, start| copied_values::start(main, |main| library_statics::start(main, start));
            if settings.files.program.is_some() { start(main) } else { start_function(main, start) }
                .inspect(|running| drop(running.first.folder.replace(home)))
        })
        .inspect(|_| {
            guest::note_start(settings.files, settings.user, settings.environment, settings.host_name)
        })
        .map_err(|error| ProcessError::new(format!("cannot start a node process: {error}")))
}
