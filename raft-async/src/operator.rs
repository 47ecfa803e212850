//! An operator: hands the leadership to another server, and changes the members of a running cluster.
//!
//! ```text
//!   reach(goal) ──► presumed leader ──under way──► pause, ask again ──reached──► done
//!                        └──another server leads──► ask that one
//! ```
//!
//! A request names the state that is wanted, so it may be repeated: after a lost reply, and at a new leader.

use crate::client::ClientConfig;
use crate::connection::{Connection, Reply};
use crate::membership::Members;
use crate::types::{Index, ServerId};
use crate::wire::{Goal, GoalState, Message, OperatorReply, OperatorRequest};
use sim_runtime::sync::Mutex;
use sim_runtime::time::{Instant, timeout};
use std::cell::Cell;
use std::io;
use std::time::Duration;

/// Why a goal was not reached.
#[derive(Copy, Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum NotReached {
    /// The members are being changed already. Try again when that is done.
    #[error("another change is under way")]
    Busy,
    /// The request names no servers, servers without an address, voters of which no majority answers, or a leader that does not
    /// vote.
    #[error("the request names servers that cannot do this")]
    Impossible,
    /// The time is over. The leader may go on with the change.
    #[error("not done in time: the change may still be under way")]
    TimedOut,
}

/// A connection of an operator to the cluster. Calls that overlap take turns, each within its own time limit.
#[derive(Debug)]
pub struct Operator {
    config: ClientConfig,
    /// A call holds it to its end, so that it reads no replies to another call.
    connection: Mutex<Connection>,
    /// Number of requests so far.
    requests: Cell<u64>,
    /// The index of the latest configuration that a leader has reported.
    configuration: Cell<Index>,
    /// Earlier requests that were not successful can no longer do anything from this configuration on.
    reached_from: Cell<Index>,
    /// Whether the latest call has not succeeded: it is running, has failed, or was dropped.
    is_unfinished: Cell<bool>,
}

impl Operator {
    /// Uses the servers, the transport and the timeouts of a client's configuration, and not its session.
    ///
    /// # Errors
    /// When no port can be bound.
    ///
    /// # Panics
    /// When the configuration names no server.
    ///
    /// # Cancel safety
    /// Cancel safe: it never waits.
    pub async fn new(config: &ClientConfig) -> io::Result<Self> {
        Ok(Self {
            config: config.clone(),
            connection: Mutex::new(Connection::open(config).await?),
            requests: Cell::new(0),
            configuration: Cell::new(Index::ZERO),
            reached_from: Cell::new(Index::ZERO),
            is_unfinished: Cell::new(false),
        })
    }

    /// Hands the leadership to `server`, which must be a voter.
    ///
    /// # Errors
    /// [`NotReached`] with the reason.
    ///
    /// # Cancel safety
    /// Not cancel safe: as after [`NotReached::TimedOut`], the leader may go on with the transfer. The operator stays usable, and the
    /// next call gets its turn.
    pub async fn transfer_leadership(
        &self,
        server: ServerId,
        time_limit: Duration,
    ) -> Result<(), NotReached> {
        self.reach(Goal::Leader(server), time_limit).await
    }

    /// Makes these servers the voters, and no others. New ones get the log first (§6).
    ///
    /// # Errors
    /// [`NotReached`] with the reason.
    ///
    /// # Cancel safety
    /// Not cancel safe: as after [`NotReached::TimedOut`], the leader may go on with the change. The operator stays usable, and the
    /// next call gets its turn.
    pub async fn change_voters(&self, voters: Members, time_limit: Duration) -> Result<(), NotReached> {
        self.reach(Goal::Voters(voters), time_limit).await
    }

    async fn reach(&self, goal: Goal, time_limit: Duration) -> Result<(), NotReached> {
        let began = Instant::now();
        let connection =
            timeout(time_limit, self.connection.lock()).await.map_err(|_| NotReached::TimedOut)?;
        let time_left = time_limit.saturating_sub(began.elapsed());
        if self.is_unfinished.replace(true) {
            self.reached_from.set(self.configuration.get().next());
        }
        let first = self.requests.get() + 1;
        let request = || {
            self.requests.set(self.requests.get() + 1);
            Message::OperatorRequest(OperatorRequest {
                number: self.requests.get(),
                goal,
                configuration: self.configuration.get(),
                reached_from: self.reached_from.get(),
            })
        };
        let answer = connection.ask_until_answered(&self.config, time_left, request, |message| {
            let Message::OperatorReply(reply) = message else { return None };
            // A confirmation waits for a quorum, which may take longer than one attempt.
            let oldest = if reply.state == GoalState::Reached { first } else { self.requests.get() };
            (oldest..=self.requests.get()).contains(&reply.number).then(|| self.receive(&reply))
        });
        let answer = answer.await.unwrap_or(Err(NotReached::TimedOut));
        self.is_unfinished.set(answer.is_err());
        answer
    }

    fn receive(&self, reply: &OperatorReply) -> Reply<Result<(), NotReached>> {
        if let GoalState::NotLeader { hint } = reply.state {
            return Reply::NotLeader { hint };
        }
        self.configuration.set(reply.configuration);
        match reply.state {
            GoalState::Reached => Reply::Answer(Ok(())),
            GoalState::Busy => Reply::Answer(Err(NotReached::Busy)),
            GoalState::Impossible => Reply::Answer(Err(NotReached::Impossible)),
            GoalState::Outdated => Reply::AskAgain,
            GoalState::UnderWay | GoalState::NotLeader { .. } => Reply::AskLater,
        }
    }
}
