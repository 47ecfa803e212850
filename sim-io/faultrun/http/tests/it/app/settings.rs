//! The places of a document, and requests of the cluster file that do not work.

use faultrun_http::plan::request::{Body, JsonPath, Method, Request as Template};
use faultrun_http::plan::{Candidate, Document, ProjectDocument, Server};
use serde_json::json;
use sim_io::NodeId;

use super::{candidate, checked, document, documented, only_pages, plain, post, with_data};
use crate::harness::{Campaign, Faults, Process, Request, Response};

#[test]
fn a_document_is_found_under_the_docs_or_by_their_page() {
    for (place, has_page) in [("/docs/openapi.json", false), ("/v7/schema", true)] {
        let special = move |_: &Process, request: &Request| match request.path.as_str() {
            "/docs" if has_page => {
                Some(Response::html(200, "<script>SwaggerUIBundle({url: '/v7/schema'})</script>"))
            }
            path => (path == place).then(|| Response::json(200, document(&["notes"]))),
        };
        only_pages(special).faults(Faults::None).run().expect(0, &[&checked("notes")]);
    }
}

#[test]
fn a_document_in_the_project_is_used_if_the_server_has_its_paths() {
    let unused = "the document openapi.json: web:8000 does not seem to have its paths";
    for (folder, says) in [("/api/", &*checked("notes")), ("/other/", unused)] {
        let text = document(&["notes"]).to_string().replace("/api/", folder);
        let file = ProjectDocument { name: "openapi.json".to_owned(), text };

        let campaign = only_pages(plain).http(|http| http.project_documents.push(file));
        campaign.faults(Faults::None).run().expect(0, &[says]);
    }
}

#[test]
fn data_replaces_a_document_unless_that_is_named() {
    let campaign = || with_data(documented(&["notes"], plain), vec![candidate("own")]).faults(Faults::None);
    campaign().run().expect(0, &[&checked("own")]).lacks(&["data of /api/notes"]);

    let named = campaign().http(|http| http.document = Some(Document::Served("/openapi.json".to_owned())));
    named.run().expect(0, &[&checked("own"), &checked("notes")]);
}

#[test]
fn a_declared_request_that_does_not_work_is_an_error() {
    let app = || only_pages(plain);
    let data = |notes: Candidate| with_data(app(), vec![notes]);
    let notes = || candidate("notes");

    let closed_port = Server { node: NodeId(1), port: 8001, authority: "web:8001".to_owned() };
    let mut saving = post("/api/notes", json!({}));
    saving.saves.push(("{user}".to_owned(), JsonPath::parse("$.user").unwrap()));
    let create = post("/typo/notes", json!({"title": "{marker}"}));
    let update = Template::new(Method::Patch, "/typo/notes/{id}", Body::Json(json!({"text": "{value}"})));

    let cases: [(Campaign, &str); 8] = [
        (app().http(|http| http.server = Some(closed_port)), "`url` fails"),
        (app().http(|http| http.pages.push("/typo".to_owned())), "an item of `pages` fails"),
        (app().http(|http| http.document = Some(Document::Served("/typo".to_owned()))), "`openapi` fails"),
        (app().http(|http| http.setup.push(post("/typo", json!({})))), "a request of `setup` fails"),
        (app().http(|http| http.setup.push(saving)), "an answer without `$.user`"),
        (data(Candidate { creates: vec![create], ..notes() }), "a create gets status 404"),
        (data(Candidate { read: Some(Template::get("/typo/notes/{id}")), ..notes() }), "/typo/notes/"),
        (data(Candidate { updates: vec![update], ..notes() }), "/typo/notes/"),
    ];
    for (campaign, error) in cases {
        campaign.run().expect(2, &[error, "curl"]);
    }
}
