//! Container images as the simulator reads them.
//!
//! `faultrun pull` and `faultrun load` put images into a cache, and [`Image::find`] opens them. This crate reads no
//! archive and uses no network. The manual describes the cache in `sim-io/docs/reference/images.md`.
//!
//! ```no_run
//! let image = sim_images::Image::find("redis:7")?;
//! println!("{} runs {:?}", image.digest(), image.config().cmd);
//! # Ok::<(), sim_images::Error>(())
//! ```
//!
//! # Modules
//!
//! | module | contents |
//! |---|---|
//! | `digest` | SHA-256 digests |
//! | `name` | names of images |
//! | `config` | the command, environment and user of an image |
//! | `tree` | a file tree as an index, with the contents elsewhere |
//! | `builder` | makes trees |
//! | `image` | a configuration with a tree |
//! | `cache` | the folder that stores all of these |
//! | `sealed` | encrypted results in that folder |
//! | `prune` | lists the cache and removes what is unused |

#![expect(clippy::disallowed_methods, reason = "the cache is a real folder")]

mod error;
mod digest;
mod name;
mod config;
mod tree;
mod builder;
mod image;
mod cache;
mod sealed;
mod prune;
#[cfg(all(test, unix))] // Elsewhere no cache can be opened.
mod tests;

pub use config::{Config, Healthcheck};
pub use digest::Digest;
pub use error::Error;
pub use image::Image;
pub use {
    builder::TreeBuilder,
    cache::{Cache, Saved, Tagged, Temporary},
    digest::Hasher,
    name::ImageName,
    tree::{Contents, Entry, Kind, Metadata, Tree},
};
