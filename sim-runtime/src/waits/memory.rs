//! What only the memory of a program shows: the queue in which a wait stands, and the tasks that have not begun.
//!
//! ```text
//!   a word on the stack ──► the lock: .., first, last, .. ──► the entry of a waiter: .., its waker, ..
//! ```
//!
//! Two waits are for one lock if the same word has pointed to the entry of each. That needs no layout, but a list of waiters such as
//! tokio's. A lock of another kind has no known queue. The smallest number in an entry is that of the permits which its waiter still lacks.

use std::rc::Rc;

use sim_ordered::{OrderedMap, OrderedSet};

use super::polls::TokioTask;

const WORD_BYTES: u64 = 8;
/// The frames from our hook to the function that has the lock as its argument, in a debug build.
const STACK_WORDS: usize = 320;
/// No frame below those is live. One that has been there may still point to the entry.
const DEAD_STACK_BYTES: u64 = 64 << 10;
/// The sizes of tokio's semaphore and of its waiter.
const LOCK_WORDS: usize = 5;
const ENTRY_WORDS: usize = 5;

/// Reads a process with tasks, or the simulator's own.
pub trait MemoryReader {
    /// `None` unless all of them are mapped.
    fn words(&self, address: u64, count: usize) -> Option<Vec<u64>>;

    /// The tasks and jobs that were spawned and never polled. Those with the ids `begun` have been. `None` if they cannot be found.
    fn new_tasks(&self, begun: &OrderedSet<u64>) -> Option<Vec<TokioTask>>;
}

/// The entry of a wait in the queue of a lock.
#[derive(Copy, Clone, Debug)]
pub struct QueueEntry {
    /// The permits that it has lacked when it was stored.
    pub lacked_at_first: u64,
    /// Those that it lacks at its wake, or else at the moment of the log. This means nothing once its future is dropped.
    pub lacks: Option<u64>,
    /// The address of that number.
    counter: u64,
}

impl QueueEntry {
    pub(super) fn read_again(&mut self, memory: &dyn MemoryReader) {
        self.lacks = memory.words(self.counter, 1).map(|words| words[0]);
    }
}

/// A waker that is about to be stored.
pub(super) struct StoredWaker {
    memory: Rc<dyn MemoryReader>,
    words: [u64; 2],
    /// The words of its stack that may point to the lock.
    pointers: OrderedSet<u64>,
}

impl StoredWaker {
    /// The thread that has cloned the waker with these `words` stands at the address `stack`.
    pub(super) fn new(memory: Rc<dyn MemoryReader>, words: [u64; 2], stack: u64) -> Self {
        let frames = stack.saturating_sub(DEAD_STACK_BYTES)..stack + STACK_WORDS as u64 * WORD_BYTES;
        let on_stack = memory.words(stack, STACK_WORDS).unwrap_or_default();
        let pointers =
            on_stack.into_iter().filter(|word| is_pointer(*word) && !frames.contains(word)).collect();
        Self { memory, words, pointers }
    }

    /// Once it is stored: its entry, by the address of each word that points to it.
    pub(super) fn queue(&self) -> OrderedMap<u64, QueueEntry> {
        let mut queue = OrderedMap::new();
        for lock in self.pointers.iter() {
            let words = self.memory.words(*lock, LOCK_WORDS).unwrap_or_default();
            let addresses = (*lock..).step_by(WORD_BYTES as usize);
            queue.extend(
                addresses.zip(words).filter_map(|(address, word)| Some((address, self.entry_at(word)?))),
            );
        }
        queue
    }

    fn entry_at(&self, address: u64) -> Option<QueueEntry> {
        if !is_pointer(address) {
            return None;
        }
        let words = self.memory.words(address, ENTRY_WORDS)?;

        // The compiler chooses the order of the two words.
        let [one, other] = self.words;
        let waker = words.windows(2).position(|it| it == [one, other] || it == [other, one])?;

        let others = (0..ENTRY_WORDS).filter(|at| !(waker..waker + 2).contains(at));
        let at = others.min_by_key(|at| (words[*at] == 0, words[*at]))?;
        Some(QueueEntry {
            lacked_at_first: words[at],
            lacks: None,
            counter: address + at as u64 * WORD_BYTES,
        })
    }
}

fn is_pointer(word: u64) -> bool {
    const FIRST_PAGE_BYTES: u64 = 4_096;
    word >= FIRST_PAGE_BYTES && word.is_multiple_of(WORD_BYTES)
}
