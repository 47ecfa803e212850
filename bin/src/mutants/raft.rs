//! The catalogue of Raft.

use std::sync::Arc;

use oracles::internal::Property;
use raft_async::Planted;
use raft_async::mutant::{Mutant, Part};
use raft_simulation::Parameters;
use sim_io::simulation::{Simulation, erase_timeline};
use sim_runner::scenario::{Scenario, run_in};

use crate::catalogue::{CONTROL, Entry, Runner};

pub(super) const NAME: &str = "raft";
/// The part of the defects that a retry hides.
pub(super) const ASYNC: &str = "async";

pub(super) fn properties() -> Vec<(&'static str, &'static str)> {
    Property::ALL.iter().map(|property| (property.abbreviation(), property.name())).collect()
}

pub(super) fn entry(mutant: Mutant) -> Entry {
    let part = match mutant.row().part {
        Part::A => "A",
        Part::B => "B",
        Part::C => "C",
        Part::E => "E",
        Part::F => "F",
        Part::G => "G",
        Part::H => "H",
        Part::Control => CONTROL,
        Part::Canary => "canary",
        Part::Async => ASYNC,
    };
    Entry { name: mutant.name(), part, expected: mutant.row().expected, properties }
}

/// The entries of all defects and controls.
pub(super) fn catalogue() -> impl Iterator<Item = (Entry, Planted)> {
    Mutant::all().map(|mutant| (entry(mutant), Planted::one(mutant)))
}

/// The defect is planted after the timeline is drawn, so a seed has the same timeline for all defects.
pub(super) fn runners(
    raft: Simulation<Parameters>,
    defects: impl Iterator<Item = (Entry, Planted)>,
) -> Vec<(Entry, Runner)> {
    let raft = Arc::new(raft);
    let runner = |planted: Planted| -> Runner {
        let raft = raft.clone();
        Box::new(move |seed, context| {
            let mut timeline = raft.timeline(seed);
            timeline.config.parameters.raft.planted = planted;
            run_in(raft.core(), &erase_timeline(&timeline), context)
        })
    };
    defects.map(|(entry, planted)| (entry, runner(planted))).collect()
}
