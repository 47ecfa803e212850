//! What cargo and the test harness give a test, for the node in which its body runs; and what that body has tried there.

use std::path::PathBuf;

/// The folders and the thread of a test.
#[derive(Debug)]
pub struct TestEnvironment {
    /// Real folders that the node has as writable copies, under their own paths. These paths may contain links.
    pub folders: Vec<PathBuf>,
    /// One of them, or a folder within one.
    pub working_folder: PathBuf,
    /// The folder with the test's executable and its debug information, which is readable and not copied, except for those of `folders`
    /// within it. std reads these files for the first backtrace of a process only, and their copies would shift the numbers of the later
    /// files of that one run.
    pub executables: Option<PathBuf>,
    /// The name of the node's first thread.
    pub thread_name: String,
}

/// What the programs of a node have tried, as far as it bears on the real machine.
#[derive(Clone, Default, Debug)]
pub struct Attempts {
    /// They have found no server or host name that the real machine may have.
    pub lacks_server: bool,
    /// The real files that they have looked for and cannot see, without those that libraries merely try.
    pub lacking_files: Vec<PathBuf>,
    /// The real files and folders outside [`TestEnvironment::folders`] whose copies they have used.
    pub copied_files: Vec<PathBuf>,
}
