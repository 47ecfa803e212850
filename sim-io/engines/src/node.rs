//! The node of an engine: its driver with the commands of one start, and what happens when it ends.
//!
//! ```text
//!   commands ──stdin──► driver ──ends──► never right: the commands have no end
//!                         └── before its first answer, after a crash ──► files removed, started again
//! ```

use std::cell::Cell;
use std::fmt::Display;
use std::io;
use std::time::Duration;

use sim_io::fs::{read_dir, remove_dir_all, remove_file};
use sim_io::simulation::{Node, Outcome};
use sim_process::HOME;
use sim_runtime::probe::{Moment, point};
use sim_runtime::rng::{Stream, rng_named};
use sim_runtime::time::sleep;

use crate::workload::Workload;

/// The engine is told to write.
pub(crate) const WRITING: Moment = Moment::new("write in progress");

/// Commands for one start of an engine, without end.
pub(crate) type Lines = Box<dyn Iterator<Item = String>>;

/// Standard input and output of a driver within the simulation: see [`engine_in_simulation`](crate::engine_in_simulation).
pub struct Session {
    lines: Lines,
    /// Decides when commands arrive.
    pace: Stream,
}

impl Session {
    pub(crate) fn new(lines: Lines) -> Self {
        Self { lines, pace: rng_named("stdin", 0) }
    }

    /// The next command, which arrives within a millisecond.
    ///
    /// # Cancel safety
    /// Cancel safe: a dropped call has taken no command.
    pub async fn read_line(&mut self) -> String {
        sleep(Duration::from_micros(self.pace.below(1_000))).await;
        let line = self.lines.next().expect("commands have no end");
        tracing::info!(line, "stdin");
        line
    }

    /// Prints an answer.
    pub fn print_line(&self, line: impl Display) {
        tracing::info!(line = line.to_string(), "stdout");
    }
}

/// Commands that the engine has answered in a run.
#[derive(Default)]
pub(crate) struct Answered {
    count: Cell<u64>,
    /// How many there were when the working folder was empty the last time.
    before_creation: Cell<u64>,
    /// The run ends when there are so many.
    wanted: Cell<Option<u64>>,
}

impl Answered {
    /// How many are missing after the faults: one, so that the last crash has been judged.
    pub(crate) fn missing(&self) -> u64 {
        let wanted = self.wanted.get().unwrap_or(self.count.get() + 1);
        self.wanted.set(Some(wanted));
        wanted.saturating_sub(self.count.get())
    }

    /// The engine has failed: there will be no more.
    fn end(&self) {
        self.wanted.set(Some(0));
    }
}

/// How a driver ended.
pub(crate) struct Ended(Result<(), String>);

impl Outcome for Ended {
    fn error(self) -> Option<String> {
        Some(match self.0 {
            Ok(()) => "exit status 0, although there are more commands".to_owned(),
            Err(error) => error,
        })
    }
}

/// Runs `driver`. With `tests_creation`, a database must survive crashes while it is created.
pub(crate) async fn run<F>(me: Node<Workload>, driver: impl Fn(Lines) -> F, tests_creation: bool) -> Ended
where
    F: Future<Output = Result<(), String>>,
{
    let ended = Ended(run_again_if_new(&me, driver, tests_creation).await);
    // Where disks are bad, it is started again.
    if me.config().bad_disks.is_empty() {
        me.shared::<Answered>().end();
    }
    ended
}

/// Whether there is no file in `folder`. A power loss can remove all of them, too.
async fn is_empty(folder: &str) -> bool {
    read_dir(folder).await.is_ok_and(|entries| entries.is_empty())
}

/// Removes what is in `folder`. The folder stays: a node does not get its home a second time.
async fn empty(folder: &str) -> io::Result<()> {
    for entry in read_dir(folder).await? {
        if entry.metadata().is_dir() {
            remove_dir_all(entry.path()).await?;
        } else {
            remove_file(entry.path()).await?;
        }
    }
    Ok(())
}

async fn run_again_if_new<F>(
    me: &Node<Workload>,
    driver: impl Fn(Lines) -> F,
    tests_creation: bool,
) -> Result<(), String>
where
    F: Future<Output = Result<(), String>>,
{
    let answered = me.shared::<Answered>();
    let start = || {
        let commands = me.parameters().commands(me.incarnation, rng_named("commands", 0));
        let answered = answered.clone();
        let lines = commands.enumerate().map(move |(number, command)| {
            if number > 0 {
                // The engine has answered a command when it reads the next one.
                answered.count.update(|count| count + 1);
                point(WRITING);
            }
            format!("{number} {command}")
        });
        driver(Box::new(lines))
    };
    if is_empty(HOME).await {
        answered.before_creation.set(answered.count.get());
    }
    let ended = start().await;
    let is_created = answered.count.get() > answered.before_creation.get();
    if ended.is_ok() || is_created || me.incarnation == 1 || tests_creation {
        return ended;
    }
    // The next process has an empty working folder again.
    empty(HOME).await.map_err(|error| error.to_string())?;
    start().await
}
