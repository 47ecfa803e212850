//! What the runs without faults have found to be unusable, or plainly wrong.
//!
//! Not here: the checks that show this to the user (`checks::scope`).

use serde::{Deserialize, Serialize};
use sim_io::NodeId;
use sim_runtime::check::Reason;

/// Something that no seed checks.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Gap {
    pub topic: Topic,
    /// As in `POST /notes`.
    pub name: String,
    /// As in `a create gets status 422`. Gaps with the same cause are listed together.
    pub cause: String,
    /// The beginning of the body that shows the cause.
    pub answer: Option<String>,
    /// The last request before the client gave up. `Gap::after` sets it.
    pub attempt: Option<Box<Attempt>>,
    /// Whether it leaves so much unchecked that even a passing report shows its attempt.
    pub is_major: bool,
    pub help: Option<String>,
    /// If a pass needs it: the reason for which its check is undecided.
    pub undecided: Option<Reason>,
    /// Set if the cause is a failure of the server. Every seed reports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<Box<ServerError>>,
}

/// A request and its answer, without secrets.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Attempt {
    /// The request as a command for a shell.
    pub command: String,
    /// As in `status 422`.
    pub result: String,
    /// The beginning of the body of the answer. It may be empty.
    pub excerpt: String,
}

/// A request that keeps getting 5xx without faults.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ServerError {
    pub node: NodeId,
    /// The request as a command, with its answer.
    pub note: String,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub enum Topic {
    Collection,
    /// The read, list, update or delete of a collection that is otherwise checked.
    Rule,
    Page,
    /// A whole server, a port or a document.
    Other,
}

impl Gap {
    pub fn new(topic: Topic, name: impl ToString, cause: impl ToString) -> Self {
        Self {
            topic,
            name: name.to_string(),
            cause: cause.to_string(),
            answer: None,
            attempt: None,
            is_major: false,
            help: None,
            undecided: None,
            error: None,
        }
    }

    pub fn help(self, help: &str) -> Self {
        Self { help: Some(help.to_owned()), ..self }
    }

    pub(crate) fn major(self) -> Self {
        Self { is_major: true, ..self }
    }

    pub fn required_if(self, is_required: bool, reason: Reason) -> Self {
        Self { undecided: is_required.then_some(reason), ..self }
    }
}

/// A rule that a collection has broken in the pilot run. Every seed reports it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Defect {
    /// The name of the collection.
    pub collection: String,
    pub node: NodeId,
    pub shape: String,
    pub sentence: String,
    /// The requests that show it.
    pub notes: Vec<String>,
}

pub(crate) const ADD_A_LOGIN: &str = "add `login` under `http`";

pub(crate) const NO_FRESH_INSTALLATION: &str = "faultrun excuses what the new version also lacks on empty disks, so let that version start and serve there";

/// `gap`, with the missing login as its cause. `obstacle` says why the client has got no account by itself.
pub(crate) fn needing_login(gap: Gap, obstacle: Option<&Gap>) -> Gap {
    match obstacle {
        Some(obstacle) => Gap { topic: gap.topic, name: gap.name, ..obstacle.clone() },
        None => Gap { cause: "a login is needed".to_owned(), ..gap }.help(ADD_A_LOGIN),
    }
}

/// The advice for a server that has only errors.
pub(crate) const ONLY_ERRORS: &str = "it may lack its tables or its set-up. Otherwise name a page that works in `pages` under `http`, or `skip` this one";
