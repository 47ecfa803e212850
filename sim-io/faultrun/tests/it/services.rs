//! Compose's keys, operators and assertions, in runs of shell scripts.

use test_needs::needs;

use crate::project::Project;

#[needs(socat)]
#[test]
fn services_start_in_order_with_their_names_files_and_date() {
    let cluster = r#"
services:
  job:
    command: sleep 3
  db:
    command: sh -c 'echo "$$(hostname) $$ROLE $$PWD $$(date +%F) $$(cat a) $$(ls /data)" >>a; sleep 1; touch up; exec socat TCP-L:80,fork OPEN:a'
    deploy: {replicas: 2}
    environment: {ROLE: "replica{index}"}
    working_dir: /app
    volumes: [./initial:/app/a, "data:/data"]
    healthcheck: {test: test -e up}
    depends_on: {job: {condition: service_completed_successfully}}
  web:
    command: sh -ec 'socat -u TCP:db-2:80 - >page; exec socat TCP-L:80,fork OPEN:page'
    depends_on: {db: {condition: service_healthy}}
x-faultrun:
  date: 2030-05-06
  faults: none
  setup: touch /tmp/set-up
  client: sh -ec 'test -e /tmp/set-up; test "$$(date +%M%S)" -ge 4; socat -u TCP:{server}:80 - >/tmp/page'
  check: sh -c 'cat /tmp/page >&2; exit 9'
"#;
    let project = Project::new(cluster).with("initial", "text\n");
    project
        .run("campaign")
        .expect(1, &["the final check ends with exit status 9", "db-2 replica2 /app 2030-05-06 text"]);
    assert_eq!(project.read("initial"), "text\n");
}

fn with_server(command: &str, more: &str) -> Project {
    Project::new(&format!(
        "services:\n  s:\n    command: sh -c '{command}'\n{more}x-faultrun:\n  client: sleep 5\n"
    ))
}

#[test]
fn an_exit_fails_the_run_unless_the_policy_restarts_it() {
    let once = "[ -e ran ] && exec sleep 1000; touch ran; sleep 3; echo fatal, out of ideas >&2; exit 4";
    let campaign = "campaign --seeds 1 --faults none";
    with_server(once, "").run(campaign).expect(
        1,
        &["a server exited\n  s-1 exits with exit status 4", "out of ideas", "restart: on-failure"],
    );
    with_server(once, "    restart: on-failure\n")
        .run(campaign)
        .expect(0, &["note: s exited by itself 1 time"]);
    with_server(&once.replace("exit 4", "kill -ABRT $$$$"), "    restart: always\n")
        .run(campaign)
        .expect(0, &["note: s-1 was restarted after it died of SIGABRT 1 time"]);
    with_server("sleep 3; exit 4", "    restart: on-failure:1\n")
        .run(campaign)
        .expect(1, &["a server exited"]);
    with_server("echo bad option >&2; exit 4", "")
        .run(campaign)
        .expect(2, &["s-1 cannot start: exit status 4", "bad option"]);
}

#[test]
fn a_killed_server_is_restarted_and_a_failed_restart_ends_the_run() {
    with_server("sleep 1000", "").run("campaign --seeds 2 --faults kill").expect(0, &["faults: kill"]);
    let project = with_server("mkdir lock && sleep 1000", "");
    let ended = project
        .run("campaign --faults kill")
        .expect(1, &["a server cannot restart\n  s-1 cannot restart", "File exists"]);
    project.run(ended.reproduction()).expect(1, &["cannot restart"]);
    let again = with_server("mkdir lock && sleep 1000", "    restart: always\n");
    again
        .run("campaign --faults kill")
        .expect(1, &["the cluster does not recover", "s-1 is not healthy: it exits with exit status 1"]);
}

#[test]
fn all_runs_start_with_the_files_that_prepare_leaves() {
    let cluster = r#"
services:
  s:
    command: sh -ec 'test "$$(./run)" = {host}; test ! -e used; test ! -e initial; touch used; sleep 1000'
    scale: 2
    volumes: [./initial:/home/user/initial]
x-faultrun:
  client: "true"
  faults: none
  prepare:
    s: sh -ec 'sed s/NAME/{host}/ initial >run; chmod +x run; rm initial; ${THEN:-true}'
"#;
    let project = Project::new(cluster).with("initial", "#!/bin/sh\necho NAME\n");
    project.run("campaign --seeds 2").expect(0, &["no failure in 2 runs"]);
    project
        .run("campaign --set 'THEN=ls missing'")
        .expect(2, &["`prepare` of s-1 ends with exit status 2", "\n  ls: "]);
}

#[test]
fn a_dependency_that_stays_unhealthy_is_named() {
    let more = "    healthcheck: {test: exit 3, interval: 1s}\n  t:\n    command: sleep 9\n    depends_on: {s: {condition: service_healthy}}\n";
    with_server("sleep 1000", more).run("campaign").expect(2, &["s-1 is unhealthy", "exit status 3"]);
}

#[test]
fn an_operator_command_runs_on_a_host_and_can_start_a_spare() {
    let cluster = "
services:
  s: {command: sh -c 'touch member; sleep 1000'}
  spare: {command: sh -c 'echo fatal error in the spare >&2; exit 1', profiles: [later]}
x-faultrun:
  client: sleep 10
  faults: none
  operator:
    add: {command: test -e member, service: s, starts: spare}
    never: 'false'
";
    let project = Project::new(cluster);
    project.run("campaign --seeds 4").expect(1, &["spare-1 exits with", "error in the spare"]);
    project
        .run("campaign --seeds 2 --faults never")
        .expect(0, &["faults: never", "note: the command `never` failed"]);
}

#[test]
fn an_upgrade_stops_a_host_gracefully_and_starts_the_new_command() {
    let cluster = r#"
services:
  s: {command: "sh -c 'trap \"echo old >state; exit\" TERM; sleep 1000 & wait'"}
x-faultrun:
  client: sleep 10
  faults: none
  upgrade:
    s: sh -c 'echo "cannot read $$(cat state)" >&2; exit 1'
"#;
    Project::new(cluster).run("campaign --seeds 4").expect(1, &["s-1 cannot restart", "cannot read old"]);
}

#[test]
fn assertions_of_the_antithesis_sdks_count() {
    let script = r#"
report() {
    printf '{"antithesis_assert":{"id":"%s","message":"%s","assert_type":"%s","condition":%s,"hit":%s,"must_hit":%s,' "$1" "$@"
    echo '"details":{"balance":-1},"location":{"file":"bank.go","begin_line":7}}}'
}
: >"$ANTITHESIS_SDK_LOCAL_OUTPUT"
{
    echo '{"antithesis_setup":{"status":"complete"}}'
    report 'balances are positive' always "$1" true true
    report 'a leader is elected' sometimes true true true
    report 'a transfer is retried' sometimes false true true
    report 'a snapshot is sent' reachability false false true
    report 'the log is corrupt' reachability false false false
} >>"$ANTITHESIS_OUTPUT_DIR/sdk.jsonl"
sleep 1000"#;
    let cluster =
        "services:\n  s: {command: 'sh /cluster/s.sh ${HOLDS}'}\nx-faultrun: {client: 'true', faults: none}";
    let project = Project::new(cluster).with("s.sh", script);
    project
        .run("campaign --seeds 1 --set HOLDS=false")
        .expect(1, &["balances are positive", "bank.go:7", r#"{"balance":-1}"#]);
    let result = project.run("campaign --seeds 1 --set HOLDS=true --json -").expect(0, &[]);
    let result: serde_json::Value = serde_json::from_str(&result.stdout).unwrap();
    let unreached = [
        r#"assert_reachable! "a snapshot is sent" at bank.go:7"#,
        r#"assert_sometimes! "a transfer is retried" at bank.go:7"#,
    ];
    assert_eq!(result["assertions_unreached"], serde_json::json!(unreached));
}
