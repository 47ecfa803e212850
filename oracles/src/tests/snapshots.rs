//! Snapshots and compacted logs (§7).

use crate::property::{Premise, Property};
use crate::tests::scenes::Subject;
use crate::tests::script::Script;

mod state {
    use super::*;
    scenes! {
        Subject::Property(Property::StateMachineSafety);

        two_servers_save_different_states_after_one_entry |s: &mut Script| {
            s.replicate(1..=2, &[(1, 0)]);
            s.apply(1);
            s.apply(2);
            s.save(1, 5);
            s.save(2, 6);
        },
        but_states_after_different_entries_may_differ |s: &mut Script| {
            s.replicate(1..=2, &[(1, 0), (1, 1)]);
            s.apply(1);
            s.save(1, 5);
            s.apply(2);
            s.apply(2);
            s.save(2, 6);
        };

        /// The label of a snapshot says more than its state holds.
        a_restored_state_is_older_than_its_label |s: &mut Script| {
            s.append(1, &[(1, 0), (1, 1)]);
            s.apply(1);
            s.save(1, 5);
            s.install(2, &[(1, 0), (1, 1)], 2);
            s.restore(2, 2, 5);
        },
        but_it_may_be_that_of_its_label |s: &mut Script| {
            s.append(1, &[(1, 0), (1, 1)]);
            s.apply(1);
            s.save(1, 5);
            s.install(2, &[(1, 0)], 1);
            s.restore(2, 1, 5);
        };
    }
}

mod progress {
    use super::*;
    scenes! {
        Subject::Property(Property::Monotonicity);

        an_older_snapshot_is_installed_over_newer_state |s: &mut Script| {
            s.append(1, &[(1, 0), (1, 0)]);
            s.apply(1);
            s.save(1, 5);
            s.apply(1);
            s.restore(1, 1, 5);
        },
        but_a_restarted_server_may_begin_with_it |s: &mut Script| {
            s.append(1, &[(1, 0), (1, 0)]);
            s.apply(1);
            s.save(1, 5);
            s.apply(1);
            s.restart(1);
            s.restore(1, 1, 5);
            s.apply(1);
        };
    }
}

mod sessions {
    use super::*;
    scenes! {
        Subject::Property(Property::ExactlyOnce);

        an_operation_in_the_snapshot_takes_effect_again |s: &mut Script| {
            s.append(1, &[(1, 1), (1, 1)]);
            s.apply(1);
            s.save(1, 5);
            s.restart(1);
            s.restore(1, 1, 5);
            s.apply(1);
        },
        but_its_retry_may_get_the_first_reply |s: &mut Script| {
            s.append(1, &[(1, 1), (1, 1)]);
            s.apply(1);
            s.save(1, 5);
            s.restart(1);
            s.restore(1, 1, 5);
            s.apply_at(1, 2, (1, 1), 7);
        };
    }
}

mod logs {
    use super::*;
    scenes! {
        Subject::Property(Property::LogMatching);

        a_conflicting_tail_stays_behind_an_installed_snapshot |s: &mut Script| {
            s.append(1, &[(1, 0), (2, 0)]);
            s.append(2, &[(1, 0), (1, 1), (1, 2)]);
            s.install(2, &[(1, 0), (2, 0)], 3);
        },
        but_it_may_be_discarded |s: &mut Script| {
            s.append(1, &[(1, 0), (2, 0)]);
            s.append(2, &[(1, 0), (1, 1), (1, 2)]);
            s.install(2, &[(1, 0), (2, 0)], 2);
            s.append(2, &[(2, 3)]);
        };
    }
}

mod disks {
    use super::*;
    scenes! {
        Subject::Property(Property::Fidelity);

        a_snapshot_stands_for_entries_of_no_log |s: &mut Script| {
            s.append(1, &[(1, 0)]);
            s.install(2, &[(1, 1)], 1);
        },
        but_it_may_stand_for_those_of_another_server |s: &mut Script| {
            s.append(1, &[(1, 0)]);
            s.install(2, &[(1, 0)], 1);
        };

        /// Covered entries are as durable as the snapshot, even after their file was removed.
        a_durable_snapshot_is_missing_after_a_restart |s: &mut Script| {
            s.append(1, &[(1, 0), (1, 1)]);
            s.store_snapshot(1, 2);
            s.remove_file(1);
            s.power_cycle(1, &[], 0, 0);
        },
        but_one_that_was_not_durable_may_be |s: &mut Script| {
            s.append(1, &[(1, 0), (1, 1)]);
            s.write_snapshot(1, 2);
            s.remove_file(1);
            s.power_cycle(1, &[], 0, 0);
        };
    }
}

mod compaction {
    use super::*;
    scenes! {
        Subject::Premise(Premise::CompactedEarly);

        a_log_is_compacted_before_the_snapshot_is_durable |s: &mut Script| {
            s.append(1, &[(1, 0), (1, 1)]);
            s.write_snapshot(1, 2);
            s.compact(1, 2);
        },
        but_afterwards_it_may_be |s: &mut Script| {
            s.append(1, &[(1, 0), (1, 1)]);
            s.store_snapshot(1, 2);
            s.compact(1, 2);
        };
    }
}
