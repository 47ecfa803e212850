//! The real machine's programs under `/.tools`, for a debugger's command in an image that lacks them.
//!
//! They run with the real machine's linker and libraries, whatever the image has.
#![expect(clippy::disallowed_methods, reason = "the programs are real")]

use std::fs;
use std::path::{Path, PathBuf};

use sim_guard::unwatched;

use crate::machine::Machine;
use crate::native::interpreter::interpreter;

/// It is appended to the image's `PATH`.
pub(crate) const SEARCH_PATH: &str = ":/.tools/links:/.tools/bin";
pub(crate) const LINKER: &str = "/.tools/ld.so";

const FOLDER: &str = "/.tools";
const LIBRARIES: &str = "/.tools/lib";

pub(super) fn add(machine: &Machine) {
    let mut grants = machine.files.real.grants.borrow_mut();
    unwatched(|| {
        let programs = Path::new("/usr/bin");
        grants.bind(Path::new("/.tools/bin"), programs);
        // An absolute link would be followed in the image. The shell is in `/bin` on some systems.
        let entries = fs::read_dir(programs).into_iter().flatten().flatten().map(|entry| entry.path());
        let links = entries.filter(|path| fs::read_link(path).is_ok_and(|target| target.is_absolute()));
        for path in links.chain(["/bin/sh".into()]) {
            grants.bind(&Path::new("/.tools/links").join(path.file_name().unwrap_or_default()), &path);
        }
        let linker = fs::File::open("/bin/sh").ok().as_ref().and_then(interpreter);
        if let Some(linker) = linker.and_then(|path| path.canonicalize().ok()) {
            grants.bind(Path::new(LINKER), &linker);
            grants.bind(Path::new(LIBRARIES), linker.parent().unwrap_or(&linker));
        }
    });
}

/// The words that start `program` with [`LINKER`], if it is one of the tools.
pub(crate) fn command(program: &Path) -> Option<[PathBuf; 5]> {
    let words =
        [LINKER.as_ref(), "--inhibit-cache".as_ref(), "--library-path".as_ref(), LIBRARIES.as_ref(), program];
    program.starts_with(FOLDER).then(|| words.map(Path::to_owned))
}
