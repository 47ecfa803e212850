//! The lines to and from a client program: one request, one answer.
//!
//! Invariant: an answer belongs to the last request. A program that misses its time leaves the session, so it cannot answer late.

use std::cell::{Cell, RefCell};
use std::future::pending;
use std::time::Duration;

use serde::{Deserialize, Deserializer};
use serde_json::Value;
use sim_io::sync::mpsc::{Receiver, bounded};
use sim_io::time::{Instant, sleep};
use sim_io::{Category, NodeId, select};
use sim_process::{Explanation, Process, Stdin};
use sim_runtime::details::Details;

use crate::load::Context;
use crate::model::workload::{Operation, Workload};
use crate::services::give_up;
use crate::services::launch::{client_of, error_text};

/// The property of an answer that does not fit the protocol.
pub(super) const INVALID_ANSWER: &str = "invalid answer of the client";

/// More output without a line break is taken for a line.
const MAX_LINE_BYTES: usize = 16 << 20;
/// Lines of a client that are no answers go to its log, up to this number.
const MAX_OTHER_LINES: u32 = 100_000;

/// `operation_timeout` is measured in so many parts.
const SLICES: u32 = 10;

/// Sleeps until the node has run for `limit`. A slice that ends late has had a pause of the node in it, and does not count.
async fn sleep_while_running(limit: Duration) {
    let (slice, mut slept) = (limit / SLICES, 0);
    while slept < SLICES {
        let began = Instant::now();
        sleep(slice).await;
        slept += u32::from(began.elapsed() <= slice * 2 || slice.is_zero());
    }
}

/// Splits the bytes that a program writes into lines.
fn by_line(receive: impl Fn(&str) + 'static) -> impl Fn(&[u8]) + 'static {
    let unfinished = RefCell::new(Vec::new());
    move |bytes| {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            unfinished.borrow_mut().extend(part);
            if part.ends_with(b"\n") || unfinished.borrow().len() > MAX_LINE_BYTES {
                receive(String::from_utf8_lossy(&unfinished.take()).trim());
            }
        }
    }
}

/// The end of an operation.
pub(super) enum Outcome {
    /// With its value in the history.
    Ok(Value),
    Fail(String),
    Info(String),
    /// Its result is unknown, as with `Info`.
    Unanswered(Silence),
}

/// Why a request has no answer.
pub(super) enum Silence {
    Closed,
    Ended(Box<Explanation>),
    TimedOut(Duration),
}

impl Silence {
    /// As the end of `sentence`, with the output of the client.
    pub(super) fn in_full(&self, sentence: &str) -> Details {
        match self {
            // The kind of this exit enters no shape.
            Self::Ended(error) => {
                error.to_details(format!("{sentence}: the client ended with")).with_unknown_cause(false)
            }
            Self::TimedOut(_) => {
                Details::new(format!("{sentence}: {} (`operation_timeout`)", self.in_brief()))
            }
            Self::Closed => Details::new(format!("{sentence}: {}", self.in_brief())),
        }
    }

    pub(super) fn in_brief(&self) -> String {
        match self {
            Self::Closed => "the client closed its output".to_owned(),
            Self::Ended(error) => format!("the client ended with {}", error.summary),
            Self::TimedOut(limit) => format!("no answer within {limit:?}"),
        }
    }
}

#[derive(Deserialize)]
struct Answer {
    #[serde(rename = "type")]
    kind: AnswerKind,
    /// `null` is a value.
    #[serde(default, deserialize_with = "present")]
    value: Option<Value>,
    #[serde(default)]
    error: Value,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum AnswerKind {
    Ok,
    Fail,
    Info,
}

fn present<'a, D: Deserializer<'a>>(value: D) -> Result<Option<Value>, D::Error> {
    Value::deserialize(value).map(Some)
}

/// It is killed when it is dropped.
pub(super) struct Program {
    process: Process,
    stdin: Stdin,
    answers: Receiver<String>,
}

impl Program {
    /// Waits for an answer, or for the end of the program.
    pub(super) async fn returns(&mut self) {
        select! {
            _ = self.answers.recv() => {},
            _ = &mut self.process => {},
        }
    }
}

pub(super) struct Session {
    context: Context,
    node: NodeId,
    /// The host that the program is given.
    pub(super) server: NodeId,
    workload: Workload,
    program: Option<Program>,
    /// How many calls in a row had no answer.
    unanswered: u32,
}

impl Session {
    pub(super) fn new(context: Context, node: NodeId, server: NodeId, workload: Workload) -> Self {
        Self { context, node, server, workload, program: None, unanswered: 0 }
    }

    pub(super) fn has_program(&self) -> bool {
        self.program.is_some()
    }

    fn start(&self) -> Program {
        // One answer too many is enough to report it.
        let (sender, answers) = bounded(2);
        let (mut process, room) =
            (client_of(&self.context.cluster, self.node, self.server), Cell::new(MAX_OTHER_LINES));
        let stdin = process.piped_stdin();
        let process = process.on_stdout(by_line(move |line| {
            if line.starts_with('{') {
                let _ = sender.try_send(line.to_owned());
            } else if !line.is_empty() && room.get() > 0 {
                room.update(|lines| lines - 1);
                tracing::info!(line = shortened(line), "stdout");
            }
        }));
        Program { process, stdin, answers }
    }

    /// Lets the program run until `event`, without a request.
    pub(super) async fn idle(&mut self, event: impl Future<Output = ()>) {
        let mut event = std::pin::pin!(event);
        if let Some(program) = &mut self.program {
            select! {
                () = &mut event => return,
                _ = &mut program.process => self.program = None,
            }
        }
        event.await;
    }

    /// Waits before a retry. A program that keeps ending without an answer is started ever less often, since starts are costly.
    pub(super) async fn pause(&mut self, usual: Duration) {
        let backoff = Duration::from_millis(25) * (1 << self.unanswered.min(8));
        self.idle(sleep(usual.max(backoff))).await;
    }

    /// Starts the program if it is not running. Does not return after an invalid answer, which ends the run.
    /// A program that misses `operation_timeout` is given to `set_aside`.
    pub(super) async fn call(&mut self, operation: &Operation, set_aside: &dyn Fn(Program)) -> Outcome {
        let mut program = self.program.take().unwrap_or_else(|| self.start());
        let (request, limit) = (operation.request(), self.context.cluster.test.operation_timeout);
        if let Some(extra) = program.answers.try_recv() {
            return self
                .reject(format!(
                    "prints `{}` without a request; expected one answer to each",
                    shortened(&extra)
                ))
                .await;
        }
        program.stdin.write(format!("{request}\n").as_bytes());
        let timer = async {
            if self.context.is_patient { sleep_while_running(limit).await } else { sleep(limit).await }
        };
        let (line, goes_on) = select! {
            line = program.answers.recv() => (line.ok_or(Silence::Closed), true),
            ended = &mut program.process => {
                let error = ended.err().map_or(Explanation::of_success(&[]), |error| error_text(&error));
                (program.answers.try_recv().ok_or(Silence::Ended(error.into())), false)
            },
            () = timer => (Err(Silence::TimedOut(limit)), false),
        };
        self.unanswered = if line.is_ok() { 0 } else { self.unanswered.saturating_add(1) };
        let line = match line {
            Ok(line) => line,
            Err(silence) => {
                if let Silence::TimedOut(_) = silence {
                    set_aside(program);
                }
                return Outcome::Unanswered(silence);
            }
        };
        self.program = goes_on.then_some(program);
        match self.outcome(operation, &line) {
            Ok(outcome) => outcome,
            Err(why) => {
                self.reject(format!("answers `{request}` with `{}`: {}", shortened(&line), shortened(&why)))
                    .await
            }
        }
    }

    fn outcome(&self, operation: &Operation, line: &str) -> Result<Outcome, String> {
        let Answer { kind, value, error } = serde_json::from_str(line).map_err(|error| error.to_string())?;
        let error = error
            .as_str()
            .map_or_else(|| if error.is_null() { String::new() } else { error.to_string() }, str::to_owned);
        Ok(match kind {
            AnswerKind::Ok => Outcome::Ok(
                self.workload
                    .result(operation, value)
                    .map_err(|expected| format!("expected a `value` with {expected}"))?,
            ),
            AnswerKind::Fail => Outcome::Fail(shortened(&error)),
            AnswerKind::Info => Outcome::Info(shortened(&error)),
        })
    }

    async fn reject(&self, complaint: String) -> Outcome {
        let evidence = format!("{} {complaint}", self.context.cluster.client_title(self.node));
        give_up(Category::Crash, INVALID_ANSWER, "protocol", Details::new(evidence).on(self.node));
        pending().await
    }
}

fn shortened(text: &str) -> String {
    const CHARACTERS: usize = 300;
    sim_runtime::words::shortened(&sim_runtime::secrets::current().masked(text), CHARACTERS)
}
