//! A check of the answers that the operator gets.
//!
//! | answer | is true if |
//! |---|---|
//! | this server leads | it has led the latest term that had a leader when the call began, or a later one |
//! | this server cannot lead | it is no founder, or voters without it have been requested |
//! | these are the voters | they were the committed configuration at some time during the call |
//! | these voters are impossible | they have had time to answer since they were first requested |
//!
//! Not here: the requests (`operator.rs`).

use std::cell::RefCell;
use std::time::Duration;

use raft_async::membership::{Configuration, Members};
use raft_async::operator::{NotReached, Operator};
use raft_async::types::{ServerId, SessionId};
use sim_runtime::verdict::Category;
use sim_runtime::{Handle, NodeId};

use super::model::Model;
use super::parameters::{self, Node};

/// An operator whose answers are compared with the judge's model.
pub(super) struct CheckedOperator {
    me: Node,
    operator: Operator,
    /// All requests for voters, with their global times.
    requests: RefCell<Vec<(Members, u64)>>,
}

pub(super) fn fail(shape: &str, evidence: String) {
    Handle::current().fail(Category::Invariant, "operator", shape, evidence);
}

impl CheckedOperator {
    pub(super) async fn new(me: &Node) -> Self {
        let operator = Operator::new(&parameters::client_config(me, SessionId(0))).await;
        Self {
            me: me.clone(),
            operator: operator.expect("an operator has free ports"),
            requests: RefCell::default(),
        }
    }

    pub(super) async fn transfer_leadership(&self, to: ServerId, limit: Duration) -> Result<(), NotReached> {
        let (model, node) = (self.me.shared::<Model>(), NodeId(to.0));
        let led_term = |server| model.activity(server).led_term;
        let latest = self.me.processes().into_iter().map(led_term).fold(1, u64::max);
        let answer = self.operator.transfer_leadership(to, limit).await;
        match answer {
            Ok(()) if led_term(node) < latest => {
                let evidence =
                    format!("the operator is told that {node} leads, which has led no term from {latest} on");
                fail("a wrong leader is confirmed", evidence);
            }
            Err(NotReached::Impossible) if self.permanent_voters().contains(to) => {
                let evidence =
                    format!("the operator is told that {node} cannot lead, which has always voted");
                fail("a voter is refused as leader", evidence);
            }
            _ => {}
        }
        answer
    }

    /// The servers that vote in every configuration so far. A deposed leader may refuse any other.
    fn permanent_voters(&self) -> Members {
        let founders = parameters::server_config(&self.me).founders;
        self.requests.borrow().iter().fold(founders, |voters, (asked, _)| voters.and(*asked))
    }

    pub(super) async fn change_voters(&self, voters: Members, limit: Duration) -> Result<(), NotReached> {
        let commit = self.me.shared::<Model>().commit().0;
        self.requests.borrow_mut().push((voters, Handle::current().now_ns()));
        let answer = self.operator.change_voters(voters, limit).await;
        match answer {
            Ok(()) => self.check_reached(voters, commit),
            Err(NotReached::Impossible) => self.check_refused(voters),
            Err(NotReached::Busy | NotReached::TimedOut) => {}
        }
        answer
    }

    fn check_reached(&self, voters: Members, commit_before: u64) {
        let model = self.me.shared::<Model>();
        let ((commit, term), tree) = (model.commit(), &model.cluster().tree);
        let Some(log) = tree.ending_with(commit, term) else { return };
        let mut committed = (commit_before..=commit).rev().filter_map(|index| tree.first(log, index));
        if !committed.any(|log| *tree.configuration(log) == Configuration::of(voters)) {
            let evidence = format!(
                "the operator is told that the voters are {voters}, which holds at no index from {commit_before} to {commit}"
            );
            fail("wrong voters are confirmed", evidence);
        }
    }

    fn check_refused(&self, voters: Members) {
        let requests = self.requests.borrow();
        let (_, first_ns) = requests.iter().find(|(asked, _)| *asked == voters).expect("it was noted");
        let waited_ms = (Handle::current().now_ns() - first_ns) / 1_000_000;
        // A leader waits for a whole timeout, but its clock may be fast.
        if waited_ms < self.me.parameters().raft.election_timeout_max_ms / 2 {
            let evidence =
                format!("the voters {voters} are called impossible {waited_ms} ms after the first request");
            fail("voters are refused before they could answer", evidence);
        }
    }
}
