//! The commands in the text of a shell script.
//!
//! This is no parser of the shell's grammar. It splits a text at its operators, and counts commands only if the text is a plain list.
//!
//! Invariant: a count is never lower than the number of programs that the script can start.

use std::mem;

/// These start no program, and their status is no result of a test.
const BUILT_IN: &str =
    ": true false exit cd pushd popd set shopt export unset echo printf umask ulimit shift kill wait";
/// With these, a command can run several times, or come from another text.
const COMPOUND: &str = "if for while until select case function { . source eval trap alias coproc";
/// A command after one of these may fail.
const CONDITIONS: [&str; 5] = ["if", "elif", "while", "until", "!"];

pub(super) struct ShellCode {
    commands: Vec<Command>,
    /// Whether it has no substitution of a command, subshell, function or here-document.
    is_flat: bool,
}

struct Command {
    /// Without the assignments before them. Empty if it only assigns.
    words: Vec<String>,
    runs: Runs,
}

/// When a command runs, by the operator before it.
#[derive(Copy, Clone, PartialEq, Default)]
enum Runs {
    #[default]
    Always,
    AfterSuccess,
    AfterFailure,
}

impl Command {
    fn name(&self) -> &str {
        self.words.first().map_or(":", String::as_str)
    }

    fn is_among(&self, names: &str) -> bool {
        names.split(' ').any(|name| name == self.name())
    }

    fn always_fails(&self) -> bool {
        match &self.words[..] {
            [name] => name == "false",
            [name, status] => name == "exit" && status.parse::<u8>().is_ok_and(|status| status != 0),
            _ => false,
        }
    }

    /// Whether a failure can stay unseen if it is left out.
    fn is_check(&self) -> bool {
        !self.is_among(BUILT_IN) || self.runs == Runs::AfterSuccess && self.always_fails()
    }
}

impl ShellCode {
    pub(super) fn read(text: &str) -> Self {
        let mut code = Self { commands: Vec::new(), is_flat: true };
        let mut command = String::new();
        let mut quote = None;
        let mut runs = Runs::Always;

        let mut letters = text.chars().peekable();
        while let Some(letter) = letters.next() {
            match (quote, letter) {
                (Some(open), _) if letter == open => quote = None,
                (Some('\''), _) => {}
                (_, '\\') => {
                    command.extend(
                        letters.next().filter(|it| *it != '\n').into_iter().flat_map(|it| ['\\', it]),
                    );
                    continue;
                }
                (_, '`') | (None, '(') => code.is_flat = false,
                (Some(_), '(') if command.ends_with('$') => code.is_flat = false,
                (None, '<') if command.ends_with('<') => code.is_flat = false,
                (None, '\'' | '"') => quote = Some(letter),
                (None, '#') if command.chars().next_back().is_none_or(char::is_whitespace) => {
                    while letters.next_if(|it| *it != '\n').is_some() {}
                    continue;
                }
                // As in `2>&1`.
                (None, '&') if command.ends_with(['>', '<']) => {}
                (None, ';' | '\n' | '&' | '|') => {
                    if !command.trim().is_empty() {
                        code.add(&command, mem::take(&mut runs));
                    }
                    command.clear();
                    match letter {
                        '&' if letters.next_if_eq(&'&').is_some() => runs = Runs::AfterSuccess,
                        '|' if letters.next_if_eq(&'|').is_some() => runs = Runs::AfterFailure,
                        _ => {}
                    }
                    continue;
                }
                _ => {}
            }
            command.push(letter);
        }
        code.add(&command, runs);
        code
    }

    fn add(&mut self, command: &str, runs: Runs) {
        let is_assignment = |word: &String| {
            word.split_once('=')
                .is_some_and(|(name, _)| name.chars().all(|it| it.is_alphanumeric() || it == '_'))
        };
        let words = shlex::split(command);
        self.is_flat &= words.is_some();

        let words = words.into_iter().flatten().skip_while(is_assignment).collect();
        self.commands.push(Command { words, runs });
    }

    /// The number of programs that it starts if it leaves out none. `None` unless it is a plain list of commands.
    ///
    /// A built-in command that checks something, such as `test`, counts too. It starts no program, so the number is then never reached.
    pub(super) fn program_count(&self) -> Option<usize> {
        let is_plain = self.is_flat && !self.commands.iter().any(|command| command.is_among(COMPOUND));
        is_plain.then(|| self.commands.iter().filter(|command| command.is_check()).count())
    }

    /// Whether it is a plain list that fails whatever its programs do.
    pub(super) fn always_fails(&self) -> bool {
        let last = self.commands.iter().rfind(|command| !command.words.is_empty());
        self.program_count().is_some()
            && last.is_some_and(|last| last.runs == Runs::Always && last.always_fails())
    }

    /// Whether each command that names `program` is a condition, or is followed by `|| true`.
    pub(super) fn expects_failure_of(&self, program: &str) -> bool {
        let names_it = |command: &Command| {
            let name = command.words.iter().find(|word| !CONDITIONS.contains(&word.as_str()));
            name.is_some_and(|name| name.rsplit('/').next() == Some(program))
        };
        let is_ignored = |index: usize| {
            let next = self.commands.get(index + 1);
            next.is_some_and(|next| {
                next.runs == Runs::AfterFailure && !next.words.is_empty() && next.is_among(": true echo")
            })
        };
        let may_fail = |index: usize| is_ignored(index) || CONDITIONS.contains(&self.commands[index].name());

        let uses = Vec::from_iter((0..self.commands.len()).filter(|index| names_it(&self.commands[*index])));
        !uses.is_empty() && uses.into_iter().all(may_fail)
    }
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::mix;

    use super::*;

    #[test]
    fn only_the_programs_of_a_plain_list_are_counted() {
        for (text, count) in [
            ("pytest -k 'a; (b)' 2>&1", Some(1)),
            ("#!/bin/sh\nset -e # (it's strict)\ncd \"$HOME\" &&\n A=1 pytest \\\n a\n", Some(1)),
            ("a || rc=1; b | c & exit $rc", Some(3)),
            ("a && test -f b", Some(2)),
            ("a && false", Some(2)),
            ("for it in a b; do $it; done", None),
            ("a \"$(b)\"", None),
            ("a `b`", None),
            ("f() { a; }; f", None),
            ("trap b EXIT; a", None),
            ("a 'b", None),
        ] {
            assert_eq!(ShellCode::read(text).program_count(), count, "{text}");
        }
    }

    #[test]
    fn any_text_has_at_most_one_program_for_each_operator_and_one_more() {
        const PARTS: [&str; 16] =
            ["a", "é", " ", "\n", ";", "&", "|", "'", "\"", "\\", "#", "=", "<", "$(", "exit 1", "true"];
        for seed in 0..5_000 {
            let text = String::from_iter((0..12).map(|place| PARTS[mix(seed, place) as usize % PARTS.len()]));
            let code = ShellCode::read(&text);
            assert!(code.program_count() <= Some(text.matches([';', '\n', '&', '|']).count() + 1), "{text}");
            assert!(!code.expects_failure_of("a") || text.contains("||"), "{text}");
            assert!(!code.always_fails() || text.contains("exit"), "{text}");
        }
    }
}
