//! Chooses the sites of a process that get a breakpoint.

use sim_ordered::OrderedMap;
use sim_runtime::rng::{hash_name, mix};
use sim_world::holds::FunctionSite;

use super::focus;
use super::pattern::{ALWAYS, Pattern, happens};
use crate::inspect::{Mapping, ProcessView};
use crate::machine::Thread;
use crate::machine::holds::{Interpreter, Place, Places, Position, Window};
use crate::native::code::{
    Function, Package, Site, SiteKind, code_of, interpreter_sites, is_standard_library,
};

/// A file gets at most as many breakpoints as so much code has sites, about 2,000. Each takes some microseconds to set.
const MOST_BYTES: u64 = 32_768;
/// The same limit for the sites at which threads share something.
const MOST_SHARED: u64 = 1_500;
/// A function is so many times as likely to be chosen as a site. All its atomic instructions then get a breakpoint.
const FUNCTIONS_PER_SITE: u64 = 8;
/// A server links dozens of libraries, and uses few.
const MOST_DEPENDENCIES: u64 = 4;
const JVM: &str = "libjvm.so";

/// Begins anew with the same sites. The holds of a window should not depend on earlier windows, which shrinking removes.
pub(super) fn begin_window(thread: &Thread, places: &mut Places, window: Window) {
    let old = std::mem::replace(places, Places { window: Some(window), ..Places::default() });
    if old.window.is_some_and(|old| old.pattern == window.pattern) {
        (places.mappings, places.awaits_interpreter) = (old.mappings, old.awaits_interpreter);
        (places.has_java, places.has_python) = (old.has_java, old.has_python);
        for (&position, &Place { key, interpreter, site, .. }) in old.all.iter() {
            if let Position::Site(address) = position {
                places.all.insert(position, Place { key, interpreter, site, ..Place::default() });
                set_again(thread, address);
            }
        }
    }
}

pub(super) fn set_again(thread: &Thread, address: u64) {
    thread.process.space().holds.breakpoints.borrow_mut().set_again(&thread.process.code_memory(), address);
}

/// Removes the breakpoint that the thread has just hit.
pub(super) fn clear(thread: &Thread, address: u64) {
    thread.process.space().holds.breakpoints.borrow_mut().clear(&thread.process.code_memory(), address);
}

/// Sets breakpoints in the files that are new in the thread's process.
pub(super) fn plant(thread: &Thread, places: &mut Places, pattern: Pattern) {
    let (process, space) = (&thread.process, thread.process.space());
    let (view, is_fork_of_test) = (ProcessView(process.clone()), space.image.executable.is_none());
    let mappings = view.mappings();
    let code = || mappings.iter().filter(|it| it.is_executable && !it.is_shared);
    let program = process.program_name();
    let dependencies = code().filter(|it| is_dependency(it, &program)).count() as u64;
    let focus = focus::sites();
    for mapping in code() {
        let Some(path) = &mapping.path else { continue };
        if mapping.is_writable || !places.mappings.insert(mapping.range.start) {
            continue;
        }
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        places.awaits_interpreter |= name == JVM;
        let density =
            |package, bytes| match if is_standard_library(&name) { Package::Standard } else { package } {
                // What runs there depends on what the test has initialised before the fork.
                Package::Standard if is_fork_of_test => 0,
                package => pattern.density(package, bytes),
            };
        // A program may run under a temporary name.
        let file = if name.contains(".so") { hash_name(&name) } else { 0 };
        let is_left_out =
            is_dependency(mapping, &program) && mix(pattern.0, file) % dependencies >= MOST_DEPENDENCIES;
        if is_left_out && focus.is_empty() {
            continue;
        }
        let chosen = if pattern.is_aimed(thread) && focus.is_empty() {
            (file == 0).then(|| choose_shared(mapping, pattern)).flatten()
        } else {
            choose(mapping, pattern, mix(pattern.0, file), &density, &focus)
        };
        for Chosen { site, name, interpreter } in chosen.unwrap_or_default() {
            let address = mapping.range.start + (site.offset - mapping.offset);
            let key = name.filter(|_| !focus.is_empty()).map_or(mix(file, site.offset), FunctionSite::key);
            add(thread, places, address, site, Place { key, interpreter, site: name, ..Place::default() });
        }
    }
    if places.awaits_interpreter
        && let Some((start, sites)) = interpreter(thread, &mappings)
    {
        places.awaits_interpreter = false;
        for site in sites
            .into_iter()
            .filter(|site| happens(mix(pattern.0, site.offset), pattern.density_of_bytecodes()))
        {
            let place =
                Place { key: mix(1, site.offset), interpreter: Some(Interpreter::Java), ..Place::default() };
            add(thread, places, start + site.offset, site, place);
        }
    }
}

/// Whether it is a library, but neither a standard one, nor the body of the program, as libpython is.
fn is_dependency(mapping: &Mapping, program: &str) -> bool {
    let name = mapping.path.as_ref().and_then(|path| path.file_name()).unwrap_or_default().to_string_lossy();
    let own = format!("lib{}", program.trim_end_matches(|letter: char| !letter.is_alphabetic()));
    name.contains(".so") && !is_standard_library(&name) && !name.starts_with(&own)
}

fn add(thread: &Thread, places: &mut Places, address: u64, site: Site, place: Place) {
    thread.process.space().holds.breakpoints.borrow_mut().set(&thread.process.code_memory(), address, site);
    places.all.insert(Position::Site(address), place);
    places.has_java |= place.interpreter == Some(Interpreter::Java);
    places.has_python |= place.interpreter == Some(Interpreter::Python);
}

fn interpreter(thread: &Thread, mappings: &[Mapping]) -> Option<(u64, Vec<Site>)> {
    let last = mappings.iter().rposition(|it| it.path.as_ref().is_some_and(|path| path.ends_with(JVM)))?;
    let variables = &mappings.get(last + 1)?.range;
    let mut generated = mappings.iter().filter(|it| it.is_executable && it.is_writable && it.path.is_none());
    generated.find_map(|it| interpreter_sites(thread.process.memory, variables, &it.range))
}

/// A site that gets a breakpoint.
struct Chosen {
    site: Site,
    name: Option<FunctionSite>,
    interpreter: Option<Interpreter>,
}

/// Some of the sites at which threads share something, or all of them.
fn choose_shared(mapping: &Mapping, pattern: Pattern) -> Option<Vec<Chosen>> {
    let file = focus::open(mapping)?;
    let code = code_of(&file);
    let all = code.shared_sites(&file);
    let density = pattern.density_of_shared().min(ALWAYS * MOST_SHARED / all.len().max(1) as u64);
    let mapped = mapping.offset..mapping.offset + (mapping.range.end - mapping.range.start);

    let mut chosen = Vec::new();
    for shared in all {
        let function = &code.functions[shared.function];
        let site = function.sites(&file)[shared.nth];
        if mapped.contains(&site.offset) && happens(mix(pattern.0, site.offset), density) {
            let name = function.name.map(|function| FunctionSite { function, nth: shared.nth as u64 });
            chosen.push(Chosen { site, name, interpreter: None });
        }
    }
    Some(chosen)
}

fn choose(
    mapping: &Mapping,
    pattern: Pattern,
    seed: u64,
    density: &dyn Fn(Package, u64) -> u64,
    focus: &[FunctionSite],
) -> Option<Vec<Chosen>> {
    let file = focus::open(mapping)?;
    let code = code_of(&file);
    // The rest of CPython runs under its lock, so holds there would mostly use up time.
    let divisor = if code.package_bytes.contains_key(&Package::Python) { 32 } else { 1 };
    let packages = || {
        code.package_bytes
            .iter()
            .map(|(package, bytes)| (*package, *bytes, density(*package, *bytes) / divisor))
    };
    let chosen_bytes: u64 =
        packages().map(|(_, bytes, density)| bytes.saturating_mul(density) / ALWAYS).sum();
    let densities: OrderedMap<Package, u64> = packages()
        .map(|(package, _, density)| (package, density * MOST_BYTES / chosen_bytes.max(MOST_BYTES)))
        .collect();
    let mapped = mapping.offset..=mapping.offset + (mapping.range.end - mapping.range.start);
    let mut chosen = Vec::new();
    if !focus.is_empty() {
        let near = focus::choose(&code, &file, focus, pattern).into_iter();
        let near = near.filter(|(site, _)| mapped.contains(&site.offset));
        chosen.extend(near.map(|(site, name)| Chosen { site, name, interpreter: None }));
    }

    let is_drawn = |function: &&Function| focus.is_empty() || function.package == Package::Python;
    for function in code.functions.iter().take_while(|_| chosen_bytes > 0).filter(is_drawn) {
        let of_site = *densities.get(&function.package)?;
        let is_python = function.package == Package::Python;
        let of_function = if is_python { ALWAYS } else { (of_site * FUNCTIONS_PER_SITE).min(ALWAYS) };
        let is_mapped =
            mapped.contains(&function.offset) && mapped.contains(&(function.offset + function.len));
        if is_mapped && happens(mix(!seed, function.offset), of_function) {
            let within = |site: &Site| match site.kind {
                _ if is_python => density(Package::Python, 0),
                SiteKind::Atomic => ALWAYS,
                // The function that it calls has its own sites.
                SiteKind::Call(Some(to))
                    if of_function == ALWAYS && code.package_at(to) == Some(function.package) =>
                {
                    0
                }
                kind => of_site * ALWAYS / of_function * pattern.weight(kind),
            };
            let interpreter = is_python.then_some(Interpreter::Python);
            let sites = focus::named_sites(function, &file);
            let sites = sites.filter(|(site, _)| happens(mix(seed, site.offset), within(site)));
            chosen.extend(sites.map(|(site, name)| Chosen {
                site,
                name: name.filter(|_| !is_python),
                interpreter,
            }));
        }
    }
    Some(chosen)
}
