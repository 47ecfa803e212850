//! Chooses the sites of a process that get a breakpoint.

use std::fs::File;

use sim_ordered::OrderedMap;
use sim_runtime::rng::{hash_name, mix};

use super::pattern::{ALWAYS, Pattern, happens};
use crate::inspect::{Mapping, ProcessView};
use crate::machine::Thread;
use crate::machine::holds::{Place, Places, Position};
use crate::native::code::{Package, Site, code_of, is_standard_library};

/// A file gets at most as many breakpoints as so much code has sites, about 2,000. Each takes some microseconds to set.
const MOST_BYTES: u64 = 32_768;
/// A function is so many times as likely to be chosen as a site. All its atomic instructions then get a breakpoint.
const FUNCTIONS_PER_SITE: u64 = 8;
/// Smaller mappings hold trampolines.
const LEAST_GENERATED_BYTES: u64 = 1 << 20;

/// Sets breakpoints in the files that are new in the thread's process, and notes its generated code.
pub(super) fn plant(thread: &Thread, places: &mut Places, pattern: Pattern) {
    let (process, space) = (&thread.process, thread.process.space());
    let (view, is_fork_of_test) = (ProcessView(process.clone()), space.image.executable.is_none());
    places.generated.clear();
    for mapping in view.mappings().iter().filter(|it| it.is_executable && !it.is_shared) {
        let Some(path) = &mapping.path else {
            let is_large = mapping.range.end - mapping.range.start >= LEAST_GENERATED_BYTES;
            places.generated.extend((is_large && !is_fork_of_test).then(|| mapping.range.clone()));
            continue;
        };
        if mapping.is_writable || !places.mappings.insert(mapping.range.start) {
            continue;
        }
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let density =
            |package, bytes| match if is_standard_library(&name) { Package::Standard } else { package } {
                // What runs there depends on what the test has initialised before the fork.
                Package::Standard if is_fork_of_test => 0,
                package => pattern.density(package, bytes),
            };
        // A program may run under a temporary name.
        let file = if name.contains(".so") { hash_name(&name) } else { 0 };
        for site in choose(mapping, mix(pattern.0, file), &density).unwrap_or_default() {
            let address = mapping.range.start + (site.offset - mapping.offset);
            space.holds.breakpoints.borrow_mut().set(&process.code_memory(), address, site);
            places
                .all
                .insert(Position::Site(address), Place { key: mix(file, site.offset), ..Place::default() });
        }
    }
}

#[expect(clippy::disallowed_methods, reason = "programs are real files")]
fn choose(mapping: &Mapping, seed: u64, density: &dyn Fn(Package, u64) -> u64) -> Option<Vec<Site>> {
    let file = sim_guard::unwatched(|| File::open(mapping.real.as_ref()?).ok())?;
    let code = code_of(&file);
    let packages =
        || code.package_bytes.iter().map(|(package, bytes)| (*package, *bytes, density(*package, *bytes)));
    let chosen_bytes: u64 =
        packages().map(|(_, bytes, density)| bytes.saturating_mul(density) / ALWAYS).sum();
    let densities: OrderedMap<Package, u64> = packages()
        .map(|(package, _, density)| (package, density * MOST_BYTES / chosen_bytes.max(MOST_BYTES)))
        .collect();
    let mapped = mapping.offset..=mapping.offset + (mapping.range.end - mapping.range.start);
    let mut chosen = Vec::new();
    for function in code.functions.iter().take_while(|_| chosen_bytes > 0) {
        let of_site = *densities.get(&function.package)?;
        let of_function = (of_site * FUNCTIONS_PER_SITE).min(ALWAYS);
        let is_mapped =
            mapped.contains(&function.offset) && mapped.contains(&(function.offset + function.len));
        if is_mapped && happens(mix(!seed, function.offset), of_function) {
            let within = |site: &Site| if site.is_atomic { ALWAYS } else { of_site * ALWAYS / of_function };
            chosen.extend(
                function.sites(&file).iter().filter(|site| happens(mix(seed, site.offset), within(site))),
            );
        }
    }
    Some(chosen)
}
