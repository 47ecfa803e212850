//! Reads the stack of a wait: the resource, and the lines that its reader has written or called.

use sim_runtime::frames::{Call, Frames, Owner};
use sim_runtime::waits::POLL_FRAME;

use crate::callers::relative;

/// A report shows so many lines of one wait.
const MOST_PLACES: usize = 5;

/// These only pass a wait on, so their lines explain nothing. Each is the start of the name of a crate.
const PLUMBING: [&str; 13] = [
    "tokio",
    "futures",
    "tracing",
    "event_listener",
    "atomic_waker",
    "concurrent_queue",
    "async_stream",
    "async_task",
    "parking_lot",
    "async_global_executor",
    "lock_api",
    "mio",
    "pin_project",
];
/// The same by their whole names, with which those of programs may begin.
const PLUMBING_OF_SMOL: [&str; 10] = [
    "async_executor",
    "async_io",
    "async_net",
    "async_std",
    "blocking",
    "parking",
    "polling",
    "pollster",
    "rustix",
    "smol",
];
const STD: [&str; 4] = ["core", "std", "alloc", "sim_"];

/// Parts of the paths of code that polls exactly one future.
const WRAPPERS: [&str; 10] = [
    "src/runtime/",
    "src/task/",
    "src/loom/",
    "time/timeout",
    "src/instrument",
    "future/catch_unwind",
    "future/map",
    "future/fuse",
    "future/future/mod",
    "futures_util/src/lib.rs",
];

/// What a task can wait for.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Resource {
    Mutex,
    RwLock,
    Permit,
    Room,
    /// Of a sender that waits until its receiver is gone.
    Closing,
    Barrier,
    /// A future that is written by hand, or of a crate that we do not know.
    Unknown,
    Turn,
    Reply,
    Notification,
    Message,
    Channel,
    Change,
    Initialisation,
    Pipe,
    Socket,
    Job,
    Task,
    AnyTask,
    /// Another wait of the simulation, in its own words.
    Other(&'static str),
    Cancellation,
    Connection,
    Timer,
    /// A `FuturesUnordered` or a `LocalSet`, whose members have waits of their own.
    Set,
}

/// Parts of the paths of files or functions. The first row that matches counts, so a type comes before those of which it is built.
const RESOURCES: [(&str, Resource); 33] = [
    ("scheduler/defer", Resource::Turn),
    ("yield_now", Resource::Turn),
    ("cancellation_token", Resource::Cancellation),
    ("/barrier", Resource::Barrier),
    ("sync/watch", Resource::Change),
    ("sync/broadcast", Resource::Message),
    ("sync/once_cell", Resource::Initialisation),
    ("sync/set_once", Resource::Initialisation),
    ("sync/mpsc", Resource::Message),
    ("/oneshot", Resource::Reply),
    ("async_channel", Resource::Channel),
    ("futures_channel", Resource::Channel),
    ("flume", Resource::Channel),
    ("/rwlock", Resource::RwLock),
    ("/mutex", Resource::Mutex),
    ("/semaphore", Resource::Permit),
    ("sync/batch_semaphore", Resource::Permit),
    ("sync/notify", Resource::Notification),
    ("src/fs/", Resource::Job),
    ("tokio/fs/", Resource::Job),
    ("task/join_set", Resource::AnyTask),
    ("task_tracker", Resource::AnyTask),
    ("task/join", Resource::Task),
    ("harness/can_read_output", Resource::Task),
    ("tcp/listener", Resource::Connection),
    ("unix/listener", Resource::Connection),
    ("runtime/io/", Resource::Socket),
    ("io/util/mem", Resource::Pipe),
    ("time/sleep", Resource::Timer),
    ("runtime/time/", Resource::Timer),
    ("task/local", Resource::Set),
    ("futures_unordered", Resource::Set),
    ("future/shared", Resource::Set),
];

impl Resource {
    /// The object of "waits for".
    pub(super) fn words(self) -> &'static str {
        match self {
            Self::Mutex => "a Mutex",
            Self::RwLock => "a RwLock",
            Self::Permit => "a permit of a Semaphore",
            Self::Room => "room in a channel",
            Self::Closing => "the closing of a channel",
            Self::Barrier => "a Barrier",
            Self::Unknown => "a wake",
            Self::Turn => "its next turn",
            Self::Reply => "a oneshot value",
            Self::Notification => "a notification",
            Self::Message => "a message",
            Self::Channel => "a channel",
            Self::Change => "a watched value",
            Self::Initialisation => "the value of a cell",
            Self::Pipe => "a pipe",
            Self::Socket => "a socket",
            Self::Job => "a file operation",
            Self::Task => "the end of a task",
            Self::AnyTask => "a set of tasks",
            Self::Other(words) => words,
            Self::Cancellation => "a CancellationToken",
            Self::Connection => "a connection to accept",
            Self::Timer => "a timer",
            Self::Set => "a set of futures",
        }
    }

    /// Whether its wake hands something over, which nobody else gets until the woken future is polled or dropped.
    pub(super) fn is_granted(self) -> bool {
        matches!(self, Self::Mutex | Self::RwLock | Self::Permit | Self::Room)
    }

    pub(super) fn is_lock(self) -> bool {
        matches!(self, Self::Mutex | Self::RwLock | Self::Permit | Self::Initialisation)
    }

    /// Whether any task may wake it, also one that holds nothing, and perhaps only to have it look again.
    pub(super) fn is_signal(self) -> bool {
        match self {
            Self::Unknown
            | Self::Notification
            | Self::Cancellation
            | Self::Barrier
            | Self::Socket
            | Self::Set => true,
            Self::Other(words) => words != Self::Room.words(),
            _ => false,
        }
    }

    /// Whether only an idle thread of its runtime notices it.
    pub(super) fn is_of_driver(self) -> bool {
        matches!(self, Self::Timer | Self::Turn | Self::Socket | Self::Connection)
    }

    pub(super) fn is_task(self) -> bool {
        matches!(self, Self::Task | Self::AnyTask)
    }

    /// Whether a task that waits for it may just have no work.
    pub(super) fn is_inbox(self) -> bool {
        matches!(self, Self::Message | Self::Channel | Self::Change)
    }

    /// For the reason that a primitive of the simulation gives.
    fn of_reason(reason: &'static str, in_stack: Self) -> Self {
        match reason {
            // Our lock is built of a notification.
            "a notification" if in_stack == Self::Mutex => Self::Mutex,
            "a channel value" => Self::Message,
            "join" => Self::Task,
            // Our channel grants nothing: it wakes all senders.
            "room in a channel" => Self::Other(reason),
            _ => RESOURCES
                .iter()
                .map(|(_, it)| *it)
                .find(|it| it.words() == reason)
                .unwrap_or(Self::Other(reason)),
        }
    }
}

/// A line, or a function if the executable has no lines.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Place {
    pub(super) text: String,
    pub(super) is_line: bool,
    pub(super) is_of_program: bool,
}

/// Where a future has cloned its waker, or a thread blocks.
#[derive(Clone, Debug, Default)]
pub(super) struct Site {
    pub(super) frames: Frames,
    /// The innermost first.
    pub(super) calls: Vec<Call>,
    /// The innermost first.
    pub(super) places: Vec<Place>,
    /// The rows of [`RESOURCES`] that match below the program's code.
    matches: Vec<(&'static str, Resource)>,
}

impl Site {
    pub(super) fn of(frames: &Frames) -> Self {
        Self::of_calls(frames.calls_above(POLL_FRAME), frames)
    }

    /// Whether a report may show this frame.
    pub(super) fn is_place(call: &Call) -> bool {
        place_of(call).is_some()
    }

    /// `calls` are some of `frames`.
    pub(super) fn of_calls(calls: Vec<Call>, frames: &Frames) -> Self {
        let all = Vec::from_iter(calls.iter().map(place_of));
        let program = all.iter().position(|place| place.as_ref().is_some_and(|place| place.is_of_program));

        // Without lines, a dependency cannot be told from the program. Then only the innermost frames are sure to be neither.
        let called = calls[..program.unwrap_or(calls.len())].iter().map(path_of);
        let paths = Vec::from_iter(called.take_while(|path| !path.contains("runtime/task/core")));
        let matches = RESOURCES.into_iter().filter(|(part, _)| paths.iter().any(|path| path.contains(part)));

        let mut places = Vec::from_iter(all.into_iter().flatten());
        places.dedup();
        Self { matches: matches.collect(), places: shown(places), calls, frames: frames.clone() }
    }

    /// See [`sim_runtime::waits::Wait`] for the arguments.
    pub(super) fn resource(&self, is_nested: bool, reason: Option<&'static str>) -> Resource {
        let mut matches = self.matches.iter().map(|(_, resource)| *resource);
        let in_stack = match matches.find(|resource| !is_nested || *resource != Resource::Set) {
            Some(Resource::Message) if self.has("sync/batch_semaphore") => Resource::Room,
            Some(Resource::Message) if self.has("sync/mpsc") && self.has("sync/notify") => Resource::Closing,
            Some(Resource::Channel) if self.is_sending() => Resource::Other(Resource::Room.words()),
            resource => resource.unwrap_or(Resource::Unknown),
        };
        reason.map_or(in_stack, |reason| Resource::of_reason(reason, in_stack))
    }

    /// For the channel of another crate.
    fn is_sending(&self) -> bool {
        self.library_calls().any(|call| name_of(&call.function).contains("::Send"))
    }

    fn has(&self, part: &str) -> bool {
        self.matches.iter().any(|(row, _)| *row == part)
    }

    /// Whether it waits in a channel whose receivers do not get what was sent before they subscribed.
    pub(super) fn is_subscription(&self) -> bool {
        self.has("sync/watch") || self.has("sync/broadcast")
    }

    /// Whether the future that waits here is within a `timeout`.
    pub(super) fn is_within_timeout(&self) -> bool {
        self.calls.iter().any(|call| path_of(call).contains("time/timeout"))
    }

    /// Whether the wait is that of a `timeout` itself, and not one of the program's code within it.
    pub(super) fn is_of_timeout(&self) -> bool {
        self.library_calls().any(|call| path_of(call).contains("time/timeout"))
    }

    /// For a thread that blocks: whether it waits for a lock.
    pub(super) fn is_lock(&self) -> bool {
        self.blocks_in(&["Mutex", "RwLock", "Once"])
    }

    /// For a thread that blocks: whether it waits for the end of a thread.
    pub(super) fn is_join(&self) -> bool {
        self.blocks_in(&["JoinHandle", "thread::scope"])
    }

    fn blocks_in(&self, parts: &[&str]) -> bool {
        self.blocking_call().is_some_and(|call| parts.iter().any(|part| call.contains(part)))
    }

    /// For a thread that blocks: whether its task has other futures, which that stops.
    pub(super) fn has_other_futures(&self) -> bool {
        const FILES: [&str; 2] = ["maybe_done", "futures_unordered"];
        self.calls.iter().any(|call| FILES.iter().any(|file| path_of(call).contains(file)))
    }

    /// For a thread that blocks: whether it runs another executor.
    pub(super) fn is_block_on(&self) -> bool {
        self.blocking_call().is_some_and(|call| call.ends_with("block_on"))
    }

    /// Those below the innermost line of the program.
    pub(super) fn library_calls(&self) -> impl Iterator<Item = &Call> {
        self.calls.iter().take_while(|call| place_of(call).is_none_or(|it| !it.is_of_program))
    }

    /// Whether an async function that stood here has gone on to `later`. It stands at one `.await` only, so it no longer polls this
    /// future. Below a `join!` or a set, two stacks may be of two calls of one function, and nothing follows from them.
    pub(super) fn is_left_for(&self, later: &Self) -> bool {
        let mut is_in_poll_fn = false;
        let mut is_awaited = false;
        for (one, other) in self.calls.iter().rev().zip(later.calls.iter().rev()) {
            let (Some((owner, file, line)), Some((_, other_file, other_line))) = (&one.source, &other.source)
            else {
                if one.function == other.function && place_of(one).is_none() {
                    is_awaited = false;
                    continue;
                } else {
                    return false;
                }
            };
            let is_await = one.is_await && !is_in_poll_fn;
            if (&one.function, file, line) != (&other.function, other_file, other_line) {
                // Two `.await`s of one line, as in a short `select!`, differ in the futures that they poll.
                let is_same_function = (&one.function, file) == (&other.function, other_file);
                return if is_same_function { is_await } else { is_awaited };
            }

            let has_one_future = is_await
                || matches!(owner, Owner::Std | Owner::Simulator)
                || WRAPPERS.iter().any(|part| path_of(one).contains(part));
            if !has_one_future {
                return false;
            }
            is_awaited = is_await;
            is_in_poll_fn = file.ends_with("poll_fn.rs");
        }
        false
    }

    /// The outermost function of the program or of a library, which is that of its task.
    pub(super) fn function(&self) -> Option<String> {
        let outermost = self.calls.iter().rposition(|call| place_of(call).is_some())?;

        // With line tables alone, a function may have only the last part of its name. The type arguments of its callers have all.
        let of_caller = |caller: &Call| {
            let mut types = caller.function.split(['<', '>', '(', ')', ',', '&', ' ']);
            types.find(|path| path.contains("::{async_")).map(name_of)
        };
        let own = Some(name_of(&self.calls[outermost].function)).filter(|name| name.contains("::"));
        own.or_else(|| self.calls[outermost + 1..].iter().find_map(of_caller))
    }

    /// For a thread that blocks: the function of std or of a library that the program has called.
    pub(super) fn blocking_call(&self) -> Option<String> {
        let first = self.calls.iter().position(|call| place_of(call).is_some_and(|it| it.is_of_program))?;
        Some(name_of(&self.calls[first.checked_sub(1)?].function)).filter(|name| !name.is_empty())
    }
}

/// All lines of the program, and of each run of a library's lines the innermost and the outermost.
fn shown(places: Vec<Place>) -> Vec<Place> {
    let is_of_library = |at: usize| places.get(at).is_some_and(|place| !place.is_of_program);
    let is_inner = |at: usize| at > 0 && (at - 1..=at + 1).all(is_of_library);
    let mut shown =
        Vec::from_iter(places.iter().enumerate().filter(|(at, _)| !is_inner(*at)).map(|(_, it)| it.clone()));

    // The outermost line says which caller it is.
    if shown.len() > MOST_PLACES {
        shown.drain(MOST_PLACES - 1..shown.len() - 1);
    }
    shown
}

/// `None` for a frame of std, of the simulator or of [`PLUMBING`].
fn place_of(call: &Call) -> Option<Place> {
    let begins_with = |names: &[&str], path: &str| names.iter().any(|name| path.starts_with(name));
    match &call.source {
        Some((Owner::Std | Owner::Simulator, ..)) => None,
        Some((Owner::Dependency, ..)) if is_plumbing(&path_of(call)) => None,
        Some((owner, file, line)) => Some(Place {
            text: format!("{}:{line}", relative(file)),
            is_line: true,
            is_of_program: *owner == Owner::Program,
        }),
        None => {
            let name = name_of(&call.function);
            // The path of a slice or of a type parameter names no crate.
            let has_crate = name.contains("::") && name.starts_with(char::is_lowercase);
            let is_shown = has_crate && !begins_with(&STD, &name) && !is_plumbing(&name);
            let is_of_program = !RESOURCES.iter().any(|(part, _)| name.starts_with(part));
            is_shown.then(|| Place { text: format!("`{name}`"), is_line: false, is_of_program })
        }
    }
}

fn is_plumbing(path: &str) -> bool {
    // Of the many crates whose names begin with "tokio", only these are.
    let is_of_tokio = |rest: &str| {
        let name = rest.trim_start_matches('_');
        !name.starts_with(char::is_alphabetic) || name.starts_with("util") || name.starts_with("stream")
    };
    match path.strip_prefix("tokio") {
        Some(rest) => is_of_tokio(rest),
        None => {
            let first = path.split(['/', ':']).next().unwrap_or_default();
            PLUMBING.iter().any(|name| path.starts_with(name)) || PLUMBING_OF_SMOL.contains(&first)
        }
    }
}

/// The file of a frame without the version of its crate, or else its function in the same form.
pub(super) fn path_of(call: &Call) -> String {
    match &call.source {
        Some((Owner::Dependency, file, _)) => {
            let (package, rest) = file.split_once('/').unwrap_or((file, ""));
            let parts = package
                .split('-')
                .take_while(|part| !part.starts_with(|letter: char| letter.is_ascii_digit()));
            format!("{}/{rest}", Vec::from_iter(parts).join("_"))
        }
        Some((_, file, _)) => file.clone(),
        None => name_of(&call.function).replace("::", "/"),
    }
}

/// A function without type arguments and the compiler's parts. `<Type as Trait>::method` becomes `Type::method`.
pub(super) fn name_of(function: &str) -> String {
    let (function, method) = match function.strip_prefix('<').and_then(|rest| rest.rsplit_once(">::")) {
        Some((inner, method)) => (inner.split(" as ").next().unwrap_or(inner), method),
        None => (function, ""),
    };

    let mut depth = 0_u32;
    let mut is_outside = |letter: &char| {
        depth += u32::from(*letter == '<');
        let was_outside = depth == 0;
        depth = depth.saturating_sub((*letter == '>').into());
        was_outside
    };
    let pointers = ["&mut ", "&", "*const ", "*mut "];
    let function = pointers.into_iter().fold(function, str::trim_start_matches);
    let plain = String::from_iter(function.chars().filter(&mut is_outside));
    let parts = plain.split("::").chain(method.split("::"));
    Vec::from_iter(parts.filter(|part| !part.is_empty() && !part.starts_with('{'))).join("::")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn functions_lose_their_type_arguments() {
        for (function, name) in [
            ("bank::transfer::{{closure}}", "bank::transfer"),
            ("tokio::sync::mutex::Mutex<T>::lock::{{closure}}", "tokio::sync::mutex::Mutex::lock"),
            ("<shop::Queue<T> as core::future::future::Future>::poll", "shop::Queue::poll"),
            ("<&core::task::Waker as tokio::WakerRef>::into_waker", "core::task::Waker::into_waker"),
            ("{async_fn#0}", ""),
        ] {
            assert_eq!(name_of(function), name);
        }
    }

    #[test]
    fn without_lines_a_wait_has_its_resource_and_its_functions() {
        let frames = Frames::parse(
            "0: sim_runtime::waits::polls::track
             1: <tokio::sync::batch_semaphore::Acquire as core::future::future::Future>::poll
             2: tokio::sync::mutex::Mutex<T>::lock::{{closure}}
             3: bank::transfer::{{closure}}
             4: tokio::runtime::task::raw::poll
             5: sim_runtime::waits::polls::poll_examined
             6: bank::main",
        );
        let site = Site::of(&frames);
        assert_eq!(site.resource(false, None), Resource::Mutex);
        assert_eq!(Vec::from_iter(site.places.iter().map(|place| &*place.text)), ["`bank::transfer`"]);
    }
}
