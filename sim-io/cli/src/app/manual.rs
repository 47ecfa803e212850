//! Writes the reference of an executable's commands as Markdown, from their definitions.
//!
//! The flags of each subject stand once, at the end, and not in every command that has them. An option of several commands is
//! described at the first, and the others link to that.

use std::collections::BTreeMap;

use clap::builder::StyledStr;
use clap::{Arg, ArgAction};

use super::{App, Selector, Subject};

/// For each row of a table of options, a link to the section that has it.
#[derive(Default)]
pub(super) struct Described(BTreeMap<String, String>);

impl Described {
    /// The rows in `text`, the page of the executable `name`.
    pub(super) fn in_page(name: &str, text: &str) -> Self {
        let mut rows = BTreeMap::new();
        for (title, body) in text.split("\n## ").skip(1).filter_map(|section| section.split_once('\n')) {
            let link = format!("[{name}: {title}]({name}.md#{})", anchor(title));
            rows.extend(body.split_inclusive('\n').map(|row| (row.to_owned(), link.clone())));
        }
        Self(rows)
    }

    /// The tables of the section `title` with its new arguments, and links for the others.
    fn describe<'a>(&mut self, title: &str, arguments: impl Iterator<Item = &'a Arg>) -> Vec<String> {
        let (mut new, mut shared) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
        for arg in arguments.filter(|arg| is_listed(arg)) {
            match self.0.get(&row(arg)).zip(arg.get_long()) {
                Some((link, long)) => shared.entry(link.clone()).or_default().push(format!("`--{long}`")),
                None => new.push(arg),
            }
        }
        self.0.extend(new.iter().map(|arg| (row(arg), format!("[{title}](#{})", anchor(title)))));
        let links = shared.iter().map(|(link, names)| format!("As in {link}: {}.", names.join(", ")));
        tables(title, new).into_iter().chain(links).collect()
    }
}

fn anchor(title: &str) -> String {
    title.to_lowercase().replace(' ', "-")
}

pub(super) fn page(app: &App, mut described: Described) -> String {
    let mut root = app.definition().disable_help_subcommand(true);
    root.build();
    let name = root.get_name();
    let commands: Vec<_> = root.get_subcommands().filter(|command| !command.is_hide_set()).collect();
    let row = |command: &&clap::Command| {
        format!("| [`{0}`](#{0}) | {1} |\n", command.get_name(), cell(&text(command.get_about())))
    };
    let mut blocks = vec![
        format!("# Commands of {name}"),
        "<!-- Generated from the definitions of the commands. To update it, run the tests with UPDATE_MANUAL=1. -->".to_owned(),
        description(&root),
    ];
    blocks.extend(example(app, name));
    blocks.push(format!(
        "| command | what it does |\n|---|---|\n{}",
        commands.iter().map(row).collect::<String>()
    ));
    blocks.push(format!(
        "`{name} help COMMAND` prints the same in a terminal. [Verdicts and exit statuses](verdicts.md) explains how a command ends."
    ));
    for command in commands {
        blocks.extend(command_section(app, command, &mut described));
    }
    for (number, subject) in app.subjects.iter().enumerate() {
        blocks.extend(subject_section(app, subject, number == 0, &mut described));
    }
    blocks.iter().map(|block| block.trim_end()).collect::<Vec<_>>().join("\n\n") + "\n"
}

fn command_section(app: &App, command: &clap::Command, described: &mut Described) -> Vec<String> {
    let usage = command.clone().help_template("{usage}").render_help();
    let mut blocks = vec![
        format!("## {}", command.get_name()),
        description(command),
        format!("```text\n{}\n```", usage.to_string().trim()),
    ];
    blocks.extend(example(app, command.get_name()));
    let subject_of =
        |arg: &Arg| app.subjects.iter().find(|subject| arg.get_help_heading() == Some(subject.title));
    let own = command.get_arguments().filter(|arg| subject_of(arg).is_none());
    blocks.extend(described.describe(command.get_name(), own));
    if let Some(subject) = command.get_arguments().find_map(subject_of) {
        let is_quick =
            subject.quick_command.as_ref().is_some_and(|quick| quick.get_name() == command.get_name());
        let subjects = if is_quick { std::slice::from_ref(subject) } else { &app.subjects[..] };
        let link = |subject: &Subject| format!("[{}](#options-for-{})", subject.title, anchor(subject.title));
        let links: Vec<_> = subjects.iter().map(link).collect();
        blocks.push(format!("It also has the options for what it tests: {}.", links.join(", ")));
    }
    blocks
}

fn subject_section(app: &App, subject: &Subject, is_default: bool, described: &mut Described) -> Vec<String> {
    let choice = subject.choice_words(app.choice.as_ref()).join(" ");
    let chosen = match subject.selector {
        _ if is_default => "This is what the commands test by default.".to_owned(),
        Selector::Flag(flag) => {
            format!("The commands test this if they have `--{flag}`, or a timeline file with it.")
        }
        _ => format!("The commands test this if they have `{choice}`, or a timeline file with it."),
    };
    let mut flags = subject.flags(None);
    flags.build();
    let title = format!("Options for {}", subject.title);
    let mut blocks = vec![format!("## {title}"), chosen];
    blocks.extend(described.describe(&title, flags.get_arguments()));
    // The commands of the default subject have sections of their own.
    for own in subject.commands.iter().filter(|own| !is_default && !own.definition.is_hide_set()) {
        let mut command = own.definition.clone();
        command.build();
        blocks.push(format!("`{} {choice}` has these options:", command.get_name()));
        blocks.extend(described.describe(&title, command.get_arguments()));
    }
    blocks
}

fn description(command: &clap::Command) -> String {
    sentence(&escaped(&text(command.get_long_about().or(command.get_about()))))
}

fn example(app: &App, command: &str) -> Option<String> {
    app.example(command).map(|lines| format!("```sh\n{lines}\n```"))
}

fn is_listed(arg: &Arg) -> bool {
    !arg.is_hide_set() && !matches!(arg.get_action(), ArgAction::Help)
}

/// One table for each heading of the help. A heading does not repeat the `title` of its section.
fn tables(title: &str, arguments: Vec<&Arg>) -> Vec<String> {
    let mut groups = vec![(None, Vec::new())];
    for arg in arguments {
        match groups.iter_mut().find(|(heading, _)| *heading == arg.get_help_heading()) {
            Some((_, group)) => group.push(arg),
            None => groups.push((arg.get_help_heading(), vec![arg])),
        }
    }
    let titled = |(heading, group): (Option<&str>, Vec<&Arg>)| {
        let heading = heading.filter(|heading| !title.ends_with(heading));
        heading.map(|heading| format!("**{heading}**\n\n")).unwrap_or_default() + &table(&group)
    };
    groups.into_iter().filter(|(_, group)| !group.is_empty()).map(titled).collect()
}

fn table(arguments: &[&Arg]) -> String {
    format!("| argument | meaning |\n|---|---|\n{}", arguments.iter().copied().map(row).collect::<String>())
}

fn row(arg: &Arg) -> String {
    let short = arg.get_short().map(|short| format!("`-{short}`, ")).unwrap_or_default();
    format!("| {short}{} | {} |\n", cell(&format!("`{arg}`")), cell(&meaning(arg)))
}

fn meaning(arg: &Arg) -> String {
    let code = |words: Vec<String>| format!("`{}`", words.join("`, `"));
    let mut parts = vec![sentence(&text(arg.get_long_help().or(arg.get_help())))];
    if arg.get_action().takes_values() {
        let values = arg.get_possible_values().into_iter().filter(|value| !value.is_hide_set());
        let values: Vec<_> = values.map(|value| value.get_name().to_owned()).collect();
        if !values.is_empty() && !arg.is_hide_possible_values_set() {
            parts.push(format!("Values: {}.", code(values)));
        }
        let defaults: Vec<_> =
            arg.get_default_values().iter().map(|value| value.display().to_string()).collect();
        if !defaults.is_empty() && !arg.is_hide_default_value_set() {
            parts.push(format!("[default: {}]", code(defaults)));
        }
    }
    parts
        .extend(arg.get_visible_aliases().into_iter().flatten().map(|alias| format!("[alias: `--{alias}`]")));
    parts.join(" ")
}

fn text(help: Option<&StyledStr>) -> String {
    help.map(ToString::to_string).unwrap_or_default()
}

/// clap drops the last full stop of a short text.
fn sentence(text: &str) -> String {
    if text.ends_with(['.', ']']) { text.to_owned() } else { format!("{text}.") }
}

fn cell(text: &str) -> String {
    escaped(text).replace('|', "\\|").replace('\n', " ")
}

/// Outside code, escapes the characters of Markdown and sets options as code: mdBook would print `--` as a dash.
fn escaped(text: &str) -> String {
    let word = |word: &str| {
        let option = word.trim_end_matches(|c: char| !c.is_alphanumeric());
        match option.starts_with("--") {
            true => format!("`{option}`{}", &word[option.len()..]),
            false => word.replace('*', "\\*").replace('<', "\\<"),
        }
    };
    let part = |(number, part): (usize, &str)| match number % 2 {
        0 => part.split(' ').map(word).collect::<Vec<_>>().join(" "),
        _ => part.to_owned(),
    };
    text.split('`').enumerate().map(part).collect::<Vec<_>>().join("`")
}

#[cfg(test)]
mod tests {
    use super::cell;

    #[test]
    fn help_texts_are_shown_as_they_are_written() {
        assert_eq!(
            cell("*.json or `*.txt`, with --all; `<A|B>`"),
            r"\*.json or `*.txt`, with `--all`; `<A\|B>`"
        );
    }
}
