//! Clocks, sleeps, and the time that a call takes.

use std::ffi::c_int;
use std::future::pending;
use std::time::Duration;

use ::syscalls::Sysno;
use libc::clockid_t;

use super::Context;
use super::table::Row;
use crate::abi::time::{from_timespec, timespec, timeval};
use crate::abi::{Errno, Pid, Ptr, Result, Tid, require};
use crate::machine::pace::Probe;
use crate::native::host_call::HostCall;
use crate::native::memory::zeroed;
use crate::objects::clock::{Clock, Setting};
use crate::objects::timer_fd::TimerFd;

/// The CPU time of a call without a delay.
const CALL_CPU_TIME: Duration = Duration::from_nanos(100);
/// See [`crate::Process::crashes_between_calls`].
const CHANGE_TAKES: Duration = Duration::from_micros(1);
/// A test that has used up its work stands still, while the others of its process go on.
const UNTIL_KILLED: Duration = Duration::from_secs(50 * 365 * 86_400);

/// The virtual time that passes before a call is handled. Host calls and unknown calls have no row.
pub(crate) fn delay(ctx: &Context, row: Option<&Row>) -> Option<Duration> {
    if super::tokio::is_out_of_work(ctx) {
        return Some(UNTIL_KILLED);
    }
    let (polling, launch) = (&ctx.thread.polling, &ctx.process.launch);
    let count = |probe| {
        polling.count(probe, ctx.machine.lead()).inspect(|delay| ctx.machine.wait_totals.add_spin(*delay))
    };
    let delay = match (HostCall::of(&ctx.call), row.map(|row| row.number)) {
        (Some(HostCall::Exported | HostCall::Reading | HostCall::SilentQuestion | HostCall::Tokio), _) => {
            return None;
        }
        (Some(HostCall::Busy), _) if !ctx.thread.switches_at_clocks() => count(Probe::FreeReadings),
        (Some(HostCall::Busy), _)
        | (_, Some(Sysno::clock_gettime | Sysno::gettimeofday | Sysno::getrusage | Sysno::times)) => {
            count(Probe::Reading)
        }
        (_, Some(Sysno::sched_yield)) => count(Probe::Yield),
        (_, number) => {
            polling.note_call(is_poll(row));
            if !matches!(number, Some(Sysno::nanosleep | Sysno::clock_nanosleep)) {
                polling.short_sleep.take();
            }
            let changes_files = launch.changes_take_time
                && row.is_some_and(|row| row.changes_files)
                && !super::is_tapped_write(ctx, row);
            let start = if number == Some(Sysno::execve) { start_delay() } else { None };
            let poll = if is_poll(row) { polling.count_poll(super::tokio::is_of_test(ctx)) } else { None };
            let lead = sets_timer(number).then(|| ctx.machine.lead()).filter(|lead| !lead.is_zero());
            launch.pace.count().or(changes_files.then_some(CHANGE_TAKES)).or(start).max(poll).max(lead)
        }
    };
    let delay = delay.max(super::tokio::delay(ctx));
    ctx.thread.use_cpu(delay.unwrap_or(CALL_CPU_TIME));
    delay
}

/// Whether the call waits for descriptors, and returns the number of those that are ready.
fn is_poll(row: Option<&Row>) -> bool {
    match row.map(|row| row.number) {
        #[cfg(target_arch = "x86_64")]
        Some(Sysno::epoll_wait | Sysno::poll | Sysno::select) => true,
        number => {
            matches!(number, Some(Sysno::epoll_pwait | Sysno::epoll_pwait2 | Sysno::ppoll | Sysno::pselect6))
        }
    }
}

/// Such a call waits until virtual time has reached the readings of the clocks, or the timer would seem to expire early.
fn sets_timer(number: Option<Sysno>) -> bool {
    match number {
        #[cfg(target_arch = "x86_64")]
        Some(Sysno::alarm) => true,
        number => matches!(number, Some(Sysno::setitimer | Sysno::timer_settime | Sysno::timerfd_settime)),
    }
}

/// Nodes boot at one instant. Servers that seed their election timeouts from the clock would split the vote for ever.
fn start_delay() -> Option<Duration> {
    let earlier_nodes = sim_runtime::Handle::current().owner().node.0.saturating_sub(1);
    (earlier_nodes > 0).then(|| Duration::from_micros(earlier_nodes.into()))
}

fn clock(ctx: &Context, id: clockid_t) -> Result<Clock> {
    match id {
        libc::CLOCK_REALTIME | libc::CLOCK_REALTIME_COARSE | libc::CLOCK_REALTIME_ALARM | libc::CLOCK_TAI => {
            Ok(Clock::Wall)
        }
        libc::CLOCK_MONOTONIC
        | libc::CLOCK_MONOTONIC_RAW
        | libc::CLOCK_MONOTONIC_COARSE
        | libc::CLOCK_BOOTTIME
        | libc::CLOCK_BOOTTIME_ALARM => Ok(Clock::Monotonic),
        libc::CLOCK_PROCESS_CPUTIME_ID => Ok(Clock::Cpu(ctx.process.cpu.clone())),
        libc::CLOCK_THREAD_CPUTIME_ID => Ok(Clock::Cpu(ctx.thread.cpu.clone())),
        ..0 => cpu_clock(ctx, id).ok_or(Errno(libc::EINVAL)),
        _ => Err(Errno(libc::EINVAL)),
    }
}

/// A clock of `clock_getcpuclockid` or `pthread_getcpuclockid`: the complement of an id, a bit for threads, and two for the kind.
fn cpu_clock(ctx: &Context, id: clockid_t) -> Option<Clock> {
    const OF_THREAD: clockid_t = 0b100;
    const OF_DEVICE: clockid_t = 0b011;
    let time = match (!(id >> 3), id & OF_THREAD != 0) {
        _ if id & OF_DEVICE == OF_DEVICE => return None,
        (0, true) => ctx.thread.cpu.clone(),
        (0, false) => ctx.process.cpu.clone(),
        (id, true) => {
            ctx.machine.thread(Tid(id)).ok().filter(|thread| thread.process.id == ctx.process.id)?.cpu.clone()
        }
        (id, false) => ctx.machine.process(Pid(id)).ok()?.cpu.clone(),
    };
    Some(Clock::Cpu(time))
}

/// A clock for a sleep or a timer.
pub(super) fn timer_clock(ctx: &Context, id: clockid_t) -> Result<Clock> {
    match id {
        libc::CLOCK_MONOTONIC_RAW | libc::CLOCK_MONOTONIC_COARSE | libc::CLOCK_REALTIME_COARSE => {
            Err(Errno(libc::EOPNOTSUPP))
        }
        libc::CLOCK_REALTIME_ALARM | libc::CLOCK_BOOTTIME_ALARM => Err(Errno(libc::EPERM)),
        _ => clock(ctx, id),
    }
}

pub(super) fn clock_gettime(ctx: &Context, id: clockid_t, to: Ptr<libc::timespec>) -> Result<()> {
    ctx.memory.put(to, timespec(ctx.thread.read_clock(&clock(ctx, id)?)))
}

pub(super) fn clock_getres(ctx: &Context, id: clockid_t, to: Ptr<libc::timespec>) -> Result<()> {
    clock(ctx, id)?;
    ctx.memory.put_optional(to, timespec(Duration::from_nanos(1)))
}

pub(super) fn gettimeofday(ctx: &Context, to: Ptr<libc::timeval>, zone: Ptr<[c_int; 2]>) -> Result<()> {
    ctx.memory.put_optional(to, timeval(ctx.thread.read_clock(&Clock::Wall)))?;
    ctx.memory.put_optional(zone, [0; 2])
}

#[cfg(target_arch = "x86_64")]
pub(super) fn time(ctx: &Context, to: Ptr<u64>) -> Result<u64> {
    let seconds = ctx.thread.read_clock(&Clock::Wall).as_secs();
    ctx.memory.put_optional(to, seconds).map(|()| seconds)
}

pub(super) fn clock_settime(ctx: &Context, id: clockid_t, time: Ptr<libc::timespec>) -> Result<()> {
    require(id == libc::CLOCK_REALTIME || id < 0 && clock(ctx, id).is_ok(), libc::EINVAL)?;
    from_timespec(ctx.memory.get(time)?)?;
    Err(Errno(libc::EPERM))
}

pub(super) fn settimeofday(ctx: &Context, time: Ptr<libc::timeval>) -> Result<()> {
    ctx.memory.get_optional(time)?.map(crate::abi::time::from_timeval).transpose()?;
    Err(Errno(libc::EPERM))
}

/// Reports a clock that no NTP daemon controls, because the clocks of nodes drift and jump.
pub(super) fn clock_adjtime(ctx: &Context, id: clockid_t, state: Ptr<libc::timex>) -> Result<c_int> {
    const MAX_ERROR_US: i64 = 16_000_000;
    let modes = ctx.memory.get(state)?.modes;
    clock(ctx, id)?;
    require(id == libc::CLOCK_REALTIME, libc::EOPNOTSUPP)?;
    require(modes == 0 || modes == libc::ADJ_OFFSET_SS_READ, libc::EPERM)?;
    let mut answer = zeroed::<libc::timex>();
    (answer.modes, answer.status, answer.time) = (modes, libc::STA_UNSYNC, timeval(Clock::Wall.now()));
    (answer.maxerror, answer.esterror) = (MAX_ERROR_US, MAX_ERROR_US);
    (answer.constant, answer.precision, answer.tolerance, answer.tick) = (2, 1, 500 << 16, 10_000);
    ctx.memory.put(state, answer).map(|()| libc::TIME_ERROR)
}

pub(super) async fn clock_nanosleep(
    ctx: &Context,
    id: clockid_t,
    flags: c_int,
    time: Ptr<libc::timespec>,
    left: Ptr<libc::timespec>,
) -> Result<()> {
    require(id != libc::CLOCK_THREAD_CPUTIME_ID, libc::EOPNOTSUPP)?;
    let is_absolute = flags & libc::TIMER_ABSTIME != 0;
    let clock = match timer_clock(ctx, id)? {
        Clock::Wall if !is_absolute => Clock::Monotonic,
        clock => clock,
    };
    let (time, now) = (from_timespec(ctx.memory.get(time)?)?, clock.now());
    let end = if is_absolute { time } else { now + time };
    if end <= now {
        return Ok(());
    }
    let duration = if matches!(clock, Clock::Cpu(_)) { end - now } else { ctx.thread.with_slack(end - now) };
    let outcome = if matches!(clock, Clock::Monotonic) {
        ctx.wait(Some(duration), pending::<()>()).await.map(drop)
    } else {
        let alarm = TimerFd::new(&ctx.process.launch.timers, clock.clone());
        alarm.timer.set(Setting { value: now + duration, ..Setting::default() }, true);
        ctx.interruptible(alarm.expiry()).await
    };
    if outcome.is_err() && !is_absolute {
        ctx.memory.put_optional(left, timespec(end.saturating_sub(clock.now())))?;
    }
    outcome
}
