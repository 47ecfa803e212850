//! Finds private functions and variables of tokio and std. Both of rustc's manglings write a path as its parts, each after its length.

use std::fs::File;

use memchr::memmem::{Finder, find};
use sim_binary::{Elf, Symbol};
use sim_ordered::{OrderedMap, OrderedSet};

use super::tables::WakerKind;

/// A generic function has an address for each of its instances.
#[derive(Default)]
pub(super) struct Symbols {
    pub(super) poll: OrderedSet<u64>,
    pub(super) schedule: OrderedSet<u64>,
    pub(super) shutdown: OrderedSet<u64>,
    /// The functions that clone a waker.
    pub(super) clones: OrderedMap<u64, WakerKind>,
    pub(super) wake_of_task_by_ref: OrderedSet<u64>,
    /// The offset and the size of tokio's thread-local state.
    pub(super) context: Option<(u64, u64)>,
    /// The offsets of the variables that may point to std's `Thread`.
    pub(super) current_thread: Vec<u64>,
    pub(super) has_libtest: bool,
}

impl Symbols {
    /// `None` unless they show a runtime of tokio without `sim-tokio`.
    pub(super) fn of(elf: &Elf<&File>) -> Option<Self> {
        let table = elf.symbols()?;
        let has = |part: &[u8]| find(table.names(), part).is_some();
        if !has(b"5tokio7runtime") || has(b"9sim_tokio") {
            return None;
        }

        let mut symbols = Self { has_libtest: has(b"4test8run_test"), ..Self::default() };
        let [tokio, clone_of_arc] = ["5tokio", "13clone_arc_raw"].map(Finder::new);
        for symbol in table.iter() {
            let name = table.name(&symbol).to_bytes();
            let address = symbol.address;
            if symbol.kind() == Symbol::THREAD_LOCAL {
                symbols.add_variable(name, address, symbol.len);
                continue;
            }

            // Type arguments come after the name of the function, and may name any crate.
            if clone_of_arc.find(name).is_some_and(|at| find(&name[..at], b"futures_").is_some()) {
                symbols.clones.insert(address, WakerKind::Nested);
            } else if let Some(at) = tokio.find(name) {
                symbols.add_function(&name[at + tokio.needle().len()..], address);
            }
        }
        Some(symbols)
    }

    fn add_variable(&mut self, name: &[u8], offset: u64, bytes: u64) {
        let has = |part: &[u8]| find(name, part).is_some();
        if has(b"5tokio7runtime7context7CONTEXT") {
            self.context = Some((offset, bytes));
        } else if has(b"3std6thread") && has(b"7CURRENT") {
            self.current_thread.push(offset);
        }
    }

    /// `path` begins after the name of the crate.
    fn add_function(&mut self, path: &[u8], address: u64) {
        const CLONES: [(&str, WakerKind); 4] = [
            ("7runtime4task5waker11clone_waker", WakerKind::Task),
            ("7runtime9scheduler14current_thread11clone_waker", WakerKind::Runtime),
            ("4util4wake13clone_arc_raw", WakerKind::Runtime),
            ("7runtime4park5clone", WakerKind::Thread),
        ];

        let is = |start: &str| path.starts_with(start.as_bytes());
        let sets = [
            ("7runtime4task3raw4poll", &mut self.poll),
            ("7runtime4task3raw8schedule", &mut self.schedule),
            ("7runtime4task3raw8shutdown", &mut self.shutdown),
            ("7runtime4task5waker11wake_by_ref", &mut self.wake_of_task_by_ref),
        ];
        if let Some((_, set)) = sets.into_iter().find(|(start, _)| is(start)) {
            set.insert(address);
        } else if let Some((_, kind)) = CLONES.into_iter().find(|(start, _)| is(start)) {
            self.clones.insert(address, kind);
        }
    }
}
