//! The thread that decides each call which the filter has stopped.

use std::ffi::c_int;
use std::io;
use std::thread;

use sim_guard::real_threads::unlisted;
use sim_ordered::OrderedMap;
use sim_runner::alone;

use super::access::{self, Access};
use super::caller::{Answers, Asked, Caller, Question};
use super::calls::{self, Change, Target};
use super::{node_paths, programs, report};
use crate::native::seccomp::{Answer, Listener, SystemCall};

/// The mode of a `mkdir` without a path, and the answer of a supervisor to it. Linux itself would fail that call.
const GREETING: u64 = 0x73_69_6d;

/// Whether a supervisor decides the calls of this thread. It returns when all earlier calls have been decided.
pub(super) fn is_present() -> bool {
    // SAFETY: without a path, the call has no effect.
    unsafe { libc::syscall(libc::SYS_mkdirat, libc::AT_FDCWD, 0_usize, GREETING) == GREETING as i64 }
}

/// On a thread without the filter.
pub(super) fn start(listener: Listener, answers: Answers) -> io::Result<()> {
    let supervisor = Supervisor { listener, answers, decided: OrderedMap::new() };
    unlisted(|| thread::Builder::new().name("supervisor".to_owned()).spawn(|| supervisor.run())).map(drop)
}

struct Supervisor {
    listener: Listener,
    answers: Answers,
    /// For each thread that has answered a question: the call that it is about to make again, and the answer to that.
    decided: OrderedMap<c_int, (SystemCall, Answer)>,
}

/// A target that not anyone may reach.
struct Restricted {
    target: Target,
    access: Access,
    is_path_of_node: bool,
}

impl Supervisor {
    fn run(mut self) {
        while let Some(call) = self.listener.next() {
            if let Some(answer) = self.decide(&call) {
                // It fails if a signal has withdrawn the call. That then comes again.
                let _ = self.listener.send(&call, answer);
            }
        }
    }

    /// `None` if the call no longer waits.
    fn decide(&mut self, call: &SystemCall) -> Option<Answer> {
        if call.number == libc::SYS_mkdirat && call.arguments[1..3] == [0, GREETING] {
            return Some(GREETING.into());
        }
        if let Some((earlier, answer)) = self.decided.remove(&call.thread)
            && (earlier.number, earlier.arguments) == (call.number, call.arguments)
        {
            return Some(answer);
        }
        if access::places().is_none() {
            return Some(Answer::Native);
        }

        let Ok(targets) = calls::targets(call) else { return self.deny_unreadable(call) };
        if matches!(targets[..], [Target::Program(_)]) {
            programs::note_execution();
        }
        match most_restricted(targets) {
            None => Some(Answer::Native),
            Some(restricted) => self.decide_by_caller(call, &restricted),
        }
    }

    /// Usually its caller has been killed meanwhile, and then no answer reaches it.
    fn deny_unreadable(&self, call: &SystemCall) -> Option<Answer> {
        self.listener.send(call, Answer::Error(libc::EFAULT)).ok()?;
        end_test(&report::of_unreadable_call(call));
    }

    fn decide_by_caller(&mut self, call: &SystemCall, restricted: &Restricted) -> Option<Answer> {
        let question = Question { access: restricted.access, wants_stack: restricted.is_path_of_node };
        let (mut caller, still_waits) = match self.answers.ask(call.thread, question) {
            Asked::Answered(caller) => (caller, false),
            Asked::Silent(caller) => (caller, true),
            Asked::Gone => return self.deny_unreadable(call),
        };

        let Some(answer) = restricted.answer_to(&caller) else {
            caller.stack = caller.stack.or_else(|| programs::start_of(call.thread));
            end_test(&report::of_denial(call, &restricted.target, &caller));
        };
        if still_waits {
            return Some(answer);
        }
        self.decided.insert(call.thread, (*call, answer));
        None
    }
}

fn most_restricted(targets: Vec<Target>) -> Option<Restricted> {
    let places = access::places();
    let places = places.as_ref().expect("the test has begun");

    let all = targets.into_iter().map(|target| {
        let is_path_of_node = matches!(&target, Target::File(path, change)
            if node_paths::contains(path, *change, places.temporary_folder()));
        Restricted { access: places.access_to(&target), is_path_of_node, target }
    });
    all.filter(|it| it.access != Access::Anyone).max_by_key(|it| (it.access, it.is_path_of_node))
}

impl Restricted {
    /// `None` if the call is denied.
    fn answer_to(&self, caller: &Caller) -> Option<Answer> {
        // Nothing shows who has made a value. But a guard for a path of a node is meant for the node's disk, wherever it is dropped.
        let is_guard_of_node =
            self.is_path_of_node && caller.stack.as_ref().is_some_and(|it| it.has_destructor);
        if is_guard_of_node {
            return matches!(self.target, Target::File(_, Change::Removal)).then_some(Answer::Value(0));
        }
        (self.access <= caller.role.access()).then_some(Answer::Native)
    }
}

/// The caller stays in its call, so it can neither ignore the denial nor take it for an expected panic.
fn end_test(message: &str) -> ! {
    programs::kill_all();
    let status = alone::note_rejection(message);
    let line = format!("{message}\n");
    // SAFETY: the bytes are valid. The caller may hold the lock of std's stream, and exit handlers would run without the filter here.
    unsafe {
        libc::write(libc::STDERR_FILENO, line.as_ptr().cast(), line.len());
        libc::_exit(status)
    }
}
