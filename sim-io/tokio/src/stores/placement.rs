//! Chooses the kind of node for a store. It begins as a task node, which is several times faster.
//!
//! A process is a fork of the test, and would inherit the statics that task nodes have used. So a test that needs processes starts again.

use std::convert::Infallible;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError, Sender};
use std::time::Duration;
use std::{env, thread};

use sim_io::runtime::Handle;
use sim_io::runtime::words::printable;
use sim_runner::variables::{self, TokioNode};
use sim_runner::{alone, testing};

use crate::attribute::{CRASH_IS_UNEXPLAINED, IN_NODE, STAGE, Stage};

/// A task that never yields can only be ended with its process. This is well before the simulator's own watchdog does so.
const HUNG_AFTER: Duration = Duration::from_secs(12);

/// Carries the number of the store whose task node has crashed into the next process.
const CRASHED_STORE: &str = "SIM_TOKIO_CRASHED_STORE";

/// Those that this test has begun.
static STORES: AtomicU64 = AtomicU64::new(0);

pub(super) struct Placement {
    pub(super) node: TokioNode,
    /// A user who asks for one kind of node gets no other.
    may_move: bool,
    has_crashed: bool,
    test: String,
    /// Tells the watchdog whether a run is under way.
    watchdog: Option<Sender<bool>>,
}

impl Placement {
    /// On the thread of the test.
    pub(super) fn choose() -> Self {
        if !alone::is_alone() || Handle::try_current().is_some() || env::var_os(IN_NODE).is_some() {
            testing::valid::<Infallible>(Err(
                "the test of a store runs its own simulations: expected a `fn` with `#[sim_tokio::test]`, without `async`"
                    .to_owned(),
            ));
        }

        let chosen = testing::valid(variables::tokio_node());
        let stage = env::var_os(STAGE).and_then(|name| Stage::named(name.to_str()?));
        let node = if stage.is_some() { TokioNode::Process } else { chosen.unwrap_or(TokioNode::Task) };
        let test = thread::current().name().unwrap_or("main").to_owned();
        let may_move = chosen.is_none() && node == TokioNode::Task;

        let number = STORES.fetch_add(1, Ordering::Relaxed).to_string();
        let has_crashed = env::var_os(CRASHED_STORE).is_some_and(|crashed| crashed == *number);
        let watchdog = may_move.then(|| {
            alone::start_again_after_crash(
                &note(&test, "a task node has crashed"),
                &[(STAGE, &Stage::Processes.name()), (CRASHED_STORE, &number)],
            );
            watch(test.clone())
        });
        Self { node, may_move, has_crashed, test, watchdog }
    }

    pub(super) fn watching<T>(&self, run: impl FnOnce() -> T) -> T {
        let tell = |is_running| self.watchdog.iter().for_each(|watchdog| _ = watchdog.send(is_running));
        tell(true);
        let result = run();
        tell(false);
        result
    }

    /// Starts the test again with processes. If it must not, returns why the test is no pass.
    pub(super) fn move_to_processes(&self, why: &str) -> String {
        if self.may_move {
            start_again(&self.test, why);
        }
        format!("the store needs a process: {why}\n  help: run the test without `SIM_TOKIO=task`")
    }

    /// A process has died too, and its failure tells more than the crash of the task node.
    pub(super) fn note_death(&mut self) {
        self.has_crashed = false;
    }

    /// Why the test is no pass, even if no process fails.
    pub(super) fn gap(&self) -> Option<String> {
        self.has_crashed.then(|| CRASH_IS_UNEXPLAINED.to_owned())
    }
}

/// The thread ends with the sender.
fn watch(test: String) -> Sender<bool> {
    let (sender, receiver) = mpsc::channel();
    let watch = move || {
        let mut is_running = false;
        loop {
            match receiver.recv_timeout(HUNG_AFTER) {
                Ok(is) => is_running = is,
                Err(RecvTimeoutError::Timeout) if is_running => start_again(&test, "a task never yields"),
                Err(RecvTimeoutError::Timeout) => {}
                Err(RecvTimeoutError::Disconnected) => return,
            }
        }
    };
    thread::Builder::new().name("watchdog".to_owned()).spawn(watch).expect("a thread can be started");
    sender
}

fn start_again(test: &str, why: &str) -> ! {
    eprint!("{}", note(test, why));
    alone::start_again(&[(STAGE, &Stage::Processes.name())])
}

fn note(test: &str, why: &str) -> String {
    format!("{test}: note: the store runs as a process, which is slower: {}\n", printable(why))
}
