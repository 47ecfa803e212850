//! Holds by the names of functions, which another build of the program still has.
//!
//! A run with a focus has breakpoints only near its sites, and in the functions that those call. In an interpreter, where a breakpoint
//! stands for many lines, it holds a thread only while that runs a function or a file of the focus.

use std::fs::File;

use sim_runtime::Handle;
use sim_world::circumstances::Current;
use sim_world::holds::{FunctionSite, HeldLine, Holds, file_name};

use super::pattern::{Pattern, pick};
use crate::inspect::{Caller, Location, Mapping, ProcessView};
use crate::machine::Thread;
use crate::native::code::{Code, Function, Package, Site, SiteKind, code_of};

/// A fix may have moved the race into a new function.
const MOST_CALLED: usize = 8;
/// A run holds threads at so many sites on each side of a recorded one. All sites of a long function would use up the time for holds.
const DISTANCES: [u64; 4] = [3, 8, 24, 200];

/// The sites of the present run. Without any, it has no focus.
pub(super) fn sites() -> Vec<FunctionSite> {
    Holds::of(&Handle::current()).focus.borrow().clone()
}

pub(super) fn is_set() -> bool {
    !Holds::of(&Handle::current()).focus.borrow().is_empty()
}

/// The sites of `function`, each with its name if the function has one.
pub(super) fn named_sites<'a>(
    function: &'a Function,
    file: &File,
) -> impl Iterator<Item = (Site, Option<FunctionSite>)> + use<'a> {
    let name = |nth| function.name.map(|function| FunctionSite { function, nth });
    function.sites(file).iter().zip(0..).map(move |(site, nth)| (*site, name(nth)))
}

/// The sites of `code` that get a breakpoint.
pub(super) fn choose(
    code: &Code,
    file: &File,
    focus: &[FunctionSite],
    pattern: Pattern,
) -> Vec<(Site, Option<FunctionSite>)> {
    let distance = pick(pattern.0, "distance", &DISTANCES);
    let shifts = Holds::of(&Handle::current()).shifts.borrow().clone();
    let mut chosen = Vec::new();
    let mut called = Vec::new();

    for function in code.functions.iter().filter(|it| focus.iter().any(|site| it.name == Some(site.function)))
    {
        // The function may have become shorter.
        let last = (function.sites(file).len() as u64).saturating_sub(1);
        let is_near = |own: FunctionSite| {
            focus.iter().any(|it| {
                it.function == own.function
                    && (it.nth == own.nth || it.nth.min(last).abs_diff(own.nth) <= distance)
            })
        };

        let shift = shifts.iter().find(|shift| function.name == Some(shift.function));
        let growth = shift.map_or(0, |shift| shift.distance(function.sites(file).len()));
        let with_former_name = |(site, name): (Site, Option<FunctionSite>)| {
            (
                site,
                name.and_then(|name| {
                    Some(FunctionSite { nth: name.nth.checked_add_signed(-growth)?, ..name })
                }),
            )
        };

        let sites = named_sites(function, file).map(with_former_name);
        for (site, name) in sites.filter(|(_, name)| name.is_some_and(is_near)) {
            if let SiteKind::Call(Some(to)) = site.kind
                && let Some(callee) =
                    code.function_at(to).filter(|it| matches!(it.package, Package::Other(_)))
                && !called.iter().any(|known: &&Function| known.offset == callee.offset)
            {
                called.push(callee);
            }
            chosen.push((site, name));
        }
    }

    for callee in called.into_iter().take(MOST_CALLED) {
        chosen.extend(named_sites(callee, file).take(2 * distance as usize));
    }
    chosen
}

/// Notes the line of the program's own code at which `thread` is held, if the run wants to know it.
pub(super) fn note_line(thread: &Thread) {
    let holds = Holds::of(&Handle::current());
    if holds.all.borrow().len() <= holds.without_lookup.get() {
        return;
    }
    let Some(left) = holds.lookups_left.get().checked_sub(1) else { return holds.lacks_lines.set(true) };
    holds.lookups_left.set(left);

    let location = Location::of(thread, false);
    Current::of(&Handle::current()).last_pause.replace(location.as_pause_in_dependency());
    let mut frames = location.own_callers();
    let Some(innermost) = frames.next() else { return };
    let Some((site, sites)) = site_of(thread, innermost) else { return holds.lacks_lines.set(true) };

    // An inlined function has the sites of its caller.
    let caller = frames
        .filter_map(|frame| Some(site_of(thread, frame)?.0))
        .find(|outer| outer.function != site.function);
    let in_library = location.callers.first().filter(|frame| frame.is_interpreted);
    let callee =
        in_library.and_then(|frame| Some(site_of(thread, frame)?.0)).filter(|callee| *callee != site);

    let file = file_name(&innermost.file).to_owned();
    let line = HeldLine {
        function: innermost.function.clone(),
        file,
        line: innermost.line,
        site,
        sites,
        caller,
        callee,
    };

    let mut lines = holds.lines.borrow_mut();
    if lines.iter().all(|other| (other.site.function, other.line) != (site.function, line.line)) {
        lines.push(line);
    }
}

/// The last site at or before the next instruction of `caller`, and the number of sites in its function.
fn site_of(thread: &Thread, caller: &Caller) -> Option<(FunctionSite, u32)> {
    if caller.is_interpreted {
        return Some((FunctionSite::interpreted(&caller.function, &caller.file), 0));
    }

    let mappings = ProcessView(thread.process.clone()).mappings();
    let mapping = mappings.iter().find(|mapping| mapping.range.contains(&caller.address))?;
    let offset = caller.address - mapping.range.start + mapping.offset;

    let file = open(mapping)?;
    let code = code_of(&file);
    let function = code.function_at(offset)?;
    let sites = function.sites(&file);
    let nth = sites.partition_point(|site| site.offset <= offset).saturating_sub(1) as u64;
    function
        .name
        .filter(|_| !sites.is_empty())
        .map(|function| (FunctionSite { function, nth }, sites.len() as u32))
}

#[expect(clippy::disallowed_methods, reason = "programs are real files")]
pub(super) fn open(mapping: &Mapping) -> Option<File> {
    sim_guard::unwatched(|| File::open(mapping.real.as_ref()?).ok())
}
