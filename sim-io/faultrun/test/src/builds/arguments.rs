//! Reads the commands whose builds run outside the simulation.
//!
//! Invariant: a timeline may come from a stranger. So a command counts only if none of its flags can name a program, or a file to write.

use faultrun_common::Words;

/// The flags of a tool that are known to be harmless.
struct Flags {
    switches: &'static str,
    with_name: &'static str,
    /// Their values only select tests.
    with_text: &'static str,
    /// Whether the value of a short flag can follow it at once, as in `-j4`.
    joins_values: bool,
}

const GO: Flags = Flags {
    switches: "-v -short -failfast -race -trimpath -mod=vendor -mod=readonly -vet=off",
    with_name: "-count -timeout -parallel -cpu -shuffle -tags -p",
    with_text: "-run -skip",
    joins_values: false,
};
const CARGO: Flags = Flags {
    switches: "--offline --locked --frozen --lib --bins --tests --examples --benches --all-targets --workspace --all --all-features \
        --no-default-features --release -r --quiet -q --verbose -v --no-fail-fast --no-capture --nocapture",
    with_name: "--bin --test --example --bench --package -p --exclude --features -F --profile --cargo-profile --jobs -j --test-threads \
        --build-jobs --color",
    with_text: "-E --filterset",
    joins_values: true,
};
const UV: Flags = Flags {
    switches: "--offline --locked --frozen --no-sync --all-extras --all-groups --all-packages --dev --no-dev --quiet -q",
    with_name: "--extra --group --no-group --package",
    with_text: "",
    joins_values: false,
};

/// With one of these, `cargo test` runs no documentation tests.
const CARGO_TARGETS: &str =
    "--lib --bins --tests --examples --benches --all-targets --bin --test --example --bench";

/// A command, in the parts that its build needs.
#[derive(PartialEq, Debug)]
pub(super) enum Build {
    /// The arguments after `go test`.
    Go(Words),
    Cargo(CargoTest),
    /// The arguments with which `cargo-nextest` builds, and starts no test executable.
    Nextest(Words),
    /// The arguments with which `uv` installs, and starts no program of the project.
    Uv(Words),
}

/// The arguments of `cargo test`.
#[derive(PartialEq, Debug)]
pub(super) struct CargoTest {
    /// Those before `--`.
    pub(super) own: Words,
    /// Those from `--` on.
    pub(super) of_tests: Words,
    pub(super) has_doc_tests: bool,
}

impl CargoTest {
    /// Its own arguments without those about output. They always select targets, and cargo then runs no documentation tests.
    /// `tests_library` says whether the command has built the tests of a library.
    pub(super) fn of_executables(&self, tests_library: bool) -> Words {
        let targets: &[&str] = match has_target(&self.own) {
            true => &[],
            // With the name of a test, cargo also tests a library that has `test = false`.
            false if tests_library && !self.has_doc_tests => &["--tests", "--lib"],
            false => &["--tests"],
        };
        let mut kept = Vec::from_iter(targets.iter().map(|flag| (*flag).to_owned()));
        let mut words = self.own.iter();
        while let Some(word) = words.next() {
            if word == "--color" {
                words.next();
            } else if !is_in("--quiet -q --verbose -v", word) && !word.starts_with("--color=") {
                kept.push(word.clone());
            }
        }
        kept
    }

    /// The command for its documentation tests.
    pub(super) fn of_doc_tests(&self) -> Words {
        [&["cargo", "test", "--doc"].map(str::to_owned), &self.own[..], &self.of_tests].concat()
    }
}

fn has_target(own: &[String]) -> bool {
    own.iter().any(|word| is_in(CARGO_TARGETS, word.split('=').next().unwrap_or(word)))
}

impl Build {
    pub(super) fn of(words: &[String]) -> Option<Self> {
        let texts = Vec::from_iter(words.iter().map(String::as_str));
        let before = |end: &str, from: usize| {
            let count = texts[from..].iter().take_while(|word| **word != end).count();
            words[from..].split_at(count)
        };

        match texts[..] {
            ["go", "test", ..] => {
                let packages = GO.others(before("-args", 2).0)?;
                let is_inside =
                    |package: &&str| is_name(&package.replace("/...", "")) && !package.contains('@');
                packages.iter().all(is_inside).then(|| Self::Go(words[2..].to_vec()))
            }
            ["cargo", "test", ..] => {
                let (own, of_tests) = before("--", 2);
                let has_filter = !CARGO.others(own)?.is_empty();
                Some(Self::Cargo(CargoTest {
                    own: own.to_vec(),
                    of_tests: of_tests.to_vec(),
                    has_doc_tests: !has_filter && !has_target(own),
                }))
            }
            ["cargo", "nextest", "run", ..] => {
                let (own, _) = before("--", 3);
                CARGO.others(own)?;
                Some(Self::Nextest(nextest_build(own)))
            }
            ["uv", "run", ..] => {
                let program = (3..=words.len())
                    .find(|end| UV.others(&words[2..*end]).is_some_and(|it| !it.is_empty()))?;
                Some(Self::Uv(words[1..program - 1].iter().cloned().chain(["true".to_owned()]).collect()))
            }
            _ => None,
        }
    }
}

impl Flags {
    /// The flag and its value, if `word` has both.
    fn with_value<'a>(&self, word: &'a str) -> Option<(&'a str, &'a str)> {
        let is_short = self.joins_values && !word.starts_with("--");
        match word.split_at_checked(2) {
            Some((flag, value)) if is_short && !value.is_empty() => {
                Some((flag, value.strip_prefix('=').unwrap_or(value)))
            }
            _ => word.split_once('='),
        }
    }

    /// The words that are neither flags nor their values. `None` if a flag is unknown.
    fn others<'a>(&self, words: &'a [String]) -> Option<Vec<&'a str>> {
        let mut others = Vec::new();
        let mut words = words.iter().map(String::as_str);

        while let Some(word) = words.next() {
            if !word.starts_with('-') {
                others.push(word);
            } else if !is_in(self.switches, word) {
                let (flag, value) = self.with_value(word).or_else(|| Some((word, words.next()?)))?;
                // An older tool that lacks the flag would take its value for another flag.
                let is_text = !value.starts_with('-');
                (is_in(self.with_text, flag) && is_text || is_in(self.with_name, flag) && is_name(value))
                    .then_some(())?;
            }
        }
        Some(others)
    }
}

/// The arguments of nextest that build for `cargo nextest run`. `run --no-run` would start each test executable to list its tests, and one
/// without a harness would then run.
fn nextest_build(of_run: &[String]) -> Words {
    const ONLY_OF_RUN: &str = "--no-fail-fast --no-capture --nocapture --jobs -j --test-threads";

    let mut build = Vec::from(["nextest", "list", "--list-type=binaries-only"].map(str::to_owned));
    let mut words = of_run.iter();
    while let Some(word) = words.next() {
        if !is_in(ONLY_OF_RUN, CARGO.with_value(word).map_or(word, |(flag, _)| flag)) {
            build.push(word.clone());
        } else if is_in(CARGO.with_name, word) {
            words.next();
        }
    }
    build
}

/// The `cargo test` that has the same executables as the `words` of `cargo nextest run`. `None` if those choose a profile of nextest, or
/// have arguments for the tests.
pub(super) fn cargo_arguments_of_nextest(words: &[String]) -> Option<Words> {
    let Some(Build::Nextest(list)) = Build::of(words) else { return None };
    if words.iter().any(|word| word == "--") {
        return None;
    }

    let mut of_cargo = Vec::from(["cargo", "test"].map(str::to_owned));
    let mut rest = list[3..].iter();
    while let Some(word) = rest.next() {
        if is_in(CARGO.switches, word) {
            of_cargo.push(word.clone());
        } else if word.starts_with('-') {
            let (flag, value) = CARGO.with_value(word).or_else(|| Some((word, rest.next()?)))?;
            let flag = match flag {
                "--profile" | "-E" | "--filterset" => return None,
                "--cargo-profile" => "--profile",
                "--build-jobs" => "--jobs",
                same => same,
            };
            of_cargo.extend([flag, value].map(str::to_owned));
        }
    }
    Some(of_cargo)
}

fn is_in(list: &str, word: &str) -> bool {
    list.split_whitespace().any(|known| known == word)
}

fn is_name(text: &str) -> bool {
    let is_plain = text.chars().all(|letter| letter.is_alphanumeric() || "_.,-/@ ".contains(letter));
    is_plain && !text.starts_with(['/', '-']) && !text.contains("..")
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    fn words(line: &str) -> Words {
        line.split_whitespace().map(str::to_owned).collect()
    }

    #[test]
    fn usual_commands_are_read() {
        let tool = |line| Build::of(&words(line));
        let cargo = |own, of_tests, has_doc_tests| {
            Some(Build::Cargo(CargoTest { own: words(own), of_tests: words(of_tests), has_doc_tests }))
        };

        assert_eq!(
            tool("go test -run ^A$ ./... -args -x"),
            Some(Build::Go(words("-run ^A$ ./... -args -x")))
        );
        assert_eq!(tool("cargo test -p a -- --exact b"), cargo("-p a", "-- --exact b", true));
        assert_eq!(tool("cargo test -j4 -pa --color always"), cargo("-j4 -pa --color always", "", true));
        assert_eq!(tool("cargo test -Zunstable-options"), None);
        assert_eq!(tool("cargo test --test=a"), cargo("--test=a", "", false));
        assert_eq!(tool("cargo test a::b"), cargo("a::b", "", false));
        assert_eq!(
            tool("cargo nextest run -j 2 -j2 -r --test-threads=1 --no-capture a"),
            Some(Build::Nextest(words("nextest list --list-type=binaries-only -r a")))
        );
        assert_eq!(tool("uv run --group a pytest -x"), Some(Build::Uv(words("run --group a true"))));
    }

    #[test]
    fn cargo_builds_what_nextest_would() {
        let of = |flags: &str| cargo_arguments_of_nextest(&words(&format!("cargo nextest run {flags}")));

        assert_eq!(
            of("--no-fail-fast -j2 -pa --lib gets --cargo-profile=ci"),
            Some(words("cargo test -p a --lib --profile ci"))
        );
        for flags in ["--profile ci", "-- --ignored", "--retries 2"] {
            assert_eq!(of(flags), None, "{flags}");
        }
    }

    #[test]
    fn no_flag_that_names_a_program_or_a_file_runs_outside_the_simulation() {
        const HARMFUL: [&str; 6] = ["-toolexec=rm", "-exec", "-o=x", "--config=x", "--target-dir", "--with"];
        let harmless =
            ["-v", "-skip", "-E", "-tags", "-p", "--test", "--group", "--frozen", "a", "./...", "=", "-"];
        let mut random = Stream::derive(1, "commands");

        for _ in 0..3_000 {
            let tool = *random.pick(&["go test", "cargo test", "cargo nextest run", "uv run"]);
            let mut line = words(tool);
            line.extend((0..random.below(4)).map(|_| (*random.pick(&harmless)).to_owned()));
            line.push((*random.pick(&HARMFUL)).to_owned());
            line.extend((0..random.below(3)).map(|_| (*random.pick(&harmless)).to_owned()));

            match Build::of(&line) {
                // It is an argument of the program that `uv run` starts.
                Some(Build::Uv(native)) => {
                    assert!(!native.iter().any(|word| HARMFUL.contains(&&**word)), "{line:?}")
                }
                tool => assert_eq!(tool, None, "{line:?}"),
            }
        }
        for line in ["./go test", "go test /etc", "go test ../other", "go test a@v1", "go test -mod=mod"] {
            assert_eq!(Build::of(&words(line)), None, "{line}");
        }
    }
}
