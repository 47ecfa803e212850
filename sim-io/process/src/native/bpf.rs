//! The instructions of seccomp's filters.

use std::ffi::{c_int, c_uint};
use std::mem::offset_of;

use libc::{seccomp_data, sock_filter};

#[cfg(target_arch = "x86_64")]
pub(super) const ARCHITECTURE: u32 = 0xc000_003e;
#[cfg(target_arch = "aarch64")]
pub(super) const ARCHITECTURE: u32 = 0xc000_00b7;

pub(super) const LOAD_ARCHITECTURE: sock_filter = load(offset_of!(seccomp_data, arch));
pub(super) const LOAD_NUMBER: sock_filter = load(offset_of!(seccomp_data, nr));

pub(super) const ALLOW: sock_filter = finish(libc::SECCOMP_RET_ALLOW);
/// The listener answers the call.
pub(super) const ASK: sock_filter = finish(libc::SECCOMP_RET_USER_NOTIF);
pub(super) const KILL: sock_filter = finish(libc::SECCOMP_RET_KILL_PROCESS);

pub(super) const fn fail(errno: c_int) -> sock_filter {
    finish(libc::SECCOMP_RET_ERRNO | errno as u32)
}

/// Both architectures have the lower half of an argument first.
pub(super) const fn load_lower_half(argument: usize) -> sock_filter {
    load(offset_of!(seccomp_data, args) + 8 * argument)
}

pub(super) const fn load_upper_half(argument: usize) -> sock_filter {
    load(offset_of!(seccomp_data, args) + 8 * argument + 4)
}

/// Skips `then` instructions if `test` holds for the loaded word and `value`, and else `otherwise`.
pub(super) const fn jump(test: c_uint, value: u32, then: u8, otherwise: u8) -> sock_filter {
    sock_filter { code: (libc::BPF_JMP | test | libc::BPF_K) as u16, jt: then, jf: otherwise, k: value }
}

/// Runs `rule`, which must decide the call, if the loaded word is `number`.
pub(super) fn for_call(number: u32, rule: Vec<sock_filter>) -> impl Iterator<Item = sock_filter> {
    let len = u8::try_from(rule.len()).expect("a rule is short");
    [jump(libc::BPF_JEQ, number, 0, len)].into_iter().chain(rule)
}

const fn load(offset: usize) -> sock_filter {
    sock_filter { code: (libc::BPF_LD | libc::BPF_W | libc::BPF_ABS) as u16, jt: 0, jf: 0, k: offset as u32 }
}

const fn finish(action: u32) -> sock_filter {
    sock_filter { code: (libc::BPF_RET | libc::BPF_K) as u16, jt: 0, jf: 0, k: action }
}
