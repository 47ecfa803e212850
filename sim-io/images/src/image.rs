//! An image: a configuration and a root folder.

use std::fmt;
use std::path::Path;
use std::sync::Arc;

use serde_json::Value;
use sim_guard::{exempt, unwatched};

use crate::cache::Cache;
use crate::config::Config;
use crate::digest::Digest;
use crate::error::{Cause, Error};
use crate::name::ImageName;
use crate::tree::{Entry, Tree};

/// A container image in the cache. Clones share their data, and pruning leaves the cache alone while one exists.
#[derive(Clone)]
pub struct Image {
    digest: Digest,
    config: Arc<Config>,
    created: Option<Arc<str>>,
    tree: Tree,
}

impl Image {
    /// Opens the image `name` in the user's cache, `$XDG_CACHE_HOME/faultrun` or `~/.cache/faultrun`.
    ///
    /// The name is written as for Docker, such as `redis:7`, or is the [`digest`](Self::digest) of the image.
    ///
    /// # Errors
    ///
    /// The name is invalid, the image [is missing](Error::is_missing), or the cache cannot be read.
    pub fn find(name: &str) -> Result<Self, Error> {
        unwatched(|| exempt(|| Self::search(Cache::user_folder().ok().as_deref(), name)))
    }

    /// A search does not create the cache.
    fn search(cache: Option<&Path>, text: &str) -> Result<Self, Error> {
        let name: ImageName = text.parse()?;
        let Some(cache) = cache.filter(|folder| Cache::exists(folder)) else {
            return Err(Error(Cause::Missing { name: name.to_string() }));
        };
        match text.parse() {
            Ok(digest) => Cache::open(cache)?.image_by_digest(digest),
            Err(_) => Cache::open(cache)?.image(&name),
        }
    }

    /// `json` is the configuration as a registry stores it.
    pub(crate) fn new(json: &str, tree: Tree) -> Result<Self, Error> {
        let invalid = |reason| Error(Cause::InvalidConfig(reason));
        let fields: Value = serde_json::from_str(json).map_err(|error| invalid(error.to_string()))?;
        let config = Arc::new(Config::read(&fields["config"]).map_err(invalid)?);
        let created = fields["created"].as_str().map(Arc::from);
        Ok(Self { digest: Digest::of(json.as_bytes()), config, created, tree })
    }
}

#[doc(hidden)]
impl Image {
    /// Like [`find`](Self::find), for the cache in the folder `cache`.
    pub fn find_in(cache: &Path, name: &str) -> Result<Self, Error> {
        unwatched(|| exempt(|| Self::search(Some(cache), name)))
    }

    /// The digest of the image's configuration, which covers its files. It does not depend on the way in which the
    /// image reached the cache.
    pub fn digest(&self) -> Digest {
        self.digest
    }

    /// How the image is run.
    pub fn config(&self) -> &Config {
        &self.config
    }

    /// The date that its builder has recorded, in the form of RFC 3339.
    pub fn created(&self) -> Option<&str> {
        self.created.as_deref()
    }

    pub fn tree(&self) -> &Tree {
        &self.tree
    }

    pub fn root(&self) -> Entry {
        self.tree.root()
    }
}

impl PartialEq for Image {
    fn eq(&self, other: &Self) -> bool {
        self.digest == other.digest
    }
}

impl Eq for Image {}

impl fmt::Debug for Image {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Image({})", self.digest)
    }
}
