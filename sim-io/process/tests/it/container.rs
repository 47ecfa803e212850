//! Node processes run where a container forbids what Docker forbids by default. A machine on which they cannot run is named as the cause.
#![cfg(target_arch = "x86_64")]
#![allow(unsafe_code, reason = "filters are the kernel's")]
#![expect(clippy::disallowed_methods, reason = "the test starts itself anew")]

use std::os::unix::process::CommandExt;
use std::process::Command;
use std::{env, io, thread};

use sim_io::checks;
use sim_io::simulation::Simulation;
use sim_process::process;

/// Its events reach the run, and its threads run.
#[sim_io::test(seeds = 3)]
#[ignore = "the test below starts it"]
#[should_panic(expected = "at most once: n1 reports \"paid\"")]
fn pays_twice() -> Simulation {
    let pay = || tracing::info!(order = 7, "paid");
    Simulation::new("container")
        .processes(1, move |_| process(move || (0..2).for_each(|_| thread::spawn(pay).join().unwrap())))
        .invariant(|| checks::at_most_once("paid", "order"))
}

const LOAD: u32 = libc::BPF_LD | libc::BPF_W | libc::BPF_ABS;
const IS: u32 = libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K;
const ALLOW: libc::sock_filter = line(libc::BPF_RET, 0, 0, libc::SECCOMP_RET_ALLOW);

const fn line(code: u32, jt: u8, jf: u8, k: u32) -> libc::sock_filter {
    libc::sock_filter { code: code as u16, jt, jf, k }
}

fn fail(errno: i32) -> libc::sock_filter {
    line(libc::BPF_RET, 0, 0, libc::SECCOMP_RET_ERRNO | errno as u32)
}

/// Of the calls that Docker's default profile refuses, those that could matter here: `clone3`, `pidfd_getfd`, unusual arguments of
/// `personality`, and numbers that it does not know.
fn forbid() -> io::Result<()> {
    const LAST_KNOWN: u32 = 462;
    install(&mut [
        line(LOAD, 0, 0, 0),
        line(libc::BPF_JMP | libc::BPF_JGT | libc::BPF_K, 0, 1, LAST_KNOWN),
        fail(libc::EPERM),
        line(IS, 0, 1, libc::SYS_pidfd_getfd as u32),
        fail(libc::EPERM),
        line(IS, 0, 1, libc::SYS_clone3 as u32),
        fail(libc::ENOSYS),
        line(IS, 0, 3, libc::SYS_personality as u32),
        line(LOAD, 0, 0, 16),
        line(IS, 1, 0, 0),
        fail(libc::EPERM),
        ALLOW,
    ])
}

fn install(filter: &mut [libc::sock_filter]) -> io::Result<()> {
    let program = libc::sock_fprog { len: filter.len() as u16, filter: filter.as_mut_ptr() };
    // SAFETY: the arguments are those that the calls are documented with.
    let result = unsafe {
        libc::prctl(libc::PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0);
        libc::prctl(libc::PR_SET_SECCOMP, libc::SECCOMP_MODE_FILTER, &raw const program)
    };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

#[test]
fn a_container_is_enough() {
    let mut command = Command::new(env::current_exe().unwrap());
    command.args(["container::pays_twice", "--exact", "--ignored"]);
    // SAFETY: the function makes two system calls and allocates nothing.
    let output = unsafe { command.pre_exec(forbid) }.output().unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
    let warnings = String::from_utf8_lossy(&output.stderr);
    assert_eq!(warnings.matches("warning: cannot switch off address space").count(), 1, "{warnings}");
}

#[test]
fn an_unfit_machine_gets_its_cure_and_the_program_no_blame() {
    for (call, errno, words) in [
        (libc::SYS_seccomp, libc::EINVAL, ["Linux 5.19", "wsl --update"]),
        (libc::SYS_seccomp, libc::EBUSY, ["WSL2", "networkingMode=nat"]),
        (libc::SYS_seccomp, libc::EPERM, ["`seccomp`", "seccomp=unconfined"]),
        (libc::SYS_ptrace, libc::EPERM, ["`ptrace`", "docker run"]),
        (libc::SYS_process_vm_writev, libc::EPERM, ["process_vm_writev", "seccomp=unconfined"]),
    ] {
        let mut filter = [line(LOAD, 0, 0, 0), line(IS, 0, 1, call as u32), fail(errno), ALLOW];
        let mut command = Command::new(env::current_exe().unwrap());
        command.args(["container::pays_twice", "--exact", "--ignored"]);
        // SAFETY: the function makes two system calls and allocates nothing.
        let output = unsafe { command.pre_exec(move || install(&mut filter)) }.output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        crate::errors::expect_words(&text, &words);
        assert!(!text.contains("crash") && !text.contains("did not panic"), "{text}");
    }
}
