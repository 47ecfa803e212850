//! The outputs of one command: none replaces an input, and no two share a file.
//!
//! Files are compared by identity, so links and other spellings of a path make no difference.
//! Not here: the rule that an output replaces only an earlier one of its kind (`destination.rs`).

use std::path::{Path, PathBuf};

use super::destination::{Destination, check_folder, is_stdout, refusal};
use super::identity::Identity;
use super::kind::Kind;
use crate::status::Error;

/// The files that a command reads and writes. It names them all before its work begins, in any order.
#[derive(Default, Debug)]
pub struct Outputs {
    inputs: Vec<(Identity, PathBuf)>,
    outputs: Vec<(Identity, PathBuf)>,
}

impl Outputs {
    /// Checks that an output of `kind` may be written to `path`. The file does not change until it is written.
    ///
    /// # Errors
    /// If it cannot be written, or something would be lost.
    pub fn open(&mut self, path: Option<&Path>, kind: Kind) -> Result<Option<Destination>, Error> {
        let Some(path) = path else { return Ok(None) };
        self.reserve(path)?;
        Destination::open(path, kind).map(Some)
    }

    /// The same for a folder, which need not exist yet.
    pub(crate) fn folder(&mut self, folder: &Path) -> Result<(), Error> {
        check_folder(folder)?;
        self.reserve(folder)
    }

    /// Notes that the command may write `path`.
    pub(crate) fn reserve(&mut self, path: &Path) -> Result<(), Error> {
        let Some(identity) = Identity::of(path).filter(|_| !is_stdout(path)) else { return Ok(()) };
        if let Some((_, input)) = self.inputs.iter().find(|(other, _)| *other == identity) {
            return Err(replaces_input(path, input));
        }
        if let Some((_, other)) = self.outputs.iter().find(|(other, _)| *other == identity) {
            let why = format!("another output of this command goes there{}", also_named(path, other));
            return Err(refusal(path, &why, "give each output a name of its own"));
        }
        self.outputs.push((identity, path.to_owned()));
        Ok(())
    }

    /// Notes that the command reads `input`.
    pub(crate) fn spare(&mut self, input: &Path) -> Result<(), Error> {
        let Some(identity @ Identity::File { .. }) = Identity::of(input) else { return Ok(()) };
        if let Some((_, output)) = self.outputs.iter().find(|(other, _)| *other == identity) {
            return Err(replaces_input(output, input));
        }
        self.inputs.push((identity, input.to_owned()));
        Ok(())
    }
}

/// Writes a file whose name the command has chosen in the course of its work.
///
/// # Errors
/// If it cannot be written, or is a file of another kind.
pub fn save(path: &Path, kind: Kind, text: &str) -> Result<(), Error> {
    Destination::open(path, kind)?.write(text)
}

fn replaces_input(output: &Path, input: &Path) -> Error {
    let why = format!("it is an input of this command{}", also_named(output, input));
    refusal(output, &why, "name another file for the output")
}

fn also_named(path: &Path, other: &Path) -> String {
    if path == other { String::new() } else { format!(" (as {})", other.display()) }
}
