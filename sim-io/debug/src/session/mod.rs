//! `debug`: replays a timeline to a moment, and does there what was asked.
//!
//! | module | contents |
//! |---|---|
//! | `moment` | reaches the moment, and chooses the host and the process |
//! | `command` | a command or a shell |
//! | `files` | a core file, and the files that gdb needs |

mod moment;
mod command;
pub(crate) mod files;

use sim_guard::exempt;
use sim_io::simulation::debugging::{Action, Debugged, Debugger, Request};
use sim_io::simulation::{Core, CoreTimeline};
use sim_process::inspect::processes;
use sim_runtime::words::{escaped, printable};

pub(crate) use moment::{Moment, describe};

use crate::{gdb, relay, stacks};

inventory::submit!(Debugger(debug));

fn debug(core: &Core, timeline: &CoreTimeline, request: &Request) -> Result<Debugged, String> {
    let reach = || Moment::reach(core, timeline, request);
    if request.process.is_some() && matches!(request.action, Action::Shell | Action::Command(_)) {
        return Err("`--process` needs --stacks, --core or --gdb".to_owned());
    }
    match &request.action {
        Action::Shell => command::run(&reach()?, None, timeline.config.processes).map(Debugged::Left),
        Action::Command(words) => {
            command::run(&reach()?, Some(words.clone()), timeline.config.processes).map(Debugged::Left)
        }
        Action::Stacks => {
            let moment = reach()?;
            let time_ns = moment.stop.time_ns;
            print_stacks(&moment, request)?;
            drop(moment);
            if let Some(view) = core.waits_at(timeline, time_ns).filter(|_| request.process.is_none()) {
                relay(std::io::stdout())(format!("\n{}\n", printable(&view.text())).as_bytes());
            }
            Ok(Debugged::Left(0))
        }
        Action::Core(path) => {
            exempt(|| files::check_core(path))?;
            files::save_core(&reach()?, request, path).map(|()| Debugged::Left(0))
        }
        Action::Gdb(port) => {
            let listener = exempt(|| gdb::listen(*port))?;
            gdb::serve(&listener, core, timeline, reach()?, request)
        }
    }
}

/// Without `--host` and `--process`, those of all hosts, unless one process has caused the stop.
fn print_stacks(moment: &Moment, request: &Request) -> Result<(), String> {
    let is_one = request.process.is_some() || request.host.is_none() && moment.stop.thread.is_some();
    let only = is_one.then(|| moment.program(request)).transpose()?.map(|program| program.process.1);
    let mut hosts = moment.nodes.clone();
    hosts.retain(|(node, _)| *node == moment.host || request.host.is_none() && !is_one);
    let text = moment.replay.look(move |_| {
        let mut text = String::new();
        for (node, name) in hosts {
            let mut all = processes(node);
            all.retain(|process| only.is_none_or(|id| id == process.id()));
            if all.is_empty() {
                text += &format!("{} has no process\n\n", escaped(&name));
            }
            for process in all {
                let title = format!("{name}, process {}: {}", process.id(), process.command_line().join(" "));
                text += &format!("{}\n{}\n\n", escaped(&title), printable(stacks(&process).trim_end()));
            }
        }
        text
    });
    relay(std::io::stdout())(format!("{}\n", text.trim_end()).as_bytes());
    Ok(())
}

/// Prints a line about the session to standard error.
pub(crate) fn say(line: &str) {
    use std::io::Write;
    // Nobody is there to be told.
    let _ = writeln!(std::io::stderr(), "{}", escaped(line));
}
