//! A program or library: its unwind tables, symbols and lines.
//!
//! | module | contents |
//! |---|---|
//! | `elf` | the contents of sections |
//! | `registers` | the registers of a frame on each architecture |
//! | `unwind_tables` | `.eh_frame` and `.debug_frame` |
//! | `symbols` | names from a symbol table, and their demangling |
//! | `lines` | lines and inlined functions from DWARF |
//! | `go` | all of these from the table of Go's runtime |
//! | `units` | functions and types from single units of DWARF |
//! | `cache` | the binaries that were read before |
//!
//! Addresses are those in the file, without the base at which a process has mapped it.

pub(crate) mod elf;
pub(crate) mod registers;
mod unwind_tables;
mod symbols;
mod lines;
mod go;
pub(crate) mod units;
pub(crate) mod cache;

use std::ops::Range;

use elf::Elf;
use registers::{ReadWord, Registers};
use sim_binary::{PT_LOAD, Segment};

type Reader = gimli::EndianArcSlice<gimli::LittleEndian>;

fn reader(bytes: Option<Vec<u8>>) -> Reader {
    Reader::new(bytes.unwrap_or_default().into(), gimli::LittleEndian)
}

/// The function and the line of an instruction, as far as they are known.
#[derive(Default)]
pub(crate) struct Position {
    pub(crate) function: Option<String>,
    pub(crate) source: Option<(String, u32)>,
}

/// The result of unwinding one frame.
pub(crate) enum Unwound {
    Caller(Box<Registers>),
    /// Its stack can be at any address.
    CallerOnOtherStack(Box<Registers>),
    /// The frame is the first of its thread.
    End,
}

pub(crate) struct Binary {
    segments: Vec<Segment>,
    tables: unwind_tables::UnwindTables,
    symbols: symbols::Symbols,
    lines: Option<lines::Lines>,
    go: Option<go::Table>,
}

impl Binary {
    /// `debug` is its separate debug file.
    pub(crate) fn new(elf: &Elf, debug: Option<&Elf>) -> Self {
        let described = debug.unwrap_or(elf);
        Self {
            segments: elf.segments.clone(),
            tables: unwind_tables::UnwindTables::new(elf, described),
            symbols: symbols::Symbols::new(elf, described),
            lines: lines::Lines::new(described),
            go: go::Table::new(elf),
        }
    }

    /// The address of the byte at `offset` in the file.
    pub(crate) fn address_at(&self, offset: u64) -> Option<u64> {
        self.segments.iter().filter(|segment| segment.kind == PT_LOAD).find_map(|it| {
            offset.checked_sub(it.offset).filter(|within| *within < it.file_bytes)?.checked_add(it.address)
        })
    }

    /// The addresses of one of the variables by which runtimes describe themselves.
    pub(crate) fn variable(&self, name: &str) -> Option<Range<u64>> {
        self.symbols.variables.iter().find(|(known, _)| *known == name).map(|(_, range)| range.clone())
    }

    /// At least one. The last is the function that contains the instruction, and the others were inlined.
    pub(crate) fn positions(&self, address: u64) -> Vec<Position> {
        let mut positions = self.lines.as_ref().map(|lines| lines.positions(address)).unwrap_or_default();
        let mut outer = positions.pop().unwrap_or_default();
        let of_go = self.go.as_ref().and_then(|table| table.position(address)).unwrap_or_default();
        // With line tables alone, DWARF has a name without its module.
        outer.function = of_go.function.or_else(|| self.symbols.name(address)).or(outer.function);
        outer.source = outer.source.or(of_go.source);
        positions.push(outer);
        positions
    }

    /// `None` if no table describes the instruction at `address`, or memory cannot be read.
    pub(crate) fn unwind(&self, address: u64, registers: &Registers, read: ReadWord) -> Option<Unwound> {
        let of_go = self.go.as_ref().and_then(|table| table.unwind(address, registers, read));
        of_go.or_else(|| self.tables.unwind(address, registers, read))
    }
}
