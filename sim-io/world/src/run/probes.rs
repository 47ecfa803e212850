//! [`Probes`]: a program's write and read, which the simulation makes after outages.
//!
//! Not here: when and where each call is made (`prober.rs`).

use std::fmt;
use std::sync::Arc;

use futures::FutureExt;
use futures::future::LocalBoxFuture;
use sim_runner::testing::Outcome;
use sim_runtime::NodeId;
use sim_runtime::probe::Moment;

use super::Node;
use crate::config::{AnyParameters, Parameters, SimulationConfig};
use crate::draw::{Probing, SeedFilter};

/// Its output is whether the probe has succeeded.
pub(super) type Call<P> = Arc<dyn Fn(Node<P>, Probe) -> LocalBoxFuture<'static, bool> + Send + Sync>;
type Choice<P> = SeedFilter<SimulationConfig<P>>;

/// One write or read of [`Probes`].
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Probe {
    /// The process to ask.
    pub server: NodeId,
    /// From 1. No other probe of the run has it, so it can be part of a value, a session or the number of a client.
    pub number: u64,
}

/// A write and a read of the program, which the simulation makes at every server when an outage begins and when it ends.
///
/// A server can be wrong for a short time only: a former leader until it hears of its successor, a restarted one until it has caught up.
/// Ordinary clients rarely ask it then. This example is for `sim-io`; the manual's `docs/guides/rust_services.md`
/// has one for tokio.
///
/// ```
/// use sim_io::checks::Operations;
/// use sim_io::checks::linearizability::models::kv::{Input, Kv, Output, Value};
/// use sim_io::simulation::{Node, Probe, Probes, Simulation};
/// # use std::{io, net::SocketAddr};
/// # async fn put(_: SocketAddr, _: u64) -> io::Result<()> { Ok(()) }
/// # async fn get(_: SocketAddr) -> io::Result<Output> { Ok(Output::Written) }
///
/// async fn write(me: Node, probe: Probe) -> io::Result<()> {
///     let value = 1_000_000 + probe.number;
///     let operation = me.shared::<Operations<Kv>>().begin("x", Input::Put(Value::Register(value)));
///     put(sim_io::net::addr_of(probe.server, 80), value).await?;
///     operation.returned(Output::Written);
///     Ok(())
/// }
///
/// async fn read(me: Node, probe: Probe) -> io::Result<()> {
///     let operation = me.shared::<Operations<Kv>>().begin("x", Input::Get);
///     operation.returned(get(sim_io::net::addr_of(probe.server, 80)).await?);
///     Ok(())
/// }
///
/// let simulation = Simulation::new("store").probes(Probes::new(write, read));
/// ```
#[must_use = "probes take effect when they are given to `Simulation::probes`"]
pub struct Probes<P = ()> {
    pub(super) write: Call<P>,
    pub(super) read: Call<P>,
    pub(super) takeover: Option<Moment>,
    seeds: Option<Choice<P>>,
}

impl<P> fmt::Debug for Probes<P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Probes").field("takeover", &self.takeover).finish_non_exhaustive()
    }
}

impl<P> Probes<P> {
    /// Each call asks [`Probe::server`] once, and records its operation as a workload does. The read must see the write.
    ///
    /// A call runs on the node of a workload, beside that workload and other calls. An error is no failure of the run: it means
    /// that the write was not acknowledged, or the read not answered. A call is dropped after ten times `Simulation::timeout`, and
    /// when the faults end.
    pub fn new<W, R>(
        write: impl Fn(Node<P>, Probe) -> W + Send + Sync + 'static,
        read: impl Fn(Node<P>, Probe) -> R + Send + Sync + 'static,
    ) -> Self
    where
        W: Future<Output: Outcome> + 'static,
        R: Future<Output: Outcome> + 'static,
    {
        Self { write: call(write), read: call(read), takeover: None, seeds: None }
    }

    /// Names the [point](sim_runtime::probe::point) at which a process takes over, such as its election. Each is followed by one write
    /// at that process, and then the reads. That replaces the writes that are repeated during and after outages.
    pub fn at_takeovers(self, point: Moment) -> Self {
        Self { takeover: Some(point), ..self }
    }

    /// Probes the seeds whose configuration satisfies `wanted`, instead of those of `Simulation::rare_moments`.
    pub fn in_seeds_where(
        self,
        wanted: impl Fn(&SimulationConfig<P>) -> bool + Send + Sync + 'static,
    ) -> Self {
        Self { seeds: Some(Arc::new(wanted)), ..self }
    }
}

#[doc(hidden)]
impl<P: Parameters> Probes<P> {
    pub fn erased(self) -> Probes<AnyParameters> {
        let call =
            |call: Call<P>| -> Call<AnyParameters> { Arc::new(move |node, probe| call(node.typed(), probe)) };
        let choice =
            |wanted: Choice<P>| -> Choice<AnyParameters> { Arc::new(move |config| wanted(&config.typed())) };
        let Self { write, read, takeover, seeds } = self;
        Probes { write: call(write), read: call(read), takeover, seeds: seeds.map(choice) }
    }
}

#[doc(hidden)]
impl Probes<AnyParameters> {
    /// What the plan of a seed needs to know.
    pub fn probing(&self) -> Probing {
        Probing { seeds: self.seeds.clone(), at_takeovers: self.takeover.is_some() }
    }
}

fn call<P, F>(make: impl Fn(Node<P>, Probe) -> F + Send + Sync + 'static) -> Call<P>
where
    F: Future<Output: Outcome> + 'static,
{
    Arc::new(move |node, probe| make(node, probe).map(|outcome| outcome.error().is_none()).boxed_local())
}
