//! Runs a command or a shell on a host. The run is abandoned at that moment: no fault begins or ends, and clients stand still.
//!
//! All other programs stand still too, while the command only looks. They go on once it needs them.
#![expect(clippy::disallowed_methods, reason = "the user's input is real")]

use std::cell::{Cell, RefCell};
use std::io::{self, BufRead, IsTerminal};
use std::rc::Rc;
use std::sync::mpsc::channel;

use sim_process::{Effect, ProcessError, guest};
use sim_runtime::marks::HELP;
use sim_runtime::words::escaped;
use sim_runtime::{Handle, NodeId, World};

use super::{Moment, say};
use crate::relay;
use crate::replay::wait_for;

const TASK: &str = "debugger's command";
/// From the last line of input: after this virtual time, the command is taken to wait for another program.
const LOOKING_NS: u64 = 1_000_000_000;
const LIMIT_NS: u64 = 600_000_000_000;

/// The statuses of `timeout` and of a shell.
const TIMED_OUT: u8 = 124;
const NOT_FOUND: u8 = 127;

#[derive(Default)]
struct State {
    last_input_ns: Cell<u64>,
    servers_run: Cell<bool>,
    has_changed_files: Cell<bool>,
}

impl State {
    fn note(&self, effect: Effect) {
        match effect {
            Effect::ChangesFiles if self.has_changed_files.replace(true) => {}
            Effect::ChangesFiles => {
                say("note: the command changes files, so this is no longer the recorded run")
            }
            Effect::Connects => self.release_servers("opens a connection"),
            Effect::Signals => self.release_servers("sends a signal"),
            Effect::Sleeps => self.release_servers("sleeps"),
        }
    }

    fn release_servers(&self, why: &str) {
        if !self.servers_run.replace(true) {
            say(&format!(
                "note: the command {why}, so the servers go on, and this is no longer the recorded run"
            ));
        }
    }
}

/// Without `words`, a shell. The first `servers` nodes are no clients. Returns the exit status.
pub(super) fn run(moment: &Moment, words: Option<Vec<String>>, servers: u16) -> Result<u8, String> {
    let (host, name) = (moment.host, moment.host_name().to_owned());
    moment.replay.look(move |scene| {
        let world = scene.world.as_deref_mut().expect("the stop for a command is between two steps");
        run_in(world, host, &name, words, servers)
    })
}

fn run_in(
    world: &mut World,
    host: NodeId,
    name: &str,
    words: Option<Vec<String>>,
    servers: u16,
) -> Result<u8, String> {
    let (handle, state) = (world.handle(), Rc::<State>::default());
    let shell: &[_] = if io::stdin().is_terminal() { &["sh", "-i", "+m"] } else { &["sh"] };
    let words = words.unwrap_or_else(|| shell.iter().map(|word| word.to_string()).collect());
    // A prompt is expanded by the shell.
    let prompt = format!("{}> ", name.replace(|it: char| !it.is_alphanumeric() && !"-_.".contains(it), "_"));
    let (listener, reader) = (state.clone(), state.clone());
    let on_effect = Box::new(move |effect| listener.note(effect));
    let Some(process) = guest(host, &words, &[("PS1", &prompt)], on_effect) else {
        let help = "choose a later moment with `--at`; `logs` shows when hosts start";
        return Err(format!("{} has not started a program yet{HELP}{help}", escaped(name)));
    };
    let lines = std::iter::from_fn(move || {
        reader.last_input_ns.set(Handle::current().now_ns());
        read_line()
    });
    let process = process.input(lines).on_stdout(relay(io::stdout())).on_stderr(relay(io::stderr()));
    if !handle.is_up(host) {
        say(&format!("note: {name} is down at this moment; the command sees its disk, without its programs"));
    } else if handle.is_paused(host) {
        say(&format!(
            "note: {name} is paused at this moment; the command ends that pause, so its programs answer if it asks them"
        ));
    }
    world.abandon();
    let (owner, result) = (world.wake_machine(host), Rc::new(RefCell::new(None)));
    let ended = result.clone();
    drop(handle.spawn_on(owner, TASK, 0, async move { drop(ended.replace(Some(process.await))) }));
    state.last_input_ns.set(handle.now_ns());
    let admits = |node: NodeId, task: &str| {
        task == TASK || state.servers_run.get() && (node == host || (1..=servers).contains(&node.0))
    };
    while result.borrow().is_none() {
        if handle.incarnation(host) != owner.incarnation || !handle.is_up(host) {
            return Err(format!("{} has gone down, and the command with it", escaped(name)));
        }
        sim_runtime::external::note_progress();
        let servers_run = state.servers_run.get();
        let until_ns = state.last_input_ns.get() + if servers_run { LIMIT_NS } else { LOOKING_NS };
        match world.step_only(&admits, until_ns) {
            true => {}
            false if !servers_run => state.release_servers("waits"),
            false => {
                say("error: the command still runs after ten minutes of virtual time");
                return Ok(TIMED_OUT);
            }
        }
    }
    let Some(Err(error)) = result.take() else { return Ok(0) };
    Ok(error.status().unwrap_or_else(|| {
        say(&format!("error: cannot start `{}` on {name}: {}", words[0], why_not_started(&error)));
        NOT_FOUND
    }))
}

fn why_not_started(error: &ProcessError) -> String {
    let explanation = error.explanation();
    explanation.start_error.unwrap_or(explanation.summary)
}

/// Virtual time stands still meanwhile.
fn read_line() -> Option<String> {
    let (line, received) = channel();
    let read = move || line.send(io::stdin().lock().split(b'\n').next());
    let reader = sim_guard::unwatched(|| std::thread::spawn(read));
    let bytes = wait_for(&received);
    drop(sim_guard::unwatched(|| reader.join()));
    Some(String::from_utf8_lossy_owned(bytes??.ok()?))
}
