//! Tells the commands about the pairs of requests, and keeps in the cache which pair has failed in a seed.
//!
//! A seed's first failure is certain only at its end, unless that has wrong data. With the cache, `shrink` need not run the seed again.

use std::sync::Arc;

use faultrun_http::pairs::{self, proof};
use serde::Deserialize;
use serde_json::{Value, json};
use sim_images::{Cache, Digest, Saved};
use sim_io::simulation::CoreTimeline;
use sim_io::simulation::attempts::{Attempts, Demand, Lead};

use crate::model::Parameters;
use crate::model::cluster::Cluster;
use crate::model::prepared::Prepared;

pub(super) struct PairAttempts(pub(super) Arc<Prepared>);

impl PairAttempts {
    fn key(&self, timeline: &CoreTimeline) -> Digest {
        let cluster: &Cluster = &self.0;
        Digest::of(format!("lead {cluster:?} {timeline:?}").as_bytes())
    }
}

impl Attempts for PairAttempts {
    fn check(&self) -> &'static str {
        pairs::PROPERTY
    }

    fn are_made(&self, parameters: &Value) -> bool {
        Parameters::deserialize(parameters).is_ok_and(|parameters| parameters.pairs.is_some())
    }

    fn demand(&self, parameters: &Value) -> Option<Demand> {
        proof::demand(&Parameters::deserialize(parameters).ok()?.pairs?)
    }

    fn with_number(&self, parameters: &Value, attempts: u64) -> Option<Value> {
        let mut parameters = Parameters::deserialize(parameters).ok()?;
        parameters.pairs = Some(proof::with_attempts(&parameters.pairs?, attempts.try_into().ok()?));
        Some(parameters.into())
    }

    fn remember(&self, timeline: &CoreTimeline, lead: &Lead) {
        let label = format!("failed pair in seed {} of {}", timeline.seed, self.0.folder.display());
        // A cache that cannot be written only costs time.
        if let Ok(cache) = Cache::of_user() {
            _ = cache.save(self.key(timeline), &Saved { label, trees: Vec::new(), data: json!(lead) });
        }
    }

    fn recall(&self, timeline: &CoreTimeline) -> Option<Lead> {
        let saved = Cache::of_user().ok()?.saved(self.key(timeline)).ok()??;
        Lead::deserialize(&saved.data).ok()
    }
}
