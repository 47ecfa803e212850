//! Questions that this crate's code asks its run when it is in a node process.
//!
//! ```text
//!   node process: probe::point, cancellable ──Question──► Handle::answer ──Reply──► node process
//! ```
//!
//! Invariant: without [`ask_with`] nothing is asked.
//! Not here: messages that need no answer (`export.rs`), and how a question travels (`questions.rs` in crate `sim-io`).

use std::borrow::Cow;
use std::rc::Rc;
use std::sync::OnceLock;

use serde::{Deserialize, Serialize};

use crate::cancel::{self, Report};
use crate::export::interned;
use crate::freedom;
use crate::handle::Handle;
use crate::panics::without_task_ids;
use crate::tokio_order;
use crate::verdict::Category;
use crate::waits;

/// A question as data.
#[derive(Serialize, Deserialize)]
pub struct Question<'a>(pub(crate) Topic<'a>);

#[derive(Serialize, Deserialize)]
pub(crate) enum Topic<'a> {
    /// The process has passed the point with this name.
    Point(String),
    Future(Report<'a>),
    /// It has called the fail point with this label.
    FailPoint(Cow<'a, str>),
    /// See [`crate::disable_fail_points`].
    NoFailPoints,
    TokioOrder(tokio_order::Request),
    Freedom(freedom::Request),
    Wait(waits::Request),
    /// The main future has panicked with this message.
    FatalPanic(String),
    /// The body of a test has returned this error.
    FailedTest(String),
    /// It has returned without one.
    PassedTest,
    /// See [`crate::work::add`].
    Work(u64),
    /// See [`crate::work::note_last_wait`].
    LastWait,
}

/// Its answer.
#[derive(Serialize, Deserialize)]
pub struct Reply {
    /// For [`Topic::Future`].
    pub(crate) fate: cancel::Reply,
    /// For [`Topic::TokioOrder`], for [`Topic::FailPoint`] if it fires, and for [`Topic::Work`] if the last waits are wanted.
    pub(crate) number: Option<u64>,
    /// For [`Topic::Freedom`].
    pub(crate) freedom: freedom::Reply,
    /// For [`Topic::Wait`].
    pub(crate) wait: waits::Reply,
}

/// One frame of a stack: its function, and its file and line if they are known.
pub type StackFrame = (String, Option<(String, u32)>);

/// Reads the frames of a thread of a node process, the innermost first. It returns none once that thread has ended.
pub type StackReader = Rc<dyn Fn() -> Vec<StackFrame>>;

type Ask = fn(Question<'_>) -> Option<Reply>;

static ASK: OnceLock<Ask> = OnceLock::new();

/// Sets how this process asks its run. The first call counts.
pub fn ask_with(ask: Ask) {
    ASK.get_or_init(|| ask);
}

/// `None` outside a node process.
pub(crate) fn ask<'a>(topic: impl FnOnce() -> Topic<'a>) -> Option<Reply> {
    ASK.get()?(Question(topic()))
}

/// The same for code that may also run within the world. `None` outside a run.
pub(crate) fn ask_anywhere(topic: Topic<'_>) -> Option<Reply> {
    match Handle::try_current() {
        Some(world) => Some(world.answer(Question(topic), None)),
        None => ask(|| topic),
    }
}

#[doc(hidden)]
impl Handle {
    /// Answers a process of the current node. `thread` is the one that asks.
    pub fn answer(&self, Question(topic): Question<'_>, thread: Option<&StackReader>) -> Reply {
        let stack = thread.map(|read| &**read as &dyn Fn() -> Vec<StackFrame>);
        let mut reply = Reply {
            fate: cancel::Reply::GoOn,
            number: None,
            freedom: freedom::Reply::Nothing,
            wait: waits::Reply::Nothing,
        };
        match topic {
            Topic::Future(report) => reply.fate = self.hear_of_future(report, stack),
            Topic::FailPoint(label) => reply.number = self.hear_of_fail_point(&label).then_some(0),
            Topic::NoFailPoints => self.end_fail_points(),
            Topic::Point(name) => self.pass_point(interned(&name), self.owner().node),
            Topic::TokioOrder(request) => reply.number = self.order_tokio_tasks(request),
            Topic::Freedom(request) => reply.freedom = self.hear_of_freedom(request, stack),
            Topic::Wait(request) => {
                self.add_work(request.cost());
                reply.wait = self.hear_of_wait(request, thread);
            }
            Topic::Work(cost) => reply.number = self.add_work(cost).then_some(0),
            Topic::LastWait if self.wants_last_waits() => self.keep_last_wait(crate::work::WORK_LIMIT, stack),
            Topic::LastWait => {}
            Topic::FatalPanic(message) => {
                self.note_failure_of_body();
                self.end_with_imported_panic(&message);
            }
            Topic::PassedTest => self.core.has_passed_test.set(true),
            Topic::FailedTest(error) => {
                self.note_failure_of_body();
                let evidence = format!("the test returned {}", without_task_ids(&error));
                self.fail(Category::Crash, "the test failed", "", evidence);
                self.core.end();
            }
        }
        reply
    }
}
