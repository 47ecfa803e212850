//! The keys of `http`, their errors, and the draft of `faultrun init`.

use test_needs::needs;
use test_support::quick_or_full;

use super::{PASSWORD, SERVER, assert_lacks, campaign, checked, declared, document, stack, web};
use crate::project::Project;

const NO_FAULTS: &str = "--faults none";
const CALM_RUN: &str = "campaign --seeds 1 --faults none";

#[needs(python3)]
#[test]
fn the_keys_refer_to_the_server_of_url() {
    let services = "
  other: {command: SERVER, ports: [8000]}
  web: {command: SERVER host}";
    let keys = "operations: 10, http: {url: 'http://web:8000', headers: {Host: shop.test}, openapi: spec.json, \
        pages: [/unlinked], skip: [/adm, /api/drafts]}";
    let project = stack(services, keys).with("spec.json", &document(&["notes", "drafts"]));
    let ended = campaign(&project, &format!("{NO_FAULTS} --verbose")).expect(
        0,
        &[
            "[held] pages: 6 pages of web-1:8000, other-1:8000\n",
            "of 10 planned operations",
            &checked("notes"),
        ],
    );
    assert_lacks(&ended, &["/api/drafts"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_data_replaces_a_document_unless_that_is_named() {
    for (key, uses_document) in [("", false), ("openapi: /openapi.json", true)] {
        let project =
            web("document", &format!("operations: 4, http: {{data: [{}], {key}}}", declared("own")))
                .with("openapi.json", &document(&["notes"]));
        let ended = campaign(&project, NO_FAULTS).expect(0, &[&checked("own")]);
        assert_eq!(ended.stdout.contains(&checked("notes")), uses_document, "{ended:?}");
    }
}

#[needs(python3)]
#[test]
fn invalid_sections_are_refused() {
    for (section, error) in [
        ("maybe", "expected `false`, or keys such as `url`"),
        ("{logn: /login}", "`login`"),
        ("{url: 'https://web'}", "without TLS or a path"),
        ("{url: 'http://wep:8000'}", "`web`"),
        ("{openapi: missing.json}", "missing.json"),
        ("{openapi: server.py}", "expected OpenAPI 3 or Swagger 2"),
        ("{pages: [about]}", "expected a path such as /notes"),
        ("{headers: {'A B': c}}", "invalid header `A B`"),
        ("{login: {basic: ann}}", "`basic` has no colon"),
        ("{login: {page: /login}}", "`page` needs `form`"),
        ("{login: {post: /login, token: '$['}}", "expected a JSON path"),
        ("{setup: [{get: /a, post: /a}]}", "a request has one of the keys"),
        ("{setup: [{post: /a, json: {}, body: b}]}", "only one of `json`, `body` and `form`"),
        ("{setup: ['/books/{book}']}", "`{book}` has no value"),
        ("{setup: [{post: /a, save: {id: $.id}}]}", "`{id}` is a placeholder of `data`"),
        ("{data: [{create: /a, list: /a}]}", "no `create` with `{marker}`"),
        ("{data: [{create: '/a/{marker}'}]}", "no `read` or `list`"),
        ("{data: [{create: '/a/{marker}', list: /a, update: /a}]}", "no `{value}` in its `update`"),
        ("{pages: [/]}, tests: 'true'", "`tests`"),
    ] {
        web("", &format!("http: {section}")).run(CALM_RUN).expect(2, &["cluster.yaml:3", error]);
    }
}

#[needs(python3)]
#[test]
fn a_declared_request_that_does_not_work_is_an_error_and_is_shown_as_it_was_sent() {
    // Placeholders can stand in keys.
    let data = |body: &str| format!("data: [{{create: {{post: /typo, {body}}}, list: /typo}}]");
    for (keys, parts) in [
        ("pages: [/typo]", ["an item of `pages` fails", "/typo"]),
        (&data("json: {a: {'{marker}': b}}"), ["a create gets status 404", r#"{"a":{"fr"#]),
        (&data("form: {'a{marker}': b}"), ["a create gets status 403", "afr"]),
    ] {
        let project = web("", &format!("first_start: saved, http: {{{keys}}}"));
        let ended = project.run(CALM_RUN).expect(2, &parts).expect(2, &["curl"]);
        assert_lacks(&ended, &["`first_start` has no effect"]);
    }
}

fn compose(options: &str) -> Project {
    Project::empty()
        .with(
            "compose.yaml",
            &format!("services:\n  web: {{command: {SERVER} {options}, ports: ['80:8000']}}"),
        )
        .with("server.py", include_str!("server.py"))
}

/// Removes the comment signs from the lines of the draft that begin with one of the `keys`, and from all nested lines.
fn uncommented(project: Project, keys: &[&str]) -> Project {
    keys.iter().chain(&["  "]).fold(project, |project, key| project.edited(&format!("# {key}"), key))
}

#[needs(python3)]
#[test]
fn the_draft_runs_as_it_is_and_uncommented() {
    let project = compose("token signup");
    project.run("init").expect(0, &["wrote cluster.yaml"]);
    campaign(&project, NO_FAULTS).expect(0, &["it shows only its login"]);
    let project = uncommented(project, &["url:", "login: {post", "setup:", "data:"])
        .edited("PASSWORD", PASSWORD)
        .edited("/notes", "/api/notes");
    campaign(&project, NO_FAULTS).expect(0, &[&checked("notes")]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_the_draft_has_a_login_by_form_without_its_password() {
    let project = compose(&format!("form, environment: {{ADMIN_PASSWORD: {PASSWORD}}}"));
    project.run("init").expect(0, &["the requests for an account"]);

    let project = project.edited("# login:", "login:").edited("\"ADMIN_PASSWORD\"", PASSWORD);
    campaign(&project, NO_FAULTS).expect(0, &["[held] pages"]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_the_draft_has_the_requests_of_a_document_in_the_project() {
    let project = compose("").with("openapi.json", &document(&["books"]));
    project.run("init").expect(0, &[]);
    campaign(&project, NO_FAULTS).expect(0, &[&checked("books")]);
    campaign(&uncommented(project, &["data:"]), NO_FAULTS).expect(0, &[&checked("books")]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_the_draft_has_a_parent_from_a_document_that_is_only_served() {
    let project = compose("document").with("served.json", &document(&["books", "books/{book}/notes"]));
    let project = project.with(
        "server.py",
        &include_str!("server.py").replace("/cluster/openapi.json", "/cluster/served.json"),
    );
    project.run("init").expect(0, &["the requests for 2 collections"]);

    campaign(&uncommented(project, &["url:", "setup:", "data:"]), NO_FAULTS)
        .expect(0, &["[held] data of /api/books: ", &checked("books/{books_1}/notes")]);
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_what_init_has_learned_works_as_settings() {
    let styles = [
        "sign-up",
        "admin-account",
        "existing-parent",
        "foreign-key",
        "token-prefix",
        "cookie-login",
        "basic-login",
    ];
    for style in &styles[..quick_or_full(3, styles.len())] {
        let compose = format!(
            "services:
  web:
    command: python3 -S /cluster/server.py 1 {style} none later
    environment: {{ADMIN_USER: ann, ADMIN_PASSWORD: {PASSWORD}}}
    volumes: ['notes:/data']
volumes: {{notes: {{}}}}"
        );
        let project = super::matrix::project().with("compose.yaml", &compose);
        std::fs::remove_file(project.path("cluster.yaml")).unwrap();
        project.run("init").expect(0, &["the requests for 1 collection"]);

        let draft = project.read("cluster.yaml");
        assert!(!draft.contains(PASSWORD), "{draft}");
        let keys = ["url:", "login:", "setup:", "data:", "  "];
        let edited = keys.iter().fold(draft, |text, key| text.replace(&format!("# {key}"), key));
        let edited = edited.replace("\"ADMIN_USER\"", "ann").replace("\"ADMIN_PASSWORD\"", PASSWORD);
        campaign(&project.with("cluster.yaml", &edited), NO_FAULTS).expect(0, &["[held] data of /"]);
    }
}

#[test]
fn init_can_be_repeated_until_its_draft_is_edited() {
    let project = Project::empty().with("compose.yaml", "services: {web: {image: 'shop:1'}}");
    project.run("init").expect(0, &["wrote cluster.yaml", "it cannot start yet", "faultrun pull"]);
    project.run("init").expect(0, &["it cannot start yet"]);

    project.edited("# url:", "url:").run("init").expect(2, &["cluster.yaml exists already"]);
}
