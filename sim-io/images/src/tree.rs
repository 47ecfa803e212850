//! A file tree as an index: names, owners, modes and links, with the contents stored elsewhere by digest.
//!
//! The index is used as it is stored, so opening a tree is one read and one hash. Numbers are little-endian.
//!
//! ```text
//! index      number of entries (u32), the entries, the heap
//! entry      ENTRY_BYTES, with the fields at the offsets in `field`
//! span       offset in the heap (u32), length in bytes (u32)
//! children   for each, sorted by name: span of the name, number of the entry (u32)
//! xattrs     for each, sorted by name: span of the name, span of the value
//! ```
//!
//! Entries are numbered breadth first, so equal trees have equal bytes however they were built. `builder` writes
//! an index, and `cache` checks its digest before it gets here.

use std::fmt;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use crate::cache::Cache;
use crate::digest::Digest;

pub(crate) const HEADER_BYTES: usize = 4;
pub(crate) const ENTRY_BYTES: usize = 100;
const CHILD_BYTES: usize = 12;
const XATTR_BYTES: usize = 16;

/// Offsets within an entry.
pub(crate) mod field {
    pub const KIND: usize = 0;
    pub const MODE: usize = 4;
    pub const UID: usize = 8;
    pub const GID: usize = 12;
    pub const LINK_COUNT: usize = 16;
    pub const PARENT: usize = 20;
    pub const SECONDS: usize = 24;
    pub const NANOSECONDS: usize = 32;
    pub const SIZE: usize = 36;
    /// The span of a folder's children or of a link's target.
    pub const BODY: usize = 44;
    pub const XATTRS: usize = 52;
    pub const MAJOR: usize = 60;
    pub const MINOR: usize = 64;
    pub const CONTENTS: usize = 68;
}

/// The type of an [`Entry`]. The numbers are stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "the file types of Unix")]
pub enum Kind {
    Folder = 0,
    File = 1,
    Symlink = 2,
    Fifo = 3,
    Socket = 4,
    CharDevice = 5,
    BlockDevice = 6,
}

/// The attributes that entries of all kinds have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Metadata {
    /// The permission bits, with set-user-id, set-group-id and sticky.
    pub mode: u32,
    /// The owner.
    pub uid: u32,
    /// The group.
    pub gid: u32,
    /// The time of the last change, since 1970.
    pub modified: Duration,
    /// Names and values of extended attributes.
    pub xattrs: Vec<(Vec<u8>, Vec<u8>)>,
}

impl Metadata {
    /// Owned by root, and last changed in 1970.
    pub fn new(mode: u32) -> Self {
        Self { mode, uid: 0, gid: 0, modified: Duration::ZERO, xattrs: Vec::new() }
    }

    /// Sets the owner and the group.
    pub fn owner(self, uid: u32, gid: u32) -> Self {
        Self { uid, gid, ..self }
    }
}

/// The stored bytes of a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Contents {
    /// Their digest.
    pub digest: Digest,
    /// Their number.
    pub size: u64,
}

/// An immutable file tree in a cache.
#[derive(Clone)]
pub struct Tree {
    pub(crate) cache: Cache,
    pub(crate) index: Arc<Index>,
}

pub(crate) struct Index {
    pub digest: Digest,
    pub bytes: Vec<u8>,
}

fn u32_at(bytes: &[u8], offset: usize) -> u32 {
    u32::from_le_bytes([bytes[offset], bytes[offset + 1], bytes[offset + 2], bytes[offset + 3]])
}

impl Tree {
    /// The digest of the index, which covers all names, attributes and contents.
    pub fn digest(&self) -> Digest {
        self.index.digest
    }

    /// The topmost folder.
    pub fn root(&self) -> Entry {
        self.numbered(0)
    }

    /// The entry with this [`Entry::number`].
    pub fn entry(&self, number: u32) -> Option<Entry> {
        (number < self.entry_count()).then(|| self.numbered(number))
    }

    /// The number of entries. The hard links of a file are one entry.
    pub fn entry_count(&self) -> u32 {
        u32_at(&self.index.bytes, 0)
    }

    /// The entry at `path`. Symbolic links and `..` are not followed.
    pub fn get(&self, path: impl AsRef<[u8]>) -> Option<Entry> {
        let mut names = path.as_ref().split(|&byte| byte == b'/').filter(|name| !name.is_empty());
        names.try_fold(self.root(), |folder, name| folder.child(name))
    }

    /// The sum of the sizes of all files.
    pub fn size(&self) -> u64 {
        self.contents().map(|contents| contents.size).sum()
    }

    /// Whether the cache has all contents in their full length. A power loss can leave some shorter.
    pub fn is_complete(&self) -> bool {
        self.contents().all(|contents| self.cache.has(contents))
    }

    /// The contents of all its regular files.
    pub fn contents(&self) -> impl Iterator<Item = Contents> {
        (0..self.entry_count()).filter_map(|number| self.numbered(number).contents())
    }

    pub(crate) fn numbered(&self, number: u32) -> Entry {
        Entry { tree: self.clone(), number }
    }

    /// The part of the heap that the span at the start of `span` refers to.
    fn heap(&self, span: &[u8]) -> &[u8] {
        let start = HEADER_BYTES + self.entry_count() as usize * ENTRY_BYTES + u32_at(span, 0) as usize;
        &self.index.bytes[start..][..u32_at(span, 4) as usize]
    }
}

impl PartialEq for Tree {
    fn eq(&self, other: &Self) -> bool {
        self.digest() == other.digest()
    }
}

impl Eq for Tree {}

impl fmt::Debug for Tree {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Tree({})", self.digest())
    }
}

/// An inode of a [`Tree`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    tree: Tree,
    number: u32,
}

impl Entry {
    /// The tree of the entry.
    pub fn tree(&self) -> &Tree {
        &self.tree
    }

    /// The number within the tree. The root has 0, and hard links share theirs.
    pub fn number(&self) -> u32 {
        self.number
    }

    /// The file type.
    pub fn kind(&self) -> Kind {
        use Kind::*;
        [Folder, File, Symlink, Fifo, Socket, CharDevice, BlockDevice][self.u32(field::KIND) as usize]
    }

    /// See [`Metadata::mode`].
    pub fn mode(&self) -> u32 {
        self.u32(field::MODE)
    }

    /// The owner.
    pub fn uid(&self) -> u32 {
        self.u32(field::UID)
    }

    /// The group.
    pub fn gid(&self) -> u32 {
        self.u32(field::GID)
    }

    /// The time of the last change, since 1970.
    pub fn modified(&self) -> Duration {
        Duration::new(self.u64(field::SECONDS), self.u32(field::NANOSECONDS))
    }

    /// The number of names of a file. A folder has 2, and one more for each subfolder.
    pub fn link_count(&self) -> u32 {
        self.u32(field::LINK_COUNT)
    }

    /// The length of a file or of a link's target. Other kinds have 0.
    pub fn size(&self) -> u64 {
        self.u64(field::SIZE)
    }

    /// The target of a symbolic link.
    pub fn link_target(&self) -> Option<&[u8]> {
        (self.kind() == Kind::Symlink).then(|| self.span(field::BODY))
    }

    /// The major and minor number of a device.
    pub fn device(&self) -> (u32, u32) {
        (self.u32(field::MAJOR), self.u32(field::MINOR))
    }

    /// Names and values of the extended attributes, sorted by name.
    pub fn xattrs(&self) -> Vec<(&[u8], &[u8])> {
        let (rows, _) = self.span(field::XATTRS).as_chunks::<XATTR_BYTES>();
        rows.iter().map(|row| (self.tree.heap(row), self.tree.heap(&row[8..]))).collect()
    }

    /// The attributes, as a builder takes them.
    pub fn metadata(&self) -> Metadata {
        let xattrs = self.xattrs().iter().map(|(name, value)| (name.to_vec(), value.to_vec())).collect();
        Metadata { mode: self.mode(), uid: self.uid(), gid: self.gid(), modified: self.modified(), xattrs }
    }

    /// The folder with the entry's first name. The root is its own parent.
    pub fn parent(&self) -> Entry {
        self.tree.numbered(self.u32(field::PARENT))
    }

    /// The entry of this name in a folder.
    pub fn child(&self, name: &[u8]) -> Option<Entry> {
        let (rows, _) = self.child_rows().as_chunks::<CHILD_BYTES>();
        let found = rows.binary_search_by(|row| self.tree.heap(row).cmp(name)).ok()?;
        Some(self.tree.numbered(u32_at(&rows[found], 8)))
    }

    /// The names and entries in a folder, sorted by name.
    pub fn children(&self) -> impl ExactSizeIterator<Item = (&[u8], Entry)> {
        let (rows, _) = self.child_rows().as_chunks::<CHILD_BYTES>();
        rows.iter().map(|row| (self.tree.heap(row), self.tree.numbered(u32_at(row, 8))))
    }

    /// The contents of a file.
    pub fn contents(&self) -> Option<Contents> {
        let digest = Digest(*self.field(field::CONTENTS).first_chunk()?);
        (self.kind() == Kind::File).then(|| Contents { digest, size: self.size() })
    }

    /// The real file with the contents of a file. It is executable and read-only, and equal files share it.
    pub fn contents_path(&self) -> Option<PathBuf> {
        Some(self.tree.cache.contents_path(self.contents()?.digest))
    }

    fn child_rows(&self) -> &[u8] {
        if self.kind() == Kind::Folder { self.span(field::BODY) } else { &[] }
    }

    fn field(&self, offset: usize) -> &[u8] {
        &self.tree.index.bytes[HEADER_BYTES + self.number as usize * ENTRY_BYTES + offset..]
    }

    fn u32(&self, offset: usize) -> u32 {
        u32_at(self.field(offset), 0)
    }

    fn u64(&self, offset: usize) -> u64 {
        u64::from(self.u32(offset)) | u64::from(self.u32(offset + 4)) << 32
    }

    fn span(&self, offset: usize) -> &[u8] {
        self.tree.heap(self.field(offset))
    }
}
