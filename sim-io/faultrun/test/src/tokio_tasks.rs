//! Says how far the order of tokio's tasks was varied. A pass would otherwise seem to cover all races between tasks.
//!
//! Only real files are read, so an executable that was built inside the simulation causes no warning.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};

use sim_binary::Elf;
use sim_cli::internal::out::escaped;
use sim_process::tokio_tasks::{has_tokio, is_tool};
use sim_runtime::marks::HELP;
use sim_runtime::words::counted;

/// What a run does with the order of tokio's tasks.
#[derive(Copy, Clone, PartialEq, Eq, Default)]
pub(super) enum TaskOrder {
    #[default]
    Kept,
    Varied,
}

/// What the runs of a search have done with tokio.
#[derive(Default)]
pub(super) struct TokioUse {
    pub(super) order: TaskOrder,
    /// By their real paths: the programs whose symbols show a known tokio, and whether their tasks have had the known layout.
    pub(super) programs: BTreeMap<PathBuf, bool>,
    /// Whether tokio has offered any task to be ordered.
    pub(super) has_tasks: bool,
    /// See `Report::left_out`.
    pub(super) left_out: BTreeSet<String>,
}

impl TokioUse {
    /// Names the first of `programs` that has a tokio runtime whose tasks should have been ordered, and were not.
    pub(super) fn warning(&self, programs: &BTreeSet<PathBuf>) -> Option<String> {
        // These paths mean another file outside the node. The list also has each program under its resolved path.
        let is_indirect = |program: &Path| program.is_relative() || program.starts_with("/proc");
        let known = self.programs.iter().filter(|(_, is_known)| **is_known);
        let known = BTreeSet::from_iter(known.filter_map(|(program, _)| program.canonicalize().ok()));
        let is_ordered =
            |program: &Path| program.canonicalize().is_ok_and(|program| known.contains(&program));

        let mut candidates = programs.iter().filter(|it| !is_tool(it) && !is_indirect(it) && !is_ordered(it));
        let program = candidates.find(|it| self.order == TaskOrder::Varied && has_tokio(it))?;

        let (reason, help) = if read_section(program, ".symtab").is_none() {
            ("contains tokio, and is stripped", "build the tests with `strip = \"none\"` in their profile")
        } else {
            (
                "contains a tokio whose layout faultrun does not know",
                "see \"The tasks of tokio\" in sim-io/docs/reference/test_commands.md for the known versions",
            )
        };
        let name = escaped(&program.file_name()?.to_string_lossy());
        Some(format!("warning: not covered: all orders of tokio's tasks: `{name}` {reason}{HELP}{help}"))
    }

    pub(super) fn warning_of_left_out(&self) -> Option<String> {
        const MOST_NAMES: usize = 3;
        if self.left_out.is_empty() {
            return None;
        }

        let mut names =
            Vec::from_iter(self.left_out.iter().take(MOST_NAMES).map(|name| format!("`{}`", escaped(name))));
        if self.left_out.len() > MOST_NAMES {
            names.push("..".to_owned());
        }
        Some(format!(
            "warning: not covered: {} ({}): a test that needs a simulation of its own cannot run within this one{HELP}run such \
             tests with plain `cargo test`, where they have their own seeds",
            counted(self.left_out.len() as u64, "test"),
            names.join(", "),
        ))
    }

    /// `has_changed_order` says whether a run that has ended has left tokio's usual order.
    pub(super) fn note(&self, has_changed_order: bool) -> Option<&'static str> {
        match self.order {
            _ if !self.programs.values().any(|is_known| *is_known) => None,
            TaskOrder::Varied if !self.has_tasks => {
                Some("no seed has run a task of tokio, so there was no order to vary")
            }
            TaskOrder::Varied if has_changed_order => Some(
                "tokio's tasks ran in other orders and with smaller budgets; only `#[sim_tokio::test]` also replaces wakers and \
                 cancels marked futures",
            ),
            _ => Some("tokio's tasks ran only in their usual order"),
        }
    }
}

/// Whether the executable has `text` among its constants, or cannot be read.
pub(super) fn has_constant(program: &Path, text: &str) -> bool {
    read_section(program, ".rodata").is_none_or(|bytes| String::from_utf8_lossy(&bytes).contains(text))
}

fn read_section(program: &Path, name: &str) -> Option<Vec<u8>> {
    // Outside the node, the path could be that of a pipe, whose opening would block.
    let file = program.is_file().then(|| File::open(program).ok())??;
    Elf::of(file)?.contents(name)
}
