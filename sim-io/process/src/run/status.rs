//! The state of all nodes, for a person who waits for a slow run.
//!
//! ```text
//!   web-1 waits for its health check
//!     python3 (process 1000): recvfrom on db-1:5432; futex (3 threads)
//!     refused system calls (not simulated): io_uring_setup
//!     last printed:
//!       connecting
//! ```
//!
//! Invariant: describing only reads, so the run is the same without it.
//! Not here: when it is shown (crate `sim-cli`).

use std::cell::Cell;

use sim_runtime::{Handle, NodeId, status};

use super::waits::waits_of;

/// Lets the command show the status.
pub(super) fn offer() {
    status::offer(describe);
}

/// For frequent events. The command reads the real clock, which is dear while the time stamp counter is trapped.
pub(super) fn offer_sometimes() {
    const EVENTS_PER_OFFER: u32 = 256;
    thread_local! {
        static EVENTS: Cell<u32> = const { Cell::new(0) };
    }
    if EVENTS.replace(EVENTS.get().wrapping_add(1)).is_multiple_of(EVENTS_PER_OFFER)
        || status::is_interrupted()
    {
        offer();
    }
}

fn describe(world: &Handle) -> String {
    let lines: Vec<_> = (1..world.node_count()).flat_map(|node| describe_node(world, NodeId(node))).collect();
    lines.join("\n")
}

/// No line for a node of which nothing is known.
fn describe_node(world: &Handle, node: NodeId) -> Vec<String> {
    let mut details = waits_of(node);
    let (refused, printed) = (world.calls_refused_to(node), world.last_lines(node));
    if !refused.is_empty() {
        details.push(format!("refused system calls (not simulated): {}", refused.join(", ")));
    }
    if !printed.is_empty() {
        details.push("last printed:".to_owned());
        details.extend(printed.iter().map(|line| format!("  {line}")));
    }
    let summary = world.node_summary(node);
    let state = match summary.state {
        None if details.is_empty() => return Vec::new(),
        _ if !world.is_up(node) => "is down".to_owned(),
        _ if world.is_paused(node) || world.is_frozen(node) => "is paused".to_owned(),
        state => state.unwrap_or_else(|| "is up".to_owned()),
    };
    let lines = details.iter().map(|line| format!("    {line}"));
    [format!("  {} {state}", summary.name)]
        .into_iter()
        .chain(lines)
        .map(|line| line.replace('\n', " "))
        .collect()
}
