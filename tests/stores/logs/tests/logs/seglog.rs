//! One segment, in which a marker commits each batch.

use std::io::{Seek, SeekFrom};
use std::path::{Path, PathBuf};

use seglog::read::Reader;
use seglog::write::Writer;
use sim_tokio::stores::Survives::PowerLoss;
use sim_tokio::stores::{Result, Store};

use crate::expect;

const SIZE_BYTES: usize = 256 << 10;
/// The header of a record says whether it begins a batch.
const FIRST: [u8; 1] = [1];
const LATER: [u8; 1] = [0];

struct Segment {
    path: PathBuf,
    writer: Writer<1>,
}

impl Segment {
    fn open(folder: &Path) -> Result<Self> {
        let path = folder.join("segment");
        let writer = if path.exists() {
            Writer::open(&path, SIZE_BYTES, 0)
        } else {
            Writer::create(&path, SIZE_BYTES, 0)
        }?;
        Ok(Self { path, writer })
    }

    /// Returns the data of the records, and the offsets of the batches.
    fn read(&self) -> Result<(Vec<Vec<u8>>, Vec<u64>)> {
        let mut reader = Reader::<1>::open(&self.path, Some(self.writer.flushed_offset()))?;
        let mut iterator = reader.iter(0);
        let mut records = Vec::new();
        let mut batches = Vec::new();
        while let Some(record) = iterator.next_record()? {
            records.push(record.data.to_vec());
            batches.extend((*record.header == FIRST).then_some(record.offset));
        }
        Ok((records, batches))
    }
}

/// With `seeks`, a truncation also moves the position of the file, which `set_len` omits.
fn store(seeks: bool) -> Store<Segment> {
    Store::new(async |folder| Segment::open(folder), async |segment| Ok(segment.read()?.0))
        .op("append_and_commit", PowerLoss, async |segment, call| {
            segment.writer.append(&FIRST, &call.bytes())?;
            Ok(segment.writer.commit(0)?)
        })
        .op("append_batch", PowerLoss, async |segment, call| {
            Ok(segment.writer.append_batch(&[(&FIRST, &call.bytes()), (&LATER, &call.bytes())], 0)?)
        })
        .op("set_len_and_sync", PowerLoss, async move |segment, call| {
            let batches = segment.read()?.1;
            let offset = batches.get(call.choose(0..3)).copied().unwrap_or(u64::MAX);
            segment.writer.set_len(offset)?;
            if seeks {
                segment.writer.file().seek(SeekFrom::Start(segment.writer.write_offset()))?;
            }
            Ok(segment.writer.sync()?)
        })
}

#[sim_tokio::test]
fn a_commit_after_set_len_is_lost() {
    let story = "
        call 1: store.append_and_commit(20 bytes)
        call 2: store.set_len_and_sync(0)
        close
        start again
        call 3: store.append_and_commit(20 bytes)";
    expect(store(false).replay(story), "wrong contents");
}

#[test]
fn natively_a_commit_after_set_len_is_lost() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let mut segment = Segment::open(folder)?;
    segment.writer.append_batch(&[(&FIRST, b"a")], 0)?;
    segment.writer.set_len(0)?;
    segment.writer.append_batch(&[(&FIRST, b"b")], 0)?;
    segment.writer.close()?;

    assert!(Segment::open(folder)?.read()?.0.is_empty());
    Ok(())
}

#[sim_tokio::test]
fn a_truncated_batch_comes_back() {
    expect(store(true), "wrong contents: after a close");
}

#[test]
fn natively_a_truncated_batch_comes_back() -> Result {
    let folder = tempfile::tempdir()?;
    let folder = folder.path();
    let mut segment = Segment::open(folder)?;
    segment.writer.append_batch(&[(&FIRST, b"a")], 0)?;
    segment.writer.append_batch(&[(&FIRST, b"b")], 1)?;
    segment.writer.set_len(0)?;
    segment.writer.close()?;

    let mut segment = Segment::open(folder)?;
    segment.writer.append_batch(&[(&FIRST, b"c")], 0)?;
    segment.writer.close()?;

    assert_eq!(Segment::open(folder)?.read()?.0, [b"c", b"b"]);
    Ok(())
}
