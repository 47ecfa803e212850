//! Refuses a run in which a node process has a copy of a shared value. No other node would see its changes, so a check in it could not fail.
//!
//! ```text
//!   fork ──the simulator drops the main function──► a count of references has fallen: the process holds that value
//! ```
//!
//! A task of tokio can hold only the `Arc`s within a value, and not the `Rc` around it. A search lists all that may be such an `Arc`. If
//! the main function has held one of those, `ownership` decides whether the value has it too. The list is complete if the search has covered
//! either the value or the main function, or if the type of the value leaves no room for a further `Arc`. Otherwise the run is refused too.
//!
//! A process that only reads is refused too. Its copy would have to be compared at each system call, and a value of an unknown type has
//! allocations that no comparison finds.

use std::io;
use std::ops::Range;

use sim_io::simulation::value_copy::{Memory, Search, possible_counts};
use sim_io::simulation::{SharedValueInfo, shared_values_of_run};
use sim_runtime::Handle;
use sim_runtime::external::end_run_undecided;
use sim_runtime::marks::HELP_IN_EVIDENCE;
use sim_runtime::verdict::COPIED_VALUE;

use crate::native::ownership::{Counts, may_own};
use crate::native::start::Main;

/// In bytes: for the `Arc`s within a value, which each start of a process looks for.
const BUDGET_OF_VALUE: usize = 768 << 10;
/// The same for those in the main function, which is searched only if a value is too large.
const BUDGET_OF_MAIN: usize = 6 << 20;
/// Both budgets grow by these factors, until one of the searches is complete.
const EFFORTS: [usize; 3] = [1, 8, 64];

/// Types of std that own no counts besides those of their parameters.
const PLAIN_TYPES: &str = "bool char str u8 u16 u32 u64 u128 usize i8 i16 i32 i64 i128 isize f32 f64 String Duration Option Result Box Vec \
    VecDeque BinaryHeap BTreeMap BTreeSet HashMap HashSet RandomState Cell RefCell OnceCell OnceLock Mutex RwLock Atomic AtomicBool \
    AtomicU32 AtomicU64 AtomicUsize";

const HELP_IN_DOUBT: &str = "share a smaller value, or one that consists only of numbers, strings and collections of std. Or use \
    `on_tokio_task`, or report `tracing` events and check them in an invariant. With a `#[global_allocator]`, leave that out of the tests";

const HELP: &str = "use `on_tokio_task` for the nodes that share it, or report `tracing` events and check them in an invariant. \
    If the process needs only its present content, read that before `on_tokio` or `process`";

/// A main function that looks which shared values it holds, when the simulator drops it after a fork.
struct WatchedMain {
    main: Option<Main>,
    values: Vec<SharedValueInfo>,
}

/// Calls `fork`, which starts a process with `main`, and drops that here.
pub(crate) fn start<T>(main: Main, fork: impl FnOnce(Main) -> io::Result<T>) -> io::Result<T> {
    let values = shared_values_of_run(Handle::current().owner().node);
    if values.is_empty() {
        return fork(main);
    }

    let watched = WatchedMain { main: Some(main), values };
    fork(Box::new(move || watched.call()))
}

impl WatchedMain {
    /// In the process, which changes no count of the simulator's.
    fn call(mut self) -> Option<String> {
        let main = self.main.take().expect("it is called once");
        std::mem::forget(self);
        main()
    }
}

impl Drop for WatchedMain {
    fn drop(&mut self) {
        let memory = Memory::own();
        let main = self.main.take().expect("it was not called here");
        let (parts, in_doubt) = possible_parts(&self.values, &main, memory);

        // The search has allocated and freed memory, so it has to end before anything is counted.
        let of_values = Vec::from_iter(self.values.iter().map(references_to));
        let of_parts = Vec::from_iter(parts.iter().map(|address| Counts::at(*address, memory)));
        let mut held = Vec::with_capacity(parts.len());
        drop(main);
        for (address, before) in parts.iter().zip(of_parts) {
            if before.zip(Counts::at(*address, memory)).is_some_and(|(before, now)| has_fallen(before, now)) {
                held.push(*address);
            }
        }

        let whole = self.values.iter().zip(of_values).find(|(value, before)| references_to(value) < *before);
        let has_held_part = |value: &&SharedValueInfo| {
            value.has_destructor && !held.is_empty() && may_own(&value.value, &held, &parts)
        };
        if let Some(value) = whole.map(|(value, _)| value).or_else(|| self.values.iter().find(has_held_part))
        {
            refuse(value, "has only a copy of", HELP);
        } else if let Some(value) = in_doubt {
            refuse(value, "may have a copy of an `Arc` that the simulator cannot find in", HELP_IN_DOUBT);
        }
    }
}

/// The addresses of the counts that both `main` and one of the `values` may own; and a value for which some may be missing.
fn possible_parts<'a>(
    values: &'a [SharedValueInfo],
    main: &Main,
    memory: Memory,
) -> (Vec<usize>, Option<&'a SharedValueInfo>) {
    // Anything may have a handle of the world, and the world owns everything.
    let world = Handle::current();
    let of_world = memory.word(range_of(&world).start).map(|counts| counts + size_of::<Counts>());
    let foreign = Vec::from_iter(values[0].of_run.into_iter().chain(of_world));
    let search = |range, budget| possible_counts(memory, range, Search { budget, foreign: &foreign });

    let mut parts = Vec::new();
    let mut in_doubt = Vec::from_iter(values.iter().filter(|it| it.has_destructor));
    for effort in EFFORTS {
        let mut can_find_more = false;
        in_doubt.retain(|info| {
            let Some(value) = info.value.upgrade() else { return false };
            let found = search(range_of(&*value), effort * BUDGET_OF_VALUE);
            parts.extend(found.addresses);
            can_find_more |= !found.is_at_limit;
            found.is_partial && may_have_inner_counts(info.type_name)
        });
        if in_doubt.is_empty() {
            break;
        }

        let found = search(range_of(&**main), effort * BUDGET_OF_MAIN);
        parts.extend(found.addresses);
        if !found.is_partial {
            in_doubt.clear();
        }
        if in_doubt.is_empty() || !can_find_more {
            break;
        }
    }

    parts.sort_unstable();
    parts.dedup();
    (parts, in_doubt.first().copied())
}

/// Whether a value of this type may own an `Rc` or an `Arc`, apart from being one. Each search finds that first.
fn may_have_inner_counts(type_name: &str) -> bool {
    let outer = ["alloc::sync::Arc<", "alloc::rc::Rc<"].iter().find_map(|it| type_name.strip_prefix(it));
    let is_plain = |path: &str| {
        let (module, name) = path.rsplit_once("::").unwrap_or(("core", path));
        let is_of_std = matches!(module.split("::").next(), Some("core" | "alloc" | "std"));
        is_of_std && PLAIN_TYPES.split(' ').any(|it| it == name) || path.bytes().all(|it| it.is_ascii_digit())
    };
    !outer.unwrap_or(type_name).split(['<', '>', ',', ' ', '(', ')', '[', ']', ';', '&']).all(is_plain)
}

fn range_of<T: ?Sized>(value: &T) -> Range<usize> {
    let address = std::ptr::from_ref(value).addr();
    address..address + size_of_val(value)
}

/// A value keeps each of its parts allocated, so counts that have been freed do not matter.
fn has_fallen(before: Counts, now: Counts) -> bool {
    now != before && now.strong <= before.strong && (1..=before.weak).contains(&now.weak)
}

fn references_to(value: &SharedValueInfo) -> usize {
    value.value.strong_count() + value.value.weak_count()
}

fn refuse(SharedValueInfo { type_name, place, .. }: &SharedValueInfo, relation: &str, help: &str) {
    let evidence = format!(
        "{} {relation} the `{type_name}` from `shared()` at {}:{}{HELP_IN_EVIDENCE}{help}",
        Handle::current().owner().node,
        place.file(),
        place.line(),
    );
    end_run_undecided(COPIED_VALUE, evidence);
}
