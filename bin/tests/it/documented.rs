//! Commands in the documentation are accepted by the command line.

use crate::common::{bin, stderr};

const DOCUMENTS: [(&str, &str); 11] = [
    ("README.md", include_str!("../../../README.md")),
    ("bin/README.md", include_str!("../../README.md")),
    (
        "sim-io/docs/guides/reading_a_failure.md",
        include_str!("../../../sim-io/docs/guides/reading_a_failure.md"),
    ),
    ("sim-io/docs/design/run.md", include_str!("../../../sim-io/docs/design/run.md")),
    ("sim-io/docs/guides/sweep.md", include_str!("../../../sim-io/docs/guides/sweep.md")),
    ("sim-io/docs/guides/raft.md", include_str!("../../../sim-io/docs/guides/raft.md")),
    ("sim-io/docs/guides/paxos.md", include_str!("../../../sim-io/docs/guides/paxos.md")),
    ("sim-io/docs/guides/hotstuff.md", include_str!("../../../sim-io/docs/guides/hotstuff.md")),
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
