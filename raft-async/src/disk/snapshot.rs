//! File format of a snapshot: the state of the state machine after a prefix of the log (§7).
//!
//! ```text
//!   file = magic │ CRC-32 │ index │ term │ digest of the log │ configuration │ state
//! ```
//!
//! There is one file. A new snapshot replaces it atomically, so a server finds the newest complete one. A leader sends the
//! file as it is, and servers with equal state have equal files.
//!
//! Invariant: a damaged file is an error. The log that it replaced is gone, so the server must not start without it.
//! Not here: when a snapshot is taken or installed (`server/`), the file's writes and syncs (`storage.rs`).

use crate::codec::{Malformed, Put, Reader, crc32};
use crate::entries::{Base, LastEntry};
use crate::types::{Index, Term};

/// The name of the file.
pub const SNAPSHOT_FILE: &str = "snapshot";

const MAGIC: u32 = 0x504e_5352;

/// Length of everything before the state.
const HEADER_BYTES: usize = 4 + 4 + 3 * 8 + 6 * 8;

/// A snapshot, encoded.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Snapshot {
    base: Base,
    file: Vec<u8>,
}

/// Identifies a snapshot among those of all servers.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct SnapshotId {
    /// "the snapshot replaces all entries up through and including this index" (Figure 13), with its term.
    pub last: LastEntry,
    /// Length of the file.
    pub len: u32,
    /// The checksum in the file.
    pub checksum: u32,
}

impl Snapshot {
    /// Encodes the state after the entry `base`.
    pub fn new(base: Base, state: &[u8]) -> Self {
        let mut file = Vec::with_capacity(HEADER_BYTES + state.len());
        file.put_u32(MAGIC);
        file.put_u32(0);
        file.put_words([base.last.index.0, base.last.term.0, base.log_digest]);
        file.put_configuration(&base.configuration);
        file.put(state);
        let checksum = crc32(&file[8..]);
        file[4..8].copy_from_slice(&checksum.to_le_bytes());
        Self { base, file }
    }

    /// Decodes a file.
    ///
    /// # Errors
    /// [`Malformed`] if it is damaged or incomplete.
    pub fn decode(file: Vec<u8>) -> Result<Self, Malformed> {
        Ok(Self { base: read_base(&file)?, file })
    }

    /// [`Mutant::SnapshotChunkMixup`](crate::mutant::Mutant::SnapshotChunkMixup): decodes a file without a checksum.
    pub(crate) fn decode_unchecked(file: &[u8]) -> Result<Self, Malformed> {
        let mut r = Reader(file.get(8..).ok_or(Malformed)?);
        let base = decode_base(&mut r)?;
        Ok(Self::new(base, r.0))
    }

    /// The last entry that it covers.
    pub fn base(&self) -> Base {
        self.base
    }

    /// The whole file.
    pub fn file(&self) -> &[u8] {
        &self.file
    }

    /// The saved state.
    pub fn state(&self) -> &[u8] {
        &self.file[HEADER_BYTES..]
    }

    /// Its identity.
    pub fn id(&self) -> SnapshotId {
        let checksum = u32::from_le_bytes([self.file[4], self.file[5], self.file[6], self.file[7]]);
        SnapshotId { last: self.base.last, len: self.file.len() as u32, checksum }
    }
}

/// Checks a file, and reads the last entry that it covers.
///
/// # Errors
/// [`Malformed`] if it is damaged or incomplete.
pub(crate) fn read_base(file: &[u8]) -> Result<Base, Malformed> {
    let mut r = Reader(file);
    let (magic, checksum) = (r.u32()?, r.u32()?);
    if magic != MAGIC || crc32(r.0) != checksum {
        return Err(Malformed);
    }
    decode_base(&mut r)
}

fn decode_base(r: &mut Reader<'_>) -> Result<Base, Malformed> {
    let (index, term, log_digest) = (Index(r.u64()?), Term(r.u64()?), r.u64()?);
    Ok(Base { last: LastEntry { term, index }, log_digest, configuration: r.configuration()? })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::membership::{Configuration, Members};

    const CONFIGURATION: Configuration = Configuration {
        voters: Members::from_words([14, 0]),
        next: Members::NONE,
        learners: Members::from_words([16, 0]),
    };
    const BASE: Base = Base {
        last: LastEntry { term: Term(3), index: Index(70) },
        log_digest: 9,
        configuration: CONFIGURATION,
    };

    #[test]
    fn a_snapshot_survives_its_file() {
        let snapshot = Snapshot::new(BASE, b"state");
        let read = Snapshot::decode(snapshot.file().to_vec()).expect("it was just encoded");
        assert_eq!((read.base(), read.state()), (BASE, &b"state"[..]));
        assert_eq!(read.id(), snapshot.id());
        assert_ne!(Snapshot::new(BASE, b"other").id(), snapshot.id());
    }

    #[test]
    fn damage_is_found_at_every_byte() {
        let file = Snapshot::new(BASE, b"state").file().to_vec();
        for at in 0..file.len() {
            assert_eq!(read_base(&file[..at]), Err(Malformed), "cut at {at}");
            let mut damaged = file.clone();
            damaged[at] ^= 1;
            assert_eq!(read_base(&damaged), Err(Malformed), "byte {at}");
        }
    }
}
