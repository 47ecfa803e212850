//! The times that the pilot run has measured, and those of a seed that follow from them.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use sim_io::simulation::Draws;
use sim_world::moments::FileChange;

use super::SimulationConfig;
use super::cluster::Test;
use super::costs::Costs;
use super::faults::Fault;
use super::needs::Needs;
use super::parameters::Lasting;
use super::prepared::Prepared;
use super::template::have_only_singletons;

/// Faults last for so many recovery times, with about as many outages.
const RECOVERIES_PER_RUN: u32 = 6;
/// With requests or tests, faults are spread over so many times that time. Otherwise few requests would succeed.
const ROOM_FOR_REQUESTS: u32 = 2;
/// Only a long outage lasts for more recovery times.
pub(crate) const USUAL_FAULT: u32 = 4;
/// Quicker systems still have timeouts of this order.
pub(crate) const SHORTEST_RECOVERY: Duration = Duration::from_millis(400);
/// Without a client, a seed takes the recovery time to be at least one of these, in seconds.
const TIME_SCALES: [u64; 4] = [1, 1, 3, 10];
/// Faults accompany a client without a workload for at most this time.
pub(crate) const LONGEST_CLIENT: Duration = Duration::from_secs(60);
/// After the faults, a client that is known to take longer than that has this time.
const OUTLASTING_CLIENT: Duration = Duration::from_secs(600);

/// Libraries give up after seconds or minutes, some of them twice in a row.
const LONGEST_OUTAGE: Duration = Duration::from_secs(3_600);

#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub(crate) struct Pace {
    /// When the last service opened a port or exited, if that was after all were healthy.
    pub(crate) settled: Duration,
    pub(crate) ready: Duration,
    pub(crate) recovery: Duration,
    /// How long faults go on.
    pub(crate) duration: Duration,
    pub(crate) costs: Costs,
    /// No write was acknowledged after the kill of all hosts, so `recovery` is an estimate.
    pub(crate) has_stalled: bool,
    /// The services were healthy again after that kill, and a workload was served.
    pub(crate) has_recovered: bool,
    /// No host was killed, and `recovery` is the time of a start from saved disks.
    pub(crate) is_from_second_start: bool,
    pub(crate) lasting: Lasting,
    /// Of all hosts, during an upgrade without faults.
    pub(crate) syncs_of_upgrade: u64,
    /// The changes of files that hosts make again and again.
    pub(crate) changes: Vec<FileChange>,
}

/// How long faults go on for a workload.
pub(crate) fn duration(test: &Test, recovery: Duration) -> Duration {
    test.duration.unwrap_or(recovery * RECOVERIES_PER_RUN)
}

/// The time between readiness and the first fault, in which a workload stores something to lose.
pub(crate) fn calm(test: &Test, recovery: Duration) -> Duration {
    if test.load.workload().is_some() {
        (recovery / 2).min(duration(test, recovery) / 8)
    } else {
        Duration::ZERO
    }
}

/// The time of a client without a workload, after faults that ended at `healed`. They can have delayed it by all that time.
pub(crate) fn client_allowance(test: &Test, healed: Duration) -> Duration {
    if test.load.workload().is_some() || !test.load.has_client() {
        Duration::ZERO
    } else if test.duration.is_none() && healed >= LONGEST_CLIENT {
        healed.max(OUTLASTING_CLIENT)
    } else {
        healed.max(LONGEST_CLIENT)
    }
}

/// The time that a long outage adds to later limits, if the faults have lasted longer than usual by `excess`. Retries may have backed
/// off for as long.
pub(crate) fn outage_allowance(test: &Test, recovery: Duration, excess: Duration) -> Duration {
    if test.faults.has(&Fault::LongOutage) && excess > recovery {
        Duration::from_secs(excess.as_secs())
    } else {
        Duration::ZERO
    }
}

/// The words for a limit after the faults that includes an [`outage_allowance`].
pub(crate) fn source_of_limit(allowance: Duration) -> &'static str {
    if allowance.is_zero() { "`recovery_timeout`" } else { "`recovery_timeout` plus the long outage" }
}

pub(crate) fn settle(test: &Test, recovery: Duration) -> Duration {
    test.settle.unwrap_or((recovery * 5).max(Duration::from_secs(10)))
}

impl Pace {
    /// For a cluster that does not start, so that `replay` can show why.
    pub(crate) fn unmeasured(test: &Test) -> Self {
        Self { recovery: SHORTEST_RECOVERY, duration: duration(test, SHORTEST_RECOVERY), ..Self::default() }
    }

    /// Returns the times of one seed. Only those of a cluster without a client differ from the measured ones.
    pub(crate) fn of_seed(mut self, cluster: &Prepared, draws: &Draws) -> Self {
        let test = &cluster.test;
        if !test.load.has_client() && test.load.templates().is_empty() {
            // A health check or a restart that comes too early delays the start of another seed by seconds.
            self.ready = self.ready * 3 / 2;
        }
        // No write shows how long a failover takes, so seeds try several scales. Time in which services only wait is cheap.
        if has_time_scales(test) {
            self = self.scaled(cluster, draws.pick("time scale", &TIME_SCALES));
        }

        // A timeline stores whole milliseconds.
        self.recovery = Duration::from_millis(millis(self.recovery));
        self
    }

    /// Takes the recovery time to be at least so many `seconds`.
    fn scaled(mut self, cluster: &Prepared, seconds: u64) -> Self {
        let needs_room = Needs::of(cluster).needs_room();
        // With requests, focused seeds have the longer outages.
        let least = Duration::from_secs(if needs_room { 1 } else { seconds });
        self.recovery = self.recovery.max(least).max(self.duration / RECOVERIES_PER_RUN);

        self.duration = self.recovery * RECOVERIES_PER_RUN;
        if needs_room {
            self.duration *= ROOM_FOR_REQUESTS;
        }
        self
    }

    /// Writes the times of a seed into its configuration.
    pub(crate) fn configure(&self, test: &Test, draws: &Draws, config: &mut SimulationConfig) {
        config.work_from_ms = self.settled.as_millis() as u64;
        config.timeout_ms = millis(self.recovery);
        config.parameters.lasting = self.lasting.clone();
        config.parameters.has_deadlines = true;
        config.parameters.duration_ms = Some(millis(self.duration));

        // Faults keep their number where they are spread over more time, and a short run still has several.
        let spread = if has_time_scales(test) { self.duration / RECOVERIES_PER_RUN } else { self.recovery };
        let unit_ms = millis(spread.min(self.duration / 3));
        let gap_ms = draws.percent_of(unit_ms, "gap between faults", &[25, 50, 100, 100]).max(4);

        let faults = &mut config.faults;
        let first = self.ready + calm(test, self.recovery);
        faults.first_ms = millis(first) + draws.stream("first fault").below(gap_ms);
        faults.heal_at_ms = millis(self.ready + self.duration);
        faults.every_min_ms = gap_ms / 4;
        faults.every_max_ms = gap_ms * 7 / 4;

        let recovery_us = config.timeout_ms * 1_000;
        faults.lasts_min_us = recovery_us / 200;
        faults.lasts_max_us = recovery_us * draws.pick("longest fault", &[1, 2, USUAL_FAULT.into()]);
    }

    /// Zero if seeds have no long outages.
    pub(crate) fn longest_outage(&self, test: &Test) -> Duration {
        let longest = test.faults.longest_outage.unwrap_or(self.costs.affordable().min(LONGEST_OUTAGE));
        if test.faults.has(&Fault::LongOutage) { longest } else { Duration::ZERO }
    }

    /// The same for a mixed seed, which cannot end it early. A service may crash and restart once a minute.
    pub(crate) fn longest_mixed_outage(&self, test: &Test) -> Duration {
        let dearest = self.costs.restarts.values().copied().max().unwrap_or(0).max(1);
        let affordable = Duration::from_secs(60 * self.costs.budget_of_rounds() / dearest);
        self.longest_outage(test).min(test.faults.longest_outage.unwrap_or(affordable))
    }

    /// What the pilot run has shown, if the user should know that before the first seed.
    pub(crate) fn warning(&self) -> Option<String> {
        self.has_stalled.then(|| {
            "warning: in the calibration run, no write was acknowledged after a kill of all hosts".to_owned()
        })
    }

    /// One line for the user.
    pub(crate) fn describe(&self, cluster: &Prepared) -> String {
        let test = &cluster.test;
        let [ready, recovery] = [self.ready, self.recovery].map(|time| time.as_secs_f64());
        let [shortest, .., longest] = TIME_SCALES.map(|seconds| {
            let pace = if has_time_scales(test) { &self.clone().scaled(cluster, seconds) } else { self };
            format!("{:.2}", pace.duration.as_secs_f64())
        });
        let duration = if shortest == longest { longest } else { format!("{shortest} to {longest}") };
        let outage = match self.longest_outage(test) {
            longest if longest > self.recovery => {
                format!(", and outages of up to {:.0} s", longest.as_secs_f64())
            }
            _ => String::new(),
        };
        let recovery = if self.has_stalled {
            "no write is acknowledged after a kill of all hosts".to_owned()
        } else if self.is_from_second_start {
            format!("starts again within about {recovery:.2} s")
        } else if !self.has_recovered {
            "no recovery from a kill was seen".to_owned()
        } else {
            format!("recovers within {recovery:.2} s")
        };
        format!("ready after {ready:.2} s, {recovery}; each run has {duration} s of faults{outage}")
    }
}

fn millis(time: Duration) -> u64 {
    (time.as_millis() as u64).max(1)
}

fn has_time_scales(test: &Test) -> bool {
    !test.load.has_client() && test.duration.is_none() && !have_only_singletons(test.load.templates())
}
