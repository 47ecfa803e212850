//! `--html` and `--junit` of `campaign` and `merge`.

use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use std::{fs, thread};

use sim_cli::Program;
use sim_io::{Category, FaultKind, PlanConfig, Simulation};
use sim_runtime::Handle;
use tempfile::tempdir;
use test_needs::needs;

use crate::inputs::{output, serve, start};

/// Ends elements and attributes, and has characters that XML forbids.
const HOSTILE: &str = "</pre></failure><script>\"]]>&\0\u{1b}[2J\u{ffff}";

#[derive(clap::Args, Clone, Debug)]
struct Flags {
    /// Even seeds lose a value at a restart, and seed 3 has a known failure.
    #[arg(long)]
    broken: bool,
    /// No run is decided.
    #[arg(long)]
    undecided: bool,
    /// Seed 1 creates this file.
    #[arg(long)]
    touch: Option<PathBuf>,
}

fn simulation(flags: &Flags) -> Simulation {
    let &Flags { broken, undecided, .. } = flags;
    let touch = flags.touch.clone();
    let simulation = Simulation::new("store").duration(Duration::from_secs(2)).known_failure("slow start");
    let simulation = simulation.observe(move |_, world| {
        // The announcement builds a world too, before the campaign handles signals.
        if let Some(file) = touch.as_ref().filter(|_| world.handle().seed() == 1) {
            fs::write(file, "").unwrap();
        }
    });
    simulation.faults(PlanConfig::only(&[FaultKind::Kill])).processes(1, move |me| async move {
        let world = Handle::current();
        world.count("caches filled", 0);
        if broken && me.incarnation > 1 && world.seed().is_multiple_of(2) {
            world.fail(Category::Invariant, "set", "lost", format!("a value is gone: {HOSTILE}"));
        } else if broken && world.seed() == 3 {
            world.fail(Category::Crash, "slow start", "", "it is late".to_owned());
        } else if undecided {
            world.fail(Category::Undecided, "set", "budget", "too many values".to_owned());
        }
        std::future::pending::<()>().await;
    })
}

#[test]
#[ignore = "the other tests start it"]
fn command_line() {
    serve(&Program::new(simulation));
}

const REPORTS: &str = "--html r.html --junit r.xml";

#[track_caller]
fn assert_has(folder: &Path, file: &str, parts: &[&str]) -> String {
    let text = fs::read_to_string(folder.join(file)).unwrap();
    parts.iter().for_each(|part| assert!(text.contains(part), "no `{part}` in:\n{text}"));
    text
}

/// The results of the test cases, as an XML parser reads them.
fn results(folder: &Path) -> String {
    const SCRIPT: &str = "
import xml.etree.ElementTree as tree
suite = tree.parse('r.xml').find('testsuite')
tags = [case[0].tag for case in suite]
for tag, total in [('failure', 'failures'), ('error', 'errors'), ('skipped', 'skipped')]:
    assert tags.count(tag) == int(suite.get(total))
assert len(tags) == int(suite.get('tests'))
print(*tags)";
    let ended = Command::new("python3").args(["-c", SCRIPT]).current_dir(folder).output().unwrap();
    assert!(ended.status.success(), "{ended:?}");
    String::from_utf8(ended.stdout).unwrap().trim().to_owned()
}

#[test]
fn the_page_has_each_kind_with_its_seeds_and_its_smallest_run_also_after_a_merge() {
    let temporary = tempdir().unwrap();
    let folder = temporary.path();
    let run = |line: &str| output("reports", folder, line, 1);
    let kinds = [
        "<h2>set <span",
        "3 of 6 runs",
        "<dd>2, 4, 6</dd>",
        ">known<",
        "not covered: caches filled",
        "&lt;script&gt;",
    ];
    run(&format!("campaign --seeds 6 --broken {REPORTS}"));
    assert!(!assert_has(folder, "r.html", &kinds).contains("<script"));
    assert_has(folder, "r.html", &[", not shrunk: ", " shrink 3 --broken"]);

    for shard in 1..=2 {
        let options =
            format!("--shard {shard}/2 --shrink --shrink-seeds 1 --corpus c{shard} --json {shard}.json");
        start("reports", folder, &format!("campaign --seeds 6 --broken {options}")).output().unwrap();
    }
    run(&format!("merge 1.json 2.json c1 c2 --corpus all --json all.json {REPORTS}"));
    assert_has(folder, "r.html", &kinds);
    assert_has(
        folder,
        "r.html",
        &[
            "seed 2, shrunk in ",
            " replay all/",
            "<h3>Its faults</h3>",
            "n1 is killed",
            "<h3>Explanation</h3>",
        ],
    );
}

#[needs(python3)]
#[test]
fn the_xml_is_valid_and_green_only_for_a_pass() {
    let temporary = tempdir().unwrap();
    for (options, status, expected) in [
        ("--seeds 2", 0, "system-out"),
        ("--seeds 3..4 --broken", 0, "skipped system-out"),
        ("--seeds 4 --broken", 1, "failure skipped failure"),
        ("--seeds 2 --undecided", 3, "skipped error"),
    ] {
        output("reports", temporary.path(), &format!("campaign {options} {REPORTS}"), status);
        assert_eq!(results(temporary.path()), expected, "{options}");
    }
}

#[test]
fn an_interrupted_campaign_writes_both_reports() {
    let temporary = tempdir().unwrap();
    let folder = temporary.path();
    let line = format!("campaign --seeds 1000000 --jobs 1 --touch began {REPORTS}");
    let mut child = start("reports", folder, &line).stdout(Stdio::null()).spawn().unwrap();
    while !folder.join("began").exists() {
        assert_eq!(child.try_wait().unwrap(), None);
        thread::sleep(Duration::from_millis(10));
    }
    assert!(Command::new("kill").args(["-INT", &child.id().to_string()]).status().unwrap().success());
    assert_eq!(child.wait().unwrap().code(), Some(3));
    assert_has(folder, "r.xml", &["<error message=\"interrupted: "]);
    assert_has(folder, "r.html", &["Not a pass:</strong> interrupted: "]);
}

#[test]
fn the_report_of_another_program_is_not_replaced() {
    let temporary = tempdir().unwrap();
    fs::write(temporary.path().join("r.xml"), "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<testsuites/>\n")
        .unwrap();
    let text = output("reports", temporary.path(), "campaign --seeds 1 --junit r.xml", 2);
    assert!(text.contains("is not a report of `--junit`"), "{text}");
}
