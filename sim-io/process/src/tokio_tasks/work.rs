//! Counts the work of a thread for the limit of its test.
//!
//! Most polls are short. One that uses up its budget, as in a `select!` on a closed channel, takes twenty times as long. To look at each
//! would cost a system call, so one poll stands for about a thousand.
//!
//! Not here: the limit (`work` in crate `sim-runtime`).

use sim_runtime::Handle;

use super::program::Running;
use super::threads::WatchedThread;
use crate::native::tokio::{Hook, Wakers};

/// About their microseconds in a debug build.
const POLL_COST: u64 = 8;
const OPERATION_COST: u64 = 1;
const CALL_COST: u64 = 20;
/// For a call before which virtual time has passed: the simulation has had a turn, and the clocks of the process were set.
const TIME_COST: u64 = 40;
const READING_COST: u64 = 1;
/// It takes as long as a call. But only an examined run has many, and that should get beyond the start of its test.
const QUESTION_COST: u64 = 8;

const WHOLE_BUDGET: u64 = 128;

/// A prime, so that the samples of a loop fall on all of its parts.
const ROUNDS_PER_SAMPLE: u64 = 1_021;
/// A runtime reads the clock about so often between two polls of its main future.
const READINGS_PER_ROUND: u64 = 4;
/// A poll of a main future is given up after so many clones of its waker.
const MOST_CLONES: u64 = 4 * WHOLE_BUDGET;

/// The samples of one thread.
#[derive(Default)]
pub(super) struct Samples {
    /// The running poll of a task stands for so many.
    pub(super) polls: u64,
    /// The calls since the latest sample of the main future, which no hook precedes or follows. Each may be a round of its runtime.
    rounds: u64,
    /// During such a sample, which ends at the next call: the clones of its waker.
    clones: Option<u64>,
    /// The time of its latest call.
    called_ns: u64,
    /// The stacks that `last_waits` has taken.
    pub(super) waits: usize,
}

/// The cost of a system call.
pub(super) fn of_call(process: &Running, thread: &mut WatchedThread) -> u64 {
    add_rounds(process, thread, 1);

    let now_ns = Handle::current().now_ns();
    let has_time_passed = std::mem::replace(&mut thread.samples.called_ns, now_ns) < now_ns;
    if has_time_passed { CALL_COST + TIME_COST } else { CALL_COST }
}

/// The cost of so many `readings` of a clock, with the call that reports them.
pub(super) fn of_readings(process: &Running, thread: &mut WatchedThread, readings: u64) -> u64 {
    add_rounds(process, thread, readings / READINGS_PER_ROUND);
    QUESTION_COST + readings * READING_COST
}

/// The cost of a question at `hook`, and of the `polls` that its answer has begun.
pub(super) fn of_question(process: &mut Running, thread: &mut WatchedThread, hook: Hook, polls: u64) -> u64 {
    let operations = match hook {
        Hook::Polled if thread.samples.polls > 0 => {
            let used = process.budget_of(thread).map_or(0, |left| WHOLE_BUDGET.saturating_sub(left.into()));
            used * std::mem::take(&mut thread.samples.polls)
        }
        Hook::Clone(_) => operations_of_main(process, thread),
        _ => 0,
    };
    QUESTION_COST + polls * POLL_COST + operations * OPERATION_COST
}

fn add_rounds(process: &Running, thread: &mut WatchedThread, rounds: u64) {
    end_sample(process, thread);
    let samples = &mut thread.samples;
    samples.rounds += rounds;
    if samples.rounds >= ROUNDS_PER_SAMPLE && !process.is_examined() {
        samples.rounds = 0;
        samples.clones = Some(0);
        process.stub.watch_clones(Wakers::OfMain, true);
    }
}

fn end_sample(process: &Running, thread: &mut WatchedThread) {
    if thread.samples.clones.take().is_some() {
        process.stub.watch_clones(Wakers::OfMain, false);
    }
}

/// A future that finds its budget used up clones its waker.
fn operations_of_main(process: &mut Running, thread: &mut WatchedThread) -> u64 {
    let Some(clones) = &mut thread.samples.clones else { return 0 };
    *clones += 1;
    let is_last = *clones == MOST_CLONES;

    let is_used_up = process.budget_of(thread) == Some(0);
    if is_used_up || is_last {
        end_sample(process, thread);
    }
    if is_used_up { WHOLE_BUDGET * ROUNDS_PER_SAMPLE } else { 0 }
}
