//! Secrets are masked in all reports.

use std::process::Command;

use sim_runtime::rng::Stream;
use test_needs::needs;

use crate::project::{Ended, Project};

const REPORTS: &str =
    "--corpus out/corpus --html out/page --junit out/junit --summary out/summary --json out/json";

fn with_secrets(project: Project) -> Project {
    std::fs::create_dir(project.path("out")).unwrap();
    project.with(".env", "DB_PASSWORD=Swordfish\nMODE=production").with("token", "sword<\"&>7\n")
}

#[track_caller]
fn assert_masked(project: &Project, ended: &Ended) {
    let found = Command::new("grep").args(["-rilE", r"\bsword"]).arg(project.path("out")).output().unwrap();
    assert_eq!(found.status.code(), Some(1), "{found:?}");
    assert!(!format!("{ended:?}").to_lowercase().replace("password", "").contains("sword"), "{ended:?}");
}

#[test]
fn the_output_of_a_server_is_masked_and_known_patterns_match() {
    let cluster = "
services:
  app:
    command: sh /cluster/app.sh $DB_PASSWORD $MODE
    secrets: [token]
secrets: {token: {file: token}}
x-faultrun: {faults: [kill], known: []}";
    let script = r#"[ -e started ] || { : >started; exec sleep 99999; }
        printf 'error: app rejects %.3s' $1; echo "${1#???} in $2 with $(cat /run/secrets/token)"; exit 1"#;
    let project = with_secrets(Project::new(cluster).with("app.sh", script));
    let ended = project
        .run(&format!("campaign --jobs 1 {REPORTS}"))
        .expect(1, &["app rejects *** in production with ***"]);
    assert_masked(&project, &ended);
    let logs = ended.reproduction().replacen("replay", "logs --strace", 1).replace(" --trace", "");
    let logs = project.run(&logs);
    assert!(logs.stdout.contains("write(1"), "{logs:?}");
    assert_masked(&project, &logs);

    let proposed = ended.stdout.split('`').find(|part| part.starts_with("known: [")).unwrap();
    let of_bafe595 =
        "known: ['a server cannot restart: app: error app rejects swordfish in production with']";
    let mut project = project;
    for known in [proposed, of_bafe595, "known: ['rejects Swordfish in']"] {
        project = project.with("cluster.yaml", &cluster.replace("known: []", known));
        let ended = project.run(&format!("campaign --seeds 4 {REPORTS}"));
        assert!(ended.status != 1 && ended.stdout.contains("known failure"), "{known}: {ended:?}");
        assert_masked(&project, &ended);
    }
}

#[test]
fn a_common_password_of_the_shell_is_masked_as_one() {
    let project = Project::new("services: {app: {command: sh /cluster/app.sh $DB_PASS}}")
        .with("app.sh", "echo \"admin opens pg://ann:$1@db\"; exec sleep 99999");
    let logs: Ended = project.command("logs 1").env("DB_PASS", "admin").output().unwrap().into();
    assert!(logs.stdout.contains("admin opens pg://ann***db"), "{logs:?}");
}

#[test]
fn the_answers_of_a_client_are_masked() {
    let keys = "workload: set, environment: [DB_PASSWORD]";
    let answer = r#"echo "log $DB_PASSWORD"; echo "{\"type\":\"$DB_PASSWORD\"}""#;
    let project = with_secrets(Project::scripted(keys, answer));
    assert_masked(&project, &project.run("replay 1 --trace --html out/page").expect(1, &["***"]));
}

#[needs(socat)]
#[test]
fn traffic_and_assertions_are_masked() {
    let cluster = "
services:
  db:
    command: socat TCP-LISTEN:80,fork PIPE
x-faultrun: {client: sh client.sh, clients: 1, faults: none, environment: [DB_PASSWORD]}";
    let client = r#"echo "AUTH $DB_PASSWORD" | socat - TCP:db:80,retry=9 | grep -q Swordfish || exit 0
        fields='"assert_type":"always","hit":true,"must_hit":true,"condition":false'
        echo "{\"antithesis_assert\":{$fields,\"message\":\"$DB_PASSWORD\",\"details\":[\"$DB_PASSWORD\"]}}" \
            >>$ANTITHESIS_SDK_LOCAL_OUTPUT"#;
    let project = with_secrets(Project::new(cluster).with("client.sh", client));
    let ended = project.run("replay 1 --trace --html out/page --perfetto out/trace --json out/json");
    assert_masked(&project, &ended.expect(1, &["***"]));
    assert!(project.read("out/page").contains("AUTH ***"));
}

#[needs(python3)]
#[test]
#[ignore = "slow"]
fn slow_awkward_secrets_and_issued_tokens_reach_no_report_in_any_encoding() {
    // Each secret begins with `Zq9`. The other two are that in hexadecimal and in Base64.
    const TRACES: [&str; 3] = ["Zq9", "5a7139", "WnE5"];
    let mut random = Stream::derive(1, "awkward secrets");
    let pieces = Vec::from_iter(r#"*| |+|%|%41|&|&lt;|<|>|"|'|\|\n|/|=|;|#|?|~|!|$|é|😀|a"#.split('|'));
    let mut secret = || format!("Zq9{}x", String::from_iter((0..6).map(|_| *random.pick(&pieces))));
    let mut variables = Vec::from_iter((0..40).map(|number| (format!("FUZZ{number}_SECRET"), secret())));
    variables.push(("ADMIN_PASSWORD".to_owned(), secret() + "* \"x"));

    let names = Vec::from_iter(variables.iter().map(|(name, _)| name.as_str())).join(", ");
    let cluster = "
services:
  web: {command: python3 -IS /cluster/app.py, environment: [NAMES, CONTROL=no*secret]}
x-faultrun:
  faults: [kill]
  duration: 3s
  settle: 1s
  recovery_timeout: 5s
  operations: 6
  http:
    login: {post: /login, form: {password: $ADMIN_PASSWORD}, token: $.ticket}
    data: [{create: {post: /notes, json: {title: '{marker}'}}, list: /notes}]";
    let project = Project::new(&cluster.replace("NAMES", &names)).with("app.py", include_str!("secrets.py"));
    std::fs::create_dir(project.path("out")).unwrap();
    let run = |line: &str, parts: &[&str]| {
        let ended = Ended::from(project.command(line).envs(variables.clone()).output().unwrap());
        for printed in ended.stdout.lines().chain(ended.stderr.lines()) {
            assert!(!TRACES.iter().any(|trace| printed.contains(trace)), "{line}: {printed}");
        }
        ended.expect(1, parts)
    };

    let found = run(&format!("campaign --seeds 1 --jobs 1 --fail-fast {REPORTS}"), &["*** *** ***"]);
    let replay = found.reproduction().replace(" --trace", "");
    run(&replay.replacen("replay", "logs", 1), &["issued *** *** ***", "no%2Asecret"]);
    run(&format!("{replay} --trace --all --html out/run --perfetto out/trace"), &["password=***"]);

    let mut grep = Command::new("grep");
    grep.arg("-roE")
        .arg(format!("({}).{{0,60}}", TRACES.join("|")))
        .args([project.path("out"), project.cache()]);
    let leaks = grep.output().unwrap();
    assert_eq!(leaks.status.code(), Some(1), "{leaks:?}");
}

#[test]
fn a_password_in_a_path_stays_readable_and_patterns_of_both_forms_match() {
    let replay = |pattern: &str, part: &str| {
        let cluster = "
services:
  app: {command: sh /cluster/app.sh, environment: [DB_PASSWORD=unleash]}
x-faultrun: {faults: none, client: sleep 9, known: ['PATTERN']}";
        let script = "sleep 5; echo error: /app/unleash-server/main.js rejects $DB_PASSWORD; exit 1";
        let project = Project::new(&cluster.replace("PATTERN", pattern)).with("app.sh", script);
        project.run("replay 1").expect(1, &["/app/unleash-server/main.js rejects ***", part]);
    };

    let of_89ce7dbb = "a server exited: app: error app server main js rejects (exit status 1)";
    replay("/app/unleash-client/main.js", of_89ce7dbb);
    for pattern in [of_89ce7dbb, "/app/***-server/main.js", "/app/unleash-server/main.js", "/app/unleash-"] {
        replay(pattern, "marked as known");
    }
}

#[needs(python3)]
#[test]
fn patterns_that_quote_an_issued_token_still_match() {
    let cluster = "
services:
  web: {command: python3 -IS /cluster/app.py}
x-faultrun:
  faults: [kill]
  duration: 3s
  settle: 1s
  known: ['PATTERN']
  http:
    login: {post: /login, form: {user: ann}, token: $.token}
    pages: [/]";
    let server = r#"
import os, socket, sys
TOKEN = "ticket_Zq9000111222"
if os.path.exists("running"):
    sys.exit(f"error: session {TOKEN} is stale")
open("running", "w").close()
listener = socket.create_server(("", 8000))
while True:
    with listener.accept()[0] as peer:
        try:
            peer.recv(9999)
            peer.sendall(b'HTTP/1.0 200 OK\r\n\r\n{"token": "%s"}' % TOKEN.encode())
        except OSError:
            pass
"#;
    let mut project = Project::new(cluster).with("app.py", server);
    let of_89ce7dbb = "a server cannot restart: web: error session ticket is stale (exit status 1)";

    for (pattern, is_known) in
        [(of_89ce7dbb, true), ("session ticket_Zq9000111222 is", true), ("session ticket is missing", false)]
    {
        project = project.with("cluster.yaml", &cluster.replace("PATTERN", pattern));
        let ended = project.run("campaign --seeds 1");
        assert!(ended.stdout.contains("session *** is stale"), "{ended:?}");
        assert_eq!(ended.stdout.contains("KNOWN  seed 1"), is_known, "{pattern}: {ended:?}");
        assert_eq!(ended.status != 1, is_known, "{pattern}: {ended:?}");
        assert!(!format!("{ended:?}").replace(pattern, "").contains("Zq9"), "{ended:?}");
    }
}

#[test]
fn a_secret_of_the_command_line_or_the_shell_is_in_no_file() {
    let cluster = r#"
services:
  app:
    command: sh -c '[ -e saved ] && cat saved && exit 1; echo $$DB_PASSWORD > saved; exec sleep 99999'
    environment: {DB_PASSWORD: '${DB_PASSWORD:-}${OTHER:-}'}
x-faultrun: {faults: [kill]}"#;
    let project = Project::new(cluster);
    std::fs::create_dir(project.path("out")).unwrap();
    let ended =
        project.run(&format!("campaign --jobs 1 --set DB_PASSWORD=Swordfish {REPORTS}")).expect(1, &[]);
    assert_masked(&project, &ended);
    let in_cache = Command::new("grep").args(["-r", "Swordfish"]).arg(project.cache()).output().unwrap();
    assert_eq!(in_cache.status.code(), Some(1), "{in_cache:?}");

    project.run("replay 1 --set DB_PASSWORD=${DB_PASSWORD}").expect(2, &["export DB_PASSWORD=VALUE"]);
    project.run("replay 1 --set OTHER=Swordfish").expect(2, &["timelines would record a secret"]);
}
