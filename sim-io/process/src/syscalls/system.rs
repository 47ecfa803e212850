//! Facts about the machine, random bytes, and the use of resources.

use std::ffi::c_int;
use std::time::Duration;

use sim_runtime::Handle;
use sim_runtime::ambient::HostCall;

use super::Context;
use crate::abi::time::timeval;
use crate::abi::{Errno, Ptr, Result, require};
use crate::machine::facts;
use crate::machine::usage::LEAST_RESIDENT_KIB;
use crate::native::memory::zeroed;
use crate::native::vdso;
use crate::objects::clock::Clock;

pub(super) fn uname(ctx: &Context, to: Ptr<[[u8; 65]; 6]>) -> Result<()> {
    let host_name = facts::host_name();
    let texts = ["Linux", &host_name, facts::RELEASE, facts::VERSION, std::env::consts::ARCH, "(none)"];
    ctx.memory.put(
        to,
        texts.map(|text| std::array::from_fn(|index| text.as_bytes().get(index).copied().unwrap_or(0))),
    )
}

pub(super) fn sysinfo(ctx: &Context, to: Ptr<libc::sysinfo>) -> Result<()> {
    let mut info = zeroed::<libc::sysinfo>();
    (info.uptime, info.procs) = (Clock::Monotonic.now().as_secs() as _, ctx.machine.thread_count() as _);
    (info.totalram, info.freeram, info.mem_unit) = (facts::MEMORY_BYTES, facts::FREE_MEMORY_BYTES, 1);
    ctx.memory.put(to, info)
}

pub(super) fn getrandom(ctx: &Context, to: Ptr<u8>, len: usize, flags: u32) -> Result<usize> {
    /// The limit of one call in getrandom(2).
    const MAX_BYTES: usize = (32 << 20) - 1;
    const CHUNK_BYTES: usize = 64 << 10;
    const SOURCES: u32 = libc::GRND_RANDOM | libc::GRND_INSECURE;
    require(flags & !(SOURCES | libc::GRND_NONBLOCK) == 0 && flags & SOURCES != SOURCES, libc::EINVAL)?;
    // std's request for the keys of its hash maps, which all threads get alike. libuuid asks for 16 bytes with `GRND_NONBLOCK`.
    let is_for_hash_keys = len == 16 && flags & libc::GRND_INSECURE != 0 && !ctx.machine.files.has_image();
    let source = if is_for_hash_keys { HostCall::HashKeys } else { HostCall::Entropy };
    let len = len.min(MAX_BYTES);
    for done in (0..len).step_by(CHUNK_BYTES) {
        let mut bytes = vec![0; (len - done).min(CHUNK_BYTES)];
        crate::random::fill("getrandom", &mut bytes, |bytes| {
            Handle::current().fill_with_entropy(source, bytes)
        });
        if let Err(error) = ctx.memory.write(to.at(done), &bytes) {
            return if done == 0 { Err(error) } else { Ok(done) };
        }
    }
    Ok(len)
}

/// All CPU time counts as the user's.
pub(super) fn usage(cpu_time: Duration, peak_kib: u64) -> libc::rusage {
    let mut usage = zeroed::<libc::rusage>();
    (usage.ru_utime, usage.ru_maxrss) = (timeval(cpu_time), peak_kib as _);
    usage
}

pub(super) fn getrusage(ctx: &Context, who: c_int, to: Ptr<libc::rusage>) -> Result<()> {
    let process = &ctx.process;
    let (time, peak_kib) = match who {
        libc::RUSAGE_SELF => (&*process.cpu, process.peak_kib()),
        // Profilers ask for the time of a thread at each step, and a measurement costs as much as the call.
        libc::RUSAGE_THREAD => (&*ctx.thread.cpu, process.usage.peak_kib.get().max(LEAST_RESIDENT_KIB)),
        libc::RUSAGE_CHILDREN => (&process.children_cpu, process.usage.children_peak_kib.get()),
        _ => return Err(Errno(libc::EINVAL)),
    };
    ctx.memory.put(to, usage(time.used(), peak_kib))
}

pub(super) fn times(ctx: &Context, to: Ptr<[u64; 4]>) -> Result<u64> {
    let ticks = |time: Duration| time.as_millis() as u64 / 10;
    ctx.memory
        .put_optional(to, [ticks(ctx.process.cpu.used()), 0, ticks(ctx.process.children_cpu.used()), 0])?;
    Ok(ticks(Clock::Monotonic.now()))
}

/// `PR_GET_AUXV`.
pub(super) fn get_auxiliary_vector(ctx: &Context, to: Ptr<u8>, len: usize) -> Result<usize> {
    let vector = vdso::auxiliary_vector(ctx.memory)?;
    ctx.memory.write(to, &vector[..len.min(vector.len())]).map(|()| vector.len())
}
