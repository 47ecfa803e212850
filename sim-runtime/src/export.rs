//! What simulated code in another process tells its run.
//!
//! ```text
//!   node process: tracing event, assertion, panic ──export──► Exported ──data──► Handle::import ──► the run
//! ```
//!
//! A node can be a process of its own (crate `sim-process`). There no world is current, and this takes its place.
//!
//! Invariant: without [`export_with`] nothing is exported.

use std::sync::{Mutex, OnceLock, PoisonError};

use serde::{Deserialize, Serialize};
use sim_ordered::OrderedSet;

use crate::assert::ExportedHit;
use crate::event::ExportedEvent;
use crate::handle::Handle;

/// What code in another process tells its run.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
pub enum Exported {
    /// A `tracing` event.
    Event(ExportedEvent),
    /// An assertion was reached.
    Hit(ExportedHit),
    /// A panic, whether or not the program survives it.
    Panic {
        /// File and line.
        place: String,
        /// Its message.
        message: String,
        /// What the simulation has denied that process. The receiver adds them.
        #[serde(skip)]
        notes: Vec<String>,
    },
    /// A function that needs a world is about to panic, since a node process has none.
    LackOfWorld,
}

type Export = fn(&Exported);

static EXPORT: OnceLock<Export> = OnceLock::new();

/// Has `export` send what the code of this process tells its run, from now on. The first call counts.
pub fn export_with(export: Export) {
    EXPORT.get_or_init(|| export);
}

/// Whether this process exports.
pub fn is_exporting() -> bool {
    EXPORT.get().is_some()
}

/// Sends what `exported` returns, if this process exports.
pub(crate) fn export(exported: impl FnOnce() -> Exported) {
    if let Some(export) = EXPORT.get() {
        export(&exported());
    }
}

#[doc(hidden)]
impl Handle {
    /// Takes what another process has exported as if the code that runs now had said it.
    pub fn import(&self, exported: Exported) {
        match exported {
            Exported::Event(event) => self.import_event(event),
            Exported::Hit(hit) => self.import_hit(&hit),
            Exported::Panic { place, message, notes } => self.import_panic(&place, &message, notes),
            Exported::LackOfWorld => self.core.has_lacked_world.set(true),
        }
    }
}

/// The same text for the rest of the process. There are as many as a program has names in its events.
pub fn interned(text: &str) -> &'static str {
    static KNOWN: Mutex<OrderedSet<&'static str>> = Mutex::new(OrderedSet::new());
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = known.get(text) {
        return known;
    }
    let text: &'static str = Box::leak(text.to_owned().into_boxed_str());
    known.insert(text);
    text
}
