//! Runs the HTTP client, which is the crate `faultrun-http`, as tasks of the client node.
//!
//! | module | contents |
//! |---|---|
//! | `database` | the rows behind a server |
//! | `testbed` | what the client asks about the services |
//! | `timing` | when it sends its requests during the faults |

mod database;
mod testbed;
mod timing;

use std::cell::OnceCell;

use faultrun_http::judge::history;
use faultrun_http::plan::learned::COLLECTIONS_PER_RUN;
use faultrun_http::{Client, pairs};
use futures::future::join_all;
use histories::export::Promise;
use sim_io::checks::histories::{Model, Options};
use sim_io::{Findings, Phase};
use sim_runtime::{Handle, World};

use super::{Context, Mode, NoLoad, Steps, tally};
use crate::model::Node;
use crate::services::at_end::AtEnd;
use crate::services::exits::EXITED;

const NO_ANSWER: &str = "a request of the HTTP client gets no answer";

pub(crate) struct Requester<'a> {
    pub(crate) context: &'a Context,
    pub(crate) client: Client<'a>,
}

impl Steps for Requester<'_> {
    async fn work(&mut self, context: &Context, me: &Node) {
        let parameters = context.run.parameters();
        let client = &mut self.client;
        if parameters.requests.is_some() || context.mode == Mode::Pilot {
            let count = context.cluster.plan.collections().count();
            let first =
                parameters.checks(Handle::current().seed()).first_collection(COLLECTIONS_PER_RUN, count);
            context.awaiting(NO_ANSWER.to_owned(), client.begin(first)).await;
        }
        NoLoad.work(context, me).await;
        if !context.is_judged {
            return context.learn(client.learn()).await;
        }

        client.report_pilot_run();
        if let Some(plan) = &parameters.pairs {
            client.send_pairs(plan).await;
            return context.state.change(|state| state.have_pairs_ended = true);
        }
        let Some(requests) = parameters.requests else { return };
        client.leave_pairs_to_other_seeds();
        if client.is_idle() {
            return;
        }

        let workers = (0..timing::WORKERS).map(|worker| timing::work(context, client, me, requests, worker));
        context.without_limit(join_all(workers)).await;

        me.until(Phase::Recovery).await;
        context.services.all_hosts_healthy().await;
        context.awaiting(NO_ANSWER.to_owned(), client.recover()).await;
    }

    async fn finish(&mut self) {
        self.context.awaiting(NO_ANSWER.to_owned(), self.client.judge_pages()).await;
        self.client.judge_data().await;

        let late = self.client.late_acknowledgements();
        self.context.state.change_quietly(|state| state.tally.acknowledge_writes(timing::OPERATION, late));
    }
}

/// Attaches the checks of the client to the world of a seed.
pub(crate) fn watch(context: Context, world: &mut World) {
    if context.run.parameters().pairs.is_some() {
        let of_client = context.for_http();
        let closings = context.services.run.shared::<database::Closings>();
        let handle = world.handle();
        world.attach(AtEnd(pairs::PROPERTY, move |found: &mut Findings| {
            closings.excuse(&handle, found);
            pairs::conclude(&of_client, EXITED, found)
        }));
    }
    if context.run.parameters().requests.is_none() {
        return;
    }

    if context.cluster.plan.collections().next().is_some() {
        let promise = || Promise { model: Model::Set, options: Options::default() };
        context.run.shared::<OnceCell<Promise>>().get_or_init(promise);
    }
    history::watch(context.for_http(), world, move || tally::counters(&context));
}
