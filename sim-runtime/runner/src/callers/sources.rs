//! The source files of a program: their paths for a reader, and the names of functions that its executable lacks.
//!
//! Invariant: no name is taken from a file that is newer than the executable.

use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{env, fs};

/// What a source file says about a line.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Name {
    Known(String),
    /// The file was edited after the build, so the line may now be in another function.
    Changed(PathBuf),
    Unknown,
}

/// The function around a line. `file` is absolute, or relative to the workspace.
pub(super) fn name_at(file: &str, line: u32) -> Name {
    let here = env::current_dir().unwrap_or_default();
    let path = here.ancestors().map(|folder| folder.join(file)).find(|path| path.is_file());
    let built = env::current_exe().ok().and_then(|executable| modified(&executable));
    path.map_or(Name::Unknown, |path| name_in(path, line, built))
}

fn name_in(path: PathBuf, line: u32, built: Option<SystemTime>) -> Name {
    // cargo decides by the same times whether to build again.
    if modified(&path).zip(built).is_some_and(|(edited, built)| edited > built) {
        return Name::Changed(path);
    }
    let name = fs::read_to_string(path).ok().and_then(|source| function_at(&source, line));
    name.map_or(Name::Unknown, Name::Known)
}

fn modified(path: &Path) -> Option<SystemTime> {
    fs::metadata(path).and_then(|file| file.modified()).ok()
}

/// `file` relative to its workspace.
///
/// Frames have such paths already if the process works in that workspace. In another one, the path would seem to be one of that.
pub(crate) fn relative(file: &str) -> String {
    let path = Path::new(file);
    let is_in_workspace = || env::current_dir().is_ok_and(|here| workspace_of(&here).is_some());
    if !path.is_absolute() || is_in_workspace() {
        return file.to_owned();
    }
    let short = workspace_of(path).and_then(|workspace| path.strip_prefix(workspace).ok()?.to_str());
    short.unwrap_or(file).to_owned()
}

fn workspace_of(path: &Path) -> Option<&Path> {
    path.ancestors().find(|folder| folder.join("Cargo.lock").exists())
}

/// The name of the function around a line, by the indentation of the source.
fn function_at(source: &str, line: u32) -> Option<String> {
    let lines = Vec::from_iter(source.lines().take(line as usize));
    let mut least_indent = usize::MAX;
    for text in lines.into_iter().rev() {
        let code = text.trim_start();
        let indent = text.len() - code.len();
        // The end of a long signature is indented as its beginning is.
        let ends_signature = code.starts_with([')', '{']) || code.starts_with("where");
        if code.is_empty() || code.starts_with("//") || ends_signature || indent >= least_indent {
            continue;
        }
        // A guard is dropped at a closing brace, whose block begins at the same indentation.
        least_indent = if code.starts_with('}') && least_indent == usize::MAX { indent + 1 } else { indent };

        let mut words = code.split([' ', '(', '<']).skip_while(|word| *word != "fn");
        if let Some(name) = words.nth(1).filter(|name| !name.is_empty()) {
            return Some(name.to_owned());
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_that_is_newer_than_the_executable_names_no_function() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/callers/sources.rs");
        let line = line!();
        let name = "a_source_that_is_newer_than_the_executable_names_no_function".to_owned();

        assert_eq!(name_in(path.clone(), line, modified(&path)), Name::Known(name));
        assert_eq!(name_in(path.clone(), line, Some(SystemTime::UNIX_EPOCH)), Name::Changed(path));
    }

    #[test]
    fn the_source_names_the_function_around_a_line() {
        let source = "\
impl Cart {
    pub(crate) async fn add<T>(
        item: T,
    ) -> u8 {
        fn helper() {}
        if full {
            // A fn in a comment.
            report();
        }
    }
}
static LIMIT: u8 = 1;";
        assert_eq!(function_at(source, 8).as_deref(), Some("add"));
        assert_eq!(function_at(source, 10).as_deref(), Some("add"));
        assert_eq!(function_at(source, 5).as_deref(), Some("helper"));
        assert_eq!(function_at(source, 12), None);
    }
}
