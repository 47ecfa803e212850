//! The integration tests of this crate, as one executable.

mod common;
mod explanations;
mod footprints;
mod fuzz;
mod html;
mod limits;
mod read;
mod scenes;
