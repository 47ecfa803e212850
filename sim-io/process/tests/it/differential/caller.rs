//! Draws the arguments of calls, and describes each call with its result.
//!
//! Invariants: no call blocks; no path leaves the working folder; a description has nothing that differs between two correct
//! machines, such as a port, an address or an inode number.

use std::ffi::{CStr, c_char, c_int, c_void};
use std::fmt::Debug;
use std::ops::Range;
use std::{io, mem};

use rand_core::{Rng, SeedableRng};
use rand_xoshiro::SplitMix64;

pub type Call = fn(&mut Caller);

/// The descriptors that calls use. There are few, so that calls affect each other.
pub const DESCRIPTORS: Range<c_int> = 3..9;

const SIZES: [usize; 8] = [0, 1, 3, 8, 8, 100, 4_096, 5_000];

/// Calls a function of libc, and describes it with the arguments that were drawn for it.
macro_rules! call {
    ($caller:ident, $name:ident($($argument:expr),*)) => {{
        // SAFETY: the tables pass pointers that are valid for the lengths beside them.
        let result = unsafe { libc::$name($($argument),*) };
        $caller.returned(stringify!($name), result as i64)
    }};
}

/// Draws one of the expressions.
macro_rules! one_of {
    ($caller:ident, $($value:expr),*) => { $caller.named(&[$((stringify!($value), $value)),*]) };
}

/// Draws a set of the flags.
macro_rules! some_of {
    ($caller:ident, $($value:expr),*) => { $caller.flags(&[$((stringify!($value), $value)),*]) };
}

/// A shared mapping of the beginning of a file.
#[derive(Copy, Clone)]
pub struct Mapping {
    pub start: *mut c_void,
    /// A descriptor above [`DESCRIPTORS`], for the length of the file.
    pub file: c_int,
    pub protection: c_int,
}

pub struct Caller {
    random: SplitMix64,
    arguments: Vec<String>,
    description: Vec<String>,
    /// Errors that all apply to the next call.
    valid_errors: &'static [c_int],
    buffer: Vec<u8>,
    pub mappings: Vec<Mapping>,
}

impl Caller {
    pub fn new() -> Self {
        for fd in DESCRIPTORS.start..32 {
            // SAFETY: the owners of inherited descriptors never run in this process.
            unsafe { libc::close(fd) };
        }
        let random = SplitMix64::seed_from_u64(0);
        Self {
            random,
            arguments: vec![],
            description: vec![],
            valid_errors: &[],
            buffer: vec![0; 16_384],
            mappings: vec![],
        }
    }

    pub fn run(&mut self, call: Call, seed: u64) -> String {
        self.random = SplitMix64::seed_from_u64(seed);
        self.arguments.clear();
        call(self);
        mem::take(&mut self.description).join("; ")
    }

    /// Gives the next call one description, whichever of these errors it returns. Kernels differ in which they test first.
    pub fn accept_any_of(&mut self, errors: &'static [c_int]) {
        self.valid_errors = errors;
    }

    pub fn returned(&mut self, name: &str, result: i64) -> i64 {
        let error = io::Error::last_os_error();
        let valid_errors = mem::take(&mut self.valid_errors);
        let is_valid = error.raw_os_error().is_some_and(|number| valid_errors.contains(&number));

        let text = match result {
            0.. => result.to_string(),
            _ if is_valid => format!("one of the errors {valid_errors:?}"),
            _ => error.to_string(),
        };
        self.description.push(format!("{name}({}) = {text}", mem::take(&mut self.arguments).join(", ")));
        result
    }

    pub fn note(&mut self, value: impl Debug) {
        self.description.push(format!("({value:?})"));
    }

    /// Describes the first `len` bytes of the buffer, as runs of equal bytes.
    pub fn note_bytes(&mut self, len: i64) {
        if len > 0 {
            let runs = self.buffer[..len as usize].chunk_by(u8::eq).map(|run| (run[0], run.len()));
            self.note(runs.collect::<Vec<_>>());
        }
    }

    pub fn below(&mut self, end: usize) -> usize {
        self.random.next_u32() as usize % end
    }

    pub fn pick<T: Copy + Debug>(&mut self, values: &[T]) -> T {
        let value = values[self.below(values.len())];
        self.arguments.push(format!("{value:?}"));
        value
    }

    pub fn named<T: Copy>(&mut self, values: &[(&str, T)]) -> T {
        let (name, value) = values[self.below(values.len())];
        self.arguments.push(name.to_owned());
        value
    }

    pub fn flags(&mut self, flags: &[(&str, c_int)]) -> c_int {
        let (names, values): (Vec<_>, Vec<_>) = flags.iter().copied().filter(|_| self.below(4) == 0).unzip();
        self.arguments.push(if names.is_empty() { "0".to_owned() } else { names.join(" | ") });
        values.into_iter().fold(0, |all, flag| all | flag)
    }

    pub fn fd(&mut self) -> c_int {
        self.pick(&Vec::from_iter(DESCRIPTORS))
    }

    pub fn path(&mut self) -> *const c_char {
        self.name().as_ptr()
    }

    pub fn name(&mut self) -> &'static CStr {
        const PLAIN: [&CStr; 7] = [c"a", c"b", c"d", c"e", c"link", c"d/a", c"d/e"];
        const ODD: [&CStr; 10] =
            [c"", c"a/", c"d/", c"e/", c"link/", c"link/a", c"e/a", c"d/.", c"d/../b", c".//a"];
        let paths: &[&CStr] = if self.below(4) == 0 { &ODD } else { &PLAIN };
        self.pick(paths)
    }

    pub fn size(&mut self) -> usize {
        self.pick(&SIZES)
    }

    pub fn offset(&mut self) -> i64 {
        self.pick(&[0, 0, 1, 10, 100, 4_095, 4_096, 6_000, 10_000, -1])
    }

    /// The buffer, filled with a random letter.
    pub fn buffer(&mut self) -> *mut c_void {
        let letter = b'a' + self.below(26) as u8;
        self.buffer.fill(letter);
        self.buffer.as_mut_ptr().cast()
    }

    /// Two adjacent parts of the buffer.
    pub fn vectors(&mut self) -> [libc::iovec; 2] {
        let (start, first, second) = (self.buffer(), self.size(), self.size());
        [(start, first), (start.wrapping_byte_add(first), second)]
            .map(|(iov_base, iov_len)| libc::iovec { iov_base, iov_len })
    }
}
