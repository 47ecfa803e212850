//! Says that the order of tests was not varied, and how the runner can do that. Its random order then differs between seeds.

use std::path::Path;

/// A runner, and its way to shuffle tests.
struct Runner {
    /// Words of its command, without their folders.
    programs: &'static [&'static str],
    /// The beginnings of lines that only it prints, for a command such as `npm test`.
    lines: &'static [&'static str],
    advice: &'static str,
}

const RUNNERS: [Runner; 14] = [
    Runner {
        programs: &["pytest", "py.test"],
        lines: &["rootdir: "],
        advice: "install the plugin pytest-randomly",
    },
    Runner {
        programs: &["unittest"],
        lines: &[],
        advice: "run them with pytest and its plugin pytest-randomly",
    },
    Runner { programs: &["go"], lines: &["=== RUN ", "ok  \t"], advice: "add `-shuffle=on` to `go test`" },
    Runner {
        programs: &["nextest"],
        lines: &[],
        advice: "use `cargo +nightly test -- -Z unstable-options --shuffle`",
    },
    Runner {
        programs: &["cargo"],
        lines: &["test result: "],
        advice: "add `-- -Z unstable-options --shuffle` to `cargo +nightly test`",
    },
    Runner { programs: &["jest", "jest.js"], lines: &["Test Suites: "], advice: "add `--randomize` to Jest" },
    Runner { programs: &["vitest"], lines: &[" Test Files "], advice: "add `--sequence.shuffle` to Vitest" },
    Runner { programs: &["rspec"], lines: &[], advice: "add `--order rand` to RSpec" },
    Runner { programs: &["phpunit"], lines: &["PHPUnit "], advice: "add `--order-by=random` to PHPUnit" },
    Runner { programs: &["mvn", "mvnw"], lines: &[], advice: "add `-Dsurefire.runOrder=random` to Maven" },
    Runner {
        programs: &[],
        lines: &["Test run finished after "],
        advice: "give the classes `@TestMethodOrder(MethodOrderer.Random.class)`",
    },
    Runner { programs: &["ctest"], lines: &["Test project /"], advice: "add `--schedule-random` to ctest" },
    Runner { programs: &[], lines: &["[==========] "], advice: "add `--gtest_shuffle`" },
    Runner { programs: &["prove"], lines: &[], advice: "add `--shuffle` to prove" },
];

/// Options that shuffle, without their dashes.
const SWITCHES: [&str; 9] = [
    "shuffle",
    "test.shuffle",
    "randomize",
    "random-order",
    "sequence.shuffle",
    "sequence.shuffle.tests",
    "schedule-random",
    "gtest_shuffle",
    "test-randomize",
];
/// Options whose value can be `rand` or `random`.
const ORDERS: [&str; 3] = ["order", "order-by", "Dsurefire.runOrder"];

/// What runners print if they shuffle, which a plugin, a variable or a file can also turn on.
const SEEDS: [&str; 9] = [
    "Using --randomly-seed=",
    "Using --random-order-seed=",
    "-test.shuffle ",
    "(shuffle seed: ",
    "Running tests with seed ",
    "Randomized with seed ",
    "Run options: --seed ",
    "Random Seed: ",
    "Randomizing tests' orders ",
];

/// What the output of a command has shown about the order of its tests.
#[derive(Default)]
pub(super) struct TestOrder {
    advice: Option<&'static str>,
    is_shuffled: bool,
}

impl TestOrder {
    pub(super) fn read(&mut self, lines: &[&str]) {
        for line in lines {
            let prints = |runner: &&Runner| runner.lines.iter().any(|start| line.starts_with(start));
            self.advice = self.advice.or_else(|| Some(RUNNERS.iter().find(prints)?.advice));
            self.is_shuffled |= SEEDS.iter().any(|seed| line.contains(seed));
            // npm prints the command of its script.
            self.is_shuffled |= line.starts_with("> ") && shuffles(&Vec::from_iter(line.split(' ')));
        }
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.advice = self.advice.or(other.advice);
        self.is_shuffled |= other.is_shuffled;
    }

    /// `None` if `command` shuffles its tests.
    pub(super) fn note(&self, command: &[String]) -> Option<String> {
        // One word can be a whole script.
        let words = Vec::from_iter(command.iter().flat_map(|word| word.split_whitespace()));
        if self.is_shuffled || shuffles(&words) {
            return None;
        }

        let is_named = |program: &&str| words.iter().any(|word| Path::new(word).ends_with(program));
        let named = RUNNERS.iter().find(|runner| runner.programs.iter().any(is_named));
        let advice = named.map(|runner| runner.advice).or(self.advice);
        let advice = advice.unwrap_or("use an option or a plugin of your runner that shuffles them");
        Some(format!("faultrun has not varied the order of tests; to vary it, {advice}"))
    }
}

fn shuffles(words: &[&str]) -> bool {
    words.iter().enumerate().filter(|(_, word)| word.starts_with('-')).any(|(place, word)| {
        let option = word.trim_start_matches('-');
        let (name, value) = option.split_once('=').unwrap_or((option, words.get(place + 1).unwrap_or(&"")));

        let is_on = SWITCHES.contains(&name) && !["off", "false", "0"].contains(&value);
        is_on || (ORDERS.contains(&name) && value.contains("rand"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_note_names_the_option_of_the_runner_unless_that_shuffles() {
        for (command, line, advice) in [
            ("go test ./...", "", Some("-shuffle=on")),
            ("go test -shuffle off", "", Some("-shuffle=on")),
            ("go test -shuffle=on", "", None),
            ("venv/bin/pytest shuffle", "", Some("pytest-randomly")),
            ("pytest", "Using --randomly-seed=7", None),
            ("npm test", "Test Suites: 1 passed", Some("--randomize")),
            ("npm test", "> jest --randomize", None),
            ("rspec --order defined", "", Some("--order rand")),
            ("rspec --order rand", "", None),
            ("./check", "", Some("your runner")),
        ] {
            let mut order = TestOrder::default();
            order.read(&[line]);

            let note = order.note(&[command.to_owned()]);
            assert_eq!(note.is_some(), advice.is_some(), "{command}");
            assert!(note.unwrap_or_default().contains(advice.unwrap_or_default()), "{command}");
        }
    }
}
