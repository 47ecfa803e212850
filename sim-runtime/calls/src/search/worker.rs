//! The process that runs the sequences of a search. It is the test's executable, started again for this test.
//!
//! One thread runs the jobs, and the test's own thread ends the process if that one stops making progress.

use std::io::{self, BufRead, Write};
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use std::{fs, process, thread};

use super::messages::{HUNG, Job, MARK, Message, Work};
use super::runner::run_here;
use crate::alarm::Rule;
use crate::counts::Counts;
use crate::panics;
use crate::sequence::{Attempt, Plan, Setup, note_progress, progress};
use crate::story::Change;

/// The watchdog counts its own sleeps, and not the time. So a machine that was suspended hangs no poll.
const TICK_MS: u64 = 20;

/// The parent prints a failure, and looks at its time limit, only between jobs.
const TIME_OF_BATCH: Duration = Duration::from_millis(250);

/// Those of the test harness, of the test, and of the jobs.
const OWN_THREADS: usize = 3;

/// Zero between jobs.
static TIME_LIMIT_MS: AtomicU64 = AtomicU64::new(0);

#[expect(clippy::disallowed_methods, reason = "only real time shows that a poll does not return")]
pub(super) fn serve(mut setup: Setup) -> ! {
    setup.time_for_threads = time_for_threads;
    let jobs = super::search_thread().spawn(move || run_jobs(&setup)).expect("a thread can be started");

    let mut latest = progress();
    let mut still_ms = 0;
    while !jobs.is_finished() {
        thread::sleep(Duration::from_millis(TICK_MS));
        let limit_ms = TIME_LIMIT_MS.load(Ordering::Relaxed);
        let now = progress();
        still_ms = if now == latest && limit_ms > 0 { still_ms + TICK_MS } else { 0 };
        latest = now;
        if still_ms > limit_ms {
            process::exit(HUNG);
        }
    }
    process::exit(1)
}

fn run_jobs(setup: &Setup) {
    panics::print_all();
    send(&Message::Ready);
    for line in io::stdin().lock().lines().map_while(Result::ok) {
        let job = Job::parse(&line).expect("the parent writes valid jobs");
        note_progress();
        TIME_LIMIT_MS.store(job.time_limit.as_millis() as u64, Ordering::Relaxed);

        let mut counts = Counts::default();
        match job.work {
            Work::Batch { first, last } => run_batch(setup, first..=last, &mut counts),
            Work::Seed(seed) => run_aloud(setup, Plan::Seed(seed), &mut counts),
            Work::Steps(steps, care) => run_aloud(setup, Plan::Steps(&steps, care), &mut counts),
        }

        TIME_LIMIT_MS.store(0, Ordering::Relaxed);
        let Counts { sequences, cut_short, operations, checks, .. } = counts;
        operations.into_iter().for_each(|row| send(&Message::Operation(row)));
        checks.into_iter().for_each(|row| send(&Message::Check(row)));
        send(&Message::Done { sequences, cut_short });
    }
    process::exit(0)
}

/// As much as a step has, unless Linux says that there is no other thread.
fn time_for_threads() -> Duration {
    let is_alone = fs::read_dir("/proc/self/task").is_ok_and(|threads| threads.count() == OWN_THREADS);
    Duration::from_millis(if is_alone { 0 } else { TIME_LIMIT_MS.load(Ordering::Relaxed) })
}

#[expect(clippy::disallowed_methods, reason = "the parent asks for the other seeds next")]
fn run_batch(setup: &Setup, seeds: RangeInclusive<u64>, counts: &mut Counts) {
    let start = Instant::now();
    for seed in seeds {
        let attempt = run_here(setup, Plan::Seed(seed), counts, None);
        let rule = attempt.alarm.as_ref().map(|alarm| alarm.rule);
        if rule.is_some() {
            send_failure(seed, attempt);
        }
        if rule == Some(Rule::Hung) || start.elapsed() >= TIME_OF_BATCH {
            break;
        }
    }
}

fn run_aloud(setup: &Setup, plan: Plan<'_>, counts: &mut Counts) {
    let listener = |change: Change<'_>| {
        send(&match change {
            Change::Line(number, line) => Message::Line(number, line.clone()),
            Change::Cut(number) => Message::Cut(number),
            Change::Subject(subject) => Message::Subject(subject.to_owned()),
        });
    };
    if let Some(alarm) = run_here(setup, plan, counts, Some(listener)).alarm {
        send(&Message::Alarm(alarm));
    }
}

fn send_failure(seed: u64, attempt: Attempt) {
    for (number, line) in attempt.story.into_iter().enumerate() {
        send(&Message::Line(number, line));
    }
    attempt.alarm.into_iter().for_each(|alarm| send(&Message::Alarm(alarm)));
    send(&Message::Failed(seed));
}

fn send(message: &Message) {
    let line = format!("{MARK}{message}\n");
    if io::stdout().write_all(line.as_bytes()).is_err() {
        // The parent has ended.
        process::exit(1);
    }
}
