//! `--waive` for a program of the user's, and the one kind of its violations of linearizability.

use std::path::Path;
use std::time::Duration;

use sim_cli::Program;
use sim_io::checks::Operations;
use sim_io::checks::linearizability::models::kv::{Input, Kv, Output, Value};
use sim_io::{Findings, Invariant, Node, Scenario, Simulation, View};
use sim_runtime::Handle;
use sim_runtime::words::without_numbers;
use tempfile::tempdir;

use crate::inputs::{output, serve, start};

/// With this variable, `--lies` has only its bug of the even seeds.
const HALF_FIXED: &str = "HALF_FIXED";

#[derive(clap::Args, Clone, Default, Debug)]
struct Flags {
    /// Each run breaks a protocol rule.
    #[arg(long)]
    hasty: bool,
    /// That rule is not declared.
    #[arg(long)]
    undeclared: bool,
    /// No operation succeeds.
    #[arg(long)]
    refuses: bool,
    /// Reads return wrong values.
    #[arg(long)]
    lies: bool,
}

struct Haste;

impl Invariant for Haste {
    fn name(&self) -> &'static str {
        "order"
    }

    fn observe(&mut self, _view: &View<'_>, found: &mut Findings) {
        found.premise("haste", || "n1 answers before it syncs".to_owned());
    }
}

async fn client(me: Node, flags: Flags, is_half_fixed: bool) {
    let operations = me.shared::<Operations<Kv>>();
    let write = operations.begin("x", Input::Put(Value::Register(5)));
    if flags.refuses {
        return write.failed();
    }
    write.returned(Output::Written);

    let wrong = Handle::current().seed().is_multiple_of(2).then_some(Value::Register(7));
    let found =
        if flags.lies && (wrong.is_some() || !is_half_fixed) { wrong } else { Some(Value::Register(5)) };
    operations.begin("x", Input::Get).returned(Output::Value(found));
}

fn simulation(flags: &Flags) -> Simulation {
    let of_client = flags.clone();
    let is_half_fixed = std::env::var_os(HALF_FIXED).is_some();
    let store = Simulation::new("store")
        .workloads(1, move |me| client(me, of_client.clone(), is_half_fixed))
        .linearizable::<Kv>()
        .duration(Duration::from_millis(10));
    let is_declared = flags.hasty && !flags.undeclared;
    let store = if is_declared { store.rule("haste", "a server syncs before it answers") } else { store };
    if flags.hasty { store.invariant(|| Haste).strict_premises() } else { store }
}

#[test]
#[ignore = "the other tests start it"]
fn command_line() {
    serve(&Program::new(simulation));
}

#[track_caller]
fn expect(folder: &Path, line: &str, status: i32, parts: &[&str]) {
    let text = output("waivers", folder, line, status);
    parts.iter().for_each(|part| assert!(text.contains(part), "{line}: no `{part}` in:\n{text}"));
}

#[test]
fn a_rule_can_be_turned_off() {
    let folder = tempdir().unwrap();
    let at = folder.path();
    for command in ["campaign --seeds 2", "replay 1", "explore --runs 2 --roots 2 --runs-per-root 1"] {
        expect(at, &format!("{command} --hasty"), 1, &["turn it off: --waive haste\n"]);
        expect(at, &format!("{command} --hasty --waive haste"), 0, &["the rule \"haste\" is turned off"]);
    }
    let line = "campaign --seeds 2 --hasty --lies --waive haste";
    expect(at, line, 1, &["not linearizable", "replay 1 --hasty --lies --waive haste"]);
}

#[test]
fn a_simulation_that_declares_no_rule_refuses_every_name_of_one() {
    let folder = tempdir().unwrap();
    let at = folder.path();
    for name in ["haste", "hsate"] {
        let line = format!("campaign --seeds 2 --hasty --undeclared --waive {name}");
        expect(at, &line, 2, &["invalid `--waive", "first declare it"]);
    }
    let text = output("waivers", at, "campaign --seeds 2 --hasty --undeclared", 1);
    assert!(!text.contains("--waive"), "{text}");
}

#[test]
fn an_undecided_check_can_be_accepted_and_still_fails_a_run() {
    let folder = tempdir().unwrap();
    let at = folder.path();
    for command in ["campaign --seeds 2 --json result.json", "replay 1"] {
        let accepted = ["the check \"linearizability\" may be undecided"];
        expect(at, &format!("{command} --refuses --waive linearizability"), 0, &accepted);
        expect(
            at,
            &format!("{command} --lies --waive linearizability"),
            1,
            &["--lies --waive linearizability"],
        );
        expect(at, &format!("{command} --refuses"), 3, &["to accept it: --waive linearizability"]);
    }
    expect(at, "merge result.json --json all.json", 3, &["to accept it: --waive linearizability"]);
    expect(at, "campaign --waive linearisability", 2, &["did you mean `--waive linearizability`?"]);
    expect(at, "campaign --waive haste", 2, &["the checks are: linearizability"]);
}

#[test]
fn the_timeline_of_one_violation_of_linearizability_stands_for_its_kind() {
    let folder = tempdir().unwrap();
    let at = folder.path();
    expect(at, "campaign --seeds 4 --lies --corpus corpus", 1, &[]);
    let [file] = &Vec::from_iter(std::fs::read_dir(at.join("corpus")).unwrap())[..] else {
        panic!("one file")
    };

    let text = std::fs::read_to_string(file.as_ref().unwrap().path()).unwrap();
    assert!(text.contains("\"seed\": 1,"), "{text}");
    std::fs::write(at.join("other.json"), text.replace("\"seed\": 1,", "\"seed\": 2,")).unwrap();
    expect(at, "replay other.json --json -", 1, &["\"recorded_failure_occurs\": true"]);
}

#[test]
fn one_violation_of_linearizability_in_a_corpus_does_not_stop_the_search_for_another() {
    let folder = tempdir().unwrap();
    let at = folder.path();
    std::fs::create_dir(at.join("corpus")).unwrap();
    for seed in [1, 2] {
        expect(at, &format!("campaign --seeds {seed}..{} --lies --corpus {seed}", seed + 1), 1, &[]);
        let file = std::fs::read_dir(at.join(seed.to_string())).unwrap().next().unwrap().unwrap();
        std::fs::rename(file.path(), at.join(format!("corpus/seed-{seed}.json"))).unwrap();
    }

    let mut campaign = start("waivers", at, "campaign --seeds 1 --lies --corpus corpus --json result.json");
    campaign.env(HALF_FIXED, "1").output().unwrap();
    let result = std::fs::read_to_string(at.join("result.json")).unwrap();
    assert!(result.contains("seed-2.json") && result.contains("seed-1.json"), "{result}");
}

#[test]
fn violations_of_linearizability_are_one_kind_which_earlier_patterns_match() {
    let advice = "`.known_failure(\"linearizability: no order of the operations explains the answers\")`";
    expect(
        tempdir().unwrap().path(),
        "campaign --seeds 4 --lies",
        1,
        &["4 of 4 runs failed: 1 kind", advice],
    );

    let lying = || simulation(&Flags { lies: true, ..Flags::default() });
    let [one, other] = [1, 2].map(|seed| lying().run_seed(seed).findings.first().unwrap().clone());
    let earlier = lying().known_failure(&format!("linearizability: {}", without_numbers(&one.evidence)));
    assert!(earlier.is_known_failure(&one) && !earlier.is_known_failure(&other), "{one:?} {other:?}");
}
