//! Unedited tests of tokio. The variables `TOKIO_VERSION` and `TOKIO_PROFILE` choose another tokio than ours, and its build.

use serde_json::Value;

use super::{assert_repeats, timeline};
use crate::manual::{assert_prints, blocks, edit};
use crate::project::{Ended, Project};

const TUTORIAL: &str = include_str!("../../../../../docs/start/tokio.md");
const BROKEN: &str = include_str!("broken.rs.txt");
const HANGS: &str = include_str!("hangs.rs.txt");

/// All projects share the build of tokio.
const TARGET: &str = concat!("export CARGO_TARGET_DIR='", env!("CARGO_TARGET_TMPDIR"), "/tokio';");

fn shell(project: &Project, line: &str) -> Ended {
    super::shell(project, &format!("{TARGET} {line}"))
}

/// Has `source` as the test target `name`. Cargo tells the projects in one folder of builds apart by their versions.
fn project(name: &str, source: &str) -> Project {
    let version = std::env::var("TOKIO_VERSION").ok();
    let is_optimised = std::env::var("TOKIO_PROFILE").is_ok_and(|profile| profile == "release");
    let profile =
        if is_optimised { "opt-level = 3\ndebug-assertions = false\ncodegen-units = 16" } else { "" };
    let manifest = format!(
        "package = {{ name = 'unit', version = '0.1.0-{name}', edition = '2021' }}
         lib = {{ test = false, doctest = false }}
         test = [{{ name = '{name}', harness = {} }}]
         dependencies.tokio = {{ version = '{}', features = ['fs', 'io-util', 'macros', 'rt-multi-thread', 'sync', 'test-util', 'time'] }}
         [profile.dev]\n{profile}",
        source.contains("::test]"),
        version.as_deref().unwrap_or("1"),
    );

    let project = Project::empty();
    for folder in ["src", "tests"] {
        std::fs::create_dir(project.path(folder)).unwrap();
    }
    let project = project.with("Cargo.toml", &manifest).with("src/lib.rs", include_str!("lib.rs.txt"));
    let project = project.with(&format!("tests/{name}.rs"), source);
    shell(&project, &format!("cargo test --no-run {}", offline())).expect(0, &[]);
    project
}

/// The flag for cargo. Another tokio than ours has to be downloaded.
fn offline() -> &'static str {
    if std::env::var_os("TOKIO_VERSION").is_some() { "" } else { "--offline" }
}

/// The place of the line of [`HANGS`] that ends with the comment `mark`.
fn place(mark: &str) -> String {
    let index = HANGS.lines().position(|line| line.ends_with(&format!("// {mark}"))).expect(mark);
    format!("tests/hangs.rs:{}", index + 1)
}

/// The failed tests of a search, in the order of its report.
fn failed_tests(project: &Project, arguments: &str) -> (Ended, Vec<Value>) {
    let ended = shell(project, &format!("faultrun test --json result.json {arguments}")).expect(1, &[]);
    let result: Value = serde_json::from_str(&project.read("result.json")).unwrap();
    (ended, result["tests"].as_array().unwrap().clone())
}

fn named<'a>(tests: &'a [Value], name: &str) -> &'a Value {
    tests.iter().find(|test| test["name"] == name).unwrap_or_else(|| panic!("no `{name}` in {tests:#?}"))
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    // A story wraps its lines.
    let line = Vec::from_iter(text.split_whitespace()).join(" ");
    assert!(parts.iter().all(|part| line.contains(part)), "not all of {parts:?} are in:\n{text}");
}

#[test]
#[ignore = "slow"]
fn slow_most_orders_of_three_tasks_are_reached_unless_the_order_is_kept() {
    let project = project("orders", include_str!("orders.rs.txt"));
    let orders = |flags: &str, note: &str| {
        shell(&project, &format!("faultrun test --junit all.xml {flags} -- cargo test --offline"))
            .expect(0, &[note]);
        project.read("all.xml").matches("order_").count()
    };

    let reached = orders("--seeds 300", "tasks ran in other orders");
    println!("{reached} of 90 orders");
    assert!((75..=90).contains(&reached), "{reached}");
    assert_eq!(orders("--seeds 16 --keep-task-order", "only in their usual order"), 1);
    assert_eq!(orders("--seeds 16 --faults none", "only in their usual order"), 1);
}

#[test]
#[ignore = "slow"]
fn slow_correct_tests_pass_and_repeat() {
    let project = project("correct", include_str!("correct.rs.txt"));
    let warning = "warning: not covered: all orders of tokio's tasks: in a runtime with several threads";
    shell(&project, "faultrun test --seeds 16 -- cargo test --offline").expect(0, &["112 tests", warning]);
    shell(&project, "faultrun check-determinism --seeds 2..4 --twice --command 'cargo test --offline'")
        .expect(0, &[]);
}

#[test]
#[ignore = "slow"]
fn slow_with_a_paused_clock_a_yield_lets_the_ready_tasks_run() {
    let project = project("paused", include_str!("paused.rs.txt"));
    let (output, tests) = failed_tests(&project, "--seeds 32 -- cargo test --offline");
    let names = Vec::from_iter(tests.iter().map(|test| test["name"].as_str().unwrap()));
    assert_eq!(names, ["z_a_running_clock_has_no_such_rule"], "{tests:#?}");
    assert_has(&output.stdout, &["the tasks of a `LocalSet` keep tokio's order"]);
}

#[test]
#[ignore = "slow"]
fn slow_the_runtimes_of_two_copies_of_tokio_are_told_apart() {
    let project = project("copies", "#[test] fn plain() {} // ::test]");
    let fork = r#"mv all/tokio fork && rm -r all &&
        sed -i '0,/^version = .*/s//version = "1.999.0"/' fork/Cargo.toml &&
        sed -i '1a dependencies.fork = { package = "tokio", path = "fork", features = ["rt", "sync"] }' Cargo.toml"#;
    shell(&project, &format!("cargo vendor {} --quiet all >/dev/null && {fork}", offline())).expect(0, &[]);

    let project = project.with("tests/copies.rs", include_str!("copies.rs.txt"));
    let (_, tests) = failed_tests(&project, "--seeds 24 -- cargo test --offline --test copies");
    let mut names = Vec::from_iter(tests.iter().map(|test| test["name"].as_str().unwrap()));
    names.sort();
    assert_eq!(names, ["a_race_on_the_fork", "a_race_on_the_published_crate"], "{tests:#?}");
}

#[test]
#[ignore = "slow"]
fn slow_a_failure_that_needs_a_delay_and_an_order_names_both() {
    let project = project("late", include_str!("late.rs.txt"));
    let (_, tests) = failed_tests(&project, "--seeds 100 --jobs 1 -- cargo test --offline");
    for (name, can_happen, cause) in [
        ("in_any_order", "as_it_is", "can happen: in this test, as it is"),
        ("in_another_order", "with_other_order", "depends on the order of its tokio tasks"),
    ] {
        // A search on a busy machine may lack the runs for a class.
        let test = named(&tests, name);
        assert!(test["can_happen"] == can_happen || test["class"]["name"] == "unknown", "{test:#}");
        assert!(can_happen == "as_it_is" || test["class"]["name"] != "delay", "{test:#}");

        let shrink = format!("faultrun shrink --jobs 1 {}", test["timeline"].as_str().unwrap());
        assert_has(&shell(&project, &shrink).expect(1, &[]).stdout, &[cause]);
    }
}

#[test]
#[ignore = "slow"]
fn slow_a_delay_is_placed_at_the_await_and_classed_by_its_test_alone() {
    const LATE: &str = include_str!("late.rs.txt");
    let project = project("margin", LATE);
    // So short a search has no runs to spare for a class.
    let (_, tests) = failed_tests(&project, "--seeds 30 --jobs 1 -- cargo test --offline in_any_order");
    assert_eq!(tests[0]["class"]["name"], "delay", "{tests:#?}");

    let line = LATE.lines().position(|line| line.contains("from_millis(50)")).unwrap() + 1;
    let shrunk =
        shell(&project, &format!("faultrun shrink --jobs 1 {}", tests[0]["timeline"].as_str().unwrap()));
    let cause = shrunk.expect(1, &[]).stdout.lines().find(|it| it.contains("cause:")).unwrap().to_owned();
    assert!(cause.contains(&format!("tests/margin.rs:{line}")), "{cause}");
}

#[test]
#[ignore = "slow"]
fn slow_the_report_names_a_late_job() {
    let project = project("job", include_str!("jobs.rs.txt"));
    let (ended, tests) = failed_tests(&project, "--seeds 30 -- cargo test --offline read_back");
    assert_has(&ended.stdout, &["class: race", "`tokio::fs` began late"]);
    assert_eq!(tests.len(), 1, "the correct test has failed: {tests:#?}");
}

#[test]
#[ignore = "`.ci/long unedited_tokio`"]
fn long_later_work_overtakes_a_job_that_nobody_awaits() {
    let project = project("jobs", include_str!("jobs.rs.txt"));
    let (_, tests) = failed_tests(&project, "--seeds 400 -- cargo test --offline");

    // Other holds find these too, but not in the seeds 5, 9, 13 and so on.
    let first_with_late_jobs = |name: &str| {
        let mut seeds = named(&tests, name)["seeds"].as_array().unwrap().iter().flat_map(Value::as_u64);
        seeds.find(|seed| seed % 4 == 1).unwrap_or_else(|| panic!("no late job fails `{name}`: {tests:#?}"))
    };
    let [seed, ..] = ["broken::size_and_copy", "broken::clean_up", "broken::count", "broken::read_back"]
        .map(first_with_late_jobs);
    assert_eq!(tests.len(), 4, "a correct test has failed: {tests:#?}");

    let (_, tests) = failed_tests(&project, &format!("--seeds {seed}..{} -- cargo test --offline", seed + 1));
    let file = named(&tests, "broken::size_and_copy")["timeline"].as_str().unwrap();
    assert_repeats(&project, TARGET, file);
    let shrunk = shell(&project, &format!("faultrun shrink --jobs 1 {file}")).expect(1, &[]);
    assert_has(&shrunk.stdout, &["`tokio::fs` begins late", "is preempted before a job of `spawn_blocking`"]);
}

#[test]
#[ignore = "`.ci/long unedited_tokio`"]
fn long_a_thread_that_outlives_its_test_makes_few_empty_reads() {
    let project = project("leftover", include_str!("leftover.rs.txt"));
    let (_, tests) = failed_tests(&project, "--seeds 4 -- cargo test --offline");
    assert_eq!(named(&tests, "waits")["seeds"].to_string(), "[1]", "{tests:#?}");
}

#[test]
#[ignore = "slow"]
fn slow_a_site_whose_hold_causes_a_long_spin_is_held_no_more() {
    let project = project("backoff", include_str!("backoff.rs.txt"));
    shell(&project, "faultrun test --json result.json --seeds 60 -- cargo test --offline").expect(0, &[]);
    let result: Value = serde_json::from_str(&project.read("result.json")).unwrap();
    assert!(result["coverage"].to_string().contains("threads held in a spin"), "{result}");
}

#[test]
#[ignore = "slow"]
fn slow_a_slow_test_takes_turns_and_is_named() {
    let project = project("shares", include_str!("shares.rs.txt"));
    let (ended, tests) = failed_tests(&project, "--seeds 8 -- cargo test --offline -- quick stress");

    let turns = tests[0]["seeds"].as_array().unwrap().len();
    assert!((2..=6).contains(&turns) && tests[0]["runs"] == turns, "{tests:#?}");
    let note = format!("1 slow test ran in fewer than the 8 seeds: `stress` in {turns};");
    assert_has(&ended.stdout, &[&note, &format!("failed: stress: {turns} of {turns} runs")]);
    assert_repeats(&project, TARGET, tests[0]["timeline"].as_str().unwrap());

    let without_turn =
        (2..=8).find(|seed| !tests[0]["seeds"].as_array().unwrap().contains(&(*seed).into())).unwrap();
    let search = format!(
        "faultrun test --seeds {without_turn}..{} -- cargo test --offline -- quick stress",
        without_turn + 1
    );
    shell(&project, &search).expect(3, &["`stress` failed before the search"]);
    shell(&project.with("faultrun-known.txt", "the test `stress` fails"), &search)
        .expect(0, &["`stress` in 0"]);
}

#[test]
#[ignore = "slow"]
fn slow_the_run_that_lists_the_tests_is_seed_1_of_its_own_command() {
    let project = project("first", "#[test] fn quick() { panic!() } // ::test]");
    shell(&project, "faultrun test --seeds 1 --corpus old -- cargo test --offline quick").expect(1, &[]);
    let project = project.with("tests/first.rs", include_str!("shares.rs.txt"));

    // `campaign` makes seed 1 after the run that lists the tests.
    let digests = |line: &str| {
        shell(&project, &format!("faultrun {line}")).expect(0, &[]);
        serde_json::from_str::<Value>(&project.read("result.json")).unwrap()["run_digests"]["1"].clone()
    };
    let reused = digests("test --seeds 1 --json result.json -- cargo test --offline quick");
    assert!(reused.is_string());
    assert_eq!(
        reused,
        digests("campaign --seeds 1 --json result.json --command 'cargo test --offline quick'")
    );

    // The old timeline has no list of tests, so its command makes one after that of the search.
    shell(&project, "faultrun test --seeds 1 --corpus old false").expect(1, &["1 of 1 run"]);
}

#[test]
#[ignore = "slow"]
fn slow_only_one_seed_in_six_holds_tests_against_each_other() {
    let project = project("together", include_str!("shares.rs.txt"));
    let search =
        |flags: &str| shell(&project, &format!("faultrun test {flags} -- cargo test --offline shared"));

    search("--seeds 5..10").expect(0, &["with 0 preemptions"]);
    search("--seeds 1").expect(0, &["ran only in their usual order", "2 tests"]);
    search("--seeds 300 --fail-fast").expect(1, &["another test uses it"]);
}

#[test]
#[ignore = "slow"]
fn slow_a_busy_wait_for_a_timer_is_no_hang() {
    let project = project("busy", include_str!("busy.rs.txt"));
    let (ended, _) = failed_tests(&project, "--seeds 8 --fail-fast -- cargo test --offline may_wait");
    assert_has(&ended.stdout, &["the long wait has ended"]);

    shell(&project, "faultrun test --seeds 2 -- cargo test --offline no_task")
        .expect(0, &["there was no order to vary"]);
}

#[test]
#[ignore = "slow"]
fn slow_each_freedom_fails_its_test_and_a_panic_of_the_library_comes_first() {
    let project = project("broken", BROKEN);
    let (ended, tests) = failed_tests(&project, "--seeds 60 -- cargo test --offline");
    assert_has(&ended.stdout, &["1 of 7 tests start no task, thread or process"]);

    assert_eq!(tests.len(), 6, "{tests:#?}");
    assert_eq!(tests[0]["name"], "the_library_panics");
    assert_has(tests[0]["evidence"].as_str().unwrap(), &["src/lib.rs:", "an open door cannot be locked"]);
    for test in &tests {
        assert_repeats(&project, TARGET, test["timeline"].as_str().unwrap());
    }

    // A report explains as much as its time allows, and `shrink` always does.
    for (name, decision) in [
        ("tasks_run_in_the_order_of_their_spawning", &["(`broken::push`", "ran before"][..]),
        (
            "main_comes_last",
            &["the main future of `main_comes_last` ran before", "fails Error: \"main was first"],
        ),
        ("a_free_lock_never_yields", &["had to yield", "(tests/broken.rs:5"]),
    ] {
        let file = named(&tests, name)["timeline"].as_str().unwrap();
        let shrunk =
            shell(&project, &format!("faultrun shrink {file}")).expect(1, &["order of its tokio tasks"]);
        assert_has(&shrunk.stdout, decision);
        assert!(!shrunk.stdout.contains("needs no preemption"), "{}", shrunk.stdout);
    }
}

/// With another compiler or tokio than the recorded one, the run can take another course. It is then no pass either.
#[test]
#[ignore = "slow"]
fn slow_a_released_timeline_with_an_order_of_tasks_replays() {
    let stored = include_str!("../../../released/5853f0c3/test/timeline.json");
    let project = project("price", include_str!("../../../released/5853f0c3/test/price.rs"));
    let project = project.with("timeline.json", stored);
    assert_eq!(shell(&project, "faultrun replay timeline.json --plan").stdout, stored);

    let ended = shell(&project, "faultrun replay timeline.json --json -");
    let run: Value = serde_json::from_str(&ended.stdout).expect(&ended.stderr);

    let has_changed_inputs = run["changed_inputs"].as_array().is_some_and(|inputs| !inputs.is_empty());
    let is_reproduced = ended.status == 1 && run["recorded_failure_occurs"] == true;
    let is_explained = ended.status == 3 && has_changed_inputs;
    assert!(is_reproduced || is_explained, "{}", ended.stderr);
}

#[test]
#[ignore = "slow"]
fn slow_a_test_that_hangs_is_named_with_its_waits_and_hides_no_other() {
    let project = project("hangs", HANGS);
    // With one thread, the harness begins no test after one that hangs.
    let (_, tests) = failed_tests(&project, "--seeds 12 -- cargo test --offline -- --test-threads 1");
    let constant = tests.last().unwrap();
    assert_eq!(
        (&constant["name"], constant["seeds"].as_array().unwrap().len()),
        (&"z_always_fails".into(), 12)
    );
    assert_has(constant["evidence"].as_str().unwrap(), &["arithmetic"]);

    let [waiter, main, forward, backward] = ["waiter", "main", "forward", "backward"].map(place);
    let waiter = format!("waits for a notification at {waiter}");
    let main = format!("at {main}");
    for (name, parts) in [
        ("a_notification_is_lost", &["does not end: nothing can wake it", &waiter, &main][..]),
        ("a_timeout_runs_out", &["the time ran out", &waiter]),
        ("beside_a_ticker", &["does not end: it still runs after 11 minutes", &waiter]),
        ("the_second_task_blocks", &["task 2 (async block at", "blocks in"]),
        ("locks_form_a_circle", &["2 tasks wait for each other", &forward, &backward]),
    ] {
        let file = named(&tests, name)["timeline"].as_str().unwrap();
        let story = shell(&project, &format!("faultrun shrink {file}")).expect(1, &[]);
        assert_has(&story.stdout, parts);
    }
}

#[test]
#[ignore = "slow"]
fn slow_a_hang_has_its_waits_first_and_a_cause_only_with_evidence() {
    let project = project("causes", include_str!("causes.rs.txt"));
    for (filter, expected) in [
        (
            "with_",
            &[
                ("with_a_futurelock", "futurelock: the main future"),
                ("with_a_lost_wake_for_each_item", "lost wake-up: task 1"),
                ("with_a_wake_that_is_lost_at_once", "lost wake-up: the main future"),
                ("with_a_task_behind_a_blocking_call", "the main future blocks the only thread"),
            ][..],
        ),
        (
            "plain_",
            &[
                (
                    "plain_lock_twice",
                    "1 task waits\n    the main future waits for a Mutex at tests/causes.rs",
                ),
                ("plain_parker", "but its future may end at any such poll"),
                ("plain_main_as_parker", "but its future may end at any such poll"),
                ("plain_without_a_waker", "the test's thread blocks in `tokio::"),
                ("plain_queued_job", "a job of `spawn_blocking` (`causes::plain_queued_job`) is queued"),
                ("plain_wait_beside_a_blocked_runtime", "2 tasks wait\n"),
            ],
        ),
    ] {
        let (_, tests) = failed_tests(&project, &format!("--seeds 1 -- cargo test --offline {filter}"));
        for (name, part) in expected {
            let evidence = named(&tests, name)["evidence"].as_str().unwrap();
            let before_stacks = evidence.split("stack of").next().unwrap();
            assert!(before_stacks.contains(part), "{name} lacks `{part}`: {evidence}");
        }
    }

    // Only ten kinds of failure get a timeline.
    let (ended, _) = failed_tests(&project, "--seeds 1 -- cargo test --offline many_");
    assert_eq!(ended.stdout.matches("waits for a notification").count(), 11, "{}", ended.stdout);
}

#[test]
#[ignore = "slow"]
fn slow_a_test_that_never_rests_is_undecided_and_stops_no_other() {
    const ENDLESS: &str = include_str!("endless.rs.txt");
    let place = |mark: &str| {
        let index = ENDLESS.lines().position(|line| line.ends_with(&format!("// {mark}"))).expect(mark);
        format!("at tests/endless.rs:{}", index + 1)
    };
    let project = project("endless", ENDLESS);
    let search = |status, filter: &str| {
        let command =
            format!("faultrun test --seeds 2 --json result.json -- cargo test --offline -- {filter}");
        shell(&project, &format!("SIM_WORK_LIMIT=100 {command}")).expect(status, &[]);
        let result: Value = serde_json::from_str(&project.read("result.json")).unwrap();
        result["tests"].as_array().cloned().unwrap_or_default()
    };

    let tests = search(1, "");
    let [hop, join, select] = ["hop", "join", "select"].map(place);
    for (name, parts) in [
        ("a_request_goes_round", &["does not end", &hop, &join][..]),
        ("b_selects_on_a_closed_channel", &["SIM_WORK_LIMIT=500", "the main future keeps running", &select]),
        ("d_has_a_deadlock_beside_a_ticker", &["does not end", "2 tasks wait for each other"]),
        ("z_always_fails", &["arithmetic"]),
    ] {
        assert_has(named(&tests, name)["evidence"].as_str().unwrap(), parts);
    }
    assert_eq!(tests.len(), 4, "{tests:#?}");
    assert!(search(3, "b_selects")[0]["timeline"].is_null());
}

#[test]
#[ignore = "`.ci/long unedited_tokio`"]
fn long_only_a_busy_test_whose_state_recurs_is_stuck() {
    const RECURRING: &str = include_str!("recurring.rs.txt");
    let project = project("recurring", RECURRING);
    let search = |status, filter: &str| {
        let command =
            format!("faultrun test --seeds 1 --json result.json -- cargo test --offline -- {filter}");
        shell(&project, &format!("SIM_WORK_LIMIT=20 {command}")).expect(status, &[]);
        let result: Value = serde_json::from_str(&project.read("result.json")).unwrap();
        result["tests"].as_array().unwrap().clone()
    };

    // The proof needs a tokio that is not optimised, and the debug registers of x86-64.
    let has_proof =
        cfg!(target_arch = "x86_64") && std::env::var("TOKIO_PROFILE").as_deref() != Ok("release");
    // In tokio 1.44, a runtime with a paused clock reads no real one, so this test is one computation without a call.
    let is_old = project.read("Cargo.lock").contains("name = \"tokio\"\nversion = \"1.44.");
    let tests = search(if has_proof { 1 } else { 3 }, if is_old { "--skip endless::yields" } else { "" });
    assert_eq!(tests.len() + usize::from(is_old), RECURRING.matches("#[tokio::test").count(), "{tests:#?}");
    for test in &tests {
        let is_endless = test["name"].as_str().unwrap().starts_with("endless::");
        let words = if is_endless && has_proof { "return to the same state" } else { "units of work" };
        assert_has(test["evidence"].as_str().unwrap(), &["does not end", words]);
    }

    let index = RECURRING.lines().position(|line| line.ends_with("// select")).unwrap();
    let select = named(&tests, "endless::a_select_on_a_closed_channel");
    assert_has(
        select["evidence"].as_str().unwrap(),
        &[&format!("running at tests/recurring.rs:{}", index + 1)],
    );
}

#[test]
#[ignore = "slow"]
fn slow_many_rounds_are_cheap_and_a_late_loop_is_named() {
    const LONG: &str = include_str!("long.rs.txt");
    let project = project("long", LONG);
    // The tests have a twentieth of 550,000 yields and of five hours, and this is a twentieth of the default.
    let command = "SIM_WORK_LIMIT=1000 faultrun test --seeds 1 -- cargo test --offline";
    shell(&project, &format!("{command} ends_")).expect(0, &[]);

    let place =
        |mark: &str| format!("long.rs:{}", LONG.lines().position(|it| it.ends_with(mark)).unwrap() + 1);
    let report =
        shell(&project, &format!("{command} has_a_late_loop")).expect(3, &[&place("// late")]).stdout;
    assert!(!report.contains(&place("// early")), "{report}");
}

#[test]
#[ignore = "slow"]
fn slow_only_a_fix_of_a_hang_passes_its_check() {
    let project = project("fixes", HANGS);
    let (_, tests) = failed_tests(&project, "--seeds 12 -- cargo test --offline -- a_notification z_always");
    assert_eq!(tests[0]["class"]["name"], "task_order");
    assert_has(
        tests[0]["evidence"].as_str().unwrap(),
        &["waits for a notification", "ran before tokio task 1"],
    );

    let found = tests[0]["timeline"].as_str().unwrap();
    shell(&project, &format!("faultrun shrink {found} --out shrunk.json")).expect(1, &[]);

    // The timeline has no other test, which would go on failing. The first edit moves the pinned decision to other tasks.
    let moved =
        HANGS.replace("let own = gate.clone();", "let own = gate.clone(); spawn(async {}); spawn(async {});");
    let fixed = HANGS.replace("notify_waiters", "notify_one");
    let renamed = fixed.replace("a_notification_is_lost", "a_notification_has_another_name");
    let mut project = project;
    for (source, status) in [(moved, 1), (renamed, 3), (fixed, 0)] {
        project = project.with("tests/fixes.rs", &source);
        for file in [found, "shrunk.json"] {
            shell(&project, &format!("faultrun replay {file} --nearby 20")).expect(status, &[]);
        }
    }
}

#[test]
#[ignore = "slow"]
fn slow_the_tutorial_leads_from_the_command_to_a_checked_fix() {
    let (part, _) = TUTORIAL.split_once("## Use the attribute").unwrap();
    let source = blocks(part).find(|(language, _)| language.starts_with("rust")).unwrap().1;
    let mut project = project("price", source);

    let mut ran: Vec<Ended> = Vec::new();
    for (language, block) in blocks(part) {
        match language {
            "diff" => project = edit(project, block),
            "console" => {
                let (line, shown) = block.strip_prefix("$ ").unwrap().split_once('\n').unwrap();
                let line = match line.split_once(".faultrun/") {
                    Some((command, _)) => format!("{command}{} --nearby", timeline(&ran[0])),
                    None => line.to_owned(),
                };
                ran.push(shell(&project, &line));
                assert_prints(ran.last().unwrap(), shown);
            }
            _ => {}
        }
    }
    assert_eq!(ran.len(), 2);
    ran.pop().unwrap().expect(0, &[]);
}

/// `.ci/long unedited_tokio` installs nextest, and runs this.
#[test]
#[ignore = "needs cargo-nextest"]
fn nextest_has_the_same_failures() {
    let project = project("nextest", HANGS);
    let (_, tests) = failed_tests(&project, "--seeds 5..6 -- cargo nextest run --offline a_notification");

    let hang = named(&tests, "a_notification_is_lost");
    let shrink = format!("faultrun shrink {}", hang["timeline"].as_str().unwrap());
    let waiter = format!("waits for a notification at {}", place("waiter").replace("hangs", "nextest"));
    assert_has(
        &shell(&project, &shrink).expect(1, &[]).stdout,
        &["order of its tokio tasks", "ran before", &waiter],
    );
}

#[test]
#[ignore = "needs cargo-nextest"]
fn nextest_runs_only_in_some_seeds_unless_its_configuration_needs_it() {
    let project = project("parent", include_str!("parent.rs.txt"));
    let seeds_with_nextest = |before: &str, filter: &str| {
        let search =
            format!("faultrun test --json result.json --seeds 10 -- cargo nextest run --offline {filter}");
        shell(&project, &format!("{before} {search}")).expect(1, &["nextest has started it"]);
        let result: Value = serde_json::from_str(&project.read("result.json")).unwrap();
        named(result["tests"].as_array().unwrap(), "other")["seeds"].to_string()
    };

    // With one process at a time, `other` begins only after `one` has failed.
    assert_eq!(seeds_with_nextest("", "-j1"), "[1,4]");
    assert_eq!(seeds_with_nextest("", "other"), "[1]");
    let configure = "mkdir .config; echo 'profile.default.slow-timeout = \"9s\"' >.config/nextest.toml;";
    assert_eq!(seeds_with_nextest(configure, "other"), "[1,2,3,4,5,6,7,8,9,10]");
}

#[test]
#[ignore = "needs cargo-nextest"]
fn nextest_keeps_its_setup_scripts_its_retries_and_the_runner_of_cargo() {
    // faultrun would see the name of nextest's variable if the executable had it in one piece.
    let source = r#"#[tokio::test] async fn prepared() {
        let is_retry = std::env::vars().any(|(name, value)| name.ends_with("_ATTEMPT") && value == "2");
        assert!(is_retry || std::env::var("PREPARED").is_ok());
    }"#;
    let project = project("prepared", source);
    let script = r#"experimental = ["setup-scripts"]
        scripts.setup.prepare.command = ["sh", "-c", "echo PREPARED=1 >>$NEXTEST_ENV"]
        profile.default.scripts = [{ filter = "all()", setup = "prepare" }]"#;

    for (file, configuration) in [
        (".config/nextest.toml", script),
        (".config/nextest.toml", "profile.default.retries = 1"),
        (".cargo/config.toml", "target.'cfg(unix)'.runner = 'env PREPARED=1'"),
    ] {
        shell(&project, "rm -rf .config .cargo; mkdir .config .cargo").expect(0, &[]);
        std::fs::write(project.path(file), configuration).unwrap();
        shell(&project, "faultrun test --seeds 2..3 -- cargo nextest run --offline")
            .expect(0, &["no failure in 1 run"]);
    }
}

#[test]
#[ignore = "needs cargo-nextest"]
fn nextest_filters_tell_apart_two_tests_of_one_name() {
    let smoke =
        |end| format!("#[tokio::test] async fn smoke() {{ tokio::spawn(async {{}}).await.unwrap(); {end} }}");
    let project = project("twin", &smoke(r#"assert!(std::env::args().count() == 0, "it is selected")"#));

    // Both executables have the name `twin`. Without nextest, the parent of a test is the first process.
    let manifest = project.read("Cargo.toml") + "\n[[bin]]\nname = 'twin'\npath = 'twin.rs'";
    let source = smoke(r#"assert!(std::os::unix::process::parent_id() == 1, "nextest has started it")"#)
        + "fn main() {}";
    let project = project.with("Cargo.toml", &manifest).with("twin.rs", &source);
    shell(
        &project,
        "mkdir .config; echo 'profile.default.default-filter = \"kind(bin)\"' >.config/nextest.toml",
    )
    .expect(0, &[]);

    let (found, tests) = failed_tests(&project, "--seeds 4 -- cargo nextest run --offline");
    assert_eq!(
        Vec::from_iter(tests.iter().map(|test| test["seeds"].to_string())),
        ["[1]"],
        "{}",
        found.stdout
    );
    assert!(!found.stdout.contains("it is selected"), "{}", found.stdout);
}
