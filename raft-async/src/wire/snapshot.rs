//! InstallSnapshot (§7): a leader sends its snapshot in chunks.

use crate::codec::{Fields, Malformed, Put, Reader};
use crate::disk::snapshot::SnapshotId;
use crate::entries::LastEntry;
use crate::types::{Index, ServerId, Term};

/// A part of the leader's snapshot.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct SnapshotChunk<'a> {
    /// The leader's term.
    pub term: Term,
    /// The leader.
    pub leader: ServerId,
    /// The snapshot.
    pub id: SnapshotId,
    /// "byte offset where chunk is positioned in the snapshot file" (Figure 13).
    pub offset: u32,
    /// "raw bytes of the snapshot chunk, starting at offset".
    pub bytes: &'a [u8],
}

/// Reply to a chunk. The whole snapshot is acknowledged like entries, by an [`AppendReply`](super::AppendReply).
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub struct SnapshotReply {
    /// The term of the request, or a newer one.
    pub term: Term,
    /// The sender.
    pub follower: ServerId,
    /// The snapshot.
    pub id: SnapshotId,
    /// The number of bytes that the follower has, from the start of the file without gaps.
    pub received: u32,
}

impl SnapshotChunk<'_> {
    /// Appends all fields but the bytes.
    pub(super) fn put_fields(&self, b: &mut Fields) {
        put_fields(b, self.term, self.leader, &self.id, self.offset);
    }
}

impl SnapshotReply {
    pub(super) fn put_fields(&self, b: &mut Fields) {
        put_fields(b, self.term, self.follower, &self.id, self.received);
    }
}

fn put_fields(b: &mut Fields, term: Term, sender: ServerId, id: &SnapshotId, offset: u32) {
    b.put_u64(term.0);
    b.put_u16(sender.0);
    b.put_words([id.last.term.0, id.last.index.0]);
    b.put_u32(id.len);
    b.put_u32(id.checksum);
    b.put_u32(offset);
}

type Common = (Term, ServerId, SnapshotId, u32);

fn fields(r: &mut Reader<'_>) -> Result<Common, Malformed> {
    let (term, sender) = (Term(r.u64()?), ServerId(r.u16()?));
    let last = LastEntry { term: Term(r.u64()?), index: Index(r.u64()?) };
    let id = SnapshotId { last, len: r.u32()?, checksum: r.u32()? };
    Ok((term, sender, id, r.u32()?))
}

/// A chunk ends with its frame.
pub(super) fn chunk<'a>(r: &mut Reader<'a>) -> Result<SnapshotChunk<'a>, Malformed> {
    let (term, leader, id, offset) = fields(r)?;
    let bytes = r.bytes(r.0.len())?;
    Ok(SnapshotChunk { term, leader, id, offset, bytes })
}

pub(super) fn reply(r: &mut Reader<'_>) -> Result<SnapshotReply, Malformed> {
    let (term, follower, id, received) = fields(r)?;
    Ok(SnapshotReply { term, follower, id, received })
}
