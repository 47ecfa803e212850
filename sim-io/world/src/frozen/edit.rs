//! [`PlanEdit`], and the JSON in which the recipes of a search hold an [`Edit`].
//!
//! That JSON is the one of [`PlanEdit`]. An inserted custom fault has `{"custom": {name, target, values}}` as its `what`.
//!
//! Not here: drawing and applying edits (`draw/edit.rs`).

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::built_in::PlannedFault;
use super::custom::PlannedCustomFault;
use crate::plan::Edit;
#[cfg(doc)]
use crate::plan::Target;

/// A change of a plan after a moment on a node.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum PlanEdit {
    /// One fault more. Its times count from the moment, and [`Target::Hit`] is the moment's node where it is aimed at
    /// nothing else.
    Insert(PlannedFault),
    /// Without the nth fault, from 0, of those that begin after the moment.
    Remove {
        /// Which.
        nth: usize,
    },
    /// The nth fault, from 0, of those that begin after the moment, comes so long after it instead.
    Move {
        /// Which.
        nth: usize,
        /// How long.
        delay_us: u64,
    },
    /// All faults after the moment are drawn anew.
    Redraw {
        /// From this.
        seed: u64,
    },
}

impl From<PlanEdit> for Edit {
    fn from(edit: PlanEdit) -> Self {
        match edit {
            PlanEdit::Insert(fault) => Self::Insert(fault.into()),
            PlanEdit::Remove { nth } => Self::Remove { nth },
            PlanEdit::Move { nth, delay_us } => Self::Move { nth, delay_us },
            PlanEdit::Redraw { seed } => Self::Redraw { seed },
        }
    }
}

impl Edit {
    /// `None` if it inserts a custom fault.
    pub fn built_in(self) -> Option<PlanEdit> {
        Some(match self {
            Self::Insert(fault) => PlanEdit::Insert(fault.built_in()?),
            Self::Remove { nth } => PlanEdit::Remove { nth },
            Self::Move { nth, delay_us } => PlanEdit::Move { nth, delay_us },
            Self::Redraw { seed } => PlanEdit::Redraw { seed },
        })
    }

    #[doc(hidden)]
    pub fn into_json(self) -> Value {
        if let Self::Insert(fault) = &self
            && let Some(PlannedCustomFault { id, name, when, target, values, lasts_us }) = fault.custom()
        {
            let what = json!({ "custom": { "name": name, "target": target, "values": values } });
            return json!({ "insert": { "id": id, "when": when, "what": what, "lasts_us": lasts_us } });
        }
        json!(self.built_in())
    }

    /// `None` if it is no edit.
    pub fn of_json(edit: &Value) -> Option<Self> {
        let Some(custom) = edit.pointer("/insert/what/custom") else {
            return serde_json::from_value::<PlanEdit>(edit.clone()).ok().map(Self::from);
        };
        let mut fields = edit["insert"].as_object()?.clone();
        fields.remove("what");
        fields.append(&mut custom.as_object()?.clone());
        let fault: PlannedCustomFault = serde_json::from_str(&Value::Object(fields).to_string()).ok()?;
        Some(Self::Insert(fault.into()))
    }
}
