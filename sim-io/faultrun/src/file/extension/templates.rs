//! Finds the test templates of Antithesis in the images and mounts of the services.
//!
//! Invariant: each file in a template is a command, has the prefix `helper_`, or gets a note.

use std::collections::BTreeMap;
use std::os::unix::ffi::OsStrExt;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use sim_images::{Entry, Image, Kind};

use crate::file::Reader;
use crate::model::cluster::{Contents, Service};
use crate::model::template::{TEST_FOLDER, Template, TestCommand, Timing};

const HELPER: &str = "helper_";
/// As on Linux.
const MAX_LINKS: u32 = 40;

impl Reader<'_> {
    /// The load that a key has `chosen` takes the place of all templates.
    pub(crate) fn templates(&self, services: &[Service], chosen: Option<&str>) -> Vec<Template> {
        let mut notes = Vec::new();
        let mut templates = find(services, &mut notes);
        if let Some(key) = chosen {
            let replaced = templates.drain(..);
            notes = replaced
                .map(|template| {
                    format!("the test template `{}` is not run, since there is a key `{key}`", template.name)
                })
                .collect();
        }
        notes.into_iter().for_each(|note| self.reading.note(note));
        templates
    }
}

/// The templates of the services that start, sorted by name.
fn find(services: &[Service], notes: &mut Vec<String>) -> Vec<Template> {
    let mut commands: BTreeMap<String, Vec<TestCommand>> = BTreeMap::new();
    for (id, service) in services.iter().enumerate().filter(|(_, service)| !service.is_spare) {
        let files = Files(service);
        for template in files.names(Path::new(TEST_FOLDER)) {
            if files.is_executable(&Path::new(TEST_FOLDER).join(&template)) {
                notes.push(format!(
                    "{TEST_FOLDER}/{template} of `{}` is not run: commands belong in a folder there, such as `main`",
                    service.name
                ));
            }
            for name in files.names(&Path::new(TEST_FOLDER).join(&template)) {
                let path = format!("{TEST_FOLDER}/{template}/{name}");
                let timing = Timing::PREFIXES.iter().find(|(prefix, _)| name.starts_with(prefix));
                match (timing, files.is_executable(Path::new(&path))) {
                    (Some(&(_, timing)), true) => {
                        commands.entry(template.clone()).or_default().push(TestCommand { timing, service: id, path });
                    }
                    (Some(_), false) => notes.push(format!("{path} of `{}` is not run: it is no executable file", service.name)),
                    (None, _) => notes.push(format!(
                        "{path} of `{}` is not run: its name has no prefix such as `parallel_driver_` or `{HELPER}`",
                        service.name
                    )),
                }
            }
        }
    }
    let templates = commands.into_iter().map(|(name, commands)| Template { name, commands });
    let (usable, others): (Vec<_>, Vec<_>) = templates
        .partition(|template| template.commands.iter().any(|command| command.timing.is_under_faults()));
    for Template { name, .. } in others {
        notes.push(format!(
            "the test template `{name}` is not run: it has no driver and no `anytime_` command"
        ));
    }
    usable
}

/// The files of a service before its first start.
struct Files<'a>(&'a Service);

enum File {
    OfImage(Entry),
    Real(PathBuf),
    /// A folder that exists for the mounts below it, or nothing.
    Other,
}

impl Files<'_> {
    /// Without helpers, and sorted. Empty unless `path` is a folder.
    fn names(&self, path: &Path) -> Vec<String> {
        let (path, file) = self.resolve(path);
        let mut names: Vec<String> = match file {
            File::OfImage(entry) => {
                entry.children().map(|(name, _)| String::from_utf8_lossy(name).into_owned()).collect()
            }
            File::Real(real) => {
                let entries = real.read_dir().into_iter().flatten().flatten();
                entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect()
            }
            File::Other => Vec::new(),
        };
        let mounted =
            self.0.volumes.iter().filter_map(|volume| volume.target.strip_prefix(&path).ok()?.iter().next());
        names.extend(mounted.map(|name| name.to_string_lossy().into_owned()));
        names.retain(|name| !name.starts_with(HELPER));
        names.sort();
        names.dedup();
        names
    }

    fn is_executable(&self, path: &Path) -> bool {
        match self.resolve(path).1 {
            File::OfImage(entry) => entry.kind() == Kind::File && entry.mode() & 0o111 != 0,
            File::Real(real) => {
                real.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o111 != 0)
            }
            File::Other => false,
        }
    }

    /// Follows symbolic links as the node will, so that none leads to a real file outside the mounts.
    fn resolve(&self, path: &Path) -> (PathBuf, File) {
        let reversed = |path: &Path| path.iter().rev().map(PathBuf::from).collect::<Vec<_>>();
        let (mut resolved, mut rest, mut links) = (PathBuf::from("/"), reversed(path), 0);
        while let Some(name) = rest.pop() {
            if name == Path::new("..") {
                resolved.pop();
            } else if name != Path::new(".") {
                resolved.push(name);
            }
            let target = match self.at(&resolved) {
                File::OfImage(entry) => {
                    entry.link_target().map(|target| String::from_utf8_lossy(target).into_owned().into())
                }
                File::Real(real) => real.read_link().ok(),
                File::Other => None,
            };
            if let Some(target) = target {
                links += 1;
                if links > MAX_LINKS {
                    return (resolved, File::Other);
                }
                resolved.pop();
                rest.extend(reversed(&target));
            }
        }
        let file = self.at(&resolved);
        (resolved, file)
    }

    /// `path` has no link before its last name.
    fn at(&self, path: &Path) -> File {
        let mounts = self.0.volumes.iter().filter(|volume| path.starts_with(&volume.target));
        let mount = mounts.max_by_key(|volume| volume.target.as_os_str().len());
        match mount.map(|volume| (&volume.contents, &volume.target)) {
            Some((Contents::Real(source), target)) => {
                File::Real(source.iter().chain(path.iter().skip(target.iter().count())).collect())
            }
            None | Some((Contents::OfImage, _)) => {
                let tree = self.0.image.as_ref().map(Image::tree);
                let entry = tree.and_then(|tree| tree.get(path.as_os_str().as_bytes()));
                entry.map_or(File::Other, File::OfImage)
            }
            Some(_) => File::Other,
        }
    }
}
