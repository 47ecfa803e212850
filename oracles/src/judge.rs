//! The judge: decodes each record once, updates the model of the server, and calls the oracles that need the record.
//!
//! ```text
//!   records ──► Event ──┬─► oracles that need the state before the record (leader append-only, monotonicity)
//!                       ├─► model of the cluster
//!                       └─► oracles that need the state after it (all others)
//! ```
//!
//! This is the only module that calls oracles, and it defines their order. An optional [`RecordObserver`] receives all
//! events, too.
//!
//! Invariants: a record costs O(1) amortised; records of a step are checked in their order, disks after the step.

use std::path::PathBuf;
use std::time::Duration;

use linearizability::Verdict;
use raft_async::trace::{AppendReplySent, AppendSent, CommandAcknowledged, CommitAdvanced, EntryAppended};
use sim_runtime::NodeId;
use sim_runtime::invariant::{Invariant, View};
use sim_runtime::trace::{Down, Kind, Record};
use sim_runtime::verdict::{Category, Findings};

use crate::beliefs::Beliefs;
use crate::checks::{Judged, Topic};
use crate::clients::Recorder;
use crate::cluster::{Appended, Cluster};
use crate::config::JudgeConfig;
use crate::decisions::{Clock, Decisions, Step};
use crate::disk_state::{DiskCache, DiskState, SimulatedDisks};
use crate::durability::Durability;
use crate::durable_index;
use crate::election_safety::{ElectionSafety, Evidence};
use crate::event::{Event, KINDS_OF_SERVERS, decode};
use crate::exactly_once::ExactlyOnce;
use crate::executions::Executions;
use crate::fidelity::Fidelity;
use crate::guards::{Guards, Known};
use crate::leader_completeness::{ClaimKind, LeaderCompleteness};
use crate::liveness::Liveness;
use crate::log_tree::Prefix;
use crate::monotonicity::Monotonicity;
use crate::observer::RecordObserver;
use crate::property::{Names, Property, Report};
use crate::records::{Acknowledged, Applied, Executed, Invoked};
use crate::replica::HardState;
use crate::session_ends::SessionEnds;
use crate::state_machine_safety::StateMachineSafety;
use crate::states::States;
use crate::{leader_append_only, log_matching, premises};

mod checks;
mod rare;
pub(crate) mod reported;

/// The judge of a run.
#[derive(Debug)]
pub struct Judge<C = ()> {
    dir: PathBuf,
    disk_cache: DiskCache,
    checkers: Checkers,
    beliefs: Option<Beliefs>,
    observer: C,
}

/// All oracles, and the state that they share.
#[derive(Debug)]
struct Checkers {
    clients: Option<Recorder>,
    options: linearizability::Options,
    disabled: Names,
    cluster: Cluster,
    states: States,
    /// Operations that any server has ever executed.
    executed: Executions,
    election_safety: ElectionSafety,
    leader_completeness: LeaderCompleteness,
    state_machine_safety: StateMachineSafety,
    monotonicity: Monotonicity,
    durability: Durability,
    exactly_once: ExactlyOnce,
    session_ends: Option<SessionEnds>,
    liveness: Liveness,
    fidelity: Fidelity,
    guards: Option<Guards>,
    decisions: Option<Decisions>,
    judged: Judged,
    has_settled: bool,
    acknowledged: u64,
}

impl Judge {
    /// A judge for a new run.
    ///
    /// # Panics
    /// If `disabled` contains an unknown name.
    pub fn new(config: JudgeConfig) -> Self {
        let servers = config.servers.len();
        let liveness = Liveness::new(&config);
        let checkers = Checkers {
            clients: config.clients,
            options: config.linearizability,
            disabled: Names::of(&config.disabled),
            cluster: Cluster::new(&config.servers),
            states: States::new(servers),
            executed: Executions::default(),
            election_safety: ElectionSafety::default(),
            leader_completeness: LeaderCompleteness::default(),
            state_machine_safety: StateMachineSafety::default(),
            monotonicity: Monotonicity::new(servers),
            durability: Durability::default(),
            exactly_once: ExactlyOnce::default(),
            session_ends: None,
            liveness,
            fidelity: Fidelity::new(config.sweeps),
            guards: None,
            decisions: None,
            judged: Judged::default(),
            has_settled: false,
            acknowledged: 0,
        };
        Self { dir: config.dir, disk_cache: DiskCache::default(), checkers, beliefs: None, observer: () }
    }

    /// Also compares the beliefs of servers with the truth: configurations, leases and pre-votes. A wrong belief is a broken
    /// protocol rule. This needs the clocks of a world, so [`Judge::step`] leaves it out.
    #[must_use]
    pub fn comparing_beliefs(mut self, shortest_election_timeout: Duration) -> Self {
        self.beliefs = Some(Beliefs::new(self.checkers.cluster.servers().len(), shortest_election_timeout));
        self
    }

    /// Also takes each decision of the servers of `raft-async` a second time. They have this configuration.
    #[must_use]
    pub fn repeating_decisions(mut self, config: raft_async::Config) -> Self {
        self.checkers.guards.get_or_insert_default().known =
            Known { terms: true, votes: true, durable_votes: true };
        self.checkers.decisions = Some(Decisions::new(self.checkers.cluster.servers().len(), config));
        self
    }

    /// Also checks that no session ends before it has been idle for this long, in true time.
    #[must_use]
    pub fn sessions_last(mut self, at_least: Duration) -> Self {
        self.checkers.session_ends = Some(SessionEnds::new(at_least));
        self
    }

    /// The same judge with an observer.
    pub fn with<C: RecordObserver>(self, observer: C) -> Judge<C> {
        let Self { dir, disk_cache, checkers, beliefs, observer: () } = self;
        Judge { dir, disk_cache, checkers, beliefs, observer }
    }
}

/// For scenes, which have no world.
#[cfg(test)]
impl Judge {
    /// Checks the records of one step. `first` is the ordinal of the first one.
    pub(crate) fn step(
        &mut self,
        first: u64,
        records: &[Record],
        disks: &impl DiskState,
        found: &mut Findings,
    ) {
        self.checkers.step(first, records, disks, &|_| 0, &mut self.observer, found);
    }

    /// Runs the checks for the end of a run.
    pub(crate) fn end(&mut self, disks: &impl DiskState, found: &mut Findings) {
        self.checkers.end(disks, found);
    }
}

impl<C> Judge<C> {
    /// Its model of the servers.
    pub fn cluster(&self) -> &Cluster {
        &self.checkers.cluster
    }
}

impl<C: RecordObserver> Invariant for Judge<C> {
    fn name(&self) -> &'static str {
        "raft"
    }

    fn check_name(&self) -> Option<String> {
        None
    }

    fn concerns(&self, kind: Kind) -> bool {
        Event::of(kind).is_some()
            || self.beliefs.is_some() && Beliefs::concerns(kind)
            || self.checkers.decisions.is_some() && Decisions::concerns(kind)
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        let disks = SimulatedDisks::new(view, &self.dir, &self.disk_cache);
        self.checkers.step(
            view.first_fresh(),
            view.fresh(),
            &disks,
            &|node| view.clock_ns(node),
            &mut self.observer,
            found,
        );
        if let Some(beliefs) = &mut self.beliefs {
            beliefs.step(
                view.first_fresh(),
                view.fresh(),
                &self.checkers.cluster,
                |node| view.clock_ns(node),
                found,
            );
        }
    }

    fn finish(&mut self, view: &View<'_>, found: &mut Findings) {
        self.checkers.end(&SimulatedDisks::new(view, &self.dir, &self.disk_cache), found);
        self.checkers.conclude_checks(view, found);
        self.observer.finish(view);
    }
}

impl Checkers {
    fn step(
        &mut self,
        first: u64,
        records: &[Record],
        disks: &impl DiskState,
        clock: Clock<'_>,
        observer: &mut impl RecordObserver,
        found: &mut Findings,
    ) {
        let mut report = Report::new(found, self.disabled);
        for (ordinal, record) in (first..).zip(records) {
            if KINDS_OF_SERVERS.contains(&record.kind.0)
                && let (Some(decisions), Some(at)) = (&mut self.decisions, self.cluster.place(record.node))
            {
                report.set_record(Some(ordinal));
                decisions.observe(
                    record,
                    &mut Step {
                        cluster: &self.cluster,
                        at,
                        clock,
                        judged: &mut self.judged,
                        report: &mut report,
                    },
                );
            }
            if let Some(event) = Event::of(record.kind) {
                report.set_record((record.node != NodeId::HOST).then_some(ordinal));
                self.event(event, record, disks, &mut report);
                observer.observe(event, record);
            }
        }
        self.fidelity.step_ends(&self.cluster, disks, &mut report);
        observer.step_ends(&self.cluster);
    }

    fn end(&mut self, disks: &impl DiskState, found: &mut Findings) {
        let mut report = Report::new(found, self.disabled);
        self.fidelity.run_ends(&self.cluster, disks, &mut report);
        self.judge_clients(&mut report);
    }

    fn judge_clients(&mut self, report: &mut Report<'_>) {
        let Some(clients) = &self.clients else { return };
        match clients.judge(&self.options) {
            Verdict::Linearizable(_) => self.judged.add(Topic::Linearizability, self.acknowledged),
            Verdict::Violation(violation) => {
                let evidence = || format!("key k{}: {}", violation.key, violation.explanation);
                let shape = "no order of the operations explains the answers";
                report.failure(Category::Linearizability, Property::Linearizability, shape, evidence);
            }
            Verdict::Undecided(keys) => {
                let evidence = || format!("the budget ended before keys {keys:?} were decided");
                let shape = "the budget ended";
                report.failure(Category::Undecided, Property::Linearizability, shape, evidence);
            }
        }
        if self.acknowledged == 0 {
            report.idle(format!("{} operations were begun, none completed", clients.len()));
        }
    }

    fn event(&mut self, event: Event, record: &Record, disks: &impl DiskState, report: &mut Report<'_>) {
        match self.cluster.place(record.node) {
            Some(at) => self.server_event(at, event, record, disks, report),
            None => self.other_event(event, record, report),
        }
    }

    /// The frequent events have a function each, and the others share one, so that the frequent path stays small.
    #[inline(never)]
    fn server_event(
        &mut self,
        at: usize,
        event: Event,
        record: &Record,
        disks: &impl DiskState,
        report: &mut Report<'_>,
    ) {
        match event {
            Event::FsyncDone | Event::DirSynced => self.synced(at, disks, report),
            Event::EntryAppended => self.entry_appended(at, record, report),
            Event::EntryWritten => self.entry_written(at, record, disks, report),
            Event::CommitAdvanced => self.commit_advanced(at, record, report),
            Event::AppendSent => self.append_sent(at, record, report),
            Event::AppendReplySent => self.append_answered(at, record, report),
            Event::CommandAcknowledged => self.command_acknowledged(at, record, report),
            Event::Applied => self.applied(at, record, report),
            Event::Executed => self.executed(at, record, report),
            Event::NodeUp
            | Event::NodeDown
            | Event::FileResized
            | Event::NameChanged
            | Event::Became
            | Event::HardStateWritten
            | Event::LogTruncated
            | Event::Recovered
            | Event::VoteRequestSent
            | Event::VoteReplySent
            | Event::VoteCounted
            | Event::ReadServed
            | Event::LogSummary
            | Event::SnapshotStored
            | Event::SnapshotInstalled
            | Event::LogCompacted
            | Event::ConfigurationNamed
            | Event::Saved
            | Event::Restored => self.rare_event(at, event, record, disks, report),
            Event::Invoked
            | Event::Acknowledged
            | Event::Unknown
            | Event::Healed
            | Event::Quiesced
            | Event::Settled => self.other_event(event, record, report),
        }
    }

    fn went_down(&mut self, at: usize, how: Down) {
        self.cluster.server_mut(at).went_down(how);
        self.liveness.went_down(at, how);
        self.fidelity.went_down(at);
    }

    #[inline(never)]
    fn synced(&mut self, at: usize, disks: &impl DiskState, report: &mut Report<'_>) {
        self.fidelity.uses_disk(at, report.record());
        let before = self.cluster.server(at).durable_hard;
        self.judged.add(Topic::Durability, self.cluster.server(at).last_written.is_some().into());
        if let Some(now) = self.cluster.synced(at, disks) {
            self.monotonicity.syncs(at, now, report.record());
            premises::saves(self.cluster.server(at).node(), before, now, report);
        }
    }

    #[inline(never)]
    fn entry_written(&mut self, at: usize, record: &Record, disks: &impl DiskState, report: &mut Report<'_>) {
        let entry = decode(record);
        log_matching::writes(&self.cluster, at, &entry, disks, report);
        self.change_files(at, report, |cluster| cluster.entry_written(at, &entry));
    }

    /// Applies a `change` of the files of a server to its model.
    #[inline]
    fn change_files(&mut self, at: usize, report: &mut Report<'_>, change: impl FnOnce(&mut Cluster)) {
        let before = self.cluster.server(at).durable_index();
        change(&mut self.cluster);
        if self.decisions.is_some() {
            durable_index::changes_files(self.cluster.server(at), before, report);
        }
    }

    #[inline(never)]
    fn commit_advanced(&mut self, at: usize, record: &Record, report: &mut Report<'_>) {
        let moved: CommitAdvanced = decode(record);
        Monotonicity::commits(&self.cluster, at, &moved, report);
        self.cluster.server_mut(at).committed(&moved);
        self.judged.add(Topic::Commits, 1);
        self.liveness.commits(moved.index);
        // An entry that is committed before it is in the log is claimed when it is appended.
        let server = self.cluster.server(at);
        let covered = server.log_to(moved.index.min(server.last_index()));
        if let Some(log) = covered {
            self.claim(at, log, moved.term, ClaimKind::Committed, report);
        }
    }

    #[inline(never)]
    fn append_sent(&mut self, at: usize, record: &Record, report: &mut Report<'_>) {
        let sent: AppendSent = decode(record);
        self.election_safety.leads(record.owner(), sent.term, Evidence::Sends, report);
        self.monotonicity.sends(at, HardState { term: sent.term, vote: 0 }, report.record());
        premises::sends(self.cluster.server(at), sent.term, report);
    }

    #[inline(never)]
    fn command_acknowledged(&mut self, at: usize, record: &Record, report: &mut Report<'_>) {
        let told: CommandAcknowledged = decode(record);
        if let Some(log) = self.cluster.server(at).log_to(told.index) {
            self.claim(at, log, told.term, ClaimKind::Acknowledged, report);
        }
    }

    #[inline(never)]
    fn entry_appended(&mut self, at: usize, record: &Record, report: &mut Report<'_>) {
        let entry: EntryAppended = decode(record);
        if let Some(sessions) = &mut self.session_ends {
            sessions.appended(record.time_ns, &entry, report.record());
        }
        if self.cluster.server(at).log_unknown {
            return;
        }
        self.judged.add(Topic::Logs, 1);
        self.cluster.tree.record = report.record();
        leader_append_only::appends(&self.cluster, at, &entry, report);
        match self.cluster.entry_appended(at, &entry) {
            Appended::AtEnd { prefix, new } => {
                if new {
                    log_matching::holds(&self.cluster, at, prefix, report);
                }
                if let Some(guards) = &self.guards {
                    guards.appends(&self.cluster, at, prefix, new, report);
                }
                let server = self.cluster.server(at);
                if entry.index <= server.commit {
                    let term = server.commit_term;
                    self.claim(at, prefix, term, ClaimKind::Committed, report);
                }
            }
            Appended::Again => {}
            Appended::Replaced(logs) => {
                for log in logs {
                    log_matching::holds(&self.cluster, at, log, report);
                }
            }
            Appended::Gap => {
                let server = self.cluster.server(at);
                report.violation(Property::Fidelity, "an entry is appended behind a hole", || {
                    format!(
                        "{} appends entry {} to a log of {}",
                        server.node(),
                        entry.index,
                        server.last_index()
                    )
                });
            }
        }
    }

    /// A server treats a log as committed.
    #[inline]
    fn claim(&mut self, at: usize, log: Prefix, term: u64, how: ClaimKind, report: &mut Report<'_>) {
        if self.leader_completeness.claim(&self.cluster, at, log, term, how, report) {
            premises::first_claim(&self.cluster, at, log, report);
        }
    }

    #[inline(never)]
    fn append_answered(&mut self, at: usize, record: &Record, report: &mut Report<'_>) {
        let answer: AppendReplySent = decode(record);
        self.monotonicity.sends(at, HardState { term: answer.term, vote: 0 }, report.record());
        self.judged.add(Topic::Acknowledgements, (answer.match_index > 0).into());
        premises::answers_append(self.cluster.server(at), &answer, report);
        premises::sends(self.cluster.server(at), answer.term, report);
    }

    #[inline(never)]
    fn applied(&mut self, at: usize, record: &Record, report: &mut Report<'_>) {
        let applied: Applied = decode(record);
        self.judged.add(Topic::StateMachines, 1);
        Monotonicity::applies(&self.cluster, at, &applied, report);
        let server = self.cluster.server_mut(at);
        server.applied = applied.index;
        let (node, term) = (server.node(), server.hard.term);
        self.state_machine_safety.applies(node, &applied, report);
        ExactlyOnce::applies(&mut self.states, at, node, &applied, report);
        if let Some(sessions) = &mut self.session_ends {
            sessions.applies(node, record.time_ns, &applied, report);
        }
        if let Some(log) = self.cluster.entry(at, applied.index, applied.term) {
            self.claim(at, log, term, ClaimKind::Applied, report);
        }
    }

    #[inline(never)]
    fn executed(&mut self, at: usize, record: &Record, report: &mut Report<'_>) {
        let executed: Executed = decode(record);
        self.judged.add(Topic::Sessions, 1);
        ExactlyOnce::executes(&mut self.states, at, record.node, &executed, report);
        self.executed.entry(executed.session, executed.sequence).index = executed.index;
    }

    fn invoked(&mut self, record: &Record, invoked: &Invoked, ordinal: u64) {
        self.exactly_once.invoked(invoked);
        if let Some(sessions) = &mut self.session_ends {
            sessions.invoked(record.time_ns, invoked, ordinal);
        }
        self.liveness.invoked(record.node, record.time_ns, invoked, ordinal);
    }

    fn acknowledged(&mut self, record: &Record, told: &Acknowledged, report: &mut Report<'_>) {
        self.acknowledged += 1;
        let client = record.node;
        self.liveness.acknowledged(client, told.session, told.sequence);
        self.durability.acknowledged(client, record.time_ns, report.record(), told);
        self.exactly_once.acknowledged(client, told, report);
        let executed = self.executed.get(told.session, told.sequence).index != 0;
        premises::acknowledges(client, told, executed, report);
    }

    fn settled(&mut self, record: &Record, report: &mut Report<'_>) {
        let running = self.cluster.servers().iter().filter(|server| server.up);
        self.judged.add(Topic::Progress, running.count() as u64);
        self.has_settled = true;

        self.liveness.settled(&self.cluster, record.time_ns, report);
        self.durability.settled(&self.cluster, &self.states, report);
    }
}
