//! The functions of tokio at which a proof that a test never ends stops its thread.

use std::fs::File;

use sim_binary::{Elf, Symbol};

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

        // Each mangling has the parts of a path in order, and each part after its length.
        let of_tokio = table.iter().filter(|symbol| symbol.kind() == Symbol::FUNCTION);
        let of_tokio =
            of_tokio.filter_map(|symbol| Some((table.name(&symbol).to_str().ok()?, symbol.address)));
        let of_tokio = Vec::from_iter(of_tokio.filter(|(name, _)| name.contains("5tokio7runtime")));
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
