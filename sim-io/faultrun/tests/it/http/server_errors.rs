//! Operations that keep getting 5xx without faults.

use test_needs::needs;
use test_support::quick_or_full;

use super::{assert_lacks, campaign, checked, document, web};
use crate::project::Project;

fn documented(options: &str, collections: &[&str]) -> Project {
    web(&format!("document {options}"), "operations: 4").with("openapi.json", &document(collections))
}

#[needs(python3)]
#[test]
fn it_is_no_failure_if_it_is_known_or_needs_the_internet() {
    // The server does not serve the document, so this is also the test of one in the project.
    let known =
        "known: ['server error: page /api/orders keeps getting 5xx', 'undecided: data of /api/orders']";
    let project = web("fails:/api/orders calls-out:/api/rates", &format!("operations: 4, {known}"))
        .with("openapi.json", &document(&["notes", "orders", "rates"]));

    let parts = ["KNOWN", "no exchange rates", "only some seeds have this check", &checked("notes")];
    assert_lacks(&campaign(&project, "--faults none").expect(0, &parts), &["cannot pass"]);
}

#[needs(python3)]
#[test]
fn a_page_that_fails_once_items_exist_is_fixed_only_if_it_works() {
    let project = documented("chokes:/about", &["notes"]);
    project
        .run("shrink 1 --faults none --jobs 1 --out bug.json")
        .expect(1, &["GET /about at web-1:8000 gets status 500"]);

    let project = project.edited("chokes:", "drops:");
    project.run("replay bug.json --nearby 1").expect(3, &["page /about"]);
    project.edited("drops:/about", "").run("replay bug.json --nearby 1").expect(0, &["not found"]);
}

#[needs(python3)]
#[test]
fn a_worse_failure_comes_first_and_is_not_fixed_by_removing_its_page() {
    let project = documented("breaks:/about fails:/api/orders", &["notes", "orders"]);
    campaign(&project, "--corpus found").expect(1, &["GET /about at web-1:8000 gets status 404"]);
    let saved = project.path("found").read_dir().unwrap().next().unwrap().unwrap().file_name();
    let saved = format!("found/{}", saved.display());

    // The full size also has the file in the form of release 89ce7dbb.
    let released = crate::fixes::without_broken_check(&project.read(&saved));
    let project = project.with("old.json", &released).edited("breaks:/about", "drops:/about");
    let check = |project: &Project, file: &str| project.run(&format!("replay {file} --nearby 1"));
    let released_file = quick_or_full(None, Some("old.json"));

    for file in released_file.into_iter().chain([&*saved]) {
        check(&project, file).expect(3, &["page /about"]);
    }

    let project = project.edited("drops:/about", "");
    check(&project, &saved).expect(0, &["does not count against this fix", "not found"]);
    if let Some(file) = released_file {
        check(&project, file).expect(0, &["not found"]);
    }
}
