//! Copies the bytes of a value and of its allocations, to see later whether it has changed.
//!
//! ```text
//!   the value ──a word with the address of an allocation──► its bytes ──► and so on
//! ```
//!
//! The type of the value is unknown, and glibc's allocator gives the length of an allocation. But unused memory, such as the spare
//! capacity of a `Vec`, has old addresses, which lead to all data of the simulator. So the search follows only
//! the forms of `Vec`, `String`, `HashMap`, `Rc` and `Arc`, which it can recognise. [`possible_counts`] follows every address, also one into
//! the middle of an allocation (`interior`), so its caller has to confirm what it finds.
//!
//! Invariant: the kernel reads all memory, so no address can crash this process.
#![allow(unsafe_code, reason = "the memory may be freed meanwhile")]

mod interior;

use std::hint::black_box;
use std::ops::Range;
use std::sync::LazyLock;

use sim_ordered::OrderedSet;

const WORD: usize = size_of::<usize>();
/// Of the allocator's addresses and lengths, and of the groups of a hash table.
const ALIGNMENT: usize = 16;
/// The two counts with which the allocation of an `Rc` or an `Arc` begins.
const COUNTS_BYTES: usize = 2 * WORD;
/// A system call takes about as long as a comparison of so many bytes.
const BYTES_PER_CALL: usize = 4_096;
/// A hash table repeats so many of its control bytes.
const GROUP_BYTES: usize = if cfg!(target_arch = "x86_64") { 16 } else { 8 };
const MOST_WEAK_REFERENCES: usize = 16;
/// The control byte of an entry that has never been used, and of one that was removed. That of a used entry is lower than both.
const EMPTY: u8 = 0xff;
const REMOVED: u8 = 0x80;
/// Each size of entry up to this one is tried at any address that may be a hash table's.
const LARGEST_USUAL_ENTRY: usize = 256;
/// A larger block that is no collection is not read.
const LARGEST_UNKNOWN_BYTES: usize = 1 << 20;
/// One block gets at most this part of the budget, so that an old address of a large buffer does not use it up.
const BLOCKS_PER_BUDGET: usize = 8;

/// The memory of the process with this id.
#[derive(Copy, Clone, PartialEq, Eq)]
pub struct Memory(i32);

impl Memory {
    /// That of this process.
    pub fn own() -> Self {
        // SAFETY: it has no arguments. In a run, `getpid` gives a simulated id.
        Self(unsafe { libc::syscall(libc::SYS_getpid) } as i32)
    }

    fn read(self, range: Range<usize>) -> Option<Vec<u8>> {
        let mut bytes = vec![0; range.len()];
        self.fill(range.start, &mut bytes).then_some(bytes)
    }

    fn fill(self, address: usize, bytes: &mut [u8]) -> bool {
        let to = libc::iovec { iov_base: bytes.as_mut_ptr().cast(), iov_len: bytes.len() };
        let from = libc::iovec { iov_base: address as *mut _, iov_len: bytes.len() };
        // SAFETY: `to` may be written with any bytes, and the kernel checks `from`.
        let count = unsafe { libc::process_vm_readv(self.0, &raw const to, 1, &raw const from, 1, 0) };
        count == bytes.len() as isize
    }

    /// The word at `address`. It allocates nothing.
    pub fn word(self, address: usize) -> Option<usize> {
        let mut word = [0; WORD];
        self.fill(address, &mut word).then(|| usize::from_ne_bytes(word))
    }

    /// The usable length of the allocation at `address`. glibc keeps that with three flags in the word before it.
    fn allocation_len(self, address: usize) -> Option<usize> {
        const IS_MAPPED: usize = 0b010;
        const IS_PREVIOUS_USED: usize = 0b001;

        let header = self.word(address.checked_sub(WORD)?)?;
        let len = len_in(header)?;
        if header & IS_MAPPED != 0 {
            return (address + len - 2 * WORD).is_multiple_of(4_096).then_some(len - 2 * WORD);
        }
        (self.word(address + len - WORD)? & IS_PREVIOUS_USED != 0).then_some(len - WORD)
    }
}

/// The length of an allocation with its `header`, if that word can be one.
fn len_in(header: usize) -> Option<usize> {
    const FLAGS: usize = 0b111;

    Some(header & !FLAGS)
        .filter(|len| (2 * ALIGNMENT..1 << 32).contains(len) && len.is_multiple_of(ALIGNMENT))
}

/// Whether these may be the counts of an `Rc` or an `Arc`. The strong references together count as one weak one.
fn are_counts(strong: usize, weak: usize) -> bool {
    (1..1 << 16).contains(&strong) && (1..MOST_WEAK_REFERENCES).contains(&weak)
}

/// Whether Rust's allocations are glibc's. Otherwise a copy has only the counts of `Rc`s and `Arc`s besides the value itself.
fn knows_allocator() -> bool {
    static KNOWS: LazyLock<bool> = LazyLock::new(|| {
        [24, 200, 1_000].into_iter().all(|len| {
            let sample = black_box(vec![0_u8; len]);
            let found = Memory::own().allocation_len(sample.as_ptr().addr());
            found.is_some_and(|found| (len..len + 4 * ALIGNMENT).contains(&found))
        })
    });
    *KNOWS
}

/// The allocator adds less than this to a length: two of its units, or a page for a mapping.
fn most_spare(len: usize) -> usize {
    if len < 1 << 16 { 2 * ALIGNMENT } else { 4_096 + ALIGNMENT }
}

/// Zero beyond the end.
fn word_at(bytes: &[u8], index: usize) -> usize {
    let word = bytes.as_chunks::<WORD>().0.get(index);
    word.map_or(0, |word| usize::from_ne_bytes(*word))
}

/// A value or an allocation.
pub(super) struct Block {
    /// Where it begins.
    address: usize,
    bytes: Vec<u8>,
    form: Form,
}

/// What a block is, as far as it and the words around its address show.
#[derive(Copy, Clone, PartialEq, Eq)]
enum Form {
    Value,
    /// Of an `Rc` or an `Arc`.
    Counted,
    /// Of a `Vec`.
    Items {
        used_bytes: usize,
    },
    /// The entries descend from the control bytes, which say whether each is used.
    Table {
        control_offset: usize,
        entry_bytes: usize,
    },
    Unknown,
}

impl Block {
    /// Whether it is the allocation of an `Rc` or an `Arc`. Its first word is then the number of references.
    fn is_counted(&self) -> bool {
        self.form == Form::Counted
    }

    /// Whether it may begin with the counts of an `Rc` or an `Arc`.
    fn has_counts(&self) -> bool {
        are_counts(word_at(&self.bytes, 0), word_at(&self.bytes, 1))
    }

    /// Whether the allocator may have added the word at `offset`.
    fn may_be_spare(&self, offset: usize) -> bool {
        !matches!(self.form, Form::Value | Form::Table { .. })
            && offset + most_spare(self.bytes.len()) > self.bytes.len()
    }

    fn is_used(&self, offset: usize) -> bool {
        match self.form {
            Form::Value | Form::Counted | Form::Unknown => true,
            Form::Items { used_bytes } => offset < used_bytes,
            Form::Table { control_offset, entry_bytes } => {
                let entry = control_offset.checked_sub(offset + 1).map(|distance| distance / entry_bytes);
                entry.and_then(|entry| self.bytes.get(control_offset + entry)).is_some_and(|it| *it < REMOVED)
            }
        }
    }

    /// Whether `memory` has the same bytes there, apart from the number of references.
    pub(super) fn is_same_in(&self, memory: Memory) -> bool {
        let skipped = if self.is_counted() { COUNTS_BYTES } else { 0 };
        let now = memory.read(self.address + skipped..self.address + self.bytes.len());
        now.is_some_and(|now| now == self.bytes[skipped..])
    }

    pub(super) fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }

    /// That of [`Self::is_same_in`], in bytes.
    pub(super) fn cost(&self) -> usize {
        self.bytes.len() + BYTES_PER_CALL
    }
}

/// The limits of a search.
#[derive(Copy, Clone)]
pub struct Search<'a> {
    /// In bytes. Each system call counts as a page.
    pub budget: usize,
    /// The addresses of counted values that are no part of it.
    pub foreign: &'a [usize],
}

/// Copies the value at `range`, and then its allocations. There are none if the value cannot be read.
pub(super) fn blocks_of(memory: Memory, range: Range<usize>, search: Search<'_>) -> Vec<Block> {
    Finder::new(memory, search).blocks_of(range)
}

/// The result of [`possible_counts`].
#[derive(Default)]
pub struct PossibleCounts {
    /// Of allocations that begin as those of an `Rc` or an `Arc` do.
    pub addresses: Vec<usize>,
    /// Whether the search has left out some memory.
    pub is_partial: bool,
    /// Whether it has, and would also with a larger budget.
    pub is_at_limit: bool,
}

/// Looks for the `Rc`s and `Arc`s in the value at `range`. It also finds some that are no part of it.
pub fn possible_counts(memory: Memory, range: Range<usize>, search: Search<'_>) -> PossibleCounts {
    let most_bytes = search.budget / BLOCKS_PER_BUDGET;
    let mut finder = Finder { most_followed_bytes: Some(most_bytes), ..Finder::new(memory, search) };
    let blocks = finder.blocks_of(range);

    let has_large_block = blocks.iter().any(|block| block.bytes.len() == most_bytes);
    let is_at_limit = !knows_allocator() && blocks.len() > 1;
    let is_partial = finder.search.budget == 0 || has_large_block || is_at_limit;

    let mut addresses = finder.search_enclosing(search.budget);
    addresses.extend(blocks.iter().skip(1).filter(|block| block.has_counts()).map(|block| block.address));
    PossibleCounts { addresses, is_partial, is_at_limit }
}

struct Finder<'a> {
    memory: Memory,
    /// With the budget that is left.
    search: Search<'a>,
    seen: OrderedSet<usize>,
    /// Of one block. With it, the search also follows the addresses that may be old, as those in a `Box` or a `BTreeMap` have no form.
    most_followed_bytes: Option<usize>,
    /// The counts of which only a later address has been seen.
    enclosing: Vec<usize>,
}

impl<'a> Finder<'a> {
    fn new(memory: Memory, search: Search<'a>) -> Self {
        let seen = OrderedSet::from_iter(search.foreign.iter().map(|it| it.wrapping_sub(COUNTS_BYTES)));
        Self { memory, search, seen, most_followed_bytes: None, enclosing: Vec::new() }
    }

    /// The nearest come first.
    fn blocks_of(&mut self, range: Range<usize>) -> Vec<Block> {
        let address = range.start;
        let value = |bytes| Block { address, bytes, form: Form::Value };
        let blocks = Vec::from_iter(self.memory.read(range).map(value));

        self.seen.insert(address.wrapping_sub(COUNTS_BYTES));
        self.with_allocations(blocks)
    }

    fn with_allocations(&mut self, mut blocks: Vec<Block>) -> Vec<Block> {
        let mut next = 0;
        while next < blocks.len() && self.search.budget > 0 {
            let found = self.allocations_of(&blocks[next]);
            blocks.extend(found);
            next += 1;
        }
        blocks
    }

    fn allocations_of(&mut self, owner: &Block) -> Vec<Block> {
        let word = |index: usize| word_at(&owner.bytes, index);
        // In place of its capacity, a `Vec` has such a number if it is another variant of an enum, such as `None`.
        let is_variant = |index: Option<usize>| {
            index.is_some_and(|index| matches!(word(index) >> (usize::BITS - 16), 0x8000 | 0xffff))
        };

        let mut found = Vec::new();
        for index in 0..owner.bytes.len() / WORD {
            let address = word(index);
            let may_be_address = (1 << 16..1 << 48).contains(&(address as u64));
            if !may_be_address || self.seen.contains(&address) {
                continue;
            }
            let before = index.checked_sub(1);
            let around = [before.map_or(0, word), word(index + 1)];
            if self.most_followed_bytes.is_some() {
                self.seen.insert(address);
                found.extend(self.follow(address, around));
                continue;
            }

            let is_used =
                owner.is_used(index * WORD) && !is_variant(before) && !is_variant(index.checked_sub(2));
            if !is_used || !address.is_multiple_of(WORD) {
                continue;
            }
            let Some(block) = self.block_at(address, around) else { continue };

            let is_certain = match block.form {
                Form::Items { .. } | Form::Table { .. } => true,
                // One word is weaker evidence than the three of a collection.
                Form::Counted => !owner.may_be_spare(index * WORD),
                Form::Value | Form::Unknown => false,
            };
            if is_certain {
                self.seen.insert(address);
                found.push(block);
            }
        }
        found
    }

    /// `before` and `after` are the words around `address`. A `Vec` has its capacity and its length there.
    fn block_at(&mut self, address: usize, [before, after]: [usize; 2]) -> Option<Block> {
        let (mut range, form) = if !knows_allocator() {
            (address..address + COUNTS_BYTES, Form::Unknown)
        } else if let Some(len) = self.allocation_len(address) {
            let is_vec = (1..=len).contains(&before)
                && len % before < most_spare(len)
                && (1..=before).contains(&after);
            let items = || Form::Items { used_bytes: after * (len / before / WORD * WORD) };
            (address..address + len, if is_vec { items() } else { Form::Unknown })
        } else {
            self.hash_table(address, after)?
        };

        if let Some(most_bytes) = self.most_followed_bytes {
            range.end = range.end.min(range.start + most_bytes);
        } else if range.len() > LARGEST_UNKNOWN_BYTES && form == Form::Unknown {
            return None;
        }
        self.spend(range.len() + BYTES_PER_CALL)?;
        let mut block = Block { address: range.start, bytes: self.memory.read(range)?, form };
        if form == Form::Unknown && block.has_counts() {
            block.form = Form::Counted;
        }
        Some(block)
    }

    /// A hash table has the address of its control bytes, which follow its entries, and then its number of entries less one.
    fn hash_table(&mut self, control: usize, mask: usize) -> Option<(Range<usize>, Form)> {
        let entries = mask.checked_add(1).filter(|it| it.is_power_of_two() && (4..1 << 32).contains(it))?;
        self.spend(BYTES_PER_CALL)?;

        let usual = (1..=LARGEST_USUAL_ENTRY).find_map(|size| self.table_with(control, entries, size));
        if usual.is_some() || self.most_followed_bytes.is_none() || !self.has_used_entry(control, entries)? {
            return usual;
        }

        // Only the budget ends this, so a search that leaves out a table is partial. An entry with an address consists of words.
        let mut entry_bytes = LARGEST_USUAL_ENTRY;
        loop {
            entry_bytes += WORD;
            self.spend(BYTES_PER_CALL)?;
            if let Some(table) = self.table_with(control, entries, entry_bytes) {
                return Some(table);
            }
        }
    }

    /// The table, if an allocation begins where its entries would with this size, and ends with it.
    fn table_with(&self, control: usize, entries: usize, entry_bytes: usize) -> Option<(Range<usize>, Form)> {
        let control_offset = Some(entries * entry_bytes).filter(|it| it.is_multiple_of(ALIGNMENT))?;
        let start = control.checked_sub(control_offset)?;
        let len = self.memory.allocation_len(start)?;

        // An unused entry can have the header of an earlier allocation, so the spare bytes may be another's.
        let spare = len.checked_sub(control_offset + entries + GROUP_BYTES)?;
        let range = (spare < most_spare(len)).then_some(start..start + len - spare)?;
        Some((range, Form::Table { control_offset, entry_bytes }))
    }

    /// Whether `control` is the address of a table's control bytes, and one says that its entry is used. No table is ever full.
    fn has_used_entry(&mut self, control: usize, entries: usize) -> Option<bool> {
        let group_at = |start: usize| self.memory.read(start..start + entries.min(GROUP_BYTES));
        if group_at(control)? != group_at(control + entries.max(GROUP_BYTES))? {
            return Some(false);
        }

        self.spend(entries)?;
        let bytes = self.memory.read(control..control + entries)?;
        let are_valid = bytes.iter().all(|it| *it <= REMOVED || *it == EMPTY) && bytes.contains(&EMPTY);
        Some(are_valid && bytes.iter().any(|it| *it < REMOVED))
    }

    fn allocation_len(&mut self, address: usize) -> Option<usize> {
        if !address.is_multiple_of(ALIGNMENT) {
            return None;
        }
        self.spend(BYTES_PER_CALL)?;
        self.memory.allocation_len(address)
    }

    fn spend(&mut self, cost: usize) -> Option<()> {
        self.search.budget = self.search.budget.saturating_sub(cost);
        (self.search.budget > 0).then_some(())
    }
}
