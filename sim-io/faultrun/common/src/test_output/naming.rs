//! Makes a quiet runner name its tests.
//!
//! The verdict of such a run is not used, so a flag that a runner refuses does no harm.

use std::path::Path;

use crate::command::Words;

/// The words that identify a runner, and the flags with which it names each test.
const RUNNERS: [(&[&str], &[&str]); 10] = [
    (&["pytest"], &["--verbosity=1"]),
    (&["unittest"], &["-v"]),
    (&["manage.py", "test"], &["--verbosity=2"]),
    (&["go", "test"], &["-v"]),
    (&["jest"], &["--verbose"]),
    (&["vitest"], &["--reporter=verbose"]),
    (&["mocha"], &["--reporter=spec"]),
    (&["rspec"], &["--format=documentation"]),
    (&["mix", "test"], &["--trace"]),
    (&["phpunit"], &["--debug"]),
];

/// Each `-q` on the command line of pytest cancels one `-v`.
pub(super) const VARIABLES: [(&str, &str); 2] = [("PYTEST_ADDOPTS", "-vvv"), ("GOFLAGS", "-v")];

/// The flags for the runner that `command` starts directly.
pub(super) fn of_runner(command: &[String]) -> Option<&'static [&'static str]> {
    let has = |name: &&str| command.iter().any(|word| Path::new(word).ends_with(name));
    let known = RUNNERS.into_iter().find(|(words, _)| words.iter().all(has)).map(|(_, flags)| flags);

    let is_of_go = Path::new(command.first()?).extension() == Some("test".as_ref());
    known.or(is_of_go.then_some(&["-test.v=true"]))
}

pub(super) fn verbose(command: &[String]) -> Words {
    let mut words = command.to_vec();
    let names = Vec::from_iter(command.iter().map(|word| word.rsplit('/').next().unwrap_or(word)));
    let is_script = |name: &str| Path::new(name).extension().is_some_and(|it| it == "py" || it == "rb");

    let flags = match (of_runner(command), &names[..]) {
        (Some(flags), _) => flags,
        (None, [.., "-c", _]) => {
            let script = words.pop().unwrap_or_default();
            let last = script.rsplit(['&', ';', '|']).next().unwrap_or_default();
            let flags = of_runner(&Vec::from_iter(last.split(' ').map(str::to_owned))).unwrap_or_default();
            words.push(format!("{script} {}", flags.join(" ")));
            &[]
        }
        (None, ["npm", "test"] | ["npm", "run", _]) => &["--", "--verbose"],
        // A file that starts unittest or Minitest itself.
        (None, [.., last]) if is_script(last) => &["-v"],
        // libtest names its tests unless it is told not to.
        (None, _) => {
            words.retain(|word| word != "-q" && word != "--quiet");
            &[]
        }
    };
    words.extend(flags.iter().map(|flag| (*flag).to_owned()));
    words
}

/// The test whose beginning `line` announces, for Go, GoogleTest, Node, libtest and pytest.
pub(super) fn begun_test(line: &str) -> Option<&str> {
    let line = line.trim();
    let announced =
        ["=== RUN   ", "[ RUN      ] ", "# Subtest: "].iter().find_map(|it| line.strip_prefix(it));
    let of_libtest = || line.strip_prefix("test ")?.strip_suffix(" ...");
    let of_pytest = (line.contains(".py::") && !line.contains(' ')).then_some(line);
    announced.or_else(of_libtest).or(of_pytest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_flag_reaches_the_runner() {
        for (quiet, expected) in [
            ("bin/pytest,-q", "bin/pytest,-q,--verbosity=1"),
            ("sh,-c,cd a && python3 -m unittest", "sh,-c,cd a && python3 -m unittest -v"),
            ("python3,test_a.py", "python3,test_a.py,-v"),
            ("deps/pool-12,--quiet", "deps/pool-12"),
            ("make,check", "make,check"),
        ] {
            assert_eq!(verbose(&Vec::from_iter(quiet.split(',').map(str::to_owned))).join(","), expected);
        }
    }
}
