//! What a power loss leaves.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::{fmt, fs, io};

use sim_io::fs::Image;

pub const SECTOR: usize = 512;

/// Files and folders, by their paths from the root.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct State {
    pub files: BTreeMap<String, Vec<u8>>,
    pub folders: BTreeSet<String>,
}

impl State {
    /// Reads what is below `root`.
    pub fn read(root: &Path) -> io::Result<Self> {
        let (mut state, mut folders) = (Self::default(), vec![String::new()]);
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(root.join(&folder))? {
                let entry = entry?;
                let name = format!("{folder}{}", entry.file_name().display());
                if entry.file_type()?.is_dir() {
                    folders.push(format!("{name}/"));
                    state.folders.insert(name);
                } else {
                    state.files.insert(name, fs::read(entry.path())?);
                }
            }
        }
        Ok(state)
    }

    pub fn has_names_of(&self, other: &Self) -> bool {
        self.folders == other.folders && self.files.keys().eq(other.files.keys())
    }
}

impl From<Image> for State {
    fn from(image: Image) -> Self {
        let name = |path: &Path| path.to_string_lossy()[1..].to_owned();
        Self {
            files: image.files.into_iter().map(|(path, bytes)| (name(&path), bytes)).collect(),
            folders: image.folders.iter().map(|path| name(path)).collect(),
        }
    }
}

/// As in `a=100x+3996_ b= d/`, where `_` is zero.
impl fmt::Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let run = |run: &[u8]| format!("{}{}", run.len(), if run[0] == 0 { '_' } else { run[0] as char });
        let files = self.files.iter().map(|(name, bytes)| {
            format!("{name}={}", bytes.chunk_by(|a, b| a == b).map(run).collect::<Vec<_>>().join("+"))
        });
        let folders = self.folders.iter().map(|name| format!("{name}/"));
        f.write_str(&files.chain(folders).collect::<Vec<_>>().join(" "))
    }
}

/// Whether `other` has the bytes that `file` has in a sector. Behind its end, it counts as zero.
pub fn has_sector(other: &[u8], file: &[u8], sector: usize) -> bool {
    let (start, end) = (sector * SECTOR, ((sector + 1) * SECTOR).min(file.len()));
    let common = end.min(other.len()).max(start);
    other.get(start..common).unwrap_or_default() == &file[start..common]
        && file[common..end] == [0; SECTOR][..end - common]
}
