//! The words for several stacks that share a screen.
//!
//! Invariant: a stack loses only frames that an earlier one has, and those beyond [`MOST_CALLERS`].

use super::Caller;

/// The inner half of a stack often only sends or stores. So many frames fill four lines.
const MOST_CALLERS: usize = 9;

/// The frames that a reader has seen.
#[derive(Default, Debug)]
pub struct Shown(Vec<Caller>);

impl Shown {
    /// Whether a stack names another function, or shares no line with the stacks so far.
    pub fn is_news(&self, callers: &[Caller]) -> bool {
        let callers = &callers[..callers.len().min(MOST_CALLERS)];
        let is_named = |caller: &Caller| self.0.iter().any(|shown| shown.is_in_function_of(caller));
        let shares_line = callers.iter().any(|caller| self.0.contains(caller));
        !callers.is_empty() && (!shares_line || !callers.iter().all(is_named))
    }

    /// A stack without its inner frames that are known, unless all are.
    pub fn without_known<'a>(&self, callers: &'a [Caller]) -> &'a [Caller] {
        let callers = &callers[..callers.len().min(MOST_CALLERS)];
        &callers[callers.iter().position(|caller| !self.0.contains(caller)).unwrap_or(0)..]
    }

    /// The words for each frame, as in `` in `append` at src/log.rs:7 `` and `` from `answer` at follower.rs:9 ``.
    pub fn frames(&mut self, callers: &[Caller]) -> Vec<String> {
        let callers = &callers[..callers.len().min(MOST_CALLERS)];
        // One known frame stays, and shows where the stack joins an earlier one.
        let own = callers.iter().rposition(|caller| !self.0.contains(caller)).unwrap_or(0);
        let callers = &callers[..callers.len().min(own + 2)];
        self.0.extend_from_slice(callers);

        let mut words = Vec::new();
        let mut folder = String::new();
        for mut caller in callers.iter().cloned() {
            if let Some((file, _)) = &mut caller.source {
                // A file has its folder only where that changes.
                let name = file.rfind('/').map_or(0, |slash| slash + 1);
                if file[..name] == folder {
                    file.drain(..name);
                } else {
                    folder = file[..name].to_owned();
                }
            }
            words.push(format!("{} {caller}", if words.is_empty() { "in" } else { "from" }));
        }
        words
    }

    /// A warning for each file that was edited after the build.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for path in self.0.iter().filter_map(|caller| caller.changed_source.as_ref()) {
            let warning = format!("warning: the source has changed since the build: {}", path.display());
            if !warnings.contains(&warning) {
                warnings.push(warning);
            }
        }
        warnings
    }
}
