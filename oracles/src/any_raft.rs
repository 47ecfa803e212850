//! Adds the oracles to the simulation of any Raft that reports [facts](crate::facts).

mod checks;
mod progress;
mod servers;

use std::cell::{OnceCell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use raft_async::moments::{LEADER_COMMITTED, LEADER_ELECTED, VOTE_GRANTED};
use sim_io::fs::{Disks, FSYNC_IN_FLIGHT};
use sim_io::nemesis::Aim;
use sim_io::simulation::{Parameters, Run, Simulation};
use sim_io::story::Tape;
use sim_ordered::OrderedMap;
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::trace::{EventCaptured, Kind, Payload};
use sim_runtime::verdict::{Category, Failure, Findings};
use sim_runtime::{Handle, NodeId};
use sim_world::records::{DirSynced, FsyncDone};

use crate::checks::{Topic, assumptions};
use crate::fact::Fact;
use crate::judge::reported::{ELECTION_BEGUN, LEADER_APPENDED, Reported};
use crate::property::{Names, Property, Report};
use crate::writes::Writes;
use progress::Waited;

/// The oracles for a Raft of your own. The manual has a tutorial: `sim-io/docs/start/raft.md`.
pub trait RaftOracles {
    /// Checks the [facts](crate::facts) that the processes report: the five safety properties, the rules on which they rest, and
    /// progress after the faults.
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

    /// The same without the rules that have these names in reports, for a Raft that departs from them on purpose. The table of checks
    /// names them.
    ///
    /// # Panics
    /// If no rule has one of the names.
    #[must_use]
    fn raft_oracles_without(self, rules: &[&str]) -> Self
    where
        Self: Sized,
    {
        assert!(rules.is_empty(), "only a `Simulation` can leave out rules");
        self.raft_oracles()
    }
}

impl<P: Parameters> RaftOracles for Simulation<P> {
    fn raft_oracles(self) -> Self {
        self.raft_oracles_without(&[])
    }

    fn raft_oracles_without(self, rules: &[&str]) -> Self {
        let disabled = Names::of(&rules.iter().copied().collect());
        let raft = assumptions().fold(self, |raft, (name, design)| raft.rule(name, design));

        raft.observe(move |run, world| {
            checks::declare(&world.handle(), disabled);
            let shared = run.shared::<OnceCell<Rc<Shared>>>();
            let shared = shared.get_or_init(|| Rc::new(Shared::new(run.processes())));
            world.attach(FactJudge::new(shared.clone(), disabled));
        })
        .judging_facts(move |run| wait_for_progress(run, disabled))
        .also_needing(|run, running| {
            let shared = run.shared::<OnceCell<Rc<Shared>>>();
            shared.get().is_none_or(|shared| progress::can_go_on(&shared.reported.borrow(), running))
        })
        .also_aiming_at(
            &[ELECTION_BEGUN, VOTE_GRANTED, LEADER_ELECTED, LEADER_APPENDED, LEADER_COMMITTED]
                .map(Aim::Point),
        )
        .also_aiming_at(&[Aim::Window(FSYNC_IN_FLIGHT)])
        .telling_state(servers_in_words)
        .strict_premises()
    }
}

/// What the judge shares with the task that waits for progress.
struct Shared {
    reported: RefCell<Reported>,
    /// Empty if the run has ended before that wait.
    waited: OnceCell<Waited>,
}

impl Shared {
    fn new(servers: Vec<NodeId>) -> Self {
        Self { reported: RefCell::new(Reported::new(servers)), waited: OnceCell::new() }
    }
}

async fn wait_for_progress<P: Parameters>(run: Run<P>, disabled: Names) {
    let shared = run.shared::<OnceCell<Rc<Shared>>>().get().cloned();
    // A run that has failed needs no further verdict.
    let is_needed = !Topic::Progress.is_off(disabled) && !Handle::current().has_failures();
    let Some(shared) = shared.filter(|_| is_needed) else { return };

    // The run itself ends one grace after the workloads, and would then say less about the servers.
    let config = run.config();
    let patience = Duration::from_millis((config.grace_ms / 10 * 9).saturating_sub(config.settle_ms));
    let waited = progress::wait(&shared.reported, config.lasting.as_ref(), patience).await;
    shared.waited.get_or_init(|| waited);
}

struct FactJudge {
    shared: Rc<Shared>,
    disabled: Names,
    writes: OrderedMap<NodeId, Writes>,
    events: Cursor,
}

impl FactJudge {
    fn new(shared: Rc<Shared>, disabled: Names) -> Self {
        Self { shared, disabled, writes: OrderedMap::new(), events: Cursor::default() }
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
        let report = &mut Report::new(found, self.disabled);
        let mut reported = self.shared.reported.borrow_mut();
        for (ordinal, record) in (view.first_fresh()..).zip(view.fresh()) {
            let fact = events.next_if(|event| event.record == ordinal).and_then(Fact::of);
            if reported.cluster().place(record.node).is_none() || reported.has_mistake {
                continue;
            }
            let writes = self.writes.entry(record.node).or_default();
            writes.observe(ordinal, record, &disks);
            report.set_record(Some(ordinal));
            if let Some(change) = reported.observe(record, fact, report)
                && !writes.is_empty()
            {
                reported.count_sync();
                writes.check(record.node, change, &disks, report);
            }
        }
    }

    fn finish(&mut self, view: &View<'_>, found: &mut Findings) {
        let reported = self.shared.reported.borrow();
        checks::conclude(&reported, self.disabled, view, found);
        if !Topic::Progress.is_off(self.disabled) {
            checks::conclude_progress(&reported, self.shared.waited.get(), view, found);
        }

        show_servers_of_stuck_run(&reported, found);

        for failure in &mut found.failures {
            let doubt = doubt_about_report(failure);
            failure.amend(|mut details| {
                details.sentence += doubt;
                details
            });
        }
    }
}

/// Continues the evidence of a violation that a wrong report can cause as well as a bug.
fn doubt_about_report(failure: &Failure) -> &'static str {
    match failure.category {
        Category::Invariant if failure.property == Property::Fidelity.name() => {
            "; if that is not so, check that it reports each change of its log before it writes it"
        }
        Category::Invariant if failure.property == Property::ExactlyOnce.name() => {
            "; if it has dropped the repetition, it must not report that with `facts::execute`"
        }
        Category::Invariant if failure.shape == "the applied index skips entries" => {
            "; if it has nothing to do for such an entry, it must still report it with `facts::apply`"
        }
        _ => "",
    }
}

/// The roles and logs of the servers say more than the list of the tasks that wait, so they take its place.
fn show_servers_of_stuck_run(reported: &Reported, found: &mut Findings) {
    let Some(failure) = found.failures.iter_mut().find(|failure| is_over_time(failure)) else { return };
    failure.amend(|mut details| {
        let reason = details.stuck.take().and_then(|stuck| stuck.reason);
        let lines = reason.into_iter().chain(servers::lines(reported));
        details.sentence = Vec::from_iter(lines).join("\n");
        details.sequel.clear();
        details
    });
}

fn is_over_time(failure: &Failure) -> bool {
    failure.category == Category::Stuck && failure.property == "time limit"
}

/// The state of each server at a failure.
fn servers_in_words(servers: &[NodeId], tape: &Tape, failure: &Failure) -> Vec<String> {
    if failure.property == Property::Liveness.name() || is_over_time(failure) {
        // Its evidence has them.
        return Vec::new();
    }
    let (mut reported, mut found) = (Reported::new(servers.to_vec()), Findings::default());
    let report = &mut Report::new(&mut found, Names::default());
    for (ordinal, record) in (0..failure.record).zip(&tape.records) {
        report.set_record(Some(ordinal));
        reported.observe(record, tape.event(ordinal).and_then(Fact::of), report);
    }
    let title = "Servers at the failure (4-6/2 stands for the entries 4 to 6, of term 2):".to_owned();
    [title].into_iter().chain(servers::lines(&reported)).collect()
}
