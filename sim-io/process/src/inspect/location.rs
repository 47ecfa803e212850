//! Tells the frames of a program's own code and its dependencies from those of its language.

use sim_runtime::query::StackFrame;
use sim_runtime::{Handle, external};
use sim_world::circumstances::PauseInDependency;

use super::{Caller, Location, ProcessView, ThreadView, crash};
use crate::machine::Thread;
use crate::native::code::{Package, is_standard_library};

const SHOWN_FRAMES: usize = 4;

const RUNTIMES: [&str; 7] = ["libnio", "libnet", "node", "libnode", "libuv", "python3", "libpython3"];
const STANDARD_FILES: [&str; 3] = ["/rustc/", "library/", "/usr/include/c++/"];
const STANDARD_FUNCTIONS: [&str; 9] =
    ["std::", "core::", "alloc::", "sync.", "sync/", "java.", "jdk.", "sun.", "sim_"];

/// The folders of Rust's dependencies: those of a registry, of Git and of `cargo vendor`.
const CRATES: [&str; 3] = ["/registry/src/", "/git/checkouts/", "/vendor/"];

pub(crate) fn is_standard_python(path: &str) -> bool {
    path.starts_with("<frozen ") || path.contains("/lib/python3") && !path.contains("-packages/")
}

impl Location {
    /// Of the thread of a node process whose system call is being answered.
    pub fn of_calling_thread() -> Self {
        let thread = crate::machine::Machine::current().current_thread.borrow().upgrade();
        thread.map(|thread| Self::of(&thread, false)).unwrap_or_default()
    }

    /// Of a thread that does not run. With `is_after`, that of the instruction before.
    pub(crate) fn of(thread: &Thread, is_after: bool) -> Self {
        let view = thread.process.threads().into_iter().find(|it| it.id() == thread.id()).map(ThreadView);
        let (Some(reader), Some(view)) = (crash::reader(), view) else { return Self::default() };
        external::without_watchdog(|| (reader.locate)(&ProcessView(thread.process.clone()), &view, is_after))
    }

    pub(crate) fn into_frames(self) -> Vec<StackFrame> {
        let frame =
            |Caller { function, file, line, .. }| (function, (!file.is_empty()).then_some((file, line)));
        self.callers.into_iter().map(frame).collect()
    }

    pub(crate) fn own_callers(&self) -> impl Iterator<Item = &Caller> {
        self.callers.iter().filter(|caller| caller.is_own()).take(SHOWN_FRAMES)
    }

    /// For a thread that pauses here now. `None` unless it is within a dependency of a Rust program.
    pub(crate) fn as_pause_in_dependency(&self) -> Option<PauseInDependency> {
        let mut frames = self.callers.iter().filter(|caller| caller.is_own() && caller.line > 0).peekable();
        if !frames.peek()?.is_of_crate() {
            return None;
        }

        // Beyond `block_on` there is only the line that has started the runtime.
        let mut within_poll = frames.take_while(|caller| !caller.function.contains("block_on"));
        Some(match within_poll.find(|caller| !caller.is_of_crate()) {
            Some(caller) => PauseInDependency::CalledAt(caller.line_with_folder()),
            None => PauseInDependency::BetweenPolls { at_ns: Handle::current().now_ns() },
        })
    }

    pub(crate) fn own_frames(&self) -> Vec<String> {
        self.own_callers().map(|caller| caller.text.clone()).collect()
    }

    /// The same after the function of the language that they call. Without own frames, the innermost ones.
    pub(crate) fn frames(&self) -> Vec<String> {
        let foreign = match self.callers.iter().position(Caller::is_own) {
            Some(own) => &self.callers[own.saturating_sub(1)..own],
            None => &self.callers[..self.callers.len().min(SHOWN_FRAMES)],
        };
        foreign.iter().chain(self.own_callers()).map(|caller| caller.text.clone()).collect()
    }

    /// Whether a timeout here is one of the program. Go and Node wait for all of those in their schedulers.
    pub(crate) fn has_own_timers(&self) -> bool {
        let is_scheduler = |it: &Caller| ["runtime.netpoll", "uv_run"].contains(&it.function.as_str());
        self.callers.iter().any(|caller| caller.is_own() || is_scheduler(caller))
    }

    pub(crate) fn is_go(&self) -> bool {
        self.callers.iter().any(|caller| caller.file.ends_with(".go"))
    }
}

impl Caller {
    fn is_of_crate(&self) -> bool {
        self.file.ends_with(".rs") && CRATES.iter().any(|folder| self.file.contains(folder))
    }

    /// As in `pool/mod.rs:8`, since many files of Rust have the same name.
    fn line_with_folder(&self) -> String {
        let start = self.file.rmatch_indices('/').nth(1).map_or(0, |(slash, _)| slash + 1);
        format!("{}:{}", &self.file[start..], self.line)
    }

    fn is_own(&self) -> bool {
        let Self { function, file, binary, .. } = self;
        let is_of_go =
            (file.ends_with(".go") || file.ends_with(".s")) && Package::of_go(function) == Package::Standard;
        let is_of_python = [file, binary].iter().any(|it| is_standard_python(it));
        let binary = binary.rsplit('/').next().unwrap_or_default();
        let is_of_runtime =
            is_standard_library(binary) || RUNTIMES.iter().any(|it| binary.split('.').next() == Some(it));
        let is_standard = STANDARD_FILES.iter().any(|start| file.starts_with(start))
            || STANDARD_FUNCTIONS.iter().any(|start| function.trim_start_matches('<').starts_with(start))
            || ["_start", "__rust_try"].contains(&function.as_str());
        let is_unknown = file.is_empty() && binary.is_empty();
        !(is_of_go || is_of_python || is_of_runtime || is_standard || is_unknown)
    }
}
