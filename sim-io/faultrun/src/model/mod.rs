//! A cluster and its test as data. Nothing here reads a file or changes in a run.

pub(crate) mod cluster;
pub(crate) mod network;
pub(crate) mod names;
pub(crate) mod faults;
pub(crate) mod workload;
pub(crate) mod template;
pub(crate) mod choices;
pub(crate) mod needs;
pub(crate) mod parameters;
pub(crate) mod costs;
pub(crate) mod pace;
pub(crate) mod prepared;

pub(crate) use parameters::Parameters;

pub(crate) type Simulation = sim_io::Simulation<Parameters>;
pub(crate) type SimulationConfig = sim_io::simulation::SimulationConfig<Parameters>;
pub(crate) type Run = sim_io::simulation::Run<Parameters>;
pub(crate) type Node = sim_io::Node<Parameters>;
pub(crate) type Probes = sim_io::simulation::Probes<Parameters>;
pub(crate) type CustomFault = sim_io::CustomFault<Parameters>;
