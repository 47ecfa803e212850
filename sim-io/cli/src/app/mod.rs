//! The command line of an executable. `faultrun` and `raft-sim` test several programs, and that of a user tests one.
//!
//! ```text
//!   arguments ──choice──► Subject ──its definition, clap──► a command for any program, or an OwnCommand
//! ```
//!
//! | module | contents |
//! |---|---|
//! | `usage` | help, version, and errors in the arguments |
//! | `execution` | parsing, and the end of a command |
//! | `own_command` | a command that only one executable has |
//! | `subject` | a program under test, as it is registered |
//! | `choice` | which subject a command line is about |
//! | `groups` | the order and the headings of the commands in the help |
//! | `manual` | the definitions as a page of the manual |

mod usage;
mod execution;
mod own_command;
mod subject;
mod choice;
mod groups;
mod manual;

use std::ffi::OsString;
use std::path::Path;
use std::process::ExitCode;

use clap::{Arg, ArgMatches};
use sim_io::simulation::Parameters;

pub use execution::finish;
pub use own_command::OwnCommand;
pub use subject::{Selector, Subject};

use crate::command::report_files;
use crate::conventions::Conventions;
use crate::program::{Program, ProgramFlags};
use crate::status::Diagnostic;
use choice::Choice;
use execution::EXIT_STATUS;

const MANUAL: &str = "The manual is in the folder sim-io/docs of the source code; begin with README.md.";

/// For each command, lines of a shell script that show its use. The name of the executable stands for the whole.
pub type Examples = &'static [(&'static str, &'static str)];

/// Runs the command line `args` of an executable that tests only `program`, and returns the exit status.
pub fn run_alone<F: ProgramFlags, P: Parameters>(program: &Program<F, P>, args: &[OsString]) -> ExitCode {
    let subject = Subject::new("Program", Selector::Default, Box::new(program.clone()));
    run_subject(subject.with_conventions(Conventions::RUST).with_waivers(), args)
}

/// It has no type parameters, so it is not compiled again for each program.
fn run_subject(subject: Subject, args: &[OsString]) -> ExitCode {
    const ABOUT: &str =
        "Tests a program in a simulated cluster: finds, replays, shrinks and explains its failures";

    if let Some(conflict) = args.get(1).and_then(|command| subject.conflict_in(command.to_str()?)) {
        return Diagnostic::new(conflict).report();
    }

    // The help names the program as it was started.
    let name = args.first().and_then(|path| Path::new(path).file_stem()).unwrap_or_default();
    let root = clap::Command::new(name.display().to_string()).version(env!("CARGO_PKG_VERSION")).about(ABOUT);
    App { names_manual: false, ..App::new(root, &[], vec![subject]) }.run(args)
}

/// An executable with its subjects and commands.
pub struct App {
    root: clap::Command,
    examples: Examples,
    /// The first is the default.
    subjects: Vec<Subject>,
    /// The flag that chooses a subject by name.
    choice: Option<Arg>,
    commands: Vec<OwnCommand>,
    /// Whether the help says where the manual is.
    names_manual: bool,
}

impl App {
    /// `root` has the name, the version and the description. The first of the `subjects` is the default.
    ///
    /// # Panics
    /// If there is no subject.
    pub fn new(root: clap::Command, examples: Examples, subjects: Vec<Subject>) -> Self {
        assert!(!subjects.is_empty(), "a command line needs a subject");
        Self {
            root,
            examples,
            subjects,
            choice: None,
            commands: vec![OwnCommand::merge()],
            names_manual: true,
        }
    }

    /// Adds the flag whose values are the names of the subjects.
    #[must_use]
    pub fn chosen_by(self, flag: Arg) -> Self {
        let names: Vec<_> = (self.subjects.iter())
            .filter_map(|subject| match &subject.selector {
                Selector::Name(name) => Some(name.clone()),
                Selector::Default | Selector::Flag(_) => None,
            })
            .collect();
        let usual = names.iter().take(1).map(|name| name.get_name().to_owned());
        Self { choice: Some(flag.default_values(usual).value_parser(names)), ..self }
    }

    /// Adds a command that needs no subject.
    #[must_use]
    pub fn command(mut self, command: OwnCommand) -> Self {
        self.commands.push(command);
        self
    }

    /// Runs the command line and returns the exit status.
    pub fn run(&self, args: &[OsString]) -> ExitCode {
        let ended = self.parse(args).and_then(|(subject, matches)| {
            report_files::expect(&self.definition_for(subject), args);
            self.dispatch(subject, &matches)
        });
        ended.unwrap_or_else(|error| usage::answer(&error, &self.definition(), args))
    }

    /// Parses a command line, and runs nothing.
    ///
    /// # Errors
    /// If it is invalid, or asks for the help.
    pub fn check(&self, args: &[OsString]) -> Result<(), clap::Error> {
        self.parse(args).map(drop)
    }

    /// All commands, with the flags of the default subject.
    pub fn definition(&self) -> clap::Command {
        self.definition_for(&self.subjects[0])
    }

    /// The examples in the help.
    pub fn examples(&self) -> Examples {
        self.examples
    }

    /// The reference of all commands, as Markdown.
    pub fn manual_page(&self) -> String {
        manual::page(self, manual::Described::default())
    }

    /// The same without the descriptions that `text` has, which is the reference of the executable `name` in the same folder.
    pub fn manual_page_beside(&self, name: &str, text: &str) -> String {
        manual::page(self, manual::Described::in_page(name, text))
    }

    fn parse(&self, args: &[OsString]) -> Result<(&Subject, ArgMatches), clap::Error> {
        let Choice { subject, saved } = choice::choose(&self.subjects, self.choice.as_ref(), args);
        let mut definition = self.definition_for(subject);
        if args.iter().find(|word| *word == "-h" || *word == "--help").is_some_and(|word| word == "-h") {
            definition = usage::without_long_lists(definition);
        }
        Ok((subject, execution::parse(definition, args, &|| saved.clone())?))
    }

    fn dispatch(&self, subject: &Subject, all: &ArgMatches) -> Result<ExitCode, clap::Error> {
        let (name, matches) = all.subcommand().expect("a command is required");
        let is_named = |command: &clap::Command| command.get_name() == name;
        if let Some(own) = subject.commands.iter().chain(&self.commands).find(|own| is_named(&own.definition))
        {
            return (own.run)(matches);
        }
        match self.subjects.iter().find(|subject| subject.quick_command.as_ref().is_some_and(is_named)) {
            Some(subject) => (subject.run_quick)(subject, matches),
            None => subject.run_usual(self.choice.as_ref(), all),
        }
    }

    fn definition_for(&self, subject: &Subject) -> clap::Command {
        let own = self.commands.iter().map(|own| own.definition.clone());
        let commands = subject.definitions(self.choice.as_ref()).into_iter().chain(own).map(subject.adjust);
        let commands =
            commands.chain(self.subjects.iter().filter_map(|subject| subject.quick_command.clone()));
        let commands = commands.map(|command| {
            let help = self.example_help(command.get_name()) + MANUAL;
            if self.names_manual { command.after_help(help) } else { command }
        });

        let manual = if self.names_manual { format!("\n\n{MANUAL}") } else { String::new() };
        let help = format!("{}{EXIT_STATUS}{manual}", self.example_help(self.root.get_name()));
        groups::add(self.root.clone(), commands.collect()).subcommand_required(true).after_help(help)
    }

    fn example(&self, command: &str) -> Option<&'static str> {
        self.examples.iter().find(|(name, _)| *name == command).map(|(_, lines)| *lines)
    }

    fn example_help(&self, command: &str) -> String {
        let indented = |lines: &str| format!("Examples:\n  {}\n\n", lines.replace('\n', "\n  "));
        self.example(command).map(indented).unwrap_or_default()
    }
}
