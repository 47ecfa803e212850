//! Changes which tests a step runs, for Rust's test harness and for nextest.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use sim_process::tokio_tasks;

use super::builds::Step;
use faultrun_common::Words;

/// The flags of Rust's harness whose value can be the next word.
const WITH_VALUE: [&str; 7] =
    ["--logfile", "--test-threads", "--skip", "--color", "--format", "-Z", "--shuffle-seed"];

/// A runner of tests with tokio, whose tests can be selected.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Harness {
    /// The step is a test executable.
    Libtest,
    Nextest,
}

impl Harness {
    pub(super) fn of(step: &Step) -> Option<Self> {
        if is_nextest(&step.words) {
            // A second filterset would add tests to those of the user, and change the tests of a partition.
            let is_filterset = |word: &String| match word.strip_prefix("--") {
                Some(flag) => flag.starts_with("filter") || flag.starts_with("partition"),
                None => word.starts_with('-') && word.contains('E'),
            };
            let has_filterset = step.words.iter().any(is_filterset);
            let lock =
                step.folder.ancestors().find_map(|folder| fs::read_to_string(folder.join("Cargo.lock")).ok());
            return (!has_filterset && lock?.contains("name = \"tokio\"")).then_some(Self::Nextest);
        }
        tokio_tasks::has_tests(&step.folder.join(&step.words[0])).then_some(Self::Libtest)
    }

    /// `words` with only the tests `names`, which they have selected before. nextest also keeps all executables outside `targets`.
    pub(super) fn with_only(
        self,
        words: &[String],
        names: &BTreeSet<&str>,
        targets: Option<&[&str]>,
    ) -> Words {
        match self {
            Self::Libtest => {
                let mut words = Arguments::of(words).others;
                words.push("--exact".to_owned());
                words.extend(names.iter().map(|name| (*name).to_owned()));
                words
            }
            Self::Nextest => {
                // The name of a file has underscores in place of the hyphens of its target.
                let others =
                    targets.map(|all| format!("not binary(/^({})$/)", all.join("|").replace('_', "[-_]")));
                let sets = Vec::from_iter(names.iter().map(|name| format!("test(={name})")).chain(others));

                let mut words = words.to_vec();
                words.splice(3..3, ["-E".to_owned(), sets.join(" | ")]);
                words
            }
        }
    }

    /// The line of totals among its `lines`, and the number of failed tests there. `None` unless it has run all tests.
    pub(super) fn totals_of_whole_run<'a>(self, lines: &[&'a str]) -> Option<(&'a str, usize)> {
        let totals = match self {
            Self::Libtest => lines.iter().rfind(|line| line.starts_with("test result: "))?,
            Self::Nextest => lines.iter().rfind(|line| is_whole_run_of_nextest(line))?,
        };
        // nextest counts these apart.
        if ["timed out", "exec failed"].iter().any(|other| totals.contains(other)) {
            return None;
        }
        let failed =
            totals.split([';', ',']).find_map(|part| part.trim().strip_suffix(" failed")?.parse().ok());
        Some((*totals, failed?))
    }
}

pub(super) fn is_nextest(words: &[String]) -> bool {
    words.starts_with(&["cargo", "nextest", "run"].map(str::to_owned))
}

/// The `words` of a test executable without the tests `names`. `None` if no test is left.
pub(super) fn without(words: &[String], names: &BTreeSet<&str>) -> Option<Words> {
    let Arguments { others, filters, skips, is_exact } = Arguments::of(words);
    if is_exact && !filters.is_empty() && filters.iter().all(|filter| names.contains(&**filter)) {
        return None;
    }

    // The flag would also change the meaning of the user's filters. Without it, a name skips the longer ones that contain it.
    let exact = (is_exact || filters.is_empty() && skips.is_empty()).then(|| "--exact".to_owned());
    let skips =
        skips.iter().map(String::as_str).chain(names.iter().copied()).map(|name| format!("--skip={name}"));
    Some(others.into_iter().chain(exact).chain(skips).chain(filters).collect())
}

/// Lets nextest run the other tests after one has failed, unless the user has chosen. A test that always fails would starve those.
pub(super) fn go_on_after_failures(words: &mut Words) {
    const CHOICES: [&str; 6] = ["--fail-fast", "--no-fail-fast", "--ff", "--nff", "--max-fail", "--no-run"];

    let has_chosen = words.iter().any(|word| CHOICES.contains(&word.split('=').next().unwrap_or(word)));
    if is_nextest(words) && !has_chosen {
        words.insert(3, "--no-fail-fast".to_owned());
    }
}

/// For the output of a harness in which a test has failed.
pub(super) fn has_run_all_tests(lines: &[&str]) -> bool {
    lines.iter().any(|line| line.starts_with("test result: FAILED") || is_whole_run_of_nextest(line))
}

/// nextest may stop at a failure, and then counts as in "3/5 tests run".
fn is_whole_run_of_nextest(line: &str) -> bool {
    line.trim_start().starts_with("Summary [") && line.contains(" run: ") && !line.contains('/')
}

/// The name of the target of a test executable, which a new build keeps.
pub(super) fn target_of(program: &Path) -> String {
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    let is_hash = |end: &str| end.len() == 16 && end.bytes().all(|byte| byte.is_ascii_hexdigit());
    name.rsplit_once('-').filter(|(_, end)| is_hash(end)).map_or(&*name, |(target, _)| target).to_owned()
}

/// The words of a test executable.
#[derive(Default)]
struct Arguments {
    /// With the program.
    others: Words,
    filters: Words,
    skips: Words,
    is_exact: bool,
}

impl Arguments {
    fn of(words: &[String]) -> Self {
        let mut words = words.iter().cloned();
        let mut found = Self { others: Vec::from_iter(words.next()), ..Self::default() };

        while let Some(word) = words.next() {
            match word.as_str() {
                "--" => found.filters.extend(&mut words),
                "--exact" => found.is_exact = true,
                "--skip" => found.skips.extend(words.next()),
                flag if flag.starts_with("--skip=") => found.skips.push(flag["--skip=".len()..].to_owned()),
                flag if WITH_VALUE.contains(&flag) => {
                    found.others.extend([word].into_iter().chain(words.next()))
                }
                flag if flag.starts_with('-') => found.others.push(word),
                _ => found.filters.push(word),
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    fn words(line: &str) -> Words {
        line.split(' ').map(str::to_owned).collect()
    }

    /// As Rust's harness selects.
    fn selected(words: &[String]) -> BTreeSet<&'static str> {
        let Arguments { filters, skips, is_exact, .. } = Arguments::of(words);
        let fits = |name: &str, part: &String| if is_exact { name == part } else { name.contains(part) };
        let is_selected = |name: &&str| {
            (filters.is_empty() || filters.iter().any(|it| fits(name, it)))
                && !skips.iter().any(|it| fits(name, it))
        };
        ["a::get", "a::put", "b::get", "c"].into_iter().filter(is_selected).collect()
    }

    #[test]
    fn a_selection_keeps_the_other_flags() {
        let names = BTreeSet::from(["a::get"]);
        let only =
            |harness: Harness, line, targets| harness.with_only(&words(line), &names, targets).join(" ");

        assert_eq!(
            only(Harness::Libtest, "pool get --test-threads 2 --skip b --ignored", None),
            "pool --test-threads 2 --ignored --exact a::get"
        );
        assert_eq!(
            only(Harness::Nextest, "cargo nextest run -p x", Some(&["a_b", "c"])),
            "cargo nextest run -E test(=a::get) | not binary(/^(a[-_]b|c)$/) -p x"
        );
        assert_eq!(without(&words("pool --exact a::get"), &names), None);
        assert_eq!(without(&words("pool"), &names), Some(words("pool --exact --skip=a::get")));
    }

    #[test]
    fn any_arguments_select_and_skip_exactly_the_given_tests() {
        let parts = ["get", "a::", "c", "a::put", "--exact", "--skip b", "--skip=put", "--color never", "-q"];
        let mut random = Stream::derive(1, "arguments");

        for _ in 0..2_000 {
            let mut given = words("pool");
            given.extend((0..random.below(4)).flat_map(|_| words(random.pick::<&str>(&parts))));
            let all = selected(&given);
            let some = BTreeSet::from_iter(all.iter().copied().filter(|_| random.below(2) == 0));

            let rest = without(&given, &some).map(|words| selected(&words)).unwrap_or_default();
            assert_eq!(rest, &all - &some, "{given:?} without {some:?}");
            if !some.is_empty() {
                assert_eq!(selected(&Harness::Libtest.with_only(&given, &some, None)), some, "{given:?}");
            }
        }
    }

    #[test]
    fn a_cancelled_run_of_nextest_is_incomplete() {
        assert!(has_run_all_tests(&["     Summary [   0.012s] 5 tests run: 4 passed, 1 failed, 0 skipped"]));
        assert!(!has_run_all_tests(&[
            "    test result: FAILED. 0 passed; 1 failed",
            "     Summary [   0.012s] 3/5 tests run: 2 passed, 1 failed, 0 skipped"
        ]));
    }

    #[test]
    fn nextest_goes_on_after_a_failure_unless_the_user_has_chosen() {
        for (given, expected) in [
            ("cargo nextest run -- a", "cargo nextest run --no-fail-fast -- a"),
            ("cargo nextest run --max-fail=2", "cargo nextest run --max-fail=2"),
            ("cargo test", "cargo test"),
        ] {
            let mut changed = words(given);
            go_on_after_failures(&mut changed);
            assert_eq!(changed, words(expected));
        }
    }

    #[test]
    fn a_target_has_no_hash() {
        assert_eq!(target_of("deps/my_pool-0123456789abcdef".as_ref()), "my_pool");
        assert_eq!(target_of("my-pool".as_ref()), "my-pool");
    }
}
