//! Learns the further collections of a large document when a run first needs them.
//!
//! ```text
//!   first start ──► pilot run with the main collections ──► the opening seed; `shrink` and the check of a fix for its races
//!        └────────► pilot run with all collections ───────► all other runs
//! ```
//!
//! Invariant: a run's parameters say which of the two plans it has, so it does not matter when the second pilot run is made.

use std::sync::Arc;

use faultrun_http::plan::gaps::{Gap, Topic};
use faultrun_http::plan::learned::Plan;
use serde::{Deserialize, Serialize};
use serde_json::Value;
use sim_runtime::check::Reason;
use sim_world::fs::inodes::SharedBytes;

use super::pilot::Pilot;
use super::saved::{Outcome, Runs, Steps};
use crate::model::cluster::Cluster;
use crate::model::pace::Pace;
use crate::model::prepared::{Paced, Prepared};

#[derive(Serialize, Deserialize)]
struct Completed {
    plan: Plan,
    pace: Pace,
}

impl Outcome for Completed {
    fn save(&self, _: &mut Vec<SharedBytes>) -> Option<Value> {
        serde_json::to_value(self).ok()
    }

    fn load(data: &Value, _: &[SharedBytes], _: &Cluster) -> Option<Self> {
        Self::deserialize(data).ok()
    }
}

/// Returns `main` with all collections of `explored`. If that fails, it keeps its own, and no campaign passes.
pub(super) fn run(main: Paced, explored: &Plan, steps: &Steps) -> Paced {
    let with = |plan| Arc::new(Prepared { plan, postponed: None, ..Prepared::clone(&main.cluster) });

    // A campaign may be under way, and must keep its own handling of signals.
    let completed = steps.unwatched_result(&main.cluster, "calibration run with all collections", |runs| {
        sim_cli::internal::watch::mention("trying the further collections without faults");
        pilot(&with(explored.clone()), runs)
    });

    match completed {
        Ok(Completed { plan, pace }) => Paced { cluster: with(plan), pace },
        Err(why) => {
            let gap =
                Gap::new(Topic::Other, "further collections", why).help("`skip` their paths under `http`");
            let mut plan = main.cluster.plan.clone();
            plan.gaps.push(gap.required_if(true, Reason::Refused));
            Paced { cluster: with(plan), pace: main.pace.clone() }
        }
    }
}

fn pilot(cluster: &Arc<Prepared>, runs: &mut Runs) -> Result<Completed, String> {
    let Pilot { pace, lessons, .. } = Pilot::run(cluster, runs).map_err(|failed| failed.headline)?;
    match lessons.error_headline.or(lessons.doubt) {
        Some(why) => Err(why),
        None if !lessons.has_ended => Err("a service has failed while they were tried".to_owned()),
        None => Ok(Completed { plan: lessons.plan, pace }),
    }
}
