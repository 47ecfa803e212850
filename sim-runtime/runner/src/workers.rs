//! Worker threads that make numbered runs, and the watchdog that gives up those that hang or [overrun](crate::overrun).
//!
//! ```text
//!   numbers ──► workers (one run at a time each) ──results──► Workers::next
//!                  │ progress                                       ▲
//!                  └────────► watchdog: no step for too long ── hung┘
//! ```
//!
//! Invariants: runs begin in the order of their numbers; each run that begins has exactly one [`News`].
//! Not here: what is made of the results (`campaign.rs`, `explore`).

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};

use sim_runtime::monitor::RunMonitor;
use sim_runtime::words::panic_message;

use crate::confined;
use crate::fork_gate::{self, Running};
use crate::isolation::STACK_BYTES;
use crate::overrun::{Cutoff, Limit};

/// The most worker threads of a campaign.
pub const MOST_JOBS: usize = 256;

/// For each worker, the number that it runs plus one; 0 is none.
pub(crate) type InFlight = [AtomicU64; MOST_JOBS];

/// Makes the run of a number, on a new thread that reports to the monitor.
pub(crate) type Run<T> = dyn Fn(u64, &Arc<RunMonitor>) -> T + Send + Sync;

/// What the workers do.
pub(crate) struct Work<T> {
    pub(crate) numbers: Mutex<Box<dyn Iterator<Item = u64> + Send>>,
    pub(crate) run: Box<Run<T>>,
    /// A run that takes no step for this long, in real time, hangs.
    pub(crate) hung_after: Duration,
    /// No run begins once it is set.
    pub(crate) stop: Arc<AtomicBool>,
    /// Set when a run panics or hangs, before its worker takes another number.
    pub(crate) failed: Arc<AtomicBool>,
    pub(crate) in_flight: Option<&'static InFlight>,
}

/// The end of a run, or the lack of one.
pub(crate) enum News<T> {
    /// The result of the run of a number, or the message of a panic outside any world.
    Ended(u64, Result<Box<T>, String>),
    /// The run of a number was given up, with a description of the hang.
    Hung { number: u64, evidence: String, may_wait_for_thread: bool },
    /// The run of a number was given up, since the time of the command is over.
    Overdue { number: u64, is_far_slower: bool },
    /// No run has ended for a moment.
    Quiet,
}

/// The longest wait for news. It bounds the delay of the watchdog, and of a caller with a deadline.
const QUIET_AFTER: Duration = Duration::from_millis(100);

/// The threads of one [`Work`]. When it is dropped, each ends after its current run.
pub(crate) struct Workers<T> {
    shared: Arc<Shared<T>>,
    /// A worker sends `None` when it has no more numbers.
    tell: Sender<Option<News<T>>>,
    news: Receiver<Option<News<T>>>,
    busy: usize,
}

struct Shared<T> {
    work: Work<T>,
    places: Mutex<Vec<Option<Place>>>,
    limit: Option<Limit>,
    /// The time of the longest run that has ended. It is only kept under a limit.
    longest: Mutex<Option<Duration>>,
}

/// The run of one worker.
struct Place {
    number: u64,
    progress: Arc<RunMonitor>,
    last: u64,
    since: Instant,
    began: Instant,
}

fn lock<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl<T: Send + 'static> Workers<T> {
    /// # Panics
    /// If `jobs` is not in 1..=[`MOST_JOBS`].
    pub(crate) fn start(jobs: usize, work: Work<T>) -> Self {
        assert!((1..=MOST_JOBS).contains(&jobs), "{jobs} jobs, not 1 to {MOST_JOBS}");
        let places = Mutex::new((0..jobs).map(|_| None).collect());
        let (tell, news) = channel();
        let shared = Shared { work, places, limit: Limit::of(jobs), longest: Mutex::default() };
        let workers = Self { shared: Arc::new(shared), tell, news, busy: jobs };
        (0..jobs).for_each(|place| workers.spawn(place));
        workers
    }

    /// Waits for news; `None` when all workers have ended.
    pub(crate) fn next(&mut self) -> Option<News<T>> {
        while self.busy > 0 {
            if let Some((place, news)) =
                self.shared.give_up_hung_run().or_else(|| self.shared.give_up_overdue_run())
            {
                // The thread is lost; its place goes to a fresh one.
                self.spawn(place);
                return Some(news);
            }
            match self.news.recv_timeout(QUIET_AFTER) {
                Ok(None) => self.busy -= 1,
                Ok(news) => return news,
                Err(_) => return Some(News::Quiet),
            }
        }
        None
    }

    /// Whether they were stopped before the last number.
    pub(crate) fn has_more(&self) -> bool {
        let work = &self.shared.work;
        work.stop.load(Ordering::Relaxed) && lock(&work.numbers).next().is_some()
    }

    fn spawn(&self, place: usize) {
        let (shared, tell) = (self.shared.clone(), self.tell.clone());
        let progress = Arc::new(RunMonitor::with_limit(shared.work.hung_after));
        let builder = thread::Builder::new().name(format!("worker {place}")).stack_size(STACK_BYTES);
        // std takes a lock when a thread starts and when it ends, which a fork of another worker must not inherit.
        let starting = Running::begin_at_once();
        let work = move || {
            drop(starting);
            confined::enter();
            while let Some(number) = shared.take(place, &progress) {
                let result = catch_unwind(AssertUnwindSafe(|| (shared.work.run)(number, &progress)));
                if !shared.done(place, &progress) {
                    // Given up: another thread has this place now.
                    return;
                }
                if result.is_err() {
                    shared.work.failed.store(true, Ordering::Relaxed);
                }
                let result = result.map(Box::new).map_err(|payload| panic_message(&*payload).to_owned());
                if tell.send(Some(News::Ended(number, result))).is_err() {
                    return;
                }
            }
            // The caller drops the program, and so its guards. Here that would race with the exit of the process.
            drop(shared);
            // The caller may be gone already.
            let _ = tell.send(None);
            Running::begin_on_this_thread(progress);
        };
        confined::start(|| builder.spawn(work)).expect("the system can start a thread");
    }
}

impl<T> Shared<T> {
    #[expect(clippy::disallowed_methods, reason = "the watchdog is about real time")]
    fn take(&self, place: usize, progress: &Arc<RunMonitor>) -> Option<u64> {
        if self.work.stop.load(Ordering::Relaxed)
            || self.limit.is_some_and(|limit| limit.is_past(Cutoff::Runs))
        {
            return None;
        }
        let number = lock(&self.work.numbers).next()?;
        self.show(place, Some(number));
        let (progress, last) = (progress.clone(), progress.mark());
        let began = Instant::now();
        lock(&self.places)[place] = Some(Place { number, progress, last, since: began, began });
        Some(number)
    }

    /// The worker has finished its run; false when it had been given up.
    fn done(&self, place: usize, progress: &Arc<RunMonitor>) -> bool {
        let own = lock(&self.places)[place].take_if(|run| Arc::ptr_eq(&run.progress, progress));
        let Some(run) = own else { return false };
        self.show(place, None);

        if self.limit.is_some() {
            let mut longest = lock(&self.longest);
            *longest = longest.max(Some(run.began.elapsed()));
        }
        true
    }

    /// Frees the place of a run that has overrun the time limit, if there is one.
    fn give_up_overdue_run(&self) -> Option<(usize, News<T>)> {
        let limit = self.limit.filter(|limit| limit.is_past(Cutoff::Runs))?;

        let mut places = lock(&self.places);
        let (place, run) =
            places.iter_mut().enumerate().find_map(|(place, slot)| Some((place, slot.take()?)))?;
        fork_gate::release(&run.progress);
        self.show(place, None);

        let is_far_slower = limit.is_far_slower(run.began.elapsed(), *lock(&self.longest));
        Some((place, News::Overdue { number: run.number, is_far_slower }))
    }

    /// Frees the place of a run that has taken no step for too long, if there is one.
    #[expect(clippy::disallowed_methods, reason = "the watchdog is about real time")]
    fn give_up_hung_run(&self) -> Option<(usize, News<T>)> {
        let (now, limit) = (Instant::now(), self.work.hung_after);
        for (place, slot) in lock(&self.places).iter_mut().enumerate() {
            let Some(run) = slot else { continue };
            let progress = run.progress.mark();
            if progress != run.last || fork_gate::is_waiting(&run.progress) {
                (run.last, run.since) = (progress, now);
            } else if now.duration_since(run.since) >= limit {
                let evidence = run.progress.describe_hang(limit);
                let may_wait_for_thread = run.progress.may_wait_for_thread();
                let hung = News::Hung { number: run.number, evidence, may_wait_for_thread };
                fork_gate::release(&run.progress);
                self.work.failed.store(true, Ordering::Relaxed);
                self.show(place, None);
                *slot = None;
                return Some((place, hung));
            }
        }
        None
    }

    fn show(&self, place: usize, number: Option<u64>) {
        if let Some(in_flight) = self.work.in_flight {
            in_flight[place].store(number.map_or(0, |number| number.wrapping_add(1)), Ordering::Relaxed);
        }
    }
}
