//! Reads a stack whose poll no executor has reported: where that poll begins, and what it waits for.
//!
//! An executor that is not named here loses no line. Its own waits are shown too, and the lines that have started it.

use sim_runtime::frames::{Call, Frames, Owner};
use sim_runtime::waits::POLL_FRAME;

use super::site::{Resource, Site, name_of, path_of};

/// The crates whose frames only poll tasks, or wait for one to be woken.
const EXECUTORS: [&str; 4] = ["async_executor/", "async_global_executor/", "futures_executor/", "pollster/"];

/// Parts of the paths of files or functions. They come before the usual ones.
const RESOURCES: [(&str, Resource); 6] = [
    ("async_io/Timer", Resource::Timer),
    ("async_io/reactor/Reactor/insert_timer", Resource::Timer),
    ("async_io/reactor", Resource::Socket),
    ("async_task/task/Task/poll", Resource::Task),
    ("async_task/task/FallibleTask/poll", Resource::Task),
    ("futures_util/future/future/remote_handle", Resource::Task),
];

impl Site {
    /// Whether the program `has_lines` must be known from other stacks. If so, a function without a line is of a library.
    pub(super) fn of_any_code(frames: &Frames, has_lines: bool) -> Self {
        let mut calls = frames.calls_above(POLL_FRAME);
        for call in calls.iter_mut().filter(|call| has_lines && call.source.is_none()) {
            call.source = Some((Owner::Std, path_of(call), 0));
        }
        Self::of_calls(calls, frames)
    }

    /// Without the executor and its callers. The wait of an executor itself then has no place.
    pub(super) fn within_poll(&self) -> Self {
        let polled = &self.calls[..self.calls.iter().position(is_of_executor).unwrap_or(self.calls.len())];
        let end = polled.iter().rposition(Self::is_place).map_or(0, |outermost| outermost + 1);

        // An async block passes for a closure while its function is on the stack, as it is around `block_on`.
        let mut calls = polled[..end].to_vec();
        for call in calls.iter_mut().filter(|call| call.function.ends_with('}')) {
            let is_its_function = |outer: &Call| outer.function == name_of(&call.function);
            call.is_await |= self.calls[end..].iter().any(is_its_function);
        }
        Self::of_calls(calls, &self.frames)
    }

    /// Whether a reader cannot tell the two waits apart.
    pub(super) fn is_like(&self, other: &Self) -> bool {
        !self.places.is_empty()
            && self.places == other.places
            && self.resource_of_any_executor() == other.resource_of_any_executor()
    }

    /// Otherwise it is of the future that was passed to `block_on`.
    pub(super) fn is_of_spawned_task(&self) -> bool {
        let outside = self.within_poll().calls.len();
        let executor = &self.calls[outside..];
        let Some(block_on) = executor.iter().position(is_block_on) else { return true };
        executor[..block_on]
            .iter()
            .any(|call| polls_task(call) || path_of(call).contains("futures_unordered"))
    }

    /// For a thread: whether Rust's harness has started it for a test.
    pub(super) fn is_of_harness(&self) -> bool {
        self.calls.iter().any(|call| name_of(&call.function).starts_with("test::run_test"))
    }

    pub(super) fn resource_of_any_executor(&self) -> Resource {
        let names = Vec::from_iter(self.library_calls().map(function_as_path));
        let row = RESOURCES.iter().find(|(part, _)| names.iter().any(|name| name.starts_with(part)));
        row.map_or_else(|| self.resource(false, None), |(_, resource)| *resource)
    }
}

/// Whether the innermost executor is tokio.
pub(super) fn is_run_by_tokio(frames: &Frames) -> bool {
    let calls = frames.calls_above(POLL_FRAME);
    calls.iter().find(|call| is_of_executor(call)).is_some_and(|call| {
        // Our own `block_on` lies between tokio's and the main future of a node.
        let function = function_as_path(call);
        function.starts_with("tokio/")
            || function.starts_with("sim_tokio/")
            || path_of(call).starts_with("tokio/")
    })
}

fn function_as_path(call: &Call) -> String {
    name_of(&call.function).replace("::", "/")
}

fn is_of_executor(call: &Call) -> bool {
    let paths = [path_of(call), function_as_path(call)];
    let is_in_crate = EXECUTORS.iter().any(|name| paths.iter().any(|path| path.starts_with(name)));
    is_in_crate || is_block_on(call) || polls_task(call)
}

fn is_block_on(call: &Call) -> bool {
    name_of(&call.function).rsplit("::").next() == Some("block_on")
}

/// Other functions of async-task belong to the future of a `JoinHandle`.
fn polls_task(call: &Call) -> bool {
    let path = path_of(call);
    let is_run = name_of(&call.function).rsplit("::").next() == Some("run");
    path.starts_with("async_task/") && is_run || path.contains("runtime/task/core")
}
