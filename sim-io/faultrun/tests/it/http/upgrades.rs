//! Pages and data after an upgrade.

use super::{checked, declared, web};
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
