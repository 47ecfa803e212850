//! Names a position of a run, so that another run can come to the same one.
//!
//! There is no counter of instructions. A position is the number of a stretch, and the moves from its start: "to the third hit of
//! this breakpoint, then two steps".

use sim_process::inspect::{Arrival, Watchpoint};

/// A place at which a thread stops.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Trap {
    /// Before the instruction at this address.
    Instruction(u64),
    /// After an instruction that accesses this memory.
    Memory(Watchpoint),
}

impl Trap {
    pub(crate) fn is_hit_by(self, arrival: &Arrival) -> bool {
        match self {
            Self::Instruction(address) => arrival.address == address,
            Self::Memory(watchpoint) => arrival.touched.contains(&watchpoint),
        }
    }
}

/// A move of at least one instruction.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Leg {
    Step,
    Until(Trap),
    /// To the end of the stretch.
    End,
}

#[derive(Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct Position {
    /// Counted over all processes of the run, from 1.
    pub(crate) stretch: u64,
    /// Each with the number of its repetitions.
    legs: Vec<(Leg, u64)>,
}

impl Position {
    pub(crate) fn start_of(stretch: u64) -> Self {
        Self { stretch, legs: Vec::new() }
    }

    pub(crate) fn end_of(stretch: u64) -> Self {
        Self { stretch, legs: vec![(Leg::End, 1)] }
    }

    pub(crate) fn push(&mut self, leg: Leg) {
        match self.legs.last_mut() {
            Some((last, count)) if *last == leg => *count += 1,
            _ => self.legs.push((leg, 1)),
        }
    }

    pub(crate) fn last(&self) -> Option<Leg> {
        self.legs.last().map(|(leg, _)| *leg)
    }

    pub(crate) fn pop(&mut self) {
        match self.legs.last_mut() {
            Some((_, count @ 2..)) => *count -= 1,
            _ => drop(self.legs.pop()),
        }
    }

    pub(crate) fn without_last(&self) -> Self {
        let mut earlier = self.clone();
        earlier.pop();
        earlier
    }

    /// The number of moves.
    pub(crate) fn len(&self) -> u64 {
        self.legs.iter().map(|(_, count)| count).sum()
    }

    /// With the first move last, to be taken off by [`Position::pop`].
    pub(crate) fn reversed(&self) -> Self {
        Self { stretch: self.stretch, legs: self.legs.iter().rev().copied().collect() }
    }
}
