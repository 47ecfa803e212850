//! Messages from the simulator's own code in a node process.

use sim_io::nemesis::{FAULT_QUERY_BYTES, answer_fault_query};
use sim_runtime::Handle;
use sim_runtime::export::Exported;

use super::Context;
use crate::abi::{Errno, Result};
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
        HostCall::Fault => {
            let answer = answer_fault_query(&ctx.memory.bytes(address, FAULT_QUERY_BYTES)?);
            ctx.memory.write(address, &answer.ok_or(Errno(libc::EINVAL))?)?;
        }
        HostCall::Returned => {
            let error = ctx.memory.bytes(address, len.min(MAX_COPY_BYTES))?;
            let error = (!error.is_empty()).then(|| String::from_utf8_lossy(&error).into_owned());
            ctx.process.end(Ended::Returned(error));
        }
        HostCall::Busy | HostCall::Stack | HostCall::Reading => {}
    }
    Ok(())
}

fn import(ctx: &Context, mut exported: Exported, len: usize) {
    match &mut exported {
        Exported::Event(_) if !ctx.process.launch.output.borrow_mut().admit(len) => return,
        Exported::Panic { message, .. } => *message += &diagnosis::notes(&ctx.machine, message),
        Exported::Event(_) | Exported::Hit(_) => {}
    }
    Handle::current().import(exported);
}
