//! Plans with other nodes: those that a role or a window referred to in a run, or fewer.
//!
//! Not here: what is simpler (`simpler.rs`), what a target means during a run (`nemesis/cluster.rs`).

use sim_runtime::NodeId;

use super::Plan;
use super::action::Action;
use super::entry::{Entry, Trigger};
use super::faults::{Fault, Partition};
use super::target::Target;

impl Action {
    /// The same fault where nodes have other numbers; `None` when nobody is left to whom it could happen.
    fn renumbered(&self, number: &impl Fn(NodeId) -> Option<NodeId>) -> Option<Self> {
        let mut fault = self.clone();
        if let Self::BuiltIn(Fault::Partition(Partition { sides })) = &mut fault {
            for side in sides.iter_mut() {
                *side = side.iter().filter_map(|node| number(*node)).collect();
            }
            sides.retain(|side| !side.is_empty());
            return (!sides.is_empty()).then_some(fault);
        }
        for target in fault.targets() {
            if let Target::Nodes(nodes) = target {
                *nodes = nodes.iter().filter_map(|node| number(*node)).collect();
                if nodes.is_empty() {
                    return None;
                }
            }
        }
        Some(fault)
    }
}

impl Entry {
    fn renumbered(&self, number: &impl Fn(NodeId) -> Option<NodeId>) -> Option<Self> {
        let mut fault = Self { action: self.action.renumbered(number)?, ..*self };
        if let Trigger::Window { node: Some(node), .. }
        | Trigger::Call { node: Some(node), .. }
        | Trigger::Class { node: Some(node), .. } = &mut fault.trigger
        {
            *node = number(*node)?;
        }
        Some(fault)
    }
}

#[doc(hidden)]
impl Plan {
    /// Plans with faults as they `came` in a run of this one: all of them; all that came, as they were planned; and for each aimed
    /// fault, that one as it came.
    pub fn concrete(&self, came: &Self) -> Vec<Self> {
        let as_it_came = |fault: &Entry| came.faults.iter().find(|other| other.id == fault.id);
        let mut all = came.clone();
        all.put_built_in_first();
        let mut only_those = self.clone();
        only_those.faults.retain(|fault| as_it_came(fault).is_some());
        let one = |at: usize| {
            let mut plan = self.clone();
            plan.faults[at] = as_it_came(&plan.faults[at])?.clone();
            Some(plan)
        };
        let singly = (0..self.faults.len()).filter(|at| self.faults[*at].trigger.is_aimed()).filter_map(one);
        [all, only_those].into_iter().chain(singly).collect()
    }

    /// The same plan for the nodes of these numbers, rising, which are numbered anew from 1. Faults of other nodes go, and so do
    /// their places in partitions.
    #[must_use]
    pub fn for_those(&self, kept: &[u16]) -> Self {
        let number = |node: NodeId| match node {
            NodeId::HOST => Some(node),
            NodeId(old) => kept.iter().position(|n| *n == old).map(|at| NodeId(at as u16 + 1)),
        };
        let servers = kept.iter().filter(|n| **n <= self.servers).count() as u16;
        let clients = kept.len() as u16 - servers;
        let faults = self.faults.iter().filter_map(|fault| fault.renumbered(&number)).collect();
        Self { servers, clients, faults, ..self.clone() }
    }
}

#[cfg(test)]
mod tests {
    use sim_runtime::probe::Role;

    use super::*;
    use crate::plan::faults::{Isolate, Kill, PowerOff};

    const LEADER: Role = Role::new("leader");

    #[test]
    fn what_came_is_fixed_together_and_singly() {
        let aimed =
            |id| Entry { id, trigger: Trigger::Role(LEADER), ..planned(Kill { target: Target::Hit }) };
        let fixed = |id| Entry { id, ..planned(Kill { target: Target::Nodes(vec![NodeId(1)]) }) };
        let with = |faults| Plan { servers: 3, faults, ..Plan::default() };
        let plans = with(vec![aimed(1), aimed(2), aimed(3)]).concrete(&with(vec![fixed(1), fixed(3)]));
        let expected = [
            vec![fixed(1), fixed(3)],
            vec![aimed(1), aimed(3)],
            vec![fixed(1), aimed(2), aimed(3)],
            vec![aimed(1), aimed(2), fixed(3)],
        ];
        assert_eq!(plans, expected.map(with));
    }

    fn planned(what: impl Into<Fault>) -> Entry {
        Entry { id: 1, from_ns: 5, trigger: Trigger::Time, action: Action::built_in(what), lasts_us: 1 }
    }

    #[test]
    fn clients_move_up_behind_fewer_servers_and_nobody_is_left_out_by_mistake() {
        let nodes = |numbers: &[u16]| numbers.iter().map(|n| NodeId(*n)).collect::<Vec<_>>();
        let sides = vec![nodes(&[1, 4, 6]), nodes(&[2, 3, 5, 7])];
        let plan = Plan {
            servers: 5,
            clients: 2,
            faults: vec![
                planned(Partition { sides }),
                planned(Kill { target: Target::Nodes(nodes(&[4, 5])) }),
                planned(PowerOff { target: Target::Nodes(nodes(&[3, 5])) }),
                planned(Isolate { target: Target::Role(LEADER) }),
            ],
            ..Plan::default()
        };
        let fewer = plan.for_those(&[1, 2, 3, 6]);
        let left: Vec<_> = fewer.faults.iter().map(|fault| fault.action.clone()).collect();
        assert_eq!(
            left,
            [
                Action::built_in(Partition { sides: vec![nodes(&[1, 4]), nodes(&[2, 3])] }),
                Action::built_in(PowerOff { target: Target::Nodes(nodes(&[3])) }),
                Action::built_in(Isolate { target: Target::Role(LEADER) }),
            ]
        );
        assert_eq!(plan.for_those(&[1, 2, 3, 4, 5, 6, 7]), plan);
        let others = plan.for_those(&[1, 4, 5, 7]);
        assert_eq!((others.servers, others.clients), (3, 1));
        assert_eq!(
            others.faults[0].action,
            Action::built_in(Partition { sides: vec![nodes(&[1, 2]), nodes(&[3, 4])] })
        );
        assert_eq!(others.faults[1].action, Action::built_in(Kill { target: Target::Nodes(nodes(&[2, 3])) }));
    }
}
