//! The path of a result: whether it can be written, and how its content is replaced.

use std::fs::{self, File};
use std::io::{self, IsTerminal, Write};
#[cfg(windows)]
use std::os::windows::io::AsHandle;
#[cfg(unix)]
use std::os::{fd::AsFd, unix::fs::MetadataExt};
use std::path::{Path, PathBuf};

use tempfile::NamedTempFile;

use super::identity::Identity;
use super::kind::Kind;
use crate::out::data;
use crate::status::Error;

/// Names the summary of a job in GitHub Actions and its relatives. Other commands add to that file.
const WORKFLOW_SUMMARY: &str = "GITHUB_STEP_SUMMARY";

/// Whether a result for `path` goes to standard output.
pub(crate) fn is_stdout(path: &Path) -> bool {
    ["-", "/dev/stdout"].iter().any(|name| path == Path::new(name))
}

/// A path that a result can be written to.
#[derive(Debug)]
pub struct Destination {
    /// As the user wrote it.
    path: PathBuf,
    sink: Sink,
    kind: Kind,
    /// The file that was found replaceable.
    checked: Option<Identity>,
}

#[derive(Debug)]
enum Sink {
    /// Standard output or error, a device, a pipe, the summary of a workflow.
    Stream(File),
    /// The regular file to replace, symbolic links resolved.
    File(PathBuf),
}

impl Destination {
    pub(super) fn open(path: &Path, kind: Kind) -> Result<Self, Error> {
        let sink = Sink::open(path).map_err(|error| Error::Write(path.to_owned(), error))?;
        let mut destination = Self { path: path.to_owned(), sink, kind, checked: None };
        destination.check_replaceable().map(|()| destination)
    }

    /// Whether it is a regular file with an earlier output of the same kind.
    pub(crate) fn has_earlier_output(&self) -> bool {
        self.checked.is_some()
    }

    /// Whether it is a file that does not exist yet.
    pub(crate) fn is_new_file(&self) -> bool {
        matches!(&self.sink, Sink::File(target) if !target.exists())
    }

    pub(super) fn write(mut self, text: &str) -> Result<(), Error> {
        // A campaign takes hours, in which another file may have got the name.
        self.check_replaceable()?;
        let written = match self.sink {
            Sink::Stream(mut terminal) if terminal.is_terminal() => terminal.write_all(data(text).as_bytes()),
            Sink::Stream(mut file) => file.write_all(text.as_bytes()),
            Sink::File(target) => replace(&target, text.as_bytes()),
        };
        match written {
            Err(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(Error::Write(self.path, error)),
            _ => Ok(()),
        }
    }

    /// Refuses a file that has content, unless it is an earlier output of the same kind.
    fn check_replaceable(&mut self) -> Result<(), Error> {
        let Sink::File(target) = &self.sink else { return Ok(()) };
        let kind = self.kind;
        let identity = Identity::of(target);
        // On Windows, a file that has taken the name has the same identity.
        let is_checked = cfg!(unix) && identity == self.checked;
        if is_checked || !fs::metadata(target).is_ok_and(|file| file.len() > 0) {
            return Ok(());
        }
        let why = match Kind::of_file(target).map_err(|error| Error::Read(self.path.clone(), error))? {
            Some(found) if found == kind => {
                self.checked = identity;
                return Ok(());
            }
            Some(found) => format!("it is {found}, not {kind}"),
            None => format!("it exists, and is not {kind}"),
        };
        Err(refusal(&self.path, &why, "name a new file for the output, or remove this one first"))
    }
}

/// The error for an output by which something would be lost.
pub(super) fn refusal(path: &Path, why: &str, help: &str) -> Error {
    Error::new(format!("cannot write {}: {why}", path.display())).with_help(help)
}

impl Sink {
    fn open(path: &Path) -> io::Result<Self> {
        if is_stdout(path) {
            return duplicate(io::stdout()).map(Self::Stream);
        }
        match File::create_new(path) {
            Ok(_) => return fs::remove_file(path).map(|()| Self::File(path.to_owned())),
            Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
            Err(_) => {}
        }
        let is_summary = |summary: std::ffi::OsString| Identity::of(summary.as_ref()) == Identity::of(path);
        let is_shared = path.is_file() && std::env::var_os(WORKFLOW_SUMMARY).is_some_and(is_summary);
        let file = File::options().write(true).append(is_shared).open(path)?;
        // Replacing the file behind /dev/stderr would lose all that is written there later.
        #[cfg(unix)]
        for standard in [duplicate(io::stdout())?, duplicate(io::stderr())?] {
            let identity = |file: &File| file.metadata().map(|metadata| (metadata.dev(), metadata.ino()));
            if identity(&standard)? == identity(&file)? {
                return Ok(Self::Stream(standard));
            }
        }
        if is_shared || !file.metadata()?.is_file() {
            return Ok(Self::Stream(file));
        }
        let target = fs::canonicalize(path)?;
        check_folder_of(&target)?;
        Ok(Self::File(target))
    }
}

#[cfg(unix)]
fn duplicate(stream: impl AsFd) -> io::Result<File> {
    stream.as_fd().try_clone_to_owned().map(File::from)
}

#[cfg(windows)]
fn duplicate(stream: impl AsHandle) -> io::Result<File> {
    stream.as_handle().try_clone_to_owned().map(File::from)
}

/// Checks that files can be written to `folder`, before the work begins. It need not exist yet.
///
/// # Errors
/// [`Error::Write`].
pub fn check_folder(folder: &Path) -> Result<(), Error> {
    let existing = folder.ancestors().find(|ancestor| ancestor.exists());
    check_folder_of(&existing.unwrap_or(Path::new(".")).join("file"))
        .map_err(|error| Error::Write(folder.to_owned(), error))
}

fn check_folder_of(file: &Path) -> io::Result<()> {
    temporary_beside(file)?.close()
}

/// Writes a result as JSON. It is made only if it has a destination.
///
/// # Errors
/// [`Error::Write`], except for a closed pipe.
pub fn write_json(to: Option<Destination>, value: impl FnOnce() -> serde_json::Value) -> Result<(), Error> {
    write_text(to, || data(&format!("{:#}\n", value())))
}

/// Writes a result as it is. It is made only if it has a destination: the page of a run costs several times as much as its story.
///
/// # Errors
/// [`Error::Write`], except for a closed pipe.
pub fn write_text(to: Option<Destination>, text: impl FnOnce() -> String) -> Result<(), Error> {
    to.map_or(Ok(()), |destination| destination.write(&text()))
}

/// Replaces the content of `target`, or creates it. The folder is not synced: after a power loss, either content is whole.
fn replace(target: &Path, content: &[u8]) -> io::Result<()> {
    let mut temporary = temporary_beside(target)?;
    let file = temporary.as_file_mut();
    file.write_all(content)?;
    if let Ok(old) = fs::metadata(target) {
        file.set_permissions(old.permissions())?;
    }
    file.sync_all()?;
    temporary.persist(target)?;
    Ok(())
}

/// A new file in the folder of `target`. Its name does not end in `.json`, so a corpus never reads it.
fn temporary_beside(target: &Path) -> io::Result<NamedTempFile> {
    // With `tempfile_in`, only the owner could read the result.
    tempfile::Builder::new().make_in(target.with_file_name(""), |path| File::create_new(path))
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "the files are real")]
mod tests {
    use super::*;
    use crate::files::kind::JUNIT_HEAD;

    fn open(path: &Path) -> Option<Destination> {
        Some(Destination::open(path, Kind::JUnit).expect("it can be written"))
    }

    fn names(folder: &Path) -> Vec<String> {
        let entries = fs::read_dir(folder).expect("a folder").map(|entry| entry.expect("readable"));
        let mut names: Vec<_> =
            entries.map(|entry| entry.file_name().to_string_lossy().into_owned()).collect();
        names.sort_unstable();
        names
    }

    #[test]
    fn an_output_that_nobody_has_asked_for_is_not_made() {
        write_text(None, || panic!("a text is made")).expect("nothing is written");
        write_json(None, || panic!("a value is made")).expect("nothing is written");
    }

    #[test]
    fn checking_a_path_creates_and_changes_nothing() {
        let temporary = tempfile::tempdir().expect("a folder");
        let folder = temporary.path();
        let (old, new) = (folder.join("old"), folder.join("new"));
        fs::write(&old, JUNIT_HEAD).expect("written");
        let checked = [&old, &new].map(|path| open(path));
        assert_eq!(
            (names(folder), fs::read(&old).expect("readable")),
            (vec!["old".into()], JUNIT_HEAD.as_bytes().to_vec())
        );
        for destination in checked {
            write_text(destination, || "new\n".into()).expect("written");
        }
        assert_eq!(names(folder), ["new", "old"]);
        assert_eq!(fs::read(&old).expect("readable"), fs::read(&new).expect("readable"));
    }

    #[test]
    #[cfg(unix)] // Modes and symbolic links.
    fn a_replaced_file_keeps_its_permissions_and_the_links_to_it() {
        use std::os::unix::fs::{PermissionsExt, symlink};

        let temporary = tempfile::tempdir().expect("a folder");
        let folder = temporary.path();
        let (file, link) = (folder.join("file"), folder.join("link"));
        fs::write(&file, JUNIT_HEAD).expect("written");
        fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).expect("its owner may");
        symlink("file", &link).expect("linked");
        write_text(open(&link), || "new".into()).expect("written");
        assert!(fs::symlink_metadata(&link).expect("a link").is_symlink());
        assert_eq!(fs::read(&file).expect("readable"), b"new");
        assert_eq!(fs::metadata(&file).expect("readable").permissions().mode() & 0o777, 0o640);
    }

    #[test]
    fn a_missing_folder_is_not_created_by_the_check() {
        let temporary = tempfile::tempdir().expect("a folder");
        let folder = temporary.path();
        check_folder(&folder.join("a/b")).expect("it can be created");
        assert_eq!(names(folder), [""; 0]);
        fs::write(folder.join("file"), "").expect("written");
        check_folder(&folder.join("file/a")).expect_err("a file has no folders");
    }
}
