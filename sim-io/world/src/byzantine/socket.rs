//! [`Socket`]: datagrams between identities, to which the behaviours of traitors apply.
//!
//! ```text
//!   send ──► forge ──► equivocate ──► withhold ──► original or twin ──► UdpSocket
//!   recv ──► endorse ─────────────────────┤
//!   transcript ──► replay ────────────────┘
//! ```
//!
//! Invariant: each forged or replayed message follows a `tracing` event, which explanations show.

use std::cell::RefCell;
use std::rc::{Rc, Weak};
use std::{fmt, io};

use sim_ordered::OrderedSet;
use sim_runtime::rng::hash_bytes;
use sim_runtime::time::{Duration, sleep};
use sim_runtime::{Handle, NodeId, node, rng_named, task};

use super::adversary::Adversary;
use super::behaviour::{Action, Behaviour, list, nodes};
use super::forger::{Forger, Lie, Transcript};
use crate::nemesis::ActiveFault;
use crate::net::{MAX_DATAGRAM_BYTES, UdpSocket, addr_of, node_of};
use crate::run::Run;

/// A UDP socket for a protocol with Byzantine servers. It talks to the sockets on the same port of other nodes, so processes and
/// workloads all use it. On an honest node it changes no message.
pub struct Socket(Rc<Endpoint>);

struct Endpoint {
    udp: UdpSocket,
    port: u16,
    node: NodeId,
    /// Differs from `node` on a twin.
    identity: NodeId,
    processes: Vec<NodeId>,
    adversary: Rc<Adversary>,
    endorsements: Rc<Endorsements>,
    forger: RefCell<Option<Box<dyn Forger>>>,
    transcript: RefCell<Transcript>,
}

/// The hash of each endorsement of a run, with the node that has sent it.
#[derive(Default)]
struct Endorsements(RefCell<OrderedSet<(u64, NodeId)>>);

impl fmt::Debug for Socket {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Socket").field(&self.0.udp).finish()
    }
}

impl Socket {
    /// Binds `port` on the caller's node.
    ///
    /// # Errors
    /// As [`UdpSocket::bind`].
    ///
    /// # Cancel safety
    /// Cancel safe: it never waits.
    pub async fn bind<P>(run: &Run<P>, port: u16) -> io::Result<Self> {
        let (node, adversary) = (node::id(), Adversary::of(run));
        let endpoint = Rc::new(Endpoint {
            udp: UdpSocket::bind(addr_of(node, port)).await?,
            port,
            node,
            identity: adversary.identity(node),
            processes: run.processes(),
            adversary,
            endorsements: run.shared(),
            forger: RefCell::default(),
            transcript: RefCell::default(),
        });
        run.shared::<Sockets>().add(&endpoint);
        Ok(Self(endpoint))
    }

    /// Sets the forger, which is asked only while this node lies.
    #[must_use]
    pub fn with_forger(self, forger: impl Forger + 'static) -> Self {
        self.0.forger.replace(Some(Box::new(forger)));
        self
    }

    /// Sends one datagram to each of these nodes. It never waits.
    ///
    /// # Errors
    /// As [`UdpSocket::send_to`].
    pub fn send(&self, to: &[NodeId], message: &[u8]) -> io::Result<()> {
        let endpoint = &self.0;
        if endpoint.node != endpoint.identity {
            count(Behaviour::Twins);
        }
        endpoint.send(to, message, &endpoint.adversary.actions(endpoint.identity))
    }

    /// Waits for a datagram, and returns it with the identity of its sender.
    ///
    /// # Errors
    /// As [`UdpSocket::recv`].
    ///
    /// # Cancel safety
    /// Cancel safe: a dropped call has taken no datagram.
    pub async fn recv(&self) -> io::Result<(Vec<u8>, NodeId)> {
        let endpoint = &self.0;
        let (message, from) = endpoint.udp.recv().await?;
        endpoint.transcript.borrow_mut().push(&message);
        if endpoint.action(Behaviour::SigningEverything).is_some() {
            endpoint.endorse(&message)?;
        }
        Ok((message, endpoint.adversary.identity(node_of(from.ip()).unwrap_or(endpoint.node))))
    }
}

impl Endpoint {
    fn action(&self, behaviour: Behaviour) -> Option<Action> {
        self.adversary.action(self.identity, behaviour)
    }

    fn forge(&self, lie: Lie, message: &[u8]) -> Vec<Vec<u8>> {
        let Some(forger) = &*self.forger.borrow() else { return Vec::new() };
        let mut forged = forger.forge(lie, message, &self.transcript.borrow());
        forged.retain(|forged| forged != message && forged.len() <= MAX_DATAGRAM_BYTES);
        forged
    }

    /// Applies the first action to the message, and the others to its results.
    fn send(
        self: &Rc<Self>,
        to: &[NodeId],
        message: &[u8],
        actions: &[(Behaviour, Action)],
    ) -> io::Result<()> {
        if to.is_empty() {
            return Ok(());
        }
        let Some((&(behaviour, action), others)) = actions.split_first() else {
            return self.transmit(to, message);
        };
        let forged = match action {
            Action::Forge(lie) => self.forge(lie, message),
            Action::Equivocate { .. } => self.forge(Lie::Conflicting, message),
            _ => Vec::new(),
        };
        if forged.is_empty() {
            return self.send(to, message, others);
        }
        let (mut deceived, mut spared) = (to.to_vec(), Vec::new());
        if let Action::Equivocate { group, other_after } = action {
            (deceived, spared) = to.iter().partition(|node| group.contains(**node));
            if let Some(delay) = other_after {
                self.send_later(behaviour, delay, &deceived, message);
                forged.iter().for_each(|forged| self.send_later(behaviour, delay, &spared, forged));
            }
        }
        self.send(&spared, message, others)?;
        announce(behaviour, &deceived);
        forged.iter().try_for_each(|forged| self.send(&deceived, forged, others))
    }

    fn endorse(self: &Rc<Self>, received: &[u8]) -> io::Result<()> {
        let (sent, hash) = (&self.endorsements.0, hash_bytes(0, received));
        // If traitors endorsed endorsements, their messages would multiply without bound.
        if sent.borrow().range((hash, NodeId::HOST)..=(hash, NodeId(u16::MAX))).next().is_some() {
            return Ok(());
        }
        for forged in self.forge(Lie::Endorsement, received) {
            if sent.borrow_mut().insert((hash_bytes(0, &forged), self.node)) {
                announce(Behaviour::SigningEverything, &self.processes);
                self.transmit(&self.processes, &forged)?;
            }
        }
        Ok(())
    }

    /// Sends the message unless it is withheld. A traitor withholds nothing from itself.
    fn transmit(self: &Rc<Self>, to: &[NodeId], message: &[u8]) -> io::Result<()> {
        self.transcript.borrow_mut().push(message);
        let actions = (self.action(Behaviour::Silence), self.action(Behaviour::Withholding));
        for &to in to {
            match actions {
                _ if to == self.identity => self.route(to, message)?,
                (Some(_), _) => count(Behaviour::Silence),
                (_, Some(Action::Withhold { group, release_after })) if group.contains(to) => {
                    match release_after {
                        Some(delay) => self.send_later(Behaviour::Withholding, delay, &[to], message),
                        None => count(Behaviour::Withholding),
                    }
                }
                _ => self.route(to, message)?,
            }
        }
        Ok(())
    }

    fn route(&self, to: NodeId, message: &[u8]) -> io::Result<()> {
        let mut nodes = self.adversary.route(self.node, to).into_iter().flatten();
        nodes.try_for_each(|node| self.udp.try_send_to(message, addr_of(node, self.port)).map(drop))
    }

    fn send_later(self: &Rc<Self>, behaviour: Behaviour, delay: Duration, to: &[NodeId], message: &[u8]) {
        let (endpoint, to, message) = (Rc::downgrade(self), to.to_vec(), message.to_vec());
        drop(task("late message").spawn(async move {
            sleep(delay).await;
            if let Some(endpoint) = endpoint.upgrade() {
                announce(behaviour, &to);
                // A datagram that cannot be sent is lost.
                let _ = to.iter().try_for_each(|to| endpoint.route(*to, &message));
            }
        }));
    }
}

fn count(behaviour: Behaviour) {
    Handle::current().count(behaviour.counter(), 1);
}

fn announce(behaviour: Behaviour, to: &[NodeId]) {
    if !to.is_empty() {
        count(behaviour);
        // The target is part of the digest.
        tracing::info!(target: "sim_io::byzantine::socket", by = behaviour.name().as_str(), to = list(to), "lies");
    }
}

/// The sockets of a run.
#[derive(Default)]
pub struct Sockets(RefCell<Vec<Weak<Endpoint>>>);

impl Sockets {
    fn add(&self, endpoint: &Rc<Endpoint>) {
        let mut all = self.0.borrow_mut();
        all.retain(|other| other.strong_count() > 0);
        all.push(Rc::downgrade(endpoint));
    }

    /// Whether the program has ever bound one.
    pub fn are_used(&self) -> bool {
        !self.0.borrow().is_empty()
    }

    /// The task of [`Behaviour::Replay`]: four times in each timeout, every socket of the node repeats a message.
    pub async fn replay<P>(run: Run<P>, fault: ActiveFault) {
        let (sockets, mut stream) = (run.shared::<Self>(), rng_named("replay", fault.id));
        let others: Vec<_> = nodes(run.config()).filter(|node| *node != fault.node).collect();
        loop {
            for endpoint in sockets.0.borrow().iter().filter_map(Weak::upgrade) {
                let seen = endpoint.transcript.borrow().iter().len() as u64;
                if endpoint.node != fault.node || seen == 0 {
                    continue;
                }
                // Recent messages are the more likely to be accepted.
                let recent = seen.min(2 << stream.below(8));
                let age = stream.below(recent) as usize;
                let message = endpoint.transcript.borrow().iter().nth(age).expect("it is kept").to_vec();
                announce(Behaviour::Replay, &others);
                // A datagram that cannot be sent is lost.
                let _ = endpoint.transmit(&others, &message);
            }
            sleep(Duration::from_millis(run.config().timeout_ms.max(1)) / 4).await;
        }
    }
}
