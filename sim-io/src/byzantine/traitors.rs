//! [`Traitors`]: how many processes lie, and the custom fault of each behaviour.

use std::ops::RangeInclusive;
use std::time::Duration;

use sim_runtime::{Handle, NodeId};

use sim_world::byzantine::{Action, Adversary, Behaviour, Sockets};

use super::machines::Machines;
use crate::simulation::{AnyParameters, CustomFault, Draws, Parameters, Simulation};

/// The largest f with 3f < `processes`: the number of Byzantine servers that most protocols tolerate.
pub const fn tolerated(processes: u16) -> u16 {
    processes.saturating_sub(1) / 3
}

/// The Byzantine servers of a simulation. Each seed draws which processes they are, and what they do when.
///
/// ```
/// use sim_io::Simulation;
/// use sim_io::byzantine::{Behaviour, Traitors};
///
/// let amnesia = Traitors::up_to(1).only(&[Behaviour::OldDisk]);
/// let simulation = Simulation::new("store").processes(3, |_| async {}).traitors(amnesia);
/// ```
#[derive(Clone, Debug)]
#[must_use = "`Traitors` take effect when they are given to `Simulation::traitors`"]
pub struct Traitors {
    count: Option<u16>,
    behaviours: Vec<Behaviour>,
    lasts: Option<RangeInclusive<Duration>>,
}

impl Traitors {
    /// Fewer than a third of the processes of each run, with all behaviours.
    pub fn tolerated() -> Self {
        Self { count: None, behaviours: Behaviour::ALL.to_vec(), lasts: None }
    }

    /// At most `count` processes, with all behaviours. Drawing a seed that has fewer processes panics.
    pub fn up_to(count: u16) -> Self {
        Self { count: Some(count), ..Self::tolerated() }
    }

    /// Draws only these behaviours. A test can still script the others.
    pub fn only(self, behaviours: &[Behaviour]) -> Self {
        Self { behaviours: behaviours.to_vec(), ..self }
    }

    /// Sets how long a behaviour lasts, as [`CustomFault::lasts`] does. By default it lasts as long as a partition.
    pub fn lasts(self, range: RangeInclusive<Duration>) -> Self {
        Self { lasts: Some(range), ..self }
    }

    fn fault(&self, behaviour: Behaviour) -> CustomFault<AnyParameters> {
        let count = self.count;
        let limit = move |processes| count.unwrap_or(tolerated(processes));
        let mut fault = CustomFault::new(behaviour.name())
            .weight(if self.behaviours.contains(&behaviour) { behaviour.weight() } else { 0 })
            .among(move |draws, processes| drawn(draws, processes, limit(processes)))
            .describe_in(move |run, fault| {
                let is_honest = |node| Adversary::of(run).is_honest(node);
                Action::of(behaviour, fault, run.config()).describe(run.config(), is_honest)
            })
            .on_begin(move |run, fault| {
                let action = Action::of(behaviour, fault, run.config());
                Handle::current().count(behaviour.counter(), 0);
                Adversary::of(run).begin(fault.node, behaviour, action);
                run.shared::<Machines>().begin(run, fault, action);
            })
            .on_end(move |run, fault| {
                Adversary::of(run).end(fault.node, behaviour);
                run.shared::<Machines>().end(run, fault, behaviour);
            });
        for (name, range) in behaviour.parameters() {
            fault = fault.parameter(*name, range.clone());
        }
        if let Some(range) = &self.lasts {
            fault = fault.lasts(range.clone());
        }
        let fault = match behaviour {
            Behaviour::Replay => fault.task(Sockets::replay),
            // Other sockets do not know the twin's address.
            Behaviour::Twins => fault.only_on(|run, _| run.shared::<Sockets>().are_used()),
            _ => fault,
        };
        // This filter must be the last: a node that passes it has become a traitor.
        fault.only_on(move |run, node| {
            let processes = run.config().processes;
            node.0 <= processes && Adversary::of(run).corrupt(node, limit(processes))
        })
    }
}

/// The traitors of a seed. A smaller count gives a prefix.
pub(super) fn drawn(draws: &Draws, processes: u16, count: u16) -> Vec<NodeId> {
    assert!(
        count <= processes,
        "invalid number of Byzantine servers {count}: there are only {processes} processes"
    );
    let mut nodes: Vec<_> = (1..=processes).map(NodeId).collect();
    draws.stream("traitors").shuffle(&mut nodes);
    nodes.truncate(count.into());
    nodes
}

impl<P: Parameters> Simulation<P> {
    /// Lets some processes lie. Each [`Behaviour`] becomes a [custom fault](Simulation::custom_fault). See
    /// [the guide](crate::guide).
    ///
    /// # Panics
    /// If the simulation has Byzantine servers already, or their durations are invalid.
    #[must_use]
    #[track_caller]
    pub fn traitors(mut self, traitors: Traitors) -> Self {
        for behaviour in Behaviour::ALL {
            self.core.custom_faults.add(traitors.fault(*behaviour));
        }
        self
    }
}
