//! Finds the ports that speak HTTP.
//!
//! Invariant: a run that has sent a request to any other port is discarded.

use std::time::Duration;

use sim_io::time::{sleep, timeout};

use crate::client::html::resolve;
use crate::client::wire;
use crate::context::Context;
use crate::context::testbed::HostState;
use crate::context::world::open_ports;
use crate::plan::hosts::{Host, Hosts, ServiceId};
use crate::plan::learned::Plan;
use crate::plan::request::Request;
use crate::plan::{Http, Server};

/// Of SSH, mail, DNS, LDAP, TLS, and common databases and brokers. Leaving them out saves a run.
const OF_OTHER_PROTOCOLS: [u16; 27] = [
    22, 25, 53, 389, 443, 587, 1025, 1433, 1883, 2181, 2888, 3306, 3888, 4222, 4369, 5432, 5672, 6222, 6379,
    6432, 9042, 9092, 11211, 16379, 25672, 26379, 27017,
];
/// A port from here on may be another one after the next start.
const FIRST_EPHEMERAL: u16 = 32_768;
const PATIENCE: Duration = Duration::from_secs(30);

/// The server of the file comes first, and then those nearest to users.
pub(crate) async fn servers(context: &Context, http: &Http, plan: &mut Plan) -> Vec<Server> {
    let (cluster, study) = (&context.cluster, context.study());
    let (mut servers, mut is_spoiled) = (Vec::from_iter(http.server.clone()), false);
    for (host, port) in ports_to_try(context) {
        let service = cluster.service_of(host);
        let authority = if port == 80 { service.name.clone() } else { format!("{}:{port}", service.name) };
        let server = Server { node: host.node, port, authority };
        if servers.iter().any(|other| (other.node, other.port) == (host.node, port)) {
            continue;
        }
        if !study.begin(format!("port {port} of {}", service.family)) {
            // A port that other services use is most likely that of their database.
            let is_called = cluster.hosts.iter().any(|it| context.called(it.node).contains(&host.node));
            if cluster.is_published(host, port) || !is_called {
                plan.leave_out(server.name(cluster), "a request for `/` gets no answer in HTTP");
            }
        } else if let Some(authority) = authority_of(cluster, &server).await {
            servers.push(Server { authority, ..server });
        } else {
            study.avoid_last_attempt();
            is_spoiled = true;
            // The silence of further ports would prove nothing.
            sleep(Duration::from_millis(100)).await;
            if !context.is_healthy() {
                break;
            }
        }
    }
    if is_spoiled {
        study.discard_run().await;
    }
    servers
}

fn ports_to_try(context: &Context) -> Vec<(&Host, u16)> {
    let cluster = &context.cluster;
    let lasting = cluster.hosts.iter().filter(|host| context.host_state(host.node) == HostState::Running);
    let mut all = Vec::from_iter(
        lasting.flat_map(|host| open_ports(host.node).into_iter().map(move |port| (host, port))),
    );
    all.retain(|(host, port)| {
        !OF_OTHER_PROTOCOLS.contains(port) && (*port < FIRST_EPHEMERAL || cluster.is_published(host, *port))
    });
    let height = |service: ServiceId| std::cmp::Reverse(cluster.services[service].dependencies.len());
    all.sort_by_key(|(host, port)| {
        (!cluster.is_published(host, *port), height(host.service), host.node, *port)
    });
    all
}

/// The name under which it serves best. Many applications accept only `localhost`. `None` if it does not speak HTTP.
async fn authority_of(cluster: &Hosts, server: &Server) -> Option<String> {
    let root = async |authority: &str| {
        let request =
            Request { headers: vec![("Host".to_owned(), authority.to_owned())], ..Request::get("/") };
        let address = (cluster.address_of(server.node), server.port).into();
        timeout(PATIENCE, wire::exchange(address, &request)).await.ok()?.ok()
    };
    let (answer, local) = (root(&server.authority).await?, format!("localhost:{}", server.port));
    // WordPress redirects to the address under which it was installed.
    if let Some((Some(preferred), path)) = answer.header("location").and_then(|link| resolve("/", link))
        && path == "/"
        && root(preferred).await.is_some_and(|other| other.header("location") != answer.header("location"))
    {
        return Some(preferred.to_owned());
    }
    let is_refusal = |status| [400, 403, 404, 421].contains(&status);
    let is_better = |status| status < 400 || status != answer.status && answer.status != 404;
    let prefers_local =
        is_refusal(answer.status) && root(&local).await.is_some_and(|it| is_better(it.status));
    Some(if prefers_local { local } else { server.authority.clone() })
}
