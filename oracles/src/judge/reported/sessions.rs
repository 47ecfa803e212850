//! The commands that take effect in the state machines of any Raft, and the states that they lead to.

use sim_ordered::OrderedMap;

use super::Reported;
use crate::checks::Topic;
use crate::exactly_once;
use crate::property::Report;
use crate::records::Executed;

/// By client and sequence number: the entry for which a command first took effect at any server, and the record of that.
///
/// One table serves all servers, since each state includes the effects of all earlier entries, also after a snapshot.
#[derive(Debug, Default)]
pub(super) struct FirstExecutions(OrderedMap<(u64, u64), (u64, u64)>);

impl Reported {
    /// The command of the entry that the current server has applied last takes effect.
    pub(super) fn executes(&mut self, session: u64, sequence: u64, report: &mut Report<'_>) {
        let node = self.server().node();
        let index = self.server().applied;
        let (first, record) =
            *self.executions.0.entry((session, sequence)).or_insert((index, report.record()));

        self.checkers.judged.add(Topic::Sessions, 1);
        if first != index {
            let executed = Executed { session, sequence, index };
            exactly_once::report_repetition(node, &executed, first, report.because([record]));
        }
    }

    /// The current server has this state after the entry at `index`.
    pub(super) fn has_state(&mut self, index: u64, digest: u64, report: &mut Report<'_>) {
        let node = self.server().node();
        self.compared_states += u64::from(self.checkers.state_machine_safety.has_state_after(index));
        self.checkers.state_machine_safety.saves(node, index, digest, report);
    }
}
