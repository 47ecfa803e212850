//! Tells from a backtrace whether a thread waits for a lock or for room in a channel.
//!
//! Invariant: only the functions of the listed libraries count, and none that has called the program. Any other wait may be for an answer.

use sim_runtime::frames::{Call, Frames, Owner};

/// A module of a library. A build with line tables alone has no paths of functions, and one without them has no files.
struct Module {
    path: &'static str,
    file: &'static str,
}

/// They call no code of the program.
const LOCKS: [Module; 5] = [
    Module { path: "std::sys::sync::mutex::", file: "std/src/sys/sync/mutex/" },
    Module { path: "std::sys::sync::rwlock::", file: "std/src/sys/sync/rwlock/" },
    Module { path: "parking_lot::raw_mutex::", file: "parking_lot/src/raw_mutex.rs" },
    Module { path: "parking_lot::raw_rwlock::", file: "parking_lot/src/raw_rwlock.rs" },
    Module { path: "dashmap::lock::", file: "dashmap/src/lock.rs" },
];

const CHANNELS: [Module; 4] = [
    Module { path: "std::sync::mpmc::", file: "std/src/sync/mpmc/" },
    Module { path: "crossbeam_channel::", file: "crossbeam-channel/src/" },
    Module { path: "flume::", file: "flume/src/" },
    Module { path: "tokio::sync::mpsc::", file: "tokio/src/sync/mpsc/" },
];
const SENDS: [&str; 5] = ["send", "send_sync", "send_timeout", "send_deadline", "blocking_send"];

/// It either waits for another thread's initialiser, or calls one.
const ONCE: Module = Module { path: "std::sys::sync::once::", file: "std/src/sys/sync/once/" };
const WAITS: [&str; 2] = ["syscall", "futex_wait"];

pub(super) fn awaits_release(backtrace: &str) -> bool {
    let calls = Frames::parse(backtrace).calls_above("poll");
    let is_lock = |call: &Call| LOCKS.iter().any(|module| module.has(call));
    let is_send = |call: &Call| CHANNELS.iter().any(|module| module.has(call)) && is_named(call, &SENDS);
    let awaits_once = |pair: &[Call]| is_named(&pair[0], &WAITS) && ONCE.has(&pair[1]);
    calls.iter().any(|call| is_lock(call) || is_send(call)) || calls.windows(2).any(awaits_once)
}

impl Module {
    fn has(&self, call: &Call) -> bool {
        let has_file = |(owner, file, _): &(Owner, String, u32)| {
            *owner != Owner::Program && without_versions(file).contains(self.file)
        };
        path_of(&call.function).starts_with(self.path) || call.source.as_ref().is_some_and(has_file)
    }
}

/// Also a closure within such a function is.
fn is_named(call: &Call, names: &[&str]) -> bool {
    path_of(&call.function).split("::").any(|part| names.contains(&part))
}

/// `a-b-1.2.3/src/c.rs` becomes `a-b/src/c.rs`.
fn without_versions(file: &str) -> String {
    let is_version = |text: &str| text.starts_with(|letter: char| letter.is_ascii_digit());
    let name = |folder| {
        let versioned = str::rsplit_once(folder, '-').filter(|(_, version)| is_version(version));
        versioned.map_or(folder, |(name, _)| name)
    };
    Vec::from_iter(file.split('/').map(name)).join("/")
}

/// Both `a::B<c::D>::e` and `<a::B<c::D>>::e` become `a::B::e`.
fn path_of(function: &str) -> String {
    let mut depth = 0_u32;
    let is_outside_arguments = |letter: &char| {
        match letter {
            '<' => depth += 1,
            '>' => depth = depth.saturating_sub(1),
            _ => return depth == 0,
        }
        false
    };
    function.trim_start_matches('<').replace("->", "").chars().filter(is_outside_arguments).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    const REGISTRY: &str = "/home/me/.cargo/registry/src/index-1949";

    /// The innermost frame comes first. A frame is a function, with or without ` at ` and its file.
    fn is_release(frames: &[&str]) -> bool {
        let lines = |(number, frame): (usize, &&str)| match frame.split_once(" at ") {
            Some((function, file)) => format!("  {number}: {function}\n             at {file}:1:1\n"),
            None => format!("  {number}: {frame}\n"),
        };
        awaits_release(&String::from_iter(frames.iter().enumerate().map(lines)))
    }

    #[test]
    fn locks_and_sends_are_known_by_either_mangling_or_by_their_file() {
        for frame in [
            "std::sys::sync::mutex::futex::Mutex::lock_contended",
            "<std::sys::sync::rwlock::futex::RwLock>::read_contended",
            "parking_lot::raw_mutex::RawMutex::lock_slow",
            "<std::sys::sync::once::futex::Once>::call",
            "std::sync::mpmc::array::Channel<T>::send::{{closure}}",
            "<crossbeam_channel::flavors::zero::Channel<Box<dyn Fn() -> u8>>>::send",
            "<tokio::sync::mpsc::bounded::Sender<app::Line>>::blocking_send",
            "send<alloc::string::String> at /rustc/5980/library/std/src/sync/mpmc/array.rs",
            &format!("send<u8> at {REGISTRY}/crossbeam-channel-0.5.15/src/flavors/array.rs"),
            &format!("lock_slow at {REGISTRY}/parking_lot-0.12.5/src/raw_mutex.rs"),
        ] {
            assert!(is_release(&["syscall", frame, "app::main"]), "{frame}");
        }
    }

    #[test]
    fn similar_names_and_callers_of_the_program_are_not() {
        for frame in [
            "app::Client<T>::send",
            "<app::Client as app::Transport>::blocking_send",
            "app::raw_mutex::lock_contended",
            "<app::Client<flume::Sender<u8>>>::send",
            "<std::sync::mpmc::list::Channel<app::send::Job>>::recv",
            "<flume::Receiver<(fn() -> u8, app::send::Job)>>::recv",
            "std::sys::sync::once::futex::Once::call",
            "send<u8> at /home/me/flume/src/client.rs",
            "recv<u8> at /rustc/5980/library/std/src/sync/mpmc/array.rs",
            &format!("send at {REGISTRY}/reqwest-0.12.4/src/blocking/request.rs"),
            ">>: << at -/-1",
        ] {
            assert!(!is_release(&["syscall", "std::thread::park", frame, "app::main"]), "{frame}");
        }
    }
}
