//! What the nodes of a test print. One run is shown: the failing one, or else the first.
//!
//! A test makes many runs, and repeats a failing one to confirm, shrink and explain it. The lines of all of them would bury the report.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io::{self, Write};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::isolation::is_repeat;

/// A run keeps this much of its output.
const MOST_BYTES: usize = 16 << 20;

/// The tests of this process that choose a run to show.
static CHOOSING_TESTS: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static OF_RUN: RefCell<Option<Printer>> = const { RefCell::new(None) };
}

/// The standard output or the standard error.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum StandardStream {
    Output,
    Error,
}

/// Receives the output of one run.
#[derive(Clone)]
pub struct Printer(Destination);

#[derive(Clone)]
enum Destination {
    Terminal,
    Nowhere,
    Buffer(Arc<Mutex<Buffer>>),
}

#[derive(Default)]
struct Buffer {
    parts: Vec<(StandardStream, Vec<u8>)>,
    /// With those beyond [`MOST_BYTES`].
    printed_bytes: usize,
}

impl Printer {
    /// The printer of the run on this thread.
    pub fn of_run() -> Self {
        let is_hidden = is_repeat() || CHOOSING_TESTS.load(Ordering::Relaxed) > 0;
        let default = if is_hidden { Destination::Nowhere } else { Destination::Terminal };
        OF_RUN.with_borrow(Clone::clone).unwrap_or(Self(default))
    }

    /// Whether the output appears at once.
    pub fn is_direct(&self) -> bool {
        matches!(self.0, Destination::Terminal)
    }

    pub fn print(&self, stream: StandardStream, bytes: &[u8]) {
        match &self.0 {
            Destination::Terminal => write(stream, bytes),
            Destination::Nowhere => {}
            Destination::Buffer(buffer) => lock(buffer).push(stream, bytes),
        }
    }
}

impl Buffer {
    fn push(&mut self, stream: StandardStream, bytes: &[u8]) {
        self.printed_bytes += bytes.len();
        match self.parts.last_mut() {
            _ if self.printed_bytes > MOST_BYTES => {}
            Some((last_stream, part)) if *last_stream == stream => part.extend_from_slice(bytes),
            _ => self.parts.push((stream, bytes.to_vec())),
        }
    }

    fn show(&self) {
        self.parts.iter().for_each(|(stream, bytes)| write(*stream, bytes));

        // The report begins on a line of its own.
        for stream in [StandardStream::Output, StandardStream::Error] {
            let last_part = self.parts.iter().rfind(|(other, _)| *other == stream);
            if last_part.is_some_and(|(_, bytes)| !bytes.ends_with(b"\n")) {
                write(stream, b"\n");
            }
        }
        if self.printed_bytes > MOST_BYTES {
            eprintln!(
                "note: the run has printed {} bytes; only the first {MOST_BYTES} are shown",
                self.printed_bytes
            );
        }
    }
}

/// The output of the seeds of one test. While it exists, runs that have not called [`Printed::begin_run`] print nothing.
pub(crate) struct Printed {
    first_seed: u64,
    /// The test has one seed, and its output can appear at once, as a debugger or a crash needs it.
    is_direct: bool,
    printers: Mutex<BTreeMap<u64, Printer>>,
}

impl Printed {
    pub(crate) fn new(first_seed: u64, is_direct: bool) -> Self {
        CHOOSING_TESTS.fetch_add(1, Ordering::Relaxed);
        Self { first_seed, is_direct, printers: Mutex::default() }
    }

    /// On the thread of a run of `seed`. Only the first one of each seed is kept.
    pub(crate) fn begin_run(&self, seed: u64) {
        lock(&self.printers).entry(seed).or_insert_with(|| {
            let destination =
                if self.is_direct { Destination::Terminal } else { Destination::Buffer(Arc::default()) };
            OF_RUN.set(Some(Printer(destination.clone())));
            Printer(destination)
        });
    }

    /// Forgets the output of a seed that has passed, unless it is the first.
    pub(crate) fn note_pass(&self, seed: u64) {
        if seed != self.first_seed {
            lock(&self.printers).remove(&seed);
        }
    }

    /// Shows the output of the `failing` seed, or else of the first.
    pub(crate) fn show(&self, failing: Option<u64>) {
        let printer = lock(&self.printers).remove(&failing.unwrap_or(self.first_seed));
        if let Some(Printer(Destination::Buffer(buffer))) = printer {
            lock(&buffer).show();
        }
    }
}

impl Drop for Printed {
    fn drop(&mut self) {
        CHOOSING_TESTS.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A closed stream does not fail a test.
fn write(stream: StandardStream, bytes: &[u8]) {
    let _ = match stream {
        StandardStream::Output => io::stdout().write_all(bytes).and_then(|()| io::stdout().flush()),
        StandardStream::Error => io::stderr().write_all(bytes),
    };
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}
