//! The faults that rare moments and sweeps may add to a simulation, given the faults that it enables.
//!
//! A program that is tested with kills alone need not survive a power loss. So a fault is added only if something in its row of
//! [`TABLE`] is enabled.
//!
//! The two searches differ. Rare moments add a part of an enabled fault; sweeps add whatever a program that survives the enabled
//! fault must survive. So a partition permits a lost or late message in a sweep only, and slow links permit a late one at rare moments
//! only. To make them agree would change what seeds mean, and which runs a sweep makes.

use crate::plan::{FaultKind, Incident, MomentFault, PlanConfig};

/// A search that adds faults at the calls of a program.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Search {
    RareMoments,
    Sweep,
}

/// A fault that it may add.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Added {
    ToNode(FaultKind),
    AtMoment(MomentFault),
}

/// Something that a simulation enables.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Enabled {
    Kind(FaultKind),
    Incident(Incident),
    /// Its links lose messages throughout.
    LossyNetwork,
    /// One of its disks returns errors throughout.
    FailingDisk,
}

/// The fault; what permits it in both searches; at rare moments only; in sweeps only.
type Row = (Added, &'static [Enabled], &'static [Enabled], &'static [Enabled]);

#[rustfmt::skip]
const TABLE: [Row; 9] = {
    use {Added::*, Enabled::*, FaultKind::*, MomentFault::*, crate::plan::Incident::ClientGivesUp};
    const CALLER_GONE: MomentFault = MomentFault::CALLER_GONE;
    [
        // fault                both searches             rare moments only    sweeps only
        (ToNode(Kill),          &[Kind(Kill)],            &[],                 &[Kind(PowerOff)]),
        (ToNode(PowerOff),      &[Kind(PowerOff)],        &[],                 &[]),
        (ToNode(Pause),         &[Kind(Pause)],           &[],                 &[Kind(Freeze)]),
        (ToNode(Isolate),       &[Kind(Isolate)],         &[],                 &[Kind(Partition)]),
        (AtMoment(Lost),        &[Kind(LossBurst)],       &[],                 &[Kind(Partition), Kind(Bridge), Kind(Isolate),
                                                                                 Kind(CutLink), Kind(CutOneWay), LossyNetwork]),
        (AtMoment(HeldBack),    &[],                      &[Kind(SlowLinks)],  &[Kind(Partition), Kind(Bridge), Kind(Isolate),
                                                                                 Kind(CutLink), Kind(CutOneWay),
                                                                                 Kind(Pause), Kind(Freeze)]),
        (AtMoment(SlowSync),    &[],                      &[Kind(DiskStall)],  &[]),
        (AtMoment(IoError),     &[],                      &[],                 &[Kind(IoErrors), Kind(FsyncErrors), FailingDisk]),
        // The death of a server resets connections, too.
        (AtMoment(CALLER_GONE), &[Incident(ClientGivesUp),
                                  Kind(ResetConnections)], &[],                &[Kind(Kill), Kind(PowerOff)]),
    ]
};

impl Search {
    /// Whether it may add `fault` to a simulation that has `enabled`.
    pub fn permits(self, fault: Added, enabled: &[Enabled]) -> bool {
        TABLE.iter().filter(|row| row.0 == fault).any(|(_, both, at_rare_moments, in_sweeps)| {
            let own = match self {
                Self::RareMoments => at_rare_moments,
                Self::Sweep => in_sweeps,
            };
            both.iter().chain(*own).any(|cause| enabled.contains(cause))
        })
    }
}

impl Enabled {
    /// The kinds and incidents of a configuration.
    pub fn by(config: &PlanConfig) -> Vec<Self> {
        config.enabled().map(Self::Kind).chain(config.incidents.iter().copied().map(Self::Incident)).collect()
    }
}
