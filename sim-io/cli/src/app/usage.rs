//! Answers a command line that runs no command: with the help, the version, or an error in one line.

use std::error::Error as _;
use std::ffi::OsString;
use std::io::{self, Write};
use std::process::ExitCode;

use clap::error::{ContextKind, ContextValue, ErrorKind};

use super::execution::fail;
use crate::command::report_files;
use crate::status::{Diagnostic, Error, Status};

/// Prints what clap has found in `args`, and returns the exit status.
pub(crate) fn answer(error: &clap::Error, commands: &clap::Command, args: &[OsString]) -> ExitCode {
    if !matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayVersion) {
        report_files::expect(commands, args);
        let mut diagnostic = diagnose(error, commands);
        diagnostic.help.extend(seed_as_option(error, commands, args));
        diagnostic.help.extend(missing_equals(error, commands, args));
        return fail(&diagnostic);
    }
    let mut stdout = io::stdout();
    match write!(stdout, "{error}").and_then(|()| stdout.flush()) {
        Err(error) if error.kind() != io::ErrorKind::BrokenPipe => {
            Diagnostic::from(Error::Output(error)).report()
        }
        _ => Status::Clean.into(),
    }
}

/// For `-h`, which is a summary: an option with many values gives their number. clap can only hide them from both helps.
pub(super) fn without_long_lists(command: clap::Command) -> clap::Command {
    /// So many fit two lines.
    const MOST_VALUES: usize = 10;

    let shortened = |arg: clap::Arg| {
        let count = arg.get_possible_values().iter().filter(|value| !value.is_hide_set()).count();
        if count <= MOST_VALUES || arg.is_hide_possible_values_set() {
            return arg;
        }
        let help = arg.get_help().map(ToString::to_string).unwrap_or_default();
        arg.hide_possible_values(true).help(format!("{help} [`--help` lists {count} possible values]"))
    };
    command.mut_args(shortened).mut_subcommands(without_long_lists)
}

fn diagnose(error: &clap::Error, commands: &clap::Command) -> Diagnostic {
    if matches!(
        error.kind(),
        ErrorKind::MissingSubcommand | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand
    ) {
        let visible = commands.get_subcommands().filter(|command| !command.is_hide_set());
        let names: Vec<_> = visible.map(clap::Command::get_name).collect();
        let cause = format!("missing command: expected one of {}", names.join(", "));
        return Diagnostic::new(cause);
    }
    // The cause can quote the error of a program's own parser.
    Diagnostic { help: advice(error), ..Diagnostic::with_details(&cause(error)) }
}

/// Advice for an option whose optional value stands apart, and so is taken for another argument.
fn missing_equals(error: &clap::Error, commands: &clap::Command, args: &[OsString]) -> Option<String> {
    if error.kind() != ErrorKind::UnknownArgument || text(error, ContextKind::InvalidArg).starts_with('-') {
        return None;
    }
    let command = commands.find_subcommand(args.get(1)?)?;
    args.windows(2).find_map(|pair| {
        let (long, value) = (pair[0].to_str()?.strip_prefix("--")?, pair[1].to_str()?);
        let option = command.get_arguments().find(|option| option.get_long() == Some(long))?;
        (option.is_require_equals_set() && !value.starts_with('-'))
            .then(|| format!("the value of `--{long}` needs `=`, as in `--{long}={value}`"))
    })
}

/// Advice for `replay --seed 3`, where the seed is an argument of its own.
fn seed_as_option(error: &clap::Error, commands: &clap::Command, args: &[OsString]) -> Option<String> {
    if error.kind() != ErrorKind::UnknownArgument || text(error, ContextKind::InvalidArg) != "--seed" {
        return None;
    }
    let command = commands.find_subcommand(args.get(1)?)?;
    let mut names = command.get_positionals().filter_map(clap::Arg::get_value_names).flatten();

    let takes_seed = names.any(|name| name.contains("SEED"));
    takes_seed.then(|| format!("give the seed without an option, as in `{} 3`", command.get_name()))
}

fn cause(error: &clap::Error) -> String {
    let (argument, value) = (text(error, ContextKind::InvalidArg), text(error, ContextKind::InvalidValue));
    let (command, other) = (text(error, ContextKind::InvalidSubcommand), text(error, ContextKind::PriorArg));
    match (error.kind(), error.source()) {
        (ErrorKind::InvalidSubcommand, _) if !command.is_empty() => {
            format!("unrecognized subcommand '{command}'")
        }
        // An error of a program's own parser has a text, and no context.
        _ if argument.is_empty() => {
            let rendered = error.to_string();
            rendered.lines().next().unwrap_or_default().trim_start_matches("error: ").to_owned()
        }
        (ErrorKind::UnknownArgument, _) => format!("unexpected argument '{argument}' found"),
        (ErrorKind::MissingRequiredArgument, _) => {
            format!("the following required arguments were not provided: {argument}")
        }
        (ErrorKind::ArgumentConflict, _) if other == argument => {
            format!("the argument '{argument}' cannot be used multiple times")
        }
        (ErrorKind::ArgumentConflict, _) if !other.is_empty() => {
            format!("the argument '{argument}' cannot be used with '{other}'")
        }
        (ErrorKind::InvalidValue, _) if value.is_empty() => {
            format!("a value is required for '{argument}' but none was supplied")
        }
        (ErrorKind::InvalidValue, _) => format!("invalid value '{value}' for '{argument}'"),
        (ErrorKind::TooManyValues, _) => format!("unexpected value '{value}' for '{argument}'"),
        (_, Some(why)) => {
            format!("invalid value '{value}' for '{argument}': {}", range_in_words(why.to_string()))
        }
        (kind, None) => format!("invalid use of '{argument}': {kind}"),
    }
}

/// Similar words, or else the values that there are.
fn advice(error: &clap::Error) -> Vec<String> {
    let mut advice = Vec::new();
    for (kind, noun) in [
        (ContextKind::SuggestedSubcommand, "subcommand"),
        (ContextKind::SuggestedArg, "argument"),
        (ContextKind::SuggestedValue, "value"),
    ] {
        match &items(error, kind)[..] {
            [] => {}
            [one] => advice.push(format!("a similar {noun} exists: '{one}'")),
            several => advice.push(format!("some similar {noun}s exist: '{}'", several.join("', '"))),
        }
    }
    // No value of a command begins with two hyphens, so clap's advice to put `--` before one is wrong.
    let is_option = text(error, ContextKind::InvalidArg).starts_with("--");
    let suggested = items(error, ContextKind::Suggested).into_iter();
    advice.extend(suggested.filter(|line| !(is_option && line.starts_with("to pass "))));
    let values = text(error, ContextKind::ValidValue);
    if advice.is_empty() && !values.is_empty() {
        advice.push(format!("possible values: {values}"));
    }
    advice
}

fn items(error: &clap::Error, kind: ContextKind) -> Vec<String> {
    match error.get(kind) {
        None | Some(ContextValue::None) => Vec::new(),
        Some(ContextValue::Strings(items)) => items.clone(),
        Some(ContextValue::StyledStrs(items)) => items.iter().map(ToString::to_string).collect(),
        Some(one) => vec![one.to_string()],
    }
}

fn text(error: &clap::Error, kind: ContextKind) -> String {
    items(error, kind).join(", ")
}

/// clap has the bounds of a number only in its text, written as in Rust: `0 is not in 1..=256`.
fn range_in_words(why: String) -> String {
    let range = why.split_once(" is not in ").map_or("", |(_, range)| range);
    match (range.split_once("..="), range.split_once("..")) {
        (Some((least, most)), _) => format!("expected a number from {least} to {most}"),
        (None, Some((least, _))) => format!("expected {least} or more"),
        (None, None) => why,
    }
}

#[cfg(test)]
mod tests {
    use clap::Subcommand;

    use super::*;
    use crate::command::Command;

    fn refusal(line: &str) -> Diagnostic {
        let commands = Command::augment_subcommands(clap::Command::new("service").subcommand_required(true));
        let words = ["service"].into_iter().chain(line.split_whitespace());
        diagnose(&commands.clone().try_get_matches_from(words).expect_err(line), &commands)
    }

    #[test]
    fn each_mistake_is_named_in_one_line() {
        for (line, cause) in [
            ("", "missing command: expected one of campaign, replay, "),
            ("nothing", "unrecognized subcommand 'nothing'"),
            ("campaign --unknown", "unexpected argument '--unknown' found"),
            ("campaign --seeds", "a value is required for '--seeds <SEEDS>'"),
            ("campaign --seeds 0", "invalid value '0' for '--seeds <SEEDS>': must be greater than zero"),
            ("campaign --seeds 5..3", "invalid value '5..3' for '--seeds <SEEDS>': the end must be greater"),
            ("campaign --seeds many", "invalid value 'many' for '--seeds <SEEDS>': expected a whole number"),
            ("campaign --seeds 99999999999999999999", "invalid value '99999999999999999999' for '--seeds"),
            ("campaign --shard 0/3", "invalid value '0/3' for '--shard <I/N>': expected I/N"),
            ("campaign --shard 4/3", "invalid value '4/3' for '--shard <I/N>': expected I/N"),
            (
                "campaign --time 10",
                "invalid value '10' for '--time <DURATION>': expected a number and a unit",
            ),
            ("campaign --time 0s", "invalid value '0s' for '--time <DURATION>': must be greater than zero"),
            ("campaign --jobs 0", "invalid value '0' for '--jobs <JOBS>': expected a number from 1 to 256"),
            ("explore --runs 0", "invalid value '0' for '--runs <RUNS>': expected 1 or more"),
            ("campaign --quiet=no", "unexpected value 'no' for '--quiet'"),
            ("campaign --quiet --quiet", "the argument '--quiet' cannot be used multiple times"),
            ("replay 1 --plan --trace", "the argument '--plan' cannot be used with '--trace'"),
            ("replay", "the following required arguments were not provided: <SEED|FILE.json>"),
            ("replay x", "invalid value 'x' for '<SEED|FILE.json>': expected a whole number"),
            ("replay 18446744073709551615", "invalid value '18446744073709551615' for '<SEED|FILE.json>'"),
        ] {
            let Diagnostic { cause: found, help, .. } = refusal(line);
            assert!(found.starts_with(cause) && !found.contains('\n'), "{line}: {found}");
            assert_eq!(help, [""; 0], "{line}");
        }
    }

    #[test]
    fn a_mistyped_word_is_answered_with_a_similar_one() {
        for (line, similar) in [
            ("campain", "a similar subcommand exists: 'campaign'"),
            ("campaign --sedes 3", "a similar argument exists: '--seeds'"),
            ("replay 1 --trace --format jsn", "a similar value exists: 'json'"),
            ("replay 1 --trace --format yaml", "possible values: text, json"),
        ] {
            assert_eq!(refusal(line).help, [similar], "{line}");
        }
    }

    #[test]
    fn a_seed_that_is_given_as_an_option_is_answered_with_the_right_form() {
        let commands = Command::augment_subcommands(clap::Command::new("service"));
        let args = ["service", "replay", "--seed", "3"].map(OsString::from);
        let error = commands.clone().try_get_matches_from(&args).expect_err("it has no such option");

        assert_eq!(diagnose(&error, &commands).help, [""; 0]);
        let advice = seed_as_option(&error, &commands, &args);
        assert_eq!(advice.as_deref(), Some("give the seed without an option, as in `replay 3`"));
    }

    #[test]
    fn the_error_of_a_parser_of_the_program_keeps_its_text() {
        let error = clap::Error::raw(ErrorKind::ValueValidation, "too many servers");
        assert_eq!(cause(&error.format(&mut clap::Command::new("service"))), "too many servers");
    }
}
