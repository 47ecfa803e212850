//! [`Adversary`]: the traitors of a run, their active behaviours, and the nodes of their twins.

use std::cell::RefCell;
use std::rc::Rc;

use sim_ordered::{OrderedMap, OrderedSet};
use sim_runtime::NodeId;

use super::behaviour::{Action, Behaviour, Group};
use crate::run::Run;

/// Tells invariants which nodes are honest. The program under test must not ask it.
#[derive(Debug, Default)]
pub struct Adversary {
    traitors: RefCell<OrderedSet<NodeId>>,
    active: RefCell<OrderedMap<(NodeId, Behaviour), Action>>,
    /// The node of each identity's twin. It is down between faults.
    twins: RefCell<OrderedMap<NodeId, NodeId>>,
}

impl Adversary {
    /// The adversary of `run`.
    pub fn of<P>(run: &Run<P>) -> Rc<Self> {
        run.shared()
    }

    /// Whether no behaviour has begun on this node so far. A twin is not honest.
    pub fn is_honest(&self, node: NodeId) -> bool {
        !self.traitors.borrow().contains(&self.identity(node))
    }

    /// Whether any behaviour is active.
    pub fn is_acting(&self) -> bool {
        !self.active.borrow().is_empty()
    }

    /// The process whose twin runs on `node`; for all other nodes, `node` itself.
    pub fn identity(&self, node: NodeId) -> NodeId {
        self.twins.borrow().iter().find(|(_, twin)| **twin == node).map_or(node, |(identity, _)| *identity)
    }

    pub(super) fn action(&self, identity: NodeId, behaviour: Behaviour) -> Option<Action> {
        self.active.borrow().get(&(identity, behaviour)).copied()
    }

    pub(super) fn actions(&self, identity: NodeId) -> Vec<(Behaviour, Action)> {
        let active = self.active.borrow();
        let own = active.iter().filter(|((node, _), _)| *node == identity);
        own.map(|((_, behaviour), action)| (*behaviour, *action)).collect()
    }

    fn running_twin(&self, identity: NodeId) -> Option<(NodeId, Option<Group>)> {
        let twin = self.twin(identity)?;
        let Action::Twin { group, .. } = self.action(identity, Behaviour::Twins)? else { return None };
        Some((twin, group))
    }

    /// The nodes that get a message from the node `from` to the identity `to`.
    pub(super) fn route(&self, from: NodeId, to: NodeId) -> [Option<NodeId>; 2] {
        let sender = self.identity(from);
        let is_twin = sender != from;
        match (self.running_twin(sender), self.running_twin(to)) {
            // Traitors collude: twins talk to twins, and originals to originals.
            (Some(_), Some((twin, _))) => [Some(if is_twin { twin } else { to }), None],
            (Some((_, Some(group))), None) => [(group.contains(to) == is_twin).then_some(to), None],
            (None, Some((twin, Some(group)))) => [Some(if group.contains(from) { twin } else { to }), None],
            (_, twin) => [Some(to), twin.map(|(twin, _)| twin)],
        }
    }
}

#[doc(hidden)]
impl Adversary {
    /// Makes `node` a traitor, unless `limit` others are. Returns whether it is one.
    pub fn corrupt(&self, node: NodeId, limit: u16) -> bool {
        let mut traitors = self.traitors.borrow_mut();
        traitors.contains(&node) || traitors.len() < limit.into() && traitors.insert(node)
    }

    pub fn begin(&self, identity: NodeId, behaviour: Behaviour, action: Action) {
        self.active.borrow_mut().insert((identity, behaviour), action);
    }

    pub fn end(&self, identity: NodeId, behaviour: Behaviour) {
        self.active.borrow_mut().remove(&(identity, behaviour));
    }

    pub fn twin(&self, identity: NodeId) -> Option<NodeId> {
        self.twins.borrow().get(&identity).copied()
    }

    pub fn add_twin(&self, identity: NodeId, node: NodeId) {
        self.twins.borrow_mut().insert(identity, node);
    }
}
