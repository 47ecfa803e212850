//! Waits after the faults for the writes that were accepted with status 202, and warns of those that never take effect.
//!
//! That status promises nothing, so such a loss is no failure. But few users expect a restart to empty their queue.

use sim_runtime::Handle;

use crate::checks::scope;
use crate::client::advice;
use crate::context::waiting::Waiting;
use crate::context::world::{leave_out, note};
use crate::items::item::{Item, State, Write};
use crate::items::store::{SETTLE, Store};

const KEEP_JOBS: &str = "status 202 allows that; if clients rely on it, store the job durably before the answer, and resume it after a restart";

pub(crate) async fn await_jobs(store: &Store<'_>) {
    let Store { session, collection, .. } = store;
    let context = session.context;
    // A job may have ended, and its item expired, between two reads.
    if collection.retention.expires {
        return;
    }

    let least = context.limits.settle.unwrap_or(SETTLE).max(collection.lag * 2);
    let waiting = Waiting::new(context, least, context.patience());
    let lost = loop {
        let mut lost = Vec::new();
        for item in store.pending() {
            let is_job = item.pending_write().is_some_and(Write::is_job);
            if is_job && store.follow_up(&item).await == Some(false) {
                lost.push(item);
            }
        }
        if lost.is_empty() || !waiting.pause().await {
            break lost;
        }
    };

    let name = scope::short_name(&collection.name);
    for Write { effect, call, .. } in lost.iter().filter_map(Item::pending_write) {
        let write = match effect {
            State::Created => "a create",
            State::Updated => "an update",
            State::Absent => "a delete",
        };
        note(&format!("{write} of {name} was accepted with status 202 and then lost"));

        let why = advice::shown_by(&format!("{write} was accepted, but never took effect"), call, KEEP_JOBS);
        leave_out(&Handle::current(), &format!("accepted jobs of {name}"), why);
    }
}
