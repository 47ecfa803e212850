//! The program's line in a backtrace.
//!
//! ```text
//!   std, dependencies, sim-io, sim-runtime ──► the program ──► executor
//!   (innermost frame)                          (blamed)        (the rest is ignored)
//! ```
//!
//! A frame belongs to the owner of its file. Without debug information no line is known.

mod names;

use std::borrow::Cow;
use std::env;
use std::fmt;
use std::panic::Location;
use std::path::{Path, PathBuf};

pub use self::names::{DROP, plain_name};
use crate::query::StackFrame;

/// One frame of a backtrace.
#[derive(Clone, PartialEq, Eq, Debug)]
struct Frame {
    function: String,
    /// If there is debug information.
    place: Option<Place>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
struct Place {
    /// Absolute.
    path: String,
    line: u32,
    column: u32,
}

/// Whose code a frame is.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Owner {
    Std,
    Simulator,
    Dependency,
    Program,
}

/// A frame, for readers in other crates.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Call {
    pub function: String,
    /// Its owner, its file without the folders that differ between machines, and its line.
    pub source: Option<(Owner, String, u32)>,
    /// Whether it may be an async function or block.
    pub is_await: bool,
}

const STD: [&str; 3] = ["/rustc/", "/lib/rustlib/src/rust/", "/library/std/src/"];
/// Crates of a registry, of Git and of `cargo vendor`.
const DEPENDENCIES: [&str; 3] = ["/registry/src/", "/git/checkouts/", "/vendor/"];
/// These pass a call on to the system: the crate that calls them says more.
const WRAPPERS: [&str; 2] = ["/getrandom-", "/rand_core-"];
/// The simulator's packages, each with its folder in a checkout.
const SIMULATOR: [(&str, &str); 12] = [
    ("sim-runtime", "sim-runtime"),
    ("sim-guard", "sim-runtime/guard"),
    ("sim-hooks", "sim-runtime/hooks"),
    ("sim-runner", "sim-runtime/runner"),
    ("sim-calls", "sim-runtime/calls"),
    ("sim-world", "sim-io/world"),
    ("sim-io", "sim-io"),
    ("sim-diagnosis", "sim-io/diagnosis"),
    ("sim-tasks", "sim-io/tasks"),
    ("sim-process", "sim-io/process"),
    ("sim-tokio", "sim-io/tokio"),
    ("oracles", "oracles"),
];
/// This module of the included Raft only reports to the simulator, so its caller says more.
const RECORDS_OF_RAFT: &str = "raft-async/src/trace/";
/// The frames below this module started the run.
const EXECUTOR: &str = "sim_runtime::executor::";
/// The stack of a task node ends with this function of glibc instead.
const THREAD_START: &str = "start_thread";

impl Frame {
    /// `None` without debug information.
    fn owner(&self) -> Option<Owner> {
        self.path().map(owner_of)
    }

    /// Whether it is neither of std nor of the simulator.
    fn is_foreign(&self) -> bool {
        let is_in =
            |crates: &[&str]| crates.iter().any(|it| self.function.trim_start_matches('<').starts_with(it));
        match self.owner() {
            Some(owner) => matches!(owner, Owner::Program | Owner::Dependency) && !is_in(&["sim_process::"]),
            None => !is_in(&["core::", "std::", "sim_"]),
        }
    }

    /// The function that contains this closure or async body.
    fn enclosing_function(&self) -> Option<&str> {
        Some(self.function.split_once("::{").filter(|_| self.function.ends_with('}'))?.0)
    }

    /// The same if this frame stands at an `.await`. Symbols name closures and async bodies alike, so its `callers` must tell.
    fn awaiting_function(&self, callers: &[Frame]) -> Option<&str> {
        // With line tables alone, an inlined function has only the last part of its name.
        if self.function.starts_with("{async_") {
            return Some("async");
        }
        let function = self.enclosing_function()?;
        let last_part = function.rsplit("::").next();

        // An async function has returned before its body runs.
        let is_itself =
            |caller: &Frame| caller.function == function || caller.function.split('<').next() == last_part;
        let is_closure = callers.iter().any(is_itself);

        // Macros such as `select!` add closures whose lines are in their own files.
        let outermost = callers.iter().rfind(|caller| caller.enclosing_function() == Some(function));
        let is_of_macro = outermost.is_some_and(|outermost| outermost.path() != self.path());
        (!is_closure && !is_of_macro).then_some(function)
    }

    fn path(&self) -> Option<&str> {
        self.place.as_ref().map(|place| place.path.as_str())
    }

    fn line(&self) -> String {
        self.place
            .as_ref()
            .map(|Place { path, line, .. }| format!("{}:{line}", shorten(path)))
            .unwrap_or_default()
    }
}

/// Whose source `path` is. A line and a column may follow it.
pub fn owner_of(path: &str) -> Owner {
    let is_in = |folders: &[&str]| folders.iter().any(|folder| path.contains(folder));
    // The place of a panic in std can lack its folder.
    let is_of_std =
        ["library/core/src/", "library/alloc/src/", "library/std/src/"].iter().any(|it| path.starts_with(it));
    if is_of_std || is_in(&STD) {
        Owner::Std
    } else if is_simulator_source(path) || path.contains(RECORDS_OF_RAFT) {
        Owner::Simulator
    } else if is_in(&DEPENDENCIES) {
        Owner::Dependency
    } else {
        Owner::Program
    }
}

/// Whether `path` is a source of the simulator in a checkout, in a registry or vendored. The tests beside it are programs.
fn is_simulator_source(path: &str) -> bool {
    let Some((root, _)) = path.rsplit_once("/src/") else { return false };
    let root = Path::new(root.strip_suffix(concat!("-", env!("CARGO_PKG_VERSION"))).unwrap_or(root));
    SIMULATOR.iter().any(|(package, folder)| root.ends_with(package) || root.ends_with(folder))
}

/// Whether the compiler has noted this line in a source of the simulator.
pub fn is_of_simulator(place: &Location<'_>) -> bool {
    is_simulator_source(&place.file().replace('\\', "/"))
}

/// The path of a source file as a compiler on Unix notes it. Such paths enter digests and the kinds of failures.
#[inline]
pub fn with_slashes(path: &str) -> Cow<'_, str> {
    if cfg!(windows) { path.replace('\\', "/").into() } else { path.into() }
}

/// The frames above the executor, innermost first.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Frames(Vec<Frame>);

impl Frames {
    /// Of a backtrace as std prints it.
    pub fn parse(backtrace: &str) -> Self {
        let mut frames: Vec<Frame> = Vec::new();
        for line in backtrace.lines().map(str::trim) {
            if let Some(place) = line.strip_prefix("at ") {
                frames.iter_mut().next_back().into_iter().for_each(|frame| frame.place = Place::parse(place));
                continue;
            }
            let function = match line.split_once(": ") {
                Some((number, function)) if number.parse::<u32>().is_ok() => function,
                _ => line,
            };
            let function = plain_name(function);
            if function.contains(EXECUTOR) || function == THREAD_START {
                break;
            }
            frames.push(Frame { function, place: None });
        }
        Self(frames)
    }

    /// Of a stack that was read in another process.
    pub(crate) fn of_stack(frames: &[StackFrame]) -> Self {
        let frame = |(function, place): &StackFrame| Frame {
            function: function.clone(),
            place: place.clone().map(|(path, line)| Place { path, line, column: 0 }),
        };
        Self(frames.iter().map(frame).collect())
    }

    /// The reverse of [`Frames::of_stack`].
    pub(crate) fn into_stack(self) -> Vec<StackFrame> {
        let frame =
            |Frame { function, place }| (function, place.map(|Place { path, line, .. }| (path, line)));
        self.0.into_iter().map(frame).collect()
    }

    /// The async functions and blocks that the function `caller` polls, with their lines, innermost first. Those of std and of the
    /// simulator are left out.
    pub(crate) fn awaits_above(&self, caller: &str) -> Vec<String> {
        let end = self.0.iter().rposition(|frame| frame.function.contains(caller)).unwrap_or(0);
        let polled = &self.0[..end];
        let text = |(at, frame): (usize, &Frame)| {
            let function = frame.awaiting_function(&polled[at + 1..]).filter(|_| frame.is_foreign())?;
            let line = frame.place.as_ref().map(|_| format!(" ({})", frame.line())).unwrap_or_default();
            Some(format!("`{function}`{line}"))
        };

        let mut awaits: Vec<String> = polled.iter().enumerate().filter_map(text).collect();
        awaits.dedup();
        awaits
    }

    /// The frames that the innermost function `caller` calls, or all if it is not there. The innermost comes first.
    pub fn calls_above(&self, caller: &str) -> Vec<Call> {
        let is_caller = |frame: &Frame| frame.function.rsplit("::").next() == Some(caller);
        let called = &self.0[..self.0.iter().position(is_caller).unwrap_or(self.0.len())];

        let call = |(at, frame): (usize, &Frame)| {
            let source = frame.owner().zip(frame.place.as_ref()).map(|(owner, Place { path, line, .. })| {
                // The C library has lines too.
                (if path.ends_with(".rs") { owner } else { Owner::Std }, shorten(path).to_owned(), *line)
            });
            let is_await = frame.awaiting_function(&called[at + 1..]).is_some();
            Call { function: frame.function.clone(), source, is_await }
        };
        called.iter().enumerate().map(call).collect()
    }

    /// Without the frames that have polled a task of tokio, or the main future of its node.
    pub(crate) fn within_tokio_task(mut self) -> Self {
        let polls_task = |frame: &Frame| {
            frame.function.contains("sim_tokio::")
                || frame.path().is_some_and(|it| it.ends_with("runtime/task/core.rs"))
        };
        let innermost =
            self.0.iter().position(|frame| frame.owner() == Some(Owner::Program)).unwrap_or(self.0.len());
        self.0
            .truncate(innermost + self.0[innermost..].iter().take_while(|frame| !polls_task(frame)).count());
        self
    }

    /// Index of the innermost frame of the program.
    fn program(&self) -> Option<usize> {
        self.0.iter().position(|frame| frame.owner() == Some(Owner::Program))
    }

    /// The innermost line of the program, as `path:line`.
    pub fn program_line(&self) -> Option<String> {
        self.program().map(|at| self.0[at].line())
    }

    /// The innermost line of the program in a `backtrace` that passes through libc, or else that of a dependency.
    pub fn line_of_caller(backtrace: &str) -> Option<String> {
        let frames = Self::parse_without_libc(backtrace);
        frames.program_line().or_else(|| frames.dependency_line())
    }

    /// Lines of libc would be taken for the program's.
    pub fn parse_without_libc(backtrace: &str) -> Self {
        let is_of_c = |line: &str| line.trim_start().starts_with("at ") && !line.contains(".rs:");
        Self::parse(&String::from_iter(backtrace.split_inclusive('\n').filter(|it| !is_of_c(it))))
    }

    /// Whether a function that is neither of std nor of the simulator has no line.
    pub fn lacks_lines(&self) -> bool {
        self.0
            .iter()
            .any(|frame| frame.place.is_none() && frame.function.contains("::") && frame.is_foreign())
    }

    /// The function of that line.
    pub fn program_function(&self) -> Option<&str> {
        self.program().map(|at| self.0[at].function.split("::{{").next().unwrap_or_default())
    }

    /// The innermost line of a dependency that the program called.
    pub fn dependency_line(&self) -> Option<String> {
        let is_wrapper = |frame: &&Frame| {
            let path = frame.place.as_ref().map_or("", |place| &place.path);
            WRAPPERS.iter().any(|wrapper| path.contains(wrapper))
        };
        let called = self.0[..self.program()?].iter().filter(|frame| !is_wrapper(frame));
        called.into_iter().find(|frame| frame.owner() == Some(Owner::Dependency)).map(Frame::line)
    }

    /// Functions of the program with their lines, innermost first.
    pub fn of_program(&self) -> impl Iterator<Item = String> {
        let of_program = self.0.iter().filter(|frame| frame.owner() == Some(Owner::Program));
        of_program.map(|frame| format!("{} ({})", frame.function, frame.line()))
    }

    /// Whether `text` occurs in a function or file, from the innermost frame to the program's.
    pub fn mention(&self, text: &str) -> bool {
        let end = self.program().map_or(self.0.len(), |at| at + 1);
        // A text can name a method with its type's parameters, as in `shop::Cache<K,V>::get`.
        let function = plain_name(text);
        self.0[..end].iter().any(|frame| {
            frame.function.contains(text)
                || frame.function.contains(&function)
                || frame.place.as_ref().is_some_and(|place| place.path.contains(text))
        })
    }
}

impl fmt::Display for Frames {
    /// Without the frames in which the simulator took the backtrace.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_head = |frame: &&Frame| matches!(frame.owner(), Some(Owner::Std | Owner::Simulator));
        let head = self.0.iter().take_while(is_head).collect::<Vec<_>>();
        let taken = head.iter().rposition(|frame| frame.owner() == Some(Owner::Simulator));
        for Frame { function, place } in &self.0[taken.map_or(0, |last| last + 1)..] {
            writeln!(f, "{function}")?;
            if let Some(Place { path, line, column }) = place {
                writeln!(f, "    at {path}:{line}:{column}")?;
            }
        }
        Ok(())
    }
}

impl Place {
    /// Of `path:line:column`.
    fn parse(text: &str) -> Option<Self> {
        let mut parts = text.rsplitn(3, ':');
        let (column, line, path) = (parts.next()?, parts.next()?, parts.next()?);
        let path = path.replace('\\', "/");
        let path = match path.strip_prefix("./") {
            // std shortens paths below the working directory.
            Some(rest) => with_slashes(&env::current_dir().unwrap_or_default().join(rest).to_string_lossy())
                .into_owned(),
            None => path,
        };
        Some(Self { path, line: line.parse().ok()?, column: column.parse().ok()? })
    }
}

/// `path` without the folders that differ between machines.
fn shorten(path: &str) -> &str {
    if let Some((_, crates)) = path.split_once("/registry/src/") {
        return crates.split_once('/').map_or(crates, |(_, path)| path);
    }
    let workspace = workspace();
    let relative = Path::new(path).strip_prefix(&workspace).ok().and_then(Path::to_str);
    relative.filter(|_| workspace != Path::new("")).unwrap_or(path)
}

/// The folder of the workspace that the process works in, to which rustc's own paths are relative.
fn workspace() -> PathBuf {
    let here = env::current_dir().unwrap_or_default();
    here.ancestors().find(|folder| folder.join("Cargo.lock").exists()).map(Path::to_owned).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    const HYPER: &str = "\
   0: std::backtrace_rs::backtrace::libunwind::trace
             at /rustc/59807616/library/std/src/../../backtrace/src/backtrace/libunwind.rs:117:9
   1: <sim_runtime::world::Core as sim_guard::watch::Watcher>::clock_ns
             at /home/me/sim/sim-runtime/src/ambient.rs:190:14
   2: clock_gettime
             at /home/me/sim/sim-runtime/guard/src/interpose/posix.rs:60:20
   3: std::time::SystemTime::now
             at /rustc/59807616/library/std/src/time.rs:600:18
   4: hyper::common::date::CachedDate::check
             at /home/me/.cargo/registry/src/index-19/hyper-1.6.0/src/common/date.rs:65:19
   5: shop::metrics::answer::{{closure}}
             at /home/me/shop/src/metrics.rs:30:9
      shop::server::serve::{{closure}}
             at /home/me/shop/src/server.rs:12:5
   6: sim_runtime::executor::poll_task
             at /home/me/sim/sim-runtime/src/executor.rs:340:9
   7: shop::tests::run
             at /home/me/shop/src/lib.rs:99:9
";

    #[test]
    fn closures_are_no_awaits() {
        let stack = [
            ("sim_process::native::node::run::{{closure}}", "/sim/process/src/native/node.rs"),
            ("tokio::Waiter::register::{{closure}}", "/registry/src/index/tokio-1/waiter.rs"),
            ("tokio::Waiter::register", "/registry/src/index/tokio-1/waiter.rs"),
            ("shop::load::{{closure}}", "/shop/cache.rs"),
            ("shop::get::{{closure}}::{{closure}}", "/registry/src/index/futures-1/select.rs"),
            ("shop::get::{{closure}}", "/shop/cache.rs"),
            ("poll_watched", "/sim/watch.rs"),
            ("shop::main::{{closure}}", "/shop/main.rs"),
        ];
        let frames = stack.map(|(function, path)| (function.to_owned(), Some((path.to_owned(), 7))));

        let awaits = Frames::of_stack(&frames).awaits_above("poll_watched");
        assert_eq!(awaits, ["`shop::load` (/shop/cache.rs:7)", "`shop::get` (/shop/cache.rs:7)"]);
    }

    #[test]
    fn line_tables_alone_show_the_awaits() {
        let stack = [
            ("{async_fn#0}", "/shop/cache.rs"),
            ("tokio::Core<T>::poll::{{closure}}", "/registry/src/index/tokio-1/core.rs"),
            ("poll<shop::get::{async_fn_env#0}>", "/registry/src/index/tokio-1/core.rs"),
            ("poll_watched", "/sim/watch.rs"),
        ];
        let frames = stack.map(|(function, path)| (function.to_owned(), Some((path.to_owned(), 7))));
        assert_eq!(Frames::of_stack(&frames).awaits_above("poll_watched"), ["`async` (/shop/cache.rs:7)"]);
    }

    #[test]
    fn the_innermost_line_of_the_program_is_blamed() {
        let frames = Frames::parse(HYPER);
        assert_eq!(frames.program_line().as_deref(), Some("/home/me/shop/src/metrics.rs:30"));
        assert_eq!(frames.program_function(), Some("shop::metrics::answer"));
        assert_eq!(frames.dependency_line().as_deref(), Some("hyper-1.6.0/src/common/date.rs:65"));
        assert_eq!(frames.of_program().count(), 2);
        assert!(frames.to_string().starts_with("std::time::SystemTime::now\n    at /rustc/"), "{frames}");
        assert_eq!(Frames::parse(&frames.to_string()).program_line(), frames.program_line());
    }

    #[test]
    fn the_simulator_is_no_dependency_wherever_cargo_puts_it() {
        let registry =
            |package| format!("/.cargo/registry/src/index-19/{package}-{}", env!("CARGO_PKG_VERSION"));
        let git = |folder| format!("/.cargo/git/checkouts/sim-1f/0502f30/{folder}");
        for [runtime, guard] in [
            ["sim-runtime", "sim-guard"].map(registry),
            ["sim-runtime", "sim-runtime/guard"].map(git),
            ["sim-runtime", "sim-guard"].map(|package| format!("/shop/vendor/{package}")),
        ] {
            let text = HYPER.replace("/sim/sim-runtime/guard", &guard).replace("/sim/sim-runtime", &runtime);
            let line = Frames::parse(&text).dependency_line();
            assert_eq!(line.as_deref(), Some("hyper-1.6.0/src/common/date.rs:65"), "{guard}");
        }
    }

    #[test]
    fn code_is_mentioned_from_the_call_to_the_program() {
        let frames = Frames::parse(HYPER);
        assert!(
            frames.mention("hyper") && frames.mention("src/metrics.rs") && frames.mention("metrics::answer")
        );
        assert!(frames.mention("CachedDate<T>::check"));
        assert!(!frames.mention("shop::server") && !frames.mention("shop::tests"));
    }

    #[test]
    fn tests_of_this_repository_are_programs() {
        let line = |path: &str| {
            let text =
                format!("0: own_protocol::main\n at /home/me/sim/{path}:5:1\n1: sim_runtime::executor::x");
            Frames::parse(&text).program_line()
        };
        assert_eq!(line("sim-io/world/src/net/udp.rs"), None);
        assert!(line("sim-io/tests/own_protocol.rs").is_some() && line("bin/paxos/src/lib.rs").is_some());
    }

    #[test]
    fn without_debug_information_no_line_is_known() {
        let text =
            HYPER.lines().filter(|line| !line.trim().starts_with("at ")).collect::<Vec<_>>().join("\n");
        let frames = Frames::parse(&text);
        assert!(frames.program_line().is_none() && frames.mention("hyper"));
    }

    #[test]
    fn frames_below_the_executor_started_the_run() {
        let text = "0: sim_runtime::timer::fire\n1: sim_runtime::executor::step\n2: shop::tests::run\n at /a/b.rs:1:1";
        assert_eq!(Frames::parse(text).program_line(), None);
    }
}
