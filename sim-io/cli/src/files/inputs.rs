//! Checksums of the files that runs depend on: configuration, executables, files that are copied into nodes.
//!
//! A checksum tells that a file has changed. It is no protection against a file that was made to have the same one.
//! A short secret can be guessed from its checksum, so secrets are recorded by their names alone.
//! Not here: the checksum of the running executable (`timeline::program_version`).

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, ErrorKind};
use std::path::{Path, PathBuf};

use crc32fast::Hasher;
use serde::{Deserialize, Serialize};

/// Stands in place of the checksum of a secret.
pub(super) const SECRET: &str = "secret";

/// Precedes the name of a container image, whose checksum is its digest. The paths of a program with images start with `.` or `/`.
const IMAGE: &str = "image ";

/// Stands in place of the digest of an image whose programs came from the machine.
const NOT_USED: &str = "not used";

/// The names of container images, with the digests of those that are used.
pub type Digests = Vec<(String, Option<String>)>;

/// The checksum of each input, by its path as the program names it.
#[derive(Clone, PartialEq, Eq, Default, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Inputs(BTreeMap<String, String>);

impl Inputs {
    /// Reads files and folders. One that cannot be read is recorded as such: whether it is needed is up to the program.
    /// The `secrets` count for no checksum, not even that of a folder.
    pub(crate) fn read(paths: &[PathBuf], secrets: &[PathBuf]) -> Self {
        let unread: Vec<_> = secrets.iter().filter_map(|secret| secret.canonicalize().ok()).collect();
        let checksums = paths.iter().map(|path| (path, checksum(path, &unread)));
        let all = checksums.chain(secrets.iter().map(|secret| (secret, SECRET.to_owned())));
        Self(all.map(|(path, checksum)| (path.display().to_string(), checksum)).collect())
    }

    pub(crate) fn with_images(mut self, digests: Digests) -> Self {
        for (name, digest) in digests {
            self.0.insert(format!("{IMAGE}{name}"), digest.unwrap_or_else(|| NOT_USED.to_owned()));
        }
        self
    }

    pub(crate) fn images(&self) -> Digests {
        let image = |(key, digest): (&String, &String)| {
            Some((key.strip_prefix(IMAGE)?.to_owned(), (digest != NOT_USED).then(|| digest.clone())))
        };
        self.0.iter().filter_map(image).collect()
    }

    pub(crate) fn has_secrets(&self) -> bool {
        self.0.values().any(|checksum| checksum == SECRET)
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// How these differ from the `recorded` ones, a phrase for each path.
    pub(crate) fn changes_since(&self, recorded: &Self) -> Vec<String> {
        let (new, gone) = (self.only_image_beyond(recorded), recorded.only_image_beyond(self));
        let replaced = new.zip(gone);
        let changed = self.0.iter().filter_map(|(path, now)| match recorded.0.get(path) {
            _ if now == SECRET => None,
            Some(was) if was == now || was == SECRET => None,
            Some(was) => Some(format!("{path} has changed (was {was}, is {now})")),
            None if now == NOT_USED => None,
            None => Some(match replaced {
                Some((new, gone)) if new == path => format!("{new} takes the place of {gone}"),
                _ => format!("{path} is a new input"),
            }),
        });
        let is_gone =
            |path: &&String| !self.0.contains_key(*path) && replaced.is_none_or(|(_, gone)| gone != *path);
        changed
            .chain(recorded.0.keys().filter(is_gone).map(|path| format!("{path} is no longer an input")))
            .collect()
    }

    /// The image that these use and `other` lacks, if there is exactly one.
    fn only_image_beyond(&self, other: &Self) -> Option<&String> {
        let mut images = self.0.iter().filter(|(key, digest)| {
            key.starts_with(IMAGE) && *digest != NOT_USED && !other.0.contains_key(*key)
        });
        images.next().filter(|_| images.next().is_none()).map(|(key, _)| key)
    }
}

pub(super) fn checksum(path: &Path, unread: &[PathBuf]) -> String {
    let mut hasher = Hasher::new();
    match add(&path.canonicalize().unwrap_or_else(|_| path.to_owned()), unread, &mut hasher) {
        Ok(()) => format!("{:08x}", hasher.finalize()),
        Err(error) if error.kind() == ErrorKind::NotFound => "missing".to_owned(),
        Err(_) => "unreadable".to_owned(),
    }
}

/// False for the words that stand for a file which could not be read.
pub(crate) fn is_checksum(text: &str) -> bool {
    u32::from_str_radix(text, 16).is_ok()
}

/// Adds the bytes of a file, or the names and contents of a folder. Links inside a folder count by their text, since they may
/// form a cycle. Devices and pipes are not read, since they may never end.
#[expect(clippy::disallowed_methods, reason = "inputs are real files")]
fn add(path: &Path, unread: &[PathBuf], hasher: &mut Hasher) -> io::Result<()> {
    if unread.iter().any(|secret| path.starts_with(secret)) {
        return Ok(());
    }
    let kind = fs::metadata(path)?.file_type();
    if kind.is_file() {
        let mut file = BufReader::with_capacity(1 << 16, File::open(path)?);
        while let bytes @ [_, ..] = file.fill_buf()? {
            let count = bytes.len();
            hasher.update(bytes);
            file.consume(count);
        }
    } else if kind.is_dir() {
        let mut entries = fs::read_dir(path)?.collect::<io::Result<Vec<_>>>()?;
        entries.sort_by_key(fs::DirEntry::file_name);
        for entry in entries {
            let mut contents = Hasher::new();
            if entry.file_type()?.is_symlink() {
                contents.update(fs::read_link(entry.path())?.as_os_str().as_encoded_bytes());
            } else {
                add(&entry.path(), unread, &mut contents)?;
            }
            hasher.update(entry.file_name().as_encoded_bytes());
            hasher.update(format!("/{:08x}/", contents.finalize()).as_bytes());
        }
    }
    Ok(())
}

#[cfg(test)]
#[expect(clippy::disallowed_methods, reason = "the files are real ones")]
mod tests {
    use super::*;

    #[test]
    fn changes_of_files_and_inside_folders_are_named() {
        let folder = tempfile::tempdir().expect("a folder");
        let paths = ["file", "folder", "later"].map(|name| folder.path().join(name));
        fs::create_dir_all(paths[1].join("deep")).expect("a folder");
        fs::write(&paths[0], "123456789").expect("written");
        fs::write(paths[1].join("deep/a"), "a").expect("written");
        #[cfg(unix)]
        std::os::unix::fs::symlink("..", paths[1].join("deep/cycle")).expect("a link");
        let before = Inputs::read(&paths, &[]);
        assert_eq!(before.0[&paths[0].display().to_string()], "cbf43926", "the check value of CRC-32");
        assert_eq!(Inputs::read(&paths, &[]).changes_since(&before), [""; 0]);

        fs::rename(paths[1].join("deep/a"), paths[1].join("deep/b")).expect("renamed");
        fs::write(&paths[2], "").expect("written");
        let changes = Inputs::read(&paths[1..], &[]).changes_since(&before);
        let expected =
            ["folder has changed", "later has changed (was missing, is 00000000)", "file is no longer"];
        assert_eq!(changes.len(), expected.len(), "{changes:?}");
        assert!(changes.iter().zip(expected).all(|(change, part)| change.contains(part)), "{changes:?}");
    }
}
