//! Reduces a symbol of Rust to the path of its function.
//!
//! rustc's mangling `v0` includes type arguments, which name other crates, and numbers that change with an edit. This file leaves
//! them out, and writes each remaining part after its length. Timelines store hashes of that form, so it must not change:
//!
//! ```text
//!   _RNvMs_NtCs1a_4pool4idleINtB4_4ListNtCs2b_5tokio4TaskE3get ──► _ZN4pool4idle4List3get17h0000000000000000E
//! ```
//!
//! A method of a trait has the module of its `impl`, its type, and its own name.
//!
//! It runs for each symbol of an executable, usually without optimisation, so it avoids iterators. For 260,000 symbols it then takes
//! 0.3 s, and `rustc-demangle` 5 s, which each tokio test would wait for.

use std::borrow::Cow;
use std::ffi::{CStr, CString};

const CLOSURE: &[u8] = b"28_$u7b$$u7b$closure$u7d$$u7d$";
const END: &[u8] = b"17h0000000000000000E";
/// Limits the stack and the time for a damaged symbol.
const MOST_DEPTH: u32 = 500;

/// The path of `symbol`, between `_ZN` and a hash of zero. Any other symbol than one of `v0` stays as it is.
pub fn without_arguments(symbol: &CStr) -> Cow<'_, CStr> {
    let [b'_', b'R', text @ ..] = symbol.to_bytes() else { return symbol.into() };
    let mut reader = Reader { text, at: 0, depth: 0, name: Vec::with_capacity(128) };
    reader.name.extend_from_slice(b"_ZN");
    if reader.path(Keep::All).is_none() {
        return symbol.into();
    }
    reader.name.extend_from_slice(END);
    CString::new(reader.name).map_or(symbol.into(), Cow::Owned)
}

/// Which parts of a path enter the name.
#[derive(Copy, Clone)]
enum Keep {
    All,
    Last,
    Nothing,
}

struct Reader<'a> {
    /// After `_R`, from where references count.
    text: &'a [u8],
    at: usize,
    depth: u32,
    name: Vec<u8>,
}

impl Reader<'_> {
    /// Zero at the end.
    #[inline(always)]
    fn peek(&self) -> u8 {
        if self.at < self.text.len() { self.text[self.at] } else { 0 }
    }

    #[inline(always)]
    fn next(&mut self) -> u8 {
        let byte = self.peek();
        self.at += 1;
        byte
    }

    #[inline(always)]
    fn take(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == byte;
        self.at += is_next as usize;
        is_next
    }

    fn nested(&mut self, keep: Keep, read: fn(&mut Self, Keep) -> Option<()>) -> Option<()> {
        self.depth += 1;
        if self.depth > MOST_DEPTH || self.name.len() > 2 * self.text.len() + 1_000 {
            return None;
        }
        read(self, keep)?;
        self.depth -= 1;
        Some(())
    }

    fn path(&mut self, keep: Keep) -> Option<()> {
        let of_parent = if matches!(keep, Keep::All) { Keep::All } else { Keep::Nothing };
        match self.next() {
            b'C' => self.identifier(keep),
            b'N' => {
                let namespace = self.next();
                self.nested(of_parent, Self::path)?;
                if namespace == b'C' && matches!(keep, Keep::All) {
                    self.name.extend_from_slice(CLOSURE);
                }
                self.identifier(if namespace.is_ascii_lowercase() { keep } else { Keep::Nothing })
            }
            b'I' => {
                self.nested(keep, Self::path)?;
                // Nothing is needed after those of the function itself.
                if self.depth == 0 { Some(()) } else { self.list(Self::argument) }
            }
            tag @ (b'M' | b'X') => {
                self.optional_number(b's')?;
                self.nested(of_parent, Self::path)?;
                self.nested(
                    if matches!(keep, Keep::All) { Keep::Last } else { Keep::Nothing },
                    Self::of_type,
                )?;
                if tag == b'X' { self.nested(Keep::Nothing, Self::path) } else { Some(()) }
            }
            // The default of a method, which belongs to its trait.
            b'Y' => {
                self.nested(Keep::Nothing, Self::of_type)?;
                self.nested(of_parent, Self::path)
            }
            b'B' => self.reference(keep, Self::of_type),
            _ => None,
        }
    }

    fn reference(&mut self, keep: Keep, read: fn(&mut Self, Keep) -> Option<()>) -> Option<()> {
        let (start, target) = (self.at - 1, self.number()?);
        if matches!(keep, Keep::Nothing) {
            return Some(());
        }
        if target >= start {
            return None;
        }
        let after = std::mem::replace(&mut self.at, target);
        self.nested(keep, read)?;
        self.at = after;
        Some(())
    }

    fn of_type(&mut self, keep: Keep) -> Option<()> {
        if matches!(self.peek(), b'B' | b'C' | b'I' | b'M' | b'N' | b'X' | b'Y') {
            return self.path(keep);
        }
        match self.next() {
            b'a'..=b'z' => Some(()),
            b'R' | b'Q' | b'P' | b'O' | b'S' => {
                self.optional_number(b'L')?;
                self.nested(Keep::Nothing, Self::of_type)
            }
            b'A' => {
                self.nested(Keep::Nothing, Self::of_type)?;
                self.constant()
            }
            b'T' => self.list(Self::of_type),
            b'F' => {
                self.optional_number(b'G')?;
                self.take(b'U');
                if self.take(b'K') && !self.take(b'C') {
                    self.identifier(Keep::Nothing)?;
                }
                self.list(Self::of_type)?;
                self.nested(Keep::Nothing, Self::of_type)
            }
            b'D' => {
                self.optional_number(b'G')?;
                self.list(Self::bound)?;
                self.optional_number(b'L')
            }
            _ => None,
        }
    }

    /// A trait of a `dyn`, with its associated types.
    fn bound(&mut self, keep: Keep) -> Option<()> {
        self.path(keep)?;
        while self.take(b'p') {
            self.identifier(keep)?;
            self.argument(keep)?;
        }
        Some(())
    }

    fn argument(&mut self, keep: Keep) -> Option<()> {
        match self.peek() {
            b'L' => self.optional_number(b'L'),
            b'K' => {
                self.at += 1;
                self.constant()
            }
            _ => self.of_type(keep),
        }
    }

    /// Only those of stable Rust: a placeholder, or a reference or a value that ends with `_`.
    fn constant(&mut self) -> Option<()> {
        match self.next() {
            b'p' => Some(()),
            b'B' | b'a'..=b'z' => self.number().map(drop),
            _ => None,
        }
    }

    fn list(&mut self, read: fn(&mut Self, Keep) -> Option<()>) -> Option<()> {
        while !self.take(b'E') {
            self.nested(Keep::Nothing, read)?;
        }
        Some(())
    }

    fn identifier(&mut self, keep: Keep) -> Option<()> {
        self.optional_number(b's')?;
        self.take(b'u');

        let start = self.at;
        let mut len = 0_usize;
        // A length has no leading zero, so a digit after `0` belongs to the next one.
        if !self.take(b'0') {
            while let digit @ b'0'..=b'9' = self.peek() {
                len = len.saturating_mul(10).saturating_add((digit - b'0') as usize);
                self.at += 1;
            }
        }
        let digits = start..self.at;
        if len > 0 {
            self.take(b'_');
        }
        if self.at == start || len > self.text.len() - self.at {
            return None;
        }

        if len > 0 && !matches!(keep, Keep::Nothing) {
            self.name.extend_from_slice(&self.text[digits]);
            self.name.extend_from_slice(&self.text[self.at..self.at + len]);
        }
        self.at += len;
        Some(())
    }

    #[inline(always)]
    fn optional_number(&mut self, tag: u8) -> Option<()> {
        if self.take(tag) {
            self.number()?;
        }
        Some(())
    }

    /// In base 62, up to a `_`. A hash overflows, and nothing needs its value.
    fn number(&mut self) -> Option<usize> {
        if self.take(b'_') {
            return Some(0);
        }
        let mut value = 0_usize;
        loop {
            let digit = match self.next() {
                letter @ b'0'..=b'9' => letter - b'0',
                letter @ b'a'..=b'z' => letter - b'a' + 10,
                letter @ b'A'..=b'Z' => letter - b'A' + 36,
                b'_' => return Some(value.wrapping_add(1)),
                _ => return None,
            };
            value = value.wrapping_mul(62).wrapping_add(digit as usize);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SYMBOLS: [(&CStr, &str); 6] = [
        (c"_RNvMs_NtCs1a_4pool4idleINtB4_4ListNtCs2b_5tokio4TaskE3get", "4pool4idle4List3get"),
        (c"_RINvNtNtCsCs9n_4core4sync6atomic11atomic_loadjKb0_ECs1a_4pool", "4core4sync6atomic11atomic_load"),
        (c"_RNvXs_Cs1a_4poolNtB4_4ListNtNtNtCs2b_4core3ops4drop4Drop4drop", "4pool4List4drop"),
        (c"_RNvYNtCs1a_4pool4ListNtNtCs2b_4core4iter8Iterator4fold", "4core4iter8Iterator4fold"),
        (c"_RNvCs1a_4pool6__spare.llvm.12", "4pool6_spare"),
        (
            c"_RNCINvCs1a_4pool3getFG_UKCRL0_ShEDNtB4_1Tp1UAhj4_EL_E0B4_",
            "4pool3get28_$u7b$$u7b$closure$u7d$$u7d$",
        ),
    ];

    #[test]
    fn only_the_path_of_the_function_stays() {
        for (symbol, path) in SYMBOLS {
            assert_eq!(without_arguments(symbol).to_string_lossy(), format!("_ZN{path}17h0000000000000000E"));
        }
        for symbol in [c"_ZN4pool3get17h0123456789abcdefE", c"main", c"_Run", c"_RNvB1_3get"] {
            assert_eq!(without_arguments(symbol), symbol);
        }
    }

    #[test]
    #[cfg(target_os = "linux")]
    #[expect(clippy::disallowed_methods, reason = "the executable is a real file")]
    fn each_symbol_of_this_compiler_is_understood() {
        let file = std::fs::File::open("/proc/self/exe").unwrap();
        let table = crate::Elf::of(&file).unwrap().symbols().unwrap();
        let names = table.iter().map(|symbol| table.name(&symbol));
        let of_rust = Vec::from_iter(names.filter(|name| name.to_bytes().starts_with(b"_R")));

        assert!(of_rust.len() > 1_000);
        for symbol in of_rust {
            assert_ne!(without_arguments(symbol), symbol);
        }
    }

    #[test]
    fn a_damaged_symbol_has_a_bounded_name() {
        for (symbol, _) in SYMBOLS {
            let bytes = symbol.to_bytes();
            for (at, letter) in (2..bytes.len()).flat_map(|at| b"BCEINXY_09s\xff".map(|letter| (at, letter)))
            {
                let mut damaged = bytes.to_vec();
                damaged[at] = letter;
                for len in [at, bytes.len()] {
                    assert!(without_arguments(&CString::new(&damaged[..len]).unwrap()).count_bytes() < 2_000);
                }
            }
        }
        let deep = CString::new(format!("_R{}", "Nv".repeat(100_000))).unwrap();
        assert_eq!(without_arguments(&deep), deep.as_c_str());
    }
}
