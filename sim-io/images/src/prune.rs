//! Lists the cache, and removes the files that no name refers to.

use std::fs;
use std::path::{Path, PathBuf};

use sim_ordered::{CompactSort, OrderedSet};

use crate::cache::{CONTENTS, Cache, IMAGES, NAMES, SAVED, TEMPORARY, TREES, digest_in, read_record};
use crate::digest::Digest;
use crate::error::{Cause, Error};
use crate::name::ImageName;
use crate::sealed::first_line;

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
        let label = |path: &PathBuf| Some(first_line(path)?.0["label"].as_str()?.to_owned());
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
        self.remove_all_but(&needed, &PARTS)
    }

    /// Removes the results of runs that releases before 0.2.0 have saved, whose disks can hold passwords. The lock is lost.
    ///
    /// No record refers to the disks of a result that was computed again, so this removes all files that no other record needs.
    #[cfg(unix)]
    pub(crate) fn remove_unencrypted_results(&self) -> Result<(), Error> {
        let records = |part| -> Result<Vec<_>, Error> {
            let plain = self.files(part)?.into_iter().filter(|path| digest_of_file(path).is_some());
            let with_record = |path: PathBuf| match read_record(&path) {
                Ok(None) | Err(Error(Cause::Damaged(_))) => None,
                record => Some(record.map(|record| (path, record.unwrap_or_default()))),
            };
            plain.filter_map(with_record).collect()
        };
        let is_of_run = |(_, record): &(PathBuf, serde_json::Value)| record["data"].get("inputs").is_some();
        if !records(SAVED)?.iter().any(is_of_run) {
            return Ok(());
        }

        self.lock_exclusively()?;
        let (of_runs, others): (Vec<_>, Vec<_>) = records(SAVED)?.into_iter().partition(is_of_run);
        let mut needed = OrderedSet::new();
        for (path, record) in others.into_iter().chain(records(IMAGES)?) {
            for digest in record["trees"].as_array().into_iter().flatten().chain(record.get("tree")) {
                let tree = match digest_in(digest, &path).and_then(|digest| self.tree(digest)) {
                    Err(Error(Cause::Damaged(_))) => continue,
                    tree => tree?,
                };
                needed.insert((TREES, tree.digest()));
                needed.extend(tree.contents().map(|contents| (CONTENTS, contents.digest)));
            }
        }

        // The records go last, so that the next command repeats an interrupted removal.
        self.remove_all_but(&needed, &[TREES, CONTENTS, TEMPORARY])?;
        of_runs
            .iter()
            .try_for_each(|(path, _)| fs::remove_file(path).map_err(|error| Error::file(path, error)))
    }

    /// Returns the number of bytes.
    fn remove_all_but(
        &self,
        needed: &OrderedSet<(&'static str, Digest)>,
        parts: &[&'static str],
    ) -> Result<u64, Error> {
        let mut removed_bytes = 0;
        for &part in parts {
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
