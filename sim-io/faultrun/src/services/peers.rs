//! Whether the program of a host has failed to reach another host. The trace of its TCP connections shows that.
//!
//! Invariant: only the last attempt at each port counts. A program that got through after an outage has reached its peer.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use sim_io::simulation::{IDLE, PROBING};
use sim_io::time::timeout;
use sim_io::{Findings, Invariant, NodeId, View};
use sim_runtime::rng::hash_name;
use sim_runtime::trace::{Kind, Payload, Record};
use sim_runtime::{Handle, Owner};
use sim_world::records::{
    ConnectionEnded, ConnectionOpened, ConnectionStarted, Ended, FaultBegan, FaultEnded, FlightDelivered,
    FlightLost, FlightSent,
};

use super::restarts::STABLE_AFTER;
use super::state::{Services, since};
use super::{health, resolver};
use crate::model::faults::{ROLLBACK, UPGRADE};

/// A shorter silence is no reason to give up.
const SHORTEST_TIMEOUT: Duration = Duration::from_millis(50);
/// The same for a connection without an open request, on which only a heartbeat can be missing.
const SHORTEST_HEARTBEAT: Duration = Duration::from_secs(1);

/// A peer that a program fails to reach.
#[derive(Copy, Clone)]
pub(super) struct Miss {
    pub(super) peer: NodeId,
    /// The program has had an answer from it before.
    pub(super) was_answered: bool,
}

#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Route {
    caller: NodeId,
    peer: NodeId,
    port: u16,
}

/// The connections of one program to one port.
#[derive(Default)]
struct Contact {
    open: u32,
    /// When the peer last answered, or the wait for it began.
    heard_ns: u64,
    /// When the last of them ended.
    closed_ns: u64,
    was_answered: bool,
    /// Since the last answer, a connection was refused, was reset or has timed out.
    has_error: bool,
    /// Since then, a connection has begun or a segment was lost.
    is_pending: bool,
    /// Since then, the program has sent bytes.
    has_asked: bool,
    /// When it last did.
    asked_ns: Option<u64>,
    /// When the peer has closed the newest connection, if it did so first.
    closed_by_peer_ns: Option<u64>,
}

/// A fault that has begun.
struct Strike {
    id: u64,
    /// The hash of its name.
    kind: u64,
    /// Bit n for node n.
    nodes: u64,
    from_ns: u64,
    until_ns: u64,
}

#[derive(Default)]
struct Calls {
    contacts: BTreeMap<Route, Contact>,
    /// The open ones, by their number in the trace.
    connections: BTreeMap<u64, Route>,
    strikes: Vec<Strike>,
}

impl Calls {
    fn add(&mut self, record: &Record, hosts: u16) -> Option<()> {
        let now_ns = record.time_ns;
        if let Some(FaultBegan { id, kind, nodes }) = record.get() {
            self.strikes.push(Strike { id, kind, nodes, from_ns: now_ns, until_ns: u64::MAX });
        } else if let Some(FaultEnded { id, .. }) = record.get() {
            self.strikes.iter_mut().rfind(|strike| strike.id == id)?.until_ns = now_ns;
        } else if let Some(ConnectionStarted { connection, to, ports }) = record.get() {
            let route = Route { caller: record.node, peer: NodeId(to as u16), port: ports as u16 };
            if route.caller != route.peer
                && [route.caller, route.peer].iter().all(|node| (1..=hosts).contains(&node.0))
            {
                self.connections.insert(connection, route);
                let contact = self.contacts.entry(route).or_default();
                if contact.open == 0 && !contact.is_pending {
                    contact.heard_ns = now_ns;
                }
                (contact.open, contact.is_pending) = (contact.open + 1, true);
            }
        } else if let Some(ConnectionOpened { connection, side: 0 }) = record.get() {
            self.hear(connection, now_ns)?.closed_by_peer_ns = None;
        } else if let Some(FlightDelivered { connection, from, len: 1.., .. }) = record.get() {
            if self.connections.get(&connection)?.peer == from {
                self.hear(connection, now_ns)?.was_answered = true;
            }
        } else if let Some(FlightLost { connection, .. }) = record.get() {
            self.contact(connection)?.is_pending = true;
        } else if let Some(FlightSent { connection, to, len, begin, .. }) = record.get() {
            // The handshake has the place 0, and no bytes either.
            let (is_own, is_end) = (self.connections.get(&connection)?.peer == to, len == 0 && begin > 0);
            let contact = self.contact(connection)?;
            if is_own && len > 0 {
                (contact.has_asked, contact.asked_ns) = (true, Some(now_ns));
            }
            if is_end && !is_own {
                contact.closed_by_peer_ns = Some(now_ns);
            }
            // A program can end its stream, and still wait for the answer.
            if is_own && is_end && !contact.has_asked {
                self.close(connection, now_ns);
            }
        } else if let Some(ConnectionEnded { connection, how, side: 0, .. }) = record.get() {
            self.close(connection, now_ns)?.has_error |=
                matches!(how, Ended::Refused | Ended::TimedOut | Ended::Reset);
        }
        Some(())
    }

    fn contact(&mut self, connection: u64) -> Option<&mut Contact> {
        self.contacts.get_mut(self.connections.get(&connection)?)
    }

    fn hear(&mut self, connection: u64, now_ns: u64) -> Option<&mut Contact> {
        let contact = self.contact(connection)?;
        (contact.heard_ns, contact.has_error, contact.is_pending, contact.has_asked) =
            (now_ns, false, false, false);
        Some(contact)
    }

    fn close(&mut self, connection: u64, now_ns: u64) -> Option<&mut Contact> {
        let contact = self.contacts.get_mut(&self.connections.remove(&connection)?)?;
        (contact.open, contact.closed_ns) = (contact.open - 1, now_ns);
        Some(contact)
    }

    fn has_failed(&self, services: &Services, route: Route, contact: &Contact) -> bool {
        services.state.read(|state| {
            // A database listens before it answers, so a recent start counts, too.
            let is_recent =
                |start_ns| Duration::from_nanos(contact.heard_ns.saturating_sub(start_ns)) < STABLE_AFTER;
            let is_restarted = |start_ns| Some(start_ns) > state.ready_ns && is_recent(start_ns);
            let is_away = state.running_since(route.peer).is_none_or(is_restarted);
            let was_cut_off =
                is_away && contact.closed_by_peer_ns.is_some_and(|time_ns| since(time_ns) < STABLE_AFTER);
            // A program that has done without a port before the faults does not need it.
            let is_usual = state.ready_ns.is_none()
                || state.hosts.values().any(|host| host.usual_ports.contains(&route.port));
            is_usual && (contact.has_error || was_cut_off || self.has_timed_out(route, contact, is_away))
        })
    }

    /// Whether the program has waited in vain, for a reason that lies outside it.
    fn has_timed_out(&self, route: Route, contact: &Contact, is_peer_away: bool) -> bool {
        let end_ns = if contact.open > 0 { Handle::current().now_ns() } else { contact.closed_ns };
        let silence =
            |from_ns: u64| Duration::from_nanos(end_ns.saturating_sub(from_ns.max(contact.heard_ns)));
        let ends = 1 << route.caller.0 | 1 << route.peer.0;
        let mut strikes =
            self.strikes.iter().filter(|strike| strike.nodes & ends != 0 && strike.from_ns < end_ns);
        if contact.is_pending || contact.has_asked || !contact.was_answered {
            let has_reason = contact.is_pending
                || is_peer_away
                || strikes.any(|strike| strike.until_ns > contact.heard_ns);
            has_reason && silence(0) >= SHORTEST_TIMEOUT
        } else {
            strikes.any(|strike| {
                silence(strike.from_ns) >= SHORTEST_HEARTBEAT && silence(strike.until_ns) < SHORTEST_HEARTBEAT
            })
        }
    }
}

fn calls(services: &Services) -> Rc<RefCell<Calls>> {
    services.run.shared()
}

pub(crate) fn has_had_fault(services: &Services) -> bool {
    !calls(services).borrow().strikes.is_empty()
}

/// When the last fault has ended, or `u64::MAX`. `None` if none has struck. Deploys do not count.
pub(crate) fn end_of_faults(services: &Services) -> Option<u64> {
    let harmless = [UPGRADE, ROLLBACK, PROBING.as_str(), IDLE.as_str()].map(hash_name);
    let calls = calls(services);
    calls.borrow().strikes.iter().filter(|it| !harmless.contains(&it.kind)).map(|it| it.until_ns).max()
}

/// A new program starts on `node`.
pub(super) fn forget(services: &Services, node: NodeId) {
    let calls = calls(services);
    calls.borrow_mut().contacts.retain(|route, _| route.caller != node);
    calls.borrow_mut().connections.retain(|_, route| route.caller != node);
}

/// The hosts to which the program of `node` has tried to connect.
pub(crate) fn called(services: &Services, node: NodeId) -> BTreeSet<NodeId> {
    calls(services)
        .borrow()
        .contacts
        .keys()
        .filter(|route| route.caller == node)
        .map(|route| route.peer)
        .collect()
}

/// Those to which it has sent bytes since `from_ns`, those to which they have, and so on.
pub(crate) fn asked_since(services: &Services, node: NodeId, from_ns: u64) -> BTreeSet<NodeId> {
    let (calls, mut all, mut open) = (calls(services), BTreeSet::new(), vec![node]);
    while let Some(caller) = open.pop() {
        let calls = calls.borrow();
        let asked = calls
            .contacts
            .iter()
            .filter(|(it, contact)| it.caller == caller && contact.asked_ns >= Some(from_ns));
        open.extend(asked.map(|(route, _)| route.peer).filter(|peer| *peer != node && all.insert(*peer)));
    }
    all
}

/// Whether it is failing to reach one of them, or to resolve the name of a stopped host.
pub(super) fn miss(services: &Services, node: NodeId) -> Option<Miss> {
    let calls = calls(services);
    let calls = calls.borrow();
    let contacts = || calls.contacts.iter().filter(|(route, _)| route.caller == node);
    let failed = contacts().filter(|(route, contact)| calls.has_failed(services, **route, contact));
    let how = |peer| Miss {
        peer,
        was_answered: contacts().any(|(route, contact)| route.peer == peer && contact.was_answered),
    };
    failed
        .map(|(route, _)| route.peer)
        .chain(resolver::missed_peers(node))
        .map(how)
        .min_by_key(|miss| miss.was_answered)
}

/// Whether one of them fails its health check now. Such a server may accept connections, and answer each request with an error.
pub(super) async fn has_called_unhealthy(services: &Services, node: NodeId) -> bool {
    let (world, cluster) = (Handle::current(), &services.cluster);
    for peer in called(services, node).into_iter().filter_map(|peer| cluster.host(peer)) {
        let is_running = services.state.read(|state| state.running_since(peer.node)).is_some()
            && !world.is_paused(peer.node);
        let Some(check) = services.version_of(peer).health.as_ref().filter(|_| is_running) else { continue };
        let (owner, services) =
            (Owner { node: peer.node, incarnation: world.incarnation(peer.node) }, services.clone());
        let passes = world.spawn_on(owner, "health check", node.0.into(), async move {
            health::probe(&services, services.cluster.host(owner.node).expect("it is a host")).await.is_ok()
        });
        if !matches!(timeout(check.timeout, passes).await, Ok(Ok(true))) {
            return true;
        }
    }
    false
}

/// Reads the trace for the functions of this module.
pub(crate) struct CallObserver(pub(crate) Services);

impl Invariant for CallObserver {
    fn name(&self) -> &'static str {
        "calls of services"
    }

    fn concerns(&self, kind: Kind) -> bool {
        let of_connections = [ConnectionStarted::KIND, ConnectionOpened::KIND, ConnectionEnded::KIND];
        let of_flights = [FlightSent::KIND, FlightDelivered::KIND, FlightLost::KIND];
        of_connections.contains(&kind)
            || of_flights.contains(&kind)
            || [FaultBegan::KIND, FaultEnded::KIND].contains(&kind)
    }

    fn observe(&mut self, view: &View<'_>, _found: &mut Findings) {
        let (calls, hosts) = (calls(&self.0), self.0.cluster.hosts.len() as u16);
        for record in view.fresh() {
            calls.borrow_mut().add(record, hosts);
        }
    }
}
