//! Counts the planned operations that were acknowledged, and marks a run that tested little or nothing.

use std::collections::BTreeMap;

use sim_cli::internal::planned;
use sim_io::{Category, Phase};
use sim_runtime::Handle;
use sim_runtime::counter::Counter;
use sim_runtime::details::Details;

use crate::load::Context;
use crate::model::workload::Workload;
use crate::services::devices;

/// Of a run that is idle.
pub(super) const PROPERTY: &str = faultrun_http::checks::scope::ACKNOWLEDGED_WRITES;
/// A run is idle if fewer than one in so many writes were acknowledged.
const IDLE_BELOW_ONE_IN: u64 = 20;

const FEW: Counter<'_> = Counter::Note("fewer than a third of a run's planned operations were acknowledged");
/// About a twelfth of the operations are due before the first fault.
const FEW_UNDER_FAULTS: Counter<'_> = Counter::Note(
    "fewer than a tenth of a run's planned operations were acknowledged before the faults ended",
);
const LATE: Counter<'_> =
    Counter::Note("an acknowledged write was late, not lost: it arrived after `settle`");

/// The planned operations that clients have sent, and the writes that were late.
#[derive(Default)]
pub(crate) struct Tally {
    /// Writes that were sent before the faults ended.
    writes: u64,
    acknowledged_writes: u64,
    acknowledged_before_healing: u64,
    /// Acknowledged operations, by the name of each that was sent.
    acknowledged: BTreeMap<&'static str, u64>,
    /// At the server that had the most.
    pub(super) late_writes: u64,
}

impl Tally {
    /// An operation was sent in `phase`.
    pub(super) fn add(&mut self, name: &'static str, is_write: bool, phase: Phase, is_ok: bool) {
        *self.acknowledged.entry(name).or_default() += u64::from(is_ok);
        if phase == Phase::Faults {
            self.acknowledged_before_healing += u64::from(is_ok);
            self.writes += u64::from(is_write);
            self.acknowledged_writes += u64::from(is_write && is_ok);
        }
    }

    /// So many writes from the time of the faults, which were added without success, have shown their effect since.
    pub(super) fn acknowledge_writes(&mut self, name: &'static str, count: u64) {
        self.acknowledged.entry(name).and_modify(|acknowledged| *acknowledged += count);
        self.acknowledged_before_healing += count;
        self.acknowledged_writes += count;
    }
}

/// Of so many operations, a correct system may refuse all but one: only one client gets a lock that all ask for.
fn rivals(context: &Context) -> u64 {
    match context.cluster.test.load.workload() {
        Some(Workload::Lock { .. }) => context.clients().count() as u64,
        _ => 1,
    }
}

/// Marks a run in which almost no write was acknowledged as idle.
pub(crate) fn judge(context: &Context) {
    let (sent, acknowledged) =
        context.state.read(|state| (state.tally.writes, state.tally.acknowledged_writes));
    if acknowledged * IDLE_BELOW_ONE_IN.max(2 * rivals(context)) < sent
        || sent == 0
            && context.cluster.test.load.workload().is_some()
            && !context.run.parameters().has_early_faults
    {
        let evidence =
            format!("only {acknowledged} of {sent} writes were acknowledged before the faults ended");
        Handle::current().fail_with(
            Category::Idle,
            PROPERTY,
            "too few",
            Details::new(evidence).notes(devices::slow_settings(&context.services)),
        );
    }
}

/// The counters of a run that is over. A counter at 0 would be reported as not covered, so those are left out.
pub(super) fn counters(context: &Context) -> Vec<(&'static str, u64)> {
    let config = context.run.config();
    let is_planned =
        |(client, number): &&(u16, u64)| *client <= config.workloads && *number <= config.operations;
    let all = u64::from(config.workloads) * config.operations
        - config.omitted.iter().filter(is_planned).count() as u64;
    context.state.read(|state| {
        let Tally { acknowledged: by_name, acknowledged_before_healing: early, .. } = &state.tally;
        let acknowledged: u64 = by_name.values().sum();
        let mut counters = vec![
            (planned::ALL, all),
            (planned::ACKNOWLEDGED, acknowledged),
            (planned::ACKNOWLEDGED_AFTER_FAULTS, acknowledged - early),
            (FEW.interned(), (acknowledged * 3 * rivals(context) < all).into()),
            (FEW_UNDER_FAULTS.interned(), (early * 10 * rivals(context) < all).into()),
            (LATE.interned(), state.tally.late_writes),
        ];
        for (name, _) in by_name.iter().filter(|(_, count)| **count == 0) {
            counters.push((
                Counter::Note(&format!("no planned `{name}` of a run was acknowledged")).interned(),
                1,
            ));
        }
        counters.retain(|(_, count)| *count > 0);
        counters
    })
}
