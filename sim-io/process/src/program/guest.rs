//! A debugger's command on a node, in the surroundings of the node's own program, as with `docker exec`.
//!
//! Not here: the real machine's tools in an image (`vfs::tools`).

use std::cell::RefCell;
use std::ffi::OsString;
use std::process::Command;

use sim_ordered::OrderedMap;
use sim_runtime::{Handle, NodeId};

use super::user::UserSettings;
use super::{Process, Settings, exec};
use crate::effect::Effect;
use crate::inspect::with_debugger;
use crate::native::grants::Program;
use crate::vfs::{FileSettings, tools};

/// The settings of the first program of a node's latest boot.
struct Surroundings {
    incarnation: u32,
    files: FileSettings,
    user: UserSettings,
    environment: Vec<(OsString, OsString)>,
    host_name: Option<String>,
}

thread_local! {
    /// Only with a debugger. No two runs share a thread.
    static SURROUNDINGS: RefCell<OrderedMap<NodeId, Surroundings>> = RefCell::default();
}

/// The current node has started a program with these settings.
pub(super) fn note_start(
    files: FileSettings,
    user: UserSettings,
    environment: Vec<(OsString, OsString)>,
    host_name: Option<String>,
) {
    with_debugger(|_| {
        let sim_runtime::Owner { node, incarnation } = Handle::current().owner();
        SURROUNDINGS.with_borrow_mut(|all| {
            if all.get(&node).is_none_or(|known| known.incarnation != incarnation) {
                all.insert(node, Surroundings { incarnation, files, user, environment, host_name });
            }
        });
    });
}

/// Drops what the run on this thread has kept for commands, while its world exists.
pub fn forget_surroundings() {
    SURROUNDINGS.take();
}

/// The program `words` for `node`, with further `variables`. It calls `on_effect` when it does more than look. A node can have one.
///
/// `None` if the node has not started a program yet.
pub fn guest(
    node: NodeId,
    words: &[String],
    variables: &[(&str, &str)],
    on_effect: Box<dyn Fn(Effect)>,
) -> Option<Process> {
    let Surroundings { mut files, user, environment, host_name, .. } =
        SURROUNDINGS.with_borrow_mut(|all| all.remove(&node))?;
    let mut command = Command::new(words.first()?);
    command.args(&words[1..]).current_dir(Program::folder(files.program.as_ref()));
    for (name, mut value) in environment {
        if name == "PATH" && files.image.is_some() {
            value.push(tools::SEARCH_PATH);
        }
        command.env(name, value);
    }
    files.has_tools = files.image.is_some();
    let mut process = exec(command.envs(variables.iter().copied()));
    let settings = std::mem::take(&mut *process.settings);
    *process.settings = Settings { files, user, host_name, effect_listener: Some(on_effect), ..settings };
    Some(process)
}

#[doc(hidden)]
impl Process {
    /// Tells a debugger that the run fails if this program crashes, so that it need not run on to see that.
    #[must_use]
    pub fn crash_is_failure(mut self) -> Self {
        self.settings.crash_is_failure = true;
        self
    }
}
