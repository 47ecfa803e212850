//! The status of a run with node processes, for a person who waits for it.
//!
//! ```text
//!   node process makes a call ──offer──► Viewer of the command ──if it is time──► describes the nodes, prints
//!   harness ──announce──► Announcer of the command ──if the key is new──► prints
//! ```
//!
//! The thread of the run does all of this, so no other thread holds a lock when the process forks.
//!
//! Invariant: viewers and announcers only read, so a run is the same without them.
//! Not here: when a status is shown (crate `sim-cli`), and the threads of a node (crate `sim-process`).

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering::Relaxed};

pub use sim_guard::unwatched;
use sim_ordered::OrderedMap;

use crate::event::Event;
use crate::handle::Handle;
use crate::node::NodeId;

const LAST_LINES: usize = 3;
const LINE_CHARS: usize = 300;

/// Takes the run and a function that describes its nodes.
pub type Viewer = fn(&Handle, &dyn Fn() -> String);

/// Takes the seed, and the arguments of [`Handle::announce`].
pub type Announcer = fn(u64, &str, &dyn Fn() -> String);

static ANNOUNCER: OnceLock<Announcer> = OnceLock::new();
static VIEWER: OnceLock<Viewer> = OnceLock::new();
static IS_VIEWED: AtomicBool = AtomicBool::new(false);
static IS_INTERRUPTED: AtomicBool = AtomicBool::new(false);
static RUNS_WITH_PROGRAMS: AtomicUsize = AtomicUsize::new(0);
static HAS_RUN_PROGRAMS: AtomicBool = AtomicBool::new(false);

/// Shows the runs of this process to `viewer`. The first viewer counts.
pub fn begin_viewing(viewer: Viewer) {
    VIEWER.get_or_init(|| viewer);
    IS_VIEWED.store(true, Relaxed);
}

/// Ends that.
pub fn end_viewing() {
    IS_VIEWED.store(false, Relaxed);
}

/// Passes the announcements of all runs of this process to `announcer`. The first announcer counts.
pub fn announce_with(announcer: Announcer) {
    ANNOUNCER.get_or_init(|| announcer);
}

/// Notes that the user no longer waits for the runs under way. It is async-signal-safe.
pub fn interrupt() {
    IS_INTERRUPTED.store(true, Relaxed);
}

/// Whether [`interrupt`] was called.
pub fn is_interrupted() -> bool {
    IS_INTERRUPTED.load(Relaxed)
}

/// Whether a run with node processes is under way, which calls [`offer`] many times a second. It is async-signal-safe.
pub fn is_offered() -> bool {
    RUNS_WITH_PROGRAMS.load(Relaxed) > 0
}

/// Whether any run of this process has had a node process.
pub fn has_run_programs() -> bool {
    HAS_RUN_PROGRAMS.load(Relaxed)
}

/// Lets the viewer, if there is one, look at the current run, and reports its new failures.
#[inline]
pub fn offer(describe: fn(&Handle) -> String) {
    let Some(world) = Handle::try_current() else { return };
    world.report_new_failures();

    if let Some(viewer) = VIEWER.get().filter(|_| IS_VIEWED.load(Relaxed)) {
        unwatched(|| viewer(&world, &|| describe(&world)));
    }
}

/// What the harness knows of a node.
#[derive(Debug)]
pub struct NodeSummary {
    /// Its name for the user.
    pub name: String,
    /// Its state, as the rest of a sentence: `waits for its health check`.
    pub state: Option<String>,
}

type Describer = Box<dyn Fn(NodeId, &mut NodeSummary)>;

/// The part of a world that its status is made of.
#[derive(Default)]
pub(crate) struct Status {
    describers: RefCell<Vec<Describer>>,
    last_lines: RefCell<OrderedMap<NodeId, VecDeque<String>>>,
    has_programs: Cell<bool>,
}

impl Status {
    pub(crate) fn note_program(&self) {
        if !self.has_programs.replace(true) {
            RUNS_WITH_PROGRAMS.fetch_add(1, Relaxed);
            HAS_RUN_PROGRAMS.store(true, Relaxed);
        }
    }

    pub(crate) fn note_event(&self, event: &Event) {
        if matches!(event.name.as_str(), "stdout" | "stderr")
            && let Ok(line) = event.text("line")
        {
            let mut all = self.last_lines.borrow_mut();
            let lines = all.entry(event.node).or_default();
            if lines.len() == LAST_LINES {
                lines.pop_front();
            }
            lines.push_back(line.chars().take(LINE_CHARS).collect());
        }
    }

    /// The run is over. Returns everything that could hold a task.
    pub(crate) fn end(&self) -> impl Sized + use<> {
        if self.has_programs.take() {
            RUNS_WITH_PROGRAMS.fetch_sub(1, Relaxed);
        }
        self.describers.take()
    }
}

#[doc(hidden)]
impl Handle {
    /// Has the command print a line at once, unless a run has used `key` before. `line` must only read.
    pub fn announce(&self, key: &str, line: &dyn Fn() -> String) {
        if let Some(announcer) = ANNOUNCER.get() {
            unwatched(|| announcer(self.seed(), key, line));
        }
    }

    /// Has `describe` complete the summary of each node. It must only read.
    pub fn describe_nodes(&self, describe: impl Fn(NodeId, &mut NodeSummary) + 'static) {
        self.core.status.describers.borrow_mut().push(Box::new(describe));
    }

    /// The name and the state of `node`.
    pub fn node_summary(&self, node: NodeId) -> NodeSummary {
        let mut summary = NodeSummary { name: node.to_string(), state: None };
        self.core.status.describers.borrow().iter().for_each(|describe| describe(node, &mut summary));
        summary
    }

    /// The last few lines that the programs of `node` have printed, shortened.
    pub fn last_lines(&self, node: NodeId) -> Vec<String> {
        // A line can be older than the knowledge of a secret in it.
        let secrets = self.core.secrets.borrow();
        let lines = self.core.status.last_lines.borrow();
        lines.get(&node).into_iter().flatten().map(|line| secrets.masked_output(line).into_owned()).collect()
    }
}
