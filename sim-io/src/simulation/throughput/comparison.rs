//! One comparison: waits for a steady rate, strikes a minority, and judges the slowest window.
//!
//! Time passes in *steps* of one timeout, with a sample of the operations after each.
//!
//! Invariant: a failure has a faster period before the slow one and after it. So workloads that run out of work, also by shrinking, are
//! not taken for a slowdown.

use std::ops::Range;
use std::rc::Rc;
use std::time::Duration;

use futures::future::join;
use sim_runner::hang::Slowdown;
use sim_runtime::check::{CheckHandle, Reason, Why};
use sim_runtime::details::Details;
use sim_runtime::probe::Role;
use sim_runtime::time::sleep;
use sim_runtime::verdict::Category;
use sim_runtime::words::{counted, grouped};
use sim_runtime::{Handle, NodeId, World};
use sim_world::nemesis::{self, Begun, Pacing};

use super::THROUGHPUT;
use super::fault::{MOST_WINDOWS, MinorityFault};
use super::waits::Overdue;
use super::watch::{PremiseWatch, Seen};
use crate::checks::{OPERATIONS_FAILED, OPERATIONS_OK};
use crate::plan::ids::FIRST_OF_MINORITY;
use crate::plan::{Action, Entry, Plan, Table, Trigger};
use crate::simulation::{CoreRun, MS, Quorum, lasting};

/// The limit for the first operation, and for the calm period.
const MOST_STEPS: usize = 40;

/// After the first operation, the other clients get so long to find the leader.
const WARM_UP_STEPS: usize = 2;

/// The calm period has at least so many steps and operations. Even with random arrivals, a loss is then over four standard deviations.
const CALM_STEPS: usize = 3;
const CALM_OPERATIONS: u64 = 60;

/// A window is as long as the calm period, and at least so long. So a program may stand still for five timeouts while it detects the fault.
const WINDOW_STEPS: usize = 10;

/// A loss leaves less than one in so many operations. A correct program can lose a third, since its quorum now needs its slower members.
const LOSS_FACTOR: f64 = 2.5;

/// After a loss, the rate has so many windows to return.
const RETURN_WINDOWS: usize = 8;

/// The length of the longest comparison: the start, the calm period, the fault, the catch-up and the return.
pub(super) const LONGEST_STEPS: usize =
    WARM_UP_STEPS + (2 + MOST_WINDOWS as usize + 1 + RETURN_WINDOWS) * MOST_STEPS;

/// Why a run has no verdict.
enum Unjudged {
    NotApplicable(&'static str),
    Undecided(Reason, Why),
}

fn incomplete(why: impl Into<Why>) -> Unjudged {
    Unjudged::Undecided(Reason::Incomplete, why.into())
}

#[derive(Copy, Clone)]
struct Sample {
    time_ns: u64,
    operations: u64,
    /// The leader, and a number that changes with each election.
    tenure: Option<(NodeId, u64)>,
}

/// The time between two samples.
#[derive(Copy, Clone)]
struct Period {
    from: Sample,
    to: Sample,
}

impl Period {
    fn operations(self) -> u64 {
        self.to.operations - self.from.operations
    }

    fn times_ns(self) -> Range<u64> {
        self.from.time_ns..self.to.time_ns
    }

    fn per_second(self) -> f64 {
        self.operations() as f64 * 1e9 / (self.to.time_ns - self.from.time_ns) as f64
    }

    fn is_loss_from(self, usual: Self) -> bool {
        self.per_second() * LOSS_FACTOR < usual.per_second()
    }

    fn rate(self) -> String {
        match self.per_second() {
            rate if rate < 10.0 && self.operations() > 0 => format!("{rate:.2}"),
            rate => grouped(rate.round() as u64),
        }
    }

    fn times(self) -> String {
        format!("{} to {} ms", self.from.time_ns / MS, self.to.time_ns / MS)
    }
}

/// The slowest of the `windows` in which the healthy servers have lost most of the work.
///
/// Clients that use the minority lose time there, however good the servers are. `overdue` then has their waits for the others.
fn worst_loss(
    mut windows: Vec<Period>,
    calm: Period,
    overdue: Option<&Overdue>,
) -> Result<Option<Period>, Unjudged> {
    if windows.is_empty() {
        return Err(incomplete("the leader has changed, which the minority may have caused"));
    }
    let has_work = windows.iter().all(|window| window.operations() > 0);

    windows.retain(|window| window.is_loss_from(calm));
    windows.retain(|window| overdue.is_none_or(|overdue| overdue.fills(&window.times_ns())));
    match windows.into_iter().min_by_key(|window| window.operations()) {
        None if !has_work => {
            let help = "let a client ask another server after a timeout";
            Err(incomplete(Why::with_help("the clients have only waited for the minority", help)))
        }
        slowest => Ok(slowest),
    }
}

/// The check of one run.
pub(in crate::simulation) struct Comparison {
    world: Handle,
    run: CoreRun,
    check: CheckHandle,
    quorum: Quorum,
    leader: Option<Role>,
    /// `None` if this run compares nothing.
    fault: Option<MinorityFault>,
    seen: Rc<Seen>,
    begun: Begun,
}

impl Comparison {
    pub(super) fn new(
        run: &CoreRun,
        world: &mut World,
        quorum: Quorum,
        leader: Option<Role>,
        fault: Option<MinorityFault>,
    ) -> Self {
        let check = world.handle().check(THROUGHPUT);
        check.scope("a fault of a minority leaves at least 40 % of it");

        let seen = Rc::<Seen>::default();
        if fault.is_some() {
            world.watch_rare(PremiseWatch {
                seen: seen.clone(),
                last_process: NodeId(run.config().processes),
            });
        }
        Self {
            world: world.handle(),
            run: run.clone(),
            check,
            quorum,
            leader,
            fault,
            seen,
            begun: Begun::default(),
        }
    }

    /// Called at the first step of a run. While the world is built, this would be taken to hold for every seed.
    pub(in crate::simulation) fn note_start(&self) {
        if self.fault.is_none() {
            self.check.not_applicable(
                "it is measured only in seeds whose faults are confined to a minority of the servers",
            );
        }
    }

    /// The faults of the minority, for the story.
    pub(in crate::simulation) fn struck(&self) -> Vec<Entry> {
        self.begun.in_place_of(Plan::default()).faults
    }

    /// Runs on the host, after the faults of the plan.
    pub(in crate::simulation) async fn carry_out(&self) {
        let Some(fault) = &self.fault else { return };
        match self.compare(fault).await {
            Ok(()) => self.check.held(1, "comparison"),
            Err(Unjudged::NotApplicable(why)) => self.check.not_applicable(why),
            Err(Unjudged::Undecided(reason, why)) => self.check.undecided(reason, why),
        }
    }

    async fn compare(&self, fault: &MinorityFault) -> Result<(), Unjudged> {
        let processes = self.run.processes();
        if !processes.iter().any(|node| self.can_spare(&[*node])) {
            return Err(Unjudged::NotApplicable("the quorum needs all processes"));
        }

        let (calm, window) = self.measure_calm().await?;
        let minority = self.choose_minority(fault, calm)?;
        let is_used = minority.iter().any(|node| self.seen.used.borrow().contains(node));
        let healthy = Vec::from_iter(processes.into_iter().filter(|node| !minority.contains(node)));

        let length = fault.length(window);
        let mut samples = self.strike(fault, &minority, &healthy, length).await;
        if fault.judges_catch_up() {
            self.sample_for(window, &mut samples).await;
        }
        self.check_undisturbed(&minority)?;

        // Some protocols let a minority depose a leader. A silent one cannot, so an election is then a part of the loss.
        let unchanged = samples.iter().take_while(|sample| sample.tenure == calm.to.tenure).count();
        let judged = if fault.is_silencing() { unchanged.max(length + 1) } else { unchanged };
        let windows =
            samples[..judged].windows(window + 1).map(|all| Period { from: all[0], to: all[window] });
        let overdue = is_used.then(|| self.seen.waits.borrow().overdue(&healthy, calm.to.time_ns));
        let Some(slowest) = worst_loss(windows.collect(), calm, overdue.as_ref())? else { return Ok(()) };

        let names = Vec::from_iter(minority.iter().map(|node| self.run.node_name(*node))).join(", ");
        let is_after_fault = slowest.from.time_ns.midpoint(slowest.to.time_ns) > samples[length].time_ns;
        let loss = format!(
            "{} operations a second in a calm period ({}), but {} {} a minority ({names}) was {} ({})",
            calm.rate(),
            calm.times(),
            slowest.rate(),
            if is_after_fault { "after" } else { "while" },
            fault.words(),
            slowest.times(),
        );

        let returned = self.await_return(calm, slowest, window).await;
        self.check_undisturbed(&minority)?;
        let Some(returned) = returned else {
            let text = format!(
                "{loss}; the rate has not returned, so the workloads may have slowed down by themselves"
            );
            return Err(Unjudged::Undecided(Reason::Inconclusive, text.into()));
        };

        let slowdown = Slowdown { healthy, calm_ns: calm.times_ns(), slow_ns: slowest.times_ns() };
        let details = Details::new(format!("{loss}, and later {} again", returned.rate())).with(slowdown);
        self.world.fail_with(
            Category::Invariant,
            THROUGHPUT,
            "a fault of a minority stops most of the work",
            details,
        );
        Ok(())
    }

    /// Returns the calm period, and the steps of a window.
    async fn measure_calm(&self) -> Result<(Period, usize), Unjudged> {
        let mut samples = vec![self.sample()];
        while samples.len() <= MOST_STEPS && self.sample().operations == samples[0].operations {
            self.sample_for(1, &mut samples).await;
        }
        self.sample_for(WARM_UP_STEPS, &mut samples).await;

        self.seen.forget();
        let from = self.sample();
        for steps in 1..=MOST_STEPS {
            self.step().await;
            let calm = Period { from, to: self.sample() };
            if steps >= CALM_STEPS && calm.operations() >= CALM_OPERATIONS {
                return Ok((calm, steps.max(WINDOW_STEPS)));
            }
        }

        let operations = counted(self.sample().operations - from.operations, "operation");
        let text =
            format!("{operations} in {MOST_STEPS} calm timeouts: a comparison needs {CALM_OPERATIONS}");
        let help = "let the workloads work until the phase of faults ends, and count each operation as `checks::OPERATIONS_OK`";
        Err(Unjudged::Undecided(Reason::NothingToJudge, Why::with_help(text, help)))
    }

    fn choose_minority(&self, fault: &MinorityFault, calm: Period) -> Result<Vec<NodeId>, Unjudged> {
        let leader = calm.to.tenure.map(|(node, _)| node);
        let has_stayed = leader.is_some() && calm.from.tenure.map(|(node, _)| node) == leader;
        if let Some(role) = self.leader
            && !has_stayed
        {
            return Err(incomplete(format!(
                "no process has kept the role `{}` in the calm period",
                role.name()
            )));
        }

        let mut followers = self.run.processes();
        followers.retain(|node| Some(*node) != leader);
        let mut unused = followers.clone();
        unused.retain(|node| !self.seen.used.borrow().contains(node));

        let mut minorities = [unused, followers].into_iter().map(|nodes| self.minority_among(nodes, fault));
        minorities
            .find(|minority| !minority.is_empty())
            .ok_or_else(|| incomplete("the quorum can spare only the leader"))
    }

    fn minority_among(&self, mut candidates: Vec<NodeId>, fault: &MinorityFault) -> Vec<NodeId> {
        fault.shuffle(&mut candidates);

        let mut minority = Vec::new();
        for node in candidates {
            minority.push(node);
            if minority.len() > fault.size() || !self.can_spare(&minority) {
                minority.pop();
            }
        }
        minority.sort();
        minority
    }

    fn can_spare(&self, minority: &[NodeId]) -> bool {
        let mut others = self.run.processes();
        others.retain(|node| !minority.contains(node) && self.world.is_up(*node));
        // A program's quorum may add conditions to a majority, and rely on lasting faults to spare one.
        lasting::majority(&self.run, &others) && (self.quorum)(&self.run, &others)
    }

    /// Returns the samples from the beginning of the fault to its end.
    async fn strike(
        &self,
        fault: &MinorityFault,
        minority: &[NodeId],
        healthy: &[NodeId],
        steps: usize,
    ) -> Vec<Sample> {
        // The nemesis would leave the fault out while the check of progress has a suspicion.
        nemesis::quiet().resumed().await;

        let config = self.run.config();
        let from_ns = self.world.now_ns();
        let lasts_ns = self.step_ns() * steps as u64;
        let entry = |(id, fault)| Entry {
            id,
            from_ns,
            trigger: Trigger::Time,
            action: Action::BuiltIn(fault),
            lasts_us: lasts_ns / 1_000,
        };
        let plan = Plan {
            servers: config.processes,
            clients: config.workloads,
            faults: (FIRST_OF_MINORITY..).zip(fault.faults(minority, healthy, config)).map(entry).collect(),
            heal_at_ns: from_ns + lasts_ns,
            ..Plan::default()
        };

        let mut samples = vec![self.sample()];
        let striking = nemesis::run_full(
            plan,
            Table::default(),
            Rc::default(),
            self.begun.clone(),
            None,
            false,
            Pacing::default(),
        );
        join(striking, self.sample_for(steps, &mut samples)).await;
        samples
    }

    /// The first window from now on that is much faster than `slowest`, and has at least half of the calm rate.
    async fn await_return(&self, calm: Period, slowest: Period, window: usize) -> Option<Period> {
        let mut samples = vec![self.sample()];
        self.sample_for(window - 1, &mut samples).await;

        for first in 0..(RETURN_WINDOWS - 1) * window {
            self.sample_for(1, &mut samples).await;
            let latest = Period { from: samples[first], to: samples[first + window] };
            if slowest.is_loss_from(latest) && 2.0 * latest.per_second() >= calm.per_second() {
                return Some(latest);
            }
        }
        None
    }

    fn check_undisturbed(&self, minority: &[NodeId]) -> Result<(), Unjudged> {
        if let Some(node) = self.seen.ended.borrow().iter().find(|node| !minority.contains(node)) {
            return Err(incomplete(format!("{} has ended during the comparison", self.run.node_name(*node))));
        }
        if self.seen.has_other_fault.get() {
            return Err(incomplete("another fault has begun during the comparison"));
        }
        if nemesis::quiet().until_ns() > 0 {
            return Err(incomplete("the program has asked for a period without faults"));
        }
        Ok(())
    }

    async fn sample_for(&self, steps: usize, samples: &mut Vec<Sample>) {
        for _ in 0..steps {
            self.step().await;
            samples.push(self.sample());
        }
    }

    fn sample(&self) -> Sample {
        Sample {
            time_ns: self.world.now_ns(),
            operations: self.world.counted(OPERATIONS_OK) + self.world.counted(OPERATIONS_FAILED),
            tenure: self.leader.and_then(|role| self.world.latest_tenure(role)),
        }
    }

    async fn step(&self) {
        sleep(Duration::from_nanos(self.step_ns())).await;
    }

    fn step_ns(&self) -> u64 {
        self.run.config().timeout_ms.max(1) * MS
    }
}
