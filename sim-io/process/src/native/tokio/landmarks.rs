//! The functions of tokio at which a proof that a test never ends stops its thread.

use std::fs::File;

use sim_binary::{Elf, Symbol, find, without_arguments};

use super::executable_of;
use super::stub::Stub;

/// Addresses in a process.
pub(crate) struct Landmarks {
    /// A runtime with one thread calls it between its polls and each look at its events.
    pub(crate) end_of_round: u64,
    /// One of these runs in each round in which a timer is set or pending.
    pub(crate) timers: Vec<u64>,
}

impl Stub {
    /// `None` if tokio is optimised, so that a function can run without a call, or if the program can read tokio's counters.
    #[expect(clippy::disallowed_methods, reason = "programs are real files")]
    pub(crate) fn landmarks(&self) -> Option<Landmarks> {
        let (path, _) = executable_of(self.program.code_of(0)).filter(|_| self.copies() == 1)?;
        let table = sim_guard::unwatched(|| Elf::of(&File::open(path).ok()?)?.symbols())?;

        // A symbol has the parts of its path in order, and each part after its length.
        let functions = table.iter().filter(|symbol| symbol.kind() == Symbol::FUNCTION);
        let of_tokio = Vec::from_iter(functions.filter_map(|symbol| {
            find(table.name(&symbol), c"5tokio7runtime")?;
            let name = without_arguments(table.name(&symbol)).to_string_lossy().into_owned();
            name.contains("5tokio7runtime").then_some((name, symbol.address))
        }));
        let all = |module: &str, item: &str| {
            let found = of_tokio.iter().filter(|(name, _)| name.contains(module) && name.contains(item));
            Vec::from_iter(found.map(|(_, address)| self.loaded(*address)))
        };

        let is_optimised = all("14current_thread", "4Core4tick").is_empty();
        let reads_counters = !all("7metrics", "14RuntimeMetrics").is_empty();
        let timers = [all("5wheel", "5Wheel6insert"), all("5wheel", "5level10slot_range")];
        // The linker leaves out the former if no code sets a timer.
        let has_unknown_wheel = !all("5wheel", "5Wheel").is_empty() && timers[1].is_empty();
        if is_optimised || reads_counters || has_unknown_wheel {
            return None;
        }

        let [end_of_round] = all("14current_thread", "4Core14submit_metrics")[..] else { return None };
        Some(Landmarks { end_of_round, timers: timers.concat() })
    }
}
