//! Lists the commands of the help in groups, which clap cannot do.

use clap::Command;

/// The commands of all executables, in the order in which users need them. Any other belongs to the last group.
const GROUPS: [(&str, &[&str]); 5] = [
    ("Commands", &["init", "pull", "campaign", "test"]),
    ("Commands for a failure", &["replay", "logs", "shrink", "debug"]),
    ("Commands for further searches", &["sweep", "explore", "merge", "engine"]),
    ("Commands for images", &["load", "images", "prune"]),
    ("Other commands", &["exec", "check-determinism", "check-history", "bench"]),
];

/// The group of `command`, and its place in that.
fn place(command: &Command) -> (usize, usize) {
    let within = |names: &[&str]| names.iter().position(|name| *name == command.get_name());
    let listed = GROUPS.iter().enumerate().find_map(|(group, (_, names))| Some((group, within(names)?)));
    listed.unwrap_or((GROUPS.len() - 1, usize::MAX))
}

/// Adds `commands` to `root`.
pub(super) fn add(root: Command, mut commands: Vec<Command>) -> Command {
    commands.sort_by_key(place);
    let visible: Vec<_> = commands.iter().filter(|command| !command.is_hide_set()).collect();
    let width = visible.iter().map(|command| command.get_name().len()).max().unwrap_or_default();
    let entry = |command: &&Command| {
        Command::new(format!("{:width$}", command.get_name()))
            .about(command.get_about().cloned().unwrap_or_default())
    };
    let mut template = "{about-with-newline}\n{usage-heading} {usage}\n\n".to_owned();
    for group in visible.chunk_by(|one, other| place(one).0 == place(other).0) {
        let list = Command::new("group").disable_help_subcommand(true).subcommands(group.iter().map(entry));
        let heading = GROUPS[place(group[0]).0].0;
        template +=
            &format!("{}\n", list.help_template(format!("{heading}:\n{{subcommands}}")).render_help());
    }
    root.help_template(template + "Options:\n{options}{after-help}").subcommands(commands)
}
