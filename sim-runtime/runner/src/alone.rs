//! Tests in processes of their own.
//!
//! ```text
//!   test ──► this executable again, with this test alone ──► output and panic of the test
//! ```
//!
//! A simulation whose nodes are processes forks its own process. That is not possible beside other tests: a lock that another
//! thread holds at that moment would never be free in the new process.
//!
//! Invariant: the test ends as it does alone.
#![expect(
    clippy::disallowed_methods,
    reason = "processes, files and their environment are what this is about"
)]

use std::any::Any;
use std::ffi::OsString;
use std::io::{self, BufRead, BufReader, Read};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::LazyLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::{env, fs, process, thread};

use sim_runtime::ambient::exempt;

use crate::determinism::Fresh;
use crate::{nested, refused, should_panic};

/// Starts the process of a test. An executable that has one runs each test with the attribute [`test`](macro@crate::test) in a
/// process of its own.
pub struct Starter(pub fn(&mut Command) -> io::Result<Child>);

inventory::collect!(Starter);

/// Names the file for the message of a panic. Set in the process of a test that runs alone.
const FAILURE: &str = "SIM_ALONE";

/// The exit status of a test that asks for [`start_again`].
const START_AGAIN: i32 = 75;

/// The exit status of a test whose panic `#[should_panic]` must not accept.
const REJECTED: i32 = 3;

static HAS_TESTS: AtomicBool = AtomicBool::new(false);

/// Whether the test harness has started a test here. The path of a copied executable does not show that.
pub(crate) fn has_tests() -> bool {
    HAS_TESTS.load(Ordering::Relaxed)
}

/// Whether this process runs one test, or is no test.
pub fn is_alone() -> bool {
    env::var_os(FAILURE).is_some() || Fresh::is_command() || *IS_DEBUGGED
}

/// A debugger has started this process for one test, and would not follow it into another.
pub(crate) static IS_DEBUGGED: LazyLock<bool> = LazyLock::new(|| {
    let arguments = || env::args_os().skip(1);
    let names = arguments().filter(|word| !word.as_encoded_bytes().starts_with(b"-"));
    let is_one_test = arguments().any(|word| word == "--exact") && names.count() == 1;

    let status = || fs::read_to_string("/proc/self/status").unwrap_or_default();
    let is_tracer = |line: &str| line.strip_prefix("TracerPid:").is_some_and(|id| id.trim() != "0");
    is_one_test && status().lines().any(is_tracer)
});

/// Should this process of a test crash, `note` is printed, and the test starts again as with [`start_again`].
pub fn start_again_after_crash(note: &str, variables: &[(&str, &str)]) {
    let Some(file) = env::var_os(FAILURE) else { return };
    let request = serde_json::to_vec(&(note, variables)).expect("it is plain data");
    exempt(|| fs::write(request_file(file.as_ref()), request)).expect("the temporary folder can be written");
}

fn request_file(failure: &Path) -> PathBuf {
    failure.with_extension("again")
}

fn take_request(failure: &Path) -> Option<(String, Vec<(String, String)>)> {
    let request = fs::read(request_file(failure)).ok()?;
    let _ = fs::remove_file(request_file(failure));
    serde_json::from_slice(&request).ok()
}

/// Whether the process has died of its own fault, and was not stopped by somebody.
fn has_crashed(status: ExitStatus) -> bool {
    /// SIGILL, SIGABRT, SIGBUS and SIGSEGV.
    #[cfg(target_os = "linux")]
    const FAULTS: [i32; 4] = [4, 6, 7, 11];
    #[cfg(target_os = "linux")]
    return std::os::unix::process::ExitStatusExt::signal(&status)
        .is_some_and(|signal| FAULTS.contains(&signal));
    #[cfg(not(target_os = "linux"))]
    status.code().is_none()
}

/// Ends this process of a test, and runs the test in a new one, whose environment also has `variables`.
pub fn start_again(variables: &[(&str, &str)]) -> ! {
    if env::var_os(FAILURE).is_some() {
        start_again_after_crash("", variables);
        process::exit(START_AGAIN);
    }

    let mut command = Command::new(env::current_exe().expect("the executable has a name"));
    command.args(env::args_os().skip(1)).envs(variables.iter().copied());
    #[cfg(unix)]
    let error = crate::unconfined::call(move || std::os::unix::process::CommandExt::exec(&mut command));
    #[cfg(not(unix))]
    let error = io::ErrorKind::Unsupported;
    panic!("cannot start the test anew: {error}")
}

/// Runs `test`, whose name is `path`: here, or in a process of its own.
pub fn run(path: &str, test: impl FnOnce()) {
    run_with(path, Vec::new, test);
}

/// The same. `variables` is called before a process is started, and returns further ones for it.
pub fn run_with(path: &str, variables: impl FnOnce() -> Vec<(OsString, OsString)>, test: impl FnOnce()) {
    HAS_TESTS.fetch_or(thread::current().name() == Some(path), Ordering::Relaxed);
    let Some(file) = env::var_os(FAILURE) else {
        if let Some(outer) = nested::outer() {
            return outer.leave_out(path);
        }
        return match inventory::iter::<Starter>.into_iter().next() {
            Some(starter) if !is_alone() => run_alone(path, starter, variables()),
            _ => test(),
        };
    };
    let Err(payload) = catch_unwind(AssertUnwindSafe(test)) else { process::exit(0) };
    note_failure(file.as_ref(), message(&*payload));
    process::exit(if should_panic::is_rejected() { REJECTED } else { 1 });
}

fn note_failure(file: &Path, message: &str) {
    // Without a message the parent says that there is none.
    let _ = exempt(|| fs::write(file, message));
}

/// The caller is about to end this process of a test, in a way that `#[should_panic]` must not accept. Returns the exit status for that.
pub fn note_rejection(message: &str) -> i32 {
    env::var_os(FAILURE).inspect(|file| note_failure(file.as_ref(), message));
    REJECTED
}

fn message(payload: &(dyn Any + Send)) -> &str {
    let text = payload.downcast_ref::<String>().map(String::as_str);
    text.or_else(|| payload.downcast_ref::<&str>().copied()).unwrap_or("the test panicked")
}

fn run_alone(path: &str, starter @ Starter(start): &Starter, mut variables: Vec<(OsString, OsString)>) {
    let file = env::temp_dir().join(format!("sim-alone-{}-{}", process::id(), path.replace("::", "-")));
    let mut command = Command::new(env::current_exe().expect("the executable has a name"));
    command.args([path, "--exact", "--include-ignored", "--nocapture"]).env(FAILURE, &file);
    command.envs(variables.iter().cloned());
    command.stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    if crate::variables::debug().is_some() {
        // A shell reads commands, and its prompt is no whole line.
        command.stdin(Stdio::inherit()).stderr(Stdio::inherit());
    }
    let mut child = start(&mut command).unwrap_or_else(|error| panic!("cannot start the test anew: {error}"));
    // Printed here, so that the test harness captures it.
    let (errors, test) = (child.stderr.take(), path.to_owned());
    let errors =
        thread::spawn(move || errors.map(|errors| forward(errors, |line| refused::forward(&test, line))));
    let (mut begins, mut is_missing) = (true, false);
    forward(child.stdout.take().expect("it was asked for"), |line| {
        is_missing |= begins && line == "running 0 tests\n";
        begins = begins && ["\n", "running 1 test\n"].contains(&line);
        if !begins {
            print!("{line}");
        }
    });
    let _ = errors.join();
    let status = child.wait().expect("it was started");
    assert!(!is_missing, "cannot run `{path}` in a process of its own: the executable has no such test");
    let message = fs::read_to_string(&file);
    // There is none when the test passes.
    let _ = fs::remove_file(&file);
    let may_start_again = status.code() == Some(START_AGAIN) || has_crashed(status);
    if let Some((note, further)) = take_request(&file).filter(|_| may_start_again) {
        refused::print_uncaptured(&note);
        variables.extend(further.into_iter().map(|(name, value)| (name.into(), value.into())));
        return run_alone(path, starter, variables);
    }
    if !status.success() {
        if status.code() == Some(REJECTED) {
            should_panic::reject();
        }

        // Otherwise it was printed there.
        let message = message.unwrap_or_else(|_| {
            let message = format!("the process of the test ended with {status}");
            eprintln!("{message}");
            should_panic::reject_unless_named();
            message
        });
        resume_unwind(Box::new(message));
    }
}

/// Prints lines as they come.
fn forward(from: impl Read, mut print: impl FnMut(&str)) {
    let (mut from, mut line) = (BufReader::new(from), Vec::new());
    // What was read before an error is told.
    while from.read_until(b'\n', &mut line).is_ok_and(|bytes| bytes > 0) {
        print(&String::from_utf8_lossy(&line));
        line.clear();
    }
}
