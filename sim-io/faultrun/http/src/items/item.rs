//! One item of a collection: its id, its writes, and the rules that they imply.
//!
//! Invariant: during the faults, an item is created, and then updated or deleted at most once. So a write with an unknown outcome,
//! which can take effect at any later time, never undoes an acknowledged one.
//!
//! Not here: the values of its fields (`fields`).

use std::collections::BTreeSet;
use std::rc::Rc;

use serde_json::Value;
use sim_runtime::Handle;
use sim_runtime::rng::mix;

use super::mismatch::Mismatch;
use super::record::Record;
use crate::client::call::Call;
use crate::context::Context;
use crate::plan::learned::{Collection, Repeat};
use crate::plan::markers::PREFIX;
use crate::plan::request::{ID, MARKER, NUMBER, UUID, VALUE, Values, codes, text_of};

const FIRST_NUMBER: u64 = 10_001;

#[derive(Clone)]
pub(crate) struct Item {
    number: u64,
    pub(crate) marker: String,
    /// One of them is its id.
    pub(crate) ids: Vec<Value>,
    /// The create, and perhaps one more.
    pub(crate) writes: Vec<Write>,
    /// No further write may begin.
    pub(crate) is_reserved: bool,
}

#[derive(Clone)]
pub(crate) struct Write {
    pub(crate) effect: State,
    pub(crate) is_acknowledged: bool,
    pub(crate) call: Rc<Call>,
}

impl Write {
    /// Whether the server has said that it will do the work later.
    pub(crate) fn is_job(&self) -> bool {
        self.call.status() == Some(202)
    }
}

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum State {
    Absent,
    Created,
    Updated,
}

/// What one view shows of an item.
#[derive(Clone)]
pub(crate) struct Sighting {
    /// `None` after an error of the server.
    pub(crate) state: Option<State>,
    /// Of a list: how often it has the item (`identity`), and the ids that it gives it.
    pub(crate) mentions: usize,
    pub(crate) repeats: BTreeSet<Repeat>,
    pub(crate) ids: Vec<Value>,
    /// The parts of the answer that have the item.
    pub(crate) records: Vec<Rc<Record>>,
    pub(crate) mismatches: Vec<Mismatch>,
    pub(crate) call: Rc<Call>,
}

impl Sighting {
    pub(crate) fn is_present(&self) -> bool {
        self.state > Some(State::Absent)
    }
}

/// An item that breaks a rule.
#[derive(Clone)]
pub(crate) struct Suspect {
    pub(crate) item: Item,
    pub(crate) anomaly: Anomaly,
    pub(crate) shown_by: Rc<Call>,
    /// The fields that are wrong in any view, beginning with one that `shown_by` has.
    pub(crate) mismatches: Vec<Mismatch>,
    /// Whether the server may behave so on purpose, as a new version may.
    pub(crate) is_doubtful: bool,
}

impl Suspect {
    pub(crate) fn new(item: &Item, anomaly: Anomaly, shown_by: &Rc<Call>) -> Self {
        Self {
            item: item.clone(),
            anomaly,
            shown_by: shown_by.clone(),
            mismatches: Vec::new(),
            is_doubtful: false,
        }
    }

    /// The effect of the write that it contradicts.
    pub(crate) fn effect(&self) -> State {
        match self.anomaly {
            Anomaly::Undone => State::Updated,
            Anomaly::Returned => State::Absent,
            _ => State::Created,
        }
    }

    pub(crate) fn contradicted_write(&self) -> Option<&Write> {
        self.item.write(self.effect())
    }

    /// The rule that it breaks, as reports name it.
    pub(crate) fn words(&self) -> String {
        match self.mismatches.first().filter(|_| self.anomaly == Anomaly::Altered) {
            Some(mismatch) => format!("the field `{}` of an item has changed", mismatch.field.name),
            None => self.anomaly.words().to_owned(),
        }
    }
}

/// A rule that is broken.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Anomaly {
    Duplicated,
    Lost,
    Undone,
    Returned,
    Unreadable,
    Altered,
    Unlisted,
}

impl Anomaly {
    pub(crate) fn words(self) -> &'static str {
        match self {
            Self::Duplicated => "a created item is duplicated",
            Self::Lost => "a created item is lost",
            Self::Undone => "an update is undone",
            Self::Returned => "a deleted item is back",
            Self::Unreadable => "a created or listed item cannot be read",
            Self::Altered => "a field of an item has changed",
            Self::Unlisted => "a created item is missing from the list",
        }
    }
}

impl Item {
    pub(crate) fn new(context: &Context) -> Self {
        let number = FIRST_NUMBER + context.count_item() - 1;
        Self {
            number,
            marker: format!("{PREFIX}{number}"),
            ids: Vec::new(),
            writes: Vec::new(),
            is_reserved: false,
        }
    }

    pub(crate) fn value(&self, state: State) -> String {
        format!("{}{}", self.marker, if state == State::Updated { "next" } else { "init" })
    }

    /// For a request that leads to `state`.
    pub(crate) fn values(&self, state: State) -> Values {
        let random = mix(Handle::current().seed(), self.number);
        let uuid = format!("{:08x}-0000-4000-8000-{:012}", random as u32, self.number);
        let own = [
            (MARKER, self.marker.as_str().into()),
            (VALUE, self.value(state).into()),
            (NUMBER, self.number.into()),
            (UUID, uuid.into()),
        ];
        let id = self.ids.first().map(|id| (ID, id.clone()));
        let named = own.into_iter().chain(id).map(|(name, value)| (name.to_owned(), value));
        named.chain(codes(self.number)).collect()
    }

    /// The same, with the `shared` values of a session.
    pub(crate) fn values_with(&self, state: State, shared: &Values) -> Values {
        shared.clone().into_iter().chain(self.values(state)).collect()
    }

    /// The name of the write with this `effect` in the history.
    pub(crate) fn element(&self, effect: State) -> String {
        match effect {
            State::Created => self.marker.clone(),
            State::Updated => self.value(effect),
            State::Absent => format!("deletion of {}", self.marker),
        }
    }

    /// The item after an update of its name, with those of its ids that contain the name.
    pub(crate) fn renamed(&self) -> Self {
        let [old, new] = [State::Created, State::Updated].map(|state| self.value(state));
        let names = self
            .ids
            .iter()
            .filter_map(Value::as_str)
            .filter(|id| id.contains(&self.marker) && !id.contains(&new));
        let ids = names.map(|id| id.replace(&old, &self.marker).replace(&self.marker, &new).into());

        Self { ids: ids.collect(), ..self.clone() }
    }

    /// A header has as text what JSON has as a number.
    pub(crate) fn has_id(&self, id: &Value) -> bool {
        self.ids.iter().any(|own| text_of(own) == text_of(id))
    }

    pub(crate) fn write(&self, effect: State) -> Option<&Write> {
        self.writes.iter().find(|write| write.effect == effect)
    }

    pub(crate) fn is_acknowledged(&self, effect: State) -> bool {
        self.write(effect).is_some_and(|write| write.is_acknowledged)
    }

    /// Its last write, if the server has accepted it, but neither a receipt nor a read has acknowledged it.
    pub(crate) fn pending_write(&self) -> Option<&Write> {
        self.writes.last().filter(|write| !write.is_acknowledged && write.call.is_accepted())
    }

    /// The rule that its read and its list break, if any.
    pub(crate) fn judge(
        &self,
        collection: &Collection,
        read: Option<&Sighting>,
        listed: Option<&Sighting>,
    ) -> Option<Suspect> {
        let may_be_deleted = self.write(State::Absent).is_some();
        let is_deleted = self.is_acknowledged(State::Absent);
        let must_exist = self.is_acknowledged(State::Created) && !may_be_deleted;

        // A view with soft deletes says nothing about such an item.
        let [read, listed] =
            [(read, &collection.read), (listed, &collection.list)].map(|(sighting, view)| {
                sighting.filter(|_| view.as_ref().is_some_and(|view| view.shows_delete || !may_be_deleted))
            });
        let views = || read.into_iter().chain(listed);

        let is_listed = listed.is_some_and(Sighting::is_present);
        let is_copy = |listed: &&Sighting| {
            let has_other_id = !listed.ids.is_empty() && listed.ids.iter().all(|id| !self.has_id(id));
            let is_repeated = collection.mentions.is_some_and(|usual| listed.mentions >= 2 * usual);
            is_repeated || is_deleted && has_other_id
        };
        let is_unreadable = |read: &&Sighting| {
            let has_failed = must_exist && read.state.is_none();
            !read.is_present() && (is_listed || has_failed)
        };
        let is_missing = |sighting: &&Sighting| must_exist && !sighting.is_present();
        let is_outdated = |sighting: &&Sighting| sighting.mismatches.iter().any(|it| it.is_outdated);

        let rules = [
            (Anomaly::Duplicated, listed.filter(is_copy)),
            (Anomaly::Returned, views().find(|sighting| is_deleted && sighting.is_present())),
            (Anomaly::Unreadable, read.filter(is_unreadable)),
            (Anomaly::Lost, read.or(listed).filter(is_missing)),
            (Anomaly::Undone, views().find(is_outdated)),
            (Anomaly::Altered, views().find(|sighting| !sighting.mismatches.is_empty())),
            (Anomaly::Unlisted, listed.filter(is_missing)),
        ];
        let (anomaly, sighting) = rules.into_iter().find_map(|(anomaly, it)| Some((anomaly, it?)))?;

        let mut suspect = Suspect::new(self, anomaly, &sighting.call);
        if anomaly == Anomaly::Altered {
            let mut all =
                Vec::from_iter(views().flat_map(|view| view.mismatches.iter().map(move |it| (it, view))));
            all.sort_by_key(|(mismatch, _)| mismatch.is_doubtful);

            suspect.shown_by = all[0].1.call.clone();
            suspect.is_doubtful = all[0].0.is_doubtful;
            suspect.mismatches = all.into_iter().map(|(mismatch, _)| mismatch.clone()).collect();
        }
        Some(suspect)
    }
}
