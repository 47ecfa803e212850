//! Finds the atomic operations of the executable, and the instructions that a jump would replace at each.
//!
//! | code | its sites |
//! |---|---|
//! | a function of `core::sync::atomic` that is not optimised | its entry. Only there can a plain load or store be told from others |
//! | a slow path of std's locks and condition variables | its entry too. std is always optimised, so nothing else precedes the loads at its start |
//! | any other function | each `lock`, each `xchg` with memory, and each `pause` |
//!
//! To decode all code would take seconds in a user's build, so a look at its bytes chooses the functions.
//!
//! Invariant: no jump of the program leads into the replaced instructions of a site. An operation without room for that has no site.

use std::ffi::{CStr, c_int};
use std::ops::Range;
use std::slice;

use iced_x86::{Decoder, Instruction, Mnemonic, OpKind, Register};
use sim_binary::{Symbol, SymbolTable, find as find_text, without_arguments};
use sim_ordered::OrderedSet;

pub(super) const JUMP_BYTES: u64 = 5;

/// The symbol of such a function has this part.
const MODULE_OF_ATOMICS: &CStr = c"4core4sync6atomic";

const MODULE_OF_LOCKS: &CStr = c"3std3sys4sync";

const LOCK: u8 = 0xf0;
const EXCHANGE_BYTE: u8 = 0x86;
const EXCHANGE: u8 = 0x87;
const PAUSE: [u8; 2] = [0xf3, 0x90];

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(super) enum Kind {
    /// The entry of a function whose first argument is the address that it only reads.
    EntryOfLoad,
    /// The same for one that may write there.
    EntryOfUpdate,
    /// The entry of a slow path of std's locks, whose first argument is mostly the address of its lock.
    EntryOfLock,
    Update,
    Pause,
}

impl Kind {
    pub(super) fn is_entry(self) -> bool {
        matches!(self, Self::EntryOfLoad | Self::EntryOfUpdate | Self::EntryOfLock)
    }
}

pub(super) struct Site {
    pub(super) kind: Kind,
    /// The first is at the site.
    pub(super) replaced: Vec<Instruction>,
}

/// What the name of a function says.
#[derive(Copy, Clone, PartialEq, Eq)]
enum Name {
    Load,
    Store,
    /// Another one of `core::sync::atomic`.
    OfAtomics,
    /// One of `std::sys::sync`.
    OfLocks,
    Other,
}

impl Name {
    fn of(symbol: &CStr) -> Self {
        if find_text(symbol, MODULE_OF_ATOMICS).is_none() && find_text(symbol, MODULE_OF_LOCKS).is_none() {
            return Self::Other;
        }
        let symbol = &without_arguments(symbol);
        match after_module(symbol, MODULE_OF_ATOMICS) {
            Some(name) if name.starts_with(b"11atomic_load") => Self::Load,
            Some(name) if name.starts_with(b"12atomic_store") => Self::Store,
            Some(_) => Self::OfAtomics,
            None if after_module(symbol, MODULE_OF_LOCKS).is_some() => Self::OfLocks,
            None => Self::Other,
        }
    }
}

/// The rest of the name, if it is that of a function of `module`.
fn after_module<'a>(symbol: &'a CStr, module: &CStr) -> Option<&'a [u8]> {
    symbol.to_bytes().strip_prefix(b"_ZN")?.strip_prefix(module.to_bytes())
}

/// # Safety
/// `symbols` are those of the executable at `base`, whose code is at `text`.
pub(super) unsafe fn find(symbols: &SymbolTable, base: u64, text: &Range<u64>) -> Vec<Site> {
    let mut sites = Vec::new();
    // A linker gives equal functions one address.
    let mut seen = OrderedSet::new();

    for symbol in symbols.iter() {
        let start = base + symbol.address;
        let end = start + symbol.len;
        if symbol.kind() != Symbol::FUNCTION || start == end || start < text.start || end > text.end {
            continue;
        }
        // SAFETY: both are within the code.
        let (code, after) = unsafe {
            let padding = end.next_multiple_of(16).min(text.end) - end;
            (bytes_at(start, symbol.len), bytes_at(end, padding))
        };

        let name = Name::of(symbols.name(&symbol));
        if (matches!(name, Name::Load | Name::Store | Name::OfLocks) || may_have_site(code))
            && seen.insert(start)
        {
            sites.extend(Function::decode(code, start, after).map(|it| it.sites(name)).unwrap_or_default());
        }
    }
    sites
}

/// # Safety
/// The bytes are code of this process.
pub(super) unsafe fn bytes_at(address: u64, len: u64) -> &'static [u8] {
    // SAFETY: says the caller.
    unsafe { slice::from_raw_parts(address as *const u8, len as usize) }
}

/// False for nearly all functions without a site, and true for nearly all others.
fn may_have_site(code: &[u8]) -> bool {
    has_byte_where(code, LOCK, may_be_lock)
        || has_byte_where(code, EXCHANGE, may_be_exchange)
        || has_byte_where(code, EXCHANGE_BYTE, may_be_exchange)
        || has_byte_where(code, PAUSE[0], |code, at| at + 1 < code.len() && code[at + 1] == PAUSE[1])
}

fn has_byte_where(code: &[u8], byte: u8, is_wanted: fn(&[u8], usize) -> bool) -> bool {
    let start = code.as_ptr() as usize;
    let mut from = 0;
    loop {
        // SAFETY: it reads the rest of `code`. Unlike our code, libc's is fast in a debug build.
        let found = unsafe { libc::memchr((start + from) as _, byte as c_int, code.len() - from) } as usize;
        if found == 0 {
            return false;
        }
        if is_wanted(code, found - start) && !is_in_distance(code, found - start) {
            return true;
        }
        from = found - start + 1;
    }
}

fn may_be_lock(code: &[u8], at: usize) -> bool {
    let mut rest = &code[at + 1..];
    while let [0x40..=0x4f | 0x66, after_prefix @ ..] = rest {
        rest = after_prefix;
    }
    match *rest {
        [0x0f, 0xab | 0xb0 | 0xb1 | 0xb3 | 0xba | 0xbb | 0xc0 | 0xc1 | 0xc7, operands, ..] => operands < 0xc0,
        // An operand with a distance of zero would end like this, and so do most numbers.
        [0x00 | 0x01, 0x00, 0x00, ..] => false,
        [0x00 | 0x01 | 0x08 | 0x09 | 0x20 | 0x21 | 0x28 | 0x29 | 0x30 | 0x31, operands, ..]
        | [0x80 | 0x81 | 0x83 | 0xfe | 0xff, operands, ..] => operands < 0xc0,
        _ => false,
    }
}

fn may_be_exchange(code: &[u8], at: usize) -> bool {
    let is_conditional_jump = at > 0 && code[at - 1] == 0x0f;
    match code[at + 1..] {
        // The byte names a register, to which this small distance is added.
        [0x00..=0x7f, _, 0x00, 0x00, ..] | [0x80..=0xff, ..] if is_operand_byte(code, at) => false,
        [operands, ..] => operands < 0xc0 && !is_conditional_jump,
        [] => false,
    }
}

/// Whether the byte at `at` follows a 64-bit `mov` or `lea`, or a short jump.
fn is_operand_byte(code: &[u8], at: usize) -> bool {
    matches!(code[..at], [.., 0x48..=0x4f, 0x89 | 0x8b | 0x8d] | [.., 0xeb])
}

/// Whether the byte at `at` looks like a part of the four that give the distance of a call, a jump or an operand.
fn is_in_distance(code: &[u8], at: usize) -> bool {
    let mut start = if at > 3 { at - 2 } else { 2 };
    while start <= at && start + 3 < code.len() {
        let is_near = matches!(code[start + 3], 0x00..=0x03 | 0xfc..=0xff);
        let follows_opcode = match (code[start - 2], code[start - 1]) {
            (_, 0xe8 | 0xe9) | (0x0f, 0x80..=0x8f) => true,
            (0xff | 0x8d | 0x8b | 0x3b, operands) if operands & 0xc7 == 0x05 => true,
            // Relative to `rsp`.
            (operands, 0x24) => operands & 0xc7 == 0x84,
            _ => false,
        };
        if is_near && follows_opcode {
            return true;
        }
        start += 1;
    }
    false
}

struct Function {
    code: Vec<Instruction>,
    /// The indexes of its atomic operations and pauses.
    operations: Vec<(usize, Kind)>,
    /// Where its jumps lead. `None` if one is indirect, as that of a `match` is.
    targets: Option<Vec<u64>>,
    /// The end of the unused bytes after it.
    room_end: u64,
}

impl Function {
    /// `after` has the bytes up to the next aligned address. `None` if the function has data within it.
    fn decode(bytes: &[u8], start: u64, after: &[u8]) -> Option<Self> {
        let mut decoder = Decoder::with_ip(64, bytes, start, 0);
        let mut code = Vec::new();
        let mut operations = Vec::new();
        let mut targets = Some(Vec::new());
        while decoder.can_decode() {
            let instruction = decoder.decode();
            if instruction.is_invalid() {
                return None;
            }
            match (&mut targets, instruction.near_branch_target()) {
                (_, 0) if is_jump_through_table(&instruction) => targets = None,
                (Some(targets), target @ 1..) => targets.push(target),
                _ => {}
            }
            if let Some(kind) = kind_of(&instruction) {
                operations.push((code.len(), kind));
            }
            code.push(instruction);
        }

        // A function with a smaller alignment can begin there.
        let padding = Decoder::new(64, after, 0).into_iter();
        let padding = padding.take_while(|it| matches!(it.mnemonic(), Mnemonic::Int3 | Mnemonic::Nop));
        let room_end = start + (bytes.len() + padding.map(|it| it.len()).sum::<usize>()) as u64;
        Some(Self { code, operations, targets, room_end })
    }

    fn sites(&self, name: Name) -> Vec<Site> {
        let has_update = self.operations.iter().any(|(_, kind)| *kind == Kind::Update);
        let at_entry = match name {
            Name::Load => Some(Kind::EntryOfLoad),
            Name::Store => Some(Kind::EntryOfUpdate),
            Name::OfAtomics if has_update => Some(Kind::EntryOfUpdate),
            Name::OfAtomics | Name::OfLocks | Name::Other => None,
        };
        if let Some(kind) = at_entry
            && self.stores_first_argument()
        {
            return Vec::from_iter(self.site(0, kind));
        }

        let mut sites = Vec::from_iter(self.operations.iter().filter_map(|(at, kind)| self.site(*at, *kind)));
        // Code that is not optimised calls the functions of `core`.
        if name == Name::OfLocks && kind_of(&self.code[0]).is_none() && !self.stores_first_argument() {
            sites.extend(self.site(0, Kind::EntryOfLock));
        }
        sites
    }

    /// Code that is not optimised does that at once. An optimiser may remove or reorder the arguments.
    fn stores_first_argument(&self) -> bool {
        const FIRST_INSTRUCTIONS: usize = 12;
        self.code.iter().take(FIRST_INSTRUCTIONS).any(|it| {
            it.mnemonic() == Mnemonic::Mov
                && matches!(it.memory_base(), Register::RSP | Register::RBP)
                && it.op0_kind() == OpKind::Memory
                && it.op1_register() == Register::RDI
        })
    }

    fn site(&self, at: usize, kind: Kind) -> Option<Site> {
        let first = &self.code[at];
        let needed_end = first.ip() + JUMP_BYTES;
        let mut end = at + 1;
        loop {
            let last = &self.code[end - 1];
            let is_last_of_function = end == self.code.len();
            if last.next_ip() >= needed_end || is_last_of_function && self.room_end >= needed_end {
                return Some(Site { kind, replaced: self.code[at..end].to_vec() });
            }
            // Only a jump or an exception leads to the instruction after these.
            if is_last_of_function || matches!(last.mnemonic(), Mnemonic::Jmp | Mnemonic::Ret) {
                return None;
            }

            let next = &self.code[end];
            // No table leads into the instructions that set up a frame.
            let may_be_target =
                self.targets.as_ref().map_or(!kind.is_entry(), |all| all.contains(&next.ip()));
            if may_be_target || !can_move(next) {
                return None;
            }
            end += 1;
        }
    }
}

/// A jump to another function, through a pointer at a fixed address, is none.
fn is_jump_through_table(instruction: &Instruction) -> bool {
    matches!(instruction.mnemonic(), Mnemonic::Jmp) && !instruction.is_ip_rel_memory_operand()
}

fn kind_of(instruction: &Instruction) -> Option<Kind> {
    // Each instruction comes here, in users' builds without optimisation, and nearly all are no operation.
    let mnemonic = instruction.mnemonic();
    match mnemonic {
        Mnemonic::Pause => return Some(Kind::Pause),
        Mnemonic::Xchg => {}
        _ if instruction.has_lock_prefix() => {}
        _ => return None,
    }

    let is_fence = mnemonic == Mnemonic::Or && instruction.memory_base() == Register::RSP;
    // A thread-local is no other thread's business, and its address would need the segment.
    let is_shared =
        instruction.op0_kind() == OpKind::Memory && instruction.segment_prefix() == Register::None;
    if is_shared && !is_fence { Some(Kind::Update) } else { None }
}

/// A call would return into the trampoline, which an unwinder does not know. The others have no form with a longer distance.
fn can_move(instruction: &Instruction) -> bool {
    use Mnemonic::{Call, Jecxz, Jrcxz, Loop, Loope, Loopne, Xbegin};
    kind_of(instruction).is_none()
        && !matches!(instruction.mnemonic(), Call | Jecxz | Jrcxz | Loop | Loope | Loopne | Xbegin)
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    const LOCK_DEC: &[u8] = &[0xf0, 0x48, 0xff, 0x08];
    const EXCHANGE_EAX: &[u8] = &[0x87, 0x03];
    const COMPARE: &[u8] = &[0x83, 0xf8, 0x02];
    const CALL: &[u8] = &[0xe8, 0, 0, 0, 0];
    const RETURN: &[u8] = &[0xc3];
    const STORE_ARGUMENT: &[u8] = &[0x48, 0x89, 0x7c, 0x24, 0xf8];

    /// The offset, the kind and the number of replaced instructions.
    fn sites(parts: &[&[u8]], after: &[u8], name: Name) -> Vec<(u64, Kind, usize)> {
        let function = Function::decode(&parts.concat(), 4_096, after).unwrap();
        let sites = function.sites(name).into_iter();
        sites.map(|site| (site.replaced[0].ip() - 4_096, site.kind, site.replaced.len())).collect()
    }

    #[test]
    fn a_short_operation_takes_its_neighbours_unless_something_else_leads_there() {
        let of_other = |parts: &[&[u8]]| sites(parts, &[], Name::Other);
        assert_eq!(of_other(&[COMPARE, EXCHANGE_EAX, COMPARE, RETURN]), [(3, Kind::Update, 2)]);
        assert_eq!(of_other(&[LOCK_DEC, CALL, RETURN]), []);

        let (jump_over_exchange, jump_to_register) = ([0x74, 2], [0xff, 0xe0]);
        assert_eq!(of_other(&[&jump_over_exchange, EXCHANGE_EAX, COMPARE, RETURN]), []);
        assert_eq!(of_other(&[EXCHANGE_EAX, COMPARE, &jump_to_register]), []);
    }

    #[test]
    fn a_short_function_has_a_site_only_before_padding() {
        assert_eq!(sites(&[&PAUSE, RETURN], &[0xcc; 13], Name::Other), [(0, Kind::Pause, 2)]);
        assert_eq!(sites(&[&PAUSE, RETURN], &[0x55; 13], Name::Other), []);

        let next_function = [&[0xcc], STORE_ARGUMENT, RETURN, &[0xcc; 6]].concat();
        assert_eq!(sites(&[&PAUSE, RETURN], &next_function, Name::Other), []);
    }

    #[test]
    fn only_a_function_that_is_not_optimised_has_its_site_at_the_entry() {
        assert_eq!(sites(&[STORE_ARGUMENT, RETURN], &[], Name::Load), [(0, Kind::EntryOfLoad, 1)]);
        assert_eq!(sites(&[COMPARE, COMPARE, RETURN], &[], Name::Load), []);
        assert_eq!(sites(&[COMPARE, LOCK_DEC, RETURN], &[], Name::OfAtomics), [(3, Kind::Update, 2)]);
    }

    #[test]
    fn a_slow_path_of_a_lock_has_a_site_at_its_entry_too() {
        let wait = c"_RNvMNtNtNtNtCsjrHSEGnQ3l9_3std3sys4sync7condvar5futexNtB2_7Condvar4wait";
        let found = sites(&[COMPARE, COMPARE, EXCHANGE_EAX, COMPARE, RETURN], &[], Name::of(wait));
        assert_eq!(found, [(6, Kind::Update, 2), (0, Kind::EntryOfLock, 2)]);
    }

    #[test]
    fn a_load_is_known_by_its_path_and_not_by_its_type_arguments() {
        for symbol in [
            c"_RINvNtNtCs9nDXKWQ3dIN_4core4sync6atomic11atomic_loadjECs1a2b_5tokio",
            c"_RINvNtNtCs9nDXCsQ3dIN_4core4sync6atomic11atomic_loadjKb0_ECs1a2b_5tokio",
        ] {
            assert!(Name::of(symbol) == Name::Load, "{symbol:?}");
        }
        let of_argument = c"_RINvCs1a2b_4pool4takeNtNtNtCs9nDXKWQ3dIN_4core4sync6atomic8OrderingE";
        assert!(Name::of(of_argument) == Name::Other);
    }

    #[test]
    fn any_bytes_have_only_disjoint_sites_within_their_room() {
        let (mut stream, mut count) = (Stream::derive(1, "code"), 0);
        let parts =
            [LOCK_DEC, EXCHANGE_EAX, COMPARE, CALL, RETURN, STORE_ARGUMENT, &PAUSE, &[0x74, 2], &[0xf0]];
        for _ in 0..3_000 {
            let mut bytes = Vec::from_iter((0..stream.below(8)).flat_map(|_| stream.pick(&parts).to_vec()));
            bytes.extend((0..stream.below(3)).map(|_| stream.below(256) as u8));
            may_have_site(&bytes);

            let Some(function) = Function::decode(&bytes, 4_096, &[]) else { continue };
            let mut free = 4_096;
            for site in function.sites(Name::Other) {
                let (start, end) = (site.replaced[0].ip(), site.replaced.last().unwrap().next_ip());
                assert!(free <= start && start + JUMP_BYTES <= end, "{bytes:x?}");
                (free, count) = (end, count + 1);
            }
        }
        assert!(count > 300, "{count}");
    }
}
