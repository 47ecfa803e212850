//! Describes the thread that has crashed or hangs, with its stack.

use std::rc::Rc;

use sim_runtime::words::escaped;
use sim_runtime::{Handle, NodeId, external};

use super::{Fault, FrameReader, Frames, ProcessView, ThreadView, processes};
use crate::abi::Signal;
use crate::machine::{Ended, Process, Thread};

/// Gives the run the stack of a process that has ended, if it has crashed. Its threads must still exist.
pub(crate) fn note_crash(process: &Rc<Process>) {
    let Some(Ended::Killed(number)) = process.ended() else { return };
    let Some(world) = Handle::try_current().filter(|_| Signal(number).is_crash()) else { return };
    // A signal for the whole process can end it through any thread. The one that has sent it ran last.
    let last = process.machine().current_thread.borrow().upgrade();
    let own = last.filter(|thread| Rc::ptr_eq(&thread.process, process));
    let Some(thread) = own.clone().or_else(|| process.threads().into_iter().next()) else { return };
    let fault = thread.signals.last_fault.get();
    let fault = fault.map(|(info, instruction)| Fault {
        signal: info.number,
        address: info.fault_address(),
        instruction,
    });
    let Some(frames) = frames(&thread, fault) else { return };
    let cause = match fault.filter(|_| frames.begin_at_fault) {
        Some(Fault { signal, address, .. }) => {
            let address = address.map(|address| format!(" (address {address:#x})")).unwrap_or_default();
            let sequel = if signal == number { String::new() } else { format!(", then {}", Signal(number)) };
            format!("{}{address}{sequel}", Signal(signal))
        }
        None if own.is_some() => Signal(number).to_string(),
        None => format!("{} from outside the process", Signal(number)),
    };
    world.note_stack(describe(&thread, &format!(", at {cause}"), &frames));
}

/// The stack of a thread that is stopped or in a call, for the details of a failure.
pub(crate) fn stack_of(thread: &Rc<Thread>) -> Option<String> {
    let mut frames = frames(thread, None)?;
    // The frames that have polled a task of tokio say nothing about it, and those of std and of combinators little.
    let polls_task =
        |line: &String| ["/runtime/task/core.rs", "sim_tokio::"].iter().any(|part| line.contains(part));
    if let Some(first) = frames.lines.iter().position(polls_task).filter(|first| *first > 0) {
        frames.lines.truncate(first);
        let passes_on = |line: &String| {
            [" at library/", " at futures-", " at tokio-1"].iter().any(|it| line.contains(it))
        };
        if !frames.lines.iter().all(passes_on) {
            frames.lines.retain(|line| !passes_on(line));
        }
    }
    Some(describe(thread, "", &frames))
}

/// Adds the stacks of all threads of `node` to the failure that follows. Its program must not have been dropped.
pub fn note_all_stacks(node: NodeId) {
    let Some(reader) = reader() else { return };
    let stacks =
        external::without_watchdog(|| String::from_iter(processes(node).iter().map(reader.of_process)));
    if !stacks.is_empty() {
        let world = Handle::current();
        let host = escaped(&world.node_summary(node).name);
        world.note_stack(format!("each thread on {host}\n{}", stacks.trim_end()));
    }
}

pub(crate) fn reader() -> Option<&'static FrameReader> {
    inventory::iter::<FrameReader>.into_iter().next()
}

/// In any run: the current node starts the executable `file`, or else a fork of the test.
pub(crate) fn note_program(file: Option<&std::fs::File>) {
    if reader().is_some() && file.is_none_or(crate::native::wakers::has_rust) {
        sim_runtime::waits::passive::note_rust_program();
    }
}

fn frames(thread: &Rc<Thread>, fault: Option<Fault>) -> Option<Frames> {
    let read = reader()?.of_thread;
    let (process, thread) = (ProcessView(thread.process.clone()), ThreadView(thread.clone()));
    // Large debug files take seconds.
    Some(external::without_watchdog(|| read(&process, &thread, fault))).filter(|it| !it.lines.is_empty())
}

/// Without ids, so that equal crashes have equal texts.
fn describe(thread: &Rc<Thread>, moment: &str, frames: &Frames) -> String {
    let (program, name) = (ProcessView(thread.process.clone()).name(), ThreadView(thread.clone()).name());
    let name = if name == program { String::new() } else { format!(", thread `{name}`") };
    let machine = thread.process.machine();
    let host = machine.host_name.borrow().clone().unwrap_or_else(|| machine.files.node.to_string());
    let title = escaped(&format!("`{program}` on {host}{name}{moment}"));
    format!("{title}\n{}", frames.lines.join("\n"))
}
