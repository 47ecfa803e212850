//! Runs the commands of a test template, each on a host of the service that has it.
//!
//! ```text
//!   setup_complete ──► first_ ──┬─► one singleton_driver_ ─────────────────┬─► all are killed ──────► eventually_
//!                               ├─► or parallel_driver_, serial_driver_, .. │
//!                               └─► anytime_, anytime_, .. ────────────────┴─► all end by themselves ──► finally_
//!                               └────────────────── faults ────────────────┘
//! ```
//!
//! Invariants: a serial or singleton driver overlaps no other driver; `first_`, `eventually_` and `finally_` overlap no command and
//! no fault.
//! Not here: which template a seed has (`crate::model::template`), the health of the services (`judge`).

use std::time::Duration;

use sim_io::time::{Instant, sleep, timeout};
use sim_io::{Category, NodeId, Phase};
use sim_runtime::assert::{self, Duty, Shape, Site};
use sim_runtime::check::{Need, Reason, Why};
use sim_runtime::counter::Counter;
use sim_runtime::details::Details;
use sim_runtime::rng::Stream;
use sim_runtime::{Handle, JoinHandle, Owner};
use sim_world::test_results::TestLog;

use super::{Context, NoLoad, Steps};
use crate::model::template::{Selection, Template, TestCommand, Timing};
use crate::model::{Node, pace};
use crate::services::antithesis::{ORIGIN, is_setup_complete};
use crate::services::devices::slow_settings;
use crate::services::launch::{error_text, on_host};
use crate::services::{Services, give_up, ports};

/// Commands start at about so many moments of a run. Each start of an interpreter costs CPU time.
const ROUNDS: u32 = 16;
/// The most drivers that run at once, by seed.
const WIDTHS: [u64; 4] = [1, 2, 3, 4];
/// How long the services have to send `setup_complete` once they are healthy.
const SETUP_PATIENCE: Duration = Duration::from_secs(60);
const SETUP_POLL: Duration = Duration::from_millis(50);
const STATUS_OF_SIGKILL: u8 = 137;

const SUCCEEDED: &str = "test commands that exited with 0";
const NO_SIGNAL: Counter<'_> =
    Counter::Note("no service sent `setup_complete`, so the test commands started without it");

pub(crate) const CHECK: &str = "test commands";
/// The check of the `eventually_` and `finally_` commands.
const LAST_COMMANDS: &str = "final test commands";
const PROPERTY: &str = "test command";

pub(crate) fn declare(templates: &[Template], world: &Handle) {
    world.check(CHECK).scope("they exit with 0");
    if templates.iter().any(has_last_command) {
        world.check(LAST_COMMANDS).scope("`eventually_` or `finally_` exits with 0");
    }
}

fn check_of(command: &TestCommand) -> &'static str {
    if matches!(command.timing, Timing::Eventually | Timing::Finally) { LAST_COMMANDS } else { CHECK }
}

fn has_last_command(template: &Template) -> bool {
    template.commands.iter().any(|command| check_of(command) == LAST_COMMANDS)
}

/// How a command has ended. A failure ends the run.
#[derive(Copy, Clone, PartialEq, Eq)]
enum End {
    Exited,
    Killed,
}

pub(crate) struct Composer<'a> {
    context: &'a Context,
    selection: Selection<'a>,
    stream: Stream,
    running: Vec<(&'a TestCommand, JoinHandle<End>)>,
    has_started_any: bool,
    has_killed_any: bool,
    /// Some command has run to its end under or after the faults.
    has_result: bool,
    last: Option<&'a TestCommand>,
}

impl Steps for Composer<'_> {
    async fn ready(&mut self) {
        let (patience, began) =
            (SETUP_PATIENCE.min(self.context.cluster.test.start_timeout / 2), Instant::now());
        let wait = async {
            while !is_setup_complete() {
                if began.elapsed() >= patience {
                    return Handle::current().count(NO_SIGNAL.interned(), 1);
                }
                sleep(SETUP_POLL).await;
            }
        };
        self.context.awaiting("no service has sent `setup_complete`".to_owned(), wait).await;
    }

    async fn work(&mut self, context: &Context, me: &Node) {
        self.run_first().await;
        NoLoad.work(context, me).await;
        context.services.state.change_quietly(|state| state.is_in_use = true);
        self.drive().await;
    }

    /// Runs the `eventually_` or `finally_` command, which may destroy the system.
    async fn finish(&mut self) {
        self.run_alone(self.last).await;
        // Drivers may be endless if an `eventually_` command judges their work.
        Handle::current().check(CHECK).not_applicable("all were killed before their end");
        if !self.has_result {
            let evidence =
                format!("no command of the template `{}` ran to its end", self.selection.template.name);
            Handle::current().fail(Category::Idle, CHECK, "none ended", evidence);
        }
    }
}

/// The hosts that only run test commands, unless there are no others. Such commands keep records in files that they do not sync.
pub(crate) fn testing_hosts(services: &Services) -> Vec<NodeId> {
    let commands = || services.cluster.test.load.templates().iter().flat_map(|template| &template.commands);
    let (testing, tested): (Vec<_>, Vec<_>) = services.running_hosts().partition(|host| {
        commands().any(|command| command.service == host.service) && ports::open(host.node).is_empty()
    });
    testing.iter().map(|host| host.node).filter(|_| !tested.is_empty()).collect()
}

impl<'a> Composer<'a> {
    pub(crate) fn new(context: &'a Context) -> Self {
        let (templates, seed) = (context.cluster.test.load.templates(), Handle::current().seed());
        templates
            .iter()
            .flat_map(|template| &template.commands)
            .for_each(|command| assert::declare(success_of(command)));
        Self {
            context,
            selection: Selection::of_seed(templates, seed).expect("there are templates"),
            stream: Stream::derive(seed, "test commands"),
            running: Vec::new(),
            has_started_any: false,
            has_killed_any: false,
            has_result: false,
            last: None,
        }
    }

    async fn run_first(&mut self) {
        let cluster = &self.context.cluster;
        for command in &self.selection.template.commands {
            let has_exited = |node| self.context.services.change_host(node, |host| host.is_gone());
            if cluster.hosts_of(command.service).all(|host| has_exited(host.node)) {
                let service = &cluster.services[command.service].name;
                let details = Details::new(format!("`{service}` has exited, so {} cannot run", command.path))
                    .advice(["keep it running, for example with `sleep infinity`".to_owned()]);
                TestLog::of(&Handle::current()).needs_part("start", &command.path);
                return give_up(Category::Stuck, "start", "test commands", details);
            }
        }
        self.run_alone(self.selection.first).await;
        self.has_result = false;
    }

    /// Starts drivers and `anytime_` commands until the faults end, and returns when none is left. A pilot run has one round.
    async fn drive(&mut self) {
        let (context, template) = (self.context, self.selection.template);
        let gap_us = (pace::duration(&context.cluster.test, context.services.recovery()) / ROUNDS)
            .as_micros()
            .max(1_000) as u64;
        let repeated = match self.selection.singleton {
            Some(_) => &[][..],
            None => &[Timing::ParallelDriver, Timing::SerialDriver],
        };
        let (width, mut next) = (*self.stream.pick(&WIDTHS), self.selection.singleton);
        sleep_if_late(context).await;
        while context.run.phase() == Phase::Faults {
            self.collect_ended().await;
            for _ in 0..self.stream.range(1, width) {
                // A driver that has to wait stays the next one, so that parallel ones cannot keep a serial one out.
                next = next.or_else(|| template.draw(repeated, &mut self.stream));
                next = next.filter(|driver| !(self.has_room_for(driver, width) && self.start(driver)));
            }
            if let Some(anytime) = template.draw(&[Timing::Anytime], &mut self.stream)
                && self.running.iter().all(|(command, _)| *command != anytime)
            {
                self.start(anytime);
            }
            if !context.is_judged {
                return self.until_all_ended().await;
            }
            let gap = Duration::from_micros(self.stream.range(1, 2 * gap_us));
            let _ = timeout(gap, context.run.until(Phase::Recovery)).await;
        }
        self.conclude().await;
    }

    fn has_room_for(&self, driver: &TestCommand, width: u64) -> bool {
        let timings = self.running.iter().map(|(command, _)| command.timing);
        let drivers: Vec<_> = timings.filter(|timing| *timing != Timing::Anytime).collect();
        let are_parallel =
            drivers.iter().chain([&driver.timing]).all(|timing| *timing == Timing::ParallelDriver);
        drivers.is_empty() || are_parallel && (drivers.len() as u64) < width
    }

    /// Ends the commands that the faults have left running, and chooses the last one.
    async fn conclude(&mut self) {
        self.collect_ended().await;
        let (template, limit) = (self.selection.template, self.context.patience());
        let [eventually, finally] = [Timing::Eventually, Timing::Finally]
            .map(|timing| template.draw(&[timing], &mut self.stream).filter(|_| self.has_started_any));
        let awaits_commands =
            eventually.is_none() || finally.is_some() && !self.has_killed_any && self.stream.chance(500_000);
        if awaits_commands {
            self.context.allow(limit);
            if timeout(limit, self.until_all_ended()).await.is_err() {
                self.collect_ended().await;
                for (command, _) in &self.running {
                    let note = format!("{} still ran at `recovery_timeout`, and was killed", command.path);
                    Handle::current().count(Counter::Note(&note).interned(), 1);
                    if eventually.is_none() {
                        let help =
                            "if it does not hang, raise `recovery_timeout`, or add an `eventually_` command";
                        Handle::current()
                            .check(CHECK)
                            .undecided(Reason::Inconclusive, Why::with_help(note, help));
                    }
                }
            }
        }
        self.running.iter().for_each(|(_, task)| task.abort());
        self.until_all_ended().await;
        self.last = finally.filter(|_| awaits_commands && !self.has_killed_any).or(eventually);

        if self.last.is_none() && self.context.cluster.test.load.templates().iter().any(has_last_command) {
            let why = match finally {
                Some(_) => Why::with_help(
                    "no `finally_` command ran, because another test command had been killed",
                    "add an `eventually_` command, which also runs then",
                ),
                None if has_last_command(template) => "no other test command had started".into(),
                None => format!("the template `{}` has none", template.name).into(),
            };
            let check = Handle::current().check(LAST_COMMANDS);
            if has_last_command(template) {
                check.need(Need::Requested);
            }
            check.not_applicable(why);
        }
    }

    async fn run_alone(&mut self, command: Option<&'a TestCommand>) {
        let (Some(command), context) = (command, self.context) else { return };
        let run = async {
            // Its service may be restarting by its policy.
            loop {
                if let Some(task) = self.spawn(command)
                    && task.await == Ok(End::Exited)
                {
                    return self.has_result = true;
                }
                sleep(SETUP_POLL).await;
            }
        };

        let shape = format!("{} does not end", command.path);
        TestLog::of(&Handle::current()).needs_part(&shape, &command.path);
        context.awaiting(shape, run).await;
    }

    /// Returns whether a host could run it.
    fn start(&mut self, command: &'a TestCommand) -> bool {
        let Some(task) = self.spawn(command) else { return false };
        self.running.push((command, task));
        self.has_started_any = true;
        true
    }

    fn spawn(&mut self, command: &TestCommand) -> Option<JoinHandle<End>> {
        let (context, world) = (self.context, Handle::current());
        let nodes = context.cluster.hosts_of(command.service).map(|host| host.node);
        let nodes: Vec<_> = nodes
            .filter(|node| context.services.state.read(|state| state.running_since(*node).is_some()))
            .collect();
        let node = *(!nodes.is_empty()).then(|| self.stream.pick(&nodes))?;
        let (owner, key) =
            (Owner { node, incarnation: world.incarnation(node) }, self.stream.below(u64::MAX));
        Some(world.spawn_on(owner, "test command", key, execute(context.clone(), command.clone(), node)))
    }

    async fn collect_ended(&mut self) {
        while let Some(at) = self.running.iter().position(|(_, task)| task.is_finished()) {
            self.collect(at).await;
        }
    }

    async fn until_all_ended(&mut self) {
        while !self.running.is_empty() {
            self.collect(0).await;
        }
    }

    /// The command stays in `running` if this wait is given up.
    async fn collect(&mut self, at: usize) {
        match (&mut self.running[at].1).await.unwrap_or(End::Killed) {
            End::Exited => self.has_result = true,
            End::Killed => self.has_killed_any = true,
        }
        self.running.remove(at);
    }
}

/// In some seeds, commands begin in the middle of the faults. One that asks for a quiet period at once would otherwise prevent them all.
async fn sleep_if_late(context: &Context) {
    const LATE_PER_MILLION: u32 = 250_000;
    let (world, faults) = (Handle::current(), &context.run.config().faults);
    let is_late = Stream::derive(world.seed(), "late test commands").chance(LATE_PER_MILLION);
    if is_late && context.is_judged && !context.cluster.test.faults.is_empty() {
        let middle = Duration::from_millis(faults.first_ms.midpoint(faults.heal_at_ms));
        let left = middle.saturating_sub(Duration::from_nanos(world.now_ns()));
        _ = timeout(left, context.run.until(Phase::Recovery)).await;
    }
}

/// Runs on `node`, as `docker exec` does.
async fn execute(context: Context, command: TestCommand, node: NodeId) -> End {
    let (cluster, path) = (&context.cluster, command.path.as_str());
    let host = cluster.host(node).expect("commands run on hosts");
    let since = context.services.state.read(|state| state.running_since(node));
    tracing::info!(path, "test command starts");
    let Err(error) = on_host(cluster, host, std::slice::from_ref(&command.path)).await else {
        tracing::info!(path, "test command exits with 0");
        success_of(&command).see(true, String::new);
        Handle::current().count(SUCCEEDED, 1);
        TestLog::of(&Handle::current()).has_part(path);
        if command.timing != Timing::First {
            Handle::current().check(check_of(&command)).held(1, "command");
        }
        return End::Exited;
    };
    if error.status() == Some(STATUS_OF_SIGKILL) {
        // The end of a container's first process kills the others, and the host may not have noticed it yet.
        sleep(Duration::from_millis(1)).await;
        if context.services.state.read(|state| state.running_since(node)) != since {
            return End::Killed;
        }
    }
    if context.is_judged || command.timing == Timing::First {
        let error = error_text(&error);
        let details = (error.to_details(format!("{path} on {} ends with", host.name)).on(node))
            .notes(slow_settings(&context.services).filter(|_| command.timing.is_under_faults()))
            .formerly(Category::Invariant, PROPERTY, path);
        Handle::current().check(check_of(&command)).reports(PROPERTY);
        TestLog::of(&Handle::current()).needs_part(PROPERTY, path);
        give_up(Category::Invariant, PROPERTY, &format!("{path}: {}", error.kind()), details);
    }
    End::Exited
}

/// A campaign lists the commands that never exit with 0 among the assertions that it has not reached.
fn success_of(command: &TestCommand) -> &'static Site {
    assert::external_site(
        ORIGIN,
        (&command.path, 1),
        "the test command exits with 0",
        (Duty::Sometimes, Shape::Place),
        true,
    )
}
