//! How likely a failure is to need each fault, judged by its run alone.
//!
//! ```text
//!   faults     ├──┤      ├────┤   ├─┤        ├───┤
//!   evidence                ▲        ▲
//!   needed     low       high     high       hardly
//! ```
//!
//! These are first guesses, which decide only the order of the runs: shrinking corrects them with each.

use crate::plan::{Entry, Plan};

/// The expected number of faults that a failure needs.
const NEEDED_FAULTS: f64 = 1.5;

/// No guess is more certain than this.
const LEAST: f64 = 0.01;
const MOST: f64 = 0.8;

/// The probability that a failure needs probes or idle time.
const STEERING: f64 = 0.3;

/// What a failing run shows.
#[derive(Clone, Debug)]
pub(in crate::simulation) struct Clues {
    /// The faults that began, with their times and nodes.
    pub struck: Plan,
    /// The times of the records that the check has named, or else of the failure. At least one.
    pub evidence_ns: Vec<u64>,
    /// The parameters that the failure has proposed for a smaller run.
    pub simpler_parameters: Option<serde_json::Value>,
}

/// A fault as it struck.
pub(super) struct Suspect<'a> {
    pub fault: &'a Entry,
    /// The probability that the failure needs it.
    pub needed: f64,
}

impl Clues {
    /// The offending moment: the evidence is complete then.
    pub(super) fn offence_ns(&self) -> u64 {
        self.evidence_ns.iter().copied().max().unwrap_or(0)
    }

    /// The faults that struck, in the order of time. A fault has effects for about `recovery_ns` after its end.
    pub(super) fn suspects(&self, recovery_ns: u64) -> Vec<Suspect<'_>> {
        let weight = |fault: &Entry| severity(fault) * self.closeness(fault, recovery_ns);
        let faults = || self.struck.faults.iter();
        let total: f64 = faults().filter(|fault| !fault.action.steers_workloads()).map(weight).sum();
        let needed = |fault: &Entry| match fault {
            _ if fault.from_ns > self.offence_ns() => LEAST,
            _ if fault.action.steers_workloads() => STEERING,
            _ => (NEEDED_FAULTS * weight(fault) / total).clamp(LEAST, MOST),
        };
        faults().map(|fault| Suspect { fault, needed: needed(fault) }).collect()
    }

    /// Highest for a fault that begins at a time of the evidence, and half as high for one that only lasts until then.
    fn closeness(&self, fault: &Entry, recovery_ns: u64) -> f64 {
        /// An early fault can leave damage that shows much later.
        const ANYWHERE: f64 = 0.1;
        if fault.from_ns > self.offence_ns() {
            return 0.0;
        }
        let near = |distance_ns: u64| 1.0 / (1.0 + 8.0 * distance_ns as f64 / recovery_ns.max(1) as f64);
        let to = |at_ns: &u64| {
            let during_ns = (*at_ns).clamp(fault.from_ns, fault.earliest_end_ns());
            near(at_ns.abs_diff(fault.from_ns)) + near(at_ns.abs_diff(during_ns))
        };
        // Evidence after the faults, such as a final read, points to the last of them.
        let times = self.evidence_ns.iter().map(|at_ns| (*at_ns, self.struck.heal_at_ns));
        let each =
            times.map(|(at_ns, heal_ns)| if at_ns < heal_ns { to(&at_ns) } else { to(&heal_ns) / 8.0 });
        ANYWHERE + each.fold(0.0, f64::max)
    }
}

fn severity(fault: &Entry) -> f64 {
    match fault.action.kind() {
        Some(kind) if kind.takes_down() => 3.0,
        Some(kind) if !kind.takes_away() && !kind.fails_disks() => 1.0,
        _ => 2.0,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::faults::Kill;
    use crate::plan::{Action, Target, Trigger};

    #[test]
    fn a_fault_at_the_evidence_is_suspected_most_and_one_after_it_least() {
        const MS: u64 = 1_000_000;
        let kill = |(id, at_ms): (u32, u64)| Entry {
            id,
            from_ns: at_ms * MS,
            trigger: Trigger::Time,
            action: Action::built_in(Kill { target: Target::AllServers }),
            lasts_us: 10_000,
        };
        let faults = [(1, 100), (2, 495), (3, 600)].map(kill).into();
        let struck = Plan { faults, heal_at_ns: 1_000 * MS, ..Plan::default() };
        let clues = Clues { struck, evidence_ns: vec![490 * MS, 510 * MS], simpler_parameters: None };
        let needed: Vec<f64> = clues.suspects(400 * MS).iter().map(|suspect| suspect.needed).collect();
        assert!(needed[1] > 3.0 * needed[0] && needed[0] > 3.0 * needed[2], "{needed:?}");
    }
}
