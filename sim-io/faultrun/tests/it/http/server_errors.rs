//! Operations that keep getting 5xx without faults.

use test_needs::needs;

use super::{campaign, checked, document, web};
use crate::project::Project;

fn documented(options: &str, collections: &[&str]) -> Project {
    web(&format!("document {options}"), "operations: 4, known: []")
        .with("openapi.json", &document(collections))
}

#[needs(python3)]
#[test]
fn it_is_a_failure_until_it_is_known_or_needs_the_internet() {
    let project = documented("fails:/api/orders", &["notes", "orders"]);
    let parts = [
        "GET /api/orders at web-1:8000 gets status 500 even without faults",
        "curl ",
        "no such table",
        "[broken] data of /api/orders",
        &checked("notes"),
    ];
    campaign(&project, "--faults none").expect(1, &parts);

    let known = "['server error: page /api/orders keeps getting 5xx', 'undecided: data of /api/orders']";
    let accepted = campaign(&project.edited("[]", known), "--faults none").expect(0, &[]);
    super::assert_lacks(&accepted, &["cannot pass"]);

    campaign(&documented("calls-out:/api/orders", &["notes", "orders"]), "--faults none")
        .expect(0, &["no exchange rates", "only some seeds have this check"]);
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
    let check = format!("replay found/{} --nearby 1", saved.display());

    let released = crate::fixes::without_broken_check(&project.read(&format!("found/{}", saved.display())));

    let project = project.with("old.json", &released).edited("breaks:/about", "drops:/about");
    project.run(&check).expect(3, &["page /about"]);
    project.run("replay old.json --nearby 1").expect(3, &["page /about"]);

    let project = project.edited("drops:/about", "");
    project.run("replay old.json --nearby 1").expect(0, &["not found"]);
    project.run(&check).expect(0, &["does not count against this fix", "not found"]);
}
