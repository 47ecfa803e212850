//! The parts of a result that are about costs: the figures of its calm runs, and their comparison with a baseline.
//!
//! Not here: the runs and the comparison (`command/campaign/baseline`).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sim_io::simulation::Measure;

use crate::numbers::counted;
use crate::out::{Line, escaped};
use crate::shard::Shard;

/// The calm runs of a campaign.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Costs {
    /// The names of the settings that differ between the seeds.
    pub(crate) settings: Vec<String>,
    /// By their seeds.
    pub(crate) runs: BTreeMap<u64, RunCosts>,
}

/// One calm run.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RunCosts {
    /// The values of [`Costs::settings`], between spaces.
    pub(crate) settings: String,
    /// In thousandths of their units.
    pub(crate) figures: BTreeMap<Measure, u64>,
    /// In thousandths of the time.
    pub(crate) waits: BTreeMap<String, u64>,
    /// The parts of the figures that each task makes.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) sources: BTreeMap<Measure, BTreeMap<String, u64>>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) failure: Option<CalmFailure>,
}

/// The failure of a calm run, which fails its campaign as that of a seed does.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct CalmFailure {
    /// Its verdict, its property and the first line of its evidence.
    pub(crate) summary: String,
    pub(crate) reproduce: String,
}

impl Costs {
    /// The report of the first calm run that has failed.
    pub(super) fn failure_lines(&self) -> Option<Vec<Line>> {
        let (seed, failure) = self.runs.iter().find_map(|(seed, run)| Some((seed, run.failure.as_ref()?)))?;
        Some(vec![
            Line::Prose(escaped(&format!("the calm run of seed {seed} has failed: {}", failure.summary))),
            Line::Command(escaped(&format!("  reproduce: {}", failure.reproduce))),
        ])
    }
}

impl RunCosts {
    /// Whether another run can be compared with it.
    pub(crate) fn is_measured(&self) -> bool {
        self.failure.is_none() && self.figures.contains_key(&Measure::Rate)
    }
}

/// The calm runs of two shards.
pub(super) fn merged(ours: Option<Costs>, theirs: Option<Costs>) -> Option<Costs> {
    match (ours, theirs) {
        (Some(mut ours), Some(mut theirs)) if ours.settings == theirs.settings => {
            theirs.runs.append(&mut ours.runs);
            Some(theirs)
        }
        // Only one of them has repeated the seeds of a baseline.
        (ours, theirs) => [theirs, ours].into_iter().flatten().max_by_key(|costs| costs.runs.len()),
    }
}

/// How a comparison with a baseline has ended.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum CostVerdict {
    /// No loss is clear.
    Pass,
    Loss,
    /// A calm run has failed, so nothing is compared.
    Failure,
    Undecided,
    /// Shard 1 compares, since a loss is confirmed by further runs, which `merge` cannot make.
    LeftToFirstShard,
}

/// The result of `--baseline`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Compared {
    pub(crate) verdict: CostVerdict,
    /// The number of calm runs that were compared.
    pub(crate) runs: u64,
    /// The figures that are clearly worse.
    pub(crate) losses: Vec<Measure>,
    /// For people, a line each.
    pub(crate) report: Vec<String>,
    /// Commands, each after its purpose.
    pub(crate) commands: Vec<(String, String)>,
}

impl Compared {
    pub(crate) fn new(verdict: CostVerdict, runs: usize, report: Vec<String>) -> Self {
        Self { verdict, runs: runs as u64, losses: Vec::new(), report, commands: Vec::new() }
    }

    /// The result of two shards, or of a resumed campaign (`ours`) and its earlier part.
    pub(super) fn merged(ours: Option<Self>, theirs: Option<Self>) -> Option<Self> {
        let has_compared = |it: &Self| it.verdict != CostVerdict::LeftToFirstShard;
        [theirs, ours].into_iter().flatten().max_by_key(|it| (it.is_loss(), has_compared(it)))
    }

    pub(super) fn is_loss(&self) -> bool {
        self.verdict == CostVerdict::Loss
    }

    /// Why the result of `shard` is not a pass.
    pub(super) fn gap(&self, shard: Option<Shard>) -> Option<String> {
        match self.verdict {
            CostVerdict::Undecided => Some("the costs could not be measured or compared".to_owned()),
            CostVerdict::LeftToFirstShard if shard.is_none() => {
                Some("the costs were not compared: shard 1 has run without `--baseline`".to_owned())
            }
            _ => None,
        }
    }

    pub(super) fn remark(&self, shard: Option<Shard>) -> Option<String> {
        match self.verdict {
            CostVerdict::Pass => {
                Some(format!("no clear loss against the baseline in {}", counted(self.runs, "calm run")))
            }
            CostVerdict::LeftToFirstShard if shard.is_some() => Some("shard 1 compares the costs".to_owned()),
            _ => None,
        }
    }

    pub(super) fn lines(&self) -> Vec<Line> {
        let report = self.report.iter().map(|line| Line::Prose(escaped(line)));
        let command =
            |(purpose, line): &(String, String)| Line::Command(escaped(&format!("  {purpose}: {line}")));
        report.chain(self.commands.iter().map(command)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_loss_survives_a_merge_in_either_order() {
        let of = |verdict| Some(Compared::new(verdict, 0, Vec::new()));
        for other in [CostVerdict::Undecided, CostVerdict::Pass, CostVerdict::LeftToFirstShard] {
            assert_eq!(Compared::merged(of(CostVerdict::Loss), of(other)), of(CostVerdict::Loss));
            assert_eq!(Compared::merged(of(other), of(CostVerdict::Loss)), of(CostVerdict::Loss));
        }
    }
}
