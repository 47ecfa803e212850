//! A stored failure after an edit that removes its check, and leaves the bug.

use std::fs;

use sim_cli::Program;
use sim_io::{Findings, Invariant, Simulation, View};
use tempfile::tempdir;

use crate::inputs::{output, serve};

#[derive(clap::Args, Clone, Debug)]
struct Flags {}

struct Rule {
    name: &'static str,
    holds: bool,
}

impl Invariant for Rule {
    fn name(&self) -> &'static str {
        self.name
    }

    fn observe(&mut self, _: &View<'_>, _: &mut Findings) {}

    fn finish(&mut self, _: &View<'_>, found: &mut Findings) {
        if !self.holds {
            found.violation("balance", "negative", "the balance is negative".to_owned());
        }
    }
}

/// The file `source` says which check the program has, and whether its bug is fixed.
fn simulation(_: &Flags) -> Simulation {
    let source = fs::read_to_string("source").unwrap();
    let holds = source.contains("fixed");
    let has_assertion = source.contains("assertion");

    let simulation = Simulation::new("service").invariant(|| Rule { name: "other", holds: true });
    let simulation = simulation.workloads(1, move |me| async move {
        sim_io::assert_always!(me.incarnation > 0, "the node has booted");
        if has_assertion {
            sim_io::assert_always!(holds, "accounts");
        }
    });
    if source.contains("invariant") {
        simulation.invariant(move || Rule { name: "accounts", holds })
    } else {
        simulation
    }
}

#[test]
#[ignore = "the other tests start it"]
fn command_line() {
    serve(&Program::new(simulation));
}

#[test]
fn an_invariant_or_an_assertion_that_is_removed_is_not_fixed() {
    for check in ["invariant", "assertion"] {
        let folder = tempdir().unwrap();
        let run = |source: &str, line: &str, status| {
            fs::write(folder.path().join("source"), source).unwrap();
            output("fixes", folder.path(), line, status)
        };
        run(check, "shrink 1 --out bug.json", 1);

        let text = run("", "replay bug.json --nearby 2", 3);
        assert!(text.contains("\"accounts\" was judged"), "{text}");
        run(&format!("{check} fixed"), "replay bug.json --nearby 2", 0);

        // A file of an earlier release has only the property, which the other invariant does not vouch for.
        let saved = fs::read_to_string(folder.path().join("bug.json")).unwrap();
        let mut old: serde_json::Value = serde_json::from_str(&saved).unwrap();
        old.as_object_mut().unwrap().remove("broken_check").unwrap();
        fs::write(folder.path().join("old.json"), old.to_string()).unwrap();
        assert!(run("", "replay old.json --nearby 2", 3).contains("save the failure again"));
    }
}
