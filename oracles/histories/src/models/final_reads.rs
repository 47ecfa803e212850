//! The reads that show the state of each server after all writes.
//!
//! Where a history marks reads as final, those count. In any other, each read that began after all writes had ended does.
//! A server may lag, so only its last final read must be complete. Reads that name no server count as those of one server.
//! Not here: what a complete read is (the models).

use sim_ordered::OrderedMap;

use crate::Verdict;
use crate::note::{NoteKind, Notes};
use crate::operation::Operation;
use crate::value::seconds;

pub struct FinalReads<'a> {
    servers: OrderedMap<Option<&'a str>, Server<'a>>,
    pub are_marked: bool,
}

#[derive(Default)]
struct Server<'a> {
    /// Its first final read, with any outcome.
    first: Option<&'a Operation<'a>>,
    /// The successful ones, in the order of their invocations.
    answered: Vec<&'a Operation<'a>>,
}

impl<'a> FinalReads<'a> {
    pub fn new(operations: &'a [Operation<'a>]) -> Self {
        let are_marked = operations.iter().any(|read| read.is_read() && read.is_marked_final());
        // A client that was killed during a write may report that after others have begun their final reads.
        let writes = operations.iter().filter(|write| !write.is_read() && (write.is_ok() || !are_marked));
        let end_of_writes = writes.map(Operation::last_event).max();
        let mut servers: OrderedMap<_, Server<'a>> = OrderedMap::new();
        for operation in operations {
            let server = servers.entry(operation.node()).or_default();
            let follows_writes = end_of_writes < Some(operation.invoked);
            if operation.is_read() && if are_marked { operation.is_marked_final() } else { follows_writes } {
                server.first.get_or_insert(operation);
                server.answered.extend((operation.is_ok() && follows_writes).then_some(operation));
            }
        }
        Self { servers, are_marked }
    }

    /// Whether any read is marked as final, or is a successful final read.
    pub fn were_made(&self) -> bool {
        self.are_marked || self.last().next().is_some()
    }

    /// The last successful final read of each server.
    pub fn last(&self) -> impl Iterator<Item = &'a Operation<'a>> {
        self.servers.values().filter_map(|server| server.answered.last().copied())
    }

    /// The worst verdict on the last final read of a server. `judge` says whether one read is complete.
    pub fn judge(&self, notes: &mut Notes, judge: &mut dyn FnMut(&Operation<'_>) -> Verdict) -> Verdict {
        if self.last().next().is_none() {
            let reason = "no final read: no successful read began after all writes had ended";
            return Verdict::Undecided(reason.to_owned());
        }
        let mut worst = Verdict::Valid;
        for (name, server) in self.servers.iter() {
            let verdict = match (server.answered.last(), server.first, name) {
                (Some(last), ..) => judge(last),
                (None, Some(first), _) if self.are_marked => Verdict::Undecided(format!(
                    "no final read of one server: neither {first} nor a later read succeeded after all writes had ended"
                )),
                (None, _, Some(name)) => {
                    notes.add(
                        NoteKind::UnreadServer,
                        1,
                        format!("{} has no final read", name.escape_debug()),
                    );
                    continue;
                }
                (None, _, None) => continue,
            };
            if self.are_marked && verdict == Verdict::Valid {
                server.note_delay(notes, judge);
            }
            worst = worst.and_then(|| verdict);
            if worst.anomaly().is_some() {
                break;
            }
        }
        worst
    }
}

impl Server<'_> {
    /// Notes by how much the server lagged, given that its last read is complete.
    fn note_delay(&self, notes: &mut Notes, judge: &mut dyn FnMut(&Operation<'_>) -> Verdict) {
        let (mut most_missing, mut complete) = (0, None);
        for pair in self.answered.windows(2) {
            if let Verdict::Invalid(anomaly) = judge(pair[0]) {
                (most_missing, complete) = (most_missing.max(anomaly.count), Some(pair[1]));
            }
        }
        let (Some(first), Some(complete)) = (self.first, complete) else { return };
        let times = first.invocation().time_ns.zip(complete.invocation().time_ns);
        let delay = times.map(|(from, to)| format!(", {} after the first", seconds(to.saturating_sub(from))));
        let text = format!(
            "late, not lost: final reads lacked acknowledged writes (at least {most_missing}) until {complete}{}",
            delay.unwrap_or_default()
        );
        notes.add(NoteKind::Late, most_missing, text);
    }
}
