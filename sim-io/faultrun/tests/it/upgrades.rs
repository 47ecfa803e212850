//! Upgrades to another version, their rollbacks, and rolling deploys of one service.

use std::fs;

use serde_json::{Value, json};
use test_needs::needs;
use test_support::quick_or_full;

use crate::checks::names;
use crate::manual::{assert_prints, blocks};
use crate::project::Project;
use crate::services_with_images::add_image_with;

/// Each container says what it finds, and leaves a file with its version in each kind of place.
const START: &str = r#"read -r version < /version
echo "$HOSTNAME starts $version with" /named/* /declared/* /own/*
for folder in /named /declared /own; do echo > $folder/by-$version; done
trap "echo $HOSTNAME stops $version; exit" TERM
[ "$1" = job ] || { sleep 10000 & wait; }"#;

const SHOP: &str = "
services:
  migrate: {image: shop:1, command: job, volumes: [schema:/named]}
  web:
    image: shop:1
    volumes: [files:/named]
    deploy: {replicas: 2}
    depends_on: {migrate: {condition: service_completed_successfully}}
  other: {image: other, volumes: [/named]}
x-faultrun: {http: false}";

fn shop(new_start: &str) -> Project {
    let project = Project::new(SHOP);
    let config = json!({"Entrypoint": ["sh", "/start"], "Volumes": {"/declared": {}}});
    for (name, version, start) in [("shop:1", "1", START), ("shop:2", "2", new_start), ("other", "0", START)]
    {
        let (version, own) = (format!("{version}\n"), format!("/declared/of-{version}"));
        let files = [("/version", &*version), ("/start", start), (&own, ""), ("/own/file", "")];
        add_image_with(&project, name, &config, &files);
    }
    project
}

/// The starts and stops in the log of a run.
fn lives(project: &Project, arguments: &str) -> Vec<String> {
    let log = project.run(&format!("logs {arguments}")).expect(0, &[]).stdout;
    let life = |line: &str| {
        let verb = line.find(" starts ").or(line.find(" stops "))?;
        Some(line[line[..verb].rfind(' ')? + 1..].to_owned())
    };
    log.lines()
        .filter_map(life)
        .filter(|line| line.contains(" with /") || line.split(' ').count() == 3)
        .collect()
}

#[test]
fn volumes_stay_other_files_go_jobs_run_again_and_replicas_go_one_by_one() {
    let project = shop(START);
    let kept = "with /named/by-1 /declared/by-1 /declared/of-1 /own/file";
    let upgrade = [
        format!("migrate-1 starts 2 {kept}"),
        "web-2 stops 1".to_owned(),
        format!("web-2 starts 2 {kept}"),
        "web-1 stops 1".to_owned(),
        format!("web-1 starts 2 {kept}"),
    ];
    let all = lives(&project, "1 --upgrade web=shop:2");
    assert_eq!(all[4..], upgrade, "{all:#?}");

    let all = lives(&project, "2 --upgrade web=shop:2 --faults rollback");
    assert_eq!(all[4..9], upgrade, "{all:#?}");
    let both = "with /named/by-1 /named/by-2 /declared/by-1 /declared/by-2 /declared/of-1 /own/file";
    assert_eq!(all[all.len() - 2..], ["web-1 stops 2".to_owned(), format!("web-1 starts 1 {both}")]);

    let campaign = "campaign --upgrade web=shop:2 --faults default,rollback --json result.json";
    project.run(&format!("{campaign} --seeds 1")).expect(0, &[]);
    assert_eq!(names(&project, "held"), ["services recover", "upgrade"]);

    let ended =
        project.run(&format!("{campaign} --seeds 8")).expect(0, &["`migrate` is upgraded to `shop:2`"]);
    assert_eq!(names(&project, "held"), ["rollback", "services recover", "upgrade"]);
    assert!(!ended.stdout.contains("`migrate` under faults"), "{ended:?}");
}

#[test]
fn an_upgrade_that_fails_without_a_fault_is_called_so_and_its_fix_is_checked() {
    let project = shop("echo 'error: no such column' >&2; exit 1");
    let failure = ["seed 1", "migrate-1 exits with", "no such column", "upgrade fails even without a fault"];
    project.run("campaign --upgrade web=shop:2 --jobs 1").expect(1, &failure);
    project.run("sweep 1 --upgrade web=shop:2").expect(1, &["nothing was tried", failure[3]]);
    let explained = format!("the {}", failure[3]);
    project.run("shrink 1 --upgrade web=shop:2 --out small.json").expect(1, &[&explained]);
    project.run("replay small.json").expect(1, &failure[1..]);
    project
        .run("replay small.json --upgrade web=shop:1")
        .expect(3, &["`web` keeps its image", "no longer occurs"]);
}

#[test]
fn a_service_with_another_name_of_the_same_image_is_upgraded_too() {
    let project = shop(START)
        .edited("{image: shop:1, command: job,", "{image: 'docker.io/library/shop:1', command: job,");
    let all = lives(&project, "1 --upgrade web=shop:2");
    assert!(all.iter().any(|line| line.starts_with("migrate-1 starts 2 ")), "{all:#?}");
}

#[test]
fn a_dependent_service_is_restarted_with_an_upgraded_one_only_if_it_asks_for_that() {
    for (restart, starts) in [(true, 2), (false, 1)] {
        let other = format!(
            "other: {{image: other, depends_on: {{web: {{condition: service_started, restart: {restart}}}}},"
        );
        let project = shop(START).edited("other: {image: other,", &other);

        let all = lives(&project, "1 --upgrade web=shop:2");
        assert_eq!(
            all.iter().filter(|line| line.starts_with("other-1 starts 0 ")).count(),
            starts,
            "{all:#?}"
        );
        let last = if restart { "other-1 starts 0 " } else { "web-1 starts 2 " };
        assert!(all.last().unwrap().starts_with(last), "{all:#?}");
    }
}

#[test]
fn a_busy_service_that_exits_long_after_a_rollback_is_found_in_the_second_seed() {
    let cluster = "
services:
  worker:
    command: sh -c 'while ! test -e /data/new; do sleep 1; done; for i in $$(seq 120); do sleep 0.25; done; exit 1'
    volumes: [/data]
x-faultrun:
  duration: 6s
  upgrade: {worker: {command: sh -c 'echo >/data/new; sync; sleep 1d'}}";
    let project = Project::new(cluster);
    project.run("campaign --seeds 2 --faults default,rollback --jobs 1").expect(1, &["FAIL  seed 2: "]);
    project
        .run("replay 2 --faults default,rollback --plan")
        .expect(0, &[r#""long_watch""#, r#""rollback","#]);
}

#[test]
fn a_failure_before_the_upgrade_is_not_blamed_on_it() {
    let project =
        shop(START).edited("x-faultrun: {http: false}", "x-faultrun: {http: false, duration: 100s}");
    let project = project
        .edited("other: {image: other,", "other: {image: other, entrypoint: sh -c 'sleep 10; exit 7',");
    let ended = project.run("replay 1 --upgrade web=shop:2").expect(1, &["other-1 exits with"]);
    assert!(!ended.stdout.contains("the upgrade fails"), "{ended:?}");
}

#[test]
fn a_sweep_without_the_upgrade_does_not_pass() {
    let sweep = "sweep 1 --upgrade web=shop:2 --no-planned-faults";
    shop(START).run(sweep).expect(3, &["nothing was tried", "has also removed `upgrade`"]);
}

#[test]
fn a_sweep_sees_the_unsynced_changes_of_a_volume() {
    let cluster = "
services:
  app: {command: sleep 1d, volumes: [data:/data], deploy: {replicas: 2}}
x-faultrun:
  shared_volumes: [data]
  upgrade: {app: {command: sh -c 'echo >/data/new; sync /data/new; sleep 1d'}}";
    let class = "sync /data/new [unsynced data, unsynced names]";
    Project::new(cluster).run("sweep 1 --strike kill").expect(0, &[class]);
}

#[test]
fn no_upgrade_never_starts_the_new_version() {
    let project = shop("echo 'error: no such column' >&2; exit 1")
        .edited("{http: false}", "{http: false, upgrade: {web: {image: 'shop:2'}}}")
        .edited("{image: shop:1, command: job,", "{image: shop:1, command: job, restart: on-failure,");
    let ended = project.run("campaign --seeds 2 --faults none,no_upgrade").expect(0, &[]);
    let text = format!("{}{}", ended.stdout, ended.stderr);
    assert!(!text.contains("no such column") && !text.contains("is upgraded"), "{text}");
    project
        .run("campaign --seeds 1 --faults none")
        .expect(1, &["after the upgrade, migrate-1 keeps exiting"]);
}

#[test]
fn a_migration_that_never_ends_is_named() {
    let ended = shop("sleep 100000").run("replay 1 --upgrade web=shop:2");
    ended.expect(1, &["stuck", "migrate-1 has not completed"]);
}

#[test]
fn mistakes_in_the_flag_are_explained() {
    let project = shop(START);
    for (flag, error) in [
        ("web", "expected SERVICE=IMAGE"),
        ("web=", "expected SERVICE=IMAGE"),
        ("web=shop:2 --faults no_upgrade", "`no_upgrade` turns `--upgrade` off"),
        ("wbe=shop:2", "unknown service `wbe` in `--upgrade`"),
        ("web=shop:3", "`faultrun pull --upgrade web=shop:3`"),
    ] {
        project.run(&format!("campaign --upgrade {flag}")).expect(2, &[error]);
    }
    let project = project.edited("{image: other, volumes: [/named]}", "{command: sleep 1000}");
    project.run("campaign --upgrade other=shop:2").expect(2, &["`other` runs without an image"]);
}

#[needs(postgres)]
#[test]
#[ignore = "slow"]
fn slow_the_guide_finds_an_interrupted_migration_and_its_fix_passes_a_whole_sweep() {
    let page =
        fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/guides/upgrades.md")).unwrap();
    let block = |language| blocks(&page).find(|(of, _)| *of == language).expect(language).1;
    let cluster = "
services:
  db:
    command: sh -ec '[ -d db ] || initdb -D db -A trust --no-sync --wal-segsize 1; echo host all all all trust >db/pg_hba.conf;
      sync; exec postgres -D db -h 0.0.0.0 -k \"\" -c shared_buffers=8MB'
    stop_signal: SIGINT
    healthcheck: {test: pg_isready -h db, interval: 1s}
  migrate:
    command: psql -h db postgres -c 'CREATE TABLE IF NOT EXISTS orders (id int)'
    depends_on: {db: {condition: service_healthy}}
x-faultrun:
  http: false
  upgrade:
    migrate: {command: psql -h db postgres -v ON_ERROR_STOP=1 -f /cluster/2.sql}";
    let project = Project::new(cluster).with("2.sql", block("sql"));
    let sweep = "sweep 1 --path /usr/lib/postgresql/15/bin";

    // Shrinking starts the database many times, and the explanation does not need it.
    let search = format!("{sweep} --fail-fast --strike kill --jobs 1");
    let explained = if quick_or_full(true, false) {
        let found = project.run(&search).expect(1, &[]);
        project.run(&format!("{} --trace", found.reproduction()))
    } else {
        project.run(&format!("{search} --shrink"))
    };
    assert_prints(&explained.expect(1, &[]), block("text"));

    let project = project.with(
        "2.sql",
        &block("sql").replace("\\else\n", "\\else\nBEGIN;\n").replace("\\endif", "COMMIT;\n\\endif"),
    );
    let strikes = quick_or_full("--strike kill", "");
    project.run(&format!("{sweep} {strikes}")).expect(0, &["tried, 0 fail"]);
}

#[test]
fn a_rolling_deploy_strikes_the_service_that_it_names() {
    let command = "[sh, -c, 'trap \"echo $$HOSTNAME stops 1; exit\" TERM; sleep 10000 & wait']";
    let services = ["db", "cache", "worker"].map(|name| format!("  {name}: {{command: {command}}}\n"));
    let project = Project::new(&format!("services:\n{}x-faultrun: {{http: false}}", services.concat()));
    for faults in [
        "rolling_deploy:worker",
        "kill:db,rolling_deploy:worker",
        "rolling_deploy,no_kill:db,no_rolling_deploy:cache",
    ] {
        let plan = project.run(&format!("replay 8 --faults {faults} --plan")).expect(0, &[]).stdout;
        let plan: Value = serde_json::from_str(&plan).unwrap();
        let steps = plan["plan"]["faults"]
            .as_array()
            .unwrap()
            .iter()
            .filter(|it| (1_000_000_000..1_000_000_003).contains(&it["id"].as_u64().unwrap()));
        assert_eq!(
            Vec::from_iter(steps.map(|step| &step["what"]["kill"]["target"]["nodes"])),
            [&json!([3])],
            "{faults}"
        );
        assert_eq!(lives(&project, &format!("8 --faults {faults}")), ["worker-1 stops 1"], "{faults}");
    }
}
