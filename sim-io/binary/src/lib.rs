//! Reads 64-bit little-endian ELF files. This crate is private to the simulator, and any release may change it.
//!
//! | module | contents |
//! |---|---|
//! | `headers` | the headers of the file, its segments and its sections |
//! | `sections` | sections by their names, and relocations |
//! | `symbols` | tables of symbols |
//! | `mangling` | the path of a function of Rust, from its symbol |
//!
//! The crate `object` takes 1.4 times as long for a table of symbols without optimisation, and would add 2 CPU seconds to the first
//! build of every user's test.
//!
//! Invariant: any number in a file may be damaged. That gives `None` or an empty result, and no allocation exceeds the file.
//! Not here: debug information (crate `sim-debug`).
#![allow(missing_docs, reason = "elf(5) describes the fields")]

mod headers;
mod mangling;
mod sections;
mod symbols;

pub use self::headers::{
    HEADER_BYTES, Header, MACHINE, PT_LOAD, SEGMENT_BYTES, Section, Segment, number, read,
};
pub use self::mangling::without_arguments;
pub use self::sections::{Elf, Relocation};
pub use self::symbols::{Symbol, SymbolTable, find};
