//! Leader completeness: "if a log entry is committed in a given term, then that entry will be present in the logs
//! of the leaders for all higher-numbered terms" (§5.4, Figure 3).
//!
//! *Committed* means that a server treated an entry as committed. claimed(i, t, T): entry (i, t) was covered by a server's
//! commit index, applied or acknowledged while that server's term was T. A claim covers the preceding entries.
//!
//! ```text
//!   claim of (i, t) in T ──► against the log at election of every leader of a later term so far
//!   election in T' ────────► against every claim of an earlier term so far
//! ```
//!
//! Both directions are needed: a deposed leader may commit after its successor was elected.
//!
//! Invariants: only the longest claimed logs of a term are kept; a claim that is repeated in a later term is ignored. An
//! election costs one comparison if the leader has all claimed entries, and otherwise one per term with claims.
//! Not here: whether a claim is justified (`premises.rs`).

use raft_async::trace::Became;
use sim_ordered::OrderedMap;
use sim_runtime::NodeId;

use crate::cluster::Cluster;
use crate::dense::Dense;
use crate::log_tree::{LogTree, Prefix};
use crate::property::{Property, Report};

/// How a server treated an entry as committed.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum ClaimKind {
    /// Its commit index covered it.
    Committed,
    /// It applied it.
    Applied,
    /// It acknowledged it to a client.
    Acknowledged,
}

#[derive(Copy, Clone, Debug)]
struct Claim {
    /// The earliest term in which it was made; `u64::MAX` for none.
    term: u64,
    by: NodeId,
    kind: ClaimKind,
    record: u64,
}

impl Claim {
    const NONE: Self = Self { term: u64::MAX, by: NodeId::HOST, kind: ClaimKind::Committed, record: 0 };
}

#[derive(Copy, Clone, Debug)]
struct Leader {
    node: NodeId,
    /// Its log at its election.
    log: Prefix,
    record: u64,
}

/// All claims and all leaders.
#[derive(Debug)]
pub(crate) struct LeaderCompleteness {
    /// By prefix.
    claims: Dense<Claim>,
    /// By term: the longest claimed logs, none of which begins with another.
    longest: OrderedMap<u64, Vec<Prefix>>,
    /// The claimed log that begins with all others; `None` once two of them diverge.
    all_claimed: Option<Prefix>,
    leaders: OrderedMap<u64, Vec<Leader>>,
}

impl Default for LeaderCompleteness {
    fn default() -> Self {
        Self {
            claims: Dense::of(Claim::NONE),
            longest: OrderedMap::new(),
            all_claimed: Some(Prefix::EMPTY),
            leaders: OrderedMap::new(),
        }
    }
}

impl LeaderCompleteness {
    /// A server treated all of `log` as committed while its term was `term`. Returns whether this is the first claim of
    /// the last entry.
    #[inline]
    pub fn claim(
        &mut self,
        cluster: &Cluster,
        at: usize,
        log: Prefix,
        term: u64,
        kind: ClaimKind,
        report: &mut Report<'_>,
    ) -> bool {
        // An entry cannot be committed before its own term.
        let term = term.max(cluster.tree.term(log));
        let known = self.claims.get(log.slot()).term;
        if known <= term || log == Prefix::EMPTY {
            return false;
        }
        let claim = Claim { term, by: cluster.server(at).node(), kind, record: report.record() };
        self.new_claim(cluster, log, claim, report);
        known == u64::MAX
    }

    fn new_claim(&mut self, cluster: &Cluster, log: Prefix, claim: Claim, report: &mut Report<'_>) {
        self.mark(&cluster.tree, log, claim);
        let term = claim.term;
        let longest = self.longest.entry(term).or_default();
        longest.retain(|other| !cluster.tree.begins_with(log, *other));
        longest.push(log);
        self.all_claimed = self.all_claimed.and_then(|all| longer(&cluster.tree, log, all));

        let later = self.leaders.range(term + 1..);
        for (leaders_term, leader) in later.flat_map(|(term, all)| all.iter().map(move |l| (*term, *l))) {
            if !contains(&cluster.tree, leader.log, log) {
                let shape = "an entry is claimed in a term although a later leader lacks it";
                self.report(&cluster.tree, shape, leaders_term, leader, log, report);
            }
        }
    }

    fn mark(&mut self, tree: &LogTree, log: Prefix, claim: Claim) {
        let mut at = log;
        while at != Prefix::EMPTY && self.claims.get(at.slot()).term > claim.term {
            *self.claims.entry(at.slot()) = claim;
            at = tree.parent(at);
        }
    }

    /// A server was elected. Ignored if its log is not known.
    pub fn elected(&mut self, cluster: &Cluster, at: usize, became: &Became, report: &mut Report<'_>) {
        let server = cluster.server(at);
        let Some(log) = server.log_to(became.last_index).filter(|_| !server.log_unknown) else { return };
        let leader = Leader { node: server.node(), log, record: report.record() };
        self.leaders.entry(became.term).or_default().push(leader);
        if self.all_claimed.is_some_and(|all| cluster.tree.begins_with(log, all)) {
            return;
        }

        for claimed in self.longest.range(..became.term).rev().flat_map(|(_, logs)| logs) {
            if !contains(&cluster.tree, log, *claimed) {
                let shape = "a leader is elected without an entry that was claimed in an earlier term";
                self.report(&cluster.tree, shape, became.term, leader, *claimed, report);
            }
        }
    }

    /// Reports the first claimed entry that `leader` lacks.
    fn report(
        &self,
        tree: &LogTree,
        shape: &str,
        leaders_term: u64,
        leader: Leader,
        claimed: Prefix,
        report: &mut Report<'_>,
    ) {
        if !report.is_new(Property::LeaderCompleteness, shape) {
            return;
        }
        let lacks =
            |index: &u64| tree.first(claimed, *index).is_some_and(|entry| !contains(tree, leader.log, entry));
        let index = (1..=tree.index(claimed)).find(lacks).unwrap_or(tree.index(claimed));
        let entry = tree.first(claimed, index).unwrap_or(claimed);
        let claim = self.claims.get(entry.slot());
        report.because([claim.record, leader.record]).violation(Property::LeaderCompleteness, shape, || {
            let Claim { term, by, kind, .. } = claim;
            let action = match kind {
                ClaimKind::Committed => "committed",
                ClaimKind::Applied => "applied",
                ClaimKind::Acknowledged => "acknowledged",
            };
            let has = tree.first(leader.log, index).map_or_else(
                || format!("ends at entry {}", tree.index(leader.log)),
                |other| format!("has an entry of term {} at index {index}", tree.term(other)),
            );
            format!(
                "{} was elected in term {leaders_term} with a log that {has}, yet {by} {action} entry {index} of term {} in term {term}",
                leader.node,
                tree.term(entry),
            )
        });
    }
}

/// The log that begins with the other one; `None` if they diverge.
fn longer(tree: &LogTree, a: Prefix, b: Prefix) -> Option<Prefix> {
    if tree.begins_with(a, b) { Some(a) } else { tree.begins_with(b, a).then_some(b) }
}

/// Whether `log` has the last entry of `entry`. Entries are compared by index and term, as in the paper.
fn contains(tree: &LogTree, log: Prefix, entry: Prefix) -> bool {
    tree.first(log, tree.index(entry)).is_some_and(|own| own == entry || tree.term(own) == tree.term(entry))
}
