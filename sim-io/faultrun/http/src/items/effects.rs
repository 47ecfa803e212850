//! Waits until the read and the list show the effect of a write.

use std::slice;
use std::time::Duration;

use sim_io::time::Instant;

use super::item::{Item, Sighting, State};
use super::store::Store;
use crate::context::waiting::Waiting;

/// What the read and the list show of an item. `None` for a view that is missing, was not asked, or has failed.
pub(crate) type Views = [Option<Sighting>; 2];

#[derive(Copy, Clone)]
pub(crate) enum Until {
    OneShows(State),
    AllShow(State),
}

pub(crate) fn any_shows(views: &Views, state: State) -> bool {
    views.iter().flatten().any(|sighting| sighting.state == Some(state))
}

pub(crate) async fn look(store: &Store<'_>, item: &Item) -> Views {
    [store.read(item).await.ok().flatten(), listed(store, item).await]
}

async fn listed(store: &Store<'_>, item: &Item) -> Option<Sighting> {
    store.listed(slice::from_ref(item)).await.ok()?.pop()?
}

/// Looks at `item` `until` it has a state, or the `waiting` for the present views is over.
///
/// Returns the last views, and the time after which a state in them has last changed.
pub(crate) async fn watch<'a: 'b, 'b>(
    store: &Store<'_>,
    item: &Item,
    until: Until,
    waiting: impl Fn(&Views) -> &'b Waiting<'a>,
) -> (Views, Duration) {
    let began = Instant::now();
    let mut lag = Duration::ZERO;
    let mut before = None;
    loop {
        let asked_after = began.elapsed();
        let mut views = [store.read(item).await.ok().flatten(), None];
        if !matches!(until, Until::OneShows(state) if any_shows(&views, state)) {
            views[1] = listed(store, item).await;
        }

        let states = views.each_ref().map(|sighting| sighting.as_ref().map(|it| it.state));
        if before.replace(states).is_some_and(|before| before != states) {
            lag = asked_after;
        }

        let is_reached = match until {
            Until::OneShows(state) => any_shows(&views, state),
            Until::AllShow(state) => states.iter().flatten().all(|shown| *shown == Some(state)),
        };
        if is_reached || !waiting(&views).pause().await {
            return (views, lag);
        }
    }
}
