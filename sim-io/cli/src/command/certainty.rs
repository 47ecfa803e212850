//! The part of `shrink` that finds when the failure became certain.
//!
//! Not here: the search (`sim_runner::certainty`), and its words (`sim_io::story`).

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::{Value, json};
use sim_io::simulation::{Core, CoreTimeline};
use sim_runner::certainty::{Certainty, Onset, Point};
use sim_runner::overrun::{self, Cutoff};

use super::shrinking::USUAL_TIME;
use crate::background::unless_interrupted;
use crate::out::print_error;
use crate::seeds::duration;
use crate::status::Error;

/// Searches within the command's `time`, and until a signal sets `stop`.
///
/// # Errors
/// If no thread can be started.
pub(super) fn search(
    simulation: &Arc<Core>,
    timeline: &CoreTimeline,
    time: Option<Duration>,
    stop: &Arc<AtomicBool>,
) -> Result<Option<Certainty>, Error> {
    // A hundred runs of real processes take longer than their shrinking, so the user must have time to spare.
    let has_spare_time = time > duration(USUAL_TIME).ok();
    if simulation.has_costly_runs() && !has_spare_time {
        return Ok(None);
    }

    let simulation = simulation.clone();
    let timeline = timeline.clone();
    let stop = stop.clone();
    let found = unless_interrupted(move || {
        simulation.certainty(&timeline, &|| stop.load(Ordering::Relaxed) || overrun::is_past(Cutoff::Search))
    })?;

    if found.is_none() {
        print_error("warning: no time was left to find when the failure became certain");
    }
    Ok(found.flatten())
}

/// The value of the key `certainty` in the result.
pub(super) fn to_json(certainty: &Certainty) -> Value {
    let (onset, at_ns) = match certainty.onset {
        Onset::FromStart(_) => ("start", None),
        Onset::Within(rise) => ("moment", Some(rise.after.time_ns)),
        Onset::Gradual(_) => ("gradual", None),
        Onset::AtSymptom(_) => ("symptom", None),
        Onset::Unknown => ("unknown", None),
    };
    let point = |point: &Point| json!({ "at_ns": point.time_ns, "runs": point.runs, "failed": point.failed });
    json!({
        "onset": onset,
        "at_ns": at_ns,
        "runs": certainty.runs,
        "complete": certainty.cut.is_none(),
        "points": Vec::from_iter(certainty.points.iter().map(point)),
    })
}
