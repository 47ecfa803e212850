//! Processors, policies and priorities of threads, for a thread without `CAP_SYS_NICE`.

use std::ffi::c_int;
use std::rc::Rc;
use std::time::Duration;

use super::{Context, process};
use crate::abi::time::timespec;
use crate::abi::{Errno, Pid, Ptr, Result, Tid, require};
use crate::machine::Thread;
use crate::machine::timing::Scheduling;

const MASK_BYTES: usize = size_of::<u64>();

/// The id 0 is the caller.
fn thread(ctx: &Context, id: Tid) -> Result<Rc<Thread>> {
    require(!process::is_unsimulated(ctx, Pid(id.0)), libc::EPERM)?;
    process::find_thread(ctx, id)
}

fn permit_change(ctx: &Context, thread: &Thread) -> Result<()> {
    require(ctx.credentials.may_schedule(&thread.credentials()), libc::EPERM)
}

/// The same for the calls on policies, which have another error for a negative id.
fn thread_of_policy(ctx: &Context, id: Tid) -> Result<Rc<Thread>> {
    require(id.0 >= 0, libc::EINVAL).and_then(|()| thread(ctx, id))
}

pub(super) fn getcpu(ctx: &Context, processor: Ptr<u32>, node: Ptr<u32>) -> Result<()> {
    ctx.memory.put_optional(processor, ctx.thread.scheduling.get().processor())?;
    ctx.memory.put_optional(node, 0)
}

pub(super) fn get_affinity(ctx: &Context, id: Tid, len: u32, to: Ptr<u64>) -> Result<usize> {
    require(len > 0 && (len as usize).is_multiple_of(MASK_BYTES), libc::EINVAL)?;
    ctx.memory.put(to, thread(ctx, id)?.scheduling.get().affinity).map(|()| MASK_BYTES)
}

pub(super) fn set_affinity(ctx: &Context, id: Tid, len: u32, from: Ptr<u8>) -> Result<()> {
    let mut mask = [0; MASK_BYTES];
    ctx.memory.read(from, &mut mask[..MASK_BYTES.min(len as usize)])?;
    let thread = thread(ctx, id)?;
    permit_change(ctx, &thread)?;
    let affinity = u64::from_le_bytes(mask) & thread.process.launch.timing.all_processors();
    require(affinity != 0, libc::EINVAL)?;
    thread.scheduling.update(|old| Scheduling { affinity, ..old });
    Ok(())
}

/// The lowest and the highest static priority of a policy.
pub(super) fn priorities(policy: c_int) -> Result<[c_int; 2]> {
    match policy {
        libc::SCHED_FIFO | libc::SCHED_RR => Ok([1, 99]),
        libc::SCHED_OTHER | libc::SCHED_BATCH | libc::SCHED_IDLE | libc::SCHED_DEADLINE => Ok([0, 0]),
        _ => Err(Errno(libc::EINVAL)),
    }
}

pub(super) fn get_policy(ctx: &Context, id: Tid) -> Result<c_int> {
    Ok(thread_of_policy(ctx, id)?.scheduling.get().policy)
}

pub(super) fn set_policy(ctx: &Context, id: Tid, policy: c_int, priority: Ptr<c_int>) -> Result<()> {
    const RESET: c_int = libc::SCHED_RESET_ON_FORK;
    let priority = ctx.memory.get_optional(priority)?.ok_or(Errno(libc::EINVAL))?;
    let thread = thread_of_policy(ctx, id)?;
    let [lowest, highest] = priorities(policy & !RESET)?;
    require((lowest..=highest).contains(&priority) && policy & !RESET != libc::SCHED_DEADLINE, libc::EINVAL)?;
    permit_change(ctx, &thread)?;
    let old = thread.scheduling.get();
    let leaves_idle = old.policy & !RESET == libc::SCHED_IDLE && policy & !RESET != libc::SCHED_IDLE;
    require(priority == 0 && !leaves_idle && old.policy & !policy & RESET == 0, libc::EPERM)?;
    thread.scheduling.set(Scheduling { policy, ..old });
    Ok(())
}

pub(super) fn get_parameters(ctx: &Context, id: Tid, priority: Ptr<c_int>) -> Result<()> {
    require(!priority.is_null(), libc::EINVAL)?;
    thread_of_policy(ctx, id)?;
    ctx.memory.put(priority, 0)
}

pub(super) fn set_parameters(ctx: &Context, id: Tid, priority: Ptr<c_int>) -> Result<()> {
    set_policy(ctx, id, get_policy(ctx, id)?, priority)
}

pub(super) fn time_slice(ctx: &Context, id: Tid, to: Ptr<libc::timespec>) -> Result<()> {
    thread_of_policy(ctx, id)?;
    ctx.memory.put(to, timespec(Duration::from_millis(4)))
}

/// The threads that `getpriority` names: at least one.
fn selected(ctx: &Context, which: u32, who: c_int) -> Result<Vec<Rc<Thread>>> {
    let processes = match which {
        libc::PRIO_PROCESS => return Ok(vec![thread(ctx, Tid(who))?]),
        libc::PRIO_PGRP => ctx.machine.group(if who == 0 { ctx.process.group.get() } else { Pid(who) }),
        libc::PRIO_USER => {
            let user = if who == 0 { ctx.credentials.user.real } else { who.cast_unsigned() };
            ctx.machine
                .processes()
                .into_iter()
                .filter(|process| process.credentials().user.real == user)
                .collect()
        }
        _ => return Err(Errno(libc::EINVAL)),
    };
    let threads: Vec<_> = processes.iter().flat_map(|process| process.threads()).collect();
    require(!threads.is_empty(), libc::ESRCH).map(|()| threads)
}

/// Returns 20 minus the nice value, which is never negative.
pub(super) fn get_priority(ctx: &Context, which: u32, who: c_int) -> Result<c_int> {
    Ok(20 - selected(ctx, which, who)?.iter().map(|thread| thread.scheduling.get().nice).min().unwrap_or(0))
}

pub(super) fn set_priority(ctx: &Context, which: u32, who: c_int, nice: c_int) -> Result<()> {
    let (threads, nice) = (selected(ctx, which, who)?, nice.clamp(-20, 19));
    threads.iter().try_for_each(|thread| permit_change(ctx, thread))?;
    threads
        .iter()
        .for_each(|thread| thread.scheduling.update(|old| Scheduling { nice: nice.max(old.nice), ..old }));
    require(threads.iter().all(|thread| thread.scheduling.get().nice == nice), libc::EACCES)
}

/// `IOPRIO_WHO_*` is `PRIO_*` plus one.
pub(super) fn get_io_priority(ctx: &Context, which: u32, who: c_int) -> Result<c_int> {
    let threads = selected(ctx, which.wrapping_sub(1), who)?;
    Ok(threads.iter().map(|thread| thread.scheduling.get().io_priority).min().unwrap_or(0))
}

pub(super) fn set_io_priority(ctx: &Context, which: u32, who: c_int, io_priority: c_int) -> Result<()> {
    const NONE: c_int = 0;
    const REAL_TIME: c_int = 1;
    const BEST_EFFORT: c_int = 2;
    const IDLE: c_int = 3;
    match (io_priority >> 13, io_priority & 0x1fff) {
        (NONE, 0) | (BEST_EFFORT, 0..8) | (IDLE, _) => {}
        (REAL_TIME, _) => return Err(Errno(libc::EPERM)),
        _ => return Err(Errno(libc::EINVAL)),
    }
    for thread in selected(ctx, which.wrapping_sub(1), who)? {
        permit_change(ctx, &thread)?;
        thread.scheduling.update(|old| Scheduling { io_priority, ..old });
    }
    Ok(())
}

/// `PR_SET_TIMERSLACK`. Zero restores the setting of the program.
pub(super) fn set_timer_slack(ctx: &Context, slack_ns: u64) {
    let timer_slack =
        if slack_ns == 0 { ctx.process.launch.timing.timer_slack } else { Duration::from_nanos(slack_ns) };
    ctx.thread.scheduling.update(|old| Scheduling { timer_slack, ..old });
}
