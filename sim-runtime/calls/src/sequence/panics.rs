//! Notices the panics of the threads that run a sequence. A runtime catches those of its tasks, so only the hook sees them.
//!
//! Invariant: outside sequences, the hook does what the previous one did.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::panic::{self, AssertUnwindSafe, PanicHookInfo, catch_unwind};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, Once, PoisonError};
use std::task::Poll;

use crate::alarm::{Alarm, Rule};
use crate::text::excerpt;

thread_local! {
    static IS_WATCHED: Cell<bool> = const { Cell::new(false) };
    /// The first panic since the last [`take`].
    static FIRST: RefCell<Option<Alarm>> = const { RefCell::new(None) };
}

static WATCHES_ALL: AtomicBool = AtomicBool::new(false);
/// It takes the place of `FIRST` while all threads are watched.
static FIRST_OF_ALL: Mutex<Option<Alarm>> = Mutex::new(None);

static PRINTS_ALL: AtomicBool = AtomicBool::new(false);

/// For a worker, whose output is shown with a story. The unwinding of a panic can hang or abort before that panic becomes an alarm.
pub(crate) fn print_all() {
    PRINTS_ALL.store(true, Ordering::Relaxed);
}

/// Watches all threads for as long as it lives. That is for `multi_thread`, where the process has no other test.
pub(super) struct WatchOfAll(());

impl WatchOfAll {
    pub(super) fn begin() -> Self {
        WATCHES_ALL.store(true, Ordering::Relaxed);
        Self(())
    }
}

impl Drop for WatchOfAll {
    fn drop(&mut self) {
        WATCHES_ALL.store(false, Ordering::Relaxed);
    }
}

/// `None` unless all threads are watched.
fn first_of_all() -> Option<MutexGuard<'static, Option<Alarm>>> {
    if !WATCHES_ALL.load(Ordering::Relaxed) {
        return None;
    }
    Some(FIRST_OF_ALL.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Watches this thread for as long as it lives.
struct Watch {
    was_watched: bool,
}

impl Watch {
    fn begin() -> Self {
        static HOOK: Once = Once::new();
        HOOK.call_once(|| {
            let previous = panic::take_hook();
            panic::set_hook(Box::new(move |info| {
                if IS_WATCHED.get() || WATCHES_ALL.load(Ordering::Relaxed) {
                    note(info)
                } else {
                    previous(info)
                }
            }));
        });
        Self { was_watched: IS_WATCHED.replace(true) }
    }
}

impl Drop for Watch {
    fn drop(&mut self) {
        IS_WATCHED.set(self.was_watched);
    }
}

fn note(info: &PanicHookInfo<'_>) {
    let payload = info.payload();
    let text = payload.downcast_ref::<String>().map(String::as_str);
    let message = text.or(payload.downcast_ref::<&str>().copied()).unwrap_or("a value that is no text");
    let (file, line) = info.location().map_or(("an unknown file", 0), |place| (place.file(), place.line()));
    let place = format!("{}:{line}", short_path(file));
    let evidence = format!("panicked at {place}: {}", excerpt(message, 400));

    // std ends the process after a panic of its own, such as that for a panic within a destructor.
    let ends_process = cfg!(panic = "abort") || file.replace('\\', "/").ends_with("core/src/panicking.rs");
    let keep = |first: &mut Option<Alarm>| {
        if PRINTS_ALL.load(Ordering::Relaxed) {
            eprintln!("{evidence}");
        } else if ends_process {
            first.iter().for_each(|alarm| eprintln!("{}", alarm.evidence));
            eprintln!("{evidence}");
        }
        first.get_or_insert(Alarm::new(Rule::Panic, &place, evidence));
    };
    match first_of_all() {
        Some(mut first) => keep(&mut first),
        None => _ = FIRST.try_with(|first| keep(&mut first.borrow_mut())),
    }
}

/// A file of a dependency, from the folder of its crate on: the rest differs between machines, and would spoil a known failure.
fn short_path(file: &str) -> String {
    let file = file.replace('\\', "/");
    let of_registry = file.split_once("/registry/src/").and_then(|(_, rest)| rest.split_once('/'));
    excerpt(of_registry.map_or(&file, |(_, rest)| rest), 200)
}

pub(super) fn take() -> Option<Alarm> {
    first_of_all().map_or_else(|| FIRST.take(), |mut first| first.take())
}

pub(super) fn ignore(code: impl FnOnce()) {
    let _watch = Watch::begin();
    let _ = catch_unwind(AssertUnwindSafe(code));
    take();
}

/// Turns a panic of `future` into an alarm.
pub async fn catch(mut future: Pin<Box<dyn Future<Output = Result<(), Alarm>> + '_>>) -> Result<(), Alarm> {
    let _watch = Watch::begin();
    take();

    let poll = poll_fn(|cx| match catch_unwind(AssertUnwindSafe(|| future.as_mut().poll(cx))) {
        Ok(poll) => poll.map(Ok),
        Err(payload) => Poll::Ready(Err(payload)),
    });
    match poll.await {
        Ok(result) => result,
        Err(payload) => Err(match payload.downcast::<Alarm>() {
            Ok(raised) => *raised,
            Err(_) => take().unwrap_or_else(|| Alarm::new(Rule::Panic, "", "a panic was resumed".to_owned())),
        }),
    }
}
