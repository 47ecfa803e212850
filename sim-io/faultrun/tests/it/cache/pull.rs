//! `pull`, from stand-ins for the engines and from registries on loopback.

use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt;

use serde_json::json;
use sim_images::Digest;

use super::User;
use super::sample::{Sample, gzip};
use super::server::{Repository, Request, Response, Server};

const FILES: &str = "a=1 b=2";
/// `me:secret`
const LOGIN: &str = "bWU6c2VjcmV0";

fn app() -> Sample {
    Sample::of(&["a=1", "b=2"])
}

fn is_for_last_layer(request: &Request) -> bool {
    request.path.ends_with(&Digest::of(&gzip(&app().layers[1])).to_string())
}

impl User {
    fn with_script(self, name: &str, script: &str) -> Self {
        let path = format!("bin/{name}");
        let user = self.with(&path, format!("#!/bin/sh\n{script}"));
        fs::set_permissions(user.0.path(&path), Permissions::from_mode(0o755)).unwrap();
        user
    }

    /// An engine that has the image `name` in the file `COMMAND.tar`, and logs its arguments.
    pub(super) fn with_engine(self, command: &str, name: &str, sample: &Sample) -> Self {
        let script = format!(
            r#"echo "$*" >>{command}.log
            case "$*" in
            "image inspect --format {{{{.Id}}}} {name}") echo {} ;;
            "save {name}") exec /bin/cat {command}.tar ;;
            *) echo "No such image" >&2; exit 1 ;;
            esac"#,
            sample.digest()
        );
        self.with_script(command, &script).with(&format!("{command}.tar"), sample.saved(&[name]))
    }

    #[track_caller]
    fn pulls(&self, server: &Server) {
        let name = format!("{}/app:1", server.host);
        self.run(&format!("pull {name}")).expect(0, &["pulled "]);
        assert_eq!(self.files(&name), FILES);
    }
}

#[test]
fn an_image_is_downloaded_once_for_this_platform() {
    let (user, server) = (User::new(), Server::of(&app()));
    user.pulls(&server);
    assert!(server.requests().iter().any(is_for_last_layer));
    user.run(&format!("pull {}/app:1", server.host)).expect(0, &["is up to date"]);
    assert!(!server.requests().iter().any(is_for_last_layer));

    let pinned =
        format!("pull {}/app:9@{}", server.host, Repository::of(&app()).index["digest"].as_str().unwrap());
    user.run(&pinned).expect(0, &["pulled "]);
    server.requests();
    user.run(&pinned).expect(0, &["is up to date"]);
    assert_eq!(server.requests().len(), 0);
}

#[test]
fn a_failure_does_not_stop_the_other_images() {
    let (user, Server { host, .. }) = (User::new(), Server::of(&app()));
    let ended = user.run(&format!("pull {host}/app:2 {host}/app:1"));
    let ended =
        ended.expect(2, &["cannot pull ", "answers 404 Not Found: unknown", "pulled ", "1 of 2 images"]);
    assert!(!ended.stderr.contains('\x1b') && !ended.stderr.contains("\nhelp: x"), "{ended:?}");
}

#[test]
fn every_download_is_checked() {
    let repository = Repository::of(&app());
    let pinned = repository.index["digest"].as_str().unwrap().to_owned();
    // The index, the manifest, the configuration and the two layers.
    for changed in 1..=5 {
        let (repository, mut count) = (repository.clone(), 0);
        let server = Server::start(move |request| {
            let mut response = repository.answer(request);
            count += usize::from(request.path != "/v2/");
            // In a layer, this byte is part of gzip's time stamp.
            response.body[5] ^= u8::from(count == changed);
            response
        });
        let (user, name) = (User::new(), format!("{}/app@{pinned}", server.host));
        user.run(&format!("pull {name}")).expect(2, &["wrong digest"]);
        assert!(user.image(&name).unwrap_err().is_missing());
    }
    let server = Server::of(&app());
    User::new().run(&format!("pull {}/app:1 --max-size 100", server.host)).expect(2, &["larger than 100 B"]);
    assert!(!server.requests().iter().any(is_for_last_layer));
}

#[test]
fn errors_and_broken_connections_are_retried() {
    for supports_ranges in [true, false] {
        let (repository, mut attempt) = (Repository::of(&app()), 0);
        let server = Server::start(move |request| {
            let mut response = repository.answer(request);
            if !is_for_last_layer(request) {
                return response;
            }
            attempt += 1;
            match (attempt, request.header("range")) {
                (1, "") => return Response::new(503, ""),
                (2, "") => response.cut = 30,
                (3, "bytes=30-") if supports_ranges => {
                    let range = format!("bytes 30-{}/*", response.body.len() - 1);
                    return Response::new(206, &response.body[30..]).with("content-range", &range);
                }
                (3, "bytes=30-") => {}
                _ => return Response::new(400, ""),
            }
            response
        });
        User::new().pulls(&server);
    }
    let quota = Server::start(|_| Response::new(429, "").with("retry-after", "3600"));
    User::new().run(&format!("pull {}/app:1", quota.host)).expect(2, &["answers 429 Too Many Requests"]);
}

/// A registry whose tokens are valid for two requests. `may_pull` decides who gets one.
fn with_tokens(may_pull: fn(&Request) -> bool) -> Server {
    let (repository, mut issued, mut uses) = (Repository::of(&app()), 0, 0);
    Server::start(move |request| {
        if request.path.starts_with("/token") {
            let fields = format!("{}{}", request.path, request.body).replace("%3A", ":");
            if !may_pull(request) || !fields.contains("scope=repository:app:pull&service=test") {
                return Response::new(401, "");
            }
            (issued, uses) = (issued + 1, 0);
            let key = ["token", "access_token"][issued % 2];
            return Response::new(200, json!({ key: format!("secret-{issued}") }).to_string());
        }
        uses += 1;
        if request.header("authorization") == format!("Bearer secret-{issued}") && uses <= 2 {
            return repository.answer(request);
        }
        let challenge = format!(
            r#"Bearer realm="http://{}/token",service="test",scope="repository:app:pull""#,
            request.header("host")
        );
        Response::new(401, "").with("www-authenticate", &challenge)
    })
}

#[test]
fn tokens_are_fetched_with_the_users_credentials_and_renewed() {
    const DOCKER: &str = "home/.docker/config.json";
    /// `me:old`
    const OLD: &str = "bWU6b2xk";
    let public = with_tokens(|request| request.header("authorization").is_empty());
    User::new().pulls(&public);
    User::new()
        .with_script("docker-credential-test", r#"read -r host; echo '{"Username":"","Secret":""}'"#)
        .with(DOCKER, json!({ "auths": { &public.host: { "auth": OLD } }, "credsStore": "test" }).to_string())
        .pulls(&public);

    let server = with_tokens(|request| {
        request.header("authorization") == format!("Basic {LOGIN}")
            || request.body.contains("refresh_token=mine")
    });
    let host = server.host.as_str();
    let helper = format!(
        r#"read -r host; [ "$1 $host" = "get {host}" ] && echo '{{"Username":"me","Secret":"secret"}}'"#
    );
    for (file, config) in [
        (DOCKER, json!({ "auths": { host: { "auth": LOGIN } } })),
        (DOCKER, json!({ "auths": { host: { "identitytoken": "mine" } } })),
        (DOCKER, json!({ "auths": { host: {} }, "credsStore": "test" })),
        (DOCKER, json!({ "auths": { host: { "auth": OLD } }, "credsStore": "test" })),
        (DOCKER, json!({ "auths": { host: { "auth": "" } }, "credsStore": "test" })),
        (DOCKER, json!({ "auths": { host: { "auth": LOGIN, "identitytoken": "" } }, "credsStore": "" })),
        (DOCKER, json!({ "auths": { host: { "auth": LOGIN } }, "credsStore": "missing" })),
        (DOCKER, json!({ "credHelpers": { host: "test" }, "credsStore": "other" })),
    ] {
        User::new()
            .with_script("docker-credential-test", &helper)
            .with(file, config.to_string())
            .pulls(&server);
    }
    let pull = format!("pull {host}/app:1");
    let podman = User::new().with("auth.json", json!({ "auths": { host: { "auth": LOGIN } } }).to_string());
    assert!(podman.command(&pull).env("REGISTRY_AUTH_FILE", "auth.json").output().unwrap().status.success());
    let config = podman.0.read("auth.json");
    assert!(podman.command(&pull).env("DOCKER_AUTH_CONFIG", config).output().unwrap().status.success());

    // A name with a slash would be a path into the working folder.
    for (store, works) in [("test", true), ("x/helper", false)] {
        let user = User::new()
            .with_script("docker-credential-test", &helper)
            .with("docker-credential-x/helper", format!("#!/bin/sh\n{helper}"))
            .with("auth.json", json!({ "credHelpers": { host: store } }).to_string());
        let executable = std::os::unix::fs::PermissionsExt::from_mode(0o755);
        std::fs::set_permissions(user.0.path("docker-credential-x/helper"), executable).unwrap();

        let output = user.command(&pull).env("REGISTRY_AUTH_FILE", "auth.json").output().unwrap();
        assert_eq!(output.status.success(), works, "{store}");
    }

    User::new().run(&pull).expect(2, &["help: no credentials were found", &format!("docker login {host}")]);
    let failing = User::new().with_script("docker-credential-test", "read -r host; echo secret; exit 1");
    let ended = failing.with(DOCKER, r#"{"credsStore": "test"}"#).run(&pull);
    assert!(!ended.expect(2, &["`docker-credential-test` gave no credentials"]).stderr.contains("secret"));
}

#[test]
fn credentials_do_not_follow_a_redirect_to_another_server() {
    let redirecting_to = |storage: &Server| {
        let storage = storage.host.clone();
        let registry = Server::start(move |request| match request.path.strip_prefix("/moved") {
            _ if request.header("authorization") != format!("Basic {LOGIN}") => {
                Response::new(401, "").with("www-authenticate", "Basic realm=\"test\"")
            }
            Some(path) => Response::new(307, "").with("location", &format!("http://{storage}{path}")),
            None => Response::new(307, "").with("location", &format!("/moved{}", request.path)),
        });
        let config = json!({ "auths": { &registry.host: { "auth": LOGIN } } });
        (User::new().with("home/.docker/config.json", config.to_string()), registry)
    };
    let servers = [Server::of(&app()), with_tokens(|_| true), with_tokens(|_| false)];
    for server in &servers[..2] {
        let (user, registry) = redirecting_to(server);
        user.pulls(&registry);
        assert!(
            !registry.requests().iter().any(|request| request.header("authorization").contains("Bearer"))
        );
    }
    let (user, registry) = redirecting_to(&servers[2]);
    user.run(&format!("pull {}/app:1", registry.host)).expect(2, &["answers 401", "gets no credentials"]);
    assert!(!format!("{:?}", servers.map(|server| server.requests())).contains(LOGIN));
}

#[test]
fn a_gateway_can_rename_a_repository() {
    let Server { host, .. } = with_tokens(|_| true);
    let gateway = Server::start(move |request| {
        Response::new(307, "")
            .with("location", &format!("http://{host}{}", request.path.replace("alias", "app")))
    });
    User::new().run(&format!("pull {}/alias:1", gateway.host)).expect(0, &["pulled "]);
}

#[test]
fn the_engines_come_before_the_registry() {
    let server = Server::of(&app());
    let (name, local) = (format!("{}/app:1", server.host), Sample::of(&["local"]));
    let user = User::new().with_engine("docker", "other:1", &app()).with_engine("podman", &name, &local);
    user.run(&format!("pull {name}")).expect(0, &["from podman"]);
    user.run(&format!("pull {name}")).expect(0, &["is up to date"]);
    assert_eq!(
        (user.files(&name).as_str(), user.0.read("podman.log").matches("save").count()),
        ("local=", 1)
    );
    assert_eq!(server.requests().len(), 0);

    User::new().with_engine("docker", &name, &local.setting("architecture", "s390x")).pulls(&server);

    let user = user.with_script("docker", "[ $1 = image ] || { echo 'disk full' >&2; exit 1; }");
    user.run(&format!("pull {name}")).expect(2, &["disk full"]);
    assert_eq!(user.files(&name), "local=");
}

#[test]
fn pull_policy_chooses_the_source() {
    let name = format!("{}/app:1", Server::of(&app()).host);
    // With an image in the engine, with one in the cache, and with neither.
    for (policy, expected) in [
        ("", [Some("engine="), Some(FILES), Some(FILES)]),
        ("missing", [Some("engine="), Some("cache="), Some(FILES)]),
        ("never", [Some("engine="), Some("cache="), None]),
        ("build", [Some("engine="), None, None]),
        ("always", [Some(FILES); 3]),
        ("every_1w2d", [Some(FILES), Some("cache="), Some(FILES)]),
        ("sometimes", [None; 3]),
    ] {
        let loaded = User::new().with("app.tar", Sample::of(&["cache"]).saved(&[&name]));
        loaded.run("load app.tar").expect(0, &[]);
        let users = [User::new().with_engine("docker", &name, &Sample::of(&["engine"])), loaded, User::new()];
        let compose = format!("services: {{a: {{image: '{name}', pull_policy: '{policy}'}}}}");
        for (user, expected) in users.into_iter().zip(expected) {
            let user = user.with("compose.yaml", &compose);
            assert_eq!(
                (user.run("pull").status == 0).then(|| user.files(&name)).as_deref(),
                expected,
                "{policy}"
            );
        }
    }
}

#[test]
fn a_failed_pull_is_an_error_and_keeps_the_image_in_the_cache() {
    let name = format!("{}/app:2", Server::of(&app()).host);
    let user = User::new().with("app.tar", app().saved(&[&name]));
    user.run("load app.tar").expect(0, &[]);
    user.run(&format!("pull {name}")).expect(2, &["the cache keeps its earlier image", "404"]);
    assert_eq!(user.files(&name), FILES);
}

#[test]
fn a_project_names_its_images_and_those_that_it_builds() {
    let Server { host, .. } = Server::of(&app());
    let services = format!(
        "services:\n  a: {{image: '{host}/app:1'}}\n  web: {{build: ., image: '{host}/web:1'}}\n  \
         off: {{image: '{host}/app:2', profiles: [extra]}}"
    );
    let user = User::new().with("compose.yaml", services);
    user.run("pull")
        .expect(2, &["pulled ", "1 of 2 images", "help: build it first: docker compose build web"]);

    let user = user.with_engine("docker", &format!("{host}/web:1"), &Sample::of(&["built"]));
    user.run("pull").expect(0, &["web:1 from docker"]);
    assert_eq!(user.files(&format!("{host}/web:1")), "built=");
    user.run("pull --profile extra").expect(2, &["app:2"]);
}
