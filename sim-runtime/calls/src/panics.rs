//! Notices the panics of the threads that run a sequence. A runtime catches those of its tasks, so only the hook sees them.
//!
//! Invariant: outside sequences, the hook calls the previous one.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::future::poll_fn;
use std::panic::{self, AssertUnwindSafe, PanicHookInfo, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, Once, PoisonError};
use std::task::Poll;

use crate::alarm::{Alarm, Rule};
use crate::text::excerpt;

/// The result of a call that has panicked without the hook.
pub(crate) const ON_PURPOSE: &str = "panics on purpose";

const MOST_OF_OTHER_THREADS: usize = 64;

thread_local! {
    static IS_WATCHED: Cell<bool> = const { Cell::new(false) };
    /// The first panic since the last [`take`].
    static FIRST: RefCell<Option<Alarm>> = const { RefCell::new(None) };
}

static WATCHES_ALL: AtomicBool = AtomicBool::new(false);
/// It takes the place of `FIRST` while all threads are watched.
static FIRST_OF_ALL: Mutex<Option<Alarm>> = Mutex::new(None);

/// The latest panics of the threads that are not watched, with their messages. A call can pass one on, as from `spawn_blocking`.
static OF_OTHER_THREADS: Mutex<VecDeque<(String, Alarm)>> = Mutex::new(VecDeque::new());

static PRINTS_ALL: AtomicBool = AtomicBool::new(false);

/// For a worker, whose output is shown with a story. The unwinding of a panic can hang or abort before that panic becomes an alarm.
pub(crate) fn print_all() {
    PRINTS_ALL.store(true, Ordering::Relaxed);
}

/// Watches all threads for as long as it lives. That is for `multi_thread`, where the process has no other test.
pub(crate) struct WatchOfAll(());

impl WatchOfAll {
    pub(crate) fn begin() -> Self {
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
                    note_of_other_thread(info);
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

fn message_of(payload: &(dyn Any + Send)) -> String {
    let text = payload.downcast_ref::<String>().map(String::as_str);
    excerpt(text.or(payload.downcast_ref::<&str>().copied()).unwrap_or("a value that is no text"), 400)
}

fn alarm_of(info: &PanicHookInfo<'_>) -> Alarm {
    let (file, line) = info.location().map_or(("an unknown file", 0), |place| (place.file(), place.line()));
    let place = format!("{}:{line}", short_path(file));
    Alarm::new(Rule::Panic, &place, format!("panicked at {place}: {}", message_of(info.payload())))
}

fn note_of_other_thread(info: &PanicHookInfo<'_>) {
    let mut latest = OF_OTHER_THREADS.lock().unwrap_or_else(PoisonError::into_inner);
    latest.truncate(MOST_OF_OTHER_THREADS - 1);
    latest.push_front((message_of(info.payload()), alarm_of(info)));
}

/// The panic of another thread from which `payload` comes.
fn passed_on(payload: &(dyn Any + Send)) -> Option<Alarm> {
    let message = message_of(payload);
    let mut latest = OF_OTHER_THREADS.lock().unwrap_or_else(PoisonError::into_inner);
    let index = latest.iter().position(|entry| entry.0 == message)?;
    latest.remove(index).map(|entry| entry.1)
}

fn note(info: &PanicHookInfo<'_>) {
    let alarm = alarm_of(info);
    let evidence = &alarm.evidence;
    let file = info.location().map_or("", |place| place.file());

    // std ends the process after a panic of its own, such as that for a panic within a destructor.
    let ends_process = cfg!(panic = "abort") || file.replace('\\', "/").ends_with("core/src/panicking.rs");
    let keep = |first: &mut Option<Alarm>| {
        if PRINTS_ALL.load(Ordering::Relaxed) {
            eprintln!("{evidence}");
        } else if ends_process {
            first.iter().for_each(|alarm| eprintln!("{}", alarm.evidence));
            eprintln!("{evidence}");
        }
        first.get_or_insert_with(|| alarm.clone());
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

pub(crate) fn take() -> Option<Alarm> {
    first_of_all().map_or_else(|| FIRST.take(), |mut first| first.take())
}

pub(crate) fn ignore(code: impl FnOnce()) {
    let _watch = Watch::begin();
    let _ = catch_unwind(AssertUnwindSafe(code));
    take();
}

/// The result of `call`. If that unwinds although no hook has seen a panic, it has called `resume_unwind` on purpose, and so ends.
pub(crate) async fn result_of(mut call: Pin<&mut (dyn Future<Output = String> + '_)>) -> String {
    poll_fn(|cx| {
        catch_unwind(AssertUnwindSafe(|| call.as_mut().poll(cx))).unwrap_or_else(|payload| {
            let is_noted =
                first_of_all().map_or_else(|| FIRST.with_borrow(Option::is_some), |first| first.is_some());
            if is_noted || payload.is::<Alarm>() {
                resume_unwind(payload);
            }
            if let Some(alarm) = passed_on(&*payload) {
                alarm.raise();
            }
            Poll::Ready(ON_PURPOSE.to_owned())
        })
    })
    .await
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
