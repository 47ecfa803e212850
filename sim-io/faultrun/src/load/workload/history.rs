//! The check of a workload's history, with what only faultrun knows of the run: its plan, and how long it has waited for writes.

use std::cell::OnceCell;
use std::collections::BTreeMap;

use histories::Anomaly;
use histories::export::Promise;
use sim_io::{Findings, Invariant, NodeId, View, checks};
use sim_runtime::World;

use super::latency;
use crate::load::{Context, tally};
use crate::model::workload::Workload;
use crate::services::dead_calls;

const HISTORY: &str = "history";

pub(crate) fn watch(context: Context, workload: Workload, world: &mut World) {
    if let Some(limit) = context.cluster.test.max_latency {
        world.watch(checks::clients_return_within(limit, latency::BOUNDED, client_names(&context)));
        world.handle().check("latency").scope(&format!("calls end within {limit:?} after the recovery"));
    }
    world.watch(check(context, workload));

    let (model, _) = workload.model();
    world.handle().check(HISTORY).scope(&workload.promise()).covers(&[
        model.name(),
        "durability",
        "acknowledged writes",
    ]);
}

fn client_names(context: &Context) -> BTreeMap<NodeId, String> {
    context.clients().map(|client| (client, context.cluster.name_of(client))).collect()
}

fn check(context: Context, workload: Workload) -> impl Invariant {
    let (model, options) = workload.model();
    // An export names the commands that repeat the check.
    context.run.shared::<OnceCell<Promise>>().get_or_init(|| Promise { model, options: options.clone() });
    let clients = client_names(&context);
    let choosing = context.clients().filter(|client| !context.cluster.gives_server_to(*client)).collect();
    Check { context, history: checks::history_of_clients(model, options, clients, choosing) }
}

struct Check<I> {
    context: Context,
    history: I,
}

impl<I: Invariant> Invariant for Check<I> {
    fn name(&self) -> &'static str {
        self.history.name()
    }

    fn check_name(&self) -> Option<String> {
        Some(HISTORY.to_owned())
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        self.history.observe(view, found);
    }

    fn finish(&mut self, view: &View<'_>, found: &mut Findings) {
        let known = found.failures.len();
        self.history.finish(view, found);
        for failure in &mut found.failures[known..] {
            let shape = &mut failure.shape;
            if Anomaly::is_loss(shape) {
                let (overdue, dead_call) =
                    self.context.state.read(|state| (state.overdue.clone(), state.dead_call.clone()));
                let dead_call = dead_call.filter(|_| shape != Anomaly::LOST);
                if dead_call.is_some() {
                    *shape = dead_calls::shape_of(shape);
                }
                failure.amend(|details| details.notes(overdue).notes(dead_call));
            }
        }
        tally::counters(&self.context).into_iter().for_each(|(name, count)| view.count(name, count));
    }
}
