//! Requests of operators: another leader, other members.
//!
//! A request names the state that the operator wants, not a step towards it. So it can be repeated, also to another leader,
//! until the answer is [`GoalState::Reached`]. It also names the configuration that the operator has seen. So a request that
//! arrives late does not take back a newer change.

use crate::codec::{Fields, Malformed, Put, Reader};
use crate::membership::Members;
use crate::types::{Index, ServerId};

/// The state of the cluster that an operator wants.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Goal {
    /// This server leads.
    Leader(ServerId),
    /// These servers vote, and no others.
    Voters(Members),
}

/// A server's answer.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum GoalState {
    /// The cluster is in that state.
    Reached,
    /// The leader is working on it.
    UnderWay,
    /// Another change is under way.
    Busy,
    /// The members have changed since the operator last looked. Nothing happened.
    Outdated,
    /// It is impossible: it names no servers, unknown ones, voters of which no majority answers, or a leader that does not vote.
    Impossible,
    /// The server does not lead.
    NotLeader {
        /// The leader, if known.
        hint: Option<ServerId>,
    },
}

/// Request of an operator.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct OperatorRequest {
    /// The operator's number for this request.
    pub number: u64,
    /// What it wants.
    pub goal: Goal,
    /// The index of the latest configuration that the operator knows of.
    pub configuration: Index,
    /// Voters count as reached only by a configuration from this index on. An earlier request, which may still arrive, could
    /// replace an older one.
    pub reached_from: Index,
}

/// Reply to an operator.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct OperatorReply {
    /// The number of the request.
    pub number: u64,
    /// The state of the goal.
    pub state: GoalState,
    /// The index of the latest configuration in the server's log.
    pub configuration: Index,
}

impl OperatorRequest {
    pub(super) fn put_fields(&self, b: &mut Fields) {
        b.put_words([self.number, self.configuration.0, self.reached_from.0]);
        match self.goal {
            Goal::Leader(server) => {
                b.put_u8(0);
                b.put_u16(server.0);
            }
            Goal::Voters(voters) => {
                b.put_u8(1);
                b.put_words(voters.words());
            }
        }
    }
}

impl OperatorReply {
    pub(super) fn put_fields(&self, b: &mut Fields) {
        b.put_words([self.number, self.configuration.0]);
        match self.state {
            GoalState::NotLeader { hint } => {
                b.put_u8(0);
                b.put_server(hint);
            }
            GoalState::Reached => b.put_u8(1),
            GoalState::UnderWay => b.put_u8(2),
            GoalState::Busy => b.put_u8(3),
            GoalState::Impossible => b.put_u8(4),
            GoalState::Outdated => b.put_u8(5),
        }
    }
}

pub(super) fn request(r: &mut Reader<'_>) -> Result<OperatorRequest, Malformed> {
    let (number, configuration, reached_from) = (r.u64()?, Index(r.u64()?), Index(r.u64()?));
    let goal = match r.u8()? {
        0 => Goal::Leader(ServerId(r.u16()?)),
        1 => Goal::Voters(r.members()?),
        _ => return Err(Malformed),
    };
    Ok(OperatorRequest { number, goal, configuration, reached_from })
}

pub(super) fn reply(r: &mut Reader<'_>) -> Result<OperatorReply, Malformed> {
    let (number, configuration) = (r.u64()?, Index(r.u64()?));
    let state = match r.u8()? {
        0 => GoalState::NotLeader { hint: r.server()? },
        1 => GoalState::Reached,
        2 => GoalState::UnderWay,
        3 => GoalState::Busy,
        4 => GoalState::Impossible,
        5 => GoalState::Outdated,
        _ => return Err(Malformed),
    };
    Ok(OperatorReply { number, state, configuration })
}
