//! The flags that choose the runs of Raft: a profile, a planted defect, and settings that override the profile.

use std::fmt;
use std::str::FromStr;

use clap::builder::{PossibleValue, PossibleValuesParser, TypedValueParser};
use clap::{Args, value_parser};
use raft_async::mutant::Mutant;
use raft_async::{Planted, Transport};
use serde::{Deserialize, Serialize};

/// A family of configurations.
#[derive(Copy, Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Profile {
    /// Draws a new configuration for each seed, which finds more failures.
    #[default]
    Swarm,
    /// Five servers, three closed-loop clients, two keys and six seconds of faults for every seed, so that results are
    /// comparable.
    Reference,
}

impl Profile {
    const NAMES: [(&'static str, Self); 2] = [("swarm", Self::Swarm), ("reference", Self::Reference)];
}

impl fmt::Display for Profile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = Self::NAMES.iter().find(|(_, profile)| profile == self);
        f.write_str(name.expect("every profile has a name").0)
    }
}

impl FromStr for Profile {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let known = Self::NAMES.iter().find(|(name, _)| *name == text);
        known.map(|(_, profile)| *profile).ok_or_else(|| {
            let names: Vec<_> = Self::NAMES.iter().map(|(name, _)| *name).collect();
            format!("expected one of {}", names.join(", "))
        })
    }
}

/// Flags that configure runs of Raft.
#[derive(Args, Clone, Debug, Default)]
pub struct Raft {
    /// `swarm` draws a new configuration for each seed and finds the most; `reference` uses one fixed cluster, for
    /// comparable numbers.
    #[arg(long, default_value_t)]
    pub profile: Profile,
    /// Plant this defect in every server.
    #[arg(long = "mutant", value_name = "MUTANT", value_parser = PossibleValuesParser::new(mutant_values()).try_map(|name| planted(&name)), default_value = NO_MUTANT, hide_default_value = true)]
    pub planted: Planted,
    /// Number of servers (1 to 101) [default: set by the profile]
    #[arg(long = "nodes", value_parser = value_parser!(u16).range(1..=101))]
    pub servers: Option<u16>,
    /// Number of clients (1 to 50) [default: set by the profile]
    #[arg(long, value_parser = value_parser!(u16).range(1..=50))]
    pub clients: Option<u16>,
    /// Virtual time with faults, in milliseconds (1 to 3,600,000) [default: set by the profile]
    #[arg(long, value_parser = value_parser!(u64).range(1..=3_600_000))]
    pub duration_ms: Option<u64>,
    /// Transport between servers and clients: udp or tcp [default: set by the profile]
    #[arg(long)]
    pub transport: Option<Transport>,
    /// Take a snapshot after this number of applied entries, and compact the log (1 to 1,000,000) [default: never with the
    /// reference profile, drawn for each seed with swarm]
    #[arg(long = "snapshot-every", value_name = "ENTRIES", value_parser = value_parser!(u64).range(1..=1_000_000))]
    pub snapshot_every: Option<u64>,
    /// Disks report syncs as done without storing anything; no program is correct on them.
    #[arg(long)]
    pub lying_fsync: bool,
    /// A minority of disks have I/O errors, fill up or corrupt data; their servers halt and the others continue.
    #[arg(long)]
    pub disk_errors: bool,
    /// Maximum clock drift of servers in percent, fast or slow (0 to 50).
    #[arg(long = "clock-drift", value_name = "PERCENT", default_value_t = 0, value_parser = value_parser!(u8).range(0..=50))]
    pub clock_drift_percent: u8,
}

/// The value of `--mutant` for a correct Raft.
const NO_MUTANT: &str = "none";

/// The values of `--mutant`, with their sentences for `--help`.
fn mutant_values() -> impl Iterator<Item = PossibleValue> {
    let defects = Mutant::all().map(|mutant| PossibleValue::new(mutant.name()).help(mutant.row().sentence));
    defects.chain([PossibleValue::new(NO_MUTANT).help("The correct Raft")])
}

fn planted(name: &str) -> Result<Planted, String> {
    if name == NO_MUTANT {
        return Ok(Planted::NONE);
    }
    if !cfg!(feature = "mutants") {
        return Err("this binary was built without the feature `mutants`".to_owned());
    }
    name.parse().map(Planted::one).map_err(|error| error.to_string())
}

impl Raft {
    /// A profile without other settings.
    pub fn of(profile: Profile) -> Self {
        Self { profile, ..Self::default() }
    }
}
