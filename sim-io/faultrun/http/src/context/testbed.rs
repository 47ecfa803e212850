//! The questions that the client asks of its cluster during a run.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::time::Duration;

use sim_io::NodeId;
use sim_runtime::details::Details;
use sim_runtime::verdict::Failure;

use super::database::{Database, Pending};
use super::study::Study;
use crate::plan::learned::Plan;
use crate::plan::pairs::Pairs;

/// A cluster in one run. The defaults fit servers that call no other host and keep their version.
pub trait Testbed {
    /// What earlier runs have learned.
    fn plan(&self) -> &Plan;

    /// The place for what this run learns.
    fn study(&self) -> Study;

    /// Whether faults can strike now.
    fn has_faults(&self) -> bool;

    /// The cost of what the hosts have done since their boots, in system calls. It bounds waits and optional requests.
    fn work(&self) -> u64;

    /// The cost of the whole run so far, in the same unit.
    fn effort(&self) -> u64;

    /// Counts an item that the client has named, and returns the new count.
    fn count_item(&self) -> u64;

    /// How long each step after the faults may take.
    fn patience(&self) -> Duration;

    /// The next step begins after `pause`, and has that whole time.
    fn allow(&self, pause: Duration);

    /// Suspends that limit or applies it again. Returns whether it was suspended.
    fn set_unlimited(&self, is_unlimited: bool) -> bool;

    /// Keeps the evidence for a run whose time ends now.
    fn await_as(&self, awaited: Awaited);

    /// Ends the run as stuck, with that evidence.
    fn end_as_awaited(&self);

    /// Assigns the failures with `property` to `check`.
    fn blame(&self, check: &str, property: &str);

    /// The name of the database in which `server` keeps its data, if its rows can be read. This changes nothing in it.
    fn find_database(&self, _server: NodeId) -> Pending<'_, String> {
        Box::pin(async { Err("no database was found".into()) })
    }

    /// Begins to record the changes of that database.
    fn open_database(&self, _server: NodeId) -> Pending<'_, Box<dyn Database>> {
        Box::pin(async { Err("no database was found".into()) })
    }

    fn host_state(&self, _node: NodeId) -> HostState {
        HostState::Running
    }

    fn is_healthy(&self) -> bool {
        true
    }

    /// Whether any host runs another version than in the pilot run.
    fn is_upgraded(&self) -> bool {
        false
    }

    fn has_new_version(&self, _node: NodeId) -> bool {
        false
    }

    /// The hosts to which `node` has tried to connect.
    fn called(&self, _node: NodeId) -> BTreeSet<NodeId> {
        BTreeSet::new()
    }

    /// The hosts to which `node` has sent bytes since that time, those to which they have, and so on.
    fn asked_since(&self, _node: NodeId, _from_ns: u64) -> BTreeSet<NodeId> {
        BTreeSet::new()
    }

    /// Whether a program has looked up a domain outside the cluster during that time.
    fn has_looked_outside(&self, _span_ns: RangeInclusive<u64>) -> bool {
        false
    }

    /// A note with the last output of `node`, if it has any.
    fn last_lines(&self, _node: NodeId) -> Option<String> {
        None
    }

    /// The clearest error that `node`, or a host that it has asked, has printed since that time.
    fn exception_since(&self, _node: NodeId, _from_ns: u64) -> Option<Exception> {
        None
    }

    /// Hears of a request as it is sent. The function that it returns hears of the end.
    fn note_request(&self, _server: NodeId, _request: Box<dyn Shown>) -> Box<dyn FnOnce(Fate) + '_> {
        Box::new(|_| {})
    }

    /// Keeps a token or a password out of all reports.
    fn mask(&self, _token: &str) {}

    /// Hears of a failure that no later one can outrank.
    fn note_verdict(&self, _failure: &Failure) {}

    /// The parameters of this run with other `pairs`, as JSON.
    fn parameters_with(&self, _pairs: Pairs) -> Option<String> {
        None
    }
}

#[derive(Copy, Clone, PartialEq, Eq, Default)]
pub enum HostState {
    Running,
    /// It is down or has not started, or its program is a job.
    #[default]
    Resting,
    /// Its program has ended for good, with status 0.
    Exited,
    /// A fault or an operator has removed it for good.
    Removed,
}

/// A line in which a host has named an error, without secrets.
#[derive(Clone)]
pub struct Exception {
    pub host: String,
    pub line: String,
}

impl Exception {
    /// For the evidence of a failure.
    pub(crate) fn note(&self) -> String {
        format!("{} printed: {}", self.host, self.line)
    }
}

/// An answer for which the client waits in vain.
pub struct Awaited {
    /// The kind of the failure would be `subject: cause`.
    pub subject: String,
    pub cause: String,
    pub details: Details,
}

/// A request in the words of a report. They are made only for an exit, and have no secrets.
pub trait Shown {
    /// As in `GET /`.
    fn line(&self) -> String;
    /// The command that sends the request.
    fn command(&self) -> String;
}

/// What has become of a request.
#[derive(Copy, Clone, PartialEq, Eq)]
pub enum Fate {
    Answered(u16),
    /// The server has closed the connection without a whole answer.
    Dropped,
    /// The client has stopped waiting.
    Abandoned,
    NotDelivered,
}
