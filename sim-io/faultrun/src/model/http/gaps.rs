//! What the runs without faults have found to be unusable, or plainly wrong.
//!
//! Not here: the checks that show this to the user (`load::http::scope`).

use serde::{Deserialize, Serialize};
use sim_io::NodeId;
use sim_runtime::check::Reason;

/// Something that no seed checks.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Gap {
    pub(crate) topic: Topic,
    /// As in `POST /notes`.
    pub(crate) name: String,
    /// As in `a create gets status 422`. Gaps with the same cause are listed together.
    pub(crate) cause: String,
    /// The beginning of the body that shows the cause.
    pub(crate) answer: Option<String>,
    pub(crate) help: Option<String>,
    /// If a pass needs it: the reason for which its check is undecided.
    pub(crate) undecided: Option<Reason>,
    /// Set if the cause is a failure of the server. Every seed reports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<Box<ServerError>>,
}

/// A request that keeps getting 5xx without faults.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ServerError {
    pub(crate) node: NodeId,
    /// The request as a command, with its answer.
    pub(crate) note: String,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) enum Topic {
    Collection,
    /// The read, list, update or delete of a collection that is otherwise checked.
    Rule,
    Page,
    /// A whole server, a port or a document.
    Other,
}

impl Gap {
    pub(crate) fn new(topic: Topic, name: impl ToString, cause: impl ToString) -> Self {
        Self {
            topic,
            name: name.to_string(),
            cause: cause.to_string(),
            answer: None,
            help: None,
            undecided: None,
            error: None,
        }
    }

    pub(crate) fn answer(self, answer: Option<String>) -> Self {
        Self { answer, ..self }
    }

    pub(crate) fn help(self, help: &str) -> Self {
        Self { help: Some(help.to_owned()), ..self }
    }

    pub(crate) fn required_if(self, is_required: bool, reason: Reason) -> Self {
        Self { undecided: is_required.then_some(reason), ..self }
    }
}

/// A rule that a collection has broken in the pilot run. Every seed reports it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Defect {
    /// The name of the collection.
    pub(crate) collection: String,
    pub(crate) node: NodeId,
    pub(crate) shape: String,
    pub(crate) sentence: String,
    /// The requests that show it.
    pub(crate) notes: Vec<String>,
}
