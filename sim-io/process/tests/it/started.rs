//! A node inherits neither signals nor the umask from whoever starts the simulator.
#![allow(unsafe_code, reason = "signals are C's")]

use std::os::unix::process::CommandExt;
use std::process::Command;
use std::{env, fs, ptr};

use test_support::signals;

use crate::repeats::value_in_node;

#[sim_io::test]
#[ignore = "the test below starts it"]
fn has_the_defaults() {
    let (status, _) = value_in_node(1, |node| node, || fs::read_to_string("/proc/self/status").unwrap());
    // std ignores SIGPIPE.
    for (key, value) in [("Umask", "0022"), ("SigBlk", "0000000000000000"), ("SigIgn", "0000000000001000")] {
        assert!(status.contains(&format!("{key}:\\t{value}")), "{key} in {status}");
    }
}

#[test]
fn a_node_has_the_defaults_however_the_simulator_is_started() {
    let mut test = Command::new(env::current_exe().unwrap());
    test.args(["started::has_the_defaults", "--exact", "--ignored"]);
    // SAFETY: the function only makes system calls, and `ignore` has the layout of the kernel's `sigaction`.
    unsafe {
        signals::ignore_and_block(&mut test).pre_exec(|| {
            libc::umask(0o077);
            // As glibc's `posix_spawn` does. Its `sigaction` refuses this signal.
            let ignore = [libc::SIG_IGN, 0, 0, 0];
            libc::syscall(libc::SYS_rt_sigaction, 32, ignore.as_ptr(), ptr::null::<u8>(), 8_usize);
            Ok(())
        });
    }
    let output = test.output().unwrap();
    assert!(String::from_utf8_lossy(&output.stdout).contains("ok. 1 passed"), "{output:?}");
}
