//! Runs sequences in worker processes, so that a poll that never returns, an abort or a crash ends only one sequence.
//!
//! Seeds go to a worker in batches. Once a worker has died, they go one by one, and it tells each step before it runs.
//!
//! A step gets a short time at first, since shrinking a hang meets many. Only [`Workers::confirm`] waits for the user's limit.

use std::io::{self, BufRead, BufReader, PipeReader, Write};
use std::ops::RangeInclusive;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::Duration;
use std::{env, mem};

use super::messages::{HUNG, Job, MARK, Message, Work};
use crate::alarm::{Alarm, Rule};
use crate::counts::Counts;
use crate::sequence::{Attempt, Care, Plan};
use crate::step::Step;
use crate::text::excerpt;

/// Makes a process a worker. Its value names the search that it serves.
pub(super) const WORKER_OF: &str = "SIM_CALLS_WORKER";

const BATCH: u64 = 250;
const FIRST_TIME_LIMIT: Duration = Duration::from_millis(100);
const MOST_OUTPUT_LINES: usize = 10;

/// A worker keeps the objects that have panicked, so it is replaced after so many failures.
const MOST_FAILURES_OF_WORKER: usize = 2_000;

pub(super) struct Workers {
    test: String,
    search: String,
    current: Option<Worker>,
    hung_after: Duration,
    time_limit: Duration,
    /// The batch in which a worker has died, unless one of its seeds has since ended a worker by itself.
    lost_batch: Option<(RangeInclusive<u64>, Attempt)>,
    uses_batches: bool,
    /// The last seed of a batch whose job has stopped early.
    open_batch: Option<u64>,
}

struct Worker {
    process: Child,
    output: BufReader<PipeReader>,
    failures: usize,
}

/// The answer to a job.
#[derive(Default)]
struct Reply {
    /// The seeds of a batch that have failed.
    failed: Vec<(u64, Attempt)>,
    /// The only or the last sequence.
    last: Attempt,
    has_died: bool,
}

impl Workers {
    /// `None` if a new process of the test does not come to this search.
    pub(super) fn start(test: &str, search: &str, hung_after: Duration) -> Option<Self> {
        Some(Self {
            current: Some(Worker::start(test, search).ok()?),
            test: test.to_owned(),
            search: search.to_owned(),
            hung_after,
            time_limit: FIRST_TIME_LIMIT,
            lost_batch: None,
            uses_batches: true,
            open_batch: None,
        })
    }

    pub(super) fn search(
        &mut self,
        seeds: &mut RangeInclusive<u64>,
        counts: &mut Counts,
    ) -> Vec<(u64, Attempt)> {
        let first = *seeds.start();
        if self.uses_batches {
            let last = self.open_batch.take().unwrap_or(first.saturating_add(BATCH - 1)).min(*seeds.end());
            let before = counts.sequences;
            let reply = self.ask(Work::Batch { first, last }, self.time_limit, counts);
            if !reply.has_died {
                let further = counts.sequences - before - 1;
                seeds.nth(further as usize);
                self.open_batch = (first + further < last).then_some(last);
                return reply.failed;
            }
            self.uses_batches = false;
            // A hang may only have been a slow step.
            let has_crashed = reply.last.alarm.as_ref().is_some_and(|alarm| alarm.rule == Rule::Crash);
            self.lost_batch = has_crashed.then_some((first..=last, reply.last));
        }

        seeds.next();
        let reply = self.ask(Work::Seed(first), self.time_limit, counts);
        let mut failed = Vec::new();
        if reply.has_died {
            counts.sequences += 1;
            self.lost_batch = None;
        }
        if reply.last.alarm.is_some() {
            failed.push((first, reply.last));
        }
        if let Some((batch, mut crash)) = self.lost_batch.take_if(|(batch, _)| *batch.end() == first) {
            let seeds = format!("SIM_SEEDS={}..{}", batch.start(), batch.end().saturating_add(1));
            let evidence =
                format!("a process has died in one of the seeds of {seeds}, which pass when they run again");
            crash.story.clear();
            crash.alarm = Some(Alarm::new(Rule::Crash, "several sequences", evidence));
            failed.push((*batch.start(), crash));
        }
        failed
    }

    pub(super) fn is_within_batch(&self) -> bool {
        self.open_batch.is_some()
    }

    pub(super) fn run(&mut self, plan: Plan<'_>, counts: &mut Counts) -> Attempt {
        let work = match plan {
            Plan::Seed(seed) => Work::Seed(seed),
            Plan::Steps(steps, care) => Work::Steps(steps.to_vec(), care),
        };
        self.ask(work, self.time_limit, counts).last
    }

    pub(super) fn confirm(&mut self, steps: &[Step], care: Care) -> Attempt {
        self.current = None;
        self.ask(Work::Steps(steps.to_vec(), care), self.hung_after, &mut Counts::default()).last
    }

    /// A step that seemed to hang was only slow. Returns false if steps already have all the time that the user allows.
    pub(super) fn allow_more_time(&mut self) -> bool {
        let before = self.time_limit;
        self.time_limit = (4 * before).min(self.hung_after);
        self.uses_batches = true;
        self.time_limit > before
    }

    fn ask(&mut self, work: Work, time_limit: Duration, counts: &mut Counts) -> Reply {
        let worker = self.current.take().filter(|worker| worker.failures < MOST_FAILURES_OF_WORKER);
        let mut worker = match worker.map_or_else(|| Worker::start(&self.test, &self.search), Ok) {
            Ok(worker) => worker,
            Err(error) => {
                let alarm = Some(Alarm::invalid(format!("cannot start the test again: {error}")));
                return Reply {
                    last: Attempt { alarm, ..Attempt::default() },
                    has_died: true,
                    ..Reply::default()
                };
            }
        };

        let reply = worker.ask(&Job { time_limit, work }, counts);
        if !reply.has_died {
            worker.failures += reply.failed.len() + usize::from(reply.last.alarm.is_some());
            self.current = Some(worker);
        }
        reply
    }
}

impl Worker {
    fn start(test: &str, search: &str) -> io::Result<Self> {
        let (output, writer) = io::pipe()?;
        let process = Command::new(env::current_exe()?)
            .args([test, "--exact", "--include-ignored", "--nocapture"])
            .env(WORKER_OF, search)
            .stdin(Stdio::piped())
            .stdout(writer.try_clone()?)
            .stderr(writer)
            .spawn()?;

        let mut worker = Self { process, output: BufReader::new(output), failures: 0 };
        match worker.next_message(&mut Vec::new()) {
            Some(Message::Ready) => Ok(worker),
            _ => Err(io::Error::other("it has ended before this search")),
        }
    }

    fn ask(&mut self, job: &Job, counts: &mut Counts) -> Reply {
        // A worker that cannot read has died, which its output shows too.
        let input = self.process.stdin.as_mut().expect("it is a pipe");
        let _ = input.write_all(format!("{job}\n").as_bytes());

        let mut reply = Reply::default();
        let mut subject = String::new();
        while let Some(message) = self.next_message(&mut reply.last.output) {
            let story = &mut reply.last.story;
            match message {
                Message::Ready => {}
                Message::Line(number, line) if number < story.len() => story[number] = line,
                Message::Line(_, line) => story.push(line),
                Message::Cut(number) => story.truncate(number),
                Message::Subject(new) => subject = new,
                Message::Alarm(alarm) => reply.last.alarm = Some(alarm),
                Message::Failed(seed) => {
                    // It has the lines of earlier seeds too.
                    reply.last.output.clear();
                    reply.failed.push((seed, mem::take(&mut reply.last)));
                }
                Message::Operation(row) => counts.add_operation(row),
                Message::Check(row) => counts.add_check(row),
                Message::Done { sequences, cut_short } => {
                    counts.sequences += sequences;
                    counts.cut_short += cut_short;
                    return reply;
                }
            }
        }

        reply.has_died = true;
        reply.last.alarm = Some(death(self.process.wait().ok(), &subject, job.time_limit));
        reply
    }

    /// `None` once the process has ended. `output` gets the last of its other lines.
    fn next_message(&mut self, output: &mut Vec<String>) -> Option<Message> {
        let mut bytes = Vec::new();
        loop {
            bytes.clear();
            if self.output.read_until(b'\n', &mut bytes).ok()? == 0 {
                return None;
            }
            let line = String::from_utf8_lossy(&bytes);
            let line = line.trim_end_matches(['\r', '\n']);
            let (printed, message) = line.split_once(MARK).unwrap_or((line, ""));

            if !printed.is_empty() {
                if output.len() == MOST_OUTPUT_LINES {
                    output.remove(0);
                }
                output.push(excerpt(printed, 400));
            }
            if let Some(message) = Message::parse(message) {
                return Some(message);
            }
        }
    }
}

impl Drop for Worker {
    /// It ends by itself when its input is closed, and so writes its code coverage.
    fn drop(&mut self) {
        self.process.stdin = None;
        while self.next_message(&mut Vec::new()).is_some() {}
        let _ = self.process.wait();
    }
}

fn death(status: Option<ExitStatus>, subject: &str, time_limit: Duration) -> Alarm {
    if status.is_some_and(|status| status.code() == Some(HUNG)) {
        let seconds = time_limit.as_secs_f32();
        let evidence = format!(
            "the last step has not ended after {seconds} s of real time: a poll spins or blocks, or tasks wake each other for ever"
        );
        return Alarm::new(Rule::Hung, subject, evidence);
    }
    let status = status.map_or_else(|| "an unknown status".to_owned(), |status| status.to_string());
    Alarm::new(Rule::Crash, subject, format!("the process ends in the last step, with {status}"))
}
