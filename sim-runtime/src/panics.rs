//! Panics of simulated code: findings, with the place where they happened.

use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind};
use std::path::Path;
use std::sync::Once;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::context;
use crate::details::{Details, Panic, Passage};
use crate::export::{Exported, export};
use crate::external::{THREAD_OF_NODE, needs_process};
use crate::frames::with_slashes;
use crate::guest;
use crate::handle::Handle;
use crate::node::{NodeId, Owner};
use crate::process_exit::{self, CurrentCode};
use crate::rng::hash_bytes;
use crate::trace::TaskPanicked;
use crate::unwinding::thread_of_guest;
use crate::verdict::{Category, PANIC};
use crate::wait_reasons::MAIN;
use crate::waits::passive;
use crate::words::{counted, panic_message, without_numbers};
use crate::world::Core;

/// Stands before the place of a panic, as in the output of any Rust program.
const PANICKED_AT: &str = "panicked at ";

/// A part of tokio's message when its timers, sockets or tasks are used in a task of ours.
const NO_TOKIO_RUNTIME: &str = "must be called from the context of a Tokio";
const USE_ON_TOKIO: &str = "tokio code runs in a node of its own: return a `Simulation`, and wrap the future in `on_tokio` or `on_tokio_task`";

/// Of the panics that a program has survived, the run remembers so many of the latest.
const SURVIVED_PANICS: usize = 4;

thread_local! {
    /// The last two panics in a run, the latest last: two, because a second one during the first ends the process.
    static CAPTURED: RefCell<Vec<Panic>> = const { RefCell::new(Vec::new()) };
}

/// Panics of simulated code are findings, not noise on the terminal: the hook notes the place and is silent
/// while a simulated world runs on the thread; elsewhere the previous hook speaks.
pub(crate) fn capture_panics() {
    static HOOK: Once = Once::new();
    if std::thread::panicking() {
        // std refuses another hook now.
        return;
    }
    HOOK.call_once(|| {
        let before = std::panic::take_hook();
        std::panic::set_hook(Box::new(move |info| match context::try_current() {
            Some(world) if world.is_real() => {
                before(info);
                if !ends_process(info) {
                    note(&world, info);
                }
            }
            Some(world) => note(&world, info),
            None => {
                before(info);
                export(|| {
                    let (place, message) = (place_of(info), panic_message(info.payload()).to_owned());
                    Exported::Panic { place, message, notes: Vec::new() }
                });
            }
        }));
    });
}

fn note(world: &Handle, info: &PanicHookInfo<'_>) {
    let message = panic_message(info.payload());
    let place = place_of(info);
    if world.core.passive.is_some() {
        passive::note_panic(Some(&place), None, None);
    }
    if let Some(hooks) = guest::hooks() {
        return note_in_guest(world, hooks, &place, message);
    }

    // The slot is gone when the thread ends.
    let _ = CAPTURED.try_with(|captured| {
        let mut captured = captured.borrow_mut();
        if ends_process(info) {
            let line = |panic: &Panic| format!("  {PANICKED_AT}{}: {}\n", panic.place, panic.message);
            let details: String = captured.iter().map(line).collect();
            process_exit::explain(&world.core, format_args!("{message}"), &details);
            return;
        }
        if captured.len() == 2 {
            captured.remove(0);
        }
        captured.push(Panic { place, message: message.to_owned(), earlier_place: None });
    });
}

/// As in a node process, no task of ours catches this panic.
fn note_in_guest(world: &Handle, hooks: &guest::GuestHooks, place: &str, message: &str) {
    /// A guest that was killed gets errors, at which it may panic with a lock that outlives it.
    static MAY_HAVE_POISONED: AtomicBool = AtomicBool::new(false);

    if (hooks.is_over)() {
        MAY_HAVE_POISONED.store(true, Ordering::Relaxed);
    } else if message.contains("PoisonError")
        && MAY_HAVE_POISONED.load(Ordering::Relaxed)
        && !world.has_failures()
    {
        needs_process(&format!("takes a lock that a killed node may have poisoned, at {place}"));
    } else {
        world.import_panic(place, message, Vec::new());
        world.note_thread_of_panic(thread_of_guest(), message);
    }
}

/// In a guest, removes the id from each `JoinError` of tokio. Those ids count the tasks of all runs, so a failure would not repeat.
pub(crate) fn without_task_ids(message: &str) -> String {
    const AROUND_ID: [(&str, &str); 4] = [
        ("JoinError::Panic(Id(", ")"),
        ("JoinError::Cancelled(Id(", ")"),
        ("task ", " panicked"),
        ("task ", " was cancelled"),
    ];
    let mut text = message.to_owned();
    if guest::hooks().is_none() {
        return text;
    }

    for (before, after) in AROUND_ID {
        let mut parts = text.split(before);
        let mut changed = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let rest = part.trim_start_matches(|letter: char| letter.is_ascii_digit());
            let has_id = rest.len() < part.len() && rest.starts_with(after);
            changed.extend(if has_id { [before, "..", rest] } else { [before, "", part] });
        }
        text = changed;
    }
    text
}

fn place_of(info: &PanicHookInfo<'_>) -> String {
    info.location()
        .map_or_else(|| "an unknown place".to_owned(), |place| with_slashes(&place.to_string()).into_owned())
}

/// Whether the process ends with this panic. std does not say so, but it raises these panics in core itself.
fn ends_process(info: &PanicHookInfo<'_>) -> bool {
    info.location().is_some_and(|place| Path::new(place.file()).ends_with("core/src/panicking.rs"))
}

/// Calls `drop`, which drops something of a program. A panic in it is a failure of the run; `when` describes the drop.
#[inline]
pub(crate) fn catch_in_drop(when: &str, drop: impl FnOnce()) {
    if let Err(payload) = catch_unwind(AssertUnwindSafe(drop)) {
        let world = context::current();
        world.note_panic(&format!("{when}: {}", panic_message(&*payload)));
        world.note_panic_of_drop();
    }
}

/// The code that runs now, as in ``n1 (in task `log writer`, after 2 restarts)``.
///
/// It begins with the node, whose name an explanation puts there. The main task and the first start go without saying.
fn subject_of_panic(core: &Core) -> String {
    let current = core.current.get();
    let executor = core.executor.try_borrow().ok();
    let task = current.task.zip(executor.as_ref()).and_then(|(id, executor)| executor.tasks.get(id as usize));
    let Owner { node, incarnation } = task.map_or(current.owner, |task| task.info.owner);

    let task_in_words = task.and_then(|task| match (task.name, task.key) {
        (MAIN, 0) => None,
        (THREAD_OF_NODE, _) => Some(THREAD_OF_NODE.to_owned()),
        ("", _) => Some(format!("the task spawned at {}", task.place)),
        (name, 0) => Some(format!("task `{name}`")),
        (name, key) => Some(format!("task `{name}({key})`")),
    });
    if node == NodeId::HOST {
        let other = if task.is_some() { "the main task" } else { "code outside any task" };
        return task_in_words.unwrap_or_else(|| other.to_owned());
    }

    let mut remarks = Vec::from_iter(task_in_words.map(|task| format!("in {task}")));
    if incarnation > 1 {
        remarks.push(format!("after {}", counted(u64::from(incarnation - 1), "restart")));
    }
    if remarks.is_empty() { node.to_string() } else { format!("{node} ({})", remarks.join(", ")) }
}

fn followed_by<'a>(text: &str, passages: impl IntoIterator<Item = &'a Passage>) -> String {
    passages.into_iter().fold(text.to_owned(), |text, passage| format!("{text}{passage}"))
}

/// A panic that has become a failure of the run.
pub(crate) struct ReportedPanic {
    /// Its message, with its task and its place.
    pub(crate) text: String,
    /// The `record` of that failure. Each panic adds a record, so no two have the same.
    record: u64,
}

impl Handle {
    /// A panic was caught: the run's verdict.
    #[cold]
    pub(crate) fn note_panic(&self, message: &str) -> ReportedPanic {
        let captured = CAPTURED.with(|captured| std::mem::take(&mut *captured.borrow_mut())).pop();
        let place = captured.map_or_else(|| "an unknown place".to_owned(), |panic| panic.place);
        let help = message.contains(NO_TOKIO_RUNTIME).then(|| Passage::Help(USE_ON_TOKIO.to_owned()));
        self.report_panic(&place, message, Vec::from_iter(help), None)
    }

    /// A panic in another process. A program that survives panics decides for itself.
    pub(crate) fn import_panic(&self, place: &str, message: &str, notes: Vec<String>) {
        let message = without_task_ids(message);
        let notes = Vec::from_iter(notes.into_iter().map(Passage::Note));
        if self.core.options.panic_ends_run {
            self.report_panic(place, &message, notes, None);
            return;
        }

        let mut survived = self.core.survived_panics.borrow_mut();
        if survived.len() == SURVIVED_PANICS {
            survived.remove(0);
        }
        let message = followed_by(&message, &notes);
        survived.push(Panic { place: place.to_owned(), message, earlier_place: None });
    }

    /// Their places and messages.
    pub(crate) fn survived_panics(&self) -> Vec<(String, String)> {
        self.core.survived_panics.borrow().iter().map(|it| (it.place.clone(), it.message.clone())).collect()
    }

    /// The program has not survived the panic with this message.
    pub(crate) fn end_with_imported_panic(&self, message: &str) {
        if self.core.ended.get() && self.has_failures() {
            return;
        }

        let message = without_task_ids(message);
        let mut survived = self.core.survived_panics.take();
        let fatal = survived.iter().rposition(|panic| panic.message == message).map(|at| survived.remove(at));
        let place = fatal.as_ref().map_or("an unknown place", |panic| &panic.place);

        // A main future often fails only because a task has.
        self.report_panic(place, &message, Vec::new(), survived.last());
        self.core.end();
    }

    /// `sequel` has our notes and help for it. `earlier` is the last panic that the program has survived.
    fn report_panic(
        &self,
        place: &str,
        message: &str,
        sequel: Vec<Passage>,
        earlier: Option<&Panic>,
    ) -> ReportedPanic {
        let core = &self.core;
        // Digests have this form of the sentence with its help, so its words cannot change.
        let recorded_opening = format!("{}: {PANICKED_AT}", CurrentCode(core));
        let recorded = format!("{recorded_opening}{place}: {message}");
        let with_help = followed_by(&recorded, sequel.iter().filter(|it| matches!(it, Passage::Help(_))));
        let without_notes = core.embedded.borrow().before_first_note(&with_help);
        self.emit(TaskPanicked { digest: hash_bytes(0, without_notes.as_bytes()) });

        // Kinds and users' patterns have the message with its sequel.
        let whole_message = followed_by(message, &sequel);
        let shape = format!("{place}: {}", without_numbers(&whole_message));
        let note = earlier.map(|it| format!("the panic before it was at {}: {}", it.place, it.message));
        let mut details = Details::new(recorded).notes(note);
        details.sequel = sequel;
        // The program may put this text into an event or a further panic, and so into the digest.
        let reported = ReportedPanic { text: details.to_string(), record: core.trace.borrow().len() };

        let opening = format!("{} {PANICKED_AT}", subject_of_panic(core));
        details.sentence = format!("{opening}{place}: {message}");
        details = details.formerly_worded(opening, recorded_opening);
        details.panic = Some(Panic {
            place: place.to_owned(),
            message: whole_message,
            earlier_place: earlier.map(|it| it.place.clone()),
        });

        self.fail_with(Category::Crash, PANIC, &shape, details);
        if core.options.panic_ends_run {
            core.end();
        }
        reported
    }

    /// The program receives the panic of a task as an error and handles it, so it is not a failure of the run.
    pub(crate) fn withdraw_panic(&self, panic: &ReportedPanic) {
        if self.core.options.panic_ends_run {
            return;
        }
        let failures = &mut self.core.findings.borrow_mut().failures;
        failures.retain(|failure| failure.record != panic.record || failure.details().panic.is_none());
    }
}
