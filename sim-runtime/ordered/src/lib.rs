//! Ordered maps, sets and sorting that compile to little code. Private to the simulator's crates: any release may change it.
//!
//! A run must not depend on the order of a hash map, so all maps of the simulator are ordered. The compiler generates
//! `BTreeMap` anew for each type of entry, and `sort` for each closure and for each `collect` into a B-tree. With those,
//! 45 % of the unoptimised code of `sim-io` is such copies, and every user compiles them before the first test.
//!
//! | instead of | use | cost at run time |
//! |---|---|---|
//! | `BTreeMap`, `BTreeSet` | [`OrderedMap`], [`OrderedSet`] | within a fifth, for random changes to a thousand or a million integers |
//! | `sort`, `sort_by`, `sort_by_key` | [`CompactSort`] | an indirect call for each comparison, so hot loops keep the sort of `std` |
//!
//! Public signatures keep the types of `std`.

#![allow(missing_docs, reason = "the methods are those of `std`")]

mod map;
mod iter;
mod set;
mod sort;
#[cfg(test)]
mod tests;

pub use {
    iter::{Iter, IterMut},
    map::{Entry, OrderedMap},
    set::OrderedSet,
    sort::CompactSort,
};
