//! The JSON of an [`Entry`] and its [`Action`].

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value;

use super::when::When;
use crate::plan::faults::Kill;
use crate::plan::{Action, Custom, Entry, Fault, MomentFault, PROBING, Values, ids};

#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct StoredEntry {
    pub(super) id: u32,
    pub(super) when: When,
    pub(super) what: StoredAction,
    pub(super) lasts_us: u64,
}

#[derive(Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum StoredAction {
    Custom(Custom),
    #[serde(untagged)]
    BuiltIn(Fault),
}

/// The derived code would report a mistake in a built-in fault as "data did not match any variant".
impl<'de> Deserialize<'de> for StoredAction {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let json = Value::deserialize(deserializer)?;
        let variant = json.as_object().filter(|members| members.len() == 1);
        let action = match variant.and_then(|variant| variant.get("custom")) {
            Some(custom) => Custom::deserialize(custom).map(Self::Custom),
            None => Fault::deserialize(&json).map(Self::BuiltIn),
        };
        action.map_err(Error::custom)
    }
}

impl From<&Entry> for StoredEntry {
    fn from(entry: &Entry) -> Self {
        let custom = |name, target, values| StoredAction::Custom(Custom { name, target, values });
        let what = match entry.action.clone() {
            Action::BuiltIn(fault) => StoredAction::BuiltIn(fault),
            Action::GracefulStop(target) => StoredAction::BuiltIn(Kill { target }.into()),
            Action::AtMoment(fault, target) => custom(fault.name(), target, fault.values()),
            Action::Probing(target) => custom(PROBING, target, Values::new()),
            Action::Custom(fault) => StoredAction::Custom(fault),
        };
        Self { id: entry.id, when: When::new(entry.from_ns, entry.trigger), what, lasts_us: entry.lasts_us }
    }
}

impl From<StoredEntry> for Entry {
    fn from(StoredEntry { id, when, what, lasts_us }: StoredEntry) -> Self {
        let action = match what {
            StoredAction::BuiltIn(fault) if ids::is_of_deploy(id) => Action::BuiltIn(fault).graceful(),
            StoredAction::BuiltIn(fault) => Action::BuiltIn(fault),
            StoredAction::Custom(fault) => action_of(fault),
        };
        Self { id, from_ns: when.earliest_ns(), trigger: when.trigger(), action, lasts_us }
    }
}

/// A reserved name with invalid values stays a custom fault, so that the check of its timeline refuses it.
fn action_of(fault: Custom) -> Action {
    match MomentFault::named(fault.name).map(|reserved| reserved.with_values(&fault.values)) {
        Some(Ok(reserved)) => Action::AtMoment(reserved, fault.target),
        None if fault.name == PROBING && fault.values.is_empty() => Action::Probing(fault.target),
        _ => Action::Custom(fault),
    }
}

impl Serialize for Entry {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        StoredEntry::from(self).serialize(serializer)
    }
}

impl<'de> Deserialize<'de> for Entry {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        StoredEntry::deserialize(deserializer).map(Self::from)
    }
}
