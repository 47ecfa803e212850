//! Encrypts a result with a key that only its inputs give.
//!
//! ```text
//!   the step, the cluster, the contents of the files that the runs have read ──SHA-256──► key
//!   the data and the files of the result ──ChaCha20-Poly1305──► bytes, tag, nonce
//! ```
//!
//! A program can write a password to its disk in any form, so no search of the disks would be enough. But it has got that password from one
//! of these inputs, so whoever can compute the key has it already.
//!
//! Invariant: neither a key nor the digest of a file is stored.
#![expect(clippy::disallowed_methods, reason = "these files are real")]

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};

use ring::aead::{Aad, CHACHA20_POLY1305, LessSafeKey, NONCE_LEN, Nonce, UnboundKey};
use ring::digest::{Context, Digest, SHA256};
use ring::rand::{SecureRandom, SystemRandom};
use serde_json::Value;
use sim_world::fs::inodes::SharedBytes;

/// Makes the keys of one cluster. Later steps have the inputs of earlier ones, so it keeps the digests of files.
#[derive(Default)]
pub(super) struct Keys(BTreeMap<PathBuf, Option<Digest>>);

impl Keys {
    /// The key that depends on `description`, and on the contents of `files`.
    pub(super) fn of<'a>(&mut self, description: &str, files: impl Iterator<Item = &'a Path>) -> Key {
        // The name of a result is a digest of its description too, but without this prefix.
        let mut all = Context::new(&SHA256);
        all.update(format!("key of {} bytes: {description}", description.len()).as_bytes());
        for path in files {
            // The runs could not read such a file either.
            let digest = self.0.entry(path.to_owned()).or_insert_with(|| digest_of(path).ok());
            all.update(digest.as_ref().map_or(&[0; 32], AsRef::as_ref));
        }

        let key = UnboundKey::new(&CHACHA20_POLY1305, all.finish().as_ref());
        Key(LessSafeKey::new(key.expect("a digest has the length of a key")))
    }
}

fn digest_of(path: &Path) -> io::Result<Digest> {
    let mut reader = BufReader::with_capacity(1 << 16, File::open(path)?);
    let mut context = Context::new(&SHA256);
    while let chunk @ [_, ..] = reader.fill_buf()? {
        context.update(chunk);
        let len = chunk.len();
        reader.consume(len);
    }
    Ok(context.finish())
}

pub(super) struct Key(LessSafeKey);

impl Key {
    /// The plain text has each part after its length, and begins with `data`.
    pub(super) fn seal(&self, data: &Value, files: &[SharedBytes]) -> Option<Vec<u8>> {
        let mut bytes = Vec::new();
        for part in [data.to_string().into_bytes()].into_iter().chain(files.iter().map(SharedBytes::to_vec)) {
            bytes.extend_from_slice(&part.len().to_le_bytes());
            bytes.extend_from_slice(&part);
        }

        let mut nonce = [0; NONCE_LEN];
        SystemRandom::new().fill(&mut nonce).ok()?;
        self.0
            .seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut bytes)
            .ok()?;
        bytes.extend_from_slice(&nonce);
        Some(bytes)
    }

    /// The reverse. `None` if the bytes have another key, or are damaged.
    pub(super) fn open(&self, mut bytes: Vec<u8>) -> Option<(Value, Vec<SharedBytes>)> {
        let (sealed, nonce) = bytes.split_last_chunk_mut()?;
        let mut rest: &[u8] =
            self.0.open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), sealed).ok()?;

        let mut parts = std::iter::from_fn(|| {
            let (len, after) = rest.split_first_chunk()?;
            rest = after;
            rest.split_off(..usize::from_le_bytes(*len))
        });
        let data = serde_json::from_slice(parts.next()?).ok()?;
        Some((data, parts.map(|part| SharedBytes::of(part.to_vec())).collect()))
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use serde_json::json;

    use super::*;

    #[test]
    fn only_the_same_description_and_contents_open_a_result() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("password");
        let key = |description: &str, contents: &str| {
            fs::write(&file, contents).unwrap();
            Keys::default().of(description, [&*file].into_iter())
        };
        let parts = [b"disk".to_vec(), Vec::new()];
        let sealed = key("cluster", "first").seal(&json!([1]), &parts.clone().map(SharedBytes::of)).unwrap();

        assert!(key("cluster", "other").open(sealed.clone()).is_none());
        assert!(key("another", "first").open(sealed.clone()).is_none());
        assert!(key("cluster", "first").open(sealed[1..].to_vec()).is_none());

        let (data, files) = key("cluster", "first").open(sealed).unwrap();
        assert_eq!((data, Vec::from_iter(files.iter().map(SharedBytes::to_vec))), (json!([1]), parts.into()));
    }
}
