//! Reports connects, writes and reads as [moments](crate::moments), and resets the connection of a caller.
//!
//! Invariant: a segment that a fault loses is sent again, as after any other loss.

use std::io::ErrorKind;

use sim_runtime::Handle;

use super::Tcp;
use super::connection::{CLIENT, Connection, Outside, Phase, SERVER};
use crate::moments::{Call, Fate, MomentKind};
use crate::records::{Ended, Lost};

impl Connection {
    /// The program at `side` makes a call; `has_segment` says whether that puts a segment on the link now.
    #[cold]
    pub(super) fn pass(&self, kind: MomentKind, side: usize, has_segment: bool, out: &Outside<'_>) -> Fate {
        let Some(moments) = &out.net.moments else { return Fate::Usual };
        let (owner, (node, peer)) = (self.sides[side].end.owner, self.way(side));
        if side == SERVER && node != peer {
            if kind == MomentKind::Receive && self.is_open() {
                moments.add_caller(owner, self.id);
            } else {
                moments.remove_caller(self.id);
            }
        }
        let may_fail = has_segment && node != peer && !out.net.links.is_cut(node, peer);
        let object = || format!("tcp:{}", self.sides[SERVER].end.port);
        moments.pass(out.world, &Call { owner, kind, object: &object, peer: Some(peer), may_fail })
    }

    fn is_open(&self) -> bool {
        self.sides.iter().all(|side| side.end.phase == Phase::Open)
    }

    /// [`Connection::segment`] after a fault.
    #[inline(always)]
    pub(super) fn segment_with(
        &mut self,
        fate: Fate,
        side: usize,
        out: &mut Outside<'_>,
    ) -> Result<u64, Lost> {
        let way = self.segment(side, out);
        match fate {
            Fate::Usual => way,
            Fate::Fails => way.and(Err(Lost::Loss)),
            Fate::Late { by_ns } => way.map(|after_ns| after_ns + by_ns),
        }
    }
}

impl Tcp {
    /// Resets the connection with this number, if it is open. Both ends learn it at once.
    pub(crate) fn reset_connection(&self, world: &Handle, id: u64) {
        self.for_each(world, |connection, out| {
            if connection.id == id && connection.is_open() {
                for side in [CLIENT, SERVER] {
                    connection.finish(side, Ended::Reset, Some(ErrorKind::ConnectionReset), out);
                }
            }
        });
    }
}
