//! The files that a debugger needs beside a core file, where the real machine does not have them under the node's paths.
//!
//! Invariant: paths come from the program. Nothing is written outside the given folder, and no file is replaced.

use std::fs::{self, File};
use std::io;
use std::path::{Component, Path, PathBuf};

use sim_binary::{SEGMENT_BYTES, Segment};
use sim_guard::unwatched;
use sim_ordered::OrderedMap;
use sim_process::inspect::ProcessView;

use crate::binary::elf::Elf;
use crate::bytes::{text_at, u64_at};
use crate::core_file::is_backed;

/// The most entries that are read from a list in memory, which may be damaged.
const MAX_ENTRIES: usize = 4_096;

/// Whether a debugger needs [`write_sysroot`] to find the program and its libraries.
pub fn needs_sysroot(process: &ProcessView) -> bool {
    let is_there = |path: &Path, real: &Path| path.canonicalize().is_ok_and(|it| it == real);
    files(process).iter().any(|(path, real)| !unwatched(|| is_there(path, real)))
}

/// Copies the files that `process` has mapped into `folder`, under the node's paths, with the debug files that its image has.
/// gdb reads them after `set sysroot FOLDER`. The program is at `process.executable()` below the folder.
///
/// # Errors
/// Those of the file system, also if the folder has one of the files already.
pub fn write_sysroot(process: &ProcessView, folder: &Path) -> io::Result<()> {
    let mut files = files(process);
    unwatched(|| {
        let debug_paths: Vec<_> = files.values().filter_map(|real| Elf::open(real)?.debug_path()).collect();
        files.extend(
            debug_paths.iter().filter_map(|path| Some((PathBuf::from(path), process.file_of_image(path)?))),
        );
        let mut copies: OrderedMap<PathBuf, &Path> = OrderedMap::new();
        for (path, real) in &files {
            let Some(place) = prepare_place(folder, path)?.filter(|it| !copies.contains_key(it)) else {
                continue;
            };
            let earlier = copies.iter().find(|(_, known)| **known == real);
            if earlier.is_none_or(|(copy, _)| fs::hard_link(copy, &place).is_err()) {
                #[expect(clippy::disallowed_methods, reason = "programs are real files")]
                io::copy(&mut File::open(real)?, &mut File::create_new(&place)?)?;
            }
            copies.insert(place, real);
        }
        Ok(())
    })
}

/// Makes the folders through which `path` leads below `root`. `None` if it leaves the root.
fn prepare_place(root: &Path, path: &Path) -> io::Result<Option<PathBuf>> {
    let mut below = PathBuf::new();
    for component in path.components() {
        fs::create_dir_all(root.join(&below))?;
        match component {
            Component::Normal(name) => below.push(name),
            Component::ParentDir if !below.pop() => return Ok(None),
            _ => {}
        }
    }
    Ok(path.file_name().map(|_| root.join(below)))
}

/// The real file for each path by which a debugger looks for a mapped file.
pub(crate) fn files(process: &ProcessView) -> OrderedMap<PathBuf, PathBuf> {
    let mut mappings = process.mappings();
    mappings.retain(is_backed);
    let mut files: OrderedMap<_, _> =
        mappings.iter().filter_map(|it| it.path.clone().zip(it.real.clone())).collect();
    // The dynamic linker knows a library by the link through which it has found it.
    for (name, address) in libraries(process).unwrap_or_default() {
        let mapping = mappings.iter().find(|mapping| mapping.range.contains(&address));
        files.extend(mapping.filter(|_| name.has_root()).and_then(|it| Some((name, it.real.clone()?))));
    }
    files
}

/// The list of the dynamic linker: the name of each library, and an address in it.
fn libraries(process: &ProcessView) -> Option<Vec<(PathBuf, u64)>> {
    const AT_PHDR: u64 = 3;
    const AT_PHNUM: u64 = 5;
    const PT_DYNAMIC: u32 = 2;
    const PT_PHDR: u32 = 6;
    const DT_DEBUG: u64 = 21;
    let read = |address: u64, len: usize| {
        let mut bytes = vec![0; len];
        let len = process.read(address, &mut bytes);
        bytes.truncate(len);
        bytes
    };
    let value_of = |pairs: &[u8], key| {
        let mut pairs = pairs.chunks(16).take_while(|pair| u64_at(pair, 0) != Some(0));
        u64_at(pairs.find(|pair| u64_at(pair, 0) == Some(key))?, 8)
    };
    let vector = process.auxiliary_vector();
    let (table, count) = (value_of(&vector, AT_PHDR)?, value_of(&vector, AT_PHNUM)?);
    let segments = read(table, (count as usize).min(MAX_ENTRIES) * SEGMENT_BYTES as usize);
    let address_of =
        |kind| Some(segments.as_chunks().0.iter().map(Segment::parse).find(|it| it.kind == kind)?.address);
    let dynamic = table.wrapping_sub(address_of(PT_PHDR)?).wrapping_add(address_of(PT_DYNAMIC)?);
    // `struct r_debug` leads to a list of `struct link_map`.
    let mut next = u64_at(&read(value_of(&read(dynamic, MAX_ENTRIES), DT_DEBUG)?, 16), 8)?;
    let mut libraries = Vec::new();
    for _ in 0..MAX_ENTRIES {
        let entry = read(next, 32);
        let [Some(name), Some(address), Some(after)] = [8, 16, 24].map(|at| u64_at(&entry, at)) else {
            break;
        };
        libraries.extend(text_at(&read(name, 4_096), 0).map(|name| (PathBuf::from(name), address)));
        next = after;
    }
    Some(libraries)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_path_leads_out_of_the_folder() {
        let outer = tempfile::tempdir().unwrap();
        let root = outer.path().join("root");
        let place = |path: &str| prepare_place(&root, path.as_ref()).unwrap();
        assert_eq!(place("/jvm/bin/../lib/a.so"), Some(root.join("jvm/lib/a.so")));
        assert!(root.join("jvm/bin/../lib").is_dir());
        assert_eq!(["/../a/b", "/a/../../b/c", "/a/..", "/"].map(place), [None, None, None, None]);
        assert_eq!(fs::read_dir(outer.path()).unwrap().count(), 1);
    }
}
