//! `prctl`. Linux runs the options for memory and processor state (`policy`).

use std::ffi::c_int;

use super::{Context, credentials, scheduling, system};
use crate::abi::{Capabilities, Capability, Credentials, Errno, Result, Signal, require};
use crate::objects::refuse_with;

const PR_GET_AUXV: c_int = 0x4155_5856;
const NAME_BYTES: usize = 16;

pub(super) fn prctl(
    ctx: &Context,
    option: c_int,
    value: u64,
    third: u64,
    fourth: u64,
    fifth: u64,
) -> Result<i64> {
    let Context { process, thread, memory, .. } = ctx;
    let held = ctx.credentials.capabilities;
    let flag = || require(value <= 1, libc::EINVAL).map(|()| value == 1);
    let is_only = |expected| require([value, third, fourth, fifth] == [expected, 0, 0, 0], libc::EINVAL);
    match option {
        libc::PR_SET_PDEATHSIG => {
            require(value <= Signal::LAST as u64, libc::EINVAL)?;
            process.parent_death_signal.set(Signal::new(value as c_int).ok());
        }
        libc::PR_GET_PDEATHSIG => {
            memory.put(value, process.parent_death_signal.get().map_or(0, |signal| signal.0))?
        }
        libc::PR_SET_CHILD_SUBREAPER => process.is_subreaper.set(value != 0),
        libc::PR_GET_CHILD_SUBREAPER => memory.put(value, c_int::from(process.is_subreaper.get()))?,
        libc::PR_SET_DUMPABLE => process.space().is_undumpable.set(!flag()?),
        libc::PR_GET_DUMPABLE => return Ok((!process.space().is_undumpable.get()).into()),
        libc::PR_SET_NAME => {
            thread.set_name(&memory.string(value, NAME_BYTES - 1)?);
            super::tokio::note_name(ctx);
        }
        libc::PR_GET_NAME => {
            let mut name = thread.name.borrow().clone();
            name.resize(NAME_BYTES, 0);
            memory.write(value, &name)?;
        }
        libc::PR_GET_TID_ADDRESS => memory.put(value, thread.exit_futex.get().address())?,
        libc::PR_SET_NO_NEW_PRIVS => {
            is_only(1)?;
            thread.set_credentials(Credentials {
                no_new_privileges: true,
                ..Credentials::clone(&ctx.credentials)
            });
        }
        libc::PR_GET_NO_NEW_PRIVS => return is_only(0).map(|()| ctx.credentials.no_new_privileges.into()),
        libc::PR_SET_KEEPCAPS => change(ctx, |sets| sets.set_keeps(flag()?))?,
        libc::PR_GET_KEEPCAPS => return Ok(held.has_secure_bit(libc::SECBIT_KEEP_CAPS).into()),
        libc::PR_SET_SECUREBITS => change(ctx, |sets| sets.set_secure_bits(value))?,
        libc::PR_GET_SECUREBITS => return Ok(held.secure_bits.into()),
        libc::PR_CAPBSET_DROP => change(ctx, |sets| sets.drop_from_bounding(value))?,
        libc::PR_CAPBSET_READ => return Ok(held.bounding.contains(Capability::numbered(value)?).into()),
        libc::PR_CAP_AMBIENT => {
            require(fourth | fifth == 0, libc::EINVAL)?;
            return ambient(ctx, value, third);
        }
        libc::PR_SET_TIMERSLACK => scheduling::set_timer_slack(ctx, value),
        libc::PR_GET_TIMERSLACK => return Ok(thread.scheduling.get().timer_slack.as_nanos() as i64),
        libc::PR_GET_TSC => memory.put(value, libc::PR_TSC_ENABLE)?,
        libc::PR_SET_TSC if value == libc::PR_TSC_ENABLE as u64 => {}
        PR_GET_AUXV => {
            require(fourth | fifth == 0, libc::EINVAL)?;
            return Ok(system::get_auxiliary_vector(ctx, value.into(), third as usize)? as i64);
        }
        libc::PR_SET_MM => return Err(Errno(libc::EPERM)),
        // The program has no filter of its own, and no debugger can attach.
        libc::PR_GET_SECCOMP | libc::PR_SET_PTRACER => {}
        _ => return Err(refuse_with(libc::EINVAL, format!("prctl({option})"))),
    }
    Ok(0)
}

fn change(ctx: &Context, change: impl FnOnce(&mut Capabilities) -> Result<()>) -> Result<()> {
    credentials::change(ctx, |credentials| change(&mut credentials.capabilities))
}

fn ambient(ctx: &Context, command: u64, number: u64) -> Result<i64> {
    let named = Capability::numbered(number)?;
    let lowered = match c_int::try_from(command) {
        Ok(libc::PR_CAP_AMBIENT_IS_SET) => {
            return Ok(ctx.credentials.capabilities.ambient.contains(named).into());
        }
        Ok(libc::PR_CAP_AMBIENT_RAISE) => return change(ctx, |sets| sets.raise_ambient(named)).map(|()| 0),
        Ok(libc::PR_CAP_AMBIENT_LOWER) => named,
        Ok(libc::PR_CAP_AMBIENT_CLEAR_ALL) if number == 0 => Capability::OF_KERNEL,
        _ => return Err(Errno(libc::EINVAL)),
    };
    let mut new = Credentials::clone(&ctx.credentials);
    new.capabilities.ambient.remove(lowered);
    ctx.thread.set_credentials(new);
    Ok(0)
}
