//! Saved results that their writer has encrypted, such as the disks after a first start.
//!
//! A result is one file, so a new one under the same name leaves nothing of the old one.
//! Not here: the cipher and its keys (`setup/saved` in crate `faultrun`).

use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::cache::{Cache, SAVED};
use crate::digest::Digest;
use crate::error::Error;

impl Cache {
    /// Stores `encrypted` under `name`. The `label` for the user and `data` stay readable. Pruning removes all three.
    pub fn save_sealed(
        &self,
        name: Digest,
        label: &str,
        data: &Value,
        encrypted: &[u8],
    ) -> Result<(), Error> {
        let mut file = self.temporary()?;
        file.append(format!("{}\n", json!({ "label": label, "data": data })).as_bytes())?;
        file.append(encrypted)?;
        file.publish(&self.sealed_path(name), 0o400)
    }

    /// The data under `name`, and a reader of the encrypted bytes. `None` if they are missing or damaged.
    pub fn sealed(&self, name: Digest) -> Option<(Value, impl Read + use<>)> {
        let (mut record, rest) = first_line(&self.sealed_path(name))?;
        Some((record.get_mut("data")?.take(), rest))
    }

    fn sealed_path(&self, name: Digest) -> PathBuf {
        self.path(SAVED, name).with_extension("sealed")
    }
}

/// The record with which any saved result begins, and the rest of its file.
pub(crate) fn first_line(path: &Path) -> Option<(Value, BufReader<File>)> {
    let mut reader = BufReader::new(File::open(path).ok()?);
    let mut line = String::new();
    reader.read_line(&mut line).ok()?;
    Some((serde_json::from_str(&line).ok()?, reader))
}
