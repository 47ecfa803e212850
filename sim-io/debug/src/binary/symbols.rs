//! The names of functions from a symbol table, and their demangling.

use std::fmt::{self, Write};
use std::ops::Range;

use cpp_demangle::DemangleOptions;
use sim_binary::{Symbol, SymbolTable};
use sim_runtime::frames::plain_name;

use super::elf::Elf;
use crate::bytes::text_at;

/// `STT_FUNC` and `STT_GNU_IFUNC`.
const FUNCTIONS: [u8; 2] = [2, 10];
/// Names with templates can have thousands of characters, and a damaged one can expand without bound.
const MAX_NAME_BYTES: usize = 160;
const VARIABLES: [&str; 6] =
    ["gHotSpotVMStructs", "gHotSpotVMTypes", "runtime.allgs", "_PyRuntime", "Py_Version", "PyCode_Type"];

pub(super) struct Symbols {
    /// Those of [`VARIABLES`] that the binary defines.
    pub(super) variables: Vec<(&'static str, Range<u64>)>,
    /// By their addresses.
    functions: Vec<Symbol>,
    table: SymbolTable,
}

impl Symbols {
    pub(super) fn new(elf: &Elf, described: &Elf) -> Self {
        let table = described.symbols().or_else(|| elf.symbols()).or_else(|| elf.dynamic_symbols());
        let table = table.unwrap_or_default();
        let is_function = |symbol: &Symbol| FUNCTIONS.contains(&symbol.kind()) && symbol.len > 0;
        let mut functions: Vec<_> = table.iter().filter(is_function).collect();
        functions.sort_unstable_by_key(|function| function.address);
        let variable = |symbol: Symbol| {
            let address = Some(symbol.address).filter(|address| *address != 0)?;
            let name = table.name(&symbol).to_bytes();
            Some((
                VARIABLES.into_iter().find(|known| known.as_bytes() == name)?,
                address..address.checked_add(symbol.len)?,
            ))
        };
        Self { variables: table.iter().filter_map(variable).collect(), functions, table }
    }

    pub(super) fn name(&self, address: u64) -> Option<String> {
        let before =
            &self.functions[..self.functions.partition_point(|function| function.address <= address)];
        let start = before.last()?.address;
        let aliases = before.iter().rev().take_while(|function| function.address == start);
        let names = aliases.filter(|function| address - start < function.len).map(|it| self.table.name(it));
        // glibc has names such as `__GI_raise` beside `raise`.
        let name = names.min_by_key(|name| (name.to_bytes().starts_with(b"_"), name.count_bytes(), *name))?;
        let name = text_at(name.to_bytes_with_nul(), 0)?;
        Some(demangled(name.split('@').next()?)).filter(|name| !name.is_empty())
    }
}

/// A name of Rust or C++ as in the source, without parameters. Any name is cut to a bounded length.
pub(super) fn demangled(name: &str) -> String {
    let mut text = Bounded::default();
    let options = DemangleOptions::new().no_params().no_return_type();
    let of_cpp = || name.starts_with("_Z").then(|| cpp_demangle::Symbol::new(name.as_bytes()).ok())?;
    let is_complete = match rustc_demangle::try_demangle(name) {
        // The demangler limits the length of its text.
        Ok(generic) if name.starts_with("_R") => text.write_str(&plain_name(&format!("{generic:#}"))).is_ok(),
        Ok(name) => write!(text, "{name:#}").is_ok(),
        Err(_) => of_cpp().is_some_and(|symbol| symbol.structured_demangle(&mut text, &options).is_ok()),
    };
    if !is_complete && !text.is_cut {
        text = Bounded::default();
        _ = text.write_str(name);
    }
    if text.is_cut { text.text + "..." } else { text.text }
}

#[derive(Default)]
struct Bounded {
    text: String,
    is_cut: bool,
}

impl Write for Bounded {
    fn write_str(&mut self, part: &str) -> fmt::Result {
        for letter in part.chars() {
            if self.text.len() >= MAX_NAME_BYTES {
                self.is_cut = true;
                return Err(fmt::Error);
            }
            self.text.push(letter);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::hash_bytes;

    use super::*;

    const NAMES: [(&str, &str); 6] = [
        ("_ZN5store3Log6append17h0123456789abcdefE", "store::Log::append"),
        ("_RNvCs1234_5store6append", "store::append"),
        ("_RNvMs_NtCs1a_4pool4idleINtB4_4ListNtCs2b_5tokio4TaskE3get", "pool::idle::List::get"),
        ("_ZN7leveldb6DBImpl3PutERKNS_12WriteOptionsEi", "leveldb::DBImpl::Put"),
        ("_Znot a name", "_Znot a name"),
        ("i", "i"),
    ];

    #[test]
    fn names_of_rust_and_cpp_are_demangled_and_long_ones_are_cut() {
        NAMES.iter().for_each(|(name, plain)| assert_eq!(demangled(name), *plain));
        assert_eq!(demangled(&"é".repeat(999)), "é".repeat(MAX_NAME_BYTES / 2) + "...");
    }

    #[test]
    fn a_damaged_name_stays_short() {
        for seed in 0..3_000 {
            let random = |draw: u8| hash_bytes(seed, &[draw]) as usize;
            let mut name = NAMES[random(0) % 3].0.as_bytes().to_vec();
            let len = name.len();
            (1..4).for_each(|draw| name[random(draw) % len] = b"_0129BEINSTZv"[random(draw + 4) % 13]);
            assert!(demangled(&String::from_utf8_lossy(&name)).len() < MAX_NAME_BYTES + 8, "seed {seed}");
        }
    }
}
