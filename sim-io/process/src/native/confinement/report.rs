//! The text with which a denied call ends its test.

use sim_runtime::words::{escaped, printable};

use super::caller::{Caller, Role};
use super::calls::{Change, Target};
use super::runs;
use crate::native::seccomp::SystemCall;

const DENIED: &str = "not a pass: a call to the real machine is denied";

const INTO_THE_FUTURE: &str = "only the future of `on_tokio_task` or `on_tokio` has the simulated files and sockets of its node. \
    Move the call into that future, as in `on_tokio_task(async { serve(Store::open()).await })`";

const WITHOUT_CONFINEMENT: &str = "to run the test with the real machine, give it `#[sim_io::test]`";

pub(super) fn of_denial(call: &SystemCall, target: &Target, caller: &Caller) -> String {
    let mut lines = vec![format!("{DENIED}: `{}` would {}", call.name(), effect(target))];
    lines.push(format!("  caller: {}", name_of(&caller.role)));
    lines.extend(caller.stack.iter().flat_map(|stack| &stack.frames).map(|frame| format!("    in {frame}")));

    if matches!(caller.role, Role::Node { .. }) {
        lines.push(format!("  help: {INTO_THE_FUTURE}"));
        if runs::are_confined_alone() {
            lines
                .push("  help: if a task of `sim-io` is meant to do this, set `SIM_UNCONFINED=1`".to_owned());
        }
    } else {
        if caller.stack.as_ref().is_some_and(|stack| stack.has_destructor) {
            lines.push(
                "  help: if a node has made this value, drop it within the future of that node".to_owned(),
            );
        }
        if matches!(caller.role, Role::Thread(_)) {
            lines.push(
                "  help: if this thread works for a node, start it within the future of that node. Once a run has begun, a real \
 thread can write only to named paths, and to the temporary folder of `#[sim_tokio::test]`".to_owned(),
            );
        }
        lines.push(format!("  help: {}", permission(target)));
    }
    printable(&lines.join("\n"))
}

pub(super) fn of_unreadable_call(call: &SystemCall) -> String {
    format!("{DENIED}: the arguments of `{}` cannot be read\n  help: {WITHOUT_CONFINEMENT}", call.name())
}

fn effect(target: &Target) -> String {
    let shown = |path: &std::path::Path| escaped(&path.to_string_lossy());
    match target {
        Target::File(path, Change::Removal) => format!("remove {}", shown(&path.resolved)),
        Target::File(path, Change::NewFolder) => format!("create the folder {}", shown(&path.resolved)),
        Target::File(path, Change::Contents | Change::Rename | Change::Other) => {
            format!("change {}", shown(&path.resolved))
        }
        Target::Server(address) => format!("reach the server {address}"),
        Target::Port(address) => format!("bind a socket to {address}"),
        Target::UnixServer(path) => format!("reach the server at {}", shown(&path.resolved)),
        Target::OtherSocket => "use a socket that has no path or port".to_owned(),
        Target::Program(path) => format!("start the program {}", shown(path)),
        Target::Machine => "change the file systems of the machine".to_owned(),
    }
}

fn name_of(role: &Role) -> String {
    match role {
        Role::Simulator => "the simulator".to_owned(),
        Role::Test => "the test".to_owned(),
        Role::SharedValue => "the destructor of a value of `shared()`".to_owned(),
        Role::Program(name) => format!("the program `{}`, started by the test", escaped(name)),
        Role::Thread(name) if name.is_empty() => "a real thread".to_owned(),
        Role::Thread(name) => format!("the real thread `{}`", escaped(name)),
        Role::Node { node, seed } => format!("{node} in seed {seed}, outside its simulated program"),
    }
}

fn permission(target: &Target) -> String {
    const IF_MEANT: &str = "if the test is meant to do this, first call";
    match target {
        Target::File(path, _) if runs::are_confined_alone() => {
            format!(
                "{IF_MEANT} `sim_tokio::allow_path({:?})`, or name a folder above that path",
                path.resolved
            )
        }
        Target::File(path, _) => format!(
            "{IF_MEANT} `sim_tokio::allow_path({:?})`, or name a folder above that path. `std::env::temp_dir()` needs no name",
            path.resolved
        ),
        Target::UnixServer(path) => format!("{IF_MEANT} `sim_tokio::allow_path({:?})`", path.resolved),
        Target::Server(address) => format!(
            "{IF_MEANT} `sim_tokio::allow_server(\"{address}\")`. For a server of the test itself, pass its `local_addr()`"
        ),
        Target::Port(address) => {
            format!("{IF_MEANT} `sim_tokio::allow_server(\"{address}\")`, or use port 0")
        }
        Target::Program(_) => {
            "start the program on the thread of the test, or as a node with `exec`".to_owned()
        }
        Target::OtherSocket | Target::Machine => WITHOUT_CONFINEMENT.to_owned(),
    }
}
