//! Notices futures that are dropped in the middle of I/O, in an examined run.
//!
//! `read_exact` and `write_all` are other people's futures, so their drop cannot be seen. A stream sees its effect: a call had to wait
//! after bytes had moved, and the next call does not ask for the rest.

use std::cell::Cell;
use std::io;
use std::task::Poll;

use super::polls::is_watched;
use crate::Handle;

/// A write is taken to go on if so many bytes are the same. A buffered writer may have added others behind them.
const COMPARED_BYTES: usize = 4;

/// The kinds of I/O whose drop can do harm.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Io {
    /// From a stream.
    Read,
    /// To a stream.
    Write,
    /// Of a file or a folder.
    Sync,
}

/// The latest wait of the running task.
#[derive(Copy, Clone, Debug)]
pub struct WaitMark {
    pub(super) task: usize,
    pub(super) wait: u64,
}

/// One direction of a stream.
#[derive(Default)]
pub struct Transfer(Cell<Option<Box<Progress>>>);

#[derive(Copy, Clone, Debug)]
enum Progress {
    /// In the poll with this number.
    Moved(u64),
    /// The wait, and the length and the beginning of what is left.
    Waits(WaitMark, usize, [u8; COMPARED_BYTES]),
}

impl Transfer {
    /// After each read into `bytes` or write of them, and after the note of its wait.
    #[inline]
    pub fn note(&self, world: &Handle, io: Io, bytes: &[u8], result: &Poll<io::Result<usize>>) {
        if is_watched() {
            self.note_in_examined_run(world, io, bytes, result);
        }
    }

    #[cold]
    fn note_in_examined_run(&self, world: &Handle, io: Io, bytes: &[u8], result: &Poll<io::Result<usize>>) {
        let is_halfway = match self.0.take().map(|progress| *progress) {
            None => false,
            Some(Progress::Moved(poll)) => poll == world.examined_polls(),
            Some(Progress::Waits(mark, len, head)) => {
                let goes_on = match io {
                    Io::Write => bytes.starts_with(&head[..len.min(COMPARED_BYTES)]),
                    Io::Read | Io::Sync => bytes.len() == len,
                };
                if !goes_on {
                    world.note_dropped_io(io, mark);
                }
                goes_on
            }
        };

        let mut head = [0; COMPARED_BYTES];
        head.iter_mut().zip(bytes).for_each(|(kept, byte)| *kept = *byte);
        let progress = match result {
            // A read that has filled its buffer may be that of a header.
            Poll::Ready(Ok(moved)) if *moved > 0 && (io == Io::Read || *moved < bytes.len()) => {
                Some(Progress::Moved(world.examined_polls()))
            }
            Poll::Pending if is_halfway => {
                world.latest_wait().map(|mark| Progress::Waits(mark, bytes.len(), head))
            }
            _ => None,
        };
        self.0.set(progress.map(Box::new));
    }
}
