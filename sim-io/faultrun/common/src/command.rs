//! The parts of a command.

use std::collections::BTreeMap;

/// The variables of a program, by name.
pub type Environment = BTreeMap<String, String>;

/// A program and its arguments. Those of a cluster have placeholders.
pub type Words = Vec<String>;
