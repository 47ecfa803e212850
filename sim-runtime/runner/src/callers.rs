//! The functions of the program that have made a record.
//!
//! ```text
//!   the run again ──observer counts records──► a backtrace at each wanted one ──after the run──► functions and lines
//! ```
//!
//! A seed repeats, so only a run that is explained pays for this.
//!
//! Invariant: frames come only from a run with the digest of the explained one.

use std::backtrace::Backtrace;
use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::{env, fmt, fs};

use sim_ordered::OrderedMap;
use sim_runtime::NodeId;
use sim_runtime::frames::{Call, Frames, Owner};
use sim_runtime::observer::{RunContext, RunObserver};
use sim_runtime::trace::Record;
use sim_runtime::verdict::{Category, RunReport};

use crate::isolation::{as_repeat, isolated};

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
}

impl Caller {
    /// Whether both are of one function, at any lines.
    pub(crate) fn is_in_function_of(&self, other: &Self) -> bool {
        let file = |caller: &Self| caller.source.clone().map(|(file, _)| file);
        self.function == other.function && file(self) == file(other)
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

/// Repeats the run of `report` with `run`, and returns the program's frames at each of `records`, the innermost first.
///
/// A record has no entry if a timer or a device has made it, or if its node runs a process, whose stack is not ours.
pub fn callers_at(
    run: &(dyn Fn(&RunContext) -> RunReport + Sync),
    report: &RunReport,
    records: &[u64],
) -> OrderedMap<u64, Vec<Caller>> {
    let hosts = &report.findings.hosts;
    // A run of servers in other languages is long, and has only our own clients to show.
    let has_only_processes = hosts.runtimes.is_empty() && !hosts.programs.is_empty();
    let is_repeatable = !matches!(report.findings.category(), Category::Hung | Category::Nondeterministic);
    if records.is_empty() || has_only_processes || !is_repeatable {
        return OrderedMap::new();
    }

    let observed = |context: RunContext| {
        let observer = Rc::new(StackObserver { wanted: records.to_vec(), ..StackObserver::default() });
        let digest = run(&context.with_observer(observer.clone())).digest();
        (digest, observer.stacks.take())
    };
    let (digest, stacks) = as_repeat(|| isolated(observed));
    if digest != report.digest() {
        return OrderedMap::new();
    }

    let mut callers = OrderedMap::new();
    for (record, node, backtrace) in stacks {
        let of_program = of_program(&Frames::parse(&backtrace.to_string()));
        if !of_program.is_empty() && !hosts.programs.contains(&node) {
            callers.insert(record, of_program);
        }
    }
    callers
}

#[derive(Default)]
struct StackObserver {
    wanted: Vec<u64>,
    /// The ordinal of the next record.
    next: Cell<u64>,
    /// Their names are looked up after the run, since that reads files.
    stacks: RefCell<Vec<(u64, NodeId, Backtrace)>>,
}

impl RunObserver for StackObserver {
    fn on_record(&self, record: &Record) {
        let ordinal = self.next.replace(self.next.get() + 1);
        if self.wanted.contains(&ordinal) {
            self.stacks.borrow_mut().push((ordinal, record.node, Backtrace::force_capture()));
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
            let function = own_name.map(str::to_owned).or_else(|| function_at(&read_source(file)?, *line));
            Some(Caller { function, source: Some((file.clone(), *line)) })
        }
        Some(_) => None,
        None => {
            let has_crate = path.contains("::") && path.starts_with(char::is_lowercase);
            if !has_crate || NOT_OF_PROGRAM.iter().any(|name| path.starts_with(name)) {
                return None;
            }
            Some(Caller { function: Some(path), source: None })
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

/// `file` is absolute, or relative to the workspace.
fn read_source(file: &str) -> Option<String> {
    env::current_dir().ok()?.ancestors().find_map(|folder| fs::read_to_string(folder.join(file)).ok())
}

/// The name of the function around a line, by the indentation of the source.
fn function_at(source: &str, line: u32) -> Option<String> {
    let lines = Vec::from_iter(source.lines().take(line as usize));
    let mut least_indent = usize::MAX;
    for text in lines.into_iter().rev() {
        let code = text.trim_start();
        let indent = text.len() - code.len();
        // The end of a long signature is indented as its beginning is.
        let ends_signature = code.starts_with([')', '{']) || code.starts_with("where");
        if code.is_empty() || code.starts_with("//") || ends_signature || indent >= least_indent {
            continue;
        }
        // A guard is dropped at a closing brace, whose block begins at the same indentation.
        least_indent = if code.starts_with('}') && least_indent == usize::MAX { indent + 1 } else { indent };

        let mut words = code.split([' ', '(', '<']).skip_while(|word| *word != "fn");
        if let Some(name) = words.nth(1).filter(|name| !name.is_empty()) {
            return Some(name.to_owned());
        }
    }
    None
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

    #[test]
    fn the_source_names_the_function_around_a_line() {
        let source = "\
impl Cart {
    pub(crate) async fn add<T>(
        item: T,
    ) -> u8 {
        fn helper() {}
        if full {
            // A fn in a comment.
            report();
        }
    }
}
static LIMIT: u8 = 1;";
        assert_eq!(function_at(source, 8).as_deref(), Some("add"));
        assert_eq!(function_at(source, 10).as_deref(), Some("add"));
        assert_eq!(function_at(source, 5).as_deref(), Some("helper"));
        assert_eq!(function_at(source, 12), None);
    }
}
