//! The integration tests of this crate, as one executable.

mod database;
mod scenes;
mod brute;
mod version_orders;
