//! The facts that a server of any Raft reports, in the words of the paper. `oracles::RaftOracles` checks them.
//!
//! Report a change before it is written to the disk, and before any message that depends on it leaves. A report that changes nothing
//! does no harm, except one of [`recover`], [`apply`] or [`snapshot`]. The first entry has index 1, and servers are the processes of
//! the simulation. These functions also work in a node that is a process of its own. Outside a simulation they do nothing.
//!
//! A Raft must report its leaders with [`role`]. It must call [`truncate`], [`snapshot`] and [`members`] if it does those things, and
//! [`recover`] if it reports entries and restarts. Every other fact can be left out: the result then names the checks that need it.

use std::fmt::{self, Debug};

use crate::backend::Field::{self, Digest, Number, Text};
use crate::backend::{Backend, fact_names as name};
use crate::names::NodeId;

/// The role of a server. One that asks for pre-votes is a follower.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum Role {
    /// It answers leaders and candidates.
    Follower,
    /// It asks for votes.
    Candidate,
    /// It has won the election of its term.
    Leader,
}

fn report(name: &str, fields: &[(&'static str, Field<'_>)]) {
    if let Some(backend) = Backend::linked() {
        (backend.fact)(name, fields);
    }
}

/// No server is node 0, so that stands for none.
fn node(id: Option<NodeId>) -> Field<'static> {
    Number(id.map_or(0, |node| node.0.into()))
}

/// Prints as `[1, 2]`.
fn numbers(nodes: &[NodeId]) -> impl Debug {
    fmt::from_fn(|f| f.debug_list().entries(nodes.iter().map(|node| node.0)).finish())
}

/// The first report at each start: the server has read this state from its disk.
///
/// An empty log ends with index 0 and term 0, or where its snapshot ends.
pub fn recover(term: u64, voted_for: Option<NodeId>, last_index: u64, last_term: u64) {
    report(
        name::RECOVERS,
        &[
            ("term", Number(term)),
            ("vote", node(voted_for)),
            ("last_index", Number(last_index)),
            ("last_term", Number(last_term)),
        ],
    );
}

/// The server's current term. In a new term it is a follower without a vote, until it reports more.
pub fn term(term: u64) {
    report(name::TERM, &[("term", Number(term))]);
}

/// The server votes for `candidate`, which may be itself.
pub fn vote(term: u64, candidate: NodeId) {
    report(name::VOTES, &[("term", Number(term)), ("for", node(Some(candidate)))]);
}

/// The server takes a role. A leader reports this before it appends an entry.
pub fn role(term: u64, role: Role) {
    report(name::ROLE, &[("term", Number(term)), ("role", Text(&role))]);
}

/// The server puts an entry of `term` into its log. If another entry had that index, it is removed with all that follow it.
///
/// Commands are compared as they print, so equal ones must print alike on all servers.
pub fn append(index: u64, term: u64, command: &impl Debug) {
    report(name::APPENDS, &[("index", Number(index)), ("term", Number(term)), ("command", Text(command))]);
}

/// The server removes its entries from this index on. Compaction is not reported.
pub fn truncate(from: u64) {
    report(name::TRUNCATES, &[("from", Number(from))]);
}

/// The server believes that this term and vote are on stable storage.
pub fn persist_vote(term: u64, voted_for: Option<NodeId>) {
    report(name::PERSISTS_VOTE, &[("term", Number(term)), ("vote", node(voted_for))]);
}

/// The server believes that its log is on stable storage up to this entry.
pub fn persist_log(last_index: u64, last_term: u64) {
    report(name::PERSISTS_LOG, &[("last_index", Number(last_index)), ("last_term", Number(last_term))]);
}

/// The server tells the leader of `term` that it has stored that leader's log up to `index`. Report it when the answer is sent,
/// also if it answers a snapshot.
pub fn acknowledge(term: u64, index: u64) {
    report(name::ACKNOWLEDGES, &[("term", Number(term)), ("index", Number(index))]);
}

/// The leader's match index for `follower`: it counts a copy there of all entries up to `index`.
pub fn matched(follower: NodeId, index: u64) {
    report(name::MATCHES, &[("at", node(Some(follower))), ("index", Number(index))]);
}

/// The server's commit index. Report it where the server begins to act on it.
pub fn commit(index: u64) {
    report(name::COMMITS, &[("index", Number(index))]);
}

/// The server applies an entry to its state machine, once. Entries that no server applies, such as no-ops, can be left out.
/// Any other is reported by every server, also by one that has nothing to do for it, such as a follower for a read.
pub fn apply(index: u64, command: &impl Debug) {
    report(name::APPLIES, &[("index", Number(index)), ("command", Text(command))]);
}

/// The command of the entry that the server has just applied changes the state, and is not dropped as a repetition. `client` and
/// `sequence` identify it. Leave out commands that may be executed again, such as reads.
pub fn execute(client: u64, sequence: u64) {
    report(name::EXECUTES, &[("client", Number(client)), ("sequence", Number(sequence))]);
}

/// The state of the state machine after the entry at `index`, with its sessions. Report it when the server has taken a snapshot, and
/// when it has restored one.
///
/// States are compared as they print, so equal ones must print alike on all servers.
pub fn state(index: u64, state: &impl Debug) {
    report(name::STATE, &[("index", Number(index)), ("digest", Digest(state))]);
}

/// The server replaces its state by a snapshot that ends with this entry: a leader's, or its own at a start. If its log has that
/// entry, the later ones stay.
pub fn snapshot(last_index: u64, last_term: u64) {
    report(name::SNAPSHOT, &[("last_index", Number(last_index)), ("last_term", Number(last_term))]);
}

/// From now until its next start, the server counts majorities of `voters`, in place of all servers. During joint consensus,
/// `joint` has the other set of voters; otherwise it is empty.
///
/// A leader that reports this directly after [`append`] has changed the voters with that entry.
pub fn members(voters: &[NodeId], joint: &[NodeId]) {
    report(name::MEMBERS, &[("voters", Text(&numbers(voters))), ("joint", Text(&numbers(joint)))]);
}

/// As [`members`], where the entry at `index` makes the change. A Raft that changes its voters only when it applies that entry
/// reports this after [`apply`].
pub fn members_of_entry(index: u64, voters: &[NodeId], joint: &[NodeId]) {
    let (voters, joint) = (numbers(voters), numbers(joint));
    report(name::MEMBERS, &[("entry", Number(index)), ("voters", Text(&voters)), ("joint", Text(&joint))]);
}
