//! Saves the shared memory of a snapshot, and restores it after each branch.
//!
//! A fork does not copy such memory. But the originals never run again, and only one branch runs at a time, so it can use theirs. All
//! mappings and futexes then stay valid.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;

use rustix::fs::{FallocateFlags, SeekFrom, fallocate, seek};

use super::memory::create_memory_file;
use super::tracee::Tracee;

const CHUNK_BYTES: usize = 32 << 10;
/// Of anonymous memory. Reading it allocates all its pages for a moment.
const LARGEST_BYTES: u64 = 2 << 30;

pub(crate) enum Shared<'a> {
    File(&'a File),
    /// It has no descriptor, and is reached through a process that maps it.
    Anonymous(&'a Tracee, Range<u64>),
}

pub(crate) struct SavedPages<'a> {
    place: Shared<'a>,
    /// Not on the heap, whose size slows each fork down.
    contents: File,
}

impl<'a> SavedPages<'a> {
    pub(crate) fn of(place: Shared<'a>) -> io::Result<Self> {
        let contents = create_memory_file("snapshot")?;
        match &place {
            Shared::File(file) => copy(file, &contents)?,
            Shared::Anonymous(_, range) if range.end - range.start > LARGEST_BYTES => {
                return Err(io::Error::other(format!(
                    "a process shares more than {} GiB",
                    LARGEST_BYTES >> 30
                )));
            }
            Shared::Anonymous(thread, range) => {
                for start in range.clone().step_by(CHUNK_BYTES) {
                    let bytes =
                        thread.memory().bytes(start, CHUNK_BYTES.min((range.end - start) as usize))?;
                    if bytes != [0; CHUNK_BYTES] {
                        contents.write_all_at(&bytes, start - range.start)?;
                    }
                }
            }
        }
        Ok(Self { place, contents })
    }

    pub(crate) fn restore(&self) -> io::Result<()> {
        match &self.place {
            Shared::File(file) => {
                // Truncation would also discard the changed pages of private mappings.
                let flags = FallocateFlags::PUNCH_HOLE | FallocateFlags::KEEP_SIZE;
                fallocate(file, flags, 0, file.metadata()?.len().max(1))?;
                copy(&self.contents, file)
            }
            Shared::Anonymous(thread, range) => {
                thread.advise(range, libc::MADV_REMOVE)?;
                read_data(&self.contents, &|bytes, at| Ok(thread.memory().write(range.start + at, bytes)?))
            }
        }
    }
}

fn copy(from: &File, to: &File) -> io::Result<()> {
    to.set_len(from.metadata()?.len())?;
    read_data(from, &|bytes, at| to.write_all_at(bytes, at))
}

/// Gives `take` all bytes but those of holes, with their offsets.
fn read_data(file: &File, take: &dyn Fn(&[u8], u64) -> io::Result<()>) -> io::Result<()> {
    let (mut end, mut buffer) = (0, [0; CHUNK_BYTES]);
    while let Ok(start) = seek(file, SeekFrom::Data(end)) {
        end = seek(file, SeekFrom::Hole(start))?;
        for at in (start..end).step_by(CHUNK_BYTES) {
            let bytes = &mut buffer[..CHUNK_BYTES.min((end - at) as usize)];
            file.read_exact_at(bytes, at)?;
            take(bytes, at)?;
        }
    }
    Ok(())
}
