//! Finds the known failures that may stand for another call of the same helper.
//!
//! Rust and Go print no callers. So a failure in a helper names its call only if the test reaches that helper from one place, or if its
//! message has an argument for which each call passes a literal of its own.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use sim_runtime::Handle;
use sim_runtime::check::{Reason, Why, acceptance};

use super::statement::source_of;
use crate::names;
use crate::own_line::OwnLine;

const CHECK: &str = "known failures name their calls";

/// The name of the helper around `place`, if the `patterns` would match a failure of its `statement` in several calls by `test`.
pub(super) fn with_alike_calls(
    test: &str,
    place: OwnLine<'_>,
    statement: &str,
    folder: &Path,
    patterns: &[&str],
) -> Option<String> {
    let path = source_of(place, folder)
        .filter(|path| path.extension().is_some_and(|it| it == "rs" || it == "go"))?;
    let source = fs::read_to_string(&path).ok()?;
    let mut functions = Functions::default();
    let helper = functions.read(&source).into_iter().nth(place.number - 1)??;

    let parts = || test.rsplit(['/', ':']);
    if parts().any(|part| part == helper) {
        return None;
    }
    if !parts().any(|part| functions.0.contains_key(part)) {
        neighbours(&path).iter().for_each(|source| drop(functions.read(source)));
    }
    let Some(test) = parts().find_map(|part| functions.0.get(part)) else { return Some(helper) };

    let calls = functions.calls_of(&helper, test);
    let are_distinct = calls.len() < 2 || functions.have_own_values(&helper, &calls, statement, patterns);
    (!are_distinct).then_some(helper)
}

/// Makes a run with such a failure undecided. Other runs do not hold the check, since they say nothing about that failure.
pub(super) fn report(helper: &str, world: &Handle) {
    let text = format!("a known failure in `{helper}` may have come from another call of that helper");
    let help = format!(
        "mark the function with `#[track_caller]` or `t.Helper()`, and accept the failure anew; to accept all its calls, add the line `{}` to {}",
        acceptance(CHECK),
        names::KNOWN_FILE,
    );
    world.check(CHECK).undecided(Reason::Inconclusive, Why::with_help(text, help));
}

/// The other sources in the folder of `path` and in that above it, as for `tests/common/mod.rs`.
fn neighbours(path: &Path) -> Vec<String> {
    let entries = path.ancestors().skip(1).take(2).flat_map(fs::read_dir).flatten().flatten();
    let mut paths = Vec::from_iter(entries.map(|entry| entry.path()));
    paths.retain(|other| other != path && other.extension() == path.extension() && other.is_file());
    paths.sort();
    paths.iter().flat_map(fs::read_to_string).collect()
}

/// The lines of each function, named closure and named subtest, without those of the definitions within it. Namesakes are joined.
#[derive(Default)]
struct Functions(BTreeMap<String, Function>);

#[derive(Default)]
struct Function {
    /// The rest of its first line, after its name.
    head: String,
    lines: Vec<String>,
}

impl Functions {
    /// Returns the function of each line.
    fn read(&mut self, source: &str) -> Vec<Option<String>> {
        struct Open {
            name: String,
            depth: usize,
        }
        let mut open = Vec::<Open>::new();
        let mut depth = 0;
        let mut owners = Vec::new();

        for line in source.lines().map(str::trim) {
            let mut code = if line.starts_with("//") { "" } else { line };
            if let Some((name, rest)) = definition(code) {
                code = rest;
                self.0.entry(name.clone()).or_default().head = rest.to_owned();
                open.push(Open { name, depth });
            }

            let owner = open.last().map(|it| it.name.clone());
            if let Some(function) = owner.as_ref().and_then(|name| self.0.get_mut(name)) {
                function.lines.push(code.to_owned());
            }
            owners.push(owner);

            depth = (depth + code.matches('{').count()).saturating_sub(code.matches('}').count());
            if code.contains('}') || code.ends_with(';') {
                open.retain(|it| it.depth < depth);
            }
        }
        owners
    }

    /// The lines of `test` that lead to `helper`. One that does so in several ways is there twice.
    fn calls_of<'a>(&'a self, helper: &'a str, test: &'a Function) -> Vec<&'a str> {
        let mut ways = BTreeMap::from([(helper, 1)]);
        let with_repeats =
            |line: &'a String| std::iter::repeat_n(line.as_str(), self.ways_from(line, &mut ways));
        test.lines.iter().flat_map(with_repeats).collect()
    }

    /// Counts up to 2. `ways` has the counts of the functions that have been visited.
    fn ways_from<'a>(&'a self, line: &'a str, ways: &mut BTreeMap<&'a str, usize>) -> usize {
        let mut count = 0;
        // The words of messages are no calls.
        for name in line.split('"').step_by(2).flat_map(words) {
            if let Some(function) = self.0.get(name)
                && !ways.contains_key(name)
            {
                ways.insert(name, 0);
                let of_function = function.lines.iter().map(|line| self.ways_from(line, ways)).sum();
                ways.insert(name, of_function);
            }
            count += ways.get(name).unwrap_or(&0);
        }
        count.min(2)
    }

    /// Whether `statement` prints a parameter for which all `calls` pass different literals, and each pattern has one of those.
    fn have_own_values(&self, helper: &str, calls: &[&str], statement: &str, patterns: &[&str]) -> bool {
        let is_printed = |name: &str| {
            let is_in_format =
                [format!("{{{name}}}"), format!("{{{name}:")].iter().any(|it| statement.contains(it));
            is_in_format || arguments(statement).contains(&name)
        };
        let tells_calls_apart = |index: usize| {
            let value_in = |call: &&str| literal(arguments(call.split_once(helper)?.1).get(index)?);
            let Some(mut values) = calls.iter().map(value_in).collect::<Option<Vec<_>>>() else {
                return false;
            };
            values.sort();
            values.dedup();

            // A signature ends with the values of its message.
            let has_value = |pattern: &&str| {
                let Some((_, printed)) = pattern.strip_suffix(')').and_then(|it| it.rsplit_once(" (")) else {
                    return false;
                };
                values.iter().any(|value| format!(" {printed} ").contains(&format!(" {value} ")))
            };
            values.len() == calls.len() && patterns.iter().all(has_value)
        };

        let parameters = arguments(&self.0[helper].head);
        let names = parameters.iter().filter(|it| !it.ends_with("self")).map(|it| words(it).next());
        names.enumerate().any(|(index, name)| name.is_some_and(is_printed) && tells_calls_apart(index))
    }
}

/// The name that `line` defines, and the text after it.
fn definition(line: &str) -> Option<(String, &str)> {
    if let Some((_, rest)) = line.split_once(".Run(\"") {
        let (name, rest) = rest.split_once("\", func(")?;
        return Some((name.replace(' ', "_"), rest));
    }

    let of_rust = || line.split_once("fn ").filter(|(before, _)| before.is_empty() || before.ends_with(' '));
    let of_go = || {
        let rest = line.strip_prefix("func ")?;
        if rest.starts_with('(') { Some(rest.split_once(") ")?.1) } else { Some(rest) }
    };
    let of_closure = || {
        let (_, value) = line.split_once("= ")?;
        let is_closure =
            ["|", "move |", "async |", "async move |", "func("].iter().any(|it| value.starts_with(it));
        is_closure.then(|| line.trim_prefix("let ").trim_prefix("mut ").trim_prefix("var "))
    };

    let named = of_rust().map(|(_, rest)| rest).or_else(of_go).or_else(of_closure)?;
    let (name, rest) = named.split_at(named.find(|letter| !is_of_name(letter))?);
    (!name.is_empty()).then(|| (name.to_owned(), rest))
}

fn is_of_name(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter| !is_of_name(letter)).filter(|word| !word.is_empty())
}

/// The complete items in the first parentheses of `text`.
fn arguments(text: &str) -> Vec<&str> {
    let Some((_, list)) = text.split_once('(') else { return Vec::new() };
    let mut items = Vec::new();
    let mut start = 0;
    let mut depth = 0;
    let mut is_quoted = false;

    for (at, letter) in list.char_indices() {
        match letter {
            '"' => is_quoted = !is_quoted,
            _ if is_quoted => {}
            '(' | '[' | '{' => depth += 1,
            ')' | ']' | '}' if depth > 0 => depth -= 1,
            ',' | ')' if depth == 0 => {
                items.push(list[start..at].trim());
                start = at + 1;
                if letter == ')' {
                    break;
                }
            }
            _ => {}
        }
    }
    items
}

/// A number, a switch or a string, as a signature has it.
fn literal(argument: &str) -> Option<String> {
    let is_plain = argument.parse::<i128>().is_ok() || argument.parse::<bool>().is_ok();
    let text = argument.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    if is_plain { Some(argument.to_owned()) } else { Some(Vec::from_iter(words(text?)).join(" ")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn calls(source: &str, test: &str) -> usize {
        let mut functions = Functions::default();
        functions.read(source);
        functions.calls_of("check", &functions.0[test]).len()
    }

    #[test]
    fn calls_are_counted_through_functions_closures_and_subtests() {
        let rust = "fn check() {}\nfn twice() {\ncheck();\ncheck();\n}\nfn loops() { loops(); check() }\n\
            fn direct() {\n// check\nprintln!(\"check\");\ncheck();\n}\nfn indirect() { twice() }\n\
            fn local() {\nlet once = || check();\nonce();\nonce();\n}\nfn recursive() { loops() }";
        assert_eq!(["direct", "indirect", "local", "recursive"].map(|test| calls(rust, test)), [1, 2, 2, 1]);

        let go = "func (f *Fixture) check() {\n}\nfunc TestA(t *testing.T) {\n\
            t.Run(\"a b\", func(t *testing.T) {\nf.check()\n})\nf.check()\nf.check()\n}";
        assert_eq!(["a_b", "TestA"].map(|test| calls(go, test)), [1, 2]);
    }
}
