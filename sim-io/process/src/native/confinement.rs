//! Lets a thread on the real machine change files only in one folder. For the body of a test that needs a real server.
//!
//! | change | is refused by |
//! |---|---|
//! | of contents and names | Landlock |
//! | of modes, owners, times and extended attributes, which Landlock does not cover | a seccomp filter |
//!
//! A filter cannot read paths. So it refuses all such calls, except those that [`answer_confined`] has checked and marked.
//!
//! Invariant: both barriers hold for every thread and program that the thread starts, and for no other thread.
//! Not here: defence against hostile code, which could mark its own calls.
#![allow(unsafe_code, reason = "these are the kernel's own interfaces")]

use std::ffi::{c_long, c_uint};
use std::io;
use std::mem::offset_of;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use landlock::{ABI, AccessFs, CompatLevel, Compatible, PathBeneath, PathFd};
use landlock::{Ruleset, RulesetAttr, RulesetCreatedAttr};
use libc::{seccomp_data, sock_filter, sock_fprog};
use sim_guard::unwatched;
use syscalls::Sysno;

/// The first version that covers truncation, that of Linux 6.2.
const VERSION: ABI = ABI::V3;

/// In the sixth argument of a call. The calls that std makes for modes and times have fewer.
const MARK: u32 = 0x73_69_6d_21;
const MARK_AT: usize = 5;

/// Without links. It is set once a thread of this process is confined.
static FOLDER: OnceLock<PathBuf> = OnceLock::new();

/// Whether this machine can [`confine`] a thread to `folder`. The error says what it lacks.
#[expect(clippy::disallowed_methods, reason = "a restriction lasts as long as its thread")]
pub fn check_confinement(folder: &Path) -> Result<(), String> {
    let folder = folder.to_owned();
    std::thread::spawn(move || restrict(&folder)).join().expect("it does not panic")
}

/// From now on, the calling thread can change files only in `folder`, which has no links and is the same in each call.
pub fn confine(folder: &Path) -> Result<(), String> {
    assert_eq!(FOLDER.get_or_init(|| folder.to_owned()), folder);
    unwatched(|| restrict(folder))
}

/// Whether a thread of this process is confined.
pub fn has_confined_thread() -> bool {
    FOLDER.get().is_some()
}

/// Whether a call changes the mode, the owner, the times or other attributes of a file.
pub(crate) fn changes_metadata(call: Sysno) -> bool {
    ["chmod", "chown", "utime", "setxattr", "removexattr", "file_setattr"]
        .iter()
        .any(|it| call.name().contains(it))
}

fn restrict(folder: &Path) -> Result<(), String> {
    restrict_contents(folder).map_err(|_| "Landlock, as in Linux 6.2 or later".to_owned())?;
    restrict_metadata().map_err(|error| format!("seccomp filters ({error})"))
}

fn restrict_contents(folder: &Path) -> Result<(), Box<dyn std::error::Error>> {
    let changes = AccessFs::from_write(VERSION);
    Ruleset::default()
        .set_compatibility(CompatLevel::HardRequirement)
        .handle_access(changes)?
        .create()?
        .add_rule(PathBeneath::new(PathFd::new(folder)?, changes))?
        .add_rule(PathBeneath::new(PathFd::new("/dev/null")?, AccessFs::WriteFile))?
        .restrict_self()?;
    Ok(())
}

/// Landlock has set `no_new_privs`, which a filter needs too.
fn restrict_metadata() -> io::Result<()> {
    static FILTER: OnceLock<Vec<sock_filter>> = OnceLock::new();
    let filter = FILTER.get_or_init(filter);
    let program = sock_fprog { len: filter.len() as u16, filter: filter.as_ptr().cast_mut() };

    // SAFETY: the kernel only reads the program, which lives for ever.
    let result = unsafe { libc::prctl(libc::PR_SET_SECCOMP, libc::SECCOMP_MODE_FILTER, &raw const program) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

fn filter() -> Vec<sock_filter> {
    let instruction = |code: c_uint, jt, jf, k| sock_filter { code: code as u16, jt, jf, k };
    let load = |offset: usize| instruction(libc::BPF_LD | libc::BPF_W | libc::BPF_ABS, 0, 0, offset as u32);
    let skip_if = |value, count| instruction(libc::BPF_JMP | libc::BPF_JEQ | libc::BPF_K, count, 0, value);
    let finish = |action| instruction(libc::BPF_RET | libc::BPF_K, 0, 0, action);

    // `Sysno::iter` leaves out the last one.
    let all = (0..=Sysno::last().id() as usize).filter_map(Sysno::new);
    let calls = Vec::from_iter(all.filter(|call| changes_metadata(*call)));
    let count = u8::try_from(calls.len()).expect("there are few such calls");

    let mut program = vec![load(offset_of!(seccomp_data, nr))];
    program.extend(calls.iter().zip((1..=count).rev()).map(|(call, rest)| skip_if(call.id() as u32, rest)));
    program.extend([
        finish(libc::SECCOMP_RET_ALLOW),
        // The lower half of the argument: both architectures have it first.
        load(offset_of!(seccomp_data, args) + 8 * MARK_AT),
        skip_if(MARK, 1),
        finish(libc::SECCOMP_RET_ERRNO | libc::EPERM as u32),
        finish(libc::SECCOMP_RET_ALLOW),
    ]);
    program
}

/// Carries out a call of libc that changes a mode or a time within the folder, as `fs::copy` does. `None` for any other call. An error is
/// its negated number. `paths` returns those that the call names.
///
/// # Safety
/// As for the real call.
pub unsafe fn answer_confined(
    number: c_long,
    arguments: [u64; 6],
    paths: &dyn Fn() -> Vec<PathBuf>,
) -> Option<i64> {
    let folder = FOLDER.get()?;
    // The other calls of this kind may change a link, and not its target.
    Sysno::new(number as usize).filter(|call| call.name().contains("chmod") || *call == Sysno::utimensat)?;
    let target = unwatched(|| paths().pop()?.canonicalize().ok())?;
    if !target.starts_with(folder) {
        return None;
    }

    let [first, second, third, fourth, fifth, _] = arguments;
    // SAFETY: says the caller. The second call has no effect.
    unsafe {
        let result = libc::syscall(number, first, second, third, fourth, fifth, u64::from(MARK));
        let error = *libc::__errno_location();
        // Otherwise the mark would stay in its register, for a later call.
        libc::syscall(libc::SYS_getpid, 0_u64, 0_u64, 0_u64, 0_u64, 0_u64, 0_u64);
        Some(if result < 0 { -i64::from(error) } else { result })
    }
}
