//! See `tests/stacked.rs`.
