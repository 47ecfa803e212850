//! The temporary folder of a test.

use std::path::{Path, PathBuf};
use std::{env, fs, io, process};

/// Is removed with its contents at its drop.
pub(super) struct TemporaryFolder(PathBuf);

impl TemporaryFolder {
    pub(super) fn new() -> io::Result<Self> {
        let parent = env::temp_dir().canonicalize()?;
        #[cfg_attr(not(unix), expect(unused_mut, reason = "only Unix has modes"))]
        let mut builder = fs::DirBuilder::new();
        #[cfg(unix)]
        std::os::unix::fs::DirBuilderExt::mode(&mut builder, 0o700);

        // A process with the same id may have crashed, or may run in another container.
        let mut number = 0;
        loop {
            let path = parent.join(format!("sim-test-{}-{number}", process::id()));
            match builder.create(&path) {
                Err(error) if error.kind() == io::ErrorKind::AlreadyExists => number += 1,
                result => return result.map(|()| Self(path)),
            }
        }
    }

    pub(super) fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for TemporaryFolder {
    fn drop(&mut self) {
        // A folder that stays in the directory for temporary files does no harm.
        let _ = fs::remove_dir_all(&self.0);
    }
}
