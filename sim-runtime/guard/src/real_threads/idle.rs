//! Asks Linux whether only another thread can end the wait of a thread. Unlike `interpose`, it also knows of waits that began unobserved.

use std::ffi::c_long;
use std::fs::read_to_string;

use super::RealThread;

/// A runtime of tokio watches so many for itself: one for its wakes, and one for signals.
const OWN_DESCRIPTORS_OF_RUNTIME: usize = 2;

/// False if the wait has a time limit, if input can end it, or if Linux does not tell.
pub(super) fn awaits_other_thread(thread: RealThread) -> bool {
    let Some((number, [first, _, _, limit])) = call_in(&thread.read("syscall")) else { return false };

    let is_idle_runtime = || (limit as i32) < 0 && watches_no_input(first);
    match number {
        libc::SYS_futex => limit == 0,
        libc::SYS_epoll_pwait => is_idle_runtime(),
        #[cfg(target_arch = "x86_64")]
        libc::SYS_epoll_wait => is_idle_runtime(),
        _ => false,
    }
}

/// The number and the first arguments of a system call. A thread that is not blocked has the line `running`.
fn call_in(line: &str) -> Option<(c_long, [u64; 4])> {
    let mut words = line.split_whitespace();
    let number = words.next()?.parse().ok()?;
    let mut argument = || u64::from_str_radix(words.next()?.strip_prefix("0x")?, 16).ok();
    Some((number, [argument()?, argument()?, argument()?, argument()?]))
}

fn watches_no_input(epoll: u64) -> bool {
    let watched = |info: String| info.lines().filter(|line| line.starts_with("tfd:")).count();
    read_to_string(format!("/proc/self/fdinfo/{epoll}"))
        .map(watched)
        .is_ok_and(|count| count <= OWN_DESCRIPTORS_OF_RUNTIME)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_whole_call_is_read() {
        let whole = "7 0x1 0x2 0xffffffff 0x0 0x5 0x6 0x7ffd 0x7f70\n";
        assert_eq!(call_in(whole), Some((7, [1, 2, 0xffff_ffff, 0])));

        let others = ["running\n", "-1 0x7ffd 0x7f70\n", "202 1 2 3 4", "202 0x 0xg 0x1 0x1"];
        let fourth = whole.find(" 0x0").expect("it has four arguments");
        for line in (0..=fourth).map(|end| &whole[..end]).chain(others) {
            assert_eq!(call_in(line), None, "{line}");
        }
    }
}
