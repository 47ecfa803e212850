//! The fields of items, their views and their replicas, on single cells of the matrix. Each failure has its own words.

use test_needs::needs;

use super::matrix::{run, run_seeds};

#[needs(python3)]
#[test]
fn a_migration_that_erases_a_column_fails() {
    let evidence =
        ["POST /notes: the field `price` of an item has changed", "`price` should be 3, but is null"];
    run("plain/erases-price/upgrade").expect(1, &evidence);
}

#[needs(python3)]
#[test]
fn the_second_replica_is_read() {
    run("plain/replica-2-misses/restart").expect(1, &["a created item is lost at web-2:8000"]);
}

/// Without a read of single items, the pilot run fills the collection before it tries the replicas.
#[needs(python3)]
#[test]
fn writes_are_tried_at_the_replicas_of_a_collection_that_has_only_a_list() {
    run("https-next/replica-2-write-fails/restart").expect(1, &["at web-2:8000 gets status 500"]);
}

#[needs(python3)]
#[test]
fn a_replica_that_gets_no_write_is_no_pass() {
    run_seeds("quota/replica-2-write-fails/restart", 1).expect(3, &["no room for a further item"]);
}

#[needs(python3)]
#[test]
fn a_write_that_needs_a_condition_gets_one() {
    run("if-match/undoes-updates/restart").expect(1, &["an update is undone"]);
}

#[needs(python3)]
#[test]
fn an_id_is_taken_from_the_address_of_an_item() {
    run("hal/revives-deleted/restart").expect(1, &["a deleted item is back"]);
}

#[needs(python3)]
#[test]
fn a_list_is_filtered_by_the_parent_if_it_must_be() {
    run("default-parent/list-revives-deleted/restart").expect(1, &["a deleted item is back"]);
}

#[needs(python3)]
#[test]
fn a_new_version_may_add_pages_to_its_list() {
    run("offset/none/restyle").expect(0, &["data of /notes"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_each_view_and_each_write_is_judged_after_the_faults() {
    for (cell, evidence) in [
        ("plain/list-misses/restart", "a created item is missing from the list"),
        ("plain/page-fails-sometimes/restart", "gets status 500; it had status 200 before"),
        ("plain/replica-2-write-fails/restart", "at web-2:8000 gets status 500; that worked without faults"),
        ("plain/replica-2-undoes-updates-sometimes/restart", "an update is undone"),
    ] {
        run(cell).expect(1, &[evidence]);
    }
    run("plain/locks-old/upgrade")
        .expect(3, &["an item from before the end of the faults cannot be changed"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_what_changes_without_faults_is_listed() {
    for (cell, evidence) in [
        ("ageing-price/none/restart", "field `price` of /notes: it changes even without faults"),
        ("no-city/none/restyle", "lacks the field `city` of /notes"),
    ] {
        run(cell).expect(0, &[evidence]);
    }
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_server_that_contradicts_itself_is_no_pass() {
    for (defect, evidence) in [
        ("erases-title", "the answer to a create has its value, but no read or list does"),
        ("stale-read", "the read and the list disagree"),
        ("list-misses-sometimes", "it has only some of the created items"),
        ("renumbers", "the list has the item under another id"),
        ("page-fails", "page /: web-1:8000 gives status 500"),
        ("read-misses", "it finds no item, although a write to the same path does"),
        ("list-misses", "it is empty, although items were created"),
        ("list-erases-price", "one has its value, and the other has null"),
        ("read-erases-text", "one has its value, and the other has null"),
        ("locks-old", "a new item is locked against every change"),
        ("replica-2-misses", "it does not have the items of web-1:8000"),
    ] {
        run_seeds(&format!("plain/{defect}/always"), 1).expect(3, &[evidence]);
    }

    run_seeds("plain/delete-fails/always", 1).expect(1, &["delete of /notes keeps getting 5xx"]);

    // The first body of the update is refused for another reason.
    run_seeds("undocumented/locks-old/always", 1).expect(3, &["a new item is locked"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_no_style_or_schema_hides_a_total_loss() {
    let styles =
        "forced-deflate capitals slash-id https-next limit-403 token-400 pattern numbers undocumented";
    for style in styles.split(' ') {
        run(&format!("{style}/loses-all/restart")).expect(1, &["POST /notes: a created item is lost"]);
    }
}
