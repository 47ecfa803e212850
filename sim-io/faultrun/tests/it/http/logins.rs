//! Each kind of login, and its secrets. The sessions of the server end after nine requests, and with its process.

use test_needs::needs;

use super::{PASSWORD, TOKEN, assert_lacks, campaign, checked, declared, web, with_late_kill};

const FORM: &str = "{page: /login, form: {user: ann, password: PASSWORD}}";

#[needs(python3)]
#[test]
fn a_token_is_renewed_and_the_setup_saves_values() {
    let setup = "[/signup, {post: /api/books, json: {title: first}, save: {book: $.id}}]";
    let name = "books/{book}/notes";
    let project = web(
        "token signup",
        &format!("operations: 20, http: {{login: {TOKEN}, setup: {setup}, data: [{}]}}", declared(name)),
    );
    campaign(&project, "").expect(0, &[&checked(name)]);
    assert_lacks(&project.run("logs 1").expect(0, &["status 401"]), &["/signup"]);

    // This seed makes the first start, and so the set-up.
    project.run("replay 4 --faults none").expect(0, &[]);
}

#[needs(python3)]
#[test]
fn forms_are_sent_with_their_cookies_and_hidden_fields() {
    let post = "{create: {page: /new, form: {title: '{marker}'}}, read: '/api/posts/{id}'}";
    let upload = "{create: {post: /api/files, files: {file: {name: '{marker}.txt', content: '{value}'}}}, list: /api/files}";
    let text =
        "{create: {put: /api/texts, body: '{marker} {number} {uuid}'}, id: $.id, read: '/api/texts/{id}'}";
    campaign(
        &web("form", &format!("operations: 20, http: {{login: {FORM}, data: [{post}, {upload}, {text}]}}")),
        "",
    )
    .expect(
        0,
        &[
            "[held] pages: 3 pages of web-1:8000",
            "/new: created items stay; fields keep their values (title)\n",
            "[held] data of /api/files: created items stay, once",
            "[held] data of PUT /api/texts: created items stay",
        ],
    );
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_no_output_of_a_failure_has_a_secret() {
    let token = TOKEN.replace("token:", "header: 'X-Auth: {token}', token:");
    let all = format!("[{{basic: 'ann:PASSWORD'}}, {{headers: {{X-Api-Key: PASSWORD}}}}, {token}]");
    // The server repeats the password in its answers.
    let data = "{create: {post: /api/lost, json: {title: '{marker}', password: PASSWORD}}, list: /api/lost}";
    for (options, login, masked) in
        [("basic key token x-auth", &*all, "X-Auth: ***"), ("form", FORM, "Cookie: ***")]
    {
        let project =
            web(options, &format!("operations: 6, settle: 1s, http: {{login: {login}, data: [{data}]}}"));
        let secrets = [PASSWORD, "YW5uOlpxN3B3NEt4OXY"];
        let report = with_late_kill(&project).expect(1, &["a created item is lost", masked]);
        assert_lacks(&report, &secrets);
        assert_lacks(&report, &["t0ken"]);
        assert_lacks(&project.run("logs timeline.json").expect(1, &["/login"]), &secrets);
        let traced = project.run("replay timeline.json --trace --all --json run.json --html run.html");
        assert_lacks(&traced.expect(1, &[]), &secrets);
        for file in ["timeline.json", "run.json", "run.html"] {
            secrets
                .iter()
                .for_each(|secret| assert!(!project.read(file).contains(secret), "{secret} in {file}"));
        }
    }
}

#[needs(python3)]
#[test]
fn a_wrong_password_is_an_error() {
    for (option, login, cause) in [
        ("token", TOKEN, "status 401"),
        ("form", FORM, "the same form again"),
        ("basic", "{basic: 'ann:PASSWORD'}", "status 401"),
    ] {
        let project = web(option, &format!("http: {{login: {login}}}")).edited(PASSWORD, "Wr0ngPw81x");
        assert_lacks(
            &project.run("campaign --seeds 1").expect(2, &["the login fails", cause, "curl"]),
            &["Wr0ngPw81x"],
        );
    }
}
