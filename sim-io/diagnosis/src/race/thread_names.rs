//! Names the threads in the explanation of a race. Where several processes take part, each has its command.

use sim_world::thread_log::Step;

/// A longer command is cut, since each step repeats it.
const MOST_CHARS: usize = 48;

/// The names for the steps that are shown.
pub(super) struct ThreadNames<'a>(Vec<&'a Step>);

impl<'a> ThreadNames<'a> {
    pub(super) fn of(steps: impl Iterator<Item = &'a Step>) -> Self {
        Self(steps.collect())
    }

    pub(super) fn name(&self, step: &Step) -> String {
        let Step { thread, process, .. } = step;
        let is_of_process = |other: &&Step| (other.node, other.process) == (step.node, *process);
        if step.command.is_empty() || self.0.iter().all(is_of_process) {
            return format!("thread {thread}");
        }

        let command = shortened(&step.command);
        if self.0.iter().any(|other| is_of_process(other) && other.thread != *process) {
            format!("thread {thread} of `{command}`")
        } else {
            // Two processes often have the same command.
            format!("`{command}` ({process})")
        }
    }
}

fn shortened(command: &str) -> String {
    match command.char_indices().nth(MOST_CHARS) {
        Some((end, _)) => format!("{}..", &command[..end]),
        None => command.to_owned(),
    }
}
