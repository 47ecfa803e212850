//! `--waive NAME`: turns off a rule, or accepts that a check is undecided.
//!
//! It counts as a flag of the program, so timeline files and the commands that reproduce a run have it. Unlike those flags it changes no
//! run, so it can be added to any timeline file.
//!
//! Not here: what becomes of the findings of such a rule (`Simulation::rule`), and of such a check (`conclusion` in crate `sim-runner`).

use std::collections::BTreeSet;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::error::ContextKind;
use clap::{Arg, ArgAction, ArgMatches};
use serde::{Deserialize, Serialize};
use sim_io::simulation::Core;
use sim_runtime::check::{acceptance, accepted_by};
use sim_runtime::shell;

use crate::out::{Out, escaped};
use crate::say;

const NAME: &str = "waive";
const FLAG: &str = "--waive";
/// Differs from the id of a program's own flag of that name.
const ID: &str = "sim:waive";

/// Some checks exist only in some seeds. So many worlds are built, and not run, to find them.
const WORLDS: u64 = 64;

/// Adds the option to the `flags` of a program, unless one of them has its name.
pub(crate) fn add_to(flags: clap::Command) -> clap::Command {
    if flags.get_arguments().any(|flag| flag.get_long() == Some(NAME)) {
        return flags;
    }
    let help = "Turn off the rule with this name, or accept that the check with this name is undecided; can be repeated";
    flags.arg(Arg::new(ID).long(NAME).value_name("NAME").action(ArgAction::Append).help(help))
}

pub(crate) fn is_among(flags: &clap::Command) -> bool {
    flags.get_arguments().any(|flag| flag.get_id() == ID)
}

/// The values of the option.
pub(crate) fn names(matches: &ArgMatches) -> Vec<String> {
    matches.try_get_many(ID).ok().flatten().into_iter().flatten().cloned().collect()
}

/// The words of a program's flags, followed by the option for each of the `names`.
pub(crate) fn with<'a>(words: &[String], names: impl Iterator<Item = &'a String>) -> Vec<String> {
    words.iter().cloned().chain(names.flat_map(|name| [FLAG.to_owned(), name.clone()])).collect()
}

/// The words of a program's flags before the option, which is the last.
pub(crate) fn without(words: &[String]) -> &[String] {
    &words[..words.iter().position(|word| word == FLAG).unwrap_or(words.len())]
}

/// Waives the rule or the check `name`. The error is a message with a line of help.
pub(crate) fn apply(simulation: Core, name: &str) -> Result<Core, String> {
    if simulation.declared_rules().contains_key(name) {
        return Ok(simulation.without_rule(name));
    }

    let mut known = BTreeSet::new();
    // No campaign gets to these seeds, so a program that counts the runs of a seed is not disturbed.
    for seed in (0..WORLDS).map(|world| u64::MAX - world) {
        known.extend(simulation.declared_checks(seed).into_iter().map(|check| check.name));
        if known.contains(name) {
            return Ok(simulation.with_known(&acceptance(name)));
        }
    }

    known.extend(simulation.declared_rules().keys().map(|rule| (*rule).to_owned()));
    let help = match most_similar(name, &known) {
        Some(similar) => format!("did you mean `{}`?", option(&similar)),
        None if simulation.declared_rules().is_empty() => format!(
            "the checks are: {}. To turn off a rule, first declare it with `Simulation::rule`",
            Vec::from_iter(known).join("; ")
        ),
        None => format!("the names are: {}", Vec::from_iter(known).join("; ")),
    };
    let option = escaped(&option(name));
    Err(format!("invalid `{option}`: expected a rule that can be turned off, or a check\nhelp: {help}"))
}

/// The suggestion that clap makes for a misspelt value.
fn most_similar(name: &str, known: &BTreeSet<String>) -> Option<String> {
    let parser = PossibleValuesParser::new(known.iter().cloned());
    let error = parser.parse_ref(&clap::Command::new(NAME), None, name.as_ref()).err()?;
    error.get(ContextKind::SuggestedValue).map(ToString::to_string)
}

fn option(name: &str) -> String {
    format!("{FLAG} {}", shell::word(name))
}

/// How the user accepts a check, from the pattern of known failures that would do so.
pub(crate) fn accepting(pattern: &str) -> String {
    option(accepted_by(pattern).expect("the pattern accepts a check"))
}

/// What a pass does not stand for.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Waived {
    rules: Vec<String>,
    checks: Vec<String>,
}

impl Waived {
    pub(crate) fn of(simulation: &Core) -> Self {
        let checks = simulation.known().patterns().iter().filter_map(|pattern| accepted_by(pattern));
        Self { rules: simulation.rules_off().to_vec(), checks: checks.map(str::to_owned).collect() }
    }

    /// The options that turn off the same rules.
    pub(crate) fn options_of_rules(&self) -> Vec<String> {
        with(&[], self.rules.iter())
    }

    /// A phrase for each rule and check.
    pub(crate) fn remarks(&self) -> Vec<String> {
        let rules = self.rules.iter().map(|rule| format!("the rule \"{rule}\" is turned off"));
        let checks = self.checks.iter().map(|check| format!("the check \"{check}\" may be undecided"));
        rules.chain(checks).map(|remark| escaped(&remark)).collect()
    }
}

/// How to turn off a broken rule.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Offer {
    assumes: String,
    option: String,
}

impl Offer {
    /// `None` if [`apply`] would not turn off the failures with this property.
    pub(crate) fn of(simulation: &Core, property: &str) -> Option<Self> {
        let assumes = simulation.declared_rules().get(property)?;
        Some(Self { assumes: (*assumes).to_owned(), option: option(property) })
    }

    /// Each line of a report, as a term and its text.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (&'static str, &str)> {
        [(ASSUMES, self.assumes.as_str()), (TURN_OFF, self.option.as_str())].into_iter()
    }

    pub(crate) fn print(&self, out: &mut Out) {
        say!(out, "  {ASSUMES}: {}", escaped(&self.assumes));
        out.command(format_args!("  {TURN_OFF}: {}", escaped(&self.option)));
    }
}

const ASSUMES: &str = "the rule assumes";
const TURN_OFF: &str = "if your design differs, turn it off";
