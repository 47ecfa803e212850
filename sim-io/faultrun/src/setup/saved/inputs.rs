//! The real files that runs have consulted, with their states at that time.
//!
//! The state of a file is its inode, length and times, so a change shows without reading it. No program can set the time of an inode's
//! last change.
//!
//! Invariant: a state is taken before the run reads the file, and so long after its last change that another change would get
//! another time.
#![expect(clippy::disallowed_methods, reason = "these files and their times are real")]

use std::collections::{BTreeMap, BTreeSet};
use std::ffi::OsStr;
use std::fs::{self, Metadata};
use std::io;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, SystemTime};

use serde_json::{Value, json};
use sim_process::consulted::{self, Aspect};

/// Twice the longest tick of the clock that Linux stamps files with.
const TICK: Duration = Duration::from_millis(20);
/// The tick of a file system that stores whole seconds, or pairs of them.
const COARSE_TICK: Duration = Duration::from_secs(2);

/// The types of logs, results and notes. Of another type, even the first file may be run or loaded.
const TYPES_OF_OUTPUT: [&str; 14] =
    ["", "log", "out", "err", "txt", "md", "json", "html", "xml", "csv", "edn", "bak", "swp", "tmp"];

/// The programs and libraries of the machine are large, and hold no password of the project.
const FOLDERS_OF_SYSTEM: [&str; 5] = ["/usr", "/bin", "/sbin", "/lib", "/lib64"];
/// A small file is copied to a disk even if no program opens it. A disk only refers to one of this size.
const LARGE_FILE_BYTES: u64 = 1 << 16;

/// In the cache, an aspect is its index here.
const ASPECTS: [Aspect; 4] = [Aspect::Entry, Aspect::Names, Aspect::Contents, Aspect::CopiedNames];

/// A state is `None` if it cannot show every change.
#[derive(Default)]
pub(super) struct Inputs(BTreeMap<(PathBuf, Aspect), Option<String>>);

impl Inputs {
    /// Calls `run`, and adds the files that its runs consult.
    pub(super) fn extended_by<T>(self, run: impl FnOnce() -> T) -> (T, Self) {
        let all = Arc::new(Mutex::new(self));
        let noted = all.clone();
        let note = move |path: &Path, aspect| {
            let path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
            let mut inputs = noted.lock().unwrap_or_else(PoisonError::into_inner);
            inputs.0.entry((path, aspect)).or_insert_with_key(|(path, aspect)| state(path, *aspect));
        };
        let result = consulted::listen(Arc::new(note), run);
        (result, std::mem::take(&mut all.lock().unwrap_or_else(PoisonError::into_inner)))
    }

    /// Reports them as the runs would have that a result from the cache stands for.
    pub(super) fn report(&self) {
        self.0.keys().for_each(|(path, aspect)| consulted::note(path, *aspect));
    }

    /// The files whose bytes a result may hold, apart from those of the system. A `project` can lie in one of its folders.
    pub(super) fn read_files<'a>(&'a self, project: &'a Path) -> impl Iterator<Item = &'a Path> {
        let is_of_system = move |path: &Path| {
            !path.starts_with(project) && FOLDERS_OF_SYSTEM.iter().any(|folder| path.starts_with(folder))
        };
        let is_read = |path: &Path, aspect: Aspect| {
            let file = fs::metadata(path).ok().filter(Metadata::is_file);
            file.is_some_and(|file| aspect == Aspect::Contents || file.len() < LARGE_FILE_BYTES)
        };
        let read = self.0.keys().filter(move |(path, aspect)| !is_of_system(path) && is_read(path, *aspect));
        read.map(|(path, _)| &**path)
    }

    /// `None` if a change of one of them could be missed.
    pub(super) fn to_json(&self) -> Option<Value> {
        let item = |((path, aspect), state): (&(PathBuf, Aspect), &Option<String>)| {
            Some(json!([path.to_str()?, ASPECTS.iter().position(|known| known == aspect)?, state.as_ref()?]))
        };
        self.0.iter().map(item).collect()
    }

    /// The inputs of [`Inputs::to_json`], unless one has changed. Unrelated files in the folder of the `project` are no change.
    pub(super) fn unchanged(json: &Value, project: &Path) -> Option<Self> {
        let item = |item: &Value| {
            let aspect = *ASPECTS.get(usize::try_from(item[1].as_u64()?).ok()?)?;
            Some(((PathBuf::from(item[0].as_str()?), aspect), Some(item[2].as_str()?.to_owned())))
        };
        let inputs = Self(json.as_array()?.iter().map(item).collect::<Option<_>>()?);
        let is_same = |((path, aspect), was): (&(PathBuf, Aspect), &Option<String>)| {
            let (Some(was), Some(is)) = (was, state(path, *aspect)) else { return false };
            *was == is
                || (&**path, *aspect) == (project, Aspect::Names) && inputs.are_unrelated(project, [was, &is])
        };
        inputs.0.iter().all(is_same).then_some(inputs)
    }

    /// Whether two listings of `folder` differ only in files that no run would use. Python lists the folder of its script, and users
    /// write their logs and results there. A program that takes files from a listing chooses them by their type.
    fn are_unrelated(&self, folder: &Path, listings: [&str; 2]) -> bool {
        let [was, is] = listings.map(|listing| BTreeSet::from_iter(listing.split('\0')));
        let opened =
            self.0.keys().filter(|(path, aspect)| *aspect == Aspect::Contents && path.starts_with(folder));
        let types = BTreeSet::from_iter(opened.map(|(path, _)| path.extension()));
        let is_unused = |end: Option<&OsStr>| {
            !types.contains(&end) && TYPES_OF_OUTPUT.iter().any(|it| end.unwrap_or_default() == *it)
        };
        was.symmetric_difference(&is).all(|name| {
            let files =
                if name.ends_with('/') { names_in(&folder.join(name)) } else { vec![(*name).to_owned()] };
            files.iter().all(|file| file.ends_with('/') || is_unused(Path::new(file).extension()))
        })
    }
}

fn state(path: &Path, aspect: Aspect) -> Option<String> {
    match aspect {
        // Their files change without a new time.
        _ if path.starts_with("/proc") || path.starts_with("/sys") => None,
        Aspect::Entry | Aspect::Contents => {
            Some(format!("{:?} {}", fs::read_link(path).ok(), state_of_file(path)?))
        }
        Aspect::Names | Aspect::CopiedNames => Some(names_in(path).join("\0")),
    }
}

/// That of a folder ends with a slash.
fn names_in(folder: &Path) -> Vec<String> {
    let name = |entry: fs::DirEntry| {
        let end = if entry.file_type().is_ok_and(|it| it.is_dir()) { "/" } else { "" };
        format!("{}{end}", entry.file_name().as_encoded_bytes().escape_ascii())
    };
    let mut names = Vec::from_iter(fs::read_dir(folder).into_iter().flatten().flatten().map(name));
    names.sort();
    names
}

/// Follows links. `None` for a file that keeps changing.
pub(super) fn state_of_file(path: &Path) -> Option<String> {
    let mut found = fs::metadata(path);
    if let Some(tick) = open_tick(&found) {
        std::thread::sleep(tick);
        found = fs::metadata(path);
    }
    match &found {
        _ if open_tick(&found).is_some() => None,
        Err(error) => Some(format!("{:?}", error.kind())),
        Ok(folder) if folder.is_dir() => Some("folder".to_owned()),
        Ok(file) => {
            let times = [file.mtime(), file.mtime_nsec(), file.ctime(), file.ctime_nsec()];
            Some(format!("{:o} {} {} {times:?}", file.mode(), file.ino(), file.len()))
        }
    }
}

/// The length of the tick in which a file was last changed, unless that is over.
fn open_tick(found: &io::Result<Metadata>) -> Option<Duration> {
    let file = found.as_ref().ok().filter(|file| !file.is_dir())?;
    let changed = Duration::new(file.ctime().try_into().ok()?, file.ctime_nsec().try_into().ok()?);
    let tick = if changed.subsec_nanos() == 0 { COARSE_TICK } else { TICK };
    (SystemTime::UNIX_EPOCH.elapsed().ok()?.abs_diff(changed) < tick).then_some(tick)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::symlink;

    use super::*;

    #[test]
    fn the_read_files_are_the_opened_and_the_small_ones_outside_the_system() {
        let project = tempfile::tempdir().unwrap();
        let at = |name: &str| project.path().join(name);
        for (name, len) in [("large", LARGE_FILE_BYTES), ("opened", LARGE_FILE_BYTES), ("small", 1)] {
            fs::File::create(at(name)).unwrap().set_len(len).unwrap();
        }

        let entries = ["", "large", "missing", "small"].map(|name| (at(name), Aspect::Entry));
        let opened = [at("opened"), "/bin/sh".into()].map(|path| (path, Aspect::Contents));
        let inputs = Inputs(entries.into_iter().chain(opened).map(|input| (input, None)).collect());
        assert_eq!(Vec::from_iter(inputs.read_files(project.path())), [at("opened"), at("small")]);
    }

    #[test]
    fn every_kind_of_change_is_seen() {
        let temporary = tempfile::tempdir().unwrap();
        let at = |name: &str| temporary.path().join(name);
        fs::write(at("file"), "old").unwrap();
        symlink("file", at("link")).unwrap();
        let rewrite = || {
            let modified = fs::metadata(at("file"))?.modified()?;
            fs::write(at("file"), "new")?;
            fs::File::open(at("file"))?.set_modified(modified)
        };
        type Change<'a> = &'a dyn Fn() -> io::Result<()>;
        let changes: [(&str, Aspect, Change<'_>); 6] = [
            ("file", Aspect::Entry, &rewrite),
            ("link", Aspect::Entry, &rewrite),
            ("link", Aspect::Entry, &|| {
                fs::remove_file(at("link")).and_then(|()| symlink("./file", at("link")))
            }),
            ("missing", Aspect::Entry, &|| fs::create_dir(at("missing"))),
            ("", Aspect::Names, &|| fs::rename(at("missing"), at("other"))),
            ("file", Aspect::Entry, &|| fs::remove_file(at("file"))),
        ];
        for (name, aspect, change) in changes {
            let json = Inputs([((at(name), aspect), state(&at(name), aspect))].into()).to_json().unwrap();
            assert!(Inputs::unchanged(&json, &at("project")).is_some(), "{name}");
            change().unwrap();
            assert!(Inputs::unchanged(&json, &at("project")).is_none(), "{name}");
        }
    }
}
