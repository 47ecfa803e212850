//! Applies a layer to the tree of the layers below it.
//!
//! `.wh.NAME` removes `NAME`, and `.wh..wh..opq` empties its folder. Both concern only lower layers, wherever they stand
//! in their own. So a layer is read whole, and its whiteouts are applied first.

use std::io::{self, Read};

use sim_images::{Cache, Contents, Kind, Metadata, TreeBuilder};

use super::Fallible;
use super::size::Limit;
use super::tar::{self, Header, Type};

const WHITEOUT: &[u8] = b".wh.";
const OPAQUE: &[u8] = b".wh..wh..opq";
/// The prefix of the files in which AUFS kept its own state.
const AUFS: &[u8] = b".wh..wh.";

/// Reads the tar archive `layer` up to its end marker, and stores the contents of its files. `used_bytes` of the
/// `limit` are taken by other layers.
pub(super) fn apply(
    layer: &mut dyn Read,
    tree: &mut TreeBuilder,
    cache: &Cache,
    limit: Limit,
    mut used_bytes: u64,
) -> Fallible<()> {
    let mut additions = Vec::new();
    while let Some(header) = tar::read_header(layer)? {
        used_bytes = used_bytes.saturating_add(header.size);
        limit.check(used_bytes)?;
        let mut contents = None;
        if header.member == Type::Inode(Kind::File) {
            let stored = cache.store(&mut layer.take(header.size))?;
            if stored.size != header.size {
                return Err(tar::truncated().into());
            }
            io::copy(&mut layer.take(tar::padding(header.size)), &mut io::sink())?;
            contents = Some(stored);
        }

        let names: Vec<&[u8]> =
            header.path.split(|&byte| byte == b'/').filter(|name| !matches!(*name, b"" | b".")).collect();
        // Container engines ignore the attributes of the root.
        let Some((&name, folders)) = names.split_last() else { continue };
        let folder = folders.join(&b'/');
        match name.strip_prefix(WHITEOUT) {
            _ if name == OPAQUE => tree.clear(folder),
            _ if names.iter().any(|name| name.starts_with(AUFS)) => {}
            Some(b"" | b"." | b"..") => {
                return Err(format!("invalid whiteout `{}`", header.path.escape_ascii()).into());
            }
            Some(removed) => tree.remove([&folder, &b"/"[..], removed].concat()),
            None if additions.len() == TreeBuilder::MAX_ENTRIES => {
                return Err(format!("it has more than {} entries", TreeBuilder::MAX_ENTRIES).into());
            }
            None => additions.push((header, contents)),
        }
    }
    Ok(additions.into_iter().try_for_each(|(header, contents)| add(tree, header, contents))?)
}

fn add(tree: &mut TreeBuilder, header: Header, contents: Option<Contents>) -> Result<(), sim_images::Error> {
    let Header { path, member, target, metadata, device, .. } = header;
    match (member, contents) {
        (_, Some(contents)) => tree.stored_file(path, metadata, contents),
        (Type::HardLink, _) => tree.hard_link(path, target),
        (Type::Inode(Kind::Folder), _) => tree.folder(path, metadata),
        (Type::Inode(Kind::Symlink), _) => tree.symlink(path, Metadata { mode: 0o777, ..metadata }, target),
        (Type::Inode(kind), _) => tree.special(path, metadata, kind, device),
    }
}
