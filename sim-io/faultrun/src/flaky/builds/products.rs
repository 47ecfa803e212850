//! Keeps what compilers have written in one simulated run, so that later runs find their build up to date.
//!
//! Invariant: nothing else is kept. A file of a test would change the next run, and a stamp of `make` would keep it from testing.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::Duration;

use sim_io::fs::DiskSnapshot;
use sim_io::fs::inodes::SharedBytes;
use sim_process::copy_rules::AddedFile;

use crate::model::cluster::Environment;

/// By their paths.
pub(in crate::flaky) type Files = Vec<(PathBuf, AddedFile)>;

/// Programs that often start a compiler. Python compiles each module that has no current cache.
const BUILDERS: &str =
    "make gmake ninja cmake meson just task cargo go mvn gradle sh bash dash uv tox poetry pytest py.test";
/// ELF, an archive of `ar`, and a class of Java.
const MAGIC: [&[u8]; 3] = [b"\x7fELF", b"!<arch>\n", b"\xca\xfe\xba\xbe"];
/// These belong to a build tool.
const FOLDERS: [&str; 3] = ["__pycache__", "CMakeFiles", ".fingerprint"];
const NAMES: [&str; 3] = [".ninja_deps", ".ninja_log", ".rustc_info.json"];
const EXTENSIONS: [&str; 2] = ["d", "rmeta"];

/// The compiled files of a run.
#[derive(Clone, Default)]
pub(in crate::flaky) struct Products(pub(in crate::flaky) Files);

impl Products {
    /// Those on `disk`. Their times become `later`, since a source can be newer than the date of the run.
    pub(in crate::flaky) fn on(disk: &DiskSnapshot, later: Duration) -> Self {
        let mut files = Files::new();
        disk.visit_written(|path, attributes, bytes| {
            let is_in_folder = path.iter().any(|name| FOLDERS.iter().any(|folder| name == *folder));
            let has_name = NAMES.iter().any(|name| path.ends_with(name))
                || path.extension().is_some_and(|end| EXTENSIONS.iter().any(|known| end == *known));

            if is_in_folder || has_name || MAGIC.iter().any(|magic| bytes.starts_with(magic)) {
                let permissions = attributes.mode & 0o777;
                let file = AddedFile {
                    permissions,
                    modified: attributes.modified + later,
                    bytes: SharedBytes::of(bytes),
                };
                files.push((path.to_owned(), file));
            }
        });
        Self(files)
    }
}

/// Whether a run of `program` is worth making for its products.
pub(in crate::flaky) fn may_compile(program: &Path) -> bool {
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    let mut start = [0; 64];
    let count = std::fs::File::open(program).and_then(|mut file| file.read(&mut start)).unwrap_or(0);
    let first_line = start[..count].split(|byte| *byte == b'\n').next().unwrap_or_default();

    let is_shell_script = first_line.starts_with(b"#!") && first_line.ends_with(b"sh");
    is_shell_script || name.starts_with("python") || BUILDERS.split(' ').any(|builder| builder == name)
}

/// A file that keeps `go test` from answering with the result of an earlier run, as `go clean -testcache` writes it.
pub(in crate::flaky) fn without_cached_results(environment: &Environment) -> Option<(PathBuf, AddedFile)> {
    let below = |name, path| environment.get(name).map(|folder| Path::new(folder).join(path));
    let cache =
        below("GOCACHE", "").or(below("XDG_CACHE_HOME", "go-build")).or(below("HOME", ".cache/go-build"))?;

    let bytes = SharedBytes::of(format!("{}\n", i64::MAX).into_bytes());
    let file = AddedFile { permissions: 0o644, modified: Duration::ZERO, bytes };
    Some((cache.canonicalize().ok()?.join("testexpire.txt"), file))
}
