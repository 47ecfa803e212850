//! The state machine: registers, and the latest command of each client.

use std::collections::BTreeMap;

use sim_io::NodeId;

use crate::block::Command;

#[derive(Default)]
pub struct Store {
    registers: BTreeMap<u8, u64>,
    latest: BTreeMap<NodeId, (Command, Option<u64>)>,
}

impl Store {
    /// Whether the command is still to be executed. Several blocks may contain it.
    pub fn is_new(&self, command: &Command) -> bool {
        self.latest.get(&command.client).is_none_or(|(latest, _)| latest.number < command.number)
    }

    /// The result of the command, if it is its client's latest.
    pub fn result(&self, command: &Command) -> Option<Option<u64>> {
        self.latest
            .get(&command.client)
            .filter(|(latest, _)| latest.number == command.number)
            .map(|(_, result)| *result)
    }

    pub fn execute(&mut self, command: Command) {
        let previous = match command.write {
            Some(value) => self.registers.insert(command.key, value),
            None => self.registers.get(&command.key).copied(),
        };
        self.latest.insert(command.client, (command, previous));
    }
}
