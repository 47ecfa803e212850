//! Tells a debugger when its command does more than look.

use syscalls::Sysno;

use crate::abi::{Errno, Fd, Pid, Result};
use crate::effect::Effect;
use crate::native::seccomp::Answer;
use crate::objects::fs::File;
use crate::syscalls::{Context, table};

pub(super) fn note_call(ctx: &Context) {
    if let Some(report) = &ctx.process.launch.effect_listener
        && table::row(ctx.call.number)
            .is_some_and(|row| matches!(row.number, Sysno::nanosleep | Sysno::clock_nanosleep))
    {
        report(Effect::Sleeps);
    }
}

pub(super) fn note_result(ctx: &Context, result: &Result<Answer>) {
    if let Some(report) = &ctx.process.launch.effect_listener
        && let Some(effect) = effect(ctx, result)
    {
        report(effect);
    }
}

fn effect(ctx: &Context, result: &Result<Answer>) -> Option<Effect> {
    let row = table::row(ctx.call.number)?;
    let value = match result {
        Ok(Answer::Value(value)) => *value,
        Err(Errno(libc::EINPROGRESS)) => 0,
        _ => return None,
    };
    let [first, second, third, ..] = ctx.call.arguments;
    let signals = |signal: u64| {
        let is_own =
            ctx.machine.process(Pid(first as i32)).is_ok_and(|it| it.launch.effect_listener.is_some());
        (signal as i32 != 0 && !is_own).then_some(Effect::Signals)
    };
    let name = row.number.name();
    match row.number {
        Sysno::connect => Some(Effect::Connects),
        Sysno::kill | Sysno::rt_sigqueueinfo => signals(second),
        Sysno::tgkill => signals(third),
        Sysno::fchmodat | Sysno::fchownat | Sysno::utimensat | Sysno::setxattr => Some(Effect::ChangesFiles),
        // Not every architecture has `open` and `creat`.
        _ if name.starts_with("open") || name == "creat" => {
            let open = ctx.file(Fd(value as i32)).ok().filter(|open| open.is_writable())?;
            (open.downcast::<File>()?.location.kind() == libc::S_IFREG).then_some(Effect::ChangesFiles)
        }
        _ => {
            (row.changes_files && row.arguments.contains(&table::Kind::Path)).then_some(Effect::ChangesFiles)
        }
    }
}
