//! The functions of the program that have made a record.
//!
//! | module | contents |
//! |---|---|
//! | `stacks` | repeats a run, and takes the stacks at its records |
//! | `sources` | the source files: short paths, and the names that an executable lacks |
//! | `shown` | the words for several stacks that share a screen |
//! | `panics` | the caller of a library that has panicked |

mod stacks;
mod sources;
mod shown;
mod panics;

use std::fmt;
use std::path::PathBuf;

use sim_runtime::frames::{Call, Frames, Owner};

pub use self::panics::{of_panics, panics_in_libraries};
pub use self::shown::Shown;
use self::sources::Name;
pub(crate) use self::sources::relative;
pub(crate) use self::stacks::recent_and_rare_first;
pub use self::stacks::{RecordCallers, callers_at};

/// Without debug information, only its crate tells whose a function is. These are the beginnings of the names of other crates.
const NOT_OF_PROGRAM: [&str; 11] = [
    "core::",
    "std::",
    "alloc::",
    "sim_",
    "faultrun",
    "oracles::",
    "tracing",
    "tokio",
    "futures",
    "async_task::",
    "__rust",
];

/// The frames below this file have polled a task of tokio, and are not its callers.
const TOKIO_POLLS: &str = "runtime/task/core.rs";

/// A frame of the program. It is displayed as `` `append` at src/log.rs:7 ``.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Caller {
    /// Beside a line, only the last part of its path. `None` if neither the executable nor the source has it.
    pub function: Option<String>,
    /// The file and the line, if the executable has debug information.
    pub source: Option<(String, u32)>,
    /// The whole path of the file, if only that could name the function, and it is newer than the executable.
    pub changed_source: Option<PathBuf>,
}

impl Caller {
    /// Whether both are of one function, at any lines.
    pub(crate) fn is_in_function_of(&self, other: &Self) -> bool {
        let file = |caller: &Self| caller.source.clone().map(|(file, _)| file);
        // Two functions of one file may both lack a name.
        let has_same_name = self.function == other.function && self.changed_source.is_none();
        self == other || has_same_name && file(self) == file(other)
    }
}

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.function {
            Some(function) => write!(f, "`{function}`")?,
            None => f.write_str("a function")?,
        }
        match &self.source {
            Some((file, line)) => write!(f, " at {file}:{line}"),
            None => Ok(()),
        }
    }
}

/// The program's frames in the text of a backtrace that passes through libc, the innermost first.
pub fn in_backtrace(text: &str) -> Vec<Caller> {
    of_program(&Frames::parse_without_libc(text))
}

pub(crate) fn of_program(frames: &Frames) -> Vec<Caller> {
    let calls = frames.calls_above(sim_runtime::waits::POLL_FRAME);
    let polls_task =
        |call: &Call| call.source.as_ref().is_some_and(|(_, file, _)| file.ends_with(TOKIO_POLLS));
    let mut callers = Vec::from_iter(calls.iter().take_while(|call| !polls_task(call)).filter_map(caller_of));

    // A function without a line, among others that have one, is of a crate that the user has not asked to see.
    if callers.iter().any(|caller| caller.source.is_some()) {
        callers.retain(|caller| caller.source.is_some());
    }

    // A closure has the name of its function, and the more exact line.
    callers.dedup_by(|outer, inner| outer.is_in_function_of(inner));
    callers
}

fn caller_of(call: &Call) -> Option<Caller> {
    let path = path_of(&call.function);
    match &call.source {
        Some((Owner::Program, file, line)) => {
            // With line tables alone, an inlined async function or closure is only called `{async_fn#0}`.
            let own_name = path.rsplit("::").next().filter(|name| !name.is_empty());
            let name =
                own_name.map_or_else(|| sources::name_at(file, *line), |it| Name::Known(it.to_owned()));
            let (function, changed_source) = match name {
                Name::Known(function) => (Some(function), None),
                Name::Changed(path) => (None, Some(path)),
                Name::Unknown => (None, None),
            };
            Some(Caller { function, source: Some((relative(file), *line)), changed_source })
        }
        Some(_) => None,
        None => {
            let has_crate = path.contains("::") && path.starts_with(char::is_lowercase);
            if !has_crate || NOT_OF_PROGRAM.iter().any(|name| path.starts_with(name)) {
                return None;
            }
            Some(Caller { function: Some(path), source: None, changed_source: None })
        }
    }
}

/// The path of a function, without type arguments, traits and closures.
fn path_of(symbol: &str) -> String {
    // A method is named `<Type>::method` or `<Type as Trait>::method`.
    let is_qualified = symbol.starts_with('<');
    let mut path = String::new();
    let mut depth = 0_u32;
    let mut is_in_type = is_qualified;
    for letter in symbol.replace("->", "").chars() {
        match letter {
            '<' => depth += 1,
            '>' => depth = depth.saturating_sub(1),
            ' ' if depth == 1 => is_in_type = false,
            _ if depth == 0 || depth == 1 && is_in_type => path.push(letter),
            _ => {}
        }
        is_in_type &= depth > 0;
    }

    let parts = path.split("::").filter(|part| !part.is_empty() && !part.starts_with('{'));
    Vec::from_iter(parts).join("::")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_path_has_no_types_and_no_closures() {
        for (symbol, path) in [
            ("shop::cart::add::{{closure}}::{{closure}}", "shop::cart::add"),
            ("shop::Cart<T>::add", "shop::Cart::add"),
            ("<shop::Cart<u8> as shop::Store>::save::{closure#0}", "shop::Cart::save"),
            ("<shop::Cart>::each::<fn(u8) -> u8>", "shop::Cart::each"),
            ("add<shop::Item>", "add"),
            ("{async_fn#0}<shop::Item>", ""),
        ] {
            assert_eq!(path_of(symbol), path);
        }
    }
}
