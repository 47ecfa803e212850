//! Names the future of a task, from the debug information of its executable.
//!
//! ```text
//!   address ──► poll<Pin<Box<pool::refill::{async_fn_env#0}>>, S> ──► that type's variant `Unresumed` ──► src/pool.rs:40
//! ```
//!
//! The type is taken from the function's name rather than from its parameter, which limited debug information lacks.

use std::path::{Path, PathBuf};
use std::sync::{LazyLock, Mutex, PoisonError};

use sim_runtime::tokio_order::FutureName;

use crate::binary::elf::Elf;
use crate::binary::units::Units;
use crate::bytes::u64_at;
use crate::stack::text::shortened;

/// Names the future `T` of the instance of tokio's `raw::poll::<T, S>` at `address` in the executable of this process, or
/// in one whose tasks a `TokioWatch` has reported. For a `dyn Future`, `address` is that of the future's own `poll`.
///
/// | debug information | examples |
/// |---|---|
/// | full | "async block at tests/pool.rs:12", "`pool::refill` at src/pool.rs:40" |
/// | limited | "async block in `pool::start`", "`pool::refill`" |
///
/// A future that wraps no async code has the name of its type. `None` without debug information.
pub fn future_polled_by(address: u64) -> Option<FutureName> {
    static EXECUTABLE: LazyLock<Mutex<Option<Executable>>> = LazyLock::new(|| Mutex::new(Executable::own()));
    static WATCHED: Mutex<Option<(PathBuf, Executable)>> = Mutex::new(None);

    sim_guard::unwatched(|| {
        let Some((path, address)) = sim_process::tokio_tasks::executable_of(address) else {
            return EXECUTABLE.lock().unwrap_or_else(PoisonError::into_inner).as_mut()?.future(address);
        };

        let mut latest = WATCHED.lock().unwrap_or_else(PoisonError::into_inner);
        if latest.as_ref().is_none_or(|(known, _)| *known != path) {
            let executable =
                Executable { units: Units::new(Elf::open(&path)?)?, base: 0, futures: Vec::new() };
            *latest = Some((path, executable));
        }
        latest.as_mut()?.1.future(address)
    })
}

pub(crate) struct Executable {
    units: Units,
    /// The address at which it is loaded.
    base: u64,
    futures: Vec<(u64, Option<FutureName>)>,
}

impl Executable {
    #[expect(clippy::disallowed_methods, reason = "the process is real")]
    fn own() -> Option<Self> {
        Self::new(Path::new("/proc/self/exe"), &std::fs::read("/proc/self/auxv").ok()?)
    }

    pub(crate) fn new(path: &Path, auxiliary_vector: &[u8]) -> Option<Self> {
        const AT_ENTRY: u64 = 9;

        let elf = Elf::open(path)?;
        let entry = auxiliary_vector.chunks(16).find(|pair| u64_at(pair, 0) == Some(AT_ENTRY))?;
        let base = u64_at(entry, 8)?.checked_sub(elf.entry)?;
        Some(Self { units: Units::new(elf)?, base, futures: Vec::new() })
    }

    pub(crate) fn future(&mut self, address: u64) -> Option<FutureName> {
        if let Some((_, name)) = self.futures.iter().find(|(known, _)| *known == address) {
            return name.clone();
        }

        let name = self.describe(address.checked_sub(self.base)?);
        self.futures.push((address, name.clone()));
        name
    }

    fn describe(&mut self, address: u64) -> Option<FutureName> {
        let unit = self.units.at(address)?;
        let function = unit.function_name(address)?;
        let of_body = is_body(&function).then(|| unit.path_of_function(address)).flatten();
        // The type of `{async_fn#0}` is `{async_fn_env#0}`.
        let of_body =
            of_body.and_then(|path| path.rsplit_once('#').map(|(start, end)| format!("{start}_env#{end}")));
        let future = of_body.as_deref().or_else(|| first_argument(&function))?;

        let mut paths = future.split(['<', '>', '(', ')', '[', ']', ',', ';', '&', '=', ' ']);
        let Some(coroutine) = paths.find(|path| is_coroutine(path)) else { return type_name(future) };

        let path = readable(coroutine);
        let source = unit.source_of_first_variant(coroutine);
        let place = source.map(|(file, line)| format!("{}:{line}", shortened(&file)));
        Some(if coroutine.contains("{async_fn_env#") {
            FutureName::Item { path, place }
        } else {
            place.map_or(FutureName::BlockIn(path), FutureName::BlockAt)
        })
    }
}

/// The `T` of `name<T, S>`.
fn first_argument(name: &str) -> Option<&str> {
    let (_, arguments) = name.split_once('<')?;
    let mut depth = 0;
    for (at, letter) in arguments.char_indices() {
        match letter {
            '>' if arguments[..at].ends_with('-') => {}
            ',' | '>' if depth == 0 => return Some(&arguments[..at]),
            '<' | '(' => depth += 1,
            '>' | ')' => depth -= 1,
            _ => {}
        }
    }
    None
}

fn is_body(function: &str) -> bool {
    function.starts_with("{async_")
}

fn is_coroutine(path: &str) -> bool {
    path.rsplit_once(':').is_some_and(|(_, last)| last.starts_with("{async_"))
}

/// Of a future that is written by hand.
fn type_name(future: &str) -> Option<FutureName> {
    match future.split('<').next()? {
        "core::pin::Pin"
        | "alloc::boxed::Box"
        | "tracing::instrument::Instrumented"
        | "tokio::runtime::blocking::task::BlockingTask" => type_name(first_argument(future)?),
        path if path.contains("dyn ") => None,
        path => Some(FutureName::Item { path: readable(path), place: None }),
    }
}

/// Without the compiler's segments, such as `{impl#0}`.
fn readable(path: &str) -> String {
    path.split("::").filter(|segment| !segment.starts_with('{')).collect::<Vec<_>>().join("::")
}
