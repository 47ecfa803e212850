//! Keeps what compilers have written in one simulated run, so that later runs find their build up to date.
//!
//! Invariant: nothing else is kept. A file of a test would change the next run, and a stamp of `make` would keep it from testing.

use std::io::Read;
use std::path::{Path, PathBuf};
use std::time::Duration;

use faultrun_common::Environment;
use sim_process::copy_rules::AddedFile;
use sim_runtime::cargo;
use sim_world::fs::DiskSnapshot;
use sim_world::fs::inodes::SharedBytes;

/// By their paths.
pub(crate) type Files = Vec<(PathBuf, AddedFile)>;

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
pub(crate) struct Products(pub(crate) Files);

impl Products {
    /// Those on `disk`. Their times become `later`, since a source can be newer than the date of the run.
    pub(crate) fn on(disk: &DiskSnapshot, later: Duration) -> Self {
        let mut files = Files::new();
        disk.visit_written(|path, attributes, bytes| {
            let is_in_folder = path.iter().any(|name| FOLDERS.iter().any(|folder| name == *folder))
                || path.parent().is_some_and(|folder| cargo::unit_of(folder, "fingerprint").is_some());
            let has_name = NAMES.iter().any(|name| path.ends_with(name))
                || path.extension().is_some_and(|end| EXTENSIONS.iter().any(|known| end == *known));

            // The entries of Go's cache are named by a hash of 64 digits.
            let is_of_go =
                path.file_name().is_some_and(|name| name.len() == 66 && name.as_encoded_bytes()[64] == b'-');

            if is_in_folder || is_of_go || has_name || MAGIC.iter().any(|magic| bytes.starts_with(magic)) {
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

    /// Only the caches of Python. They change nothing but the time that a run takes.
    pub(crate) fn bytecode(&self) -> Self {
        let is_bytecode = |path: &Path| path.parent().is_some_and(|folder| folder.ends_with(FOLDERS[0]));
        Self(self.0.iter().filter(|(path, _)| is_bytecode(path)).cloned().collect())
    }

    /// Whether a program that a run has started as `program` may be one of them.
    pub(crate) fn may_contain(&self, program: &Path) -> bool {
        self.0.iter().any(|(path, _)| path.file_name() == program.file_name())
    }
}

/// Whether `program` is one that a build starts, and so is no test. `x86_64-linux-gnu-gcc-12` is one.
pub(crate) fn is_build_tool(program: &Path, products: &Products) -> bool {
    const TOOLS: &str = "cc gcc g++ c++ clang clang++ cc1 cc1plus collect2 lto1 lto as ld lld mold ar ranlib strip objcopy \
        rustc javac compile link asm cgo vet buildid cmake make gmake pkg pkgconf uname sh dash bash mkdir rm mv cp ln touch";
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    let is_known = name.split(['-', '.']).any(|part| TOOLS.split_whitespace().any(|tool| tool == part));

    let is_installed = ["/usr", "/bin", "/opt", "/nix"].iter().any(|folder| program.starts_with(folder))
        || program.iter().any(|folder| ["bin", "tool", "libexec"].iter().any(|known| folder == *known));
    name.replace('_', "-").starts_with("build-script-")
        || is_known && is_installed && !products.may_contain(program)
}

/// Whether a run of `program` is worth making for its products.
pub(crate) fn may_compile(program: &Path) -> bool {
    let name = program.file_name().unwrap_or_default().to_string_lossy();
    let mut start = [0; 64];
    let count = std::fs::File::open(program).and_then(|mut file| file.read(&mut start)).unwrap_or(0);
    let first_line = start[..count].split(|byte| *byte == b'\n').next().unwrap_or_default();

    let is_shell_script = first_line.starts_with(b"#!") && first_line.ends_with(b"sh");
    is_shell_script || name.starts_with("python") || BUILDERS.split(' ').any(|builder| builder == name)
}

/// A file that keeps `go test` from answering with the result of an earlier run, as `go clean -testcache` writes it.
pub(crate) fn without_cached_results(environment: &Environment) -> Option<(PathBuf, AddedFile)> {
    let below = |name, path| environment.get(name).map(|folder| Path::new(folder).join(path));
    let cache =
        below("GOCACHE", "").or(below("XDG_CACHE_HOME", "go-build")).or(below("HOME", ".cache/go-build"))?;

    let bytes = SharedBytes::of(format!("{}\n", i64::MAX).into_bytes());
    let file = AddedFile { permissions: 0o644, modified: Duration::ZERO, bytes };
    Some((cache.canonicalize().ok()?.join("testexpire.txt"), file))
}
