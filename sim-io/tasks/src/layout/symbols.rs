//! Finds private functions and variables of tokio and std. A symbol writes a path as its parts, each after its length.

use std::ffi::CStr;

use sim_binary::{Symbol, SymbolTable, find};
use sim_ordered::CompactSort;

use super::WakerKind;

/// Addresses in the file. A list has one for each instance of a generic function, and for each copy of tokio.
#[derive(Default)]
pub struct Symbols {
    /// These six are in ascending order.
    pub(super) poll: Vec<u64>,
    /// Those of `poll` that run a job of the program.
    pub(super) poll_of_program_job: Vec<u64>,
    /// Those whose future is a `Pin<Box<dyn Future>>`.
    pub(super) poll_of_erased: Vec<u64>,
    pub(super) schedule: Vec<u64>,
    pub(super) shutdown: Vec<u64>,
    pub(super) wake_of_task_by_ref: Vec<u64>,
    /// The functions that clone a waker, in ascending order.
    pub clones: Vec<(u64, WakerKind)>,
    /// Of 32 bits. It enters the seed of each runtime.
    pub seed_counter: Vec<u64>,
    /// The function that counts it, and returns a seed. An optimised tokio lacks it.
    pub draw_seed: Vec<u64>,
    /// Of 64 bits.
    pub next_task_id: Vec<u64>,
    /// Of one byte, which is set once any clock was paused. Only a tokio with the feature `test-util` has it.
    pub did_pause_clock: Vec<u64>,
    /// Of 64 bits. It enters the seed of `futures::select!` on each thread.
    pub seed_counter_of_futures: Option<u64>,
    /// The offset and the size of tokio's thread-local state.
    pub contexts: Vec<(u64, u64)>,
    /// The offsets of the thread-local variables that may point to std's `Thread`.
    pub current_thread: Vec<u64>,
}

impl Symbols {
    /// Looks at each symbol of `table`.
    pub fn of(table: &SymbolTable) -> Self {
        let mut symbols = Self::default();
        for symbol in table.iter() {
            let name = table.name(&symbol);
            if symbol.kind() == Symbol::THREAD_LOCAL {
                symbols.add_thread_local(name, &symbol);
            } else if !symbols.add_of_futures(name, &symbol)
                && let Some(at) = find(name, c"5tokio")
            {
                symbols.add_of_tokio(&name.to_bytes()[at + "5tokio".len()..], &symbol);
            }
        }

        let Self {
            poll,
            poll_of_program_job,
            poll_of_erased,
            schedule,
            shutdown,
            wake_of_task_by_ref,
            clones,
            ..
        } = &mut symbols;
        for addresses in [poll, poll_of_program_job, poll_of_erased, schedule, shutdown, wake_of_task_by_ref]
        {
            addresses.compact_sort();
        }
        clones.compact_sort_by_key(|(address, _)| *address);
        symbols
    }

    fn add_thread_local(&mut self, name: &CStr, symbol: &Symbol) {
        let has = |part| find(name, part).is_some();
        if has(c"5tokio7runtime7context7CONTEXT") {
            self.contexts.push((symbol.address, symbol.len));
        } else if has(c"3std6thread") && has(c"7CURRENT") {
            self.current_thread.push(symbol.address);
        }
    }

    /// Returns whether it is one that we look for.
    fn add_of_futures(&mut self, name: &CStr, symbol: &Symbol) -> bool {
        const SEED_COUNTER: &CStr = c"12futures_util11async_await6random6random9prng_seed7COUNTER";
        if symbol.len == 8 && find(name, SEED_COUNTER).is_some() {
            self.seed_counter_of_futures = Some(symbol.address);
            return true;
        }

        // Type arguments come after the name of the function, and may name any crate.
        let Some(function) = find(name, c"13clone_arc_raw") else { return false };
        let is_of_futures = find(name, c"futures_").is_some_and(|at| at < function);
        if is_of_futures {
            self.clones.push((symbol.address, WakerKind::Nested));
        }
        is_of_futures
    }

    /// `path` begins after the name of the crate.
    fn add_of_tokio(&mut self, path: &[u8], &Symbol { address, len, .. }: &Symbol) {
        const CLONES: [(&[u8], WakerKind); 3] = [
            (b"7runtime9scheduler14current_thread11clone_waker", WakerKind::Runtime),
            (b"4util4wake13clone_arc_raw", WakerKind::Runtime),
            (b"7runtime4park5clone", WakerKind::Thread),
        ];

        let is_next_id = || path.windows(8).any(|part| part == b"7NEXT_ID");
        match path.strip_prefix(b"7runtime4task") {
            Some(rest) if rest.starts_with(b"3raw4poll") => {
                self.poll.push(address);
                self.poll_of_program_job.extend(is_job_of_program(rest).then_some(address));
                self.poll_of_erased.extend(is_erased(rest).then_some(address));
            }
            Some(rest) if rest.starts_with(b"3raw8schedule") => self.schedule.push(address),
            Some(rest) if rest.starts_with(b"3raw8shutdown") => self.shutdown.push(address),
            Some(rest) if rest.starts_with(b"5waker11wake_by_ref") => self.wake_of_task_by_ref.push(address),
            Some(rest) if rest.starts_with(b"5waker11clone_waker") => {
                self.clones.push((address, WakerKind::Task))
            }
            Some(rest) if len == 8 && rest.starts_with(b"2id") && is_next_id() => {
                self.next_task_id.push(address)
            }
            Some(_) => {}
            None if len == 4 && path.starts_with(b"4loom3std4rand7COUNTER") => {
                self.seed_counter.push(address)
            }
            None if path.starts_with(b"4loom3std4rand4seed") => self.draw_seed.push(address),
            None if len == 1 && path.starts_with(b"4time5clock15DID_PAUSE_CLOCK") => {
                self.did_pause_clock.push(address)
            }
            None => {
                if let Some((_, kind)) = CLONES.iter().find(|(start, _)| path.starts_with(start)) {
                    self.clones.push((address, *kind));
                }
            }
        }
    }
}

/// Whether these type arguments of a function of tokio name a job of `spawn_blocking` whose closure is not tokio's own.
///
/// The path of a type begins with a tag for each of its levels, and its crate comes next. The symbol has named tokio already, so that
/// crate is a reference back (`B`), and any other is written out (`C`).
fn is_job_of_program(arguments: &[u8]) -> bool {
    const JOB: &[u8] = b"12BlockingTask";

    let Some(at) = arguments.windows(JOB.len()).position(|part| part == JOB) else { return false };
    let mut path = &arguments[at + JOB.len()..];
    loop {
        path = match path {
            // A nested name has a letter for its namespace.
            [b'N', _, rest @ ..] => rest,
            // An implementation can have a number, which ends with `_`.
            [b'M' | b'X', b's', rest @ ..] => {
                rest.splitn(2, |letter| *letter == b'_').nth(1).unwrap_or_default()
            }
            [b'M' | b'X' | b'I', rest @ ..] => rest,
            _ => return !path.starts_with(b"B"),
        };
    }
}

/// Whether these type arguments of a function of tokio begin with `Pin<Box<dyn ..>>`.
fn is_erased(arguments: &[u8]) -> bool {
    /// Before the name of its module, a path has only the hash and the name of its crate.
    const MOST_BYTES_OF_CRATE: usize = 28;

    let after = |text: &[u8], part: &[u8]| {
        let at = text.windows(part.len()).take(MOST_BYTES_OF_CRATE).position(|it| it == part)?;
        Some(at + part.len())
    };
    let Some(path) = arguments.strip_prefix(b"3raw4pollINt") else {
        return false;
    };
    after(path, b"3pin3PinINt").is_some_and(|at| after(&path[at..], b"5boxed3BoxD").is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_job_is_of_the_program_unless_tokio_has_written_its_closure() {
        let is_of_program = |job| {
            is_job_of_program(format!("3raw4pollINtNtNtB6_8blocking4task12BlockingTask{job}").as_bytes())
        };

        assert!(is_of_program("NCNCNvNtCs66k7qEK7EEn_2it8freedoms4body00E"));
        assert!(is_of_program("NCNvMs_Cs66k7qEK7EEn_2itNtB1x_5Store4save0E"));
        assert!(is_of_program("FEuE"), "a pointer to a function");

        assert!(!is_of_program("NCNCNvMNtNtB8_2fs4fileNtB1x_4File8sync_all00E"));
        assert!(!is_of_program("NCNCINvNtNtB8_2fs5write5writeNtCs66k7qEK7EEn_2it4NameReE00E"));
        assert!(!is_of_program(
            "NCNvXsh_NtNtB8_3net4addrTRetENtNtB1y_6sealed17ToSocketAddrsPriv15to_socket_addrs0E"
        ));
        assert!(!is_job_of_program(b"3raw4pollNCNvCs66k7qEK7EEn_2it4task0E"), "a spawned task");
    }

    #[test]
    fn only_a_box_around_the_whole_future_erases_its_type() {
        let boxed = "INtNtCs66k7qEK7EEn_4core3pin3PinINtNtCs66k7qEK7EEo_5alloc5boxed3Box";
        let is_erased = |future: String| is_erased(format!("3raw4poll{future}").as_bytes());

        assert!(is_erased(format!("{boxed}DNtNtNtBK_6future6future6Future")));
        assert!(!is_erased(format!("{boxed}NCNvCs66k7qEK7EEn_2it4task0E")));
        assert!(!is_erased(format!("NCINvCs66k7qEK7EEn_2it4task{boxed}D")));
        assert!(!is_erased(format!("INtCs66k7qEK7EEn_2it7Wrapper{boxed}D")));
    }
}
