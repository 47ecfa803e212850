//! The command line of a program with custom faults: campaign, corpus, shrinking and replay.
#![expect(clippy::disallowed_methods, reason = "commands and their files are real")]

use std::path::Path;
use std::process::{self, ExitCode};
use std::{env, fs};

use serde_json::{Value, json};
use sim_cli::Program;
use sim_cli::internal::{NoFlags, run_alone};
use sim_io::runtime::Handle;
use sim_io::time::{Duration, sleep};
use sim_io::{Category, CustomFault, FaultName, Simulation};

const STALE: FaultName = FaultName::new("stale reads");

/// With a command line in this variable, the test is the program.
const COMMAND: &str = "CUSTOM_FAULTS_COMMAND";

async fn reader() {
    while STALE.active().is_none_or(|fault| fault.value("lag") < 12) {
        sleep(Duration::from_millis(10)).await;
    }
    Handle::current().fail(Category::Invariant, "fresh reads", "", "a read is too old".to_owned());
}

fn run_as_program(line: &str) -> ! {
    let program = Program::new(|_: &NoFlags| {
        Simulation::new("reader")
            .processes(2, |_| reader())
            .custom_fault(CustomFault::new(STALE).parameter("lag", 1..=20))
            .custom_fault(CustomFault::new(FaultName::new("unused")))
    });
    let words = ["reader"].into_iter().chain(line.split(' ')).map(Into::into);
    let status = run_alone(&program, &Vec::from_iter(words));
    process::exit((0..=3).find(|code| ExitCode::from(*code) == status).expect("a documented status").into())
}

#[test]
fn a_failure_is_found_stored_shrunk_and_replayed() {
    if let Ok(line) = env::var(COMMAND) {
        run_as_program(&line);
    }
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("custom-faults-{}", process::id()));
    fs::create_dir_all(&folder).expect("a new folder");
    let run = |line: &str, status: i32, expected: &[&str]| {
        let output = process::Command::new(env::current_exe().expect("this executable"))
            .args(["--exact", "custom_faults::a_failure_is_found_stored_shrunk_and_replayed", "--nocapture"])
            .env(COMMAND, line)
            .current_dir(&folder)
            .output()
            .expect("it starts");
        let text = String::from_utf8([output.stdout, output.stderr].concat()).expect("text");
        let words = text.split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(output.status.code(), Some(status), "{line}: {text}");
        assert!(expected.iter().all(|part| words.contains(part)), "{line}: {text}");
        println!("{text}");
    };
    let read = |file: &str| fs::read_to_string(folder.join(file)).expect(file);
    let data = |file: &str| serde_json::from_str::<Value>(&read(file)).expect(file);

    run("campaign --seeds 5 --corpus corpus --json campaign.json", 1, &["faults: unused", ", stale reads"]);
    let campaign = data("campaign.json");
    assert!(campaign["coverage"]["custom fault: stale reads"].as_u64() > Some(0), "{campaign}");
    assert!(campaign["unreached"].to_string().contains("custom fault seen by the program: unused"));
    run("campaign --seeds 1 --corpus corpus", 1, &["corpus: 1 timeline, 1 failed"]);

    let sentence = "has the fault `stale reads` (lag=12)";
    let seed = &campaign["failures"][0]["seed"];
    run(&format!("shrink {seed} --out small.json --json shrink.json --html page.html"), 1, &[sentence]);
    assert_eq!(data("shrink.json")["after"]["faults"], 1);
    assert!(read("page.html").contains(sentence));
    let mut small = data("small.json");
    assert_eq!(small["custom_faults"][0]["values"], json!({ "lag": 12 }));
    run("replay small.json --trace", 1, &[sentence, "without it, the run passes"]);

    small["custom_faults"][0]["name"] = json!("lies");
    fs::write(folder.join("other.json"), small.to_string()).expect("the folder exists");
    run(
        "replay other.json",
        2,
        &["unknown custom fault `lies`: the simulation defines `stale reads`, `unused`"],
    );
    fs::remove_dir_all(folder).expect("the folder exists");
}
