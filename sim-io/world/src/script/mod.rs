//! Faults that a test causes itself, at a step of its choice.
//!
//! ```
//! use std::time::Duration;
//!
//! use sim_io::net::{TcpListener, TcpStream};
//! use sim_io::time::{sleep, timeout};
//! use sim_io::{Category, Scenario, Simulation, script};
//!
//! const SECOND: Duration = Duration::from_secs(1);
//!
//! async fn server() -> std::io::Result<()> {
//!     let listener = TcpListener::bind("0.0.0.0:80").await?;
//!     loop {
//!         listener.accept().await?;
//!     }
//! }
//!
//! async fn client() {
//!     script::partition("n1", "n2");
//!     assert!(timeout(SECOND, TcpStream::connect("n1:80")).await.is_err());
//!     script::heal();
//!
//!     script::kill("n1").lasts(SECOND);
//!     sleep(2 * SECOND).await;
//!     assert!(TcpStream::connect("n1:80").await.is_ok());
//! }
//!
//! let simulation = Simulation::new("outages").processes(1, |_| server()).workloads(1, |_| client());
//! assert_eq!(simulation.run_seed(1).findings.category(), Category::Pass);
//! ```
//!
//! A workload can call these functions, also on tokio, and so can the future of `Simulation::script`.
//! They take effect at once. Only a node that stops itself goes on until its next wait.
//!
//! A fault lasts until the test ends it. Otherwise it ends with the phase of faults, or with the workload that has begun it if that
//! takes longer. Random faults go on meanwhile, and their ends do not undo a scripted one.
//!
//! Explanations show scripted faults with the others. Shrinking leaves out those that a failure does not need, unless the test also
//! fails without all of them. A test is no pass if one of its faults, or a [`release`], finds nothing to do in all seeds.
//!
//! # Panics
//! Each function panics outside a `Simulation`, and for a name that no node has.

// Not here: what the steps do (`crate::nemesis::scripted`).

mod nodes;

use std::panic::Location;
use std::time::Duration;

pub use nodes::Nodes;

use crate::nemesis::scripted::{self, Order, Step, Stop};
use sim_runtime::frames::with_slashes;

/// A fault that the test has begun. Dropping this value does not end it.
#[derive(Debug)]
pub struct ScriptedFault {
    /// `None` if it has found nothing to do.
    id: Option<u32>,
}

impl ScriptedFault {
    /// Ends the fault after `duration`: links work again, held messages arrive, and nodes start or go on.
    #[track_caller]
    pub fn lasts(self, duration: Duration) {
        if let Some(id) = self.id {
            take(Step::End { id, after: duration });
        }
    }

    /// Ends the fault now.
    #[track_caller]
    pub fn end(self) {
        self.lasts(Duration::ZERO);
    }
}

/// Cuts the links between two nodes or groups of nodes, in both directions. Their messages are lost. Other links stay as they are.
#[track_caller]
pub fn partition(one: impl Into<Nodes>, other: impl Into<Nodes>) -> ScriptedFault {
    take(Step::Partition(one.into(), other.into()))
}

/// Cuts the links from `from` to `to`. The way back stays open.
#[track_caller]
pub fn cut_one_way(from: impl Into<Nodes>, to: impl Into<Nodes>) -> ScriptedFault {
    take(Step::CutOneWay(from.into(), to.into()))
}

/// Ends all cuts of [`partition`] and [`cut_one_way`].
#[track_caller]
pub fn heal() {
    take(Step::Heal);
}

/// Holds back the messages from `from` to `to`, also those that are under way. None is lost. The way back stays open.
#[track_caller]
pub fn hold(from: impl Into<Nodes>, to: impl Into<Nodes>) -> ScriptedFault {
    take(Step::Hold(from.into(), to.into()))
}

/// Ends the [`hold`] of the messages from `from` to `to`. Those that were held arrive now, in their order.
#[track_caller]
pub fn release(from: impl Into<Nodes>, to: impl Into<Nodes>) {
    take(Step::Release(from.into(), to.into()));
}

/// Kills the programs of nodes. What they have written stays in the page cache.
#[track_caller]
pub fn kill(nodes: impl Into<Nodes>) -> ScriptedFault {
    take(Step::Stop(Stop::Kill, nodes.into()))
}

/// Cuts the power of nodes. What they have not synced may be lost, and their peers are not told.
#[track_caller]
pub fn power_off(nodes: impl Into<Nodes>) -> ScriptedFault {
    take(Step::Stop(Stop::PowerOff, nodes.into()))
}

/// Starts nodes again. One that is running is killed first.
#[track_caller]
pub fn restart(nodes: impl Into<Nodes>) {
    take(Step::Restart(nodes.into()));
}

/// Stops the programs of nodes without killing them. Their clocks go on, and their kernels still take messages.
#[track_caller]
pub fn pause(nodes: impl Into<Nodes>) -> ScriptedFault {
    take(Step::Stop(Stop::Pause, nodes.into()))
}

#[track_caller]
fn take(step: Step) -> ScriptedFault {
    let caller = Location::caller();
    match scripted::carry_out(Order {
        step,
        place: format!("{}:{}", with_slashes(caller.file()), caller.line()),
    }) {
        Ok(id) => ScriptedFault { id },
        Err(error) => panic!("{error}"),
    }
}
