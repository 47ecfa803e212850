//! What the pilot run leaves out, so that the first seed begins early.

use test_needs::needs;

use super::{campaign, checked, document, web};

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_the_pilot_run_does_not_restart_a_large_application() {
    let project = web("large", "operations: 4").with("openapi.json", &document(&["notes"]));
    campaign(&project, "--verbose").expect(0, &["starts again within", &checked("notes")]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_a_large_application_without_a_database_begins_with_holds() {
    // Every seed reports the broken page.
    let project = web("large chokes:/about", "operations: 4").with("openapi.json", &document(&["notes"]));
    project.run("campaign --jobs 1 --fail-fast --faults hold_threads").expect(1, &["FAIL  seed 8"]);
}
