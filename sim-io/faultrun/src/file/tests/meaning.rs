//! One file means what it means to Compose.

use super::*;

/// `services` are lines that are indented by two spaces.
fn with_services(services: &str) -> Cluster {
    cluster(&format!("services:\n{services}\n{CLIENT}")).unwrap()
}

fn host_names(cluster: &Cluster) -> Vec<&str> {
    cluster.hosts.iter().map(|host| host.name.as_str()).collect()
}

#[test]
fn services_split_commands_as_compose_and_clients_as_a_shell() {
    let text = r#"
services:
  a: {command: 'sh #x "\d" --url=a&b=2'}
  b: {command: 'sh f(x) "\d"'}
x-faultrun: {client: 'sh "\d" --url=a&b=2 #x'}"#;
    let cluster = cluster(text).unwrap();
    assert_eq!(cluster.services[0].command, ["sh", "#x", "d", "--url=a"]);
    assert_noted(&cluster, "line 3: `command` ends at `&`");
    assert_eq!(cluster.services[1].command, ["sh", "f(x)", "\\d"]);
    assert_eq!(cluster.test.load.programs()[0].command[..], ["sh", "\\d", "--url=a&b=2"]);
}

#[test]
fn a_variable_of_a_shell_is_no_placeholder() {
    let cluster = with_services("  a: {command: sh}");
    let filled = cluster.fill("${host} $${host} ${P_{index}} $P{index} {{host}} {ip", NodeId(1));
    assert_eq!(filled, "${host} $$a-1 ${P_1} $P1 {a-1} {ip");

    let literal =
        super::cluster(&format!("services: {{a: {{command: sh}}}}\n{CLIENT}  placeholders: false")).unwrap();
    assert_eq!([1, 2].map(|node| literal.fill("{host}", NodeId(node))), ["{host}", "client-1"]);
}

#[test]
fn plain_scalars_of_services_are_printed_again() {
    let text = "services: {a: {command: [sh, 007], scale: 010, environment: &e {A: True, B: 3.10, C: '007', D: !!str 1.0}}}
x-faultrun: {client: sh, environment: *e}";
    let cluster = cluster(text).unwrap();
    assert_eq!(variables_of(&cluster.services[0]), ["A=true", "B=3.1", "C=007", "D=1.0"]);
    assert_eq!((&cluster.services[0].command[1][..], cluster.hosts.len()), ("007", 8));
    assert_eq!(cluster.test.environment["B"], "3.10");
    assert_noted(&cluster, "line 1: `3.10` is read as `3.1`");
}

#[test]
fn env_files_see_earlier_ones_and_yield_to_the_environment() {
    let text = format!(
        "services:
  a:
    command: sh
    env_file: [one.env, two.env, {{path: raw.env, format: raw}}, {{path: missing.env, required: false}}]
    environment: {{UNSET: , OWN: own, PROJECT: $COMPOSE_PROJECT_NAME}}\n{CLIENT}"
    );
    let folder = Folder::new(&[
        ("cluster.yaml", &text),
        ("one.env", "A=1\nUNSET=1\nOWN=file"),
        ("two.env", "B=$A $OWN $DOT"),
        ("raw.env", "C='$A'"),
    ]);
    folder.write(".env", b"# caf\xe9\nDOT: dot\nUNUSED='two\nlines'\nLATIN=\xe9");
    let cluster = folder.read(&["cluster.yaml"]).unwrap();
    assert_eq!(
        variables_of(&cluster.services[0]),
        ["A=1", "B=1 own dot", "C='$A'", "OWN=own", "PROJECT=myproject"]
    );
    assert_noted(&cluster, ".env:5: the bytes of `LATIN`");
    assert_noted(&cluster, "$COMPOSE_PROJECT_NAME is the name of the folder");

    let project = || folder.read(&["cluster.yaml"]).unwrap().services[0].environment["PROJECT"].clone();
    folder.write("cluster.yaml", format!("name: shop-$LEVEL\n{text}").as_bytes());
    assert_eq!(project(), "shop-debug");
    folder.write(".env", b"COMPOSE_PROJECT_NAME=given");
    assert_eq!(project(), "given");
    folder.write(".env", b"DOT=$COMPOSE_PROJECT_NAME\nCOMPOSE_PROJECT_NAME=later");
    assert_eq!(folder.read(&["cluster.yaml"]).unwrap().services[0].environment["B"], "1 own later");
}

#[test]
fn lines_in_brackets_and_quotes_can_begin_in_any_column() {
    let cluster = with_services(
        "  a:\n    command: [\nsh, \"é \\\" b\\\nc\nd\", 'e''\nf',\n    ]\n    environment: {\n  A: b\n}\n    hostname: \"h\\\ni\"",
    );
    assert_eq!(cluster.services[0].command, ["sh", "é \" bc d", "e' f"]);
    assert_eq!(
        (variables_of(&cluster.services[0]), cluster.services[0].hostname.as_deref()),
        (vec!["A=b".into()], Some("hi"))
    );
    expect_mistake("services:\n  a:\n    command: [\n    ]\n    comand: sh", 5, "unknown key", "`command`");
}

#[test]
fn text_beyond_the_yaml_standard_that_releases_accept_still_opens() {
    let cluster = with_services("  a:\n    command: [echo, \"\u{1b}[0m\", |, cat, >out] # \u{7f}");
    assert_eq!(cluster.services[0].command, ["echo", "\u{1b}[0m", "|", "cat", ">out"]);

    let cluster = with_services("  a:\n    command:\n      - echo\n      - \"two\n      words\"");
    assert_eq!(cluster.services[0].command, ["echo", "two words"]);
}

#[test]
fn zero_is_the_default_and_long_times_are_valid() {
    let cluster = with_services(
        "  a:
    command: sh
    restart: on-failure:0
    stop_grace_period: 2d
    healthcheck: {test: [CMD-SHELL, a, b], interval: 0s, timeout: 0s, retries: 0, start_period: 2h}
  b:
    command: sh
    deploy: {restart_policy: {condition: on-failure, max_attempts: 0}}
    healthcheck: {test: a, interval: 24h, retries: 100000}",
    );
    let [a, b] = &cluster.services[..] else { panic!("two services") };
    let health = a.health.as_ref().unwrap();
    assert_eq!(health.test, ["sh", "-c", "a", "b"]);
    assert_eq!(
        [health.poll, health.timeout, health.start_period + health.interval * health.retries]
            .map(|time| time.as_millis()),
        [250, 30_000, 7_290_000]
    );
    assert_eq!(
        ([a.restart, b.restart], a.stop_grace),
        ([Restart::OnFailure(None); 2], Some(Duration::from_secs(86_400)))
    );
    assert_eq!(b.health.as_ref().unwrap().poll, health.poll);
    assert_noted(&cluster, "shortened to 24h");
    assert_noted(&cluster, "`b` is checked every 250 ms");
}

#[test]
fn hosts_avoid_the_names_of_clients_and_services() {
    let cluster = with_services(
        "  client: &s {command: sh}\n  db: {command: sh, scale: 2}\n  db-2: *s\n  db-host: *s\n  _x: *s",
    );
    let names = ["client-host-1", "db-host-host-1", "db-host-host-2", "db-2-1", "db-host-1", "_x-1"];
    assert_eq!((host_names(&cluster), cluster.name_of(NodeId(7))), (names.to_vec(), "client-1".into()));
}

#[test]
fn a_service_without_replicas_is_left_out() {
    let cluster = with_services(
        "  proxy: {image: proxy, volumes: [./docker.sock:/s], deploy: {replicas: 0}}
  a: {command: sh, depends_on: {proxy: {condition: service_healthy}}}",
    );
    assert_eq!((host_names(&cluster), cluster.services[0].depends_on.len()), (vec!["a-1"], 0));
}

#[test]
fn profiles_are_turned_on_by_the_flag_or_the_variable() {
    let text = format!(
        "services:
  a: {{command: sh, depends_on: {{b: {{required: false}}, c: {{required: false}}}}}}
  b: {{command: sh, profiles: [x, y]}}
  c: {{command: no-such-program, profiles: [tools]}}
  d: {{command: sh, profiles: [z], depends_on: [c]}}\n{CLIENT}"
    );
    let folder = Folder::new(&[("cluster.yaml", &text)]);
    let read = |profile: &[&str]| {
        let profile = profile.iter().map(|name| name.to_string()).collect();
        folder.read_with(&ClusterFlags { profile, ..folder.flags(&["cluster.yaml"]) })
    };
    let started = |cluster: Cluster| (cluster.services[1].is_spare, cluster.services[0].depends_on.len());
    let cluster = read(&[]).unwrap();
    assert_eq!(host_names(&cluster), ["a-1", "b-1", "c-1", "d-1"], "whichever programs are installed");
    assert_eq!([cluster, read(&["y"]).unwrap()].map(started), [(true, 0), (false, 1)]);
    assert!(read(&["*"]).unwrap_err().contains("cannot find the program"));
    assert!(read(&["z"]).unwrap_err().contains("`d` depends on `c`, which has `profiles` that are off"));

    folder.write(".env", b"COMPOSE_PROFILES=other, x");
    assert_eq!(started(read(&[]).unwrap()), (false, 1));
    folder.write(".env", b"COMPOSE_PROFILES=tools");
    assert!(read(&[]).is_err() && read(&["x"]).is_ok());

    folder.write(".env", b"");
    folder.write("cluster.yaml", format!("{text}  operator: {{add: {{command: sh, starts: c}}}}").as_bytes());
    assert!(read(&[]).unwrap_err().starts_with("cluster.yaml:4: cannot find the program"));

    let newer = format!("{text}  placeholders: true\n  operator: {{add: {{command: sh, starts: b}}}}");
    folder.write("cluster.yaml", newer.as_bytes());
    let cluster = read(&[]).unwrap();
    assert_eq!(host_names(&cluster), ["a-1", "b-1"]);
    assert_noted(&cluster, "`c` is left out, since its `profiles` are off");
}

#[test]
fn a_link_is_a_dependency_and_a_name() {
    let services =
        "  a: {command: sh, links: [b, 'b:db'], ipc: private}\n  b: {command: sh, network_mode: bridge}";
    let cluster = with_services(services);
    assert_eq!(cluster.services[0].depends_on, [(1, Condition::Started)]);
    assert!(cluster.hosts_file(NodeId(1)).contains(" b-1 b db\n"));
}

#[test]
fn without_an_image_a_user_is_root_or_a_number() {
    let cluster =
        with_services("  a: {command: sh, user: 'root:7'}\n  b: {command: sh, user: postgres, init: true}");
    assert_eq!([0, 1].map(|id| cluster.services[id].user.as_deref()), [Some("root:7"), None]);
    assert_noted(&cluster, "line 3: `user: postgres` has no effect");
    assert_noted(&cluster, "keys without effect: init");
    expect_mistake(
        "services: {a: {command: sh, stop_signal: SIGQIT}}",
        1,
        "invalid value of `stop_signal`",
        "SIGQUIT",
    );
}

#[test]
fn secrets_configs_and_missing_folders_are_mounted() {
    let text = format!(
        "services:
  a:
    command: sh
    volumes: [./docker.sock:/data, ./new:/data/]
    secrets: [word, {{source: level, target: l, mode: 0400}}]
    configs: [settings, {{source: settings, target: /etc/s}}]
  b: {{command: sh, volumes: ['./new:/data:ro']}}
secrets: {{word: {{file: word.txt}}, level: {{environment: LEVEL}}, unused: {{external: true}}}}
configs: {{settings: {{content: '$LEVEL {{host}}'}}}}\n{CLIENT}"
    );
    let folder = Folder::new(&[("cluster.yaml", &text), ("word.txt", "")]);
    let cluster = folder.read(&["cluster.yaml"]).unwrap();
    let mounts: Vec<_> = cluster.services[0]
        .volumes
        .iter()
        .map(|volume| (volume.target.to_str().unwrap(), &volume.contents))
        .collect();
    let (settings, word) = (Contents::Text("debug {host}".into()), folder.path.join("word.txt"));
    let expected = [
        ("/data", &Contents::Empty),
        ("/etc/s", &settings),
        ("/run/secrets/l", &Contents::Text("debug".into())),
        ("/run/secrets/word", &Contents::Real(word.clone())),
        ("/settings", &settings),
    ];
    assert_eq!(mounts, expected);
    assert!(cluster.inputs.contains(&word) && cluster.inputs.contains(&folder.path.join("new")));
    assert_noted(&cluster, "line 4: `./new` does not exist");
    assert_noted(&cluster, "keys without effect: mode");

    for (definition, cause, help) in [
        ("{external: true}", "provided by the container engine", "`file`"),
        ("{environment: WORD}", "the variable `WORD` is required", "in your environment"),
        ("{file: missing}", "cannot read missing", "relative path"),
        ("{file: a, content: b}", "invalid value of `s`", "one of"),
    ] {
        expect_mistake(
            &format!("services: {{a: {{command: sh, secrets: [s]}}}}\nsecrets: {{s: {definition}}}"),
            2,
            cause,
            help,
        );
    }
}
