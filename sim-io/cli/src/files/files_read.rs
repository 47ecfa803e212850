//! Checksums of the real files that one run has opened, beyond the [inputs](super::inputs) that its program names.
//!
//! ```text
//!   run ──Tracer──► paths ──► entries: a file of the project, a package, or a folder ──► FilesRead ──► changes, at a replay
//! ```
//!
//! An entry stands for the files below it that no longer entry takes. The entry of a folder has one checksum for the names of its
//! files and one for their contents: a run that takes another course reads other files, which is no change of a file.
//!
//! Invariants: there are at most [`MOST_ENTRIES`] of each class, however many files a run reads; no checksum depends on a secret, or
//! on where the project is.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
#[cfg(unix)]
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::sync::Arc;

use crc32fast::Hasher;
use serde::{Deserialize, Serialize};

use super::inputs::{SECRET, checksum};
use crate::numbers::counted;

const MOST_ENTRIES: usize = 32;

/// More folders than this are summarised in a message.
const FOLDERS_SHOWN: usize = 3;

/// Each folder in these is a package.
const PACKAGE_FOLDERS: [&str; 3] = ["node_modules", "site-packages", "dist-packages"];

/// Finds the real files that runs read.
#[derive(Clone, Debug)]
pub struct Tracer {
    /// The real folder of the project. The paths in it are recorded relative to it.
    pub project: PathBuf,
    /// The files that were opened in preparation of all runs.
    pub earlier: BTreeSet<PathBuf>,
    /// Calls a function, and returns the absolute paths of the files that its runs have opened.
    pub trace: fn(&mut dyn FnMut()) -> BTreeSet<PathBuf>,
}

/// A [`Tracer`], if the program has one, with the files and folders that it leaves out.
#[derive(Clone, Default, Debug)]
pub struct Watch(Option<Arc<(Tracer, Vec<PathBuf>)>>);

impl Watch {
    /// `named` are the inputs and secrets of the program.
    pub(crate) fn new<'a>(tracer: Option<Tracer>, named: impl Iterator<Item = &'a PathBuf>) -> Self {
        Self(
            tracer.map(|tracer| {
                Arc::new((tracer, named.filter_map(|path| path.canonicalize().ok()).collect()))
            }),
        )
    }

    pub(crate) fn can_trace(&self) -> bool {
        self.0.is_some()
    }

    /// Calls `run`, and returns the files that its runs have read.
    pub(crate) fn during(&self, run: &mut dyn FnMut()) -> Files {
        let Some((tracer, named)) = self.0.as_deref() else {
            run();
            return Files::default();
        };
        let mut paths = (tracer.trace)(run);
        paths.extend(tracer.earlier.iter().cloned());
        let is_left_out = |path: &Path| {
            ["/proc", "/sys"].iter().any(|folder| path.starts_with(folder))
                || named.iter().any(|named| path.starts_with(named))
        };
        let file = |path: &PathBuf| {
            let real =
                source_of(path).canonicalize().ok().filter(|real| real.is_file() && !is_left_out(real))?;
            let name =
                real.strip_prefix(&tracer.project).map_or(real.clone(), |rest| Path::new(".").join(rest));
            Some((PathBuf::from(&*name.to_string_lossy()), checksum_unless_secret(&real)))
        };
        Files { checksums: paths.iter().filter_map(file).collect(), project: tracer.project.clone() }
    }
}

/// Python reads `__pycache__/NAME.TAG.pyc` in place of `NAME.py`. That file comes and goes, and differs between machines.
fn source_of(path: &Path) -> PathBuf {
    let name = path.file_name().and_then(|name| name.to_str()?.split('.').next());
    match path.parent().filter(|folder| folder.ends_with("__pycache__")).zip(name) {
        Some((cache, name)) => cache.with_file_name(format!("{name}.py")),
        None => path.to_owned(),
    }
}

/// Programs also read env files and keys that no configuration names.
fn checksum_unless_secret(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    #[cfg(unix)]
    let is_private = path.metadata().is_ok_and(|file| file.mode() & 0o044 == 0);
    #[cfg(not(unix))]
    let is_private = false;
    if is_private || name.starts_with(".env") || name.ends_with(".env") {
        SECRET.to_owned()
    } else {
        checksum(path, &[])
    }
}

/// The files of one run.
#[derive(Default)]
pub(crate) struct Files {
    checksums: BTreeMap<PathBuf, String>,
    project: PathBuf,
}

/// Each has its own limit, so that the libraries of a project do not displace its scripts.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Class {
    Project,
    Package,
    System,
}

/// The class of `file`, and its entry if there is room for all.
fn place_of(file: &Path) -> (Class, PathBuf) {
    let parts: Vec<_> = file.iter().collect();
    match parts.iter().position(|part| PACKAGE_FOLDERS.iter().any(|folder| part == folder)) {
        Some(at) => {
            let has_scope = parts.get(at + 1).is_some_and(|name| name.as_encoded_bytes().starts_with(b"@"));
            (Class::Package, parts.iter().take(at + 2 + usize::from(has_scope)).collect())
        }
        None if file.is_relative() => (Class::Project, file.to_owned()),
        None => (Class::System, file.parent().unwrap_or(file).to_owned()),
    }
}

/// Cuts `paths` at the greatest depth that leaves at most `most` of them.
fn shortened<'a>(paths: impl Iterator<Item = &'a PathBuf>, most: usize) -> BTreeSet<PathBuf> {
    let mut paths: BTreeSet<PathBuf> = paths.cloned().collect();
    let mut depth = paths.iter().map(|path| path.iter().count()).max().unwrap_or(0);
    while paths.len() > most && depth > 1 {
        depth -= 1;
        paths = paths.iter().map(|path| path.iter().take(depth).collect()).collect();
    }
    paths
}

impl Files {
    /// The form for a timeline file.
    pub(crate) fn summary(&self) -> FilesRead {
        let mut classes = BTreeMap::<Class, Vec<PathBuf>>::new();
        for (class, place) in self.checksums.keys().map(|file| place_of(file)) {
            classes.entry(class).or_default().push(place);
        }
        let places = classes.values().flat_map(|places| shortened(places.iter(), MOST_ENTRIES)).collect();
        FilesRead(self.entries(&places).0)
    }

    /// The entries for those of `places` that have files, and the files outside of all.
    fn entries(&self, places: &BTreeSet<PathBuf>) -> (BTreeMap<PathBuf, Entry>, Vec<&PathBuf>) {
        let (mut groups, mut others) = (BTreeMap::<&Path, Vec<_>>::new(), Vec::new());
        for (file, checksum) in &self.checksums {
            match file.ancestors().find(|place| places.contains(*place)) {
                Some(place) => groups.entry(place).or_default().push((&**file, &**checksum)),
                None => others.push(file),
            }
        }
        (
            groups.into_iter().map(|(place, files)| (place.to_owned(), Entry::of(place, &files))).collect(),
            others,
        )
    }

    /// How these differ from the `recorded` ones, in phrases. Changes of contents come first.
    pub(crate) fn changes_since(&self, recorded: &FilesRead) -> Vec<String> {
        let (entries, new) = self.entries(&recorded.0.keys().cloned().collect());
        let (mut changes, mut other_names, mut gone) = (Vec::new(), Vec::new(), Vec::new());
        for (place, was) in &recorded.0 {
            let name = place.display();
            match (was, entries.get(place)) {
                (Entry::File(was), _) if was == SECRET => {}
                (_, Some(Entry::File(now))) if now == SECRET => {}
                (_, Some(now)) if now == was => {}
                (Entry::File(was), Some(Entry::File(now))) => {
                    changes.push(format!("{name} has changed (was {was}, is {now})"));
                }
                (Entry::Folder { names: was, .. }, Some(Entry::Folder { names, files, .. }))
                    if was == names =>
                {
                    changes.push(format!(
                        "{name} has changed (the run reads {} there)",
                        counted(*files, "file")
                    ));
                }
                (_, Some(now)) => other_names.push(format!(
                    "the run reads other files in {name} (was {}, is {})",
                    counted(was.files(), "file"),
                    now.files()
                )),
                (Entry::File(_), None) if !self.project.join(place).exists() => {
                    changes.push(format!("{name} is missing"))
                }
                (_, None) => gone.push((place.clone(), was.files())),
            }
        }
        changes.extend(other_names);
        changes
            .extend(by_folder("now", &new.into_iter().map(|file| (place_of(file).1, 1)).collect::<Vec<_>>()));
        changes.extend(by_folder("no longer", &gone));
        changes
    }
}

/// A few phrases for any number of places with their numbers of files.
fn by_folder(when: &str, places: &[(PathBuf, u64)]) -> Vec<String> {
    let phrase = |folder: PathBuf| {
        let within = places.iter().filter(|(place, _)| place.starts_with(&folder));
        match within.map(|(_, files)| files).sum() {
            1 => format!("the run {when} reads {}", with_one_file(&folder, places)),
            files => format!("the run {when} reads {} in {}", counted(files, "file"), folder.display()),
        }
    };
    let of = |is_relative| {
        let paths = places.iter().map(|(place, _)| place).filter(|place| place.is_relative() == is_relative);
        let folders = shortened(paths, FOLDERS_SHOWN);
        let is_outermost =
            |folder: &&PathBuf| folder.ancestors().skip(1).all(|outer| !folders.contains(outer));
        folders.iter().filter(is_outermost).cloned().collect::<Vec<_>>()
    };
    [true, false].into_iter().flat_map(of).map(phrase).collect()
}

/// Only the files of the project are places of their own.
fn with_one_file(folder: &Path, places: &[(PathBuf, u64)]) -> String {
    let place =
        places.iter().map(|(place, _)| &**place).find(|place| place.starts_with(folder)).unwrap_or(folder);
    let of = if place_of(place).0 == Class::Project { "" } else { "1 file in " };
    format!("{of}{}", place.display())
}

/// The checksums in a timeline file.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct FilesRead(BTreeMap<PathBuf, Entry>);

impl FilesRead {
    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn has_secrets(&self) -> bool {
        self.0.values().any(|entry| matches!(entry, Entry::File(checksum) if checksum == SECRET))
    }
}

/// Written as `CHECKSUM`, or as `FILES NAMES CONTENTS`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
enum Entry {
    File(String),
    Folder { files: u64, names: u32, contents: u32 },
}

impl Entry {
    /// `files` are in `place`, and come with their checksums.
    fn of(place: &Path, files: &[(&Path, &str)]) -> Self {
        if let [(file, checksum)] = files
            && *file == place
        {
            return Self::File((*checksum).to_owned());
        }
        let (mut names, mut contents) = (Hasher::new(), Hasher::new());
        for (file, checksum) in files {
            names.update(file.as_os_str().as_encoded_bytes());
            names.update(b"\0");
            contents.update(checksum.as_bytes());
        }
        Self::Folder { files: files.len() as u64, names: names.finalize(), contents: contents.finalize() }
    }

    fn files(&self) -> u64 {
        match self {
            Self::File(_) => 1,
            Self::Folder { files, .. } => *files,
        }
    }
}

impl fmt::Display for Entry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::File(checksum) => f.write_str(checksum),
            Self::Folder { files, names, contents } => write!(f, "{files} {names:08x} {contents:08x}"),
        }
    }
}

impl FromStr for Entry {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let hex = |digits| u32::from_str_radix(digits, 16).ok();
        let folder = |files: &str, names, contents| {
            Some(Self::Folder {
                files: files.parse::<u32>().ok()?.into(),
                names: hex(names)?,
                contents: hex(contents)?,
            })
        };
        let entry = match text.split(' ').collect::<Vec<_>>()[..] {
            [checksum] => Some(Self::File(checksum.to_owned())),
            [files, names, contents] => folder(files, names, contents),
            _ => None,
        };
        entry.ok_or_else(|| format!("invalid checksums `{text}`"))
    }
}

impl From<Entry> for String {
    fn from(entry: Entry) -> Self {
        entry.to_string()
    }
}

impl TryFrom<String> for Entry {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A script, and `packages` packages of 20 files in `prefix`.
    fn files(prefix: &str, packages: u32) -> Files {
        let names =
            (0..packages * 20).map(|n| format!("{prefix}/node_modules/p{}/lib/{}.js", n / 20, n % 20));
        let checksums = names.chain(["./worker.js".to_owned()]).map(|name| (name.into(), "1".to_owned()));
        Files { checksums: checksums.collect(), project: PathBuf::new() }
    }

    #[test]
    fn thousands_of_files_take_a_few_entries_and_each_change_is_seen() {
        for (packages, entries, place) in [(10, 11, "./node_modules/p3"), (200, 2, "./node_modules")] {
            let mut now = files(".", packages);
            let recorded: FilesRead =
                serde_json::from_value(serde_json::json!(now.summary())).expect("as written");
            assert_eq!((recorded.0.len(), now.changes_since(&recorded).len()), (entries, 0));
            now.checksums.insert("./node_modules/p3/lib/7.js".into(), "2".to_owned());
            let changes = now.changes_since(&recorded);
            assert!(
                matches!(&changes[..], [one] if one.starts_with(&format!("{place} has changed"))),
                "{changes:?}"
            );
        }
    }

    #[test]
    fn bytecode_stands_for_its_source() {
        assert_eq!(source_of(Path::new("/a/__pycache__/jobs.cpython-312.pyc")), Path::new("/a/jobs.py"));
    }

    #[test]
    fn other_files_are_summarised_by_folder() {
        let recorded = files("/old", 10).summary();
        let expected = [
            "the run now reads 200 files in /new/node_modules",
            "the run no longer reads 200 files in /old/node_modules",
        ];
        assert_eq!(files("/new", 10).changes_since(&recorded), expected);
        let mut fewer = files("/old", 10);
        fewer.checksums.remove(Path::new("/old/node_modules/p3/lib/7.js"));
        let expected = ["the run reads other files in /old/node_modules/p3 (was 20 files, is 19)"];
        assert_eq!(fewer.changes_since(&recorded), expected);
    }
}
