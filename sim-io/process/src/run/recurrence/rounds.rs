//! Runs one thread outside its simulation, in rounds. A round ends where tokio is about to look at its events.
//!
//! The clocks stand still. Each method returns `None` once the thread has done anything but compute and look at its events, such as
//! to use a timer.

use std::ffi::c_int;
use std::time::Duration;

use futures::FutureExt;
use sim_ordered::OrderedSet;

use super::accessors::{self, Role};
use super::state::{Address, State, WORD_BYTES};
use crate::abi::Fd;
use crate::inspect::Location;
use crate::native::host_call::HostCall;
use crate::native::seccomp::{Answer, SystemCall};
use crate::native::tracee::{Event, LOOK_EVERY};
use crate::native::traps::{BREAKPOINTS, HardwareTraps, Patches, is_breakpoint};
use crate::native::vdso;
use crate::objects::eventfd::EventFd;
use crate::syscalls::{Context, table};
use crate::tokio_tasks::{Suspect, TokioWatch};
use crate::watchpoint::Watchpoint;

/// A round has up to 61 polls, each with a few calls.
const MOST_CALLS_OF_ROUND: usize = 1_024;
/// A poll that takes so long would be reported as hung in any run.
const LONGEST_POLL: Duration = Duration::from_secs(20);

pub(super) struct Rounds<'a> {
    ctx: &'a Context,
    watch: &'a TokioWatch,
    suspect: Suspect,
    /// The stacks that may read a clock.
    readers: OrderedSet<u64>,
    _at_timers: Patches,
}

enum Halt {
    EndOfRound,
    Access,
}

impl<'a> Rounds<'a> {
    /// The thread is in the call of `ctx`.
    pub(super) fn begin(ctx: &'a Context, watch: &'a TokioWatch, suspect: Suspect) -> Option<Self> {
        ctx.thread.real.answer_and_hold(&ctx.call, Answer::Restart).ok()?;
        vdso::freeze(ctx.memory, false).ok()?;
        let at_timers = Patches::insert(ctx.memory, &suspect.landmarks.timers);
        if at_timers.count() < suspect.landmarks.timers.len() {
            return None;
        }

        let rounds = Self { ctx, watch, suspect, readers: OrderedSet::new(), _at_timers: at_timers };
        rounds.watch_words(&[])?;
        Some(rounds)
    }

    pub(super) fn state(&self) -> Option<State> {
        State::of(&self.ctx.thread, self.suspect.stack_end)
    }

    pub(super) fn restore(&self, state: &State) -> Option<()> {
        state.restore(&self.ctx.thread)
    }

    pub(super) fn run(&mut self, count: usize) -> Option<()> {
        (0..count).try_for_each(|_| self.next_halt().map(drop))
    }

    /// From now on, only tokio's runtime may read a clock. Each reading then costs a call.
    pub(super) fn check_readers_of_clocks(&self) -> Option<()> {
        vdso::freeze(self.ctx.memory, true).ok()
    }

    /// The roles of those words that have one in `state`, where the thread is before and afterwards.
    ///
    /// The first access tells: only the program, or code that moves its values, can be the first to read or overwrite one of those.
    pub(super) fn roles_of(
        &mut self,
        addresses: &[Address],
        state: &State,
        period: usize,
    ) -> Option<Vec<(Address, Role)>> {
        let mut roles = Vec::new();
        for group in addresses.chunks(BREAKPOINTS - 1) {
            let mut untouched = group.to_vec();
            self.watch_words(&untouched)?;

            let mut rounds = 0;
            loop {
                if let Halt::EndOfRound = self.next_halt()? {
                    rounds += 1;
                    if untouched.is_empty() || rounds == period {
                        break;
                    }
                    continue;
                }
                let role = accessors::role(&Location::of(&self.ctx.thread, true));
                for Watchpoint { address, .. } in self.ctx.thread.real.touched() {
                    untouched.retain(|it| *it != address);
                    roles.extend(role.map(|role| (address, role)));
                }
                self.watch_words(&untouched)?;
            }
            self.restore(state)?;
        }
        self.watch_words(&[])?;
        Some(roles)
    }

    fn watch_words(&self, addresses: &[Address]) -> Option<()> {
        let of_word =
            |address: &Address| Watchpoint { address: *address, len: WORD_BYTES as u8, includes_reads: true };
        let watchpoints = addresses.iter().map(of_word).collect();
        let instructions = vec![self.suspect.landmarks.end_of_round];
        self.ctx.thread.real.set_traps(HardwareTraps { watchpoints, instructions }).ok()
    }

    fn next_halt(&mut self) -> Option<Halt> {
        let real = &self.ctx.thread.real;
        for _ in 0..MOST_CALLS_OF_ROUND {
            real.resume();
            match self.next_event()? {
                Event::Call(call) => real.answer(&call, self.answer(call)?).ok()?,
                Event::Fault(info) if is_breakpoint(&info) => {
                    return Some(if real.touched().is_empty() { Halt::EndOfRound } else { Halt::Access });
                }
                Event::Fault(_) | Event::Killed(_) => return None,
            }
        }
        real.stop().ok();
        None
    }

    fn next_event(&self) -> Option<Event> {
        let real = &self.ctx.thread.real;
        for _ in 0..LONGEST_POLL.as_millis() / LOOK_EVERY.as_millis() {
            sim_runtime::external::note_progress();
            if let Some(event) = real.wait(LOOK_EVERY) {
                return Some(event);
            }
        }
        real.stop().ok();
        None
    }

    fn answer(&mut self, call: SystemCall) -> Option<Answer> {
        let ctx = Context { call, ..self.ctx.clone() };
        match HostCall::of(&call) {
            Some(HostCall::Tokio) => self.watch.answer(ctx.thread.id(), &call, true).ok()?,
            Some(HostCall::Reading) => self.check_reader()?,
            // The clocks were frozen during this call.
            Some(HostCall::Busy) => {}
            None if is_of_event_loop(&ctx) => {
                return table::row(call.number)?.handler?(ctx).now_or_never()?.ok();
            }
            _ => return None,
        }
        Some(Answer::Value(0))
    }

    fn check_reader(&mut self) -> Option<()> {
        let thread = &self.ctx.thread;
        thread.real.hold().ok()?;
        let site = self.suspect.site(thread.real.registers().ok()?.stack_pointer())?;

        let is_known = !self.readers.insert(site);
        if is_known || accessors::is_reading_of_runtime(&Location::of(thread, false)) {
            Some(())
        } else {
            None
        }
    }
}

/// Whether the call looks at events, or wakes such a look.
fn is_of_event_loop(ctx: &Context) -> bool {
    match ctx.call.number {
        libc::SYS_write => ctx.object::<EventFd>(Fd(ctx.call.arguments[0] as c_int), libc::EINVAL).is_ok(),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_epoll_wait => true,
        number => number == libc::SYS_epoll_pwait,
    }
}
