//! The integration tests of this crate, as one executable.

mod attribute;
mod campaign;
mod conclusion;
mod confirm;
mod context;
mod isolation;
mod last_words;
mod shrinking;
mod third_party;
