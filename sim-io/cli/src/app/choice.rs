//! Finds the subject of a command line.
//!
//! Subjects have flags of the same name with other values, such as `--mutant`, so one definition cannot check them all. clap
//! therefore parses twice: here with the flags of all subjects and any values, then with the definition of the chosen subject.

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};

use clap::{Arg, ArgAction, ArgMatches, value_parser};

use super::subject::{Selector, Subject};
use crate::files::timeline::arguments_of;
use crate::seed_or_file::SeedOrFile;

/// The argument of a command that names a seed or a timeline file.
const RUN: &str = "run";

pub(super) struct Choice<'a> {
    pub(super) subject: &'a Subject,
    /// The flags in the timeline file that the command is to run, if there is one.
    pub(super) saved: Vec<String>,
}

/// The subject that `args` choose; else the one that their timeline file chooses; else the first one.
pub(super) fn choose<'a>(subjects: &'a [Subject], flag: Option<&Arg>, args: &[OsString]) -> Choice<'a> {
    let commands = lenient(subjects.iter().flat_map(|subject| subject.definitions(flag)));
    let parse = |args: &[OsString]| commands.clone().try_get_matches_from(args).ok()?.remove_subcommand();
    let Some((command, matches)) = parse(args) else {
        return Choice { subject: &subjects[0], saved: Vec::new() };
    };
    let saved = match value(&matches, RUN).and_then(|run| run.to_str()?.parse().ok()) {
        Some(SeedOrFile::File(file)) => arguments_of(&file),
        _ => Vec::new(),
    };
    let chosen = |matches: &ArgMatches| {
        subjects.iter().find(|subject| match &subject.selector {
            Selector::Default => false,
            Selector::Name(name) => flag
                .and_then(|flag| value(matches, flag.get_long()?))
                .is_some_and(|given| given == name.get_name()),
            Selector::Flag(long) => matches.try_contains_id(long).unwrap_or(false),
        })
    };
    let of_file = || {
        let line: Vec<_> = [String::new(), command].iter().chain(&saved).map(OsString::from).collect();
        chosen(&parse(&line)?.1)
    };
    Choice { subject: chosen(&matches).or_else(of_file).unwrap_or(&subjects[0]), saved }
}

fn value<'a>(matches: &'a ArgMatches, id: &str) -> Option<&'a OsStr> {
    matches.try_get_raw(id).ok()??.next()
}

/// One command for each name among `definitions`, with the arguments of all of that name. It checks nothing.
fn lenient(definitions: impl Iterator<Item = clap::Command>) -> clap::Command {
    let mut commands = BTreeMap::<String, BTreeMap<clap::Id, Arg>>::new();
    for definition in definitions {
        let arguments = definition.get_arguments().map(unchecked).map(|arg| (arg.get_id().clone(), arg));
        commands.entry(definition.get_name().to_owned()).or_default().extend(arguments);
    }
    let help = Arg::new("help").short('h').long("help").action(ArgAction::Count);
    let commands = commands
        .into_iter()
        .map(|(name, arguments)| clap::Command::new(name).args(arguments.into_values()).arg(&help));
    clap::Command::new("lenient")
        .ignore_errors(true)
        .disable_help_flag(true)
        .disable_help_subcommand(true)
        .subcommands(commands)
}

/// An argument that is spelt as `arg` is. Its id is its long name, or else its short one.
fn unchecked(arg: &Arg) -> Arg {
    let long = arg.get_long().map(str::to_owned);
    let Some(id) = long.clone().or(arg.get_short().map(String::from)) else {
        return Arg::new(RUN).value_parser(value_parser!(OsString));
    };
    let aliases = arg.get_all_aliases().into_iter().flatten().map(str::to_owned);
    let flag = long.into_iter().fold(Arg::new(id), Arg::long).short(arg.get_short()).aliases(aliases);
    if arg.get_action().takes_values() {
        flag.action(ArgAction::Append).num_args(0..=1).value_parser(value_parser!(OsString))
    } else {
        flag.action(ArgAction::Count)
    }
}
