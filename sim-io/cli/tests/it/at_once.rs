//! Commands report a failure when they find it, and end at a signal although a run does not.

use std::collections::BTreeMap;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::time::Duration;
use std::{env, fs, thread};

use serde_json::{Value, json};
use sim_cli::Program;
use sim_io::{Category, Simulation};
use sim_runtime::Handle;
use sim_runtime::counter::{Counter, RANDOM_ADDRESSES};
use sim_runtime::secrets::Secrets;
use tempfile::tempdir;

use crate::inputs::{output, serve, start};

#[derive(clap::Args, Clone, Debug)]
struct Flags {
    /// The runs of a seed differ as if addresses were random, and seed 6 fails only once.
    #[arg(long)]
    random: bool,
    /// The run has a known failure, in seed 2 also a new one, and then never ends.
    #[arg(long)]
    goes_on: bool,
    /// Seed 1 takes a second of real time.
    #[arg(long)]
    slow: bool,
}

/// Multiples of 3 fail, as does a restart. With `ENDLESS=3/2`, the second run of seed 3 and all later ones never end.
#[test]
#[ignore = "the other tests start it"]
fn command_line() {
    static RUNS: Mutex<BTreeMap<u64, u64>> = Mutex::new(BTreeMap::new());
    let endless = env::var("ENDLESS").unwrap_or("0/0".to_owned());
    let (endless_seed, endless_run) = endless.split_once('/').unwrap();
    let [endless_seed, endless_run] =
        [endless_seed, endless_run].map(|number| number.parse::<u64>().unwrap());
    serve(&Program::new(move |&Flags { random, goes_on, slow }: &Flags| {
        let server = move |me: sim_io::Node| async move {
            let (world, seed) = (Handle::current(), Handle::current().seed());
            assert!(me.incarnation == 1, "the lock is stale");
            sim_io::time::sleep(Duration::from_millis(500)).await;
            sim_io::fs::write("/lock", "1").await.unwrap();
            if goes_on {
                fail_and_go_on(&world).await;
            }
            world.announce("exits", &|| "app keeps\nexiting".to_owned());
            world.count(Counter::Note("app exited").interned(), (seed >= 2).into());
            world.count(RANDOM_ADDRESSES.interned(), random.into());
            let run = if random { RUNS.lock().unwrap()[&seed] } else { 1 };
            assert!(!seed.is_multiple_of(3) || (seed == 6 && run > 1), "the lock is lost at {run}");
            std::future::pending::<()>().await;
        };
        let simulation = Simulation::new("service");
        let simulation = if goes_on { simulation.known_failure("a receipt") } else { simulation };
        simulation.processes(1, server).observe(move |_, world| {
            let seed = world.handle().seed();
            let run = *RUNS.lock().unwrap().entry(seed).and_modify(|runs| *runs += 1).or_insert(1);
            thread::sleep(Duration::from_secs((slow && seed == 1).into()));
            if seed == endless_seed && run >= endless_run {
                sim_cli::internal::out::print_error("the endless run begins");
                thread::sleep(Duration::from_secs(120));
            }
        })
    }));
}

async fn fail_and_go_on(world: &Handle) {
    world.mask(&Secrets::new(vec!["hunter2-token".to_owned()]));
    world.fail(Category::Invariant, "mail", "late", "a receipt is late".to_owned());
    if world.seed() == 2 {
        world.fail(
            Category::Invariant,
            "orders",
            "twice",
            "POST /orders?hunter2-token counts twice".to_owned(),
        );
    }

    sim_io::time::sleep(Duration::from_millis(200)).await;
    sim_runtime::status::unwatched(|| {
        sim_cli::internal::out::print_error("the endless run begins");
        thread::sleep(Duration::from_secs(120));
    });
}

/// Sends `signal` to a command once its endless run has begun and it has printed `sign`. Returns its status and output.
fn signalled(folder: &Path, line: &str, endless: &str, sign: &str, signal: &str) -> (Option<i32>, String) {
    let mut command = start("at_once", folder, line);
    command.env("SIM_PROGRESS_AFTER", "0");
    let mut child =
        command.env("ENDLESS", endless).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    let (mut errors, mut text) = (BufReader::new(child.stderr.take().unwrap()), String::new());
    while !text.contains("the endless run begins") || !text.contains(sign) {
        assert!(errors.read_line(&mut text).unwrap() > 0, "{line}: no `{sign}` in:\n{text}");
    }
    assert!(Command::new("kill").args([signal, &child.id().to_string()]).status().unwrap().success());
    errors.read_to_string(&mut text).unwrap();
    let output = child.wait_with_output().unwrap();
    (output.status.code(), text + &String::from_utf8(output.stdout).unwrap())
}

fn result(folder: &Path, name: &str) -> Value {
    let mut value: Value = serde_json::from_slice(&fs::read(folder.join(name)).unwrap()).unwrap();
    (value["wall_ms"], value["seeds_per_second"]) = (json!(0), json!(0));
    value
}

fn saved(folder: &Path) -> Vec<String> {
    let files = fs::read_dir(folder.join("saved")).unwrap();
    files.map(|file| format!("saved/{}", file.unwrap().file_name().display())).collect()
}

#[test]
fn a_failure_survives_a_signal_during_its_confirmation() {
    let check = |line: &str, endless, signal, status| {
        let folder = tempdir().unwrap();
        let (ended, text) =
            signalled(folder.path(), &format!("{line} saved --jobs 1"), endless, "timeline: ", signal);
        assert!(ended == status && text.contains("crash: panic"), "{line}: {ended:?} {text}");
        let [file] = &saved(folder.path())[..] else { panic!("{line}: not one file") };
        let replayed = output("at_once", folder.path(), &format!("replay {file}"), 1);
        assert!(!replayed.contains("differs"), "{replayed}");
    };
    thread::scope(|scope| {
        for (line, endless) in [
            ("campaign --quiet --shrink --summary s.md --corpus", "3/2"),
            ("explore --first-root 3 --roots 1 --out", "3/2"),
            ("sweep 1 --strike kill --out", "1/3"),
        ] {
            scope.spawn(move || check(line, endless, "-KILL", None));
            scope.spawn(move || check(line, endless, "-TERM", Some(1)));
        }
    });
}

#[test]
fn a_signal_in_a_long_run_gives_neither_a_pass_nor_a_failure() {
    thread::scope(|scope| {
        for (line, endless) in [
            ("campaign --seeds 1", "1/1"),
            ("shrink 1", "1/1"),
            ("sweep 1 --strike kill", "1/1"),
            ("sweep 1 --strike kill", "1/2"),
            ("explore --roots 1", "1/1"),
            ("check-determinism --seeds 1 --json -", "1/2"),
            ("bench --seeds 1", "1/2"),
        ] {
            scope.spawn(move || {
                let (status, text) = signalled(tempdir().unwrap().path(), line, endless, "", "-INT");
                assert!(status == Some(3) && text.contains("interrupt"), "{line}: {status:?} {text}");
                assert!(!text.contains("\"pass\"") && !text.contains("round 1"), "{line}: {text}");
            });
        }
    });
}

#[test]
fn a_resumed_campaign_runs_the_seed_that_was_abandoned() {
    let temporary = tempdir().unwrap();
    let (folder, line) = (temporary.path(), "campaign --seeds 7 --jobs 2 --json");
    let (status, text) = signalled(folder, &format!("{line} r.json"), "2/1", "found in seed 3", "-TERM");
    assert!(status == Some(1) && text.contains("begun, but not finished: seed 2"), "{text}");
    output("at_once", folder, &format!("{line} r.json --resume-from r.json"), 1);
    output("at_once", folder, &format!("{line} whole.json"), 1);
    assert_eq!(result(folder, "r.json"), result(folder, "whole.json"));
}

#[test]
fn a_find_is_printed_while_its_run_goes_on_and_survives_a_signal() {
    let folder = tempdir().unwrap();
    let line = "campaign --seeds 2..3 --goes-on --json r.json --corpus saved";
    let (status, text) = signalled(folder.path(), line, "0/0", "replay 2 --goes-on", "-INT");

    let find = "found in seed 2: invariant: orders\n  POST /orders?*** counts twice\n  reproduce: ";
    assert!(status == Some(1) && text.contains(find) && text.contains("FAIL  seed 2"), "{text}");
    assert!(text.matches("found in").count() == 1 && !text.contains("hunter2"), "{text}");
    assert_eq!(result(folder.path(), "r.json")["run_digests"], json!({}));
    assert_eq!(saved(folder.path()).len(), 1);
}

#[test]
fn progress_names_a_slow_seed_and_a_known_failure_is_no_find() {
    let line = "campaign --seeds 1 --goes-on";
    let (status, text) = signalled(tempdir().unwrap().path(), line, "0/0", "; running seed 1", "-INT");
    assert!(status == Some(3) && !text.contains("found in"), "{text}");
}

/// Runs a command with `--time` and an `endless` run. Returns its output.
fn overrun(folder: &Path, line: &str, endless: &str, status: i32) -> String {
    let mut command = start("at_once", folder, &format!("{line} --jobs 1 --time 3s"));
    let ended = command.env("ENDLESS", endless).output().unwrap();
    let text = String::from_utf8([ended.stdout, ended.stderr].concat()).unwrap();
    assert_eq!(ended.status.code(), Some(status), "{line}: {text}");
    text
}

/// The commands wait side by side, and use no processor meanwhile.
#[test]
#[ignore = "slow"]
fn slow_the_time_covers_the_whole_command() {
    const NAMED: &str = "seed 2 did not end within `--time`";
    thread::scope(|scope| {
        for (line, endless, status, part) in [
            ("campaign --seeds 2", "2/1", 3, NAMED),
            ("campaign --seeds 3", "3/2", 1, "the lock is lost"),
            ("campaign --seeds 4", "4/1", 1, "seed 4 did not end"),
            ("sweep 1 --strike kill", "1/1", 3, "`--time` ran out before the search began"),
            ("campaign --seeds 2..3 --goes-on", "0/0", 1, "FAIL  seed 2"),
            ("campaign --seeds 3..4 --corpus saved --shrink", "3/3", 1, "seed 3 is not shrunk"),
            ("campaign --seeds 2 --slow", "2/1", 0, "begun, but not finished: seed 2"),
            ("shrink 3", "3/1", 3, "seed 3 is not shrunk"),
            ("shrink 3", "3/2", 1, "(time limit reached)"),
            ("sweep 1 --strike kill", "1/2", 3, "begun, but not finished: injection 0, kill at "),
            ("explore --roots 1", "1/1", 3, "time limit reached"),
        ] {
            scope.spawn(move || {
                let text = overrun(tempdir().unwrap().path(), line, endless, status);
                assert!(text.contains(part), "{line}: {text}");
            });
        }
        scope.spawn(|| {
            let folder = tempdir().unwrap();
            output("at_once", folder.path(), "campaign --seeds 3 --corpus saved", 1);
            let text = overrun(folder.path(), "campaign --seeds 1 --corpus saved", "3/1", 3);
            assert!(text.contains("-3.json") && text.contains("did not end within"), "{text}");
        });

        let temporary = tempdir().unwrap();
        let folder = temporary.path();
        let second_shard = "campaign --seeds 2 --shard 2/2 --json 2.json --resume-from 2.json";
        let merge = "merge 1.json 2.json --json all.json";
        output("at_once", folder, "campaign --seeds 2 --shard 1/2 --json 1.json", 0);
        overrun(folder, second_shard, "2/1", 3);
        assert!(output("at_once", folder, merge, 3).contains(NAMED));
        assert_eq!(result(folder, "all.json")["abandoned_seeds"], json!([2]));

        output("at_once", folder, second_shard, 0);
        output("at_once", folder, merge, 0);
    });
}

#[test]
fn a_slow_replay_prints_its_failure_before_the_second_run() {
    signalled(tempdir().unwrap().path(), "replay 3", "3/2", "found in seed 3: crash", "-TERM");
}

#[test]
fn a_finished_campaign_keeps_only_the_lowest_seed_of_a_kind() {
    let folder = tempdir().unwrap();
    let text = output("at_once", folder.path(), "campaign --seeds 9 --reverse --jobs 1 --corpus saved", 1);
    assert!(text.contains("found in seed 9: ") && text.matches("found in").count() == 1, "{text}");
    assert!(matches!(&saved(folder.path())[..], [file] if file.ends_with("-3.json")), "{text}");
}

#[test]
fn a_failure_of_a_short_campaign_is_shown_once() {
    let text = output("at_once", tempdir().unwrap().path(), "campaign --seeds 9", 1);
    assert!(text.matches("panicked at").count() == 1 && !text.contains("found in"), "{text}");
}

#[test]
fn a_search_replaces_no_file_of_another() {
    let folder = tempdir().unwrap();
    for (flags, files) in [("", 1), ("", 1), (" --random", 2)] {
        output("at_once", folder.path(), &format!("explore --first-root 3 --runs 1 --out saved{flags}"), 1);
        assert_eq!(saved(folder.path()).len(), files);
    }
}

#[test]
fn a_line_is_announced_once_and_not_when_quiet_or_shrinking() {
    for (line, times) in
        [("campaign --seeds 3..9 --jobs 1", 1), ("campaign --seeds 3 --quiet", 0), ("shrink 3", 0)]
    {
        let text = output("at_once", tempdir().unwrap().path(), line, 1);
        let counts = ["app keeps", "seed 3: app keeps\\nexiting\n"].map(|part| text.matches(part).count());
        assert_eq!(counts, [times; 2], "{line}: {text}");
    }
}

#[test]
fn a_note_has_its_lowest_seed_also_after_merging() {
    let folder = tempdir().unwrap();
    for (line, note) in [
        ("campaign --seeds 6 --reverse --shard 1/2 --json 1.json", "2 times, first in seed 3"),
        ("campaign --seeds 6 --shard 2/2 --json 2.json", "3 times, first in seed 2"),
        ("merge 1.json 2.json --json all.json", "5 times, first in seed 2"),
    ] {
        let text = output("at_once", folder.path(), line, 1);
        assert!(text.contains(&format!("note: app exited {note}\n")), "{text}");
    }
    assert_eq!(result(folder.path(), "all.json")["first_seed_by_note"], json!({"app exited": 2}));
}

#[test]
fn with_random_addresses_a_failure_that_repeats_keeps_its_verdict() {
    let run = |line: &str| output("at_once", tempdir().unwrap().path(), &format!("{line} --random"), 1);
    for text in ["campaign --seeds 3", "replay 3", "explore --first-root 3 --runs 1"].map(run) {
        assert!(text.contains("crash") && !text.contains("nondeterministic"), "{text}");
    }
    let text = run("campaign --seeds 6..7");
    for part in ["FAIL  seed 6: nondeterministic", "the first run fails: crash", "seccomp=unconfined"] {
        assert!(text.contains(part) && !text.contains("attribute"), "{text}");
    }
}

#[cfg(target_os = "linux")]
#[test]
fn a_helper_program_does_not_outlive_its_caller() {
    let caller = thread::spawn(|| sim_cli::internal::signals::child("sleep").arg("30").spawn());
    assert_eq!(caller.join().unwrap().unwrap().wait().unwrap().code(), None);
}

#[test]
fn only_the_first_failure_of_a_kind_runs_twice() {
    let folder = tempdir().unwrap();
    let mut command = start("at_once", folder.path(), "campaign --seeds 6 --jobs 1");
    let output = command.env("ENDLESS", "6/2").output().unwrap();
    assert!(String::from_utf8(output.stdout).unwrap().contains("2 of 6 runs failed: 1 kind"));
    assert!(!String::from_utf8(output.stderr).unwrap().contains("the endless run begins"));
}
