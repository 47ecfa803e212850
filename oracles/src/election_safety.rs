//! Election safety: "at most one leader can be elected in a given term" (§5.2, Figure 3).
//!
//! A leader is one incarnation of a server: a server that restarts and leads the same term again has forgotten its
//! vote, and counts as a second leader. A server that sends AppendEntries of a term counts as its leader, elected or
//! not.
//!
//! Not here: whether the votes were valid (`premises.rs`).

use sim_ordered::OrderedMap;
use sim_runtime::Owner;
use sim_runtime::details::Details;
use sim_runtime::words::counted;

use crate::property::{Property, Report};

/// Evidence that a server leads.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Evidence {
    /// It reported its election.
    Elected,
    /// It sends AppendEntries.
    Sends,
}

/// The leaders of all terms.
#[derive(Debug, Default)]
pub(crate) struct ElectionSafety {
    /// By term: the first leader, and the record that shows it.
    leaders: OrderedMap<u64, (Owner, Evidence, u64)>,
    /// Cache of the last lookup: most messages come from the same leader as the one before.
    last: Option<(u64, Owner)>,
}

impl ElectionSafety {
    /// `owner` acts as the leader of `term`.
    #[inline]
    pub fn leads(&mut self, owner: Owner, term: u64, evidence: Evidence, report: &mut Report<'_>) {
        if self.last != Some((term, owner)) {
            self.another(owner, term, evidence, report);
        }
    }

    /// Nobody can have noticed the leader of this term.
    pub(crate) fn forget(&mut self, term: u64) {
        self.leaders.remove(&term);
    }

    fn another(&mut self, owner: Owner, term: u64, evidence: Evidence, report: &mut Report<'_>) {
        let new = (owner, evidence, report.record());
        let (first, first_evidence, record) = *self.leaders.entry(term).or_insert(new);
        if first == owner {
            self.last = Some((term, owner));
            return;
        }
        let shape = if first.node == owner.node {
            "two lives of one server lead in the same term"
        } else if evidence == Evidence::Elected && first_evidence == Evidence::Elected {
            "two servers are elected in the same term"
        } else {
            "a server sends entries in a term that another one leads"
        };
        report.because([record]).violation_with(Property::ElectionSafety, shape, || {
            let sentence = |name: fn(Owner) -> String| {
                let say = |owner: Owner, evidence| {
                    let action =
                        if evidence == Evidence::Elected { "was elected" } else { "sends AppendEntries" };
                    format!("{} {action}", name(owner))
                };
                format!("in term {term}, {} and {}", say(first, first_evidence), say(owner, evidence))
            };
            let former = sentence(|owner| format!("{} (life {})", owner.node, owner.incarnation));
            Details::new(sentence(with_restarts)).formerly_worded(sentence(with_restarts), former)
        });
    }
}

fn with_restarts(Owner { node, incarnation }: Owner) -> String {
    match incarnation {
        ..=1 => node.to_string(),
        _ => format!("{node} (after {})", counted(u64::from(incarnation - 1), "restart")),
    }
}
