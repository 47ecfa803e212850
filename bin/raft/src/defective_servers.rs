//! Tests of the checks that no planted defect breaks. Each runs servers with one defect, and the same servers without it.

use oracles::internal::Instrumented;
use raft_async::types::{ClusterTime, Command, Index, Op, OpReply, Sequence, SessionId, Term};
use raft_async::{Halt, Kv, Malformed, Origin, Sessions, StateMachine, Store, moments};
use sim_io::nemesis::PlanConfig;
use sim_runner::scenario::Scenario;
use sim_runtime::probe;

use super::flags::{Profile, Raft};
use super::footprint::Measured;
use super::parameters::{self, Node, Parameters};
use super::session_table::CheckedSessions;

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Defect {
    None,
    SkipsVersions,
    NeverAcknowledges,
    ForgetsSessions,
    TimeRunsBackwards,
    EndlessSnapshot,
}

/// A store whose versions can grow in steps of two.
struct Versioned<const STEP: u64>(Kv);

impl<const STEP: u64> Store for Versioned<STEP> {
    fn execute(&mut self, origin: Origin, op: &Op) -> OpReply {
        match self.0.execute(origin, op) {
            OpReply::Done { version } => OpReply::Done { version: version * STEP },
            other => other,
        }
    }

    fn query(&self, op: &Op) -> OpReply {
        self.0.query(op)
    }

    fn save(&self) -> Vec<u8> {
        Store::save(&self.0)
    }

    fn restore(&mut self, state: &[u8]) -> Result<(), Malformed> {
        Store::restore(&mut self.0, state)
    }
}

/// Gives a state machine the commands that a defective leader would have logged.
struct Misled<M>(M, Defect);

impl<M: StateMachine> StateMachine for Misled<M> {
    fn apply(&mut self, index: Index, term: Term, command: &Command) -> Option<OpReply> {
        let mut command = *command;
        match (&mut command, self.1) {
            (Command::Client { ack_below, .. }, Defect::NeverAcknowledges) => *ack_below = Sequence(0),
            (Command::EndSessions { now, .. }, Defect::TimeRunsBackwards) => now.0 = (1 << 40) - index.0,
            _ => {}
        }
        let reply = self.0.apply(index, term, &command);
        reply.map(|reply| if self.1 == Defect::ForgetsSessions { OpReply::Forgotten } else { reply })
    }

    fn query(&self, op: &Op) -> OpReply {
        self.0.query(op)
    }

    fn cached_reply(&self, session: SessionId, sequence: Sequence) -> Option<OpReply> {
        self.0.cached_reply(session, sequence)
    }

    fn session_time(&self) -> Option<ClusterTime> {
        self.0.session_time()
    }

    fn save(&self) -> Vec<u8> {
        self.0.save()
    }

    fn restore(&mut self, index: Index, state: &[u8]) -> Result<(), Malformed> {
        self.0.restore(index, state)
    }
}

async fn server<const STEP: u64>(me: Node, defect: Defect) -> Result<(), Halt> {
    let _writing =
        (defect == Defect::EndlessSnapshot).then(|| probe::window(moments::SNAPSHOT_WRITTEN, None));

    let config = parameters::server_config(&me);
    let store = Measured::new(&me, || Versioned::<STEP>(Kv::without_tombstones()));
    let sessions = Sessions::new(Instrumented::of(store), config.planted);
    let machine = Instrumented::of(Misled(CheckedSessions::new(&me, sessions), defect));
    Err(raft_async::run(config, machine).await)
}

/// The shapes of the failures of a run without faults.
fn shapes(defect: Defect, duration_ms: u64, configure: fn(&mut Parameters)) -> Vec<String> {
    let raft = Raft {
        servers: Some(3),
        clients: Some(1),
        duration_ms: Some(duration_ms),
        ..Raft::of(Profile::Reference)
    };
    let raft = raft.simulation();
    let raft = match defect {
        Defect::SkipsVersions => raft.processes(3, move |me| server::<2>(me, defect)),
        _ => raft.processes(3, move |me| server::<1>(me, defect)),
    };
    let raft = raft.faults(PlanConfig::none());

    let mut timeline = raft.timeline(1);
    configure(&mut timeline.config.parameters);
    raft.replay(&timeline).findings.failures.into_iter().map(|failure| failure.shape).collect()
}

#[track_caller]
fn assert_found(defect: Defect, shape: &str, duration_ms: u64, configure: fn(&mut Parameters)) {
    let found = shapes(defect, duration_ms, configure);
    assert!(found.iter().any(|it| it == shape), "{found:?}");
    assert_eq!(shapes(Defect::None, duration_ms, configure), [""; 0]);
}

#[test]
fn a_version_grows_by_one() {
    assert_found(Defect::SkipsVersions, "a version does not grow by one", 1_000, |_| {});
}

#[test]
fn a_client_with_one_lane_needs_one_reply_whatever_the_entries_say() {
    assert_found(Defect::NeverAcknowledges, "a server keeps too many replies", 1_000, |it| {
        it.outstanding = 1;
        // The table is checked at the entries that tell the time.
        it.raft.session_timeout_ms = Some(1_000);
    });
}

#[test]
fn a_session_without_a_timeout_does_not_end() {
    let configure = |it: &mut Parameters| it.raft.session_timeout_ms = None;
    assert_found(Defect::ForgetsSessions, "a session without a timeout ends", 1_000, configure);
}

#[test]
fn the_time_of_sessions_grows() {
    let configure = |it: &mut Parameters| it.raft.session_timeout_ms = Some(1_000);
    assert_found(Defect::TimeRunsBackwards, "the time of sessions goes back", 2_000, configure);
}

#[test]
fn a_snapshot_is_finished() {
    let configure = |it: &mut Parameters| {
        it.raft.snapshot_interval = Some(1_000_000);
        it.think_max_us = 500_000;
    };
    assert_found(Defect::EndlessSnapshot, "a server does not finish its snapshot", 30_000, configure);
}
