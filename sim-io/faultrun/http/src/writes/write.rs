//! A request that changes the rows of the base.

use std::time::Duration;

use super::effect::Effect;

pub(crate) struct Write {
    /// As in `POST /teams/{id}/delete`. It is unique in a run, and has no id or token, since timelines store it.
    pub(crate) name: String,
    /// What it has done when it was found, without bookkeeping.
    pub(crate) effect: Effect,
    /// The time after its answer in which background jobs have still changed rows.
    pub(crate) lag: Duration,
}
