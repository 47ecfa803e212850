//! The error of this crate.

use std::path::{Path, PathBuf};
use std::{fmt, io};

/// Why an image cannot be found, read or stored.
#[derive(Debug)]
pub struct Error(pub(crate) Cause);

#[derive(Debug)]
pub(crate) enum Cause {
    Missing { name: String },
    InvalidName { name: String, expected: &'static str },
    InvalidDigest(String),
    InvalidConfig(String),
    InvalidEntry { path: Vec<u8>, reason: &'static str },
    NoCacheFolder,
    InUse,
    Damaged(PathBuf),
    Source(io::Error),
    File(PathBuf, io::Error),
}

impl Error {
    /// Whether the cache has no image of this name.
    pub fn is_missing(&self) -> bool {
        matches!(self.0, Cause::Missing { .. })
    }

    /// Whether no image can have this name.
    pub fn is_invalid_name(&self) -> bool {
        matches!(self.0, Cause::InvalidName { .. })
    }

    pub(crate) fn file(path: &Path, error: io::Error) -> Self {
        Self(Cause::File(path.to_owned(), error))
    }

    pub(crate) fn damaged(path: &Path) -> Self {
        Self(Cause::Damaged(path.to_owned()))
    }
}

impl fmt::Display for Error {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.0 {
            Cause::Missing { name } => {
                write!(f, "the image `{name}` is not in the cache: get it with `faultrun pull {name}`")
            }
            Cause::InvalidName { name, expected } => {
                write!(f, "invalid image name `{}`: {expected}", name.escape_debug())
            }
            Cause::InvalidDigest(text) => write!(
                f,
                "invalid digest `{}`: expected `sha256:` and 64 lowercase hexadecimal digits",
                text.escape_debug()
            ),
            Cause::InvalidConfig(reason) => write!(f, "invalid image configuration: {reason}"),
            Cause::InvalidEntry { path, reason } => {
                write!(f, "invalid entry `{}`: {reason}", path.escape_ascii())
            }
            Cause::NoCacheFolder => {
                write!(f, "cannot locate the cache: neither XDG_CACHE_HOME nor HOME is an absolute path")
            }
            Cause::InUse => write!(f, "the cache is in use: try again when other commands have ended"),
            Cause::Damaged(path) => {
                write!(f, "the cache file `{}` is damaged: pull or load the image again", path.display())
            }
            Cause::Source(error) => error.fmt(f),
            Cause::File(path, error) => write!(f, "cannot access `{}`: {error}", path.display()),
        }
    }
}

impl std::error::Error for Error {}
