//! Gives the program's own `tracing` subscriber the events that the run captures.
//!
//! Our subscriber is the default of each thread of a run, and so hides a global one, such as that of `#[traced_test]`. A test that
//! checks its log would then see nothing.
//!
//! Invariant: all spans belong to the program's subscriber. Its registry closes them through the thread's default, so their ids must
//! be its own.

use std::cell::Cell;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;

use tracing_core::span::{Attributes, Current, Id, Record};
use tracing_core::subscriber::NoSubscriber;
use tracing_core::{Dispatch, Event, Interest, LevelFilter, Metadata, Subscriber, dispatcher};

use super::Capture;
use crate::export::is_exporting;
use crate::guest;

static IS_WANTED: AtomicBool = AtomicBool::new(false);
static OF_PROGRAM: OnceLock<Dispatch> = OnceLock::new();
/// The program has created a subscriber since the last look for a global one.
static MAY_HAVE_GLOBAL: AtomicBool = AtomicBool::new(false);

thread_local! {
    static IS_CREATING_OURS: Cell<bool> = const { Cell::new(false) };
}

/// From now on, the runs of this process share their events with the subscriber of the calling thread, or with a later global one.
pub fn share_events() {
    IS_WANTED.store(true, Ordering::Relaxed);
    adopt_default();
}

/// The subscriber for a thread that has none yet.
pub(super) fn dispatch(capture: Capture) -> Dispatch {
    if !IS_WANTED.load(Ordering::Relaxed) {
        return Dispatch::new(capture);
    }
    adopt_default();

    IS_CREATING_OURS.set(true);
    let dispatch = Dispatch::new(Both(capture));
    IS_CREATING_OURS.set(false);
    dispatch
}

fn adopt_default() {
    dispatcher::get_default(|default| {
        if !default.is::<NoSubscriber>() && !default.is::<Both>() {
            OF_PROGRAM.get_or_init(|| default.clone());
        }
    });
}

/// Only a thread without a default of its own can see the global subscriber, so the look takes a new thread.
#[expect(clippy::disallowed_methods, reason = "the thread has no effect on the run")]
fn of_program() -> Option<&'static Dispatch> {
    if OF_PROGRAM.get().is_none() && MAY_HAVE_GLOBAL.swap(false, Ordering::Relaxed) {
        guest::as_host(|| {
            sim_guard::unwatched(|| thread::spawn(adopt_default).join()).expect("it does not panic");
        });
    }
    OF_PROGRAM.get()
}

struct Both(Capture);

impl Both {
    fn is_captured(&self, metadata: &Metadata<'_>) -> bool {
        metadata.is_event() && self.0.enabled(metadata)
    }
}

impl Subscriber for Both {
    /// `tracing` asks the program's subscriber too. If the answers differ, it calls [`Both::enabled`] each time.
    fn register_callsite(&self, metadata: &'static Metadata<'static>) -> Interest {
        if metadata.is_event() { self.0.register_callsite(metadata) } else { Interest::never() }
    }

    /// `tracing` asks all subscribers this whenever one is created.
    fn max_level_hint(&self) -> Option<LevelFilter> {
        MAY_HAVE_GLOBAL.fetch_or(!IS_CREATING_OURS.get(), Ordering::Relaxed);
        None
    }

    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        self.is_captured(metadata) || of_program().is_some_and(|theirs| theirs.enabled(metadata))
    }

    fn event(&self, event: &Event<'_>) {
        if self.is_captured(event.metadata()) {
            self.0.event(event);
        }
        // The simulator's own events come from outside the node, where their subscriber would write to the real machine.
        let is_of_program = is_exporting() || sim_guard::watch::if_watched(|| ()).is_some();
        if is_of_program && let Some(theirs) = of_program().filter(|theirs| theirs.enabled(event.metadata()))
        {
            theirs.event(event);
        }
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        // `Span::new` does not ask whether a span is enabled.
        of_program().map_or(UNSEEN, |theirs| theirs.new_span(span))
    }

    fn record(&self, span: &Id, values: &Record<'_>) {
        owner_of(span).inspect(|theirs| theirs.record(span, values));
    }

    fn record_follows_from(&self, span: &Id, follows: &Id) {
        owner_of(span).inspect(|theirs| theirs.record_follows_from(span, follows));
    }

    fn enter(&self, span: &Id) {
        owner_of(span).inspect(|theirs| theirs.enter(span));
    }

    fn exit(&self, span: &Id) {
        owner_of(span).inspect(|theirs| theirs.exit(span));
    }

    fn current_span(&self) -> Current {
        of_program().map_or_else(Current::none, Dispatch::current_span)
    }

    fn clone_span(&self, span: &Id) -> Id {
        owner_of(span).map_or(UNSEEN, |theirs| theirs.clone_span(span))
    }

    fn try_close(&self, span: Id) -> bool {
        owner_of(&span).is_some_and(|theirs| theirs.try_close(span))
    }
}

/// The id of a span that was made while the program had no subscriber.
const UNSEEN: Id = Id::from_non_zero_u64(std::num::NonZeroU64::MAX);

fn owner_of(span: &Id) -> Option<&'static Dispatch> {
    OF_PROGRAM.get().filter(|_| *span != UNSEEN)
}
