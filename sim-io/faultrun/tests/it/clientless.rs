//! Campaigns of Compose files without a client.

use test_needs::needs;
use test_support::quick_or_full;

use crate::checks::names;
use crate::project::Project;

/// In the services, `listen` serves port 80 for ever, and `ask db` fails unless `db` does.
fn compose(services: &str) -> Project {
    let services = services.replace("listen", ". /cluster/listen").replace("ask db", "sh /cluster/ask");
    Project::empty()
        .with("compose.yaml", &format!("services:{services}"))
        .with("listen", "exec socat TCP-L:80,fork,reuseaddr OPEN:/dev/null")
        .with("ask", "exec socat -u /dev/null TCP:db:80,connect-timeout=1")
}

fn campaign(flags: &str) -> String {
    format!("campaign --seeds {} --jobs 1 {flags}", quick_or_full(1, 30))
}

const KILLS: &str = "campaign --faults kill --jobs 1";

#[needs(socat)]
#[test]
fn a_pass_says_what_it_has_not_checked() {
    let project = compose(
        "
  db:
    command: sh -c 'sleep 3; listen'
    healthcheck: {test: ask db, interval: 10s}
  migrate:
    command: sh -ec 'sleep 5; ask db'
    depends_on: {db: {condition: service_healthy}}
  web: {command: sh -c 'listen', scale: 2}
  worker: {command: sleep 1d}
",
    );
    project.run(&campaign("--json result.json")).expect(0, &[]);
    assert_eq!(names(&project, "held"), ["services recover"]);
    for gap in [
        "`migrate` had exited with status 0 before the faults",
        "no client uses the services",
        "with no `healthcheck`, `web` need only listen again, and `worker` need only keep running",
        "a request for `/` gets no answer in HTTP",
    ] {
        assert!(project.read("result.json").contains(gap), "{gap}");
    }
    project.run("campaign --seeds 1 --faults none --json -").expect(0, &["no fault is enabled"]);
}

#[needs(socat)]
#[test]
fn a_service_that_nobody_reaches_is_not_idle() {
    compose("\n  db: {command: sh -c 'ask db; sleep 1d'}")
        .run("replay 1 --faults kill")
        .expect(0, &["seed 1: pass"]);
}

#[needs(socat)]
#[test]
#[ignore = "slow"]
fn slow_the_unhealthy_dependency_is_named_and_not_its_application() {
    let services = "
  app: {command: sleep 1d, healthcheck: {test: ask db}, depends_on: [db]}
  db: {command: sh -c 'mkdir lock && listen; sleep 1d'}
x-faultrun: {start_timeout: 10s, recovery_timeout: 1s}";
    compose(services).run(&format!("{KILLS} --fail-fast")).expect(1, &["db-1 is not healthy"]);
}

#[needs(socat)]
#[test]
#[ignore = "slow"]
fn slow_an_application_that_exits_without_its_database_needs_a_policy() {
    let project = compose(
        "
  db: {command: sh -c 'listen'}
  app:
    command: sh -ec 'while :; do ask db; sleep 2; done'
    depends_on: [db]
    restart: ${POLICY}
x-faultrun: {duration: 10s}",
    );
    let faults = "--faults isolate";
    let failed = project
        .run(&format!("campaign --jobs 1 --fail-fast {faults} --set POLICY=no"))
        .expect(1, &["a server exited\n  app-1 exits with exit status 1", "set `restart: on-failure`"]);
    project
        .run(&failed.reproduction().replace("POLICY=no", "POLICY=always"))
        .expect(0, &["note: app exited by itself"]);
}

#[needs(socat)]
#[test]
#[ignore = "slow"]
fn slow_a_restart_that_comes_before_that_of_the_database_is_tried_again() {
    let project = compose(
        "
  db: {command: sh -c 'sleep 3; listen', healthcheck: {test: ask db}}
  app:
    command: sh -ec 'ask db; ${THEN:-true}; exec sleep 1d'
    depends_on: {db: {condition: service_healthy}}
",
    );
    project
        .run(&format!("{KILLS} --seeds 5..6"))
        .expect(0, &["note: app could not restart while other services were away"]);
    project
        .run(&format!("{KILLS} --fail-fast --set 'THEN=mkdir lock'"))
        .expect(1, &["app-1 cannot restart", "File exists"]);
}

#[needs(socat)]
#[test]
#[ignore = "slow"]
fn slow_a_dependency_without_a_condition_has_a_head_start_and_no_more() {
    let project = compose(
        "
  db: {command: \"sh -c 'sleep ${DELAY}; listen'\"}
  app: {command: sh -ec 'ask db; exec sleep 1d', depends_on: [db]}
",
    );
    project.run("replay 1 --faults none --set DELAY=0.5").expect(0, &[]);
    project
        .run("campaign --set DELAY=9")
        .expect(2, &["app-1 cannot start", "db-1 was not healthy yet; wait for it"]);
}

#[test]
fn a_service_that_keeps_failing_without_faults_is_no_pass() {
    let with = |policy: &str| {
        compose(&format!(
            "\n  s: {{command: sh -c 'sleep 15; echo broken >&2; exit 3', restart: '{policy}'}}"
        ))
        .run("campaign --seeds 1 --faults none")
    };
    with("always").expect(2, &["even without faults: s-1 keeps failing", "exit status 3", "broken"]);
    with("on-failure:2").expect(1, &["it has used up the restarts of `on-failure:2`"]);
}

#[test]
fn a_section_of_ours_that_is_not_read_gets_a_note() {
    let project = compose("\n  s: {command: sleep 1d, x-faultrun: {check: 'false'}}")
        .with("cluster.yaml", "x-faultrun: {check: 'false'}");
    project.run("campaign --seeds 1 --faults none -f compose.yaml --verbose").expect(
        0,
        &[
            "add `-f cluster.yaml`",
            "has no effect inside a service",
            "each run has 12.00 to 60.00 s of faults",
        ],
    );
    project.run("replay 1 -f compose.yaml -f cluster.yaml").expect(1, &["the final check"]);
}

#[test]
fn a_crash_without_any_fault_is_found_however_short_the_runs_are() {
    compose("\n  s: {command: sh -c 'sleep 50; exit 3'}\nx-faultrun: {duration: 1s}")
        .run(KILLS)
        .expect(1, &["s-1 exits with exit status 3"]);
}

#[test]
fn a_run_without_a_running_service_or_a_fault_is_no_pass() {
    compose("\n  job: {command: sleep 5}")
        .run(&campaign(""))
        .expect(3, &["all services had exited before the faults"]);
    let project =
        compose("\n  s: {command: sleep 1d}\nx-faultrun: {operator: {add: {command: 'true', service: t}}}");
    let file = project.read("compose.yaml").replace("\nx-", "\n  t: {command: 'true'}\nx-");
    project.with("compose.yaml", &file).run(&campaign("--faults add")).expect(3, &["none took effect"]);
}

#[test]
fn a_section_that_was_meant_to_have_a_client_is_refused() {
    let with = |section: &str| compose(&format!("\n  s: {{command: sleep 1d}}\n{section}")).run("campaign");
    with("x-faultrun: {workload: set}").expect(2, &["`x-faultrun` has `workload`, but no `client`"]);
    with("x-faltrun: {client: 'true'}").expect(2, &["the file has no `x-faultrun`", "`x-faltrun`"]);
}
