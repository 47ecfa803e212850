//! The runs that precede a campaign: `prepare`, the first start, and the pilot. Their results are kept in the cache.

pub(crate) mod saved;
mod leads;
mod simulation;
mod prepare;
mod survey;
mod installation;
mod restart;
mod pilot;
mod settling;

use std::sync::{Arc, OnceLock};

use crate::model::Simulation;
use crate::model::cluster::Cluster;
use crate::model::pace::Pace;
use crate::model::prepared::Prepared;
use pilot::Pilot;
use saved::Steps;

/// A cluster with its pace, which is measured when a seed first needs it. A timeline file does not.
pub(crate) struct Subject {
    pub(crate) cluster: Arc<Prepared>,
    steps: Steps,
    pace: OnceLock<Result<Pace, String>>,
}

impl Subject {
    /// Makes the runs that timelines depend on.
    pub(crate) fn new(cluster: Cluster) -> Result<Arc<Self>, String> {
        let (steps, mut cluster) = (Steps::new(&cluster), Prepared::new(cluster));
        cluster.disks = prepare::all(&Arc::new(cluster.clone()), &steps)?;
        let pace = settling::run(&mut cluster, &steps)?.map(OnceLock::from).unwrap_or_default();
        Ok(Arc::new(Self { cluster: cluster.into(), steps, pace }))
    }

    pub(crate) fn pace(&self) -> Result<Pace, String> {
        let measure = || {
            self.steps.result(&self.cluster, "pilot run", |runs| Ok(Pilot::run(&self.cluster, runs)?.pace))
        };
        self.pace.get_or_init(|| measure().map_err(settling::does_not_serve)).clone()
    }

    pub(crate) fn simulation(self: &Arc<Self>) -> Simulation {
        let subject = self.clone();
        simulation::whole(&self.cluster, move || {
            subject.pace().unwrap_or(Pace::unmeasured(&subject.cluster.test))
        })
    }
}
