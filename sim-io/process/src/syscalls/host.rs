//! Messages from the simulator's own code in a node process.

use std::rc::Rc;

use sim_runtime::Handle;
use sim_runtime::export::Exported;
use sim_runtime::query::StackReader;
use sim_runtime::waits::passive;
use sim_world::questions;

use super::Context;
use crate::abi::{Errno, Result};
use crate::inspect::Location;
use crate::machine::{Ended, diagnosis};
use crate::native::host_call::HostCall;
use crate::native::memory::MAX_COPY_BYTES;
use crate::objects::refuse;

pub(crate) fn receive(ctx: &Context, message: HostCall) -> Result<()> {
    let (address, len) = (ctx.call.arguments[1], ctx.call.arguments[2] as usize);
    match message {
        HostCall::Exported if len > MAX_COPY_BYTES => {
            return Err(refuse(format!("an event of more than {} MiB", MAX_COPY_BYTES >> 20)));
        }
        HostCall::Exported => {
            let exported = serde_json::from_slice(&ctx.memory.bytes(address, len)?);
            import(ctx, exported.map_err(|_| Errno(libc::EINVAL))?, len);
        }
        HostCall::Question | HostCall::SilentQuestion => {
            let mut buffer = ctx.memory.bytes(address, len.min(MAX_COPY_BYTES))?;
            questions::answer(&mut buffer, &stack_reader(ctx)).ok_or(Errno(libc::EINVAL))?;
            crate::tokio_tasks::memory::offer_fork(ctx.memory);
            ctx.memory.write(address, &buffer)?;
        }
        HostCall::Returned => {
            let error = ctx.memory.bytes(address, len.min(MAX_COPY_BYTES))?;
            let mut error = (!error.is_empty()).then(|| String::from_utf8_lossy(&error).into_owned());
            let launch = &ctx.process.launch;
            if let Some(program) = &launch.executable {
                launch.start_error.replace(error.clone());
                error = error.map(|why| format!("cannot start {program}: {why}"));
            }
            ctx.process.end(Ended::Returned(error));
        }
        HostCall::Tokio => super::tokio::answer(ctx)?,
        HostCall::NestedTest => {
            let watch = ctx.process.launch.tokio.as_ref().ok_or(Errno(libc::EBADF))?;
            if len > 0 {
                watch.note_left_out(&String::from_utf8_lossy(
                    &ctx.memory.bytes(address, len.min(MAX_COPY_BYTES))?,
                ));
            }
        }
        HostCall::NestedNode => {
            ctx.process.launch.tokio.as_ref().ok_or(Errno(libc::EBADF))?.note_node(ctx.thread.id());
        }
        HostCall::Unwinding => Handle::current().note_unwinding(thread_number(ctx)),
        HostCall::Busy | HostCall::Stack | HostCall::Reading => {}
    }
    Ok(())
}

fn stack_reader(ctx: &Context) -> StackReader {
    let thread = Rc::downgrade(&ctx.thread);
    Rc::new(move || {
        let location = thread.upgrade().map(|thread| Location::of(&thread, false)).unwrap_or_default();
        location.into_frames()
    })
}

fn import(ctx: &Context, mut exported: Exported, len: usize) {
    match &mut exported {
        Exported::Event(_) if !ctx.process.launch.output.borrow_mut().admit(len) => return,
        Exported::Panic { place, message, notes } => {
            passive::note_panic(Some(place), None, Some(&*stack_reader(ctx)));
            *notes = diagnosis::notes(&ctx.machine, message);
        }
        Exported::Event(_) | Exported::Hit(_) | Exported::LackOfWorld => {}
    }

    let world = Handle::current();
    let panic = if let Exported::Panic { message, .. } = &exported { Some(message.clone()) } else { None };
    world.import(exported);
    panic.inspect(|message| world.note_thread_of_panic(thread_number(ctx), message));
}

fn thread_number(ctx: &Context) -> u64 {
    ctx.thread.id().0.unsigned_abs().into()
}
