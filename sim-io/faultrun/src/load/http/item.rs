//! One item of a collection: its marker, its writes, and the rules that they imply.
//!
//! Invariant: an item is created, and then updated or deleted at most once. So a write with an unknown outcome, which can take effect
//! at any later time, never undoes an acknowledged one.

use std::rc::Rc;

use serde_json::Value;
use sim_runtime::Handle;
use sim_runtime::rng::mix;

use super::call::Call;
use crate::load::Context;
use crate::model::http::plan::{Collection, View};
use crate::model::http::request::{ID, MARKER, MARKER_BYTES, NUMBER, UUID, VALUE, Values, text_of};

/// A marker has this prefix and five digits.
pub(super) const PREFIX: &str = "frq";
const FIRST_NUMBER: u64 = 10_001;

#[derive(Clone)]
pub(super) struct Item {
    number: u64,
    pub(super) marker: String,
    /// One of them is its id.
    pub(super) ids: Vec<Value>,
    /// The create, and perhaps one more.
    pub(super) writes: Vec<Write>,
    /// No further write may begin.
    pub(super) is_reserved: bool,
}

#[derive(Clone)]
pub(super) struct Write {
    pub(super) effect: State,
    pub(super) is_acknowledged: bool,
    pub(super) call: Rc<Call>,
}

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    Absent,
    Created,
    Updated,
}

/// What one view shows of an item.
#[derive(Clone)]
pub(super) struct Sighting {
    /// `None` after an error of the server.
    pub(super) state: Option<State>,
    /// Of a list: how often it has the marker, and the ids that it gives the item.
    pub(super) mentions: usize,
    pub(super) ids: Vec<Value>,
    pub(super) call: Rc<Call>,
}

/// A rule that is broken.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Anomaly {
    Duplicated,
    Lost,
    Undone,
    Returned,
    Unreadable,
}

impl Anomaly {
    pub(super) fn words(self) -> &'static str {
        match self {
            Self::Duplicated => "a created item is duplicated",
            Self::Lost => "a created item is lost",
            Self::Undone => "an update is undone",
            Self::Returned => "a deleted item is back",
            Self::Unreadable => "a created or listed item cannot be read",
        }
    }
}

/// Whether `text` begins with a marker.
pub(super) fn is_marker(text: &str) -> bool {
    let digits = text.get(PREFIX.len()..MARKER_BYTES as usize);
    text.starts_with(PREFIX) && digits.is_some_and(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()))
}

impl Item {
    pub(super) fn new(context: &Context) -> Self {
        let number = context.state.change(|state| {
            state.markers += 1;
            FIRST_NUMBER + state.markers - 1
        });
        Self {
            number,
            marker: format!("{PREFIX}{number}"),
            ids: Vec::new(),
            writes: Vec::new(),
            is_reserved: false,
        }
    }

    pub(super) fn value(&self, state: State) -> String {
        format!("{}{}", self.marker, if state == State::Updated { "next" } else { "init" })
    }

    /// For a request that leads to `state`.
    pub(super) fn values(&self, state: State) -> Values {
        let random = mix(Handle::current().seed(), self.number);
        let uuid = format!("{:08x}-0000-4000-8000-{:012}", random as u32, self.number);
        let own = [
            (MARKER, self.marker.as_str().into()),
            (VALUE, self.value(state).into()),
            (NUMBER, self.number.into()),
            (UUID, uuid.into()),
        ];
        let id = self.ids.first().map(|id| (ID, id.clone()));
        own.into_iter().chain(id).map(|(name, value)| (name.to_owned(), value)).collect()
    }

    /// The name of the write with this `effect` in the history.
    pub(super) fn element(&self, effect: State) -> String {
        match effect {
            State::Created => self.marker.clone(),
            State::Updated => self.value(effect),
            State::Absent => format!("deletion of {}", self.marker),
        }
    }

    pub(super) fn state_in(&self, text: &str, view: &View) -> State {
        if text.contains(&self.value(State::Updated)) {
            State::Updated
        } else if text.contains(&if view.shows_value {
            self.value(State::Created)
        } else {
            self.marker.clone()
        }) {
            State::Created
        } else {
            State::Absent
        }
    }

    /// A header has as text what JSON has as a number.
    pub(super) fn has_id(&self, id: &Value) -> bool {
        self.ids.iter().any(|own| text_of(own) == text_of(id))
    }

    pub(super) fn write(&self, effect: State) -> Option<&Write> {
        self.writes.iter().find(|write| write.effect == effect)
    }

    pub(super) fn is_acknowledged(&self, effect: State) -> bool {
        self.write(effect).is_some_and(|write| write.is_acknowledged)
    }

    /// The rule that its read and its list break, if any, with the call that shows it.
    pub(super) fn judge(
        &self,
        collection: &Collection,
        read: Option<&Sighting>,
        listed: Option<&Sighting>,
    ) -> Option<(Anomaly, Rc<Call>)> {
        let may_be_deleted = self.write(State::Absent).is_some();
        let views = [read.zip(collection.read.as_ref()), listed.zip(collection.list.as_ref())];
        // A view with soft deletes says nothing about such an item.
        let views = views.map(|it| it.filter(|(_, view)| view.shows_delete || !may_be_deleted));
        let [read, listed] = views.map(|it| it.map(|(sighting, _)| sighting));
        let is_present = |sighting: &&Sighting| sighting.state > Some(State::Absent);
        let must_exist = self.is_acknowledged(State::Created) && !may_be_deleted;
        let is_listed = listed.filter(is_present).is_some();
        let is_copy = |listed: &&Sighting| {
            let has_other_id = !listed.ids.is_empty() && listed.ids.iter().all(|id| !self.has_id(id));
            collection.mentions.is_some_and(|usual| listed.mentions >= 2 * usual)
                || self.is_acknowledged(State::Absent) && has_other_id
        };
        let is_outdated =
            |(it, view): &(&Sighting, &View)| view.shows_update && it.state == Some(State::Created);
        let outdated = views.into_iter().flatten().find(is_outdated).map(|(sighting, _)| sighting);
        let present = read.into_iter().chain(listed).find(is_present);
        let rules = [
            (Anomaly::Duplicated, listed.filter(is_copy)),
            (Anomaly::Returned, present.filter(|_| self.is_acknowledged(State::Absent))),
            (
                Anomaly::Unreadable,
                read.filter(|it| !is_present(it) && (is_listed || must_exist && it.state.is_none())),
            ),
            (Anomaly::Lost, read.or(listed).filter(|it| must_exist && !is_present(it))),
            (Anomaly::Undone, outdated.filter(|_| self.is_acknowledged(State::Updated))),
        ];
        rules.into_iter().find_map(|(anomaly, sighting)| Some((anomaly, sighting?.call.clone())))
    }
}
