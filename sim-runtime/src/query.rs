//! Questions that this crate's code asks its run when it is in a node process.
//!
//! ```text
//!   node process: probe::point, cancellable ──Question──► Handle::answer ──Reply──► node process
//! ```
//!
//! Invariant: without [`ask_with`] nothing is asked.
//! Not here: messages that need no answer (`export.rs`), and how a question travels (`questions.rs` in crate `sim-io`).

use std::sync::OnceLock;

use serde::{Deserialize, Serialize};

use crate::cancel::{self, Report};
use crate::export::interned;
use crate::handle::Handle;

/// A question as data.
#[derive(Serialize, Deserialize)]
pub struct Question<'a>(pub(crate) Topic<'a>);

#[derive(Serialize, Deserialize)]
pub(crate) enum Topic<'a> {
    /// The process has passed the point with this name.
    Point(String),
    Future(Report<'a>),
}

/// Its answer.
#[derive(Serialize, Deserialize)]
pub struct Reply(pub(crate) cancel::Reply);

/// One frame of a stack: its function, and its file and line if they are known.
pub type StackFrame = (String, Option<(String, u32)>);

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

impl Handle {
    /// Answers a process of the current node. `stack` reads the frames of the thread that asks, the innermost first.
    #[doc(hidden)]
    pub fn answer(&self, Question(topic): Question<'_>, stack: &dyn Fn() -> Vec<StackFrame>) -> Reply {
        Reply(match topic {
            Topic::Future(report) => self.hear_of_future(report, Some(stack)),
            Topic::Point(name) => {
                self.pass_point(interned(&name), self.owner().node);
                cancel::Reply::GoOn
            }
        })
    }
}
