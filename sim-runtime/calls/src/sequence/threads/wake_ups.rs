//! The oracle for lost wake-ups under `multi_thread`.
//!
//! Even at rest, a timer can start a task at any moment. A poll may then fall between that task's change of the object and its wake-up.
//! So a poll counts only if no worker has run beside it, and if no wake-up follows.

use super::super::clock;
use super::super::rest::Quiet;
use super::super::world::{Polled, World};
use crate::alarm::Alarm;
use crate::step::CallId;

/// Gives each of these calls one more poll, at rest.
pub(in crate::sequence) async fn poll_once_more(
    world: &mut World<'_>,
    calls: Vec<CallId>,
) -> Result<(), Alarm> {
    for id in calls {
        let Some(index) = world.waiting_call(id) else { continue };
        let name = world.name_of(index);
        let waker = world.calls[index].waker.clone();
        let wake_ups = waker.wake_ups();
        let idle_since = clock::idle_since();

        let has_ended = !waker.is_woken() && world.poll_quietly(index) != Polled::Waits;
        let was_alone = has_ended && idle_since.is_some() && clock::idle_since() == idle_since;
        // This also ends what the poll has set in motion, before the next one.
        world.rest(Quiet::MOMENT).await?;
        if was_alone && waker.wake_ups() == wake_ups {
            return Err(Alarm::unwoken(name, id));
        }
    }
    Ok(())
}
