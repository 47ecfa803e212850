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
mod completion;

use std::sync::{Arc, OnceLock};

use pilot::Pilot;
use saved::Steps;
use sim_runner::isolation::awaiting_other_runs;
use sim_runtime::status::unwatched;

use crate::faults::Pilots;
use crate::model::Simulation;
use crate::model::cluster::Cluster;
use crate::model::pace::Pace;
use crate::model::prepared::{Paced, Prepared};

/// A cluster with its pace, which is measured when a seed first needs it. A timeline file does not.
pub(crate) struct Subject {
    pub(crate) cluster: Arc<Prepared>,
    steps: Steps,
    pace: OnceLock<Result<Pace, String>>,
    first: OnceLock<Paced>,
    completed: OnceLock<Paced>,
}

impl Subject {
    /// Makes the runs that timelines depend on.
    pub(crate) fn new(cluster: Cluster) -> Result<Arc<Self>, String> {
        let (steps, mut cluster) = (Steps::new(&cluster), Prepared::new(cluster));
        cluster.disks = prepare::all(&Arc::new(cluster.clone()), &steps)?;
        let pace = settling::run(&mut cluster, &steps)?.map(OnceLock::from).unwrap_or_default();
        Ok(Arc::new(Self {
            cluster: cluster.into(),
            steps,
            pace,
            first: OnceLock::new(),
            completed: OnceLock::new(),
        }))
    }

    pub(crate) fn pace(&self) -> Result<Pace, String> {
        let measure = || {
            self.steps.result(&self.cluster, "calibration run", |runs| {
                Ok(Pilot::run(&self.cluster, runs).map_err(|failed| failed.evidence)?.pace)
            })
        };
        self.pace.get_or_init(|| measure().map_err(settling::does_not_serve)).clone()
    }

    pub(crate) fn simulation(self: &Arc<Self>) -> Simulation {
        simulation::whole(&self.cluster, self.clone())
    }
}

impl Pilots for Subject {
    fn first(&self) -> &Paced {
        self.first.get_or_init(|| Paced {
            cluster: self.cluster.clone(),
            pace: self.pace().unwrap_or(Pace::unmeasured(&self.cluster.test)),
        })
    }

    fn completed(&self) -> &Paced {
        let Some(explored) = &self.cluster.postponed else { return self.first() };
        let complete = || completion::run(self.first().clone(), explored, &self.steps);

        // The caller can be the thread of a run.
        let when_complete = || unwatched(|| awaiting_other_runs(|| self.completed.get_or_init(complete)));
        self.completed.get().unwrap_or_else(when_complete)
    }
}
