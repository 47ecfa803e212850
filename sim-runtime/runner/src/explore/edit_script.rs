//! Edit scripts: changes of a timeline, each from a moment on that is named by what happens in it.
//!
//! ```text
//!   root timeline ──run──► when anchor 1 comes ──edit──► timeline ──run──► when anchor 2 comes ──edit──► ..
//! ```
//!
//! A run is what its parent was up to the anchor, so anchors are found one after the other, each in the run of the
//! timeline so far. Code that changes elsewhere moves the times, and the edits move with them; one whose moment does
//! not come any more says so. The timeline that comes out is plain data without any anchor: that is what is replayed.
//!
//! Not here: which edits are worth trying (`search.rs`).

use std::fmt;
use std::rc::Rc;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use sim_ordered::OrderedSet;
use sim_runtime::condition::{Override, Set};

use super::coverage::{CoverageObserver, TracePoint};
use crate::isolation::isolated;
use crate::scenario::{Scenario, Timeline, run_in};

/// One thing that is otherwise from a moment on.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", deny_unknown_fields)]
pub enum Change {
    /// Sets a condition, see [`Override`].
    #[serde(alias = "field")]
    Condition {
        /// Its name; [`sim_runtime::condition::ALL_CONDITIONS`] for all, and the streams of programs too.
        #[serde(alias = "field")]
        condition: String,
        /// At which key; at all when absent.
        key: Option<u64>,
        /// For how long; to the end when absent.
        for_ns: Option<u64>,
        /// To what.
        set: Set,
    },
    /// The plan is another one: what the scenario makes of it, see [`Scenario::edit_timeline`].
    Plan(Value),
}

/// Changes from a moment on.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Edit {
    /// After which moment.
    pub after: TracePoint,
    /// What is changed then.
    pub changes: Vec<Change>,
}

/// Edits, in the order of time.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct EditScript(pub Vec<Edit>);

/// Why an edit script cannot be followed.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Lost {
    /// The run has no such moment.
    #[error("edit {number}: {anchor} does not come")]
    NoMoment {
        /// Which edit, from 1.
        number: usize,
        /// The moment.
        anchor: TracePoint,
    },
    /// The scenario cannot change its plan so.
    #[error("edit {number}: the plan cannot be changed by {change}")]
    NoPlan {
        /// Which edit, from 1.
        number: usize,
        /// The change.
        change: Value,
    },
}

impl fmt::Display for EditScript {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let named = |change: &Change| match change {
            Change::Condition { condition, set, .. } => format!("{condition} {set:?}"),
            Change::Plan(value) => value.to_string(),
        };
        for (at, Edit { after, changes }) in self.0.iter().enumerate() {
            let changes: Vec<_> = changes.iter().map(named).collect();
            write!(f, "{}after {after}: {}", if at == 0 { "" } else { "; " }, changes.join(", "))?;
        }
        Ok(())
    }
}

/// `timeline` with these changes after the moment `anchor`, which came at `at_ns`; `None` when the scenario does not
/// understand one.
pub(super) fn changed<S: Scenario>(
    scenario: &S,
    timeline: &Timeline<S::Config, S::Plan>,
    anchor: &TracePoint,
    at_ns: u64,
    changes: &[Change],
) -> Result<Timeline<S::Config, S::Plan>, Value> {
    let mut changed = timeline.clone();
    for change in changes {
        match change {
            Change::Condition { condition, key, for_ns, set } => {
                // What happens at the very instant of the moment stays.
                let from_ns = at_ns.saturating_add(1);
                let to_ns = for_ns.map_or(u64::MAX, |ns| from_ns.saturating_add(ns.max(1)));
                changed.overrides.push(Override {
                    condition: condition.clone(),
                    key: *key,
                    from_ns,
                    to_ns,
                    set: *set,
                });
            }
            Change::Plan(value) => {
                let edited = scenario.edit_timeline(&changed, anchor.node, at_ns, value);
                changed = edited.ok_or_else(|| value.clone())?;
            }
        }
    }
    Ok(changed)
}

impl EditScript {
    /// Applies the edits to `root`, which is run once for each.
    ///
    /// # Errors
    /// When the moment of an edit does not come, or the plan cannot be changed so.
    pub fn follow<S: Scenario>(
        &self,
        scenario: &S,
        root: &Timeline<S::Config, S::Plan>,
    ) -> Result<Timeline<S::Config, S::Plan>, Lost> {
        let mut timeline = root.clone();
        for (at, Edit { after, changes }) in self.0.iter().enumerate() {
            let number = at + 1;
            let wanted = OrderedSet::from([after.clone()]);
            let coverage = isolated(|context| {
                let observer = Rc::new(CoverageObserver::new(scenario.signature(), u64::MAX, wanted));
                run_in(scenario, &timeline, &context.with_observer(observer.clone()));
                observer.take()
            });
            let Some(at_ns) = coverage.anchors.get(after) else {
                return Err(Lost::NoMoment { number, anchor: after.clone() });
            };
            timeline = changed(scenario, &timeline, after, *at_ns, changes)
                .map_err(|change| Lost::NoPlan { number, change })?;
        }
        Ok(timeline)
    }
}
