//! The text of files as typed values, with Compose's variables and its rules for merging.

pub(super) mod problem;
pub(super) mod reading;
pub(super) mod variables;
pub(super) mod env_file;
pub(super) mod indentation;
mod stored;
pub(super) mod yaml;
pub(super) mod tree;
pub(super) mod merge;
pub(super) mod scalar;
pub(super) mod words;
pub(super) mod value;
