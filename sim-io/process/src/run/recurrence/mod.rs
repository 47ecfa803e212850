//! Proves that a test with tokio, which has used up its work, can never end: its state recurs.
//!
//! ```text
//!   A ──one period──► B ──tokio's counters as at A──► one period ──► B again?
//! ```
//!
//! No state recurs exactly, since tokio counts its ticks and messages, and unused bytes hold stale copies of those counts. So the counters
//! are set back, and all else must then return to the same values. A count of the program goes on, and differs.
//!
//! | module | contents |
//! |---|---|
//! | `rounds` | runs the thread from one look of tokio at its events to the next |
//! | `state` | its registers, and the memory of its process |
//! | `accessors` | the functions of tokio whose data says nothing about the program |
//!
//! Invariants: nothing outside the process can act on it, and it reads no time; any doubt ends the proof. The thread never runs afterwards.
//! Not here: loops within one poll (`native::spin`).

mod accessors;
mod state;
mod rounds;

use std::ffi::c_int;
use std::time::Duration;

use sim_ordered::OrderedSet;

use self::accessors::Role;
use self::rounds::Rounds;
use self::state::Address;
use crate::objects::OpenFile;
use crate::objects::socket::Socket;
use crate::syscalls::Context;

/// The stub gives back the tasks that it holds, and events from before the proof are delivered.
const FIRST_ROUNDS: usize = 16;
/// The queue of tasks has 64 places, and a channel uses about three blocks of 32 messages in turn. A ring of five tasks then needs 960.
const LONGEST_PERIOD: usize = 1_024;
/// The search for a period reads no more memory than this.
const MOST_READ_BYTES: usize = 2 << 30;
/// A channel has about eight counters. Each three cost up to one period.
const MOST_DIFFERENCES: usize = 128;
/// The second period also begins with the events that the first has left in the kernel.
const PERIODS: usize = 2;
/// `select!` draws its first branch. A state that depends on the draws is unlikely to recur so often.
const PERIODS_WITH_DRAWS: usize = 32;

/// The harness starts its other tests within this time, unless it waits for one to end.
const TURN_OF_HARNESS: Duration = Duration::from_millis(1);

/// Whether the test of the thread of `ctx` has just used up its work, and a proof is wanted.
pub(super) fn is_due(ctx: &Context) -> bool {
    ctx.process.launch.tokio.as_ref().is_some_and(|watch| watch.wants_proof(ctx.thread.id()))
}

/// Tries the proof for such a thread. Returns whether it has, and so whether the thread has lost its state.
pub(super) async fn look(ctx: &Context) -> bool {
    // The proof changes the memory and stops the clocks of the whole process, so no test may begin after it.
    sim_runtime::time::sleep(TURN_OF_HARNESS).await;

    let Some(watch) = ctx.process.launch.tokio.as_ref().filter(|_| is_alone(ctx)) else { return false };
    let Some(suspect) = watch.suspect(ctx.thread.id()) else { return false };

    if Rounds::begin(ctx, watch, suspect).and_then(|mut rounds| prove(&mut rounds)).is_some() {
        watch.note_recurrence(ctx.thread.id());
    }
    true
}

/// Whether no thread, timer or network can bring news. The other thread is that of the harness, which waits for the test.
fn is_alone(ctx: &Context) -> bool {
    let is_remote = |file: &OpenFile| {
        let family = file.downcast::<Socket>().and_then(|it| it.local_address().first_chunk().copied());
        family.is_some_and(|family| c_int::from(u16::from_ne_bytes(family)) != libc::AF_UNIX)
    };

    ctx.machine.thread_count() == 2
        && ctx.process.thread_count() == 2
        && ctx.process.launch.timers.is_empty()
        && !super::watch::has_cpu_timers(&ctx.thread)
        && !ctx.process.descriptors.files().iter().any(|file| is_remote(file))
}

fn prove(rounds: &mut Rounds<'_>) -> Option<()> {
    rounds.run(FIRST_ROUNDS)?;
    let period = likely_period(rounds)?;

    // That leaves other values in registers and on the stack, so it comes before the first state.
    rounds.check_readers_of_clocks()?;
    rounds.run(period)?;
    let first = rounds.state()?;
    rounds.restore(&first)?;
    rounds.run(period)?;
    let second = rounds.state()?;

    let differences = first.differences(&second).filter(|all| all.len() <= MOST_DIFFERENCES)?;
    let roles = rounds.roles_of(&differences, &second, period)?;
    let with_role = |role| Vec::from_iter(roles.iter().filter(|it| it.1 == role).map(|it| it.0));
    let counters = with_role(Role::Counter);
    let draws = with_role(Role::Draws);

    for _ in 0..if draws.is_empty() { PERIODS } else { PERIODS_WITH_DRAWS } {
        let mut start = rounds.state()?;
        start.take_from(&first, &counters);
        rounds.restore(&start)?;
        rounds.run(period)?;

        let end = rounds.state()?;
        let is_of_draws = |address: &Address| draws.contains(address);
        if !end.has_registers_of(&second) || !end.differences(&second)?.iter().all(is_of_draws) {
            return None;
        }
    }
    Some(())
}

/// The rounds after which most words that ever return to their values have done so. The proof does not rely on it.
fn likely_period(rounds: &mut Rounds<'_>) -> Option<usize> {
    let first = rounds.state()?;
    let mut candidates = Vec::<(usize, Vec<Address>)>::new();
    let mut returning = OrderedSet::new();
    for period in 1..=LONGEST_PERIOD.min(MOST_READ_BYTES / first.bytes()) {
        rounds.run(1)?;
        let differences = first.differences(&rounds.state()?);
        let Some(differences) = differences.filter(|all| all.len() <= MOST_DIFFERENCES) else { continue };

        let earlier = candidates.last().into_iter().flat_map(|(_, earlier)| earlier);
        returning.extend(earlier.copied().filter(|address| !differences.contains(address)));
        candidates.push((period, differences));
    }

    let count = |differences: &[Address]| differences.iter().filter(|it| returning.contains(*it)).count();
    candidates.iter().min_by_key(|(_, differences)| count(differences)).map(|(period, _)| *period)
}
