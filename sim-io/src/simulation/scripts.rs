//! The scripts of a simulation, and the checks that the faults which a test asks for do strike.
//!
//! Not here: the functions that a script calls (`crate::script`).

use std::future::Future;
use std::panic::Location;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use sim_runtime::check::{CheckHandle, Need, Why};
use sim_runtime::{Handle, JoinHandle, task};

use super::{Core, CoreRun, CoreTimeline, Outcome, Parameters, Run, Simulation};
use crate::plan::{Action, Aim, Entry, Plan, Trigger};
use sim_runtime::frames::with_slashes;

/// The output of the future is the error that it has ended with.
type MakeScript = Arc<dyn Fn(&CoreRun) -> LocalBoxFuture<'static, Option<String>> + Send + Sync>;

/// A future that runs on the host during the phase of faults.
#[derive(Clone)]
pub(super) struct HostScript {
    place: &'static Location<'static>,
    make: MakeScript,
}

impl<P: Parameters> Simulation<P> {
    /// Adds a script: a future that runs outside all nodes, and causes faults with the functions of [`script`](crate::script). It
    /// can wait for a time or for a [mark](sim_runtime::probe::next). Random faults go on beside it.
    ///
    /// The script is dropped at the end of the [faults](Simulation::duration), and its faults are repaired then. A test is no pass if
    /// the script reaches its end in none of the seeds.
    ///
    /// ```
    /// # use std::time::Duration;
    /// # use sim_io::{Simulation, script, time::sleep};
    /// let simulation = Simulation::new("store").processes(3, |_| std::future::pending::<()>()).script(|_| async {
    ///     sleep(Duration::from_secs(1)).await;
    ///     script::partition("n1", ["n2", "n3"]).lasts(Duration::from_secs(2));
    /// });
    /// ```
    #[must_use]
    #[track_caller]
    pub fn script<F>(mut self, script: impl Fn(Run<P>) -> F + Send + Sync + 'static) -> Self
    where
        F: Future<Output: Outcome> + 'static,
    {
        let make = move |run: &CoreRun| script(run.typed()).map(Outcome::error).boxed_local();
        self.core.scripts.push(HostScript { place: Location::caller(), make: Arc::new(make) });
        self
    }
}

impl HostScript {
    /// Declares its check, which a script that does not end leaves without evidence.
    pub(super) fn check(&self, world: &Handle) -> CheckHandle {
        let check = world.check(&format!(
            "the script at {}:{} runs to its end",
            with_slashes(self.place.file()),
            self.place.line()
        ));
        check.need(Need::Requested);
        check
    }

    pub(super) fn start(&self, run: &CoreRun) -> JoinHandle<()> {
        let script = (self.make)(run);
        let check = self.check(&Handle::current());
        task("script").spawn(async move {
            match script.await {
                Some(error) => {
                    Handle::current().fail_for_error("a script failed", format!("it returned {error}"))
                }
                None => check.held(1, "run"),
            }
        })
    }

    pub(super) fn stop(&self, task: &JoinHandle<()>) {
        task.abort();
        self.check(&Handle::current()).not_applicable(Why::with_help(
            "it was still waiting when the faults ended",
            "check what it waits for, or give it more time with `Simulation::duration`",
        ));
    }
}

impl Core {
    /// Reports whether the faults of [`Simulation::draw_faults`] have struck, and those that wait for one of the test's marks.
    pub(super) fn check_strikes(&self, world: &Handle, timeline: &CoreTimeline, struck: &Plan) {
        let plan = &timeline.plan;
        let configured = self.choices.has_script().then(|| self.configured(timeline.seed));
        let with_script = configured.filter(|configured| !configured.draws.compares_throughput());
        let drawn = with_script.map(|configured| self.choices.drawn_plan(configured));
        let is_scripted = |fault: &Entry| drawn.as_ref().is_some_and(|drawn| !drawn.faults.contains(fault));

        let mut scripted = 0;
        for fault in plan.faults.iter().filter(|fault| !fault.trigger.is_unexpected()) {
            let mark = mark_of(fault.trigger);
            let waits_for = mark.as_ref().map(|mark| format!(" at `{}`", name_of(mark))).unwrap_or_default();

            let (name, need) = if is_scripted(fault) {
                scripted += 1;
                // Beside random faults, the program may draw any number of its own, and some of them find nothing to do.
                let number = if plan.kinds.is_empty() { format!(" {scripted}") } else { String::new() };
                let kind = self.custom_faults.table.kind_of(&fault.action).name();
                (format!("the scripted fault{number} ({kind}{waits_for}) strikes"), Need::Requested)
            } else if mark.is_some_and(|mark| self.is_aim_of_test(&mark, &fault.action)) {
                (format!("faults strike{waits_for}"), self.need_of_marks())
            } else {
                continue;
            };

            let check = world.check(&name);
            check.need(need);
            if struck.faults.iter().any(|begun| begun.id == fault.id) {
                check.held(1, "fault");
            } else {
                check.not_applicable(
                    "its time or mark was not reached before the end of the faults, or it found nothing to do",
                );
            }
        }
    }

    /// Reports whether futures that are marked as cancellable have begun while they might be dropped.
    pub(super) fn check_marked_futures(&self, world: &Handle) {
        let Some(is_in_time) = world.has_marked_future_in_time() else { return };
        let check = world.check("marked futures can be dropped");
        check.need(self.need_of_marks());
        if is_in_time {
            check.held(1, "run");
        } else {
            check.not_applicable(Why::with_help(
                "none began in the phase of faults",
                "lengthen that phase with `Simulation::duration`",
            ));
        }
    }

    /// A few seeds of a swarm may all have settings in which a mark does not come.
    fn need_of_marks(&self) -> Need {
        if self.choices.processes.is_empty() { Need::Requested } else { Need::Expected }
    }

    /// Ready-made checks add aims too, which a program need not reach.
    fn is_aim_of_test(&self, mark: &Aim, action: &Action) -> bool {
        let is_of_kind =
            |name| self.custom_faults.table.custom.iter().any(|it| it.name == name && it.aims.contains(mark));
        self.config.faults.aims.contains(mark)
            || matches!(action, Action::Custom(fault) if is_of_kind(fault.name))
    }
}

fn mark_of(trigger: Trigger) -> Option<Aim> {
    match trigger {
        Trigger::Window { name, .. } => Some(Aim::Window(name)),
        Trigger::Point { name, .. } => Some(Aim::Point(name)),
        Trigger::Role(role) => Some(Aim::Role(role)),
        _ => None,
    }
}

fn name_of(mark: &Aim) -> &'static str {
    match mark {
        Aim::Window(moment) | Aim::Point(moment) => moment.name(),
        Aim::Role(role) => role.name(),
    }
}
