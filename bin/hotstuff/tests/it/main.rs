//! The integration tests of this crate, as one executable.

mod correct;
#[cfg(feature = "mutants")]
mod defects;
mod fork;
mod real_keys;
