//! Focused seeds, their rounds, and the deadlines of aimed faults.

use serde_json::{Value, json};
use test_support::quick_or_full;

use crate::project::Project;

const CLUSTER: &str = r#"
services:
  db: {command: sleep 100000}
  cache: {command: sleep 100000, x-faultrun: {faults: [no_power_off]}}
  app: {command: sleep 100000, depends_on: [db]}
x-faultrun: {http: false}
"#;

fn json_of(project: &Project, line: &str) -> Value {
    let ended = project.run(line);
    serde_json::from_str(&ended.stdout).expect(&ended.stderr)
}

/// A store for jobs, whose client runs `defect` when it has connected again after `away` seconds. While it `is_stuck`, it drops jobs.
fn jobs(defect: &str) -> Project {
    const CLUSTER: &str = r#"
services:
  db: {command: python3 -S /cluster/store.py set correct}
x-faultrun: {client: python3 -S client.py, clients: 1, workload: jobs, faults: [kill, long_outage]}
"#;
    const CLIENT: &str = r#"
import socket, sys, time
server, last, is_stuck, connections = None, time.time(), False, 0
for line in sys.stdin:
    try:
        if not server:
            server = socket.create_connection(("db", 7000), 1).makefile("rw")
            away, connections = time.time() - last, connections + 1
            DEFECT
        print('{"f":"read"}' if is_stuck else line.replace("submit", "add").strip(), file=server, flush=True)
        print(next(server), end="", flush=True)
        last = time.time()
    except (OSError, StopIteration):
        server = None
        print('{"type":"info"}', flush=True)
"#;
    Project::new(CLUSTER)
        .with("store.py", include_str!("store.py"))
        .with("client.py", &CLIENT.replace("DEFECT", defect))
}

#[test]
fn a_failure_ends_a_default_campaign_only_when_each_service_has_been_struck() {
    // `db` survives no restart, and `app` has its turn in seed 5.
    let project = Project::new(CLUSTER)
        .edited("db: {command: sleep 100000}", "db: {command: sh -c 'mkdir /once && sync && sleep 100000'}");
    for (flag, runs) in [("", 6), (" --fail-fast", 1)] {
        let result = json_of(&project, &format!("campaign --jobs 1 --json -{flag}"));
        assert_eq!((&result["runs"], &result["stopped"]), (&json!(runs), &json!("failure")), "{flag}");
    }

    let alone = Project::new("services: {db: {command: sh -c 'mkdir /once && sync && sleep 100000'}}");
    assert_eq!(json_of(&alone, "campaign --jobs 1 --json -")["runs"], 1);
}

#[test]
fn a_campaign_lists_wrong_data_before_an_exit_that_it_has_found_earlier_and_more_often() {
    let cache = "services:\n  cache: {command: sh -c 'mkdir /once && sync && sleep 100000'}";
    let project = jobs("")
        .edited(
            "python3 -S /cluster/store.py set correct}",
            "sh -c 'rm -f log; exec python3 -S /cluster/store.py set correct'}",
        )
        .edited("services:", cache)
        .edited("clients: 1,", "clients: 1, servers: db,")
        .edited("[kill, long_outage]", "[kill]");

    let stdout = project.run("campaign --jobs 1").expect(1, &[]).stdout;
    let place = |words| stdout.rfind(words).expect(&stdout);
    assert!(place("an acknowledged write is lost") < place("cache-1 cannot restart"), "{stdout}");
}

/// Returns the first seed after the first lap whose strategy and parts include all of `choices`.
fn seed_with(project: &Project, choices: &[&str]) -> u64 {
    let has_all = |seed: &u64| {
        let stored = &json_of(project, &format!("replay {seed} --plan"))["config"]["parameters"]["choices"];
        let has = |choice: &&str| {
            stored["strategy"] == *choice || stored["parts"].as_array().unwrap().contains(&json!(choice))
        };
        choices.iter().all(has)
    };
    (9..=64).find(has_all).expect("each pair occurs within 64 seeds")
}

#[test]
fn rounds_take_place_after_an_interrupted_first_start_and_beside_holds() {
    // The first start takes longer than all faults of a run would.
    let project = Project::new(
        "services: {db: {command: sh -c 'test -e /data || (sleep 100 && mkdir /data && sync); sleep 100000', \
         healthcheck: {test: test -e /data, interval: 5s, retries: 100}}}\n\
         x-faultrun: {http: false, start_timeout: 10m}",
    );
    for (part, sign) in
        [("interrupted_start", "first start of db-1 was interrupted"), ("holds", "hold_threads")]
    {
        let seed = seed_with(&project, &["rounds", part]);
        let result = json_of(&project, &format!("campaign --seeds {seed}..{} --json -", seed + 1));
        assert_eq!(result["failures"], json!([]), "{result}");
        assert!(
            result["coverage"]
                .as_object()
                .unwrap()
                .iter()
                .any(|(name, count)| name.contains(sign) && count != 0),
            "{result}"
        );

        let plan = json_of(&project, &format!("replay {seed} --plan --faults kill,hold_threads"));
        let planned = plan["plan"]["faults"].as_array().unwrap().len();
        let replay = project
            .run(&format!("campaign --seeds {seed}..{} --faults kill,hold_threads --verbose", seed + 1));
        replay.expect(0, &[&format!("kill {planned}")]);
    }
}

#[test]
fn the_first_seeds_strike_each_service_in_every_way_that_is_enabled() {
    let project = Project::new(CLUSTER);
    for (seed, service, families) in [(1, "db", 3), (2, "cache", 2), (5, "app", 3)] {
        let stdout =
            project.run(&format!("campaign --seeds {seed}..{} --verbose", seed + 1)).expect(0, &[]).stdout;
        let rows = Vec::from_iter(stdout.lines().filter(|line| line.contains(" kills ")));
        assert_eq!(rows.len(), 3, "{stdout}");
        for row in rows {
            let struck = row.split(' ').filter(|word| word.parse().is_ok_and(|count: u32| count > 0)).count();
            assert_eq!(struck, if row.contains(service) { families } else { 0 }, "{stdout}");
            assert_eq!(row.contains("power losses"), !row.contains("cache"), "{stdout}");
        }
    }
}

#[test]
fn a_dear_service_is_restarted_less_often() {
    let dear = "sh -c 'for i in $$(seq 15000); do test -e x; done; exec sleep 100000', depends_on";
    let project = Project::new(CLUSTER).edited("sleep 100000, depends_on", dear);
    let kills = |seed| {
        json_of(&project, &format!("replay {seed} --plan --faults kill"))["plan"]["faults"]
            .as_array()
            .unwrap()
            .len()
    };
    assert!(kills(1) >= 5 * kills(5), "{} {}", kills(1), kills(5));
}

#[test]
fn a_campaign_names_the_services_that_it_has_never_stopped() {
    let project = Project::new(CLUSTER);
    project.run("campaign --seeds 1").expect(0, &["not covered: a kill or a power loss of `app`, `cache`\n"]);

    let longer = project.run("campaign --seeds 6").expect(0, &[]);
    assert!(!longer.stdout.contains("a kill or a power loss of"), "{}", longer.stdout);
}

#[test]
fn a_later_round_does_not_cure_what_an_earlier_one_has_caused() {
    jobs("is_stuck = connections == 4")
        .run("campaign --seeds 1")
        .expect(1, &["jobs: stopped", "faults: kill 3\n", "left out its later rounds"]);
}

#[test]
#[ignore = "slow"]
fn slow_an_outage_lasts_an_hour_if_waiting_is_cheap_and_shrinks_to_one_round() {
    let project = jobs("is_stuck = away > 3000");
    project
        .run("campaign --seeds 1 --verbose")
        .expect(1, &["outages of up to 3600 s", "long_outage 1", "never takes effect"]);
    assert_eq!(json_of(&project, "shrink 1 --json -")["after"]["faults"], 1);
    project.run("campaign --seeds 1 --faults kill").expect(0, &[]);
    // Each refusal now costs thousands of calls.
    let client = project.read("client.py").replace(
        "        server = None\n",
        "        server = [socket.gethostname() for _ in range(3000 * (time.time() - last > 9))] and None\n",
    );
    project
        .with("client.py", &client)
        .run("campaign --seeds 1 --verbose")
        .expect(0, &["outages of up to 3600 s"]);
}

#[test]
fn an_aim_strikes_at_its_deadline_unless_the_timeline_is_of_an_earlier_release() {
    let project = Project::new(CLUSTER);
    let mut timeline = json_of(&project, "replay 8 --plan --faults kill");
    let when = json!({"point": {"name": "write acknowledged", "after_ns": 0, "delay_us": 0}});
    timeline["plan"]["faults"] =
        json!([{"id": 1, "when": when, "what": {"kill": {"target": "hit"}}, "lasts_us": 9}]);
    let project = project.with("new.json", &timeline.to_string());
    timeline["config"]["parameters"].as_object_mut().unwrap().remove("deadlines").unwrap();
    let project = project.with("old.json", &timeline.to_string());
    let is_killed = |file| project.run(&format!("logs {file}")).expect(0, &[]).stdout.contains("killed");
    assert_eq!(["new.json", "old.json"].map(is_killed), [true, false]);
}

#[test]
fn seed_1_repeats_the_kill_from_which_the_pilot_run_did_not_recover() {
    let project = jobs("connections == 1 or socket.create_connection(('db', 1))");
    project.run("campaign --seeds 1").expect(1, &["no write was acknowledged after a kill of all hosts"]);
    assert_eq!(json_of(&project, "replay 1 --plan")["config"]["parameters"]["early_faults"], true);
}

#[test]
fn the_last_round_ends_with_the_loss_of_another_replica() {
    let cluster = "services: {db: {command: sleep 100000, deploy: {replicas: 2}}}";
    let log = Project::new(cluster).run("logs 1 --faults pause,lost_disk").expect(0, &[]).stdout;
    let host_of = |event| log.lines().rfind(|line| line.contains(event)).expect(&log).contains("db-1");
    assert_ne!(host_of("paused"), host_of("loses its disk"), "{log}");
}

#[test]
#[ignore = "slow"]
fn slow_a_dear_health_check_runs_once_after_the_faults_and_can_still_fail() {
    const CLUSTER: &str = r#"
services:
  app:
    command: sleep 100000
    healthcheck: {test: 'sh /cluster/check', interval: 20s, retries: 1}
x-faultrun: {http: false, faults: pause, recovery_timeout: 20m, first_start: fresh}
"#;
    let check = "test ! -e broken || exit 1; for i in $(seq 10000); do test -e x; done; echo checked";
    let project = Project::new(CLUSTER).with("check", check);
    project.run("replay 2 --export out").expect(0, &[]);
    assert_eq!(project.read("out/app-1/log.txt").matches("checked").count(), 2);

    // A failing check is repeated until the time is over.
    project
        .edited("20m", quick_or_full("1m", "20m"))
        .with("check", &format!("{check}; touch broken"))
        .run("replay 2")
        .expect(1, &["app-1 is not healthy"]);
}

#[test]
fn a_campaign_says_how_long_it_takes_and_where_the_time_went() {
    let lines = ["; about ", "for 2 seeds", "before the seeds", "by phase: ", "boots", "by service: "];
    jobs("").run("campaign --seeds 2 --verbose").expect(0, &lines);
}

#[test]
fn rounds_also_kill_child_processes_and_pause_clients() {
    let project = jobs("")
        .edited("clients: 1", "clients: 2")
        .edited("{command: ", "{restart: always, command: timeout 1d ");
    project
        .run("campaign --seeds 1 --faults freeze,kill_process,pause_client")
        .expect(0, &["all enabled faults took effect"]);
}
