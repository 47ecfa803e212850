//! The report of a campaign fits one screen, and shows each failure once.
//!
//! The files in `snapshots` have the reports without their numbers, which depend on the programs of the machine. To renew them, run
//! these tests with `UPDATE_SNAPSHOTS=1`.

use std::fs;
use std::path::Path;

use crate::project::{Ended, Project};

/// `WEB` stands for the script of the first service.
const SHOP: &str = "
name: shop
services:
  web: {command: sh -c 'WEB exec sleep 1d', healthcheck: {test: 'true', interval: 1s}}
  worker: {command: sleep 1d, healthcheck: {test: 'true', interval: 1s}}
  db: {command: sleep 1d, healthcheck: {test: 'true', interval: 1s}}
x-faultrun: {faults: [kill, kill_process], duration: 10s}";

/// It fails at its first start after a kill.
const LOCKING: &str = "trap \"rmdir lock; exit\" TERM; mkdir lock || exit 1; sleep 1d & wait;";

fn shop(web: &str) -> Project {
    Project::new(&SHOP.replace("WEB", web))
}

/// Both streams in the order in which a terminal shows them, without the lines of progress and the early finds.
fn report(ended: &Ended) -> Vec<String> {
    let is_progress =
        |line: &&str| ["seeds run, ", "seed run, ", "still running"].iter().any(|part| line.contains(part));
    let before_finds = ended.stderr.lines().take_while(|line| !line.starts_with("found in "));
    let lines = before_finds.filter(|line| !is_progress(line)).chain(ended.stdout.lines());
    lines
        .map(|line| {
            line.replace(" --profile edit", "")
                .replace("cargo run --bin faultrun --", "faultrun")
                .replace(env!("CARGO_BIN_EXE_faultrun"), "faultrun")
        })
        .collect()
}

/// Replaces each word that has a digit, and the padding of tables.
fn without_numbers(line: &str) -> String {
    let line = line.split("; about ").next().unwrap();
    let words = line
        .split_whitespace()
        .map(|word| if word.contains(|c: char| c.is_ascii_digit()) { "N" } else { word });
    let indent = if line.starts_with(' ') { "  " } else { "" };
    format!("{indent}{}\n", words.collect::<Vec<_>>().join(" "))
}

#[track_caller]
fn assert_snapshot(name: &str, lines: &[String]) {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/it/snapshots/{name}.txt"));
    let text: String = lines.iter().map(|line| without_numbers(line)).collect();
    if std::env::var_os("UPDATE_SNAPSHOTS").is_some() {
        fs::write(&file, &text).unwrap();
    }
    assert_eq!(text, fs::read_to_string(file).unwrap(), "{}", lines.join("\n"));
}

#[test]
fn a_pass_of_three_services_fits_20_lines_and_a_failure_adds_about_12() {
    let passed = report(&shop("").run("campaign --seeds 3").expect(0, &[]));
    assert_snapshot("pass", &passed);
    assert!(passed.len() <= 20, "{passed:#?}");

    let project = shop(LOCKING).edited(", kill_process", "");
    let failed = report(&project.run("campaign --seeds 1 --jobs 1").expect(1, &[]));
    assert_snapshot("failure", &failed);
    assert!(failed.len() <= passed.len() + 12, "{failed:#?}");
    assert_eq!(
        failed.iter().filter(|line| line.contains("File exists")).count(),
        2,
        "the evidence, and the pattern"
    );
}

#[test]
fn a_check_that_cannot_judge_is_explained_with_the_line_that_accepts_it() {
    let project = shop("")
        .edited("duration:", "tests: echo 2 skipped in 0.01s, duration:")
        .edited(", kill_process", "");
    assert_snapshot("undecided", &report(&project.run("campaign --seeds 1").expect(3, &[])));
}

#[test]
fn counters_and_shares_of_the_processor_need_a_flag() {
    let details = ["CPU time: ", "hosts hit, by service", "recovers within", "of virtual time\n"];
    let project = shop("");
    project.run("campaign --seeds 1 --verbose").expect(0, &details);

    let usual = report(&project.run("campaign --seeds 1").expect(0, &[])).join("\n") + "\n";
    assert!(details.iter().all(|detail| !usual.contains(detail)), "{usual}");
}

#[test]
fn all_forms_of_the_report_have_the_same_checks_and_the_same_cause() {
    let project = shop(LOCKING);
    let line = "campaign --seeds 1 --faults kill --json r.json --html r.html --junit r.xml --summary r.md";
    let terminal = project.run(line).expect(1, &[]).stdout;
    let merged = project.run("merge r.json --json all.json").expect(1, &[]).stdout;

    let row = terminal.lines().find(|line| line.starts_with("  services recover ")).expect(&terminal);
    assert_eq!(row.split_whitespace().collect::<Vec<_>>(), ["services", "recover", "1"]);
    assert!(merged.contains(row) && project.read("r.xml").contains(row));
    assert!(project.read("r.md").contains("| services recover |  | 1 |  |  |"), "{}", project.read("r.md"));

    let page = project.read("r.html");
    let place = |part: &str| page.find(part).unwrap_or_else(|| panic!("no `{part}` in:\n{page}"));
    assert!(place("<h1>Test of shop</h1>") < place("a server cannot restart"));
    assert!(place("a server cannot restart") < place("<td>services recover</td>"));
    assert!(!page.split("</style>").nth(1).unwrap().contains('`'), "{page}");

    for text in [terminal, merged, page, project.read("r.xml"), project.read("r.json")] {
        assert!(text.contains("web-1 is killed"), "{text}");
    }
}
