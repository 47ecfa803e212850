//! The words for the stacks of threads and tasks. Each line begins with a line break, since it follows the evidence of a failure.

use std::fmt::Write;
use std::time::Duration;

use sim_io::runtime::frames::DROP;
use sim_io::runtime::words::counted;
use sim_process::task::threads::{Delay, Frame, Stand};
use sim_runner::certainty::Rise;

/// Of these, only the function that was called says something about a race or a hang of the program.
const PLUMBING: [&str; 9] = [
    "std",
    "tokio",
    "parking_lot",
    "parking_lot_core",
    "lock_api",
    "futures_core",
    "futures_util",
    "mio",
    "tracing",
];

const MOST_FRAMES: usize = 8;
const MOST_STACKS: usize = 8;

/// The threads that run at the step of a `rise`. `None` if their stacks are not known.
pub(super) fn of_race(rise: Rise, stands: &[Stand]) -> Option<String> {
    let mut threads = Vec::from_iter(threads_of(stands).filter(|thread| thread.is_ready));
    let next = threads.remove(threads.iter().position(|thread| thread.is_next)?);
    // A worker that merely looks for a task is no side of the race, unless there is no other.
    if threads.iter().any(Thread::is_at_work) {
        threads.retain(Thread::is_at_work);
    }
    threads.sort_by_key(|thread| thread.address != next.address);

    let Rise { before, after } = rise;
    let mut text = format!("\n  race: {} goes on{}", next.name, lines(next.frames));
    for other in threads.iter().take(MOST_STACKS) {
        _ = write!(text, "\n    before {} goes on{}", other.name, lines(other.frames));
    }
    _ = write!(
        text,
        "\n    after that step, {} of {} other ways to go on fail too, and before it {} of {}",
        after.failed, after.runs, before.failed, before.runs
    );
    Some(text)
}

/// The thread that was late, for a seed that passes without that. `stands` are those at the start of its `delay`.
pub(super) fn of_delay(delay: Delay, stands: &[Stand]) -> String {
    let (name, place) = match threads_of(stands).find(|thread| thread.number == delay.thread) {
        Some(thread) if thread.is_at_work() => (thread.name, lines(thread.frames)),
        Some(thread) => (thread.name, "\n      at its start, or between two tasks".to_owned()),
        None => (format!("thread {}", delay.thread), "\n      at its start".to_owned()),
    };
    format!(
        "\n  late: {name} was ready, and ran {:?} late{place}\
         \n    the seed passes if no thread is late. On a busy machine any thread can be, so a sleep or a timeout needs a margin of 16 ms",
        Duration::from_nanos(delay.duration_ns)
    )
}

/// The thread that runs from the last step of a run until its process ends.
pub(super) fn of_last_step(stands: &[Stand]) -> String {
    let last = threads_of(stands).find(|thread| thread.is_next);
    let text = |it: Thread<'_>| {
        format!(
            "\n  it happens on {}, whose last atomic operation or system call is{}",
            it.name,
            lines(it.frames)
        )
    };
    last.map(text).unwrap_or_default()
}

/// The operation and the free of a use after free. `verb` says what is known of that free.
pub(super) fn of_use_after_free(stands: &[Stand], verb: &str) -> Option<String> {
    let [user, owner] = &Vec::from_iter(threads_of(stands))[..] else { return None };
    Some(format!(
        "\n  {} makes the operation{}\n  {} has {verb} the memory{}",
        user.name,
        lines(user.frames),
        owner.name,
        lines(owner.frames)
    ))
}

/// The threads and tasks that wait at the end of a run.
pub(super) fn of_waits(stands: &[Stand]) -> String {
    let blocked = threads_of(stands)
        .filter(Thread::is_at_work)
        .map(|it| (format!("{} is blocked", it.name), it.frames));
    listed(blocked.chain(waits_of(stands)))
}

/// The threads that the program has started itself, and that wait at the end of a run.
pub(super) fn of_own_threads(stands: &[Stand]) -> String {
    let is_of_tokio = |thread: &Thread<'_>| {
        thread.frames.iter().any(|frame| frame.function.starts_with("tokio::runtime::blocking::pool::"))
    };
    let own = threads_of(stands).filter(|it| it.number > 1 && it.is_at_work() && !is_of_tokio(it));
    listed(own.map(|it| (format!("{} is blocked", it.name), it.frames)))
}

/// The tasks that have stopped running long before the end of a run that has used up its work.
pub(super) fn of_resting_tasks(stands: &[Stand]) -> String {
    match listed(waits_of(stands)) {
        waits if waits.is_empty() => waits,
        waits => format!(
            "\n  no task has ended a poll in the second half of the run, so the test may hang:{waits}"
        ),
    }
}

fn waits_of(stands: &[Stand]) -> impl Iterator<Item = (String, &[Frame])> {
    stands.iter().filter_map(|stand| match stand {
        Stand::Wait { is_of_main: true, frames } => Some(("the test waits".to_owned(), &**frames)),
        Stand::Wait { frames, .. } => Some(("a task waits".to_owned(), &**frames)),
        Stand::Thread { .. } => None,
    })
}

/// The threads that still run at the end of a run that has used up its work.
pub(super) fn of_busy_threads(stands: &[Stand]) -> String {
    let at_work = threads_of(stands).filter(Thread::is_at_work);
    listed(at_work.map(|thread| (format!("at the end, {} stands", thread.name), thread.frames)))
}

/// Equal ones are told once, and those with a line of the program first.
fn listed<'a>(stacks: impl Iterator<Item = (String, &'a [Frame])>) -> String {
    let mut kinds = Vec::<(bool, String, u64)>::new();
    for (subject, frames) in stacks {
        let text = format!("\n  {subject}{}", lines(frames));
        match kinds.iter_mut().find(|(_, known, _)| *known == text) {
            Some((.., count)) => *count += 1,
            None => kinds.push((!frames.iter().any(|frame| frame.is_of_program), text, 1)),
        }
    }
    kinds.sort_by_key(|(is_of_dependency, ..)| *is_of_dependency);

    let mut text = String::new();
    for (_, kind, count) in kinds.iter().take(MOST_STACKS) {
        text += kind;
        if *count > 1 {
            _ = write!(text, "\n      and {} there", counted(count - 1, "more wait"));
        }
    }
    if kinds.len() > MOST_STACKS {
        _ = write!(text, "\n  and {}", counted((kinds.len() - MOST_STACKS) as u64, "other place"));
    }
    text
}

struct Thread<'a> {
    number: usize,
    name: String,
    is_ready: bool,
    is_next: bool,
    address: u64,
    frames: &'a [Frame],
}

impl Thread<'_> {
    /// Otherwise it is within its runtime, between two polls.
    fn is_at_work(&self) -> bool {
        !self.frames.iter().all(is_plumbing)
    }
}

fn threads_of(stands: &[Stand]) -> impl Iterator<Item = Thread<'_>> {
    stands.iter().filter_map(|stand| {
        let Stand::Thread { number, name, is_ready, is_next, address, frames } = stand else { return None };
        let name = match name {
            _ if *number == 0 => "the simulator".to_owned(),
            _ if *number == 1 => "the test's thread".to_owned(),
            Some(name) => format!("thread {number} (`{name}`)"),
            None => format!("thread {number}"),
        };
        Some(Thread {
            number: *number,
            name,
            is_ready: *is_ready,
            is_next: *is_next,
            address: *address,
            frames,
        })
    })
}

fn is_plumbing(frame: &Frame) -> bool {
    package_of(frame).is_some_and(|name| PLUMBING.contains(&name.as_str()))
}

/// `None` for the program.
fn package_of(frame: &Frame) -> Option<String> {
    let name = match &frame.place {
        _ if frame.is_of_program => None,
        // As in `tokio-1.44.0/src/lib.rs:1`. The function's own name may be that of a generic argument.
        Some(place) => {
            let folder = place.split('/').next()?;
            Some(folder.rsplit_once('-').map_or(folder, |(name, _)| name))
        }
        None => frame.function.trim_start_matches(DROP).trim_start_matches([':', '<']).split("::").next(),
    };
    Some(name?.replace('-', "_"))
}

/// The functions of the program and of the package that it has called. Of any other package, only the one that was called.
fn lines(frames: &[Frame]) -> String {
    let first_own = frames.iter().position(|frame| frame.is_of_program).unwrap_or(frames.len());
    let called = frames[..first_own].iter().rfind(|frame| !is_plumbing(frame)).and_then(package_of);
    // Below these, the runtime has polled the task.
    let end = frames.iter().rposition(|frame| !is_plumbing(frame)).map_or(0, |last| last + 1);

    let mut shown = Vec::<&Frame>::new();
    for (at, frame) in frames[..end].iter().enumerate() {
        let package = package_of(frame);
        let is_entry = match frames.get(at + 1) {
            Some(caller) if is_plumbing(frame) => shown.is_empty() && !is_plumbing(caller),
            Some(caller) => package_of(caller) != package,
            None => true,
        };
        if package.is_none() || package == called || is_entry {
            shown.push(frame);
        }
    }
    if shown.is_empty() {
        shown.extend(frames.iter().filter(|it| !it.function.contains("::loom::")).take(MOST_FRAMES / 2));
    }
    shown.dedup_by(|outer, inner| outer.place.is_some() && outer.place == inner.place);

    // The middle gives way, up to the innermost line of the program.
    let first_own =
        shown.iter().position(|frame| frame.is_of_program).unwrap_or(shown.len() - shown.len().min(1));
    if first_own >= MOST_FRAMES {
        shown.drain(MOST_FRAMES / 2 - 1..first_own - MOST_FRAMES / 2);
    }

    let line = |(depth, frame): (usize, &&Frame)| {
        let place = frame.place.as_ref().map(|place| format!(" at {place}")).unwrap_or_default();
        format!("\n      {} {}{place}", if depth == 0 { "in" } else { "from" }, in_words(frame))
    };
    shown.iter().take(MOST_FRAMES).enumerate().map(line).collect()
}

/// With line tables alone, the body of an async function has no name.
fn in_words(frame: &Frame) -> String {
    match frame.function.as_str() {
        name if name.starts_with("{async_fn") => "an async function".to_owned(),
        name if name.starts_with("{async_") => "an async block".to_owned(),
        name if name.starts_with("{closure") => "a closure".to_owned(),
        name if name.starts_with(DROP) && frame.place.is_some() => "a drop".to_owned(),
        name => match name.strip_prefix(DROP) {
            Some(of_type) => {
                format!("the drop of a `{}`", short_name(of_type.trim_start_matches([':', '<'])))
            }
            None => format!("`{}`", short_name(name)),
        },
    }
}

/// The function with its type or module, as `Sender::drop` for `<flume::Sender<T> as core::ops::Drop>::drop::{{closure}}`.
fn short_name(function: &str) -> String {
    let function = function.split("::{").next().unwrap_or(function);
    let (mut path, mut depth) = (String::new(), 0_usize);
    // The type of an implementation is within the first brackets, and ends before its trait.
    let (of_type, rest) = match function.strip_prefix('<') {
        Some(inner) => (inner.split(" as ").next().unwrap_or(inner), function.rsplit("::").next()),
        None => (function, None),
    };
    for letter in of_type.chars() {
        match letter {
            '<' => depth += 1,
            '>' if depth == 0 => break,
            '>' => depth -= 1,
            _ if depth == 0 => path.push(letter),
            _ => {}
        }
    }

    let mut parts = Vec::from_iter(path.split("::").chain(rest).filter(|part| !part.is_empty()));
    // The attribute puts the body within a function of the same name.
    parts.dedup();
    parts[parts.len().saturating_sub(2)..].join("::")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_function_is_named_with_its_type_or_module() {
        for (function, expected) in [
            ("<flume::Sender<T> as core::ops::drop::Drop>::drop::{{closure}}", "Sender::drop"),
            ("tokio::sync::mpsc::bounded::Sender<T>::send::{{closure}}", "Sender::send"),
            ("<pool::Pool<alloc::vec::Vec<u8>>>::get", "Pool::get"),
            ("counts::add::{closure#0}", "counts::add"),
            ("main", "main"),
        ] {
            assert_eq!(short_name(function), expected);
        }
    }

    #[test]
    fn a_deep_stack_keeps_its_innermost_functions_and_the_call_of_the_program() {
        let frame = |function: &str, file: &str| Frame {
            function: function.to_owned(),
            place: Some(format!("{file}:{}", function.len())),
            is_of_program: file.starts_with("tests"),
        };
        let mut frames =
            vec![frame("fetch_add", "tokio-1.44.0/src/a.rs"), frame("send", "tokio-1.44.0/src/b.rs")];
        frames.extend(["inner", "lock"].map(|name| frame(name, "spin-0.9.0/src/lib.rs")));
        frames.extend((1..=9).map(|len| frame(&"h".repeat(len), "h2-0.4.0/src/lib.rs")));
        frames.extend([frame("body", "tests/it.rs"), frame("poll", "tokio-1.44.0/src/c.rs")]);

        let text = lines(&frames);
        let expected = ["send", "lock", "h", "hhhhhh", "hhhhhhh", "hhhhhhhh", "hhhhhhhhh", "body"];
        assert_eq!(Vec::from_iter(text.split('`').skip(1).step_by(2)), expected);
    }
}
