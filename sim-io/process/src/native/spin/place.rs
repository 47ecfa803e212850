//! Finds a place that each round of a loop passes, where the state of the thread never repeats.
//!
//! The place should not depend on where the search begins, and other code should rarely come to it. So it is in the outermost
//! function that repeats, and not in one that the loop calls.

use sim_ordered::OrderedMap;

use super::Interruption;
use super::instruction::Footprint;
use crate::native::tracee::Tracee;

const STEPS: u32 = 8_192;
/// With fewer visits, an instruction may belong to no loop.
const FEWEST_ROUNDS: u32 = 3;

/// Steps a stopped thread. `None` if no instruction repeats.
pub(crate) fn place_in_loop(thread: &Tracee) -> Result<Option<u64>, Interruption> {
    let mut visits = OrderedMap::new();
    step_through(thread, STEPS, &mut |stack, address| *visits.entry((stack, address)).or_insert(0) += 1)?;
    Ok(choose(&visits))
}

/// Passes the stack pointer and the address of each step to `visit`. It ends before an instruction that cannot be stepped.
pub(crate) fn step_through(
    thread: &Tracee,
    steps: u32,
    visit: &mut dyn FnMut(u64, u64),
) -> Result<(), Interruption> {
    for _ in 0..steps {
        let registers = thread.registers()?;
        if registers.is_in_call() || Footprint::of_next(thread.memory(), &registers).is_none() {
            break;
        }
        visit(registers.stack_pointer(), registers.instruction_pointer());
        if let Some(fault) = thread.step()? {
            return Err(Interruption::Fault(fault.into()));
        }
    }
    Ok(())
}

/// The first of the most frequent instructions in the outermost frame. The search may have missed one visit of it.
fn choose(visits: &OrderedMap<(u64, u64), u32>) -> Option<u64> {
    let repeated = || visits.iter().filter(|(_, count)| **count >= FEWEST_ROUNDS);
    let outermost = repeated().map(|((stack, _), _)| *stack).max()?;
    let in_frame = || repeated().filter(move |((stack, _), _)| *stack == outermost);
    let most = in_frame().map(|(_, count)| *count).max()?;
    in_frame().find(|(_, count)| **count + 1 >= most).map(|((_, address), _)| *address)
}
