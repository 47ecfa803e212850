//! The state machine, which is in memory: after a restart, it is rebuilt from a snapshot and the log.

use std::collections::{BTreeMap, BTreeSet};

use oracles::facts;
use serde::{Deserialize, Serialize};

use crate::protocol::{Command, Reply, decode, encode};

/// All that a snapshot contains.
#[derive(Default, Debug, Serialize, Deserialize)]
struct State {
    registers: BTreeMap<u8, u64>,
    /// The latest sequence number of each client, so that a repeated command has no effect.
    sessions: BTreeMap<u64, u64>,
    commands: u64,
}

#[derive(Default)]
pub struct Store {
    state: State,
    /// Commands that clients have sent to this server.
    awaited: BTreeSet<Command>,
    reports: bool,
}

impl Store {
    /// For an adapter that does not see the log. The store reports its commands itself, numbered without the repeated ones.
    pub fn reporting() -> Self {
        Self { reports: true, ..Self::default() }
    }

    /// Has [`Store::apply`] reply to this command.
    pub fn expect(&mut self, command: Command) {
        self.awaited.insert(command);
    }

    pub fn apply(&mut self, command: Command) -> Option<Reply> {
        let Command { client, sequence, key, write } = command;
        let latest = self.state.sessions.entry(client).or_default();
        if sequence > *latest {
            *latest = sequence;
            self.state.commands += 1;
            if self.reports {
                facts::apply(self.state.commands, &command);
            }
            facts::execute(client, sequence);
            self.state.registers.extend(write.map(|value| (key, value)));
        }
        self.awaited.remove(&command).then(|| self.read(command))
    }

    pub fn read(&self, command: Command) -> Reply {
        Reply::Done { sequence: command.sequence, value: self.state.registers.get(&command.key).copied() }
    }

    pub fn snapshot(&self) -> Vec<u8> {
        self.report_state();
        encode(&self.state)
    }

    pub fn restore(&mut self, snapshot: &[u8]) {
        self.state = decode(snapshot);
        if self.reports {
            facts::snapshot(self.state.commands, 0);
        }
        self.report_state();
    }

    /// The number of commands stands for the index, which not every adapter sees.
    fn report_state(&self) {
        facts::state(self.state.commands, &self.state);
    }
}
