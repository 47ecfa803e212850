//! The argument that names one run.

use std::fmt;
use std::path::{Path, PathBuf};
use std::str::FromStr;

/// A run to repeat.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SeedOrFile {
    /// The timeline of a seed.
    Seed(u64),
    /// The timeline in a file.
    File(PathBuf),
}

impl fmt::Display for SeedOrFile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Seed(seed) => write!(f, "seed {seed}"),
            Self::File(path) => path.display().fmt(f),
        }
    }
}

impl FromStr for SeedOrFile {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if let Ok(seed) = text.parse()
            && seed < 1 << 63
        {
            Ok(Self::Seed(seed))
        } else if is_json(Path::new(text)) {
            Ok(Self::File(text.into()))
        } else {
            Err("expected a whole number below 2^63 or a file named *.json".to_owned())
        }
    }
}

/// Whether the name ends in `.json`, in any case.
pub(crate) fn is_json(file: &Path) -> bool {
    file.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("json"))
}
