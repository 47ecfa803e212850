//! Pages and data after an upgrade.

use super::{checked, declared, stack, web};
use crate::project::Ended;

fn after_upgrade(name: &str, option: &str) -> Ended {
    let keys =
        format!("http: {{data: [{}]}}, upgrade: {{web: {{command: SERVER {option}}}}}", declared(name));
    web("", &keys).run("campaign --seeds 1")
}

#[test]
fn a_new_version_may_drop_pages_and_collections() {
    let parts =
        ["after the upgrade, GET /about", "got status 404", &checked("notes"), "checked: the upgrade"];
    after_upgrade("notes", "drops:/about").expect(0, &parts);
    after_upgrade("notes", "drops:/api/notes").expect(0, &["POST /api/notes, which the new version lacks"]);
}

#[test]
fn it_must_answer_and_keep_the_data() {
    const CAUSE: &str = "the upgrade fails even without a fault";
    after_upgrade("notes", "failing").expect(1, &["gets status 500", CAUSE]);
    after_upgrade("notes", "forgets").expect(1, &["a created item is lost", CAUSE]);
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
