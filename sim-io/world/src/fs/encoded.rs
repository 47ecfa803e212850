//! An initial disk in a form that can be stored between processes.
//!
//! Invariant: no run can tell a decoded disk from the one that was encoded. So everything is kept, also all four times of a
//! file, its holes, and which of its bytes are in its head.
//! Not here: where it is stored. The format may change with every build.

use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use sim_ordered::OrderedSet;

use super::attributes::Attributes;
use super::backup::{Backup, Entry};
use super::head::Pages;
use super::initial::InitialDisk;
use super::inodes::{FileOwner, Inherited, InodeExtras, Origin};
use super::names::FileId;
use super::shared::SharedBytes;
use super::sparse::{PAGE_BYTES, SparseBytes};

/// See the head of the file.
#[derive(Default)]
pub struct EncodedDisk {
    /// Names and metadata. They use the other two lists in order.
    pub index: Vec<u8>,
    /// The bytes of files, except those that still have the bytes of their origin.
    pub contents: Vec<SharedBytes>,
    /// The origins of files and folders.
    pub origins: Vec<Arc<dyn Origin>>,
}

impl InitialDisk {
    /// Copies only the pages that lie behind large holes.
    pub fn encode(&self) -> EncodedDisk {
        let Backup { entries, installed, root } = &*self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let mut disk = EncodedDisk::default();
        disk.list(installed.iter(), |disk, path| disk.text(path.as_os_str().as_bytes()));
        disk.list(root.iter(), |disk, (attributes, extras)| disk.metadata(attributes, extras));
        disk.list(entries.iter(), |disk, Entry { path, id, attributes, extras, bytes }| {
            disk.text(path.as_os_str().as_bytes());
            disk.number(id.0);
            disk.metadata(attributes, extras);
            disk.list(bytes.iter(), |disk, bytes| disk.bytes(bytes, extras.is_original(bytes)));
        });
        disk
    }

    /// `None` if `disk` is no result of [`InitialDisk::encode`].
    pub fn decode(disk: EncodedDisk) -> Option<Self> {
        let (contents, origins) = (disk.contents.into_iter(), disk.origins.into_iter());
        let mut reader = Reader { index: &disk.index, contents, origins };
        let installed = reader.list(Reader::path)?.into_iter().collect();
        let root = reader.list(Reader::metadata)?.pop();
        let entries = reader.list(|reader| {
            let (path, id, (attributes, extras)) =
                (reader.path()?, FileId(reader.number()?), reader.metadata()?);
            let bytes = reader.list(|reader| reader.bytes(&extras))?.pop();
            Some(Entry { path, id, attributes, extras, bytes })
        })?;
        reader.index.is_empty().then(|| Self(Arc::new(Mutex::new(Backup { entries, installed, root }))))
    }
}

impl EncodedDisk {
    fn number(&mut self, number: impl Into<u64>) {
        self.index.extend(number.into().to_le_bytes());
    }

    fn text(&mut self, bytes: &[u8]) {
        self.number(bytes.len() as u64);
        self.index.extend(bytes);
    }

    /// Each item follows a 1, and a 0 ends them. An `Option` is a short list.
    fn list<T>(&mut self, items: impl Iterator<Item = T>, add: impl Fn(&mut Self, T)) {
        for item in items {
            self.index.push(1);
            add(self, item);
        }
        self.index.push(0);
    }

    fn metadata(&mut self, attributes: &Attributes, extras: &InodeExtras) {
        let Attributes { mode, created, accessed, modified } = attributes;
        // Seals and creators are of files in memory, and a copy has no `found_at`.
        let InodeExtras {
            changed,
            inherited,
            owner,
            target,
            extended,
            seals: _,
            creator: _,
            is_linkable,
            failed_syncs,
            found_at: _,
        } = extras;
        [*mode, *failed_syncs, u32::from(*is_linkable)].into_iter().for_each(|number| self.number(number));
        for time in [created, accessed, modified, changed] {
            self.number(time.as_secs());
            self.number(time.subsec_nanos());
        }
        self.list(owner.iter(), |disk, owner| {
            [owner.user, owner.group].into_iter().for_each(|id| disk.number(id))
        });
        self.list(target.iter(), |disk, target| disk.text(target.as_os_str().as_bytes()));
        self.list(extended.iter(), |disk, (name, value)| {
            [name, value].into_iter().for_each(|text| disk.text(text))
        });
        self.list(inherited.iter(), |disk, inherited| {
            let Inherited { origin, seen, unseen_links, has_other_bytes } = &**inherited;
            disk.origins.push(origin.clone());
            disk.list(seen.iter(), |disk, name| disk.text(name.as_bytes()));
            disk.number(*unseen_links);
            disk.number(*has_other_bytes);
        });
    }

    fn bytes(&mut self, bytes: &SparseBytes, is_original: bool) {
        self.number(is_original);
        if is_original {
            return;
        }
        let (head, pages, holes) = bytes.parts();
        self.number(bytes.len());
        self.list(holes.into_iter(), |disk, hole| {
            [hole.start, hole.end].into_iter().for_each(|at| disk.number(at))
        });
        self.list(pages.keys(), |disk, number| disk.number(*number));
        let pages = SharedBytes::of(pages.values().map(|page| &page[..]).collect::<Vec<_>>().concat());
        for part in [head, pages] {
            self.list([part].into_iter().filter(|part| !part.is_empty()), |disk, part| {
                disk.contents.push(part)
            });
        }
    }
}

struct Reader<'a> {
    index: &'a [u8],
    contents: std::vec::IntoIter<SharedBytes>,
    origins: std::vec::IntoIter<Arc<dyn Origin>>,
}

impl<'a> Reader<'a> {
    fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        self.index.split_off(..len)
    }

    fn number<T: TryFrom<u64>>(&mut self) -> Option<T> {
        u64::from_le_bytes(self.take(8)?.try_into().ok()?).try_into().ok()
    }

    fn flag(&mut self) -> Option<bool> {
        self.number::<u8>().map(|number| number == 1)
    }

    fn text(&mut self) -> Option<&'a [u8]> {
        self.number().and_then(|len| self.take(len))
    }

    fn path(&mut self) -> Option<PathBuf> {
        self.text().map(|text| OsStr::from_bytes(text).into())
    }

    fn time(&mut self) -> Option<Duration> {
        Duration::from_secs(self.number()?).checked_add(Duration::from_nanos(self.number()?))
    }

    fn list<T>(&mut self, read: impl Fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        let mut items = Vec::new();
        while self.take(1)? == [1] {
            items.push(read(self)?);
        }
        Some(items)
    }

    fn metadata(&mut self) -> Option<(Attributes, InodeExtras)> {
        let (mode, failed_syncs, is_linkable) = (self.number()?, self.number()?, self.flag()?);
        let attributes =
            Attributes { mode, created: self.time()?, accessed: self.time()?, modified: self.time()? };
        let changed = self.time()?;
        let owner =
            self.list(|reader| Some(FileOwner { user: reader.number()?, group: reader.number()? }))?.pop();
        let target = self.list(Self::path)?.pop();
        let extended = self.list(|reader| Some((reader.text()?.to_vec(), reader.text()?.to_vec())))?;
        let inherited = self.list(|reader| {
            let seen: OrderedSet<_> =
                reader.list(Self::path)?.into_iter().map(PathBuf::into_os_string).collect();
            let (origin, unseen_links, has_other_bytes) =
                (reader.origins.next()?, reader.number()?, reader.flag()?);
            Some(Box::new(Inherited { origin, seen, unseen_links, has_other_bytes }))
        });
        let (inherited, extended) = (inherited?.pop(), extended.into_iter().collect());
        let extras = InodeExtras {
            changed,
            inherited,
            owner,
            target,
            extended,
            is_linkable,
            failed_syncs,
            ..InodeExtras::default()
        };
        Some((attributes, extras))
    }

    fn contents(&mut self) -> Option<SharedBytes> {
        Some(self.list(|reader| reader.contents.next())?.pop().unwrap_or_else(|| SharedBytes::of(Vec::new())))
    }

    fn bytes(&mut self, extras: &InodeExtras) -> Option<SparseBytes> {
        if self.flag()? {
            return extras.inherited.as_ref()?.origin.bytes().map(SparseBytes::from);
        }
        let len = self.number()?;
        let holes = self.list(|reader| Some(reader.number()?..reader.number()?))?;
        let numbers = self.list(Self::number::<u64>)?;
        let (head, pages) = (self.contents()?, self.contents()?.to_vec());
        let pages: Pages = numbers
            .into_iter()
            .zip(pages.as_chunks::<PAGE_BYTES>().0.iter().copied().map(Box::new))
            .collect();
        (head.len() <= len).then(|| SparseBytes::from_parts(len, head, pages, holes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn disk() -> InitialDisk {
        let mut bytes = SparseBytes::default();
        bytes.write(0, b"head");
        bytes.write(9_000, b"behind a short hole");
        bytes.write(1 << 30, b"far");
        let time = Duration::new;
        let attributes =
            Attributes { mode: 0o104_750, created: time(1, 2), accessed: time(3, 4), modified: time(5, 6) };
        let extras = InodeExtras {
            changed: time(7, 8),
            owner: Some(FileOwner { user: 999, group: 70 }),
            target: Some("target".into()),
            extended: [(b"user.a".to_vec(), vec![0, 255])].into_iter().collect(),
            ..InodeExtras::default()
        };
        let file = Entry {
            path: "/a/b".into(),
            id: FileId(3),
            attributes,
            extras: extras.clone(),
            bytes: Some(bytes),
        };
        let folder = Entry {
            path: "/a".into(),
            id: FileId(2),
            attributes,
            extras: InodeExtras::default(),
            bytes: None,
        };
        InitialDisk::new(Backup {
            entries: vec![folder, file],
            installed: ["/a".into()].into(),
            root: Some((attributes, extras)),
        })
    }

    fn observed(disk: &InitialDisk) -> String {
        let Backup { entries, installed, root } = &*disk.0.lock().expect("no holder panics");
        let entry = |Entry { path, id, attributes, extras, bytes }: &Entry| {
            let bytes = bytes
                .as_ref()
                .map(|bytes| (bytes.digest(), bytes.extents(&(0..u64::MAX)), bytes.memory_bytes()));
            format!("{path:?} {id:?} {attributes:?} {extras:?} {bytes:?}")
        };
        format!("{installed:?} {root:?} {:?}", entries.iter().map(entry).collect::<Vec<_>>())
    }

    #[test]
    fn a_decoded_disk_equals_the_encoded_one() {
        assert_eq!(observed(&InitialDisk::decode(disk().encode()).expect("it is valid")), observed(&disk()));
    }

    #[test]
    fn a_damaged_index_causes_no_panic_and_a_short_one_is_refused() {
        for at in 0..disk().encode().index.len() {
            let (mut short, mut changed) = (disk().encode(), disk().encode());
            short.index.truncate(at);
            assert!(InitialDisk::decode(short).is_none(), "{at}");
            changed.index[at] ^= 0xff;
            InitialDisk::decode(changed);
        }
    }
}
