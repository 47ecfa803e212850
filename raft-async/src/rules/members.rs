//! Changes of the members, one step at a time (§6).

use crate::membership::{Configuration, Members};
use crate::mutant::Mutant;
use crate::planted::Planted;

/// The configuration that a leader appends next; `None` if it must wait, or nothing is left to do.
///
/// ```text
///   voters 1 2 3 ──► with learner 4 ──4 has caught up──► joint: 1 2 3 and 1 2 4 ──committed──► voters 1 2 4
/// ```
///
/// `wanted`: the voters that an operator has requested. `caught_up`: the servers that have the log up to the current
/// configuration. Each step waits until the one before it is committed: "once the joint consensus has been committed, the
/// system then transitions to the new configuration" (§6). A new leader completes a joint configuration that it finds.
pub(crate) fn next_configuration(
    current: &Configuration,
    is_committed: bool,
    wanted: Option<Members>,
    caught_up: Members,
    planted: Planted,
) -> Option<Configuration> {
    if current.is_joint() {
        let may_leave = is_committed || planted.has(Mutant::LeaveJointEarly);
        return may_leave.then(|| Configuration::of(current.next));
    }
    let wanted = wanted.filter(|_| is_committed)?;
    let new = wanted.without(current.voters);
    if current.learners != new {
        return Some(Configuration { learners: new, ..*current });
    }
    let is_ready = new.without(caught_up).is_empty();
    (is_ready && wanted != current.voters).then_some(Configuration {
        voters: current.voters,
        next: wanted,
        learners: Members::NONE,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::types::ServerId;

    const SOUND: Planted = Planted::NONE;

    fn servers(ids: &[u16]) -> Members {
        ids.iter().copied().map(ServerId).collect()
    }

    /// "the new servers join the cluster as non-voting members [...]. Once the new servers have caught up with the rest of the
    /// cluster, the reconfiguration can proceed" (§6).
    #[test]
    fn a_change_goes_through_learners_and_a_joint_configuration() {
        let (wanted, none) = (Some(servers(&[1, 2, 4])), servers(&[]));
        let old = Configuration::of(servers(&[1, 2, 3]));
        let next =
            |current: &Configuration, caught_up| next_configuration(current, true, wanted, caught_up, SOUND);

        let learning = Configuration { learners: servers(&[4]), ..old };
        assert_eq!(next(&old, none), Some(learning));
        assert_eq!(next(&learning, servers(&[1, 2, 3])), None, "server 4 has not caught up");
        let joint = Configuration { next: servers(&[1, 2, 4]), ..old };
        assert_eq!(next(&learning, servers(&[2, 4])), Some(joint));
        let new = Configuration::of(servers(&[1, 2, 4]));
        assert_eq!(next(&joint, none), Some(new));
        assert_eq!(next(&new, none), None);
    }

    #[test]
    fn each_step_waits_for_the_commitment_of_the_one_before() {
        let old = Configuration::of(servers(&[1, 2, 3]));
        let joint = Configuration { next: servers(&[1, 2]), ..old };
        for current in [old, joint] {
            let next = next_configuration(&current, false, Some(servers(&[1, 2])), servers(&[]), SOUND);
            assert_eq!(next, None);
        }
    }

    /// The operator has given up on a new server that never catches up.
    #[test]
    fn learners_that_are_no_longer_wanted_are_removed() {
        let old = Configuration::of(servers(&[1, 2, 3]));
        let learning = Configuration { learners: servers(&[4]), ..old };
        let next = |wanted| next_configuration(&learning, true, wanted, servers(&[]), SOUND);
        assert_eq!(next(Some(old.voters)), Some(old));
        assert_eq!(next(None), None, "a new leader does not know whether they are wanted");
    }
}
