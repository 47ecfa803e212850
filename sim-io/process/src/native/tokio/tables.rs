//! The constant tables of tasks and wakers. A table counts only if its words are as shown.
//!
//! ```text
//!   task:   poll, schedule, .., shutdown, the offsets of the trailer, the scheduler, the id and perhaps the place of the spawn
//!   waker:  clone, wake, wake_by_ref, drop
//! ```

use std::fs::File;

use sim_binary::{Elf, number};

use super::symbols::Symbols;

pub(super) const WORD: u64 = 8;
/// No table of tasks has more words.
pub(super) const TABLE_WORDS: usize = 12;

/// A header has at least four words, and no future is aligned to more than a page.
const SCHEDULER_OFFSETS: std::ops::RangeInclusive<u64> = 4 * WORD..=4_096;

/// A word among the constants.
#[derive(Copy, Clone)]
pub(super) struct Word {
    pub(super) value: u64,
    /// From where the dynamic linker takes that value. It adds the address at which the program is loaded.
    pub(super) source: u64,
}

/// The functions for one type of future.
pub(super) struct TaskTable {
    pub(super) address: u64,
    pub(super) poll: Word,
    pub(super) schedule: u64,
    pub(super) shutdown: Word,
    /// The index of the word with the first offset.
    pub(super) offsets_at: usize,
    pub(super) scheduler_offset: u64,
    pub(super) id_offset: u64,
}

/// Whom a waker wakes.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum WakerKind {
    Task,
    /// The main future of a runtime with one thread. Some versions of tokio have the same code for the members of a `JoinSet`.
    Runtime,
    /// The future in any other `block_on` of tokio.
    Thread,
    /// A member of a `FuturesUnordered` or its like.
    Nested,
}

pub(super) struct WakerTable {
    pub(super) kind: WakerKind,
    pub(super) clone: Word,
    pub(super) wake: Word,
    pub(super) wake_by_ref: Word,
    pub(super) drop: Word,
}

#[derive(Default)]
pub(super) struct Tables {
    pub(super) tasks: Vec<TaskTable>,
    pub(super) wakers: Vec<WakerTable>,
}

impl Tables {
    /// `None` if the functions of a waker have another order.
    pub(super) fn of(elf: &Elf<&File>, symbols: &Symbols) -> Option<Self> {
        let (start, words) = constants(elf)?;
        let tables = Self::among(start, &words, symbols);

        let mut of_tasks = tables.wakers.iter().filter(|table| table.kind == WakerKind::Task).peekable();
        let has_wakers = tables.tasks.is_empty() || of_tasks.peek().is_some();
        let is_in_order =
            of_tasks.all(|table| symbols.wake_of_task_by_ref.contains(&table.wake_by_ref.value));
        (has_wakers && is_in_order).then_some(tables)
    }

    fn among(start: u64, words: &[Word], symbols: &Symbols) -> Self {
        let mut tables = Self::default();
        for (index, word) in words.iter().enumerate() {
            let rest = &words[index..];
            if symbols.poll.contains(&word.value) {
                tables.tasks.extend(task_table(start + index as u64 * WORD, rest, symbols));
            } else if let (Some(&kind), &[clone, wake, wake_by_ref, drop, ..]) =
                (symbols.clones.get(&word.value), rest)
            {
                tables.wakers.push(WakerTable { kind, clone, wake, wake_by_ref, drop });
            }
        }
        tables
    }
}

fn task_table(address: u64, words: &[Word], symbols: &Symbols) -> Option<TaskTable> {
    let schedule = Some(words.get(1)?.value).filter(|schedule| symbols.schedule.contains(schedule))?;
    let last = words.iter().take(TABLE_WORDS - 4).position(|word| symbols.shutdown.contains(&word.value))?;
    let [trailer, scheduler, id] = words.get(last + 1..)?.first_chunk()?.map(|word| word.value);

    // A job of `spawn_blocking` has a scheduler of another size, and is never imitated.
    let is_known = SCHEDULER_OFFSETS.contains(&scheduler)
        && (scheduler..scheduler + 8 * WORD).contains(&id)
        && id < trailer;
    is_known.then(|| TaskTable {
        address,
        poll: words[0],
        schedule,
        shutdown: words[last],
        offsets_at: last + 1,
        scheduler_offset: scheduler,
        id_offset: id,
    })
}

/// The constants that contain addresses, and the address of the first.
fn constants(elf: &Elf<&File>) -> Option<(u64, Vec<Word>)> {
    const SECTION: &str = ".data.rel.ro";
    let section = elf.section(SECTION)?;
    let start = section.address.checked_add(section.len).map(|_| section.address)?;

    let bytes = elf.contents(SECTION)?;
    let stored = bytes.as_chunks::<{ WORD as usize }>().0.iter().zip(0..);
    let mut words = Vec::from_iter(
        stored.map(|(word, index)| Word { value: number(word), source: start + index * WORD }),
    );

    for relocation in elf.relative_relocations() {
        let index = relocation.place.wrapping_sub(start) / WORD;
        if let Some(word) = words.get_mut(index as usize) {
            *word = Word { value: relocation.value, source: relocation.source };
        }
    }
    Some((start, words))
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
        symbols.poll.insert(POLL);
        symbols.schedule.insert(SCHEDULE);
        symbols.shutdown.insert(SHUTDOWN);
        let words = Vec::from_iter(values.iter().map(|value| Word { value: *value, source: 0 }));
        Tables::among(0, &words, &symbols).tasks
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
