//! The constant tables of tasks and wakers. A table counts only if its words are as shown.
//!
//! ```text
//!   task:   poll, schedule, .., shutdown, the offsets of the trailer, the scheduler, the id and perhaps the place of the spawn
//!   waker:  clone, wake, wake_by_ref, drop
//! ```

use std::fs::File;
use std::ops::Range;

use sim_binary::{Elf, number};

use super::{Symbols, WORD};

/// No table of tasks has more words.
pub const TABLE_WORDS: usize = 12;

/// A header has at least four words, and no future is aligned to more than a page.
const SCHEDULER_OFFSETS: std::ops::RangeInclusive<u64> = 4 * WORD..=4_096;

/// A word among the constants. Like all addresses here, its own are those in the file.
#[derive(Copy, Clone)]
pub struct Word {
    /// The function that it points to.
    pub value: u64,
    /// Where a replacement has to be written. Before a program starts, that is where the dynamic linker takes the value from.
    pub source: u64,
}

/// The functions for one type of future. Each takes over one reference to a task, so one can be called in place of another.
pub struct TaskTable {
    /// Of the table itself.
    pub address: u64,
    /// Polls a task that was ready.
    pub poll: Word,
    /// Puts such a task at the end of its scheduler's queue. Each wake of a task that waits leads here.
    pub schedule: Word,
    /// Drops its future.
    pub shutdown: Word,
    /// The index of the word with the first offset.
    pub offsets_at: usize,
    /// In bytes from the start of a task.
    pub scheduler_offset: u64,
    /// Likewise.
    pub id_offset: u64,
    /// Whether its tasks are jobs of `spawn_blocking`, and not those of tokio itself, such as the jobs of `tokio::fs`.
    pub is_job_of_program: bool,
    /// Whether its future is a `Pin<Box<dyn Future>>`. In a debug build, tokio makes one of each large future.
    pub is_erased: bool,
    /// Where the future ends at the latest.
    trailer_offset: u64,
}

impl TaskTable {
    /// For a task of an [erased](Self::is_erased) type: the indices of the words among which is the pointer to the table of its future.
    /// They follow the id, and the tag of its stage.
    pub fn words_of_future(&self) -> Range<usize> {
        /// A result can need more alignment than the two pointers.
        const MOST_WORDS: u64 = 5;

        let first = self.id_offset / WORD + 2;
        first as usize..(first + MOST_WORDS).min(self.trailer_offset / WORD) as usize
    }
}

/// Whom a waker wakes.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub enum WakerKind {
    /// A spawned task.
    Task,
    /// The main future of a runtime with one thread. Some versions of tokio have the same code for the members of a `JoinSet`.
    Runtime,
    /// The future in any other `block_on` of tokio.
    Thread,
    /// A member of a `FuturesUnordered` or its like.
    Nested,
}

/// The functions of one kind of waker.
#[allow(missing_docs, reason = "`RawWakerVTable` describes them")]
pub struct WakerTable {
    pub kind: WakerKind,
    /// Of the table itself, and so of its `clone`.
    pub address: u64,
    pub clone: Word,
    pub wake: Word,
    pub wake_by_ref: Word,
    pub drop: Word,
}

/// All tables of a program, each kind in the order of their addresses.
#[derive(Default)]
#[allow(missing_docs, reason = "the types say it")]
pub struct Tables {
    pub tasks: Vec<TaskTable>,
    pub wakers: Vec<WakerTable>,
    /// The addresses of their section.
    section: Range<u64>,
}

impl Tables {
    /// The section with the constants that contain addresses.
    pub const SECTION: &str = ".data.rel.ro";

    /// For a program that has not started. `None` if the functions of a waker have another order.
    pub fn of_file(elf: &Elf<&File>, symbols: &Symbols) -> Option<Self> {
        let section = elf.section(Self::SECTION)?;
        let start = section.address;
        let end = start.checked_add(section.len)?;

        let bytes = elf.contents(Self::SECTION)?;
        let mut values = Vec::from_iter(bytes.as_chunks::<{ WORD as usize }>().0.iter().map(|it| number(it)));
        let mut sources = Vec::from_iter((start..end).step_by(WORD as usize));
        for relocation in elf.relative_relocations() {
            let index = (relocation.place.wrapping_sub(start) / WORD) as usize;
            if index < values.len() {
                values[index] = relocation.value;
                sources[index] = relocation.source;
            }
        }

        let word = |index: usize| Some(Word { value: *values.get(index)?, source: sources[index] });
        let tables = Self::among(start, &word, symbols);

        let mut of_tasks = tables.wakers.iter().filter(|table| table.kind == WakerKind::Task).peekable();
        let has_wakers = tables.tasks.is_empty() || of_tasks.peek().is_some();
        let is_in_order = of_tasks.all(|table| has(&symbols.wake_of_task_by_ref, table.wake_by_ref));
        (has_wakers && is_in_order).then_some(tables)
    }

    /// The address in a process of the pointer to `poll` of an erased future. `words` are its [`TaskTable::words_of_future`], and `base`
    /// is the address at which the program is loaded.
    pub fn poll_of_erased(&self, base: u64, words: impl IntoIterator<Item = u64>) -> Option<u64> {
        /// The table of a trait object begins with its destructor, its size and its alignment.
        const POLL: u64 = 3 * WORD;

        let is_constant = |address: u64| self.section.contains(&address.wrapping_sub(base));
        let is_table =
            |word: &u64| word.is_multiple_of(WORD) && is_constant(*word) && is_constant(word + POLL);
        words.into_iter().find(is_table).map(|table| table + POLL)
    }

    /// `word` reads the words of the section by their indices, and `start` is the address of the first.
    pub fn among(start: u64, word: &dyn Fn(usize) -> Option<Word>, symbols: &Symbols) -> Self {
        let mut firsts = symbols.poll.clone();
        firsts.extend(symbols.clones.iter().map(|(address, _)| address));
        // Most words are no function at all, and a search is slow in a debug build.
        let lowest = firsts.iter().copied().min().unwrap_or(u64::MAX);
        let highest = firsts.iter().copied().max().unwrap_or(0);

        let mut tables = Self::default();
        for index in 0.. {
            let Some(first) = word(index) else {
                tables.section = start..start.wrapping_add(index as u64 * WORD);
                break;
            };
            if first.value < lowest || first.value > highest {
                continue;
            }

            let of_table = |offset| word(index + offset);
            if has(&symbols.poll, first) {
                tables.tasks.extend(task_table(start + index as u64 * WORD, &of_table, symbols));
            } else if let Ok(at) = symbols.clones.binary_search_by_key(&first.value, |(address, _)| *address)
                && let [Some(wake), Some(wake_by_ref), Some(drop)] = [1, 2, 3].map(of_table)
            {
                let kind = symbols.clones[at].1;
                let address = start + index as u64 * WORD;
                tables.wakers.push(WakerTable { kind, address, clone: first, wake, wake_by_ref, drop });
            }
        }
        tables
    }
}

fn has(functions: &[u64], word: Word) -> bool {
    functions.binary_search(&word.value).is_ok()
}

fn task_table(address: u64, word: &dyn Fn(usize) -> Option<Word>, symbols: &Symbols) -> Option<TaskTable> {
    let is_among = |functions: &[u64], index| word(index).is_some_and(|word| has(functions, word));
    let last = (0..TABLE_WORDS - 4).find(|index| is_among(&symbols.shutdown, *index))?;
    let trailer = word(last + 1)?.value;
    let scheduler = word(last + 2)?.value;
    let id = word(last + 3)?.value;

    // A job of `spawn_blocking` has a scheduler of another size, and is never imitated.
    let has_known_offsets = SCHEDULER_OFFSETS.contains(&scheduler)
        && (scheduler..scheduler + 8 * WORD).contains(&id)
        && id < trailer;
    if !is_among(&symbols.schedule, 1) || !has_known_offsets {
        return None;
    }

    Some(TaskTable {
        address,
        poll: word(0)?,
        schedule: word(1)?,
        shutdown: word(last)?,
        offsets_at: last + 1,
        scheduler_offset: scheduler,
        id_offset: id,
        is_job_of_program: is_among(&symbols.poll_of_program_job, 0),
        is_erased: is_among(&symbols.poll_of_erased, 0),
        trailer_offset: trailer,
    })
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    const POLL: u64 = 0x1_0000;
    const SCHEDULE: u64 = 0x2_0000;
    const SHUTDOWN: u64 = 0x3_0000;
    const OTHER: u64 = 0x4_0000;

    fn tasks_among(values: &[u64]) -> Vec<TaskTable> {
        let mut symbols = Symbols::default();
        symbols.poll.push(POLL);
        symbols.schedule.push(SCHEDULE);
        symbols.shutdown.push(SHUTDOWN);
        let word = |index: usize| Some(Word { value: *values.get(index)?, source: 0 });
        Tables::among(0, &word, &symbols).tasks
    }

    #[test]
    fn only_a_table_with_the_known_layout_is_used() {
        let found = tasks_among(&[7, POLL, SCHEDULE, OTHER, SHUTDOWN, 200, 32, 40]);
        assert_eq!(
            Vec::from_iter(found.iter().map(|it| (it.address, it.offsets_at, it.id_offset))),
            [(8, 4, 40)]
        );

        for unknown in [
            &[SCHEDULE, POLL, OTHER, SHUTDOWN, 200, 32, 40][..],
            &[POLL, SCHEDULE, OTHER, SHUTDOWN, 32, 200, 40],
            &[POLL, SCHEDULE, OTHER, SHUTDOWN, 200, 40, 32],
            &[POLL, SCHEDULE, OTHER, SHUTDOWN, OTHER, OTHER, OTHER],
            &[POLL, SCHEDULE, OTHER, SHUTDOWN, 200, 32],
            &[POLL, SCHEDULE, OTHER, OTHER, 200, 32, 40],
        ] {
            assert!(tasks_among(unknown).is_empty(), "{unknown:?}");
        }
    }

    #[test]
    fn the_offsets_of_any_accepted_table_fit_a_sentinel() {
        let mut random = Stream::derive(1, "tables");
        let mut accepted = 0;
        for _ in 0..20_000 {
            let mut values = vec![POLL, SCHEDULE];
            values.extend(
                (0..random.below(14)).map(|_| *random.pick(&[SHUTDOWN, POLL, 0, 32, 40, 200, u64::MAX])),
            );
            for table in tasks_among(&values) {
                assert!(table.offsets_at + 4 <= TABLE_WORDS && table.id_offset < 8_192, "{values:?}");
                accepted += 1;
            }
        }
        assert!(accepted > 100, "{accepted}");
    }
}
