//! The supervisor of the services: their order, launch, health and restarts.

mod shared;
pub(crate) mod state;
pub(crate) mod engine;
mod dns;
mod resolver;
mod stop_faults;
pub(crate) mod launch;
pub(crate) mod antithesis;
pub(crate) mod child_crashes;
pub(crate) mod devices;
pub(crate) mod first_start;
pub(crate) mod supervisor;
pub(crate) mod ports;
pub(crate) mod peers;
pub(crate) mod exits;
pub(crate) mod sparing;
pub(crate) mod dead_calls;
pub(crate) mod status;

use sim_io::Category;
use sim_runtime::Handle;

pub(crate) use shared::Shared;
pub(crate) use state::Services;

/// Reports a failure after which the run can show nothing more.
pub(crate) fn give_up(category: Category, property: &str, shape: &str, evidence: String) {
    let world = Handle::current();
    world.fail(category, property, shape, evidence);
    world.end_run();
}
