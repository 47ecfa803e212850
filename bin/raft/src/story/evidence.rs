//! Adds to the evidence of a failure what Raft's votes, logs and operations show.
//!
//! The oracles name the records that prove a violation. Not here: sentences about these records (`sim_io::story`).

use linearizability::Violation;
use oracles::internal::records::Restored;
use sim_io::story::{Cause, Proof, Tape, TimelineEntries};
use sim_runtime::verdict::Failure;
use sim_runtime::words::counted;

use super::describer::{Describer, Leader, Lost};
use super::history::Granted;
use super::words;

/// Maximum number of operations that are shown of a violation of linearizability.
const MOST_OPERATIONS: usize = 8;
/// Maximum number of restarts with lost entries that are named.
const MOST_LOSSES: usize = 3;

/// Records and a sentence about them.
type Evidence = (Vec<u64>, String);

impl Describer {
    /// Adds votes that break a rule, states of the state machine, and acknowledged entries that were lost before `failure`.
    ///
    /// Returns the first of these as its cause, if it `needs_cause`.
    pub(super) fn add_evidence(
        &self,
        failure: &Failure,
        needs_cause: bool,
        tape: &Tape,
        proof: &mut Proof,
    ) -> Option<Cause> {
        let until = failure.record;
        let leaders: Vec<&Leader> = self.leaders.iter().filter(|l| proof.roots.contains(&l.at)).collect();
        let mut evidence: Vec<Evidence> = Vec::new();
        if let [one, other] = leaders[..]
            && one.term == other.term
            && one.node != other.node
        {
            evidence.extend(self.double_votes(one, other, until));
        }
        evidence.extend(leaders.iter().flat_map(|leader| self.wrong_votes(leader, until)));
        evidence.extend(proof.roots.iter().filter_map(|root| self.origin_of_state(*root, tape)));
        let lost = self.lost.iter().filter(|lost| lost.at < until).take(MOST_LOSSES);
        evidence.extend(lost.map(|Lost { node, entry, acknowledged, at }| {
            let sentence =
                format!("n{node} acknowledged {entry} (#{acknowledged}), but restarted without it (#{at}).");
            (vec![*acknowledged, *at], sentence)
        }));

        let first = evidence.first().filter(|_| needs_cause);
        let cause =
            first.map(|(records, sentence)| Cause::new(sentence).produced_at(records.iter().copied()));
        for (records, sentence) in evidence {
            proof.roots.extend(records);
            proof.sentences.push(sentence);
        }
        cause
    }

    /// Who has encoded the state, if `record` restores one. It may have passed through other servers since.
    fn origin_of_state(&self, record: u64, tape: &Tape) -> Option<Evidence> {
        let Restored { index, digest } = tape.records.get(record as usize)?.get()?;
        let (at, applied) = *self.encoded.get(&digest).filter(|(at, _)| *at < record)?;
        let node = tape.records[at as usize].node;
        let sentence = format!(
            "{node} encoded the state of the snapshot up to entry {index} after it had applied entry {applied} (#{at})."
        );
        Some((vec![at], sentence))
    }

    fn vote(&self, voter: u64, leader: &Leader, until: u64) -> Option<&Granted> {
        let votes = self.nodes.get(&voter)?.granted.get(&leader.term)?;
        votes.iter().find(|vote| vote.candidate == leader.node && vote.sent < until)
    }

    /// Servers that voted for both leaders of a term.
    fn double_votes(&self, one: &Leader, other: &Leader, until: u64) -> Vec<Evidence> {
        let vote = |voter: u64, leader: &Leader| match self.vote(voter, leader, until) {
            Some(vote) => Some((Some(vote.sent), format!("for n{} (#{})", leader.node, vote.sent))),
            None => (voter == leader.node).then(|| (None, "for itself".to_owned())),
        };
        let both = |voter: u64| {
            let ((first, a), (second, b)) = (vote(voter, one)?, vote(voter, other)?);
            let sentence = format!("n{voter} voted in term {} {a} and {b}.", one.term);
            Some((first.into_iter().chain(second).collect(), sentence))
        };
        (1..=self.servers.into()).filter_map(both).collect()
    }

    /// Votes that a leader counted although they were not given, and those of servers with a newer log.
    fn wrong_votes(&self, leader: &Leader, until: u64) -> Vec<Evidence> {
        let Leader { node, term, last, .. } = leader;
        let wrong = |(voter, counted): &(u64, u64)| match self.vote(*voter, leader, until) {
            None => {
                let but = format!("but its vote is counted (#{counted})");
                Some((vec![*counted], format!("n{voter} did not vote for n{node} in term {term}, {but}.")))
            }
            Some(Granted { sent, last: own, .. }) if own > last => {
                let [own, candidates] = [own, last].map(|(term, index)| match index {
                    0 => "was empty".to_owned(),
                    _ => format!("ended with {}", words::entry_in_full(*index, *term)),
                });
                let whom = format!("n{node}, whose log {candidates}");
                Some((vec![*sent], format!("n{voter}, whose log {own}, voted for {whom} (#{sent}).")))
            }
            Some(_) => None,
        };
        leader.votes.iter().filter_map(wrong).collect()
    }

    /// The operations that no order explains, with their intervals.
    pub(super) fn operations_without_order(
        &self,
        violation: &Violation<u64>,
        entries: &TimelineEntries,
    ) -> Proof {
        let Violation { operations: window, culprits, key, .. } = violation;
        let shown = if window.len() <= MOST_OPERATIONS || culprits.is_empty() { window } else { culprits };
        let shown = &shown[shown.len().saturating_sub(MOST_OPERATIONS)..];
        let count = counted(window.len() as u64, "operation");
        let mut roots = Vec::new();
        let mut sentences =
            vec![format!("LINEARIZABILITY: no order of these {count} on k{key} explains their replies:")];
        for call in shown.iter().filter_map(|id| self.calls.get(id.0 as usize)) {
            let (name, operation) = (self.operation(*call), &self.operations[call]);
            let reply = operation.reply.as_ref().filter(|_| operation.answered.is_some());
            let reply = reply.map_or_else(String::new, |(reply, _)| format!(": {reply}"));
            let interval = words::interval(operation.invoked, operation.answered, |at| entries[at].time_ns);
            sentences.push(format!("  {name}{reply}; {interval}"));
            roots.extend([Some(operation.invoked), operation.answered].into_iter().flatten());
        }
        Proof::new(roots, sentences)
    }
}
