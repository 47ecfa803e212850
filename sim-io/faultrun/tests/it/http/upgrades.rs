//! Pages and data after an upgrade.

use super::{assert_lacks, campaign, checked, declared, document, stack, web};
use crate::project::Ended;

const CAUSE: &str = "the upgrade fails even without a fault";

/// `http` has the keys of that section, and `options` are those of the new version.
fn upgraded(http: &str, options: &str) -> Ended {
    let upgrade = format!("upgrade: {{web: {{command: 'SERVER {options}'}}}}");
    campaign(&web("", &format!("operations: 10, settle: 1s, http: {{{http}}}, {upgrade}")), "")
}

fn after_upgrade(name: &str, options: &str) -> Ended {
    upgraded(&format!("data: [{}]", declared(name)), options)
}

#[test]
fn a_new_version_may_drop_pages_and_collections() {
    let dropped = "a fresh installation of the new version lacks /about";
    after_upgrade("notes", "drops:/about").expect(0, &[dropped, &checked("notes"), "[held] upgrade"]);
    after_upgrade("notes", "drops:/api/notes")
        .expect(0, &["[not_applicable] data of /api/notes: the new version lacks it"]);
}

#[test]
fn it_may_move_a_page() {
    let ended = upgraded("", "moves:/about").expect(0, &["[held] pages", "got a redirect to /app"]);
    assert_lacks(&ended, &["lacks /about"]);
}

#[test]
fn it_must_answer_and_keep_the_data() {
    after_upgrade("notes", "failing")
        .expect(1, &["gets status 500", CAUSE, "[broken] pages", "[broken] upgrade"]);
    after_upgrade("notes", "forgets")
        .expect(1, &["a created item is lost", CAUSE, "[broken] data of /api/notes", "[broken] upgrade"]);
}

#[test]
fn what_a_fresh_installation_has_must_work_after_the_upgrade() {
    upgraded("", "breaks:/about").expect(1, &[CAUSE, "a fresh installation of the new version serves it"]);

    // Without the book of the set-up, a create gets status 404.
    let setup = "setup: [{post: /api/books, json: {title: first}, save: {book: $.id}}]";
    upgraded(&format!("{setup}, data: [{}]", declared("books/{book}/notes")), "forgets")
        .expect(1, &[CAUSE, "[broken] data of /api/books/{book}/notes"]);
}

#[test]
#[ignore = "slow"]
fn slow_a_new_version_without_a_working_page_is_no_pass() {
    for options in ["drops:/", "moves:/", "fatal", "fatal only-migrates"] {
        upgraded("", options)
            .expect(3, &["[refused] pages: no page of web-1:8000 works", "[refused] upgrade"]);
    }
}

#[test]
#[ignore = "slow"]
fn slow_without_a_fresh_installation_only_a_minor_page_may_change() {
    let options = "only-migrates drops:/about";
    upgraded("", options).expect(0, &["[held] pages", "[inconclusive] changed pages: "]);
    upgraded("pages: [/about]", options).expect(3, &["[inconclusive] pages: "]);
}

#[test]
fn a_fresh_installation_that_waits_for_its_installer_excuses_nothing() {
    after_upgrade("notes", "wizard drops:/api/notes").expect(3, &["[inconclusive] data of /api/notes: "]);
}

#[test]
fn a_plain_command_may_drop_only_what_it_lacks_when_fresh() {
    for (options, status) in [("drops:/about", 0), ("breaks:/about", 1)] {
        let project = web("", &format!("operations: 4, upgrade: {{web: 'SERVER {options}'}}"));
        campaign(&project, "--faults upgrade").expect(status, &["GET /about"]);
    }
}

#[test]
fn errors_of_an_old_replica_during_the_upgrade_are_noted() {
    let services = "
  migrate: {command: 'true', volumes: [schema:/schema]}
  web:
    command: SERVER old-schema
    volumes: [schema:/schema]
    deploy: {replicas: 2}
    depends_on: {migrate: {condition: service_completed_successfully}}";
    let upgrade = "upgrade: {migrate: {command: touch /schema/2}, web: {command: SERVER}}";
    let keys = format!("shared_volumes: [schema], first_start: fresh, {upgrade}");
    let note = "web answered with status 500 during the upgrade, although no fault had struck";
    stack(services, &keys).run("campaign --seeds 1").expect(0, &[note]);
}

#[test]
fn a_new_version_may_drop_a_port_that_is_not_published() {
    let project = web("metrics", "operations: 4, upgrade: {web: {command: SERVER}}");
    campaign(&project, "").expect(0, &["lacks web-1:9100", "[held] pages", "[held] upgrade"]);
}

#[test]
fn the_items_of_the_setup_must_stay_with_their_values() {
    let setup = "setup: [{post: /api/notes, json: {title: Zoë, extra: 7}}]";
    let http = format!("{setup}, data: [{}]", declared("notes"));

    upgraded(&http, "").expect(0, &["items of `setup` stay"]);
    upgraded(&http, "ascii").expect(1, &["POST /api/notes: an item of `setup` is lost", "Zoë"]);
    upgraded(&http, "erases-extra")
        .expect(1, &["an item of `setup` has changed", "`extra` should be 7, but is null"]);
}

#[test]
fn a_fresh_installation_excuses_a_refusal_only_if_the_request_may_have_changed() {
    after_upgrade("notes", "POST:422").expect(0, &["new version lacks POST /api/notes"]);
    after_upgrade("notes", "POST:409").expect(3, &["POST /api/notes gets status 409"]);

    let keys = "operations: 4, upgrade: {web: {command: 'SERVER document PATCH:422'}}";
    let same_document = web("document", keys).with("openapi.json", &document(&["notes"]));
    campaign(&same_document, "").expect(3, &["after the upgrade, PATCH /api/notes/"]);
}
