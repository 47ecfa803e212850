//! Makes a [`Tree`], entry by entry.
//!
//! Paths are resolved in the tree that is being built, as after `chroot`: `..` stops at its root, and symbolic links
//! lead to its own folders. No path reaches the real file system.

use std::io::Read;

use sim_ordered::{CompactSort, OrderedMap};

use crate::cache::Cache;
use crate::error::{Cause, Error};
use crate::tree::{Contents, ENTRY_BYTES, Kind, Metadata, Tree, field};

const ROOT: usize = 0;
// The limits of Linux.
const MAX_NAME_BYTES: usize = 255;
const MAX_PATH_BYTES: usize = 4096;
const MAX_SYMLINKS: usize = 40;

/// A mutable file tree. Each method creates missing parent folders, and replaces an existing entry.
pub struct TreeBuilder {
    cache: Cache,
    /// Removed nodes stay here, unreachable.
    nodes: Vec<Node>,
}

struct Node {
    metadata: Metadata,
    body: Body,
}

enum Body {
    Folder(OrderedMap<Vec<u8>, usize>),
    File(Contents),
    Symlink(Vec<u8>),
    Special(Kind, (u32, u32)),
}

/// The reason why a path is invalid.
type Invalid = &'static str;

/// How a lookup treats the folders on its way.
#[derive(Clone, Copy, PartialEq)]
enum Lookup {
    /// Follows symbolic links, and creates missing folders.
    Create,
    /// Follows symbolic links.
    Follow,
    /// Fails at a symbolic link.
    Literal,
}

impl Node {
    fn folder(metadata: Metadata) -> Self {
        Self { metadata, body: Body::Folder(OrderedMap::new()) }
    }

    fn is_folder(&self) -> bool {
        matches!(self.body, Body::Folder(_))
    }
}

impl TreeBuilder {
    /// Bounds the memory that a hostile archive can take.
    pub const MAX_ENTRIES: usize = 5_000_000;

    /// Starts with an empty root folder.
    pub fn new(cache: &Cache) -> Self {
        Self { cache: cache.clone(), nodes: vec![Node::folder(Metadata::new(0o755))] }
    }

    /// Starts with the entries of `base`, which is a tree of the same cache.
    pub fn on(cache: &Cache, base: &Tree) -> Self {
        let node = |number| {
            let entry = base.numbered(number);
            let body = if let Some(contents) = entry.contents() {
                Body::File(contents)
            } else if let Some(target) = entry.link_target() {
                Body::Symlink(target.to_vec())
            } else if entry.kind() == Kind::Folder {
                Body::Folder(
                    entry.children().map(|(name, child)| (name.to_vec(), child.number() as usize)).collect(),
                )
            } else {
                Body::Special(entry.kind(), entry.device())
            };
            Node { metadata: entry.metadata(), body }
        };
        Self { cache: cache.clone(), nodes: (0..base.entry_count()).map(node).collect() }
    }

    /// Adds a folder. An existing folder keeps its children.
    pub fn folder(&mut self, path: impl AsRef<[u8]>, metadata: Metadata) -> Result<(), Error> {
        match self.find(path.as_ref(), Lookup::Follow) {
            Some(node) if self.nodes[node].is_folder() => {
                self.nodes[node].metadata = metadata;
                Ok(())
            }
            _ => self.add(path.as_ref(), Node::folder(metadata)),
        }
    }

    /// Adds a file, and stores its contents.
    pub fn file(
        &mut self,
        path: impl AsRef<[u8]>,
        metadata: Metadata,
        bytes: &mut dyn Read,
    ) -> Result<(), Error> {
        let contents = self.cache.store(bytes)?;
        self.stored_file(path, metadata, contents)
    }

    /// Adds a file whose contents are in the cache.
    pub fn stored_file(
        &mut self,
        path: impl AsRef<[u8]>,
        metadata: Metadata,
        contents: Contents,
    ) -> Result<(), Error> {
        self.add(path.as_ref(), Node { metadata, body: Body::File(contents) })
    }

    /// Adds a symbolic link.
    pub fn symlink(
        &mut self,
        path: impl AsRef<[u8]>,
        metadata: Metadata,
        target: impl AsRef<[u8]>,
    ) -> Result<(), Error> {
        let (path, target) = (path.as_ref(), target.as_ref());
        if target.is_empty() || target.len() >= MAX_PATH_BYTES || target.contains(&0) {
            return Err(invalid(path, "the target of a link must have 1 to 4095 bytes, none of them zero"));
        }
        self.add(path, Node { metadata, body: Body::Symlink(target.to_vec()) })
    }

    /// Adds a FIFO, a socket, or a device with its major and minor number.
    pub fn special(
        &mut self,
        path: impl AsRef<[u8]>,
        metadata: Metadata,
        kind: Kind,
        device: (u32, u32),
    ) -> Result<(), Error> {
        assert!(!matches!(kind, Kind::Folder | Kind::File | Kind::Symlink), "{kind:?} has its own method");
        self.add(path.as_ref(), Node { metadata, body: Body::Special(kind, device) })
    }

    /// Adds another name for the entry at `existing`.
    pub fn hard_link(&mut self, path: impl AsRef<[u8]>, existing: impl AsRef<[u8]>) -> Result<(), Error> {
        let path = path.as_ref();
        match self.find(existing.as_ref(), Lookup::Follow) {
            None => Err(invalid(path, "the target of the hard link does not exist")),
            Some(node) if self.nodes[node].is_folder() => {
                Err(invalid(path, "a folder cannot have a hard link"))
            }
            Some(node) => self.link(path, node).map_err(|reason| invalid(path, reason)),
        }
    }

    /// Removes the entry at `path`, if there is one, with everything below it. Like a whiteout, it follows no link.
    pub fn remove(&mut self, path: impl AsRef<[u8]>) {
        if let Ok((folder, Some(name))) = self.locate(path.as_ref(), Lookup::Literal) {
            self.children(folder).remove(name);
        }
    }

    /// Empties the folder at `path`, if there is one. It follows no link.
    pub fn clear(&mut self, path: impl AsRef<[u8]>) {
        if let Some(folder) =
            self.find(path.as_ref(), Lookup::Literal).filter(|&node| self.nodes[node].is_folder())
        {
            self.children(folder).clear();
        }
    }

    /// Stores the tree.
    pub fn finish(self) -> Result<Tree, Error> {
        let index = encode(&self.nodes).ok_or_else(|| invalid(b"/", "names and attributes exceed 4 GiB"))?;
        self.cache.add_tree(index)
    }

    fn add(&mut self, path: &[u8], node: Node) -> Result<(), Error> {
        self.push(node).and_then(|node| self.link(path, node)).map_err(|reason| invalid(path, reason))
    }

    fn push(&mut self, node: Node) -> Result<usize, Invalid> {
        if self.nodes.len() >= Self::MAX_ENTRIES {
            return Err("a tree can have at most 5 million entries");
        }
        self.nodes.push(node);
        Ok(self.nodes.len() - 1)
    }

    fn link(&mut self, path: &[u8], node: usize) -> Result<(), Invalid> {
        let (folder, name) = self.locate(path, Lookup::Create)?;
        self.children(folder).insert(name.ok_or("the root must be a folder")?.to_vec(), node);
        Ok(())
    }

    fn children(&mut self, folder: usize) -> &mut OrderedMap<Vec<u8>, usize> {
        match &mut self.nodes[folder].body {
            Body::Folder(children) => children,
            _ => unreachable!("node {folder} is not a folder"),
        }
    }

    /// The node at `path`. A symbolic link at its end is not followed.
    fn find(&mut self, path: &[u8], lookup: Lookup) -> Option<usize> {
        match self.locate(path, lookup).ok()? {
            (folder, Some(name)) => self.children(folder).get(name).copied(),
            (root, None) => Some(root),
        }
    }

    /// The folder that holds `path`, and the name within it. The root has no name.
    fn locate<'p>(&mut self, path: &'p [u8], lookup: Lookup) -> Result<(usize, Option<&'p [u8]>), Invalid> {
        if path.len() > MAX_PATH_BYTES {
            return Err("a path can have at most 4096 bytes");
        }
        // Container engines remove `..` from the text of a path before they follow links.
        let mut names = Vec::new();
        for name in components(path) {
            match name {
                b".." => drop(names.pop()),
                _ => names.push(checked(name)?),
            }
        }
        let last = names.pop();
        let mut remaining: Vec<Vec<u8>> = names.iter().rev().map(|name| name.to_vec()).collect();
        let (mut folder, mut ancestors, mut symlinks) = (ROOT, Vec::new(), 0);
        while let Some(name) = remaining.pop() {
            if name == b".." {
                folder = ancestors.pop().unwrap_or(ROOT);
                continue;
            }
            let child = match self.children(folder).get(&name).copied() {
                Some(child) => child,
                None if lookup != Lookup::Create => return Err("a parent folder does not exist"),
                None => {
                    checked(&name)?;
                    let child = self.push(Node::folder(Metadata::new(0o755)))?;
                    self.children(folder).insert(name, child);
                    child
                }
            };
            match &self.nodes[child].body {
                Body::Folder(_) => ancestors.push(std::mem::replace(&mut folder, child)),
                Body::Symlink(_) if symlinks == MAX_SYMLINKS => {
                    return Err("too many levels of symbolic links");
                }
                Body::Symlink(target) if lookup != Lookup::Literal => {
                    symlinks += 1;
                    if target.starts_with(b"/") {
                        (folder, ancestors) = (ROOT, Vec::new());
                    }
                    remaining.extend(components(target).rev().map(<[u8]>::to_vec));
                }
                _ => return Err("a parent is not a folder"),
            }
        }
        Ok((folder, last))
    }
}

fn components(path: &[u8]) -> impl DoubleEndedIterator<Item = &[u8]> {
    path.split(|&byte| byte == b'/').filter(|name| !matches!(*name, b"" | b"."))
}

fn checked(name: &[u8]) -> Result<&[u8], Invalid> {
    if name.len() > MAX_NAME_BYTES || name.contains(&0) {
        return Err("a name can have at most 255 bytes, none of them zero");
    }
    Ok(name)
}

fn invalid(path: &[u8], reason: Invalid) -> Error {
    Error(Cause::InvalidEntry { path: path[..path.len().min(MAX_NAME_BYTES)].to_vec(), reason })
}

/// A node that is reachable from the root.
struct Reached {
    node: usize,
    parent: u32,
    link_count: u32,
}

/// The reachable nodes in breadth-first order, and the position of each node in that order.
fn number(nodes: &[Node]) -> (Vec<Reached>, Vec<u32>) {
    let mut reached = vec![Reached { node: ROOT, parent: 0, link_count: 2 }];
    // No folder contains the root, so its number also stands for "not reached".
    let mut numbers = vec![0; nodes.len()];
    let mut parent = 0;
    while parent < reached.len() {
        if let Body::Folder(children) = &nodes[reached[parent].node].body {
            for &node in children.values() {
                let is_folder = u32::from(nodes[node].is_folder());
                if numbers[node] == 0 {
                    numbers[node] = reached.len() as u32;
                    reached.push(Reached { node, parent: parent as u32, link_count: is_folder });
                }
                reached[numbers[node] as usize].link_count += 1;
                reached[parent].link_count += is_folder;
            }
        }
        parent += 1;
    }
    (reached, numbers)
}

/// The index that `tree` describes, unless its heap is too large for the spans.
fn encode(nodes: &[Node]) -> Option<Vec<u8>> {
    let (reached, numbers) = number(nodes);
    let mut index = (reached.len() as u32).to_le_bytes().to_vec();
    let mut heap = Vec::new();
    let mut span = |bytes: &[u8]| {
        let span = (heap.len() as u64 | (bytes.len() as u64) << 32).to_le_bytes();
        heap.extend_from_slice(bytes);
        span
    };
    for Reached { node, parent, link_count } in reached {
        let Node { metadata, body } = &nodes[node];
        let mut entry = [0; ENTRY_BYTES];
        let mut set = |offset: usize, bytes: &[u8]| entry[offset..][..bytes.len()].copy_from_slice(bytes);
        let kind = match body {
            Body::Folder(children) => {
                let mut rows = Vec::new();
                for (name, &child) in children.iter() {
                    rows.extend_from_slice(&span(name));
                    rows.extend_from_slice(&numbers[child].to_le_bytes());
                }
                set(field::BODY, &span(&rows));
                Kind::Folder
            }
            Body::File(contents) => {
                set(field::SIZE, &contents.size.to_le_bytes());
                set(field::CONTENTS, &contents.digest.0);
                Kind::File
            }
            Body::Symlink(target) => {
                set(field::SIZE, &(target.len() as u64).to_le_bytes());
                set(field::BODY, &span(target));
                Kind::Symlink
            }
            Body::Special(kind, (major, minor)) => {
                set(field::MAJOR, &major.to_le_bytes());
                set(field::MINOR, &minor.to_le_bytes());
                *kind
            }
        };
        let mut xattrs = metadata.xattrs.clone();
        xattrs.compact_sort();
        let mut rows = Vec::new();
        for (name, value) in &xattrs {
            rows.extend_from_slice(&span(name));
            rows.extend_from_slice(&span(value));
        }
        set(field::XATTRS, &span(&rows));
        set(field::KIND, &(kind as u32).to_le_bytes());
        set(field::MODE, &(metadata.mode & 0o7777).to_le_bytes());
        set(field::UID, &metadata.uid.to_le_bytes());
        set(field::GID, &metadata.gid.to_le_bytes());
        set(field::LINK_COUNT, &link_count.to_le_bytes());
        set(field::PARENT, &parent.to_le_bytes());
        set(field::SECONDS, &metadata.modified.as_secs().to_le_bytes());
        set(field::NANOSECONDS, &metadata.modified.subsec_nanos().to_le_bytes());
        index.extend_from_slice(&entry);
    }
    u32::try_from(heap.len()).ok()?;
    index.extend_from_slice(&heap);
    Some(index)
}
