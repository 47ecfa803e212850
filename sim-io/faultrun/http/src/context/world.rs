//! Small uses of the current world, which all layers have.

use std::time::Duration;

use sim_io::net::Tcp;
use sim_io::probe::Moment;
use sim_io::{Category, NodeId};
use sim_runtime::check::{Need, Why};
use sim_runtime::counter::Counter;
use sim_runtime::details::Details;
use sim_runtime::export::interned;
use sim_runtime::{Handle, secrets};

/// A client has been given an operation.
pub const CALLED: Moment = Moment::new("operation sent to a client");
/// A host has just acknowledged a write, or has taken part in it.
pub const ACKNOWLEDGED: Moment = Moment::new("write acknowledged");

/// The global time since `time_ns`; zero if that is still to come.
pub fn since(time_ns: u64) -> Duration {
    Duration::from_nanos(Handle::current().now_ns().saturating_sub(time_ns))
}

/// The TCP ports at which other hosts can reach `node`.
pub fn open_ports(node: NodeId) -> Vec<u16> {
    Handle::current().device::<Tcp>().open_ports(node)
}

/// Reports a failure after which the run can show nothing more.
pub fn give_up(category: Category, property: &str, shape: &str, details: Details) {
    let world = Handle::current();
    world.fail_with(category, property, shape, details);
    world.end_run();
}

/// Lists something that the run does not check, and that the user has not asked for.
pub fn leave_out(world: &Handle, name: &str, why: impl Into<Why>) {
    world.check(name).need(Need::Optional).not_applicable(why);
}

/// Counts an `event` that is no failure, for the notes of the report.
pub fn note(event: &str) {
    Handle::current().count(interned(&secrets::current().masked(&Counter::Note(event).stored_name())), 1);
}
