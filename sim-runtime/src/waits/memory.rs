//! What only the memory of a program shows: the queue in which a wait stands, and the tasks that have not begun.
//!
//! ```text
//!   a word on the stack ──► the lock: .., first, last, .. ──► the entry of a waiter: .., its waker, ..
//! ```
//!
//! Two waits are for one lock if the same word has pointed to the entry of each. That needs no layout, but a list of waiters such as
//! tokio's. A lock of another kind has no known queue.

use std::rc::Rc;

use sim_ordered::OrderedSet;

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

    /// The tasks and jobs that were spawned and never polled. Those with the ids `begun` have been.
    fn new_tasks(&self, begun: &OrderedSet<u64>) -> Vec<TokioTask>;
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

    /// Once it is stored: the addresses of the words that point to its entry.
    pub(super) fn queue(&self) -> OrderedSet<u64> {
        let mut queue = OrderedSet::new();
        for lock in self.pointers.iter() {
            let words = self.memory.words(*lock, LOCK_WORDS).unwrap_or_default();
            let addresses = (*lock..).step_by(WORD_BYTES as usize);
            queue.extend(
                addresses.zip(words).filter(|(_, word)| self.is_entry(*word)).map(|(address, _)| address),
            );
        }
        queue
    }

    fn is_entry(&self, address: u64) -> bool {
        let [one, other] = self.words;
        // The compiler chooses the order of the two words.
        let has_waker = |words: Vec<u64>| words.windows(2).any(|it| it == [one, other] || it == [other, one]);
        is_pointer(address) && self.memory.words(address, ENTRY_WORDS).is_some_and(has_waker)
    }
}

fn is_pointer(word: u64) -> bool {
    const FIRST_PAGE_BYTES: u64 = 4_096;
    word >= FIRST_PAGE_BYTES && word.is_multiple_of(WORD_BYTES)
}
