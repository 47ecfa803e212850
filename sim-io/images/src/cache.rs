//! The folder that stores images and saved results.
//!
//! ```text
//! v1/                  the number of the format; another format gets another folder
//!   contents/DIGEST    the bytes of a file
//!   trees/DIGEST       the index of a tree
//!   images/DIGEST      {"config": the configuration as text, "tree": digest}
//!   names/DIGEST       {"name": the full name, "image": digest, "tagged": [time, time]}, under the digest of the name
//!   saved/KEY          {"label": text, "trees": [digest], "data": anything}
//!   saved/KEY.sealed   a line with {"label": text, "data": anything}, and then bytes that their writer has encrypted
//!   tmp/               files that are being written
//! ```
//!
//! Every file is written in `tmp` and then renamed, after the files that it refers to. So a command can be killed at
//! any point, and writers need no lock between them. Every user holds a shared lock on `v1`, and `prune` an exclusive one.
//!
//! Only the owner can enter the folders, since images can hold secrets.

use std::fs::{self, File};
use std::io::{ErrorKind, Read, Write};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::SystemTime;
#[cfg(unix)]
use std::{
    fs::{DirBuilder, Permissions},
    os::unix::fs::{DirBuilderExt, PermissionsExt},
};

#[cfg(unix)]
use rustix::fs::{FlockOperation, flock};
use serde_json::{Value, json};
use tempfile::NamedTempFile;

use crate::digest::{Digest, Hasher};
use crate::error::{Cause, Error};
use crate::image::Image;
use crate::name::ImageName;
use crate::tree::{Contents, Index, Tree};

const FORMAT: &str = "v1";
pub(crate) const CONTENTS: &str = "contents";
pub(crate) const TREES: &str = "trees";
pub(crate) const IMAGES: &str = "images";
pub(crate) const NAMES: &str = "names";
pub(crate) const SAVED: &str = "saved";
pub(crate) const TEMPORARY: &str = "tmp";

/// Files up to this size are hashed before they are written, which saves the write if the cache has them.
const CHUNK_BYTES: u64 = 1 << 20;

/// The indexes in use. The hosts and runs of a process share them.
static OPEN_INDEXES: Mutex<Vec<Weak<Index>>> = Mutex::new(Vec::new());

/// An open cache.
#[derive(Clone, Debug)]
pub struct Cache(Arc<Locked>);

#[derive(Debug)]
struct Locked {
    folder: PathBuf,
    #[cfg_attr(not(unix), expect(dead_code, reason = "no cache is opened"))]
    lock: File,
}

/// A result that can be computed again, such as an unpacked layer. Pruning removes it.
#[derive(Clone, Debug, PartialEq)]
pub struct Saved {
    /// Says to the user what this is.
    pub label: String,
    /// The files of the result.
    pub trees: Vec<Tree>,
    /// The rest of the result.
    pub data: Value,
}

/// When a name was given to its present image.
#[derive(Copy, Clone, Debug)]
pub struct Tagged {
    /// The first time.
    pub first: SystemTime,
    /// The latest time.
    pub last: SystemTime,
}

impl Cache {
    /// The folder of the user's cache.
    pub fn user_folder() -> Result<PathBuf, Error> {
        let variable = |name| std::env::var_os(name).map(PathBuf::from).filter(|path| path.is_absolute());
        let base = variable("XDG_CACHE_HOME").or_else(|| Some(variable("HOME")?.join(".cache")));
        Ok(base.ok_or(Error(Cause::NoCacheFolder))?.join("faultrun"))
    }

    /// Opens or creates the user's cache.
    pub fn of_user() -> Result<Self, Error> {
        let folder = Self::user_folder()?;
        // Release bafe595 left the cache open to all. One that is read-only or another user's stays as it is.
        #[cfg(unix)]
        for folder in [folder.join(FORMAT), folder.clone()] {
            if let Ok(mode) = fs::metadata(&folder).map(|status| status.permissions().mode()) {
                let _ = fs::set_permissions(folder, Permissions::from_mode(mode & !0o077));
            }
        }
        Self::open(&folder)
    }

    /// Opens or creates the cache in `folder`. Waits while it is being pruned. Reading needs no permission to write.
    #[cfg(unix)]
    pub fn open(folder: &Path) -> Result<Self, Error> {
        let open = || {
            let folder = std::path::absolute(folder)?.join(FORMAT);
            for part in [CONTENTS, TREES, IMAGES, NAMES, SAVED, TEMPORARY] {
                DirBuilder::new().recursive(true).mode(0o700).create(folder.join(part))?;
            }
            let cache = Self(Arc::new(Locked { lock: File::open(&folder)?, folder }));
            // If the cache is read-only or in use, a later command does that.
            _ = cache.remove_unencrypted_results();
            rustix::io::retry_on_intr(|| flock(&cache.0.lock, FlockOperation::LockShared))?;
            Ok(cache)
        };
        open().map_err(|error| Error::file(folder, error))
    }

    /// Fails: only nodes use images, and the cache relies on the modes and locks of Unix.
    #[cfg(not(unix))]
    pub fn open(folder: &Path) -> Result<Self, Error> {
        Err(Error::file(folder, std::io::Error::new(ErrorKind::Unsupported, "images need Linux")))
    }

    pub(crate) fn exists(folder: &Path) -> bool {
        folder.join(FORMAT).exists()
    }

    /// Fails if the cache is open elsewhere. The shared lock is lost in either case.
    pub(crate) fn lock_exclusively(&self) -> Result<(), Error> {
        #[cfg(not(unix))]
        return Err(Error(Cause::InUse));
        #[cfg(unix)]
        match flock(&self.0.lock, FlockOperation::NonBlockingLockExclusive) {
            Ok(()) => Ok(()),
            Err(rustix::io::Errno::WOULDBLOCK) => Err(Error(Cause::InUse)),
            Err(error) => Err(Error::file(&self.0.folder, error.into())),
        }
    }

    /// The image of this name.
    pub fn image(&self, name: &ImageName) -> Result<Image, Error> {
        let path = self.name_path(name);
        let record = read_record(&path)?.ok_or_else(|| Error(Cause::Missing { name: name.to_string() }))?;
        self.image_by_digest(digest_in(&record["image"], &path)?)
    }

    /// The image with this [`Image::digest`].
    pub fn image_by_digest(&self, digest: Digest) -> Result<Image, Error> {
        let path = self.path(IMAGES, digest);
        let record = read_record(&path)?.ok_or_else(|| Error(Cause::Missing { name: digest.to_string() }))?;
        let config = record["config"].as_str().filter(|config| Digest::of(config.as_bytes()) == digest);
        Image::new(
            config.ok_or_else(|| Error::damaged(&path))?,
            self.tree(digest_in(&record["tree"], &path)?)?,
        )
    }

    /// Stores an image. `config` is its configuration as a registry stores it, and describes the layers of `tree`.
    pub fn add_image(&self, config: &str, tree: &Tree) -> Result<Image, Error> {
        let image = Image::new(config, tree.clone())?;
        let record = json!({ "config": config, "tree": tree.digest().to_string() });
        self.write(&self.path(IMAGES, image.digest()), record.to_string().as_bytes())?;
        Ok(image)
    }

    /// Stores and names an image that has no layers. `config` has keys such as `Cmd` and `Env`.
    pub fn add_test_image(&self, name: &str, tree: &Tree, config: &Value) -> Result<Image, Error> {
        let config = json!({ "config": config, "tree": tree.digest().to_string() });
        let image = self.add_image(&config.to_string(), tree)?;
        self.tag(&name.parse()?, &image)?;
        Ok(image)
    }

    /// Makes `name` refer to `image`.
    pub fn tag(&self, name: &ImageName, image: &Image) -> Result<(), Error> {
        let earlier = self.tagged(name).filter(|_| self.image(name).is_ok_and(|earlier| earlier == *image));
        let now = SystemTime::now();
        let tagged = [earlier.map_or(now, |earlier| earlier.first), now];
        let record =
            json!({ "name": format!("{name:#}"), "image": image.digest().to_string(), "tagged": tagged });
        self.write(&self.name_path(name), record.to_string().as_bytes())
    }

    /// The times of [`Cache::tag`]. For a record of release bafe595, both are the time of its file.
    pub fn tagged(&self, name: &ImageName) -> Option<Tagged> {
        let path = self.name_path(name);
        let recorded = serde_json::from_value(read_record(&path).ok()??["tagged"].take()).ok();
        let [first, last] = recorded.or_else(|| Some([fs::metadata(&path).ok()?.modified().ok()?; 2]))?;
        Some(Tagged { first, last })
    }

    /// Removes a name. Its image stays until the cache is pruned.
    pub(crate) fn untag(&self, name: &ImageName) -> Result<(), Error> {
        let path = self.name_path(name);
        fs::remove_file(&path).map_err(|error| Error::file(&path, error))
    }

    /// Stores a result under `key`, the digest of everything that it depends on.
    pub fn save(&self, key: Digest, saved: &Saved) -> Result<(), Error> {
        let trees: Vec<String> = saved.trees.iter().map(|tree| tree.digest().to_string()).collect();
        let record = json!({ "label": saved.label, "trees": trees, "data": saved.data });
        self.write(&self.path(SAVED, key), record.to_string().as_bytes())
    }

    /// The result under `key`. A damaged one counts as missing, so that it is computed again.
    pub fn saved(&self, key: Digest) -> Result<Option<Saved>, Error> {
        let path = self.path(SAVED, key);
        let mut record = match read_record(&path) {
            Ok(Some(record)) => record,
            Ok(None) | Err(Error(Cause::Damaged(_))) => return Ok(None),
            Err(error) => return Err(error),
        };
        let tree = |digest| self.tree(digest_in(digest, &path).ok()?).ok().filter(Tree::is_complete);
        let trees = record["trees"].as_array().and_then(|trees| trees.iter().map(tree).collect());
        let label = record["label"].as_str().map(str::to_owned);
        Ok(trees.zip(label).map(|(trees, label)| Saved { label, trees, data: record["data"].take() }))
    }

    /// The tree with this [`Tree::digest`].
    pub fn tree(&self, digest: Digest) -> Result<Tree, Error> {
        let mut open = OPEN_INDEXES.lock().unwrap_or_else(PoisonError::into_inner);
        open.retain(|index| index.strong_count() > 0);
        if let Some(index) = open.iter().filter_map(Weak::upgrade).find(|index| index.digest == digest) {
            return Ok(Tree { cache: self.clone(), index });
        }
        let path = self.path(TREES, digest);
        let bytes = read(&path)?.filter(|bytes| Digest::of(bytes) == digest);
        let index = Arc::new(Index { digest, bytes: bytes.ok_or_else(|| Error::damaged(&path))? });
        open.push(Arc::downgrade(&index));
        Ok(Tree { cache: self.clone(), index })
    }

    pub(crate) fn add_tree(&self, bytes: Vec<u8>) -> Result<Tree, Error> {
        let digest = Digest::of(&bytes);
        self.write(&self.path(TREES, digest), &bytes)?;
        Ok(Tree { cache: self.clone(), index: Arc::new(Index { digest, bytes }) })
    }

    /// Stores the bytes of a file.
    pub fn store(&self, source: &mut dyn Read) -> Result<Contents, Error> {
        let (mut hasher, mut size, mut chunk) = (Hasher::default(), 0, Vec::with_capacity(1 << 16));
        let mut file = None;
        loop {
            chunk.clear();
            let read = source.take(CHUNK_BYTES).read_to_end(&mut chunk);
            size += read.map_err(|error| Error(Cause::Source(error)))? as u64;
            hasher.update(&chunk);
            if (chunk.len() as u64) < CHUNK_BYTES {
                break;
            }
            let mut started = file.map_or_else(|| self.temporary(), Ok)?;
            started.append(&chunk)?;
            file = Some(started);
        }
        let contents = Contents { digest: hasher.finish(), size };
        if !self.has(contents) {
            let mut file = file.map_or_else(|| self.temporary(), Ok)?;
            file.append(&chunk)?;
            file.publish(&self.contents_path(contents.digest), 0o500)?;
        }
        Ok(contents)
    }

    pub(crate) fn has(&self, contents: Contents) -> bool {
        fs::metadata(self.contents_path(contents.digest)).is_ok_and(|file| file.len() == contents.size)
    }

    /// Creates an empty file on the cache's file system.
    pub fn temporary(&self) -> Result<Temporary, Error> {
        let folder = self.part(TEMPORARY);
        NamedTempFile::new_in(&folder).map(Temporary).map_err(|error| Error::file(&folder, error))
    }

    fn write(&self, path: &Path, bytes: &[u8]) -> Result<(), Error> {
        let mut file = self.temporary()?;
        file.append(bytes)?;
        file.publish(path, 0o400)
    }

    pub(crate) fn part(&self, part: &str) -> PathBuf {
        self.0.folder.join(part)
    }

    pub(crate) fn path(&self, part: &str, digest: Digest) -> PathBuf {
        self.part(part).join(digest.hex())
    }

    pub(crate) fn contents_path(&self, digest: Digest) -> PathBuf {
        self.path(CONTENTS, digest)
    }

    fn name_path(&self, name: &ImageName) -> PathBuf {
        self.path(NAMES, Digest::of(format!("{name:#}").as_bytes()))
    }
}

/// A file in the cache that is removed when this is dropped.
#[derive(Debug)]
pub struct Temporary(NamedTempFile);

impl Temporary {
    /// The file, open for reading and writing.
    pub fn file(&self) -> &File {
        self.0.as_file()
    }

    /// The path of the file.
    pub fn path(&self) -> &Path {
        self.0.path()
    }

    /// Writes `bytes` at the file's position.
    pub fn append(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.file().write_all(bytes).map_err(|error| Error::file(self.path(), error))
    }

    #[cfg_attr(not(unix), expect(unused_variables, reason = "files have no modes"))]
    pub(crate) fn publish(self, destination: &Path, mode: u32) -> Result<(), Error> {
        let (file, path) = self.0.into_parts();
        let failed = |error| Error::file(destination, error);
        #[cfg(unix)]
        file.set_permissions(Permissions::from_mode(mode)).map_err(failed)?;
        // Linux does not execute a file that is open for writing.
        drop(file);
        path.persist(destination).map_err(|error| failed(error.error))
    }
}

fn read(path: &Path) -> Result<Option<Vec<u8>>, Error> {
    match fs::read(path) {
        Ok(bytes) => Ok(Some(bytes)),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Error::file(path, error)),
    }
}

pub(crate) fn read_record(path: &Path) -> Result<Option<Value>, Error> {
    let parse = |bytes: Vec<u8>| serde_json::from_slice(&bytes).ok().filter(Value::is_object);
    read(path)?.map(|bytes| parse(bytes).ok_or_else(|| Error::damaged(path))).transpose()
}

pub(crate) fn digest_in(value: &Value, path: &Path) -> Result<Digest, Error> {
    value.as_str().and_then(|text| text.parse().ok()).ok_or_else(|| Error::damaged(path))
}
