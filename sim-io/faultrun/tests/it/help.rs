//! The help, its examples, and the page of the manual that is generated from them.

use std::ffi::OsString;
use std::{env, fs};

use faultrun::app;

use crate::project::Project;

const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/faultrun.md");

fn output(line: &str) -> String {
    Project::empty().run(line).expect(0, &[]).stdout
}

#[test]
fn the_help_says_what_faultrun_is() {
    let help = output("help");
    assert_eq!(help, output("--help"));
    assert!(help.starts_with("Tests a cluster of real servers"), "{help}");
    for part in [
        "Commands:\n  init ",
        "Commands for a failure:\n  replay ",
        "Examples:\n",
        "\n  faultrun init\n",
        "Exit status:\n",
        "sim-io/docs",
    ] {
        assert!(help.contains(part), "no `{part}` in:\n{help}");
    }
}

#[test]
fn the_options_of_a_campaign_have_headings_and_the_defaults_of_their_subject() {
    let [cluster, engine] = ["campaign -h", "campaign -h --driver /bin/false"].map(output);
    for heading in ["Search", "Failures", "Output", "Several machines", "Clusters"] {
        assert!(cluster.contains(&format!("\n{heading}:\n")), "no `{heading}` in:\n{cluster}");
    }
    assert!(cluster.contains(" 200]") && !cluster.contains("--driver"), "{cluster}");
    assert!(engine.contains(" 2000]") && engine.contains("\nStorage engines:\n"), "{engine}");
}

#[test]
fn the_help_of_each_command_has_an_example_and_names_the_manual() {
    for command in app().definition().get_subcommands().filter(|command| !command.is_hide_set()) {
        let name = command.get_name();
        let help = output(&format!("help {name}"));
        assert_eq!(help, output(&format!("{name} --help")));
        let (_, examples) = help.split_once("\nExamples:\n").expect(&help);
        assert!(
            examples.contains(&format!("\n  faultrun {name}")) && examples.contains("sim-io/docs"),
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
        // A known engine would be compiled.
        let line = line.replace("--driver sqlite", "--driver /bin/false");
        if !line.starts_with("# ") {
            app.check(&line.split(' ').map(OsString::from).collect::<Vec<_>>()).expect(&line);
        }
    }
}

#[test]
#[allow(clippy::disallowed_methods, reason = "the page is a real file")]
fn the_manual_lists_the_commands() {
    let current = app().manual_page();
    if env::var_os("UPDATE_MANUAL").is_some() {
        fs::write(PAGE, &current).unwrap();
    }
    assert!(
        fs::read_to_string(PAGE).unwrap() == current,
        "{PAGE} is outdated: run this test with UPDATE_MANUAL=1"
    );
}
