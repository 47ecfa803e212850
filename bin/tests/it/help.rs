//! The help, its examples, and the page of the manual that is generated from them.

#![cfg(all(feature = "mutants", feature = "guard"))]

use std::ffi::OsString;
use std::{env, fs};

use raft_async::mutant::Mutant;
use raft_sim::cli::app;

use crate::common::{bin, stderr, stdout};

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../sim-io/docs/reference/raft-sim.md");

fn output(line: &str) -> String {
    let output = bin(&line.split(' ').collect::<Vec<_>>());
    assert!(output.status.success(), "{line}: {}", stderr(&output));
    stdout(&output)
}

#[test]
fn the_help_says_what_raft_sim_is() {
    let help = output("help");
    assert_eq!(help, output("--help"));
    assert!(help.starts_with("Tests Raft, Paxos and HotStuff"), "{help}");
    for part in ["Examples:\n", "\n  raft-sim campaign ", "Exit status:\n", "sim-io/docs"] {
        assert!(help.contains(part), "no `{part}` in:\n{help}");
    }
}

#[test]
fn the_options_of_a_campaign_have_headings_and_name_the_defects() {
    let raft = output("campaign --help");
    for heading in ["Search", "Failures", "Output", "Several machines", "Raft"] {
        assert!(raft.contains(&format!("\n{heading}:\n")), "no `{heading}` in:\n{raft}");
    }
    assert_eq!(Mutant::all().map(Mutant::name).find(|name| !raft.contains(name)), None);
    let paxos = output("campaign --help --protocol paxos");
    assert!(paxos.contains("\nPaxos:\n") && !paxos.contains("double_vote"), "{paxos}");
}

#[test]
fn the_help_of_each_command_has_an_example_and_names_the_manual() {
    for command in app().definition().get_subcommands().filter(|command| !command.is_hide_set()) {
        let name = command.get_name();
        let help = output(&format!("help {name}"));
        assert_eq!(help, output(&format!("{name} --help")));
        let (_, examples) = help.split_once("\nExamples:\n").expect(&help);
        assert!(
            examples.contains(&format!("\n  raft-sim {name}")) && examples.contains("sim-io/docs"),
            "{help}"
        );
    }
}

#[test]
fn the_examples_are_valid_command_lines_that_fit_a_terminal() {
    let app = app();
    app.definition().debug_assert();
    for line in app.examples().iter().flat_map(|(_, lines)| lines.lines()) {
        assert!(line.len() <= 78, "{line}");
        if !line.starts_with("# ") {
            app.check(&line.split(' ').map(OsString::from).collect::<Vec<_>>()).expect(line);
        }
    }
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the page is a real file")]
fn the_manual_lists_the_commands() {
    let shared = fs::read_to_string(PAGE.replace("raft-sim.md", "faultrun.md")).unwrap();
    let current = app().manual_page_beside("faultrun", &shared);
    if env::var_os("UPDATE_MANUAL").is_some() {
        fs::write(PAGE, &current).unwrap();
    }
    assert!(
        fs::read_to_string(PAGE).unwrap() == current,
        "{PAGE} is outdated: run this test with UPDATE_MANUAL=1"
    );
}

#[cfg(feature = "mutants")]
#[test]
fn the_long_help_describes_each_defect() {
    let help = stdout(&bin(&["campaign", "--help"])).split_whitespace().collect::<Vec<_>>().join(" ");
    for row in Mutant::all().map(Mutant::row) {
        assert!(
            help.contains(&format!("{}: {}", row.name, row.sentence.trim_end_matches('.'))),
            "{}",
            row.name
        );
    }
}
