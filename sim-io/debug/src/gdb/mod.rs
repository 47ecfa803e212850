//! Serves gdb's remote protocol for one process, on the loopback interface.
//!
//! | module | contents |
//! |---|---|
//! | `registers` | their order in the protocol |
//! | `traveller` | moves forward and back |
//! | `target` | answers gdb's requests |
//! | `files` | the files that it can read |
//! | `thread_locals` | the addresses of thread-local variables |
//! | `queries` | the requests that `gdbstub` does not know |
#![expect(clippy::disallowed_methods, reason = "gdb is a real program")]

mod registers;
mod traveller;
mod target;
mod files;
mod thread_locals;
mod queries;

use std::io::{self, BufRead, BufReader, Write};
use std::net::{Ipv4Addr, TcpListener, TcpStream};

use gdbstub::common::{Signal, Tid};
use gdbstub::conn::Connection;
use gdbstub::stub::state_machine::GdbStubStateMachine as Stub;
use gdbstub::stub::{DisconnectReason, GdbStub, MultiThreadStopReason as StopReason};
use gdbstub::target::ext::base::reverse_exec::ReplayLogPosition;
use gdbstub::target::ext::breakpoints::WatchKind;
use sim_io::simulation::debugging::{Debugged, Request};
use sim_io::simulation::{Core, CoreTimeline};
use sim_runtime::marks::HELP;
use tempfile::TempDir;

use crate::session::files::gdb_command;
use crate::session::{Moment, say};
use queries::Queries;
use target::{Debuggee, Motion};
use traveller::{Event, Traveller};

const PACKET_BYTES: usize = 64 << 10;

pub(crate) fn listen(port: u16) -> Result<TcpListener, String> {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port))
        .map_err(|error| format!("cannot listen on port {port}: {error}"))
}

/// Serves one connection.
pub(crate) fn serve(
    listener: &TcpListener,
    core: &Core,
    timeline: &CoreTimeline,
    moment: Moment,
    request: &Request,
) -> Result<Debugged, String> {
    let program = moment.program(request)?;
    let thread = moment.thread_of(&program);
    let traveller = Traveller::new(core, timeline, moment.replay, moment.stop, program, thread);
    if traveller.look(|process| process.can_be_followed()) != Some(true) {
        return Err(format!(
            "gdb is served only on x86-64, and not for a program with a loop that waits{HELP}use `--core FILE`"
        ));
    }
    let failed = |error: io::Error| format!("cannot serve gdb: {error}");
    let sysroot = TempDir::with_prefix("sim-gdb-").map_err(failed)?;
    let folder = sysroot.path().to_owned();
    let command = traveller
        .look(move |process| sim_guard::exempt(|| gdb_command(process, &folder)))
        .expect("it exists")
        .map_err(failed)?;
    // Otherwise Ctrl-C would leave it behind.
    let _ = std::fs::remove_dir(sysroot.path());
    let address = listener.local_addr().map_err(failed)?;
    say(&format!("waiting for: {command} -ex 'target remote {address}'"));
    let mut debuggee = Debuggee::new(traveller);
    let has_detached =
        listener.accept().and_then(|(stream, _)| converse(stream, &mut debuggee)).map_err(failed)?;
    Ok(if has_detached {
        Debugged::Finished(Box::new(debuggee.traveller.finish()))
    } else {
        Debugged::Left(0)
    })
}

struct Output {
    stream: TcpStream,
    unsent: Vec<u8>,
    /// For the end of the next reply.
    addition: Vec<u8>,
}

impl Connection for Output {
    type Error = io::Error;

    fn write(&mut self, byte: u8) -> io::Result<()> {
        self.unsent.push(byte);
        Ok(())
    }

    fn flush(&mut self) -> io::Result<()> {
        queries::append(&mut self.unsent, &mut self.addition);
        Write::write_all(&mut self.stream, &std::mem::take(&mut self.unsent))
    }
}

/// Returns whether gdb has detached, rather than killed the program or gone.
fn converse(stream: TcpStream, debuggee: &mut Debuggee) -> io::Result<bool> {
    fn invalid(error: impl ToString) -> io::Error {
        io::Error::other(error.to_string())
    }
    stream.set_nodelay(true)?;
    let mut input = BufReader::new(stream.try_clone()?);
    let mut queries = Queries::default();
    let output = Output { stream, unsent: Vec::new(), addition: Vec::new() };
    let stub = GdbStub::builder(output).packet_buffer_size(PACKET_BYTES).build();
    let mut stub = stub.map_err(invalid)?.run_state_machine(debuggee).map_err(invalid)?;
    loop {
        let next = match stub {
            Stub::Idle(mut idle) => {
                if input.buffer().is_empty() {
                    idle.borrow_conn().flush()?;
                }
                let Some(&byte) = input.fill_buf().ok().and_then(<[u8]>::first) else { return Ok(false) };
                input.consume(1);
                idle.borrow_conn().addition.extend(queries.receive(byte, debuggee).unwrap_or_default());
                idle.incoming_data(debuggee, byte)
            }
            Stub::Running(mut running) => {
                running.borrow_conn().flush()?;
                input.get_ref().set_nonblocking(true)?;
                let reason = perform(debuggee, &mut || is_interrupted(&mut input));
                input.get_ref().set_nonblocking(false)?;
                queries.selected = None;
                running.report_stop(debuggee, reason)
            }
            // It has come after the stop.
            Stub::CtrlCInterrupt(interrupt) => interrupt.interrupt_handled(debuggee, None::<StopReason<u64>>),
            Stub::Disconnected(mut gone) => {
                // gdb may have gone already.
                let _ = gone.borrow_conn().flush();
                return Ok(gone.get_reason() == DisconnectReason::Disconnect);
            }
        };
        stub = next.map_err(invalid)?;
    }
}

/// While the program runs, gdb sends nothing but acknowledgements and Ctrl-C. It may also have gone.
fn is_interrupted(input: &mut BufReader<TcpStream>) -> bool {
    const CTRL_C: u8 = 3;
    let (len, is_interrupted) = match input.fill_buf() {
        Ok(bytes) => (bytes.len(), bytes.is_empty() || bytes.contains(&CTRL_C)),
        Err(error) => (0, error.kind() != io::ErrorKind::WouldBlock),
    };
    input.consume(len);
    is_interrupted
}

fn perform(debuggee: &mut Debuggee, interrupt: &mut dyn FnMut() -> bool) -> StopReason<u64> {
    let (traveller, traps) = (&mut debuggee.traveller, debuggee.traps.clone());
    let event = match debuggee.motion {
        Motion::Forward { step, is_alone } => traveller.forward(traps, step, is_alone, interrupt),
        Motion::ReverseStep(thread) => traveller.reverse_step(thread, &traps, interrupt),
        Motion::ReverseContinue => traveller.reverse_continue(traps, interrupt),
    };
    let Some(&tid) = debuggee.threads().first() else {
        say(
            "error: the process is not there in the new replay; `check-determinism` finds out why runs differ",
        );
        return StopReason::Terminated(Signal::SIGKILL);
    };
    stop_reason(event, tid)
}

fn stop_reason(event: Event, tid: Tid) -> StopReason<u64> {
    let signal = |signal| StopReason::SignalWithThread { tid, signal };
    match event {
        Event::Breakpoint => StopReason::SwBreak(tid),
        Event::Watchpoint(watchpoint) => {
            let kind = if watchpoint.includes_reads { WatchKind::ReadWrite } else { WatchKind::Write };
            StopReason::Watch { tid, kind, addr: watchpoint.address }
        }
        Event::Step => signal(Signal::SIGTRAP),
        Event::Interrupted => signal(Signal::SIGINT),
        // gdb has numbers of its own.
        Event::Signal(number) => signal(match number {
            7 => Signal::SIGBUS,
            10 => Signal::SIGUSR1,
            12 => Signal::SIGUSR2,
            31 => Signal::SIGSYS,
            1..=15 | 24..=27 => Signal(number as u8),
            _ => Signal::UNKNOWN,
        }),
        Event::Beginning => StopReason::ReplayLog { tid: Some(tid), pos: ReplayLogPosition::Begin },
        Event::End => StopReason::ReplayLog { tid: Some(tid), pos: ReplayLogPosition::End },
    }
}
