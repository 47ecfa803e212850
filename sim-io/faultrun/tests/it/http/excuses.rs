//! Only a run without faults excuses a missing item, and what is wrong in such a run is no pass.

use test_needs::needs;

use super::{WEB, assert_lacks, campaign, checked, declared, document, outage, replay, web};
use crate::project::Project;

const LOST: &str = "a created item is lost";

fn with_data(options: &str, name: &str) -> Project {
    web(options, &format!("operations: 20, settle: 1s, http: {{data: [{}]}}", declared(name)))
}

fn documented(names: &[&str]) -> Project {
    web("document", "operations: 20, settle: 1s").with("openapi.json", &document(names))
}

#[needs(python3)]
#[test]
fn items_that_always_expire_are_no_failure_and_no_pass() {
    let project = with_data("", "expiring");
    campaign(&project, "").expect(
        3,
        &[
            "[not_applicable] data of /api/expiring: its items have expired, as they do without faults",
            "[not_applicable] old items of /api/expiring: ",
        ],
    );
}

#[needs(python3)]
#[test]
fn items_that_expire_only_after_a_crash_are_lost() {
    // The first loses its new items, and the second its old ones too.
    for name in ["volatile", "fading"] {
        let project = with_data("", name);
        replay(&project, &outage(&project, 1, WEB, 1..2)).expect(1, &[&format!("POST /api/{name}: {LOST}")]);
    }
}

#[needs(python3)]
#[test]
fn a_loss_without_faults_fails_and_can_be_known() {
    let project = with_data("", "leaky").edited("settle:", "known: [], settle:");
    let evidence = format!("even without faults, POST /api/leaky: {LOST}");
    campaign(&project, "").expect(1, &[&evidence, "[broken] data of /api/leaky", "[held] pages"]);

    let project = project.edited("known: []", &format!("known: ['stored data: POST /api/leaky: {LOST}']"));
    campaign(&project, "").expect(0, &[]);
}

#[needs(python3)]
#[test]
fn a_guessed_collection_that_works_hides_no_defect_of_another() {
    let project = documented(&["notes", "leaky-soft", "sieve", "doubling-page"]);
    let broken = ["leaky-soft", "sieve", "doubling-page"].map(|name| format!("[broken] data of /api/{name}"));

    campaign(&project, "").expect(1, &broken.each_ref().map(String::as_str)).expect(1, &[&checked("notes")]);
}

#[needs(python3)]
#[test]
fn a_store_may_keep_only_its_newest_items() {
    campaign(&with_data("", "recent"), "").expect(0, &[&checked("recent"), "which is taken for a limit"]);
}

#[needs(python3)]
#[test]
fn a_guess_that_fails_costs_no_pass_and_one_row_for_each_cause() {
    let project = documented(&["notes", "picky-a", "picky-b", "picky-c", "listed-leaky"]);
    let refused =
        "[not_applicable] data of /api/picky-a and 2 more: a create gets status 400: {\"error\":\"choose";
    let incomplete = "[not_applicable] data of /api/listed-leaky: created items go missing without faults";

    let ended = campaign(&project, "").expect(0, &[&checked("notes"), refused, incomplete]);
    assert_lacks(&ended, &["data of /api/picky-b"]);
}

#[needs(python3)]
#[test]
fn a_declared_rule_that_does_not_hold_is_no_pass_unless_that_is_accepted() {
    let project = with_data("", "frozen").edited("settle:", "known: [], settle:");
    campaign(&project, "")
        .expect(3, &["[inconclusive] update of /api/frozen: no read or list shows its effect"]);

    let project = project.edited("known: []", "known: ['undecided: update of /api/frozen']");
    campaign(&project, "").expect(0, &[]);
}

#[needs(python3)]
#[test]
fn a_limit_for_each_hour_is_awaited() {
    campaign(&web("hourly", "operations: 60"), "").expect(0, &["[held] pages"]);
}

#[needs(python3)]
#[test]
fn writes_that_stay_throttled_are_no_pass() {
    let project = with_data("throttles-writes", "notes");
    campaign(&project, "").expect(3, &["[rate_limited] data of /api/notes: ", "[held] pages"]);
}

#[needs(python3)]
#[test]
fn a_job_that_removes_old_items_at_long_intervals_loses_nothing() {
    // The job runs during the outage, and not again until long after a new item is as old as the removed ones.
    let project = with_data("", "cleaned");
    let ended = replay(&project, &outage(&project, 1, WEB, 3..110));
    assert!([0, 3].contains(&ended.status), "{ended:?}");
}

#[needs(python3)]
#[test]
fn ids_that_wrap_around_are_no_limit() {
    campaign(&with_data("", "wrapping"), "--faults none")
        .expect(3, &["of an earlier item, which is then gone"]);
}
