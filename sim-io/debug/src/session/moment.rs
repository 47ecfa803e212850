//! Replays to the moment of a request, and chooses the host and the process.

use sim_io::simulation::debugging::{Action, At, Request};
use sim_io::simulation::{Core, CoreTimeline};
use sim_process::inspect::Ending;
use sim_runtime::NodeId;
use sim_runtime::details::Details;
use sim_runtime::marks::HELP;
use sim_runtime::verdict::Category;
use sim_runtime::words::escaped;

use super::say;
use crate::replay::{Exit, Order, Program, Reason, Replay, Stop};

/// A crash of a child is taken for the cause of an exit that follows within this time.
const CRASH_TO_EXIT_NS: u64 = 1_000_000_000;

/// A replay that has stopped at the moment.
pub(crate) struct Moment {
    pub(crate) replay: Replay,
    pub(crate) stop: Stop,
    pub(crate) host: NodeId,
    pub(crate) nodes: Vec<(NodeId, String)>,
}

impl Moment {
    pub(crate) fn reach(core: &Core, timeline: &CoreTimeline, request: &Request) -> Result<Self, String> {
        let nodes: Vec<_> = core.names_of_nodes(timeline).into_iter().collect();
        let named = request.host.as_deref().map(|name| find_host(core, timeline, name)).transpose()?;
        let only_between_steps = matches!(request.action, Action::Shell | Action::Command(_));
        let (mut replay, mut stop) = core.found_loops().until_known(timeline.seed, || {
            let mut replay =
                Replay::start(core, timeline, Order::Reach { at: request.at, only_between_steps });
            let stop = replay.stop(&mut || false);
            (replay, stop)
        });
        if stop.reason == Reason::RunEnded {
            return Err(match request.at {
                At::Failure => {
                    format!("the run has no failure{HELP}choose a moment, as in `--at 4006ms` or `--at end`")
                }
                _ => format!("the run ends earlier, {}{HELP}`--at end` is that moment", describe(&stop)),
            });
        }
        let cause = cause_of_failure(&stop).filter(|_| request.at == At::Failure);
        if let Some(exit) =
            cause.filter(|exit| !only_between_steps && named.is_none_or(|it| it == exit.process.0))
        {
            // The process is gone by the time that its end turns out to be the failure.
            drop(replay);
            replay = Replay::start(core, timeline, Order::ReachExit(exit));
            stop = Stop { failure: stop.failure, ..replay.stop(&mut || false) };
        }
        let running = stop.thread.map(|(process, _)| process).or(cause.map(|exit| exit.process));
        let host = (named.or(stop.recorder.filter(|node| *node != NodeId::HOST)))
            .or(running.map(|(node, _)| node))
            .or_else(|| stop.failure.as_ref().and_then(|failure| failed_host(&nodes, failure.details())))
            .unwrap_or(NodeId(1));
        let moment = Self { replay, stop, host, nodes };
        moment.announce(request);
        if let Some(exit) = cause.filter(|exit| only_between_steps && exit.process.0 == host) {
            let before = millis(exit.time_ns.saturating_sub(1_000));
            say(&format!("note: the process has already ended; `--at {before}` is just before its end"));
            say("help: --stacks, --core and --gdb show the process itself, in its last instruction");
        }
        Ok(moment)
    }

    pub(crate) fn host_name(&self) -> &str {
        self.name_of(self.host)
    }

    fn name_of(&self, node: NodeId) -> &str {
        self.nodes.iter().find(|(other, _)| *other == node).map_or("", |(_, name)| name)
    }

    fn announce(&self, request: &Request) {
        let why = match (self.stop.reason, self.stop.thread, &self.stop.failure) {
            (Reason::Ended(Ending::Crash { signal, .. }), Some(((node, id), _)), _) => {
                format!(
                    ": process {id} of {} dies of {}",
                    self.name_of(node),
                    sim_process::signal_name(signal)
                )
            }
            (_, _, Some(failure)) if request.at == At::Failure => {
                format!(
                    ": {}: {}",
                    failure.property,
                    failure.details().sentence.lines().next().unwrap_or_default()
                )
            }
            _ if matches!(request.at, At::Time(time_ns) if time_ns / 1_000 > self.stop.time_ns / 1_000) => {
                "; nothing happens from then until the time of `--at`".to_owned()
            }
            _ => String::new(),
        };
        say(&format!("stopped {}{why}", describe(&self.stop)));
        if request.host.is_none() && self.nodes.len() > 1 && request.action != Action::Stacks {
            say(&format!("the host is {}; `--host` chooses another", self.host_name()));
        }
    }

    /// The thread of `program` that has caused the stop, or else ran last.
    pub(crate) fn thread_of(&self, program: &Program) -> u32 {
        let cause = self.stop.thread.filter(|(process, _)| *process == program.process);
        cause
            .map(|(_, thread)| thread)
            .or(program.latest().map(|(_, thread)| thread))
            .unwrap_or(program.process.1)
    }

    /// The process of `--process`, or the one that has caused the stop, or the one that has made the most calls.
    pub(crate) fn program(&self, request: &Request) -> Result<Program, String> {
        let (host, host_name) = (self.host, escaped(self.host_name()));
        let all: Vec<(Program, String)> = self.replay.look(move |scene| {
            let of_host = scene.programs.all().filter(|program| program.process.0 == host);
            of_host.filter_map(|program| Some((program.clone(), program.view()?.name()))).collect()
        });
        if all.is_empty() {
            let help = "choose another moment with `--at`; `logs` shows when hosts start and stop";
            return Err(format!("{host_name} has no process at this moment{HELP}{help}"));
        }
        let list: Vec<_> =
            all.iter().map(|(it, name)| format!("{} ({})", it.process.1, escaped(name))).collect();
        let is_wanted = |(program, name): &&(Program, String)| {
            request
                .process
                .as_ref()
                .is_none_or(|wanted| wanted == name || *wanted == program.process.1.to_string())
        };
        let is_cause =
            |program: &Program| self.stop.thread.is_some_and(|(process, _)| process == program.process);
        let best =
            all.iter().filter(is_wanted).max_by_key(|(program, _)| (is_cause(program), program.stretches));
        let Some((program, name)) = best else {
            let wanted = escaped(request.process.as_deref().unwrap_or_default());
            return Err(format!("{host_name} has no process `{wanted}`{HELP}it has {}", list.join(", ")));
        };
        if all.len() > 1 && request.process.is_none() && !is_cause(program) {
            let id = program.process.1;
            say(&format!("the process is {id} ({name}); `--process` chooses among {}", list.join(", ")));
        }
        Ok(program.clone())
    }
}

/// The time of a stop, in words.
pub(crate) fn describe(stop: &Stop) -> String {
    let record =
        stop.records.checked_sub(1).map(|last| format!(", after record #{last}")).unwrap_or_default();
    format!("at {}{record}", millis(stop.time_ns))
}

/// A time as `--at` takes it.
fn millis(time_ns: u64) -> String {
    sim_runtime::words::millis(time_ns) + "ms"
}

/// The end of a process that has just become the failure.
fn cause_of_failure(stop: &Stop) -> Option<Exit> {
    let failure = stop.failure.as_ref().filter(|_| stop.thread.is_none())?;
    let details = failure.details();
    let [crash, last] = stop.exits;
    let last = last.filter(|exit| match failure.category {
        Category::Crash => exit.time_ns == failure.time_ns,
        // A client or a test, whose output may be read before it is judged.
        Category::Invariant if details.node == Some(exit.process.0) => {
            exit.time_ns == failure.time_ns || details.has::<sim_process::Explanation>()
        }
        _ => false,
    })?;
    let is_cause =
        |crash: &Exit| crash.process.0 == last.process.0 && last.time_ns - crash.time_ns < CRASH_TO_EXIT_NS;
    crash.filter(is_cause).or(Some(last))
}

/// The name of a service stands for its only host.
fn find_host(core: &Core, timeline: &CoreTimeline, name: &str) -> Result<NodeId, String> {
    match core.nodes_named(timeline, &[name.to_owned()])?[..] {
        [host] => Ok(host),
        _ => Err(format!("`{0}` has several hosts{HELP}name one, as in `{0}-1`", escaped(name))),
    }
}

/// Users' checks report only a sentence, which may name the host.
fn failed_host(nodes: &[(NodeId, String)], details: &Details) -> Option<NodeId> {
    let mut words =
        details.sentence.split(|letter: char| !letter.is_alphanumeric() && !"-_".contains(letter));
    details.node.or_else(|| Some(words.find_map(|word| nodes.iter().find(|(_, name)| name == word))?.0))
}
