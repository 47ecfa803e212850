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

impl Cache {
    /// The names of images, sorted.
    pub fn names(&self) -> Result<Vec<ImageName>, Error> {
        let name = |path: &PathBuf| read_record(path).ok()??["name"].as_str()?.parse().ok();
        let mut names: Vec<ImageName> = self.files(NAMES)?.iter().filter_map(name).collect();
        names.compact_sort();
        Ok(names)
    }

    /// The label of each saved result.
    pub fn saved_labels(&self) -> Result<Vec<String>, Error> {
        let label = |path: &PathBuf| Some(read_record(path).ok()??["label"].as_str()?.to_owned());
        Ok(self.files(SAVED)?.iter().filter_map(label).collect())
    }

    /// The sum of the sizes of all files.
    pub fn size(&self) -> Result<u64, Error> {
        PARTS
            .iter()
            .map(|part| Ok(self.files(part)?.iter().map(|file| size_of_file(file)).sum::<u64>()))
            .sum()
    }

    /// Removes the names `unwanted`, then everything that no remaining name needs, and returns the number of bytes.
    ///
    /// Fails without a change if the cache is open elsewhere.
    pub fn prune(self, unwanted: &[ImageName]) -> Result<u64, Error> {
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
        let mut removed_bytes = 0;
        for part in PARTS {
            for file in self.files(part)? {
                if !digest_of_file(&file).is_some_and(|digest| needed.contains(&(part, digest))) {
                    removed_bytes += size_of_file(&file);
                    fs::remove_file(&file).map_err(|error| Error::file(&file, error))?;
                }
            }
        }
        Ok(removed_bytes)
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

/// Another command may have renamed a temporary file since it was listed.
fn size_of_file(path: &Path) -> u64 {
    fs::metadata(path).map_or(0, |file| file.len())
}
