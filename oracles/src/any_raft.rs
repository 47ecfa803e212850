//! Adds the oracles to the simulation of any Raft that reports [facts](crate::facts).

mod checks;

use raft_async::moments::{LEADER_COMMITTED, LEADER_ELECTED, VOTE_GRANTED};
use sim_io::fs::{Disks, FSYNC_IN_FLIGHT};
use sim_io::nemesis::Aim;
use sim_io::records::{DirSynced, FsyncDone};
use sim_io::simulation::{Parameters, Simulation};
use sim_io::story::Tape;
use sim_ordered::OrderedMap;
use sim_runtime::NodeId;
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::trace::{EventCaptured, Kind, Payload};
use sim_runtime::verdict::{Category, Failure, Findings};

use crate::cluster::Cluster;
use crate::facts::Fact;
use crate::judge::reported::{ELECTION_BEGUN, LEADER_APPENDED, Reported};
use crate::property::{Names, Property, Report};
use crate::replica::Replica;
use crate::writes::Writes;

/// The oracles for a Raft of your own. The manual has a tutorial: `sim-io/docs/start/raft.md`.
pub trait RaftOracles {
    /// Checks the [facts](crate::facts) that the processes report: the five safety properties, and the rules on which they rest.
    /// A broken rule fails the run, unless [`Simulation::lenient_premises`] follows. Some faults are aimed at elections, leaders
    /// and syncs, and explanations show the logs of the servers.
    ///
    /// ```
    /// use oracles::facts::{self, Role};
    /// use oracles::RaftOracles;
    /// use sim_io::{Scenario, Simulation};
    ///
    /// let raft = Simulation::new("raft").processes(3, |_| async { facts::role(1, Role::Leader) }).raft_oracles();
    /// assert_eq!(raft.run_seed(1).findings.first().unwrap().property, "election safety");
    /// ```
    #[must_use]
    fn raft_oracles(self) -> Self;
}

impl<P: Parameters> RaftOracles for Simulation<P> {
    fn raft_oracles(self) -> Self {
        self.observe(|run, world| {
            checks::declare(&world.handle(), Names::default());
            world.attach(FactJudge::new(run.processes()));
        })
        .judging_facts(|_| async {})
        .also_aiming_at(
            &[ELECTION_BEGUN, VOTE_GRANTED, LEADER_ELECTED, LEADER_APPENDED, LEADER_COMMITTED]
                .map(Aim::Point),
        )
        .also_aiming_at(&[Aim::Window(FSYNC_IN_FLIGHT)])
        .telling_state(servers_in_words)
        .strict_premises()
    }
}

struct FactJudge {
    reported: Reported,
    writes: OrderedMap<NodeId, Writes>,
    events: Cursor,
}

impl FactJudge {
    fn new(servers: Vec<NodeId>) -> Self {
        let (writes, events) = Default::default();
        Self { reported: Reported::new(servers), writes, events }
    }
}

impl Invariant for FactJudge {
    fn name(&self) -> &'static str {
        "raft"
    }

    fn concerns(&self, kind: Kind) -> bool {
        matches!(kind, EventCaptured::KIND | FsyncDone::KIND | DirSynced::KIND)
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        let (mut events, disks) = (view.events(&mut self.events).iter().peekable(), view.device::<Disks>());
        let report = &mut Report::new(found, Names::default());
        for (ordinal, record) in (view.first_fresh()..).zip(view.fresh()) {
            let fact = events.next_if(|event| event.record == ordinal).and_then(Fact::of);
            if self.reported.cluster().place(record.node).is_none() {
                continue;
            }
            let writes = self.writes.entry(record.node).or_default();
            writes.observe(ordinal, record, &disks);
            report.set_record(Some(ordinal));
            if let Some(change) = self.reported.observe(record, fact, report)
                && !writes.is_empty()
            {
                self.reported.count_sync();
                writes.check(record.node, change, &disks, report);
            }
        }
    }

    fn finish(&mut self, view: &View<'_>, found: &mut Findings) {
        checks::conclude(&self.reported, Names::default(), view, found);
        let is_of_model = |it: &&mut Failure| {
            (it.category, &*it.property) == (Category::Invariant, Property::Fidelity.name())
        };
        for failure in found.failures.iter_mut().filter(is_of_model) {
            failure.evidence +=
                "; if that is not so, check that it reports each change of its log before it writes it";
        }
    }
}

/// The state of each server at a failure.
fn servers_in_words(servers: &[NodeId], tape: &Tape, failure: &Failure) -> Vec<String> {
    let (mut reported, mut found) = (Reported::new(servers.to_vec()), Findings::default());
    let report = &mut Report::new(&mut found, Names::default());
    for (ordinal, record) in (0..failure.record).zip(&tape.records) {
        report.set_record(Some(ordinal));
        reported.observe(record, tape.event(ordinal).and_then(Fact::of), report);
    }
    let cluster = reported.cluster();
    let line = |server: &Replica| {
        let role = if server.up { format!("{:?}", server.role).to_lowercase() } else { "down".to_owned() };
        let (node, log) = (server.node(), log_in_words(cluster, server));
        format!(
            "  {node}: {role}, {}, commit {}, applied {}{log}",
            server.hard, server.commit, server.applied
        )
    };
    let title = "Servers at the failure (4-6/2 stands for the entries 4 to 6, of term 2):".to_owned();
    [title].into_iter().chain(cluster.servers().iter().map(line)).collect()
}

fn log_in_words(cluster: &Cluster, server: &Replica) -> String {
    const MOST_TERMS: usize = 5;
    let entries = Vec::from_iter(
        server.log.iter().map(|slot| (cluster.tree.index(slot.prefix), cluster.tree.term(slot.prefix))),
    );
    let of_term = |entries: &[(u64, u64)]| match *entries {
        [(first, term), .., (last, _)] => format!("{first}-{last}/{term}"),
        _ => format!("{}/{}", entries[0].0, entries[0].1),
    };
    let terms: Vec<String> = entries.chunk_by(|one, next| one.1 == next.1).map(of_term).collect();
    match terms.len() {
        _ if server.log_unknown => String::new(),
        0 => ", no entries".to_owned(),
        1..=MOST_TERMS => format!(", log {}", terms.join(" ")),
        all => format!(", log .. {}", terms[all - MOST_TERMS..].join(" ")),
    }
}
