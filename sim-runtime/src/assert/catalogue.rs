//! The sites of assertions: those that were linked, and those of other programs.

use std::sync::{Mutex, PoisonError};

use sim_ordered::{CompactSort, OrderedMap};

use super::{Duty, Listed, Shape, Site};

/// Every site of these crates that was linked, reached or not, in the order of crate, file and line. Names are as in
/// paths: `my_crate`.
///
/// The linker leaves out what nothing refers to: a module that no code of the program can reach has no sites.
pub fn catalogue(crates: &[&str]) -> Vec<&'static Site> {
    let listed = inventory::iter::<Listed>.into_iter().map(|Listed(site)| *site);
    let mut sites: Vec<_> = listed.filter(|site| crates.contains(&site.crate_name())).collect();
    sites.compact_sort();
    // A generic function that is compiled twice has its site once all the same.
    sites.dedup();
    sites
}

/// The site of an assertion in a program that is not linked with the simulator, and reports its assertions as data. The same
/// arguments give the same site. `origin` takes the place of its crate, and `shape` is [`Shape::Fact`] or [`Shape::Place`].
pub fn external_site(
    origin: &'static str,
    (file, line): (&str, u32),
    message: &str,
    (duty, shape): (Duty, Shape),
    must_be_reached: bool,
) -> &'static Site {
    type Place = (&'static str, String, u32, String, Duty, Shape, bool);
    static SITES: Mutex<OrderedMap<Place, &'static Site>> = Mutex::new(OrderedMap::new());
    let place = (origin, file.to_owned(), line, message.to_owned(), duty, shape, must_be_reached);
    SITES.lock().unwrap_or_else(PoisonError::into_inner).entry(place).or_insert_with(|| {
        let (file, message) = (file.to_owned().leak(), message.to_owned().leak());
        Box::leak(Box::new(Site {
            message,
            duty,
            shape,
            must_be_reached,
            module: origin,
            file,
            line,
            column: 0,
        }))
    })
}
