//! The runs that precede a campaign: `prepare`, expensive first starts, and the pilot. Their results are kept in the cache.

pub(crate) mod saved;
mod simulation;
mod prepare;
mod first_start;
mod survey;
mod pilot;

use std::sync::{Arc, OnceLock};

use crate::model::Simulation;
use crate::model::cluster::Cluster;
use crate::model::pace::Pace;
use crate::model::prepared::{Disks, Prepared, SavedStarts};
use saved::Steps;

/// A cluster with its pace, which is measured when a seed first needs it. A timeline file does not.
pub(crate) struct Subject {
    pub(crate) cluster: Arc<Prepared>,
    steps: Steps,
    pace: OnceLock<Result<Pace, String>>,
}

impl Subject {
    /// Runs the `prepare` commands, and saves first starts.
    pub(crate) fn new(cluster: Cluster) -> Result<Arc<Self>, String> {
        let (steps, cluster) = (Steps::new(&cluster), Arc::new(cluster));
        let with = |disks, saved_starts| Arc::new(Prepared { cluster: cluster.clone(), disks, saved_starts });
        let disks = prepare::all(&with(Disks::default(), SavedStarts::default()), &steps)?;
        let saved_starts = first_start::save(&with(disks.clone(), SavedStarts::default()), &steps)?;
        Ok(Arc::new(Self { cluster: with(disks, saved_starts), steps, pace: OnceLock::new() }))
    }

    pub(crate) fn pace(&self) -> Result<Pace, String> {
        let measure =
            || self.steps.result(&self.cluster, "pilot run", |runs| Pace::measure(&self.cluster, runs));
        self.pace.get_or_init(measure).clone()
    }

    pub(crate) fn simulation(self: &Arc<Self>) -> Simulation {
        let subject = self.clone();
        simulation::whole(&self.cluster, move || {
            subject.pace().unwrap_or(Pace::unmeasured(&subject.cluster.test))
        })
    }
}
