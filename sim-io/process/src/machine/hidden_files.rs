//! Chooses the real files that a failed program may have needed, among those that it looked for and cannot see.
//!
//! Programs look for many files that they do not need, so advice needs a reason: the error names the file, or it says that some
//! file is missing, or the program gave up right after the look.

use std::path::{Component, Path, PathBuf};

use sim_ordered::CompactSort;

use super::Machine;
use crate::explanation::HiddenFiles;

const SHOWN_FILES: usize = 5;

/// A program that gives up prints its error and exits within about this many system calls.
const CALLS_TO_GIVE_UP: u64 = 100;

/// Beginnings of paths that common libraries try, and do not need.
const OPTIONAL_FILES: [&str; 14] = [
    "/etc/gai.conf",
    "/etc/gss",
    "/etc/host.conf",
    "/etc/krb5.conf",
    "/etc/ld.so.",
    "/etc/locale.alias",
    "/etc/localtime",
    "/etc/selinux",
    "/etc/ssl/openssl.cnf",
    "/etc/timezone",
    "/proc/",
    "/sys/",
    "/usr/lib/ssl/openssl.cnf",
    "/usr/share/locale",
];

/// Programs write there, and a real folder would be read-only.
const WRITTEN_FOLDERS: [&str; 6] = ["/run", "/var/cache", "/var/lock", "/var/log", "/var/run", "/var/tmp"];

/// The files that plausibly caused a failure with this `text`, the most likely first.
pub(super) fn hidden_files(machine: &Machine, text: &str) -> Option<HiddenFiles> {
    let mut files = machine.files.real.hidden();
    files.retain(|file| !WRITTEN_FOLDERS.iter().any(|folder| file.path.starts_with(folder)));
    // A path that was only examined is often one of a search.
    files.compact_sort_by_key(|file| file.was_opened);
    if files.iter().any(|file| is_named(&file.path, text)) {
        files.retain(|file| is_named(&file.path, text));
    } else {
        let (lacks_a_file, calls) = (reports_an_unnamed_file(text), machine.calls.get());
        files.retain(|file| {
            !is_optional(&file.path) && (lacks_a_file || calls - file.call <= CALLS_TO_GIVE_UP)
        });
    }
    let paths: Vec<PathBuf> = files.into_iter().rev().map(|file| file.path).collect();
    let first = needed_for(paths.first()?).to_owned();
    let names: Vec<_> = paths.iter().take(SHOWN_FILES).map(|path| path.to_string_lossy()).collect();
    Some(HiddenFiles { names: names.join(", "), advice: format!("add `.reads({first:?})`"), first })
}

pub(crate) fn is_optional(path: &Path) -> bool {
    OPTIONAL_FILES.iter().any(|optional| path.to_string_lossy().starts_with(optional))
}

/// By its path, or by a file name that is no plain word.
fn is_named(path: &Path, text: &str) -> bool {
    let name = path.file_name().filter(|_| path.extension().is_some()).unwrap_or(path.as_os_str());
    text.contains(&*name.to_string_lossy())
}

fn reports_an_unnamed_file(text: &str) -> bool {
    let is_missing =
        |line: &str| ["no such file", "enoent", "file not found"].iter().any(|words| line.contains(words));
    text.to_lowercase().lines().any(|line| is_missing(line) && !line.contains('/'))
}

/// A library needs the others of its installation: the folder below the last `lib`, as in `/opt/env/lib/dotnet`, or else its own
/// folder. Any other file stands alone.
fn needed_for(path: &Path) -> &Path {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    if !name.contains(".so.") && ![".so", ".dll", ".jar"].iter().any(|end| name.ends_with(end)) {
        return path;
    }
    let is_in_libraries = |folder: &&Path| {
        folder.parent().is_some_and(|parent| parent.ends_with("lib") || parent.ends_with("share"))
    };
    let folder = path.ancestors().skip(1).find(is_in_libraries).or(path.parent());
    // A home folder, or one above it, has much else.
    let depth =
        |folder: &Path| folder.components().filter(|part| matches!(part, Component::Normal(_))).count();
    folder.filter(|folder| depth(folder) >= if folder.is_absolute() { 3 } else { 1 }).unwrap_or(path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_library_stands_for_its_installation() {
        for (file, needed) in [
            ("/opt/env/lib/dotnet/host/fxr/10.0.0/libhostfxr.so", "/opt/env/lib/dotnet"),
            ("/opt/env/lib/libssl.so.3", "/opt/env/lib"),
            ("/home/me/plugin.so", "/home/me/plugin.so"),
            ("plugin.so", "plugin.so"),
            ("/opt/env/lib/dotnet/settings.json", "/opt/env/lib/dotnet/settings.json"),
        ] {
            assert_eq!(needed_for(Path::new(file)), Path::new(needed));
        }
    }
}
