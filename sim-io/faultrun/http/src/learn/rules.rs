//! The limits that apply while the pilot run tries a rule, and the gap for one that does not hold.

use std::rc::Rc;
use std::time::Duration;

use crate::checks::scope;
use crate::client::call::Call;
use crate::context::waiting::Waiting;
use crate::items::store::Store;
use crate::plan::gaps::{Defect, Gap, Topic};
use crate::plan::learned::Collection;

/// A write may take this long to become visible. Caches and batches often have a minute.
pub(crate) const LONGEST_LAG: Duration = Duration::from_secs(70);

/// The least wait, in an application whose idle time is expensive.
pub(crate) const USUAL_LAG: Duration = Duration::from_secs(2);

/// The body of a write is corrected at most so many times. Some servers name only one mistake in each answer.
pub(crate) const MOST_REPAIRS: usize = 4;

/// Why a collection is not used, as in "a create gets status 422".
pub(crate) struct Rejection {
    pub(crate) reason: String,
    pub(crate) calls: Vec<Rc<Call>>,
    /// Set if the server is plainly at fault.
    pub(crate) defect: Option<Box<Defect>>,
}

/// Why some bodies of a create have not led to visible items.
pub(super) struct Setback {
    pub(super) rejection: Rejection,
    /// Whether other bodies cannot help, or would hide a fault of the server.
    pub(super) is_final: bool,
}

pub(super) fn rejection(reason: impl ToString, calls: impl IntoIterator<Item = Rc<Call>>) -> Rejection {
    Rejection { reason: reason.to_string(), calls: calls.into_iter().collect(), defect: None }
}

/// The wait for the effect of a write.
pub(crate) fn waiting_after<'a>(store: &Store<'a>, call: &Call, is_needed: bool) -> Waiting<'a> {
    let least = if is_needed || call.status() == Some(202) { LONGEST_LAG } else { USUAL_LAG };
    Waiting::new(store.session.context, least, LONGEST_LAG)
}

/// The gap for a `rule` of `collection`, such as its update.
pub(crate) fn rule_gap(rule: &str, collection: &Collection, cause: impl ToString) -> Gap {
    Gap::new(Topic::Rule, format!("{rule} of {}", scope::short_name(&collection.name)), cause)
}
