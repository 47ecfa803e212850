//! The faults of a seed with harsh links: jitter, short writes and short reads.
//!
//! They break code that mishandles a single call or datagram, so they must be active when that comes. Hence they cover much of a run, from
//! its first handshake on, and only some seeds have them. The other seeds keep their links for the rest of the faults.
//!
//! Invariant: they change no other fault of a seed, except as [`spare_connections`] says.

use sim_runtime::NodeId;
use sim_runtime::rng::{Stream, mix};

use super::fault::FaultDraws;
use super::kind::DrawnKind;
use super::rare_moments::is_in_share;
use crate::plan::{Entry, FaultKind, Links, Plan, PlanConfig, Target, ids};

const MS: u64 = 1_000_000;
/// Many programs connect only once, at their start.
const AT_ONCE_PER_MILLION: u32 = 750_000;
/// A fault on all links costs memory for each pair of nodes, even if most pairs never speak.
const MOST_NODES: u16 = 32;

/// The faults of `kind`, if `seed` is among its `percent` of the seeds. They alternate with calm times of a similar length, in which
/// progress is judged.
pub(super) fn sequence(kind: FaultKind, percent: u32, seed: u64, config: &PlanConfig) -> Vec<Entry> {
    if !is_in_share(seed, percent) {
        return Vec::new();
    }
    // A fault that waits for a moment would miss the calls before it.
    let config = &PlanConfig { aims: Vec::new(), roles: Vec::new(), ..config.clone() };
    let mut times = FaultDraws::new(config, Stream::derive(seed, kind.name()));

    let has_usual_start = config.first_ms == PlanConfig::none().first_ms;
    let mut at_ns = if has_usual_start { 0 } else { config.first_ms * MS };
    if !times.stream.chance(AT_ONCE_PER_MILLION) {
        at_ns += times.long_us() * 1_000 / 2;
    }

    let mut faults = Vec::new();
    for id in ids::of_kind(kind) {
        if at_ns >= config.heal_at_ms * MS {
            break;
        }
        let draws = FaultDraws::new(config, Stream::derive(mix(seed, id.into()), kind.name()));
        let fault = DrawnKind::BuiltIn(kind).fault(draws, id, at_ns);
        at_ns += (fault.lasts_us + times.long_us()) * 1_000;
        faults.push(fault);
    }
    faults
}

/// Removes the faults that end connections from the seeds 7, 17, 27 and so on, if they have harsh links. Incidents stay.
///
/// A lost write often leaves both ends waiting for each other. The next crash or reset would cure that before any check can see it.
pub(super) fn spare_connections(plan: &mut Plan, seed: u64) {
    if seed % 10 != 7 || !plan.faults.iter().any(|fault| fault.action.is(FaultKind::is_harsh)) {
        return;
    }
    let ends_connections = |kind: FaultKind| kind.takes_down() || kind == FaultKind::ResetConnections;
    plan.faults.retain(|fault| !fault.action.is(ends_connections) || ids::is_of_incident(fault.id));
}

impl FaultDraws<'_> {
    /// From a quarter of the longest time that a fault lasts to all of it.
    pub(super) fn long_us(&mut self) -> u64 {
        let longest_us = self.longest_us();
        self.stream.range(longest_us / 4, longest_us)
    }

    /// The longest delay of a burst of jitter: from about a latency to a quarter of the longest fault, so that a burst has several.
    pub(super) fn jitter_us(&mut self) -> u32 {
        let most_us = (self.longest_us() / 4).min(u32::MAX.into());
        self.heavy_tailed((most_us / 64).max(1), most_us) as u32
    }

    /// The links of all servers in three cases of four, else [`FaultDraws::links`].
    pub(super) fn most_links(&mut self) -> Links {
        let is_large = self.config.servers + self.config.clients > MOST_NODES;
        match self.stream.below(4) {
            draw if draw == 0 || is_large => self.links(),
            _ if self.config.servers > 0 => Links::Of(Target::AllServers),
            _ => Links::Of(Target::Nodes((1..=self.config.clients).map(NodeId).collect())),
        }
    }
}
