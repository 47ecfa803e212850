//! Gets images into the cache of [`sim_images`].
//!
//! ```text
//!   load ───────────► archive ──┐
//!   pull ─► engine ───┘         ├─► manifest ─► unpack ─► compression ─► tar ─► layer ─► cache
//!        └► registry ───────────┘
//! ```
//!
//! `stale` compares a cached image with its `build_context`.
//!
//! Invariants: only `registry` uses the network. No name from an archive or a layer becomes the path of a file that
//! is written. An image gets a name only after all its digests are checked.
#![expect(clippy::disallowed_methods, reason = "archives, registries and the cache are real")]

mod size;
mod tar;
mod compression;
mod layer;
mod manifest;
mod progress;
mod unpack;
mod archive;
mod registry;
mod engine;
mod load;
mod build_context;
mod stale;
mod pull;
mod list;
#[cfg(test)]
mod tests;

use sim_images::Digest;

pub(crate) use list::{ListArgs, PruneArgs};
pub(crate) use load::LoadArgs;
pub(crate) use pull::PullArgs;
pub(crate) use stale::warn_of_stale_images;

/// Text from archives and servers is escaped before it becomes part of an error, so that it cannot pose as advice.
type Fallible<T> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

fn command_error(error: impl ToString) -> sim_cli::internal::Error {
    sim_cli::internal::Error::of_program(error.to_string())
}

/// The first digits of a digest, as Docker shows them.
fn short(digest: Digest) -> String {
    digest.hex()[..12].to_owned()
}
