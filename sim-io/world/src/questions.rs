//! Carries the questions of code in a node process to its run, and the answers back.
//!
//! ```text
//!   node process ──ask: the question as JSON──► the simulation ──answer: in the same buffer──► node process
//! ```
//!
//! Invariant: without [`ask_with`] nothing is asked.
//! Not here: the system call that carries the buffer (crate `sim-process`).

use std::sync::OnceLock;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use sim_runtime::Handle;
use sim_runtime::query::{self, StackReader};

use crate::nemesis::FaultQuery;
use crate::nemesis::scripted::{Order, Script};

/// The least size of the buffer. Question and answer are padded with spaces.
pub(crate) const ANSWER_BYTES: usize = 4_096;

#[derive(Serialize, Deserialize)]
pub enum Question<'a> {
    OfRuntime(query::Question<'a>),
    ActiveFault(FaultQuery),
    Script(Order),
}

/// How a question counts for the threads of its process.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Manner {
    /// As a system call: another thread may run, and a loop of them takes time.
    Call,
    /// Not at all, so that a run is the same with and without it.
    Silent,
}

type Exchange = fn(Manner, &mut [u8]);

static EXCHANGE: OnceLock<Exchange> = OnceLock::new();

/// Sets how this node process has a question replaced by the result of [`answer`]. The first call counts.
pub fn ask_with(exchange: Exchange) {
    EXCHANGE.get_or_init(|| exchange);
    query::ask_with(|question| ask(Question::OfRuntime(question)));
}

/// Asks the run of this node process. `None` in any other process.
pub fn ask<A: DeserializeOwned>(question: Question<'_>) -> Option<A> {
    let exchange = EXCHANGE.get()?;
    let text = serde_json::to_vec(&question).expect("a question is plain data");
    let mut buffer = vec![b' '; text.len().max(ANSWER_BYTES)];
    buffer[..text.len()].copy_from_slice(&text);

    let is_silent = matches!(question, Question::OfRuntime(_));
    exchange(if is_silent { Manner::Silent } else { Manner::Call }, &mut buffer);
    Some(first_value(&buffer).expect("the simulation answers a node process"))
}

/// Leaves the padding unread. In a debug build, to skip it takes ten times as long as the rest of a question.
fn first_value<T: DeserializeOwned>(buffer: &[u8]) -> Option<T> {
    T::deserialize(&mut serde_json::Deserializer::from_slice(buffer)).ok()
}

/// Replaces a question of a process on the current node by its answer. `stack` reads the frames of the thread that asks. Returns
/// `None` if the bytes are no question.
pub fn answer(buffer: &mut [u8], stack: &StackReader) -> Option<()> {
    let world = Handle::current();
    let question = first_value(buffer)?;

    buffer.fill(b' ');
    let written = match question {
        Question::OfRuntime(question) => serde_json::to_writer(buffer, &world.answer(question, Some(stack))),
        Question::ActiveFault(query) => serde_json::to_writer(buffer, &query.answer(&world)),
        Question::Script(order) => serde_json::to_writer(buffer, &Script::of(&world).take(&world, order)),
    };
    written.ok()
}
