//! Commands in the documentation are accepted by the command line, and the guide to the Raft shows what its command prints.

use crate::common::{bin, stderr};

const RAFT_GUIDE: &str = include_str!("../../../sim-io/docs/guides/raft.md");

const DOCUMENTS: [(&str, &str); 12] = [
    ("README.md", include_str!("../../../README.md")),
    ("bin/README.md", include_str!("../../README.md")),
    (
        "sim-io/docs/guides/reading_a_failure.md",
        include_str!("../../../sim-io/docs/guides/reading_a_failure.md"),
    ),
    ("sim-io/docs/design/run.md", include_str!("../../../sim-io/docs/design/run.md")),
    ("sim-io/docs/guides/sweep.md", include_str!("../../../sim-io/docs/guides/sweep.md")),
    ("sim-io/docs/guides/raft.md", RAFT_GUIDE),
    ("sim-io/docs/guides/extending_raft.md", include_str!("../../../sim-io/docs/guides/extending_raft.md")),
    ("sim-io/docs/guides/paxos.md", include_str!("../../../sim-io/docs/guides/paxos.md")),
    (
        "sim-io/docs/guides/byzantine_faults.md",
        include_str!("../../../sim-io/docs/guides/byzantine_faults.md"),
    ),
    ("results/defects.md", include_str!("../../../results/defects.md")),
    ("results/raft.md", include_str!("../../../results/raft.md")),
    ("results/performance.md", include_str!("../../../results/performance.md")),
];

/// Commands that documents also mention without `cargo run`, with their options.
const COMMANDS: [&str; 7] =
    ["campaign", "replay", "shrink", "explore", "mutants", "check-determinism", "check-history"];

/// Lines such as `cargo run --release -p bin -- campaign`. Text after two spaces explains the command.
fn whole_commands(document: &str) -> impl Iterator<Item = &str> {
    let lines = document.lines().map(str::trim).filter(|line| line.starts_with("cargo run "));
    let commands = lines.filter_map(|line| line.split_once(" -p bin -- "));
    commands.map(|(_cargo, command)| command.split("  ").next().unwrap_or(command))
}

/// Code within a sentence or a table, such as `campaign --seeds 20`.
fn mentioned_commands(document: &str) -> impl Iterator<Item = &str> {
    let has_options = |code: &&str| {
        code.split_once(" --")
            .is_some_and(|(name, _)| name.split(' ').next().is_some_and(|name| COMMANDS.contains(&name)))
    };
    document.split('`').skip(1).step_by(2).filter(has_options)
}

#[test]
fn documented_commands_are_accepted() {
    for (name, document) in DOCUMENTS {
        let commands: Vec<&str> = whole_commands(document).chain(mentioned_commands(document)).collect();
        assert!(!commands.is_empty(), "{name} shows no command");
        for command in commands {
            // `--help` comes last: the arguments before it are checked, and nothing is run.
            let arguments: Vec<&str> = command.split_whitespace().chain(["--help"]).collect();
            let output = bin(&arguments);
            assert!(output.status.success(), "{name}: {command}: {}", stderr(&output));
        }
    }
}

#[cfg(feature = "mutants")]
#[test]
fn the_raft_guide_shows_the_output_of_its_command() {
    use crate::common::{command, folder, stdout};

    let (_, block) = RAFT_GUIDE.split_once("```console\n$ cargo run -p bin -- ").expect("an example");
    let (block, _) = block.split_once("\n```").expect("the block ends");
    let (arguments, shown) = block.split_once('\n').expect("an output");

    let arguments: Vec<&str> = arguments.split(' ').collect();
    let output = command(&arguments).current_dir(folder("raft_guide")).output().expect("it starts");
    assert_eq!(output.status.code(), Some(1), "{}", stderr(&output));

    // `..` stands for any text. All other text is printed to the letter, and in this order.
    let printed = stdout(&output);
    let mut rest = printed.as_str();
    for part in shown.lines().flat_map(|line| line.split("..")) {
        let Some((_, after)) = rest.split_once(part) else { panic!("no `{part}` in:\n{printed}") };
        rest = after;
    }
}
