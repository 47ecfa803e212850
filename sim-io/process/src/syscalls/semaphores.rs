//! Calls on System V semaphores. Errors come in the order in which Linux checks them.

use std::ffi::c_int;
use std::future::poll_fn;
use std::rc::Rc;
use std::task::Poll;

use libc::{R_OK, W_OK, sembuf, semid_ds};
use sim_runtime::time::wall_now;

use super::Context;
use crate::abi::{Errno, NO_ID, Ptr, Result, require};
use crate::machine::semaphores::{MAX_COUNT, MAX_OPERATIONS, MAX_TOTAL, MAX_VALUE, SemaphoreSet};
use crate::native::memory::zeroed;
use crate::objects::refuse_with;

fn find(ctx: &Context, id: c_int) -> Result<Rc<SemaphoreSet>> {
    ctx.machine.semaphores().sets.borrow().get(&id).cloned().ok_or(Errno(libc::EINVAL))
}

fn size(set: &SemaphoreSet) -> usize {
    set.members.borrow().len()
}

fn now() -> i64 {
    wall_now().as_secs() as i64
}

fn is_owner(ctx: &Context, set: &SemaphoreSet) -> bool {
    let owner = set.status.get().sem_perm;
    [owner.uid, owner.cuid].contains(&ctx.credentials.user.effective)
}

/// Root has no exception, since a container lacks `CAP_IPC_OWNER`.
fn permit(ctx: &Context, set: &SemaphoreSet, wanted: c_int) -> Result<()> {
    let owner = set.status.get().sem_perm;
    let is_in_group = ctx.credentials.is_in_group(owner.gid) || ctx.credentials.is_in_group(owner.cgid);
    let class = if is_owner(ctx, set) { 6 } else { 3 * c_int::from(is_in_group) };
    require(wanted & 0o7 & !(owner.mode as c_int >> class) == 0, libc::EACCES)
}

pub(super) fn semget(ctx: &Context, key: c_int, count: c_int, flags: c_int) -> Result<c_int> {
    const NEW: c_int = libc::IPC_CREAT | libc::IPC_EXCL;
    let (table, count) = (ctx.machine.semaphores(), count as usize);
    require(count <= MAX_COUNT, libc::EINVAL)?;
    let mut sets = table.sets.borrow_mut();
    let has_key = |set: &SemaphoreSet| key != libc::IPC_PRIVATE && set.status.get().sem_perm.__key == key;
    if let Some((id, set)) = sets.iter().find(|(_, set)| has_key(set)) {
        require(flags & NEW != NEW, libc::EEXIST)?;
        require(count <= size(set), libc::EINVAL)?;
        return permit(ctx, set, flags >> 6 | flags >> 3 | flags).map(|()| *id);
    }
    require(key == libc::IPC_PRIVATE || flags & libc::IPC_CREAT != 0, libc::ENOENT)?;
    require(count > 0, libc::EINVAL)?;
    let total = count + sets.values().map(|set| size(set)).sum::<usize>();
    require(sets.len() < MAX_COUNT && total <= MAX_TOTAL, libc::ENOSPC)?;
    let (mut status, creator) = (zeroed::<semid_ds>(), ctx.effective_ids());
    let owner = &mut status.sem_perm;
    (owner.uid, owner.cuid, owner.gid, owner.cgid) =
        (creator.user, creator.user, creator.group, creator.group);
    (owner.__key, owner.mode, status.sem_nsems, status.sem_ctime) =
        (key, (flags & 0o777) as _, count as _, now());
    let id = table.used_ids.replace(table.used_ids.get() + 1);
    sets.insert(id, Rc::new(SemaphoreSet::new(status)));
    Ok(id)
}

pub(super) async fn semtimedop(
    ctx: &Context,
    id: c_int,
    operations: Ptr<sembuf>,
    count: u32,
    time: Ptr<libc::timespec>,
) -> Result<()> {
    require(count as usize <= MAX_OPERATIONS, libc::E2BIG)?;
    require(count > 0, libc::EINVAL)?;
    let operations = ctx.memory.array(operations, count as usize)?;
    let (timeout, set) = (super::futex::read_time(ctx, time)?, find(ctx, id)?);
    require(operations.iter().all(|it| usize::from(it.sem_num) < size(&set)), libc::EFBIG)?;
    permit(ctx, &set, if operations.iter().all(|it| it.sem_op == 0) { R_OK } else { W_OK })?;
    let attempt = set.operate(&ctx.thread, operations);
    let waited =
        ctx.wait(timeout, poll_fn(|_| attempt.result.get().map_or(Poll::Pending, Poll::Ready))).await;
    // Operations that were performed count, whatever has ended the wait.
    attempt.result.get().unwrap_or(waited.and(Err(Errno(libc::EAGAIN))))?;
    let mut status = set.status.get();
    status.sem_otime = now();
    set.status.set(status);
    Ok(())
}

/// `argument` is a `semun`.
pub(super) fn semctl(ctx: &Context, id: c_int, index: c_int, command: c_int, argument: u64) -> Result<i64> {
    match command {
        libc::IPC_INFO | libc::SEM_INFO | libc::SEM_STAT | libc::SEM_STAT_ANY => {
            Err(refuse_with(libc::EINVAL, format!("semctl({command})")))
        }
        libc::IPC_SET | libc::IPC_RMID | libc::SETVAL | libc::SETALL => {
            change(ctx, id, index as usize, command, argument).map(|()| 0)
        }
        libc::IPC_STAT | libc::GETPID..=libc::GETZCNT => {
            let (set, index) = (find(ctx, id)?, index as usize);
            permit(ctx, &set, R_OK)?;
            let members = set.members.borrow();
            match command {
                libc::IPC_STAT => ctx.memory.put(argument, set.status.get()).map(|()| 0),
                libc::GETALL => {
                    let values: Vec<_> = members.iter().map(|member| member.value as u16).collect();
                    ctx.memory.put_all(argument, &values).map(|()| 0)
                }
                _ if index >= members.len() => Err(Errno(libc::EINVAL)),
                libc::GETVAL => Ok(members[index].value.into()),
                libc::GETPID => Ok(members[index].user.into()),
                _ => Ok(set.count_waiting(index, command == libc::GETZCNT) as i64),
            }
        }
        _ => Err(Errno(libc::EINVAL)),
    }
}

fn change(ctx: &Context, id: c_int, index: usize, command: c_int, argument: u64) -> Result<()> {
    require(command != libc::SETVAL || (0..=MAX_VALUE).contains(&(argument as c_int)), libc::ERANGE)?;
    let set = find(ctx, id)?;
    let mut status = set.status.get();
    match command {
        libc::SETVAL => {
            require(index < size(&set), libc::EINVAL)?;
            permit(ctx, &set, W_OK)?;
            set.set_values(index, &[argument as u16], ctx.process.id)?;
        }
        libc::SETALL => {
            permit(ctx, &set, W_OK)?;
            set.set_values(0, &ctx.memory.array(argument, size(&set))?, ctx.process.id)?;
        }
        _ if !is_owner(ctx, &set) => return Err(Errno(libc::EPERM)),
        libc::IPC_SET => {
            let (owner, new) = (&mut status.sem_perm, ctx.memory.get::<semid_ds>(argument)?.sem_perm);
            require(new.uid != NO_ID && new.gid != NO_ID, libc::EINVAL)?;
            (owner.uid, owner.gid, owner.mode) = (new.uid, new.gid, new.mode & 0o777);
        }
        _ => {
            ctx.machine.semaphores().sets.borrow_mut().remove(&id);
            set.note_removed();
        }
    }
    status.sem_ctime = now();
    set.status.set(status);
    Ok(())
}
