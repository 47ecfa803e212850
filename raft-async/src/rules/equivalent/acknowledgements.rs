//! Acknowledgements of a follower that is removed and added again within a term
//! ([`Mutant::ReaddSameSession`](crate::mutant::Mutant::ReaddSameSession)).

use std::collections::BTreeSet;

/// Entries of the leader.
const ENTRIES: u8 = 3;

/// A leader, and a follower that comes and goes.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
struct State {
    /// Number of the leader's entries that the follower has on its disk.
    stored: u8,
    /// The highest number that it has acknowledged to the leader.
    acknowledged: u8,
    /// Acknowledgements under way, one bit each: those of the first membership, and those of the present one.
    former: u8,
    present: u8,
    is_member: bool,
    /// How often it was added.
    memberships: u8,
}

#[derive(Copy, Clone, Debug)]
struct Rules {
    /// The defect.
    counts_former: bool,
    /// While it is no member, the follower may lose its disk. That breaks the rule that a new disk needs a new id.
    loses_disk: bool,
}

fn successors(state: State, rules: Rules) -> Vec<State> {
    let mut next = Vec::new();
    if !state.is_member {
        if state.memberships < 2 {
            let former = state.former | state.present;
            let memberships = state.memberships + 1;
            next.push(State { is_member: true, acknowledged: 0, former, present: 0, memberships, ..state });
        }
        if rules.loses_disk {
            next.push(State { stored: 0, ..state });
        }
        return next;
    }
    next.push(State { is_member: false, ..state });
    if state.stored < ENTRIES {
        next.push(State { stored: state.stored + 1, ..state });
    }
    next.push(State { present: state.present | 1 << state.stored, ..state });
    let counted = if rules.counts_former { state.present | state.former } else { state.present };
    for number in (0..=ENTRIES).filter(|number| counted >> number & 1 == 1) {
        // Messages may be duplicated, so they stay under way.
        next.push(State { acknowledged: state.acknowledged.max(number), ..state });
    }
    next
}

/// Returns the number of reachable states, or one in which the leader counts on entries that the follower does not have.
fn search(rules: Rules) -> Result<usize, State> {
    let (mut seen, mut open) = (BTreeSet::from([State::default()]), vec![State::default()]);
    while let Some(state) = open.pop() {
        for state in successors(state, rules) {
            if state.is_member && state.acknowledged > state.stored {
                return Err(state);
            }
            if seen.insert(state) {
                open.push(state);
            }
        }
    }
    Ok(seen.len())
}

/// Within a term, a follower never removes entries of the leader. So what it acknowledged as a former member is still there.
#[test]
fn acknowledgements_of_a_former_membership_are_true_unless_the_disk_was_lost() {
    let states = search(Rules { counts_former: true, loses_disk: false });
    assert!(states.is_ok_and(|states| states > 100), "{states:?}");
    assert!(search(Rules { counts_former: true, loses_disk: true }).is_err());
    assert!(search(Rules { counts_former: false, loses_disk: true }).is_ok());
}
