//! Features of the swarm that the deprecated flags `--without` and `--ablation` switch off.
//!
//! Not here: pursuits, timeouts, numbers of servers and bad disks, which `swarm.rs` leaves out before anything is drawn.

use std::fmt;
use std::str::FromStr;

use sim_io::nemesis::FaultKind;
use sim_io::simulation::Draws;
use sim_runtime::schedule::Schedule;

use super::{Config, Parameters, clients, plans};

macro_rules! features {
    ($($(#[$doc:meta])* $feature:ident $name:literal;)*) => {
        /// A feature of the swarm that can be switched off.
        #[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
        #[repr(u8)]
        pub enum Feature { $($(#[$doc])* $feature,)* }

        impl Feature {
            /// All of them.
            pub const ALL: &'static [Self] = &[$(Self::$feature),*];

            /// The name on the command line.
            pub fn name(self) -> &'static str {
                match self { $(Self::$feature => $name),* }
            }
        }
    };
}

features! {
    /// Runs whose faults pursue leaders or elections.
    Pursuit "pursuit";
    /// Faults aimed at windows, points and roles, also in pursuits.
    Aims "aims";
    /// Latency and syncs in proportion to the election timeout.
    Proportion "proportion";
    /// Election timeouts from 30 ms.
    ShortTimeouts "short-timeouts";
    /// Other numbers of servers than five.
    ThreeServers "three-servers";
    /// One or two entries per request.
    SmallAppends "small-appends";
    /// Log segments of less than 8 KiB.
    SmallSegments "small-segments";
    /// Disks that stall and slow down.
    Stalls "stalls";
    /// Power losses.
    PowerLoss "power-loss";
    /// State machines that lag behind.
    DelayedApply "delayed-apply";
    /// Load from idle to saturated.
    Load "load";
    /// Schedules other than the usual, wakes that are held back.
    Schedules "schedules";
    /// Disks that fail, fill up or rot.
    BadDisks "bad-disks";
}

impl fmt::Display for Feature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl FromStr for Feature {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        Self::ALL.iter().copied().find(|feature| feature.name() == text).ok_or_else(|| {
            let names: Vec<_> = Self::ALL.iter().map(|feature| feature.name()).collect();
            format!("expected one of {}", names.join(", "))
        })
    }
}

/// Features that are switched off.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default)]
pub struct Without(u32);

impl Without {
    /// Whether `feature` is off.
    pub fn has(self, feature: Feature) -> bool {
        self.0 & 1 << feature as u8 != 0
    }

    /// The features that are off.
    #[doc(hidden)]
    pub fn features(self) -> impl Iterator<Item = Feature> {
        Feature::ALL.iter().copied().filter(move |feature| self.has(*feature))
    }

    /// Removes the features from a drawn configuration.
    pub(super) fn apply(self, draws: &Draws, config: &mut Config) {
        for feature in self.features() {
            remove(feature, draws, config);
            clients::allow_recovery(config);
        }
    }
}

impl<'a> FromIterator<&'a Feature> for Without {
    fn from_iter<I: IntoIterator<Item = &'a Feature>>(features: I) -> Self {
        Self(features.into_iter().fold(0, |off, feature| off | 1 << *feature as u8))
    }
}

fn remove(feature: Feature, draws: &Draws, config: &mut Config) {
    let Config { parameters, faults, network, disk, bad_disks, .. } = config;
    let (disks, usual) = (bad_disks.values_mut().chain([disk]), Parameters::default());
    match feature {
        // The simulation was given no aims, because it would pursue some of them.
        Feature::Pursuit => {
            faults.aims = plans::usual_faults().aims;
            faults.aims.retain(|aim| draws.chance(&format!("aim {aim:?}"), 500_000));
        }
        Feature::Aims => (faults.aimed_per_million, faults.roles) = (0, Vec::new()),
        // Delays only get shorter, so that the timeouts still fit them.
        Feature::Proportion => {
            let limit = |name: &str, min_us: &mut u64, max_us: &mut u64| {
                let limit_us = draws.doubling(name, 100, 4_000);
                (*min_us, *max_us) = (limit_us.min(*min_us), (3 * limit_us).min(*max_us));
            };
            limit("absolute latency", &mut network.latency_min_us, &mut network.latency_max_us);
            disks.for_each(|disk| limit("absolute fsync", &mut disk.fsync_min_us, &mut disk.fsync_max_us));
            network.reorder_extra_max_us = network.reorder_extra_max_us.min(5_000);
        }
        Feature::SmallAppends => parameters.raft.max_entries_per_append = usual.raft.max_entries_per_append,
        Feature::SmallSegments => parameters.raft.segment_bytes = usual.raft.segment_bytes,
        Feature::Stalls => {
            disks.for_each(|disk| (disk.stall_per_million, disk.slow_per_million) = (0, 0));
            faults.kinds.retain(|kind, _| !matches!(kind, FaultKind::DiskStall | FaultKind::SlowDisk));
        }
        Feature::PowerLoss => faults.kinds.retain(|kind, _| *kind != FaultKind::PowerOff),
        Feature::DelayedApply => parameters.raft.apply_delay_us = 0,
        Feature::Load => parameters.think_max_us = usual.think_max_us,
        Feature::Schedules => {
            (config.schedule, config.hold_per_million, config.long_hold_per_million) =
                (Schedule::Shuffled, 0, 0);
        }
        Feature::ShortTimeouts | Feature::ThreeServers | Feature::BadDisks => {}
    }
}
