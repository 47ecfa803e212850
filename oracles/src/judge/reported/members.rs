//! The rules for a leader that changes the voters (thesis, §4.1 and §4.3).
//!
//! They apply to a server that uses a configuration as soon as it has appended it, and so reports `members` directly after `append`.
//! One that waits until the entry is applied reports the change too late to show when its leader made it.

use raft_async::membership::{Configuration, Members};
use raft_async::trace::RoleKind;

use super::Reported;
use crate::checks::Topic;
use crate::decisions::leader::MEMBERS;
use crate::facts::Function;
use crate::property::Report;

impl Reported {
    /// `previous` is the function of the server's previous fact.
    pub(super) fn counts_by(
        &mut self,
        new: Configuration,
        previous: Option<Function>,
        report: &mut Report<'_>,
    ) {
        let old = *self.cluster().configuration_of(self.at);
        let is_change_by_entry =
            previous == Some(Function::Append) && !self.has_lost_track && !has_same_voters(old, new);

        if is_change_by_entry && self.server().role == RoleKind::Leader {
            self.judge_change(old, new, report);
            let entry = self.server().log();
            self.changes.push((entry, report.record()));
        }

        self.server().configuration = Some(new);
        // A majority of all servers no longer chooses an entry.
        *self.checkers.cluster.tree.founders_mut() = Configuration::default();
    }

    fn judge_change(&mut self, old: Configuration, new: Configuration, report: &mut Report<'_>) {
        self.checkers.judged.add(Topic::Members, 1);
        let server = self.cluster().server(self.at);
        let tree = &self.cluster().tree;
        let knows_commits = self.called.contains(&Function::Commit);

        let is_pending = |(entry, _): &&_| self.has(self.at, *entry) && tree.index(*entry) > server.commit;
        let pending = self.changes.iter().rfind(is_pending).filter(|_| knows_commits);
        let has_own_commit =
            server.log_to(server.commit).is_some_and(|log| tree.term(log) == server.hard.term);
        let is_direct = !old.is_joint() && !new.is_joint();

        let reason = if pending.is_some() {
            "has not committed the previous change"
        } else if !is_safe_step(old, new) {
            "a majority of the old voters and one of the new need not overlap"
        } else if is_direct && knows_commits && !has_own_commit {
            "has committed no entry of its term"
        } else {
            return;
        };
        let evidence =
            format!("{} changes the members with entry {}, but {reason}", server.node(), server.last_index());
        report.because(pending.map(|(_, record)| *record)).broken(MEMBERS, evidence);
    }
}

/// The one or two sets of which a quorum needs a majority.
fn sets(configuration: Configuration) -> impl Iterator<Item = Members> {
    [configuration.voters, configuration.next].into_iter().filter(|set| !set.is_empty())
}

fn has_same_voters(old: Configuration, new: Configuration) -> bool {
    let is_within = |one, other| sets(one).all(|set| sets(other).any(|it| it == set));
    is_within(old, new) && is_within(new, old)
}

/// Whether each quorum of `old` overlaps each quorum of `new`, because the majorities of two of their sets do.
fn is_safe_step(old: Configuration, new: Configuration) -> bool {
    sets(old).any(|one| sets(new).any(|other| majorities_overlap(one, other)))
}

fn majorities_overlap(one: Members, other: Members) -> bool {
    let needed_from_both =
        |set: Members, rest: Members| (set.len() / 2 + 1).saturating_sub(set.without(rest).len());
    needed_from_both(one, other) + needed_from_both(other, one) > one.and(other).len()
        && needed_from_both(one, other).min(needed_from_both(other, one)) > 0
}

#[cfg(test)]
mod tests {
    use raft_async::types::ServerId;

    use super::*;

    #[test]
    fn majorities_overlap_unless_two_of_them_are_disjoint() {
        const ALL: u16 = 1 << 5;
        let set =
            |bits: u16| -> Members { (1..=5).filter(|id| bits >> (id - 1) & 1 == 1).map(ServerId).collect() };
        let majorities = |bits: u16| {
            (0..ALL).filter(move |part| part & !bits == 0 && part.count_ones() > bits.count_ones() / 2)
        };

        for one in 1..ALL {
            for other in 1..ALL {
                let expected =
                    majorities(one).all(|first| majorities(other).all(|second| first & second != 0));
                assert_eq!(majorities_overlap(set(one), set(other)), expected, "{one:b} and {other:b}");
            }
        }
    }
}
