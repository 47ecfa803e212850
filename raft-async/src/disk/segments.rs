//! The files of the log: batches of entries, a new segment when one is full, and the removal of entries at either end.
//!
//! ```text
//!   removed: in the snapshot │ log-00000007 │ log-00000008 │ log-00000009 ◄── batches
//! ```
//!
//! Invariants: a segment is created only when all earlier ones are durable; segments are removed from one end, each durably
//! before the next, so that the log never has a gap; a segment is removed from the front only when a durable snapshot covers
//! all its entries.
//! Not here: the format (`wal.rs`), when to write (`server/log.rs`).

use crate::config::Config;
use crate::disk::end_marker::{End, EndMarker};
use crate::disk::image::Corrupt;
use crate::disk::path_in;
use crate::disk::remover::Remover;
use crate::disk::storage::{open, sync, sync_dir};
use crate::disk::wal::{self, Place, SegmentBytes, SegmentHeader};
use crate::entries::{Base, Entries};
use crate::halt::Halt;
use crate::moments;
use crate::mutant::Mutant;
use crate::planted::Planted;
use crate::trace::EntryWritten;
use crate::types::{Index, Term};
use futures::future::try_join;
use sim_io::fs::{self, File, OpenOptions};
use sim_runtime::{Handle, probe};
use std::path::PathBuf;
use std::rc::Rc;

/// The size of a page, and of a block of ext4.
const PAGE_BYTES: u64 = 4_096;

struct Segment {
    header: SegmentHeader,
    len: u64,
}

/// The files of the log. Owned by the log writer.
pub(crate) struct Segments {
    dir: PathBuf,
    full_at_bytes: u64,
    world: Handle,
    planted: Planted,
    segments: Vec<Segment>,
    /// The file of the last segment. The others are closed, because a process may open only so many.
    file: Option<File>,
    remover: Rc<Remover>,
    marker: EndMarker,
    /// The last entry before the first segment.
    before: Index,
    /// The place of each entry after that.
    places: Vec<Place>,
    /// A torn tail was cut at boot, and the cut is not durable until the next sync of the file. Until then, the chain
    /// distinguishes old frames from new ones.
    unsynced_cut: bool,
    batch: Batch,
    /// Open during recovery, and then while `unsynced_cut`, because the tail can be torn a second time.
    recovering: Option<probe::WindowGuard>,
}

/// An entry that is being written.
struct Frame {
    term: Term,
    digest: u64,
    place: Place,
}

/// Frames of one write.
struct Batch {
    creates: Option<SegmentHeader>,
    bytes: Vec<u8>,
    frames: Vec<Frame>,
}

impl Batch {
    fn new() -> Self {
        Self { creates: None, bytes: Vec::with_capacity(1024), frames: Vec::with_capacity(16) }
    }
}

impl Segments {
    /// Reads the log that follows a snapshot up to `base`.
    pub(super) async fn recover(
        config: &Config,
        world: &Handle,
        numbers: &[u64],
        markers: &[End],
        base: Base,
    ) -> Result<(Self, Entries), Halt> {
        let recovering = Some(probe::window(moments::LOG_RECOVERED, None));
        let mut contents = Vec::new();
        for &number in numbers {
            let path = path_in(&config.dir, &wal::segment_name(number));
            contents.push((number, fs::read(&path).await.map_err(Halt::DiskFailed)?));
        }
        let bytes: Vec<_> =
            contents.iter().map(|(number, bytes)| SegmentBytes { number: *number, bytes }).collect();
        let found = wal::recover(&bytes, base.last.index, config.planted).map_err(Corrupt::Log)?;
        End::of(found.segments.last(), base.last.index > Index::ZERO).check(markers.iter().copied().min())?;
        let after = found.after(base);
        let continues = after.is_some();
        let entries = Entries::after(base, after.unwrap_or_default().iter().copied());

        let mut files = Self {
            dir: config.dir.clone(),
            full_at_bytes: config.segment_bytes,
            world: world.clone(),
            planted: config.planted,
            segments: Vec::new(),
            file: None,
            remover: Rc::new(Remover::new(config, world)),
            marker: EndMarker::recover(config, markers).await?,
            before: found.before,
            places: found.places,
            unsynced_cut: false,
            batch: Batch::new(),
            recovering,
        };
        for (header, (_, bytes)) in found.segments.into_iter().zip(&contents) {
            files.segments.push(Segment { header, len: bytes.len() as u64 });
        }
        if let Some(number) = found.headerless {
            fs::remove_file(files.path(number)).await.map_err(Halt::DiskFailed)?;
            if !continues {
                // The other segments are removed next, and this one must not come back without them.
                sync_dir(&config.dir, config.planted).await?;
            }
        }
        if let Some((_, bytes)) = contents.get(files.segments.len().wrapping_sub(1)) {
            files.make_durable(bytes, found.known_durable, found.cut).await?;
        }
        if !continues {
            files.restart_after(base.last.index).await?;
        }
        files.recovering = files.recovering.filter(|_| files.unsynced_cut);
        Ok((files, entries))
    }

    /// Makes the names in the folder durable after a start, with a marker for the end that was recovered.
    pub(super) async fn sync_names(&mut self, has_snapshot: bool) -> Result<(), Halt> {
        let end = End::of(self.segments.last().map(|segment| &segment.header), has_snapshot);
        if self.marker.end() != Some(end) && end != End::Nothing {
            // The name of that file may be in the cache only.
            sync_dir(&self.dir, self.planted).await?;
        }
        self.marker.rename(end).await?;
        sync_dir(&self.dir, self.planted).await
    }

    /// Writes data of unknown durability again, syncs it, and then cuts the torn tail. In this order the cut needs no
    /// sync of its own.
    async fn make_durable(&mut self, bytes: &[u8], known_durable: u64, cut: Option<u64>) -> Result<(), Halt> {
        let file = self.last_file().await?;
        let segment = self.segments.last_mut().expect("the caller checked that there is a segment");
        let good = cut.unwrap_or(segment.len);
        let doubtful = known_durable.saturating_sub(segment.header.base);
        let again = &bytes[doubtful as usize..good as usize];
        file.write_all_at(again, doubtful).await.map_err(Halt::DiskFailed)?;
        sync(&file, self.planted).await?;
        if cut.is_some() && !self.planted.has(Mutant::WalNoTailTrim) {
            self.world.count("torn log tail cut", 1);
            file.set_len(good).await.map_err(Halt::DiskFailed)?;
            segment.len = good;
            self.unsynced_cut = true;
        }
        Ok(())
    }

    fn path(&self, number: u64) -> PathBuf {
        path_in(&self.dir, &wal::segment_name(number))
    }

    /// The file of the last segment, which must exist.
    async fn last_file(&mut self) -> Result<File, Halt> {
        if let Some(file) = &self.file {
            return Ok(file.clone());
        }
        let path = self.path(self.segments.last().expect("the log has a segment").header.number);
        Ok(self.file.insert(open(&path).await?).clone())
    }

    /// The remover of compacted segments. It must run beside the log writer.
    pub(crate) fn remover(&self) -> Rc<Remover> {
        self.remover.clone()
    }

    /// The last entry that the files hold.
    pub(crate) fn last(&self) -> Index {
        self.before.plus(self.places.len() as u64)
    }

    /// The position after the last byte of the log. Between two writes, everything before it is durable.
    fn end(&self) -> u64 {
        self.segments.last().map_or(0, |segment| segment.header.base + segment.len)
    }

    fn chain(&self) -> u32 {
        let of_segment =
            self.segments.last().map_or(SegmentHeader::FIRST.chain, |segment| segment.header.chain);
        self.places.last().map_or(of_segment, |place| place.chain)
    }

    /// Encodes the next batch: the entries after [`Segments::last`] that fit the segment.
    pub(crate) fn encode_batch(&mut self, log: &Entries) {
        let full = self.segments.last().is_none_or(|segment| segment.len >= self.full_at_bytes);
        let (durable, mut chain, mut index) = (self.end(), self.chain(), self.last().next());
        let batch = &mut self.batch;
        batch.bytes.clear();
        batch.frames.clear();
        batch.creates = full.then(|| SegmentHeader {
            number: self.segments.last().map_or(1, |segment| segment.header.number + 1),
            base: durable,
            first: index,
            chain,
        });
        let start = match &batch.creates {
            Some(header) => {
                header.encode(&mut batch.bytes);
                0
            }
            None => self.segments.last().map_or(0, |segment| segment.len),
        };
        let segment = (self.segments.len() + usize::from(full) - 1) as u32;
        while let Some(&entry) = log.get(index)
            && (batch.frames.is_empty() || start + (batch.bytes.len() as u64) < self.full_at_bytes)
        {
            let before = batch.bytes.len();
            chain = wal::encode_frame(&mut batch.bytes, chain, durable, index, &entry);
            let len = (batch.bytes.len() - before) as u32;
            let place = Place { segment, offset: (start + before as u64) as u32, len, chain };
            let digest = log.command_digest(index).unwrap_or_default();
            batch.frames.push(Frame { term: entry.term, digest, place });
            index = index.next();
        }
    }

    /// Writes the batch of [`Segments::encode_batch`], and makes it durable.
    pub(crate) async fn write(&mut self) -> Result<(), Halt> {
        let created = self.batch.creates.take();
        let _roll = created.map(|_| probe::window(moments::SEGMENT_CREATED, None));
        if let Some(header) = created {
            self.create(header).await?;
        }
        let file = self.last_file().await?;
        let segment = self.segments.last_mut().expect("a batch without a segment creates one");
        let Batch { bytes, frames, .. } = &self.batch;
        file.write_all_at(bytes, segment.len).await.map_err(Halt::DiskFailed)?;
        segment.len += bytes.len() as u64;
        for &Frame { term, digest, place } in frames {
            self.places.push(place);
            self.world.emit(EntryWritten {
                index: self.before.0 + self.places.len() as u64,
                term: term.0,
                digest,
                file: file.id().0,
                place: u64::from(place.offset) << 24 | u64::from(place.len),
            });
        }
        match created {
            Some(header) if !self.planted.has(Mutant::SegmentNoDirsync) => {
                try_join(sync(&file, self.planted), sync_dir(&self.dir, self.planted)).await?;
                self.marker.set(End::Segment(header.number)).await?;
            }
            _ => sync(&file, self.planted).await?,
        }
        self.unsynced_cut = false;
        self.recovering = None;
        Ok(())
    }

    async fn create(&mut self, header: SegmentHeader) -> Result<(), Halt> {
        if self.unsynced_cut && !self.segments.is_empty() {
            sync(&self.last_file().await?, self.planted).await?;
        }
        let mut options = OpenOptions::new();
        options.read(true).write(true).create(true).truncate(true);
        let file = options.open(self.path(header.number)).await.map_err(Halt::DiskFailed)?;
        self.segments.push(Segment { header, len: 0 });
        self.file = Some(file);
        self.world.count("log segment created", 1);
        Ok(())
    }

    /// Removes all entries after `keep`, durably. Otherwise later frames in their place would look like damage, because
    /// the old frames claim that this range was durable.
    pub(crate) async fn cut(&mut self, keep: Index) -> Result<(), Halt> {
        let _cut = probe::window(moments::LOG_CUT, None);
        let kept = keep.0.saturating_sub(self.before.0) as usize;
        let first = self.places[kept];
        let kept_segments = first.segment as usize + 1;
        if self.segments.len() > kept_segments {
            self.marker.set(End::Segment(self.segments[kept_segments - 1].header.number)).await?;
        }
        while self.segments.len() > kept_segments {
            let at = if self.planted.has(Mutant::TruncateFrontToBack) {
                kept_segments
            } else {
                self.segments.len() - 1
            };
            self.remove(at).await?;
        }
        let file = self.last_file().await?;
        let segment = self.segments.last_mut().expect("the entry to remove is in one");
        // A file system zeroes the rest of the last page before it stores the new length. A crash in between must not leave
        // frames behind these zeros, so the pages after that one go first.
        let len = u64::from(first.offset);
        for len in [len.next_multiple_of(PAGE_BYTES), len] {
            if len < segment.len {
                file.set_len(len).await.map_err(Halt::DiskFailed)?;
                segment.len = len;
                sync(&file, self.planted).await?;
            }
        }
        self.places.truncate(kept);
        Ok(())
    }

    /// Passes segments to the remover if a durable snapshot up to `base` covers all their entries. The last segment stays.
    pub(crate) fn compact(&mut self, base: Index) {
        while let Some(second) = self.segments.get(1)
            && second.header.first <= base.next()
        {
            let before = second.header.first.prev();
            self.remover.remove_later(self.segments.remove(0).header.number);
            self.places.drain(..(before.0 - self.before.0) as usize);
            self.places.iter_mut().for_each(|place| place.segment -= 1);
            self.before = before;
        }
    }

    /// Removes all segments, because a durable snapshot up to `base` replaces the whole log.
    pub(crate) async fn restart_after(&mut self, base: Index) -> Result<(), Halt> {
        self.marker.set(End::Snapshot).await?;
        while let Some(last) = self.segments.len().checked_sub(1) {
            self.remove(last).await?;
        }
        // The next segment does not continue the old ones, so none of them may be left.
        self.remover.finished().await;
        self.places.clear();
        (self.before, self.unsynced_cut) = (base, false);
        Ok(())
    }

    /// Removes a segment durably.
    async fn remove(&mut self, at: usize) -> Result<(), Halt> {
        let number = self.segments.remove(at).header.number;
        self.file = None;
        self.remover.remove(number).await
    }
}

#[cfg(test)]
mod tests;
