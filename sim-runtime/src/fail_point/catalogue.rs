//! The fail points that were linked, and the identities by which seeds and timelines know them.
//!
//! | a fail point | its identity |
//! |---|---|
//! | with a name | `shop "a batch of one"` |
//! | without one | `shop::orders::submit` |
//! | the second of either | the same, and ` #2` |
//!
//! Invariant: an identity has no file and no line, so it survives edits of other code.

use sim_hooks::backend::{FailPoint, ListedFailPoint, crate_of};

use crate::rng::hash_name;

/// In no particular order.
pub(crate) fn all() -> impl Iterator<Item = &'static FailPoint> {
    inventory::iter::<ListedFailPoint>.into_iter().map(|ListedFailPoint(site)| *site)
}

pub(super) fn key_of(site: &FailPoint) -> u64 {
    hash_name(&identity_of(site))
}

pub(crate) fn with_key(key: u64) -> Option<&'static FailPoint> {
    all().find(|site| key_of(site) == key)
}

pub(crate) fn identity_of(site: &FailPoint) -> String {
    let own = stem_of(site);
    let is_earlier = |other: &&FailPoint| (other.module, other.line) < (site.module, site.line);
    // Only these need their stems, which take longer to find.
    let is_near = |other: &&FailPoint| {
        other.name == site.name && (!site.name.is_empty() || other.module == site.module)
    };
    let earlier = all().filter(is_near).filter(is_earlier);

    let (scope, name) = own;
    let text = if site.name.is_empty() { format!("{scope}::{name}") } else { format!("{scope} \"{name}\"") };
    match earlier.filter(|other| stem_of(other) == own).count() {
        0 => text,
        count => format!("{text} #{}", count + 1),
    }
}

/// The crate and the name, or else the module and the function.
fn stem_of(site: &FailPoint) -> (&'static str, &'static str) {
    match site.name {
        "" => (site.module, function_around((site.function)())),
        name => (crate_of(site.module), name),
    }
}

/// The name of the function that contains the item with this path. Compilers differ in how they print the rest of a path.
fn function_around(path: &str) -> &str {
    let is_name = |part: &&str| part.chars().all(|letter| letter.is_alphanumeric() || "_#".contains(letter));
    path.rsplit("::").skip(1).find(is_name).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closures_and_types_are_no_part_of_the_name_of_a_function() {
        for path in [
            "shop::put::fail_point",
            "shop::Store<_>::put::{{closure}}::{{closure}}::fail_point",
            "<shop::Store<u8> as shop::Put>::put::{closure#0}::fail_point",
        ] {
            assert_eq!(function_around(path), "put");
        }
    }
}
