//! What the client finds with no settings: a document, an account, and parents.

use test_needs::needs;

use super::matrix::run;
use super::{PASSWORD, assert_lacks, campaign, checked, document, web};

const NO_FAULTS: &str = "--faults none";

#[needs(python3)]
#[test]
fn a_document_is_found_under_the_docs_or_by_their_page() {
    for options in ["under-docs", "swagger-ui"] {
        // Under this name, the file in the folder does not count as a document.
        let project = web(options, "operations: 4").with("openapi.json", &document(&["notes"]));
        let project = project
            .with("server.py", &include_str!("server.py").replace("openapi.json\") as", "served\") as"));
        std::fs::rename(project.path("openapi.json"), project.path("served")).unwrap();

        campaign(&project, NO_FAULTS).expect(0, &[&checked("notes")]);
    }
}

#[needs(python3)]
#[test]
fn a_document_in_the_project_is_used_if_the_server_has_its_paths() {
    let project = web("", "operations: 4").with("openapi.json", &document(&["notes"]));
    campaign(&project, NO_FAULTS).expect(0, &[&checked("notes")]);

    let project = project.with("openapi.json", &document(&["notes"]).replace("/api/", "/other/"));
    campaign(&project, NO_FAULTS)
        .expect(0, &["the document openapi.json: web-1:8000 does not seem to have its paths"]);
}

#[needs(python3)]
#[test]
fn the_client_signs_up_and_logs_in() {
    let ended = run("sign-up/loses-all/restart").expect(1, &["a created item is lost", "Authorization: ***"]);
    assert_lacks(&ended, &["Only-for"]);
}

#[needs(python3)]
#[test]
fn the_account_in_the_environment_of_the_service_is_used_and_masked() {
    assert_lacks(&run("admin-account/loses-all/restart").expect(1, &["a created item is lost"]), &[PASSWORD]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_parents_are_taken_from_lists() {
    run("existing-parent/loses-all/restart").expect(1, &["a created item is lost", "/books/b7/notes"]);
    run("foreign-key/loses-all/restart").expect(1, &["a created item is lost", r#""author_id":41"#]);
}
