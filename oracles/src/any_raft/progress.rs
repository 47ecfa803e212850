//! After the faults, a Raft that reports facts must have a leader, and its running voters must catch up with that leader.
//!
//! A voter need not know the leader's present commit index, because some designs send it only with further entries. Nor need a
//! leader commit anything in a term without a request. So the *target* is the commit index that the leader had when it appended its
//! latest entry, and it binds only the voters that have been running since then.
//!
//! Not here: the progress of the included Raft, whose clients are known (`liveness.rs`).

use std::cell::RefCell;
use std::time::Duration;

use raft_async::membership::Members;
use raft_async::types::{RoleKind, ServerId};
use sim_io::simulation::LastingFault;
use sim_io::time::{Instant, sleep};
use sim_runtime::NodeId;

use crate::fact::Function;
use crate::judge::reported::Reported;
use crate::quorum::Quorums;
use crate::replica::Replica;

const LOOK_EVERY: Duration = Duration::from_millis(20);

/// How far a cluster is from what the rule requires.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Standing {
    /// So many running voters have reached the target.
    CaughtUp(u64),
    /// Why the rule requires nothing of this run.
    Exempt(&'static str),
    NoLeader,
    Behind(Lag),
}

/// A voter that has not reached the target.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Lag {
    pub(super) node: NodeId,
    pub(super) leader: NodeId,
    pub(super) step: Step,
    pub(super) reached: u64,
    pub(super) target: u64,
}

/// What a voter does with an entry, in this order.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Step {
    Commit,
    Apply,
}

/// The end of the wait for the voters.
#[derive(Clone, Debug)]
pub(super) struct Waited {
    pub(super) standing: Standing,
    pub(super) time: Duration,
    /// Whether the voter that is behind has come further in the second half of that time.
    pub(super) was_advancing: bool,
}

/// Waits for at most `patience` until the rule holds. It takes no time if the rule already does.
pub(super) async fn wait(
    reported: &RefCell<Reported>,
    lasting: Option<&LastingFault>,
    patience: Duration,
) -> Waited {
    let began = Instant::now();
    let mut halfway = None;
    loop {
        let standing = standing(&reported.borrow(), lasting);
        let time = began.elapsed();
        if time >= patience / 2 && halfway.is_none() {
            halfway = Some(standing.clone());
        }

        let is_open = matches!(standing, Standing::NoLeader | Standing::Behind(_));
        if !is_open || time + LOOK_EVERY > patience {
            let was_advancing = match (&halfway, &standing) {
                (Some(Standing::Behind(then)), Standing::Behind(now)) => {
                    then.node != now.node || then.reached != now.reached
                }
                _ => false,
            };
            return Waited { standing, time, was_advancing };
        }
        sleep(LOOK_EVERY).await;
    }
}

fn standing(reported: &Reported, lasting: Option<&LastingFault>) -> Standing {
    if let Some(why) = exemption(reported, lasting) {
        return Standing::Exempt(why);
    }

    let cluster = reported.cluster();
    let running = || cluster.servers().iter().enumerate().filter(|(_, server)| server.up);
    let leaders = running().filter(|(_, server)| server.role == RoleKind::Leader);
    let Some((leader_at, leader)) = leaders.max_by_key(|(_, server)| server.hard.term) else {
        let up: Members = running().map(|(_, server)| id_of(server)).collect();
        let can_elect = running().any(|(at, _)| cluster.configuration_of(at).is_quorum(up));
        return if can_elect {
            Standing::NoLeader
        } else {
            Standing::Exempt("too few servers run at the end")
        };
    };

    let voters = cluster.configuration_of(leader_at).all_voters();
    let running_voters = || running().filter(|(_, server)| voters.contains(id_of(server)));
    match running_voters().find_map(|(at, _)| lag_of(reported, at, leader_at, leader)) {
        Some(lag) => Standing::Behind(lag),
        None => Standing::CaughtUp(running_voters().count() as u64),
    }
}

fn exemption(reported: &Reported, lasting: Option<&LastingFault>) -> Option<&'static str> {
    if !reported.called.contains(&Function::Role) || reported.judged().lacks_leader() {
        return Some("no server has reported that it leads");
    }
    // The leader may not reach one voter, which then ends term after term.
    matches!(lasting, Some(LastingFault::Cut(..))).then_some("a link stays cut")
}

/// Whether each of the `running` servers has a quorum of its voters among them.
pub(super) fn can_go_on(reported: &Reported, running: &[NodeId]) -> bool {
    let cluster = reported.cluster();
    let up: Members = running.iter().map(|node| ServerId(node.0)).collect();
    let mut places = running.iter().filter_map(|node| cluster.place(*node));

    !reported.called.contains(&Function::Members)
        || places.all(|at| cluster.configuration_of(at).is_quorum(up))
}

fn lag_of(reported: &Reported, at: usize, leader_at: usize, leader: &Replica) -> Option<Lag> {
    let advances = &reported.advances;
    let own = &advances.servers[at];
    let append =
        advances.servers[leader_at].latest_append.filter(|append| append.term == leader.hard.term)?;
    if append.time_ns < own.started_ns || reported.has_lost_track {
        return None;
    }

    let node = reported.cluster().server(at).node();
    let lag = |step, reached, target| {
        (reached < target).then_some(Lag { node, leader: leader.node(), step, reached, target })
    };
    // A server that applies an entry has committed it, even if it reports no commits.
    let has_commits = reported.called.contains(&Function::Commit);
    let of_commit = lag(Step::Commit, own.committed.max(own.applied), append.commit).filter(|_| has_commits);
    of_commit.or_else(|| lag(Step::Apply, own.applied, advances.last_to_apply(append.commit)))
}

fn id_of(server: &Replica) -> ServerId {
    ServerId(server.node().0)
}
