//! Tells from the stack of an access whether tokio only keeps its books.
//!
//! The versions of `watch` and `Notify` are not here, since futures hold copies of them. Nor are the positions of `broadcast`, whose
//! distance a receiver can see. The length of an `mpsc` is also in its semaphore.

use crate::inspect::{Caller, Location};

/// What a word is to tokio.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Role {
    /// The program would do the same with any other start of this count.
    Counter,
    /// The generator from which `select!` draws.
    Draws,
}

/// These act for their callers.
const WRAPPERS: [&str; 5] = ["core::", "std::", "alloc::", "tokio::loom::", "tokio::util::metric_atomics::"];

/// None of these touches a value of the program.
const ROLES: [(&str, Role); 9] = [
    ("tokio::runtime::scheduler::current_thread::Core::tick", Role::Counter),
    ("tokio::runtime::metrics::", Role::Counter),
    ("tokio::runtime::task::id::Id::next", Role::Counter),
    ("tokio::runtime::io::driver::Driver::turn", Role::Counter),
    ("tokio::util::sharded_list::", Role::Counter),
    ("tokio::sync::mpsc::list::", Role::Counter),
    ("tokio::sync::mpsc::block::", Role::Counter),
    ("tokio::runtime::context::thread_rng_n", Role::Draws),
    ("tokio::util::rand::", Role::Draws),
];
/// But these, in the module of blocks, move the messages.
const OF_MESSAGES: [&str; 2] = ["::read", "::write"];

/// These return the time to their callers.
const CLOCKS: [&str; 3] =
    ["tokio::time::clock::", "tokio::time::instant::", "tokio::runtime::time::source::"];
/// Without a timer, their readings have no effect on a task.
const READERS: [&str; 3] =
    ["tokio::runtime::time::Driver::", "tokio::runtime::time::Handle::", "tokio::runtime::metrics::"];

/// The role of the word that the instruction at `location` has accessed. `None` if it may be the program's.
pub(super) fn role(location: &Location) -> Option<Role> {
    let function = accessor(&location.callers, &[])?;
    let (_, role) = ROLES.iter().find(|(start, _)| function.starts_with(start))?;
    if OF_MESSAGES.iter().any(|part| function.contains(part)) { None } else { Some(*role) }
}

/// Whether the runtime reads a clock at `location` for itself.
pub(super) fn is_reading_of_runtime(location: &Location) -> bool {
    let of_libc = location.callers.iter().take_while(|caller| !caller.file.ends_with(".rs")).count();
    let Some(function) = accessor(&location.callers[of_libc..], &CLOCKS) else { return false };

    // `Handle` has its methods in the module of the driver, and not in its own.
    let is_of_handle = function.contains("tokio::runtime::time::handle::Handle");
    is_of_handle || READERS.iter().any(|start| function.starts_with(start))
}

/// The innermost function that is no wrapper. `None` if it has no line, since other code may then be inlined in it unseen.
fn accessor<'a>(callers: &'a [Caller], further_wrappers: &[&str]) -> Option<&'a str> {
    let name = |caller: &'a Caller| caller.function.trim_start_matches('<');
    let is_wrapper =
        |caller: &'a Caller| WRAPPERS.iter().chain(further_wrappers).any(|it| name(caller).starts_with(it));

    let mut with_lines = callers.iter().take_while(|caller| !caller.file.is_empty());
    with_lines.find(|caller| !is_wrapper(caller)).map(name)
}
