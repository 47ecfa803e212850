//! Warns of an image that is older than its build context.
//!
//! A source has changed if it was modified after the build, and the image has no file with its contents.
//!
//! Invariant: building and pulling ends a warning. A build from Docker's cache gives the same image with its old date, so
//! pulling an image again counts as a build, except for the files that a build would have copied into it.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, Metadata};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use sim_cli::internal::files::is_output;
use sim_cli::internal::out::{escaped, print_error};
use sim_images::{Cache, Digest, Image};

use super::build_context::BuildContext;
use super::short;
use crate::file::{self, Build, ClusterFlags, NeededImage};

/// Warns of each stale image of a project.
pub(crate) fn warn_of_stale_images(flags: &ClusterFlags) {
    let Ok(cache) = Cache::of_user() else { return };
    file::images(flags).iter().flatten().for_each(|image| warn(image, &cache, flags));
}

pub(super) fn warn(image: &NeededImage, cache: &Cache, flags: &ClusterFlags) {
    let Some(search) = Search::new(image, cache) else { return };
    let Some(file) = search.changed_file() else { return };
    let (name, digest, service) = (&image.name, short(search.image.digest()), &search.build.service);
    let file = file.strip_prefix(std::env::current_dir().unwrap_or_default()).unwrap_or(&file).display();
    let service = sim_runtime::shell::word(service);
    for line in [
        format!("warning: the image {name} ({digest}) is older than {file} in its build context"),
        format!(
            "help: to test the current sources: docker compose build {service} && {}",
            flags.pull_command()
        ),
    ] {
        print_error(&escaped(&line));
    }
}

struct Search<'a> {
    build: &'a Build,
    context: BuildContext,
    image: Image,
    /// The contents of the image's files, by size.
    contents: BTreeMap<u64, Vec<Digest>>,
    built: SystemTime,
    pulled_again: Option<SystemTime>,
    /// The device and inode of files and folders that change without concerning the image.
    unrelated: Vec<(u64, u64)>,
}

impl<'a> Search<'a> {
    fn new(needed: &'a NeededImage, cache: &Cache) -> Option<Self> {
        let (build, name) = (needed.build.as_ref()?, needed.name.parse().ok()?);
        let (image, tagged) = (cache.image(&name).ok()?, cache.tagged(&name)?);
        let own = [Cache::user_folder().ok()?, "/dev/stdout".into(), "/dev/stderr".into()];
        let unrelated = own.iter().chain(&*build.cluster_files).filter_map(|path| fs::metadata(path).ok());
        let mut contents = BTreeMap::<_, Vec<_>>::new();
        image.tree().contents().for_each(|file| contents.entry(file.size).or_default().push(file.digest));
        Some(Self {
            build,
            context: BuildContext::of(build),
            contents,
            built: image.created().and_then(real_date).map_or(tagged.first, |date| date.min(tagged.first)),
            pulled_again: (tagged.last > tagged.first).then_some(tagged.last),
            unrelated: unrelated.map(|status| (status.dev(), status.ino())).collect(),
            image,
        })
    }

    fn changed_file(&self) -> Option<PathBuf> {
        let dockerfile = &self.build.dockerfile;
        if fs::metadata(dockerfile).is_ok_and(|status| self.has_changed(dockerfile, &status, false)) {
            return Some(dockerfile.clone());
        }
        self.changed_file_in(Path::new(""))
    }

    /// `folder` is relative to the context. Like a build, this follows no link.
    fn changed_file_in(&self, folder: &Path) -> Option<PathBuf> {
        let entries = fs::read_dir(self.build.context.join(folder)).ok()?;
        let names: BTreeSet<_> = entries.flatten().map(|entry| entry.file_name()).collect();
        names.into_iter().filter(|name| name != ".git").find_map(|name| {
            let relative = folder.join(name);
            let path = self.build.context.join(&relative);
            let status = fs::symlink_metadata(&path).ok()?;
            if self.unrelated.contains(&(status.dev(), status.ino())) {
                None
            } else if status.is_dir() && self.context.may_have_files_in(&relative) && !is_output(&path) {
                self.changed_file_in(&relative)
            } else {
                let is_source =
                    self.context.has(&relative) && path.extension().is_none_or(|end| end != "log");
                (is_source && self.has_changed(&path, &status, self.context.is_verbatim(&relative)))
                    .then_some(path)
            }
        })
    }

    fn has_changed(&self, file: &Path, status: &Metadata, is_verbatim: bool) -> bool {
        let built = self.pulled_again.filter(|_| !is_verbatim).unwrap_or(self.built);
        status.is_file()
            && modified(status) > built
            && !self.is_in_image(file, status.len())
            && !is_output(file)
    }

    fn is_in_image(&self, file: &Path, size: u64) -> bool {
        let has_same =
            |digests: &Vec<Digest>| fs::read(file).is_ok_and(|bytes| digests.contains(&Digest::of(&bytes)));
        self.contents.get(&size).is_some_and(has_same)
    }
}

/// A time of modification can be set to the future, and that of the last change of status cannot.
fn modified(status: &Metadata) -> SystemTime {
    let (seconds, ns) = (status.mtime(), status.mtime_nsec()).min((status.ctime(), status.ctime_nsec()));
    UNIX_EPOCH + Duration::new(seconds.max(0) as u64, ns as u32)
}

/// The time of a build, from RFC 3339. Builders record nanoseconds, and the fixed date of a reproducible build has none.
fn real_date(text: &str) -> Option<SystemTime> {
    let date: jiff::Timestamp = text.parse().ok()?;
    SystemTime::try_from(date).ok().filter(|_| date.subsec_nanosecond() != 0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_date_with_a_fraction_is_real() {
        let date = UNIX_EPOCH + Duration::from_millis(86_400_500);
        for text in ["1970-01-02T00:00:00.5Z", "1970-01-02T05:30:00.500+05:30", "1970-01-01T16:00:00.5-08:00"]
        {
            assert_eq!(real_date(text), Some(date), "{text}");
            for at in 0..text.len() {
                real_date(&format!("{}é{}", &text[..at], &text[at + 1..]));
            }
        }
        assert_eq!(["2024-01-01T00:00:00Z", "2024-01-01T00:00:00.000Z", ".Z"].map(real_date), [None; 3]);
    }
}
