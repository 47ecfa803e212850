//! Storms: runs that send many times as many messages as the others. They can pass, and look like a slow simulator.
//!
//! Invariant: the result does not depend on the order of the runs, or on how they were divided into shards.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use sim_ordered::CompactSort;
use sim_runtime::verdict::RunReport;
use sim_runtime::words::escaped;

/// A storm has so many times the messages of the median run. The configurations of a swarm differ by less.
const TIMES_THE_MESSAGES: u64 = 30;
/// It also has so many times its messages per second and per operation, unlike a run with a long outage or with busy clients.
const TIMES_THE_RATE: u64 = 5;
const MOST_NAMED: usize = 5;
/// The counter in which `sim-io` has the completed operations.
const OPERATIONS_OK: &str = "operations ok";

/// The messages of many runs.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Traffic {
    /// Runs by their number of messages, of which only the first digit is kept.
    messages: BTreeMap<u64, u64>,
    per_second: BTreeMap<u64, u64>,
    per_operation: BTreeMap<u64, u64>,
    busiest: Vec<BusyRun>,
}

#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct BusyRun {
    seed: u64,
    messages: u64,
    per_second: u64,
    per_operation: u64,
    frequent: String,
}

impl Traffic {
    /// Whether no run has sent anything.
    pub fn is_empty(&self) -> bool {
        self.messages.is_empty()
    }

    /// Adds one run.
    pub fn add(&mut self, report: &RunReport) {
        let (messages @ 1.., frequent) = report.findings.traffic.clone() else { return };
        let per_second = (messages * 1_000).div_ceil(report.virtual_ns / 1_000_000 + 1);
        let per_operation = messages.div_ceil(report.coverage.get(OPERATIONS_OK).max(1));
        let once = |count: u64| [(count - count % 10_u64.pow(count.ilog10()), 1)].into();
        let busy = BusyRun { seed: report.seed, messages, per_second, per_operation, frequent };
        self.merge(Self {
            messages: once(messages),
            per_second: once(per_second),
            per_operation: once(per_operation),
            busiest: Vec::from_iter((!busy.frequent.is_empty()).then_some(busy)),
        });
    }

    /// Adds other runs.
    pub fn merge(&mut self, other: Self) {
        for (ours, theirs) in [
            (&mut self.messages, other.messages),
            (&mut self.per_second, other.per_second),
            (&mut self.per_operation, other.per_operation),
        ] {
            theirs.into_iter().for_each(|(count, runs)| *ours.entry(count).or_default() += runs);
        }
        self.busiest.extend(other.busiest);
        self.busiest.compact_sort_by_key(|run| (Reverse(run.messages), run.seed));
        self.busiest.truncate(MOST_NAMED);
    }

    /// A warning for each of the largest storms.
    pub fn storms(&self) -> Vec<String> {
        let usual = median(&self.messages);
        let is_storm = |run: &&BusyRun| {
            run.messages / TIMES_THE_MESSAGES >= usual
                && run.per_second / TIMES_THE_RATE >= median(&self.per_second)
                && run.per_operation / TIMES_THE_RATE >= median(&self.per_operation)
        };
        let warning = |BusyRun { seed, messages, frequent, .. }: &BusyRun| {
            let frequent = escaped(frequent);
            format!(
                "warning: a storm in seed {seed}: {messages} messages in place of about {usual}; {frequent}"
            )
        };
        self.busiest.iter().filter(is_storm).map(warning).collect()
    }
}

fn median(runs: &BTreeMap<u64, u64>) -> u64 {
    let mut left = runs.values().sum::<u64>().div_ceil(2);
    let middle = runs.iter().find(|(_, count)| {
        left = left.saturating_sub(**count);
        left == 0
    });
    middle.map_or(0, |(value, _)| *value)
}
