//! A project's own Compose files, from the command line.

use std::fs;

use crate::project::{Ended, Project};

/// Its one service starts if `condition` holds in a shell.
fn requiring(condition: &str, keys: &str) -> String {
    format!("services:\n  app:\n    command: [sh, -c, '{condition} && exec sleep 1000']\n    {keys}\n")
}

const TEST: &str = "x-faultrun: {client: 'true', faults: none}\n";

#[test]
fn default_names_are_those_of_compose_after_our_own() {
    let compose = requiring("test $$MODE = override", "environment: {MODE: base}") + TEST;
    let project = Project::empty()
        .with("compose.yaml", &compose)
        .with("docker-compose.yml", "not read")
        .with("compose.override.yaml", "services: {app: {environment: [MODE=override]}}");
    project.run("replay 1").expect(0, &["note: compose.yaml: docker-compose.yml is not read"]);
    project.run("replay 1 -f compose.yaml").expect(1, &["compose.override.yaml is read only without `-f`"]);
    project.run("replay 1 -f cluster.yaml").expect(2, &["cannot read cluster.yaml"]);

    let project =
        project.with(".env", "COMPOSE_FILE=compose.yaml:other.yaml").with("other.yaml", "servics: {}");
    project.run("replay 1").expect(2, &["other.yaml:1: unknown key `servics`"]);
    project.with("cluster.yaml", &(requiring("true", "") + TEST)).run("replay 1").expect(0, &[]);
}

#[test]
fn the_test_can_stand_alone_beside_the_compose_files() {
    let project = Project::new(TEST)
        .with("docker-compose.yml", &requiring("test $$MODE = override", ""))
        .with("docker-compose.override.yml", "services: {app: {environment: [MODE=override]}}");
    project.run("replay 1").expect(0, &[]);
    let plan = project.run("replay 1 --plan");
    plan.expect(0, &["./cluster.yaml", "./docker-compose.yml", "./docker-compose.override.yml"]);
}

#[test]
fn reproductions_and_timelines_carry_files_and_profiles() {
    let project = Project::new(&(requiring("true", "") + TEST))
        .with("more.yaml", "services: {broken: {extends: {file: base.yaml, service: base}, profiles: [p]}}")
        .with("base.yaml", "services: {base: {command: 'false'}}");
    project.run("replay 1 -f cluster.yaml -f more.yaml").expect(0, &[]);
    let flags = "--file cluster.yaml --file more.yaml --profile p";
    let failed = project.run(&format!("replay 1 {flags}")).expect(1, &["broken-1 cannot start"]);
    assert!(failed.reproduction().ends_with(flags), "{failed:?}");

    project.run(&format!("replay 1 --json base.yaml {flags}")).expect(2, &["base.yaml"]);
    assert!(project.read("base.yaml").starts_with("services"));

    let timeline = project.run(&format!("replay 1 --plan {flags}")).stdout;
    let project = project.with("timeline.json", &timeline);
    project.run("replay timeline.json").expect(1, &["broken-1 cannot start"]);
    let project = project.with("base.yaml", "services: {base: {command: sleep 1000}}");
    project.run("replay timeline.json").expect(0, &["./base.yaml has changed"]);
}

#[test]
fn a_host_sees_secrets_configs_and_an_empty_folder_for_a_missing_one() {
    let condition = r#"host=db; test "$${host} $$(cat /run/secrets/word /settings; ls -A /data)" = "db ab" && test -d /data"#;
    let keys = "secrets: [word]\n    configs: [settings]\n    volumes: [./new:/data]";
    let definitions = "secrets: {word: {file: word.txt}}\nconfigs: {settings: {content: b}}\n";
    let project = Project::new(&(requiring(condition, keys) + definitions + TEST)).with("word.txt", "a");
    project.run("replay 1").expect(0, &[]);
    assert!(!fs::exists(project.path("new")).unwrap());
}

#[test]
fn a_client_keeps_the_variables_of_its_shell() {
    let test =
        r#"x-faultrun: {client: [sh, -c, 'server=own; test $${server}-{server} = own-app-1'], faults: none}"#;
    Project::new(&(requiring("true", "") + test)).run("replay 1").expect(0, &[]);
}

#[test]
fn a_timeline_is_the_same_for_all_secrets() {
    let cluster = "services:
  app:
    command: [sh, -c, 'echo $$A $$B $$(cat /run/secrets/*); false']
    env_file: app.env
    environment: [B]
    volumes: [./conf:/conf]
    secrets: [word, token]
secrets: {word: {file: conf/word}, token: {environment: TOKEN}}
";
    let recorded = |secret: &str| {
        let project = Project::new(&format!("{cluster}{TEST}"));
        fs::create_dir(project.path("conf")).unwrap();
        let project = project.with("conf/word", secret).with("app.env", &format!("A={secret}"));
        let project = project.with(".env", &format!("B={secret}"));
        let run = |line| Ended::from(project.command(line).env("TOKEN", secret).output().unwrap());
        run("replay 1").expect(1, &["*** *** ******"]);
        run("replay 1 --set TOKEN=x").expect(2, &["timelines would record the secret `token`"]);
        run("shrink 1 --out small.json");
        let timeline = project.read("small.json");
        assert!(!timeline.contains(secret), "{timeline}");
        serde_json::from_str::<serde_json::Value>(&timeline).unwrap()["inputs"].take()
    };
    let inputs = recorded("hunter2");
    assert_eq!(inputs, recorded("letmein"));
    assert_eq!(["./.env", "./app.env", "./conf/word", "$TOKEN"].map(|name| &inputs[name]), ["secret"; 4]);
}

#[test]
fn services_share_their_volumes_and_folders() {
    let cluster = "services:
  init:
    command: touch /named/a /bound/sub/b /anonymous/c /scratch/d
    volumes: [named:/named, ./bound:/bound, /anonymous]
    tmpfs: /scratch
  app:
    command: [sh, -ec, 'ls /data/a /sub/b /sub/first /anonymous/c /run/secrets/s; touch /data/x && exit 1; test ! -e /scratch/d; exec sleep 1000']
    volumes: [named:/data:ro, ./bound/sub:/sub]
    volumes_from: [init]
    tmpfs: [/run]
    secrets: [s]
    depends_on: {init: {condition: service_completed_successfully}}
secrets: {s: {file: bound/sub/first}}
";
    let project = Project::new(&format!("{cluster}{TEST}"));
    fs::create_dir_all(project.path("bound/sub")).unwrap();
    let project = project.with("bound/sub/first", "");
    project.run("replay 1").expect(0, &[]);
    assert!(!fs::exists(project.path("bound/sub/b")).unwrap());
}
