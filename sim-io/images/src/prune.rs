//! Lists the cache, and removes the files that no name refers to.

use std::fs;
use std::path::{Path, PathBuf};

use sim_ordered::{CompactSort, OrderedSet};

use crate::cache::{CONTENTS, Cache, IMAGES, NAMES, SAVED, TEMPORARY, TREES, digest_in, read_record};
use crate::digest::Digest;
use crate::error::{Cause, Error};
use crate::name::ImageName;

/// The parts of a cache, each before those that it refers to. Removal in this order can be interrupted.
const PARTS: [&str; 6] = [NAMES, SAVED, IMAGES, TREES, CONTENTS, TEMPORARY];

/// An amount of files in the cache.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// The number of images, with or without a name.
    pub images: u64,
    /// The number of saved results.
    pub saved: u64,
    /// The sum of the sizes of all files.
    pub bytes: u64,
}

impl Usage {
    fn add(&mut self, part: &str, file: &Path) {
        self.images += u64::from(part == IMAGES);
        self.saved += u64::from(part == SAVED);
        // Another command may have renamed a temporary file.
        self.bytes += fs::metadata(file).map_or(0, |file| file.len());
    }
}

impl Cache {
    /// The names of images, sorted.
    pub fn names(&self) -> Result<Vec<ImageName>, Error> {
        let name = |path: &PathBuf| read_record(path).ok()??["name"].as_str()?.parse().ok();
        let mut names: Vec<ImageName> = self.files(NAMES)?.iter().filter_map(name).collect();
        names.compact_sort();
        Ok(names)
    }

    /// The keys of the saved results.
    pub fn saved_keys(&self) -> Result<Vec<Digest>, Error> {
        Ok(self.files(SAVED)?.iter().filter_map(|file| digest_of_file(file)).collect())
    }

    /// Measures the cache.
    pub fn usage(&self) -> Result<Usage, Error> {
        let mut usage = Usage::default();
        for part in PARTS {
            self.files(part)?.iter().for_each(|file| usage.add(part, file));
        }
        Ok(usage)
    }

    /// Removes the names `unwanted`, then everything that no remaining name needs, and returns the amount.
    ///
    /// Fails without a change if the cache is open elsewhere.
    pub fn prune(self, unwanted: &[ImageName]) -> Result<Usage, Error> {
        self.lock_exclusively()?;
        unwanted.iter().try_for_each(|name| self.untag(name))?;
        let mut needed = OrderedSet::new();
        for name in self.files(NAMES)? {
            match self.needed_by(&name) {
                Ok(files) => needed.extend(files),
                Err(Error(Cause::Damaged(_) | Cause::Missing { .. })) => {}
                Err(error) => return Err(error),
            }
        }
        let mut removed = Usage::default();
        for part in PARTS {
            for file in self.files(part)? {
                if !digest_of_file(&file).is_some_and(|digest| needed.contains(&(part, digest))) {
                    removed.add(part, &file);
                    fs::remove_file(&file).map_err(|error| Error::file(&file, error))?;
                }
            }
        }
        Ok(removed)
    }

    /// The file `name`, and all that it refers to.
    fn needed_by(&self, name: &Path) -> Result<Vec<(&'static str, Digest)>, Error> {
        let (record, key) =
            read_record(name)?.zip(digest_of_file(name)).ok_or_else(|| Error::damaged(name))?;
        let image = self.image_by_digest(digest_in(&record["image"], name)?)?;
        let mut files = vec![(NAMES, key), (IMAGES, image.digest()), (TREES, image.tree().digest())];
        files.extend(image.tree().contents().map(|contents| (CONTENTS, contents.digest)));
        Ok(files)
    }

    fn files(&self, part: &str) -> Result<Vec<PathBuf>, Error> {
        let folder = self.part(part);
        let files = fs::read_dir(&folder).and_then(|files| files.map(|file| Ok(file?.path())).collect());
        files.map_err(|error| Error::file(&folder, error))
    }
}

fn digest_of_file(path: &Path) -> Option<Digest> {
    Digest::from_hex(path.file_name()?.to_str()?)
}
