//! Only a run without faults excuses a missing item, and what is wrong in such a run is no pass.

use super::{LOST, checked, declared, documented, plain};
use crate::harness::Faults;

#[test]
fn items_that_always_expire_are_no_failure_and_no_pass() {
    declared(&["expiring"], plain).run().expect(
        3,
        &[
            "[not_applicable] data of /api/expiring: its items have expired, as they do without faults",
            "[not_applicable] old items of /api/expiring: ",
        ],
    );
}

#[test]
fn items_that_expire_only_after_a_crash_are_lost() {
    // The first loses its new items, and the second its old ones too.
    for name in ["volatile", "fading"] {
        let ended = declared(&[name], plain).faults(Faults::Outage(1..2)).run();
        ended.expect(1, &[&format!("POST /api/{name}: {LOST}")]);
    }
}

#[test]
fn a_loss_without_faults_fails_and_can_be_known() {
    let leaky = || declared(&["leaky"], plain);
    let evidence = format!("even without faults, POST /api/leaky: {LOST}");

    leaky().run().expect(1, &[&evidence, "[broken] data of /api/leaky", "[held] pages"]);
    leaky().known(&format!("stored data: POST /api/leaky: {LOST}")).run().expect(0, &[]);
}

#[test]
fn a_guessed_collection_that_works_hides_no_defect_of_another() {
    let ended = documented(&["notes", "leaky-soft", "sieve", "doubling-page"], plain).run();
    for name in ["leaky-soft", "sieve", "doubling-page"] {
        ended.expect(1, &[&format!("[broken] data of /api/{name}"), &checked("notes")]);
    }
}

#[test]
fn a_store_may_keep_only_its_newest_items() {
    declared(&["recent"], plain).run().expect(0, &[&checked("recent"), "which is taken for a limit"]);
}

#[test]
fn a_guess_that_fails_costs_no_pass_and_one_row_for_each_cause() {
    let refused =
        "[not_applicable] data of /api/picky-a and 2 more: a create gets status 400: {\"error\":\"choose";
    let incomplete = "[not_applicable] data of /api/listed-leaky: created items go missing without faults";

    let ended = documented(&["notes", "picky-a", "picky-b", "picky-c", "listed-leaky"], plain).run();
    ended.expect(0, &[&checked("notes"), refused, incomplete]).lacks(&["data of /api/picky-b"]);
}

#[test]
fn a_document_without_a_usable_collection_is_no_pass() {
    let row =
        "[refused] data: no collection of the document works; POST /api/picky: a create gets status 400";
    documented(&["picky"], plain).run().expect(3, &[row, "choose a zebra first"]);
}

#[test]
fn a_declared_rule_that_does_not_hold_is_no_pass_unless_that_is_accepted() {
    let frozen = || declared(&["frozen"], plain);

    frozen().run().expect(3, &["[inconclusive] update of /api/frozen: no read or list shows its effect"]);
    frozen().known("undecided: update of /api/frozen").run().expect(0, &[]);
}

#[test]
fn a_job_that_removes_old_items_at_long_intervals_loses_nothing() {
    // The job runs during the outage, and not again until long after a new item is as old as the removed ones.
    let ended = declared(&["cleaned"], plain).faults(Faults::Outage(3..110)).run();
    assert!([0, 3].contains(&ended.status), "{ended}");
}

#[test]
fn ids_that_wrap_around_are_no_limit() {
    let ended = declared(&["wrapping"], plain).faults(Faults::None).run();
    ended.expect(3, &["of an earlier item, which is then gone"]);
}
