//! The work that keeps the files of a sound server from growing without bound (§7).
//!
//! | obligation | of | advances with |
//! |---|---|---|
//! | a snapshot is taken | a server that goes on applying entries while one is due | a stored snapshot |
//! | a snapshot is finished | a server that says that it writes one | a stored snapshot |
//! | covered segments are removed | a follower: a leader may keep them for others | the oldest segment |

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::time::Duration;

use raft_async::disk::wal::{self, SEGMENT_HEADER_BYTES, SegmentBytes};
use raft_async::types::Index;
use raft_async::{Planted, moments};
use sim_io::fs::{Disks, Side};
use sim_io::simulation::{Health, Obligation, Run};
use sim_runtime::probe::is_window_open;
use sim_runtime::{Handle, NodeId};

use super::model::{Activity, Model};
use super::parameters::Parameters;

/// A server that writes a snapshot gets so many times the usual patience.
const SYNCS_OF_SNAPSHOT: u32 = 3;

/// The servers whose next snapshot was due at the previous call.
#[derive(Default)]
struct Overdue(RefCell<BTreeMap<NodeId, Due>>);

/// The indices of a server when its snapshot was first seen to be due.
#[derive(Copy, Clone)]
struct Due {
    snapshot: u64,
    applied: u64,
}

pub(super) fn obligations(run: &Run<Parameters>, health: &Health, within: Duration) -> Vec<Obligation> {
    let Some(interval) = run.parameters().raft.snapshot_interval else { return Vec::new() };
    let (world, model, overdue) = (Handle::current(), run.shared::<Model>(), run.shared::<Overdue>());
    let (before, mut all) = (overdue.0.take(), Vec::new());
    for server in model.cluster().servers().iter().filter(|server| health.is_sound(&[server.node()])) {
        let (node, applied) = (server.node(), server.applied);
        let Activity { snapshot, acknowledged_at_snapshot, .. } = model.activity(node);
        if is_window_open(&world, node, moments::SNAPSHOT_WRITTEN) {
            let within = SYNCS_OF_SNAPSHOT * within;
            all.push(Obligation::new("a server does not finish its snapshot", &[node], snapshot, within));
        } else if applied >= snapshot + interval {
            let known = before.get(&node).copied().filter(|due| due.snapshot == snapshot);
            let due = known.unwrap_or(Due { snapshot, applied });
            overdue.0.borrow_mut().insert(node, due);
            if applied > due.applied {
                all.push(Obligation::new("a server takes no snapshot", &[node], snapshot, within));
            }
        }
        let unneeded = snapshot.saturating_sub(interval / 2).min(acknowledged_at_snapshot);
        if unneeded > 0
            && let Some(oldest) = segment_within(run, node, Index(unneeded))
        {
            all.push(Obligation::new(
                "a server keeps a log that its snapshot covers",
                &[node],
                oldest,
                within,
            ));
        }
    }
    all
}

/// The number of the oldest segment, if it is not the last one and has no entry after `index`.
fn segment_within(run: &Run<Parameters>, node: NodeId, index: Index) -> Option<u64> {
    Handle::current().device::<Disks>().look_at(node, Side::Visible, &run.parameters().raft.dir, |files| {
        let segments =
            files.iter().filter_map(|(name, bytes)| Some((wal::segment_number(name.to_str()?)?, *bytes)));
        let oldest = segments.clone().map(|(number, _)| number).min()?;
        let (number, bytes) = segments.clone().find(|(number, _)| *number == oldest + 1)?;
        // Recovery accepts a log that begins with the second segment only if nothing after `index` is missing.
        let header = SegmentBytes { number, bytes: bytes.get(..SEGMENT_HEADER_BYTES)? };
        wal::recover(&[header], index, Planted::NONE)
            .is_ok_and(|log| !log.segments.is_empty())
            .then_some(oldest)
    })
}
