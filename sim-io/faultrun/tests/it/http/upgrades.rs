//! The HTTP client in the upgrade of a real service.

use test_needs::needs;

use super::{campaign, declared, stack, web};
use crate::project::Ended;

const CAUSE: &str = "the upgrade fails even without a fault";

/// `options` are those of the new version.
fn after_upgrade(options: &str) -> Ended {
    let upgrade = format!("upgrade: {{web: {{command: 'SERVER {options}'}}}}");
    let keys = format!("operations: 4, settle: 1s, http: {{data: [{}]}}, {upgrade}", declared("notes"));
    campaign(&web("", &keys), "")
}

#[needs(python3)]
#[test]
fn a_new_version_must_answer_and_keep_the_data() {
    let works_when_fresh = "on empty disks, the new version serves it";
    after_upgrade("breaks:/about")
        .expect(1, &[CAUSE, works_when_fresh, "[broken] pages", "[broken] upgrade"]);
    after_upgrade("forgets")
        .expect(1, &["a created item is lost", CAUSE, "[broken] data of /api/notes", "[broken] upgrade"]);
}

#[needs(python3)]
#[test]
fn a_new_version_may_drop_a_port_that_is_not_published() {
    let project = web("metrics", "operations: 4, upgrade: {web: {command: SERVER}}");
    campaign(&project, "").expect(0, &["lacks web-1:9100", "[held] pages", "[held] upgrade"]);
}

#[needs(python3)]
#[test]
fn a_plain_command_may_drop_only_what_it_lacks_when_fresh() {
    for (options, status) in [("drops:/about", 0), ("breaks:/about", 1)] {
        let project = web("", &format!("operations: 4, upgrade: {{web: 'SERVER {options}'}}"));
        campaign(&project, "--faults upgrade").expect(status, &["GET /about"]);
    }
}

#[needs(python3)]
#[test]
fn a_first_start_that_fails_excuses_nothing() {
    after_upgrade("only-migrates drops:/api/notes")
        .expect(3, &["[inconclusive] data of /api/notes: after the upgrade"]);
}

#[needs(python3)]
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
    let note = "web answered with status 500 during the upgrade, although no fault had been injected";
    stack(services, &keys).run("campaign --seeds 1").expect(0, &[note]);
}
