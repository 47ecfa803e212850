//! The moves of a thread within one stretch: it records the position, and follows the route to a given one.
//!
//! Invariant: the traps change only at arrivals that are part of the position. So "until the next hit" means the same in a run
//! that has other traps.

use sim_process::inspect::{Approach, Arrival, Move, ProcessView, Watchpoint};

use super::orders::Traps;
use super::position::{Leg, Position, Trap};

#[derive(Default)]
pub(super) struct Course {
    pub(super) position: Position,
    /// The last move was one instruction long.
    pub(super) has_stepped: bool,
    /// The moves that are left to the destination, in reverse.
    route: Option<Position>,
    /// Those of the last move.
    armed: Vec<Trap>,
    /// The last step is a move of its own. Otherwise it has only left the address of a breakpoint.
    counts_step: bool,
    is_recorded: bool,
}

impl Course {
    pub(super) fn new(stretch: u64, destination: Option<&Position>) -> Self {
        Self {
            position: Position::start_of(stretch),
            route: destination.map(Position::reversed),
            ..Self::default()
        }
    }

    pub(super) fn is_complete(&self) -> bool {
        self.route.as_ref().is_some_and(|route| route.last().is_none())
    }

    pub(super) fn forget_route(&mut self) {
        self.route = None;
    }

    pub(super) fn note(&mut self, arrival: &Arrival) {
        (self.has_stepped, self.is_recorded) = (arrival.by == Approach::Step, true);
        if arrival.by == Approach::Start {
            return;
        }
        let hit = || self.armed.iter().find(|trap| trap.is_hit_by(arrival)).copied().map(Leg::Until);
        match self.counts_step.then_some(Leg::Step).or_else(hit) {
            Some(leg) => self.position.push(leg),
            None => self.is_recorded = false,
        }
        if let Some(route) = &mut self.route {
            match route.last() {
                Some(Leg::Step) => route.pop(),
                Some(Leg::Until(trap)) if trap.is_hit_by(arrival) => route.pop(),
                _ => {}
            }
        }
    }

    /// Makes the last arrival part of the position, since the thread stops there.
    pub(super) fn mark(&mut self, arrival: &Arrival) {
        if !self.is_recorded {
            self.position.push(if self.has_stepped {
                Leg::Step
            } else {
                Leg::Until(Trap::Instruction(arrival.address))
            });
        }
    }

    /// The move from `address`. In the last move of the route, the thread also stops before the instructions that end at `anchors`.
    pub(super) fn next_move(
        &mut self,
        process: &ProcessView,
        address: u64,
        traps: &Traps,
        anchors: &[u64],
        steps: bool,
    ) -> Move {
        let leg = self.route.as_ref().and_then(Position::last);
        let (mut watchpoints, mut instructions) = (traps.watchpoints.clone(), Vec::new());
        match leg {
            Some(Leg::Until(Trap::Instruction(at))) => instructions.push(at),
            Some(Leg::Until(Trap::Memory(it))) if !watchpoints.contains(&it) => watchpoints.push(it),
            _ => {}
        }
        if !anchors.is_empty() && self.route.as_ref().is_some_and(|route| route.len() == 1) {
            instructions.extend(anchors.iter().filter_map(|end| process.instruction_before(*end)));
            // A fault ends a stretch before its instruction.
            instructions.extend(anchors.first().filter(|_| leg == Some(Leg::End)));
        }
        let patches: Vec<_> = traps.active_breakpoints(process).collect();
        let code = instructions.iter().chain(&patches).copied().map(Trap::Instruction);
        self.armed = code.chain(watchpoints.iter().copied().map(Trap::Memory)).collect();
        self.counts_step = steps || leg == Some(Leg::Step);
        if self.counts_step || self.armed.contains(&Trap::Instruction(address)) {
            Move::Step(watchpoints)
        } else {
            Move::Run { watchpoints, instructions, patches }
        }
    }
}

impl Traps {
    /// The addresses of the breakpoints whose code is there.
    pub(super) fn active_breakpoints(&self, process: &ProcessView) -> impl Iterator<Item = u64> {
        let is_active = |address, expected| {
            let mut code = [0; 4];
            process.read(address, &mut code) > 0 && code == expected
        };
        self.breakpoints.iter().filter(move |it| is_active(it.address, it.code)).map(|it| it.address)
    }
}

/// The watched memory. The processor does not see the writes of the simulator, or of another process.
#[derive(Default)]
pub(super) struct Values(Vec<(Watchpoint, [u8; 8])>);

impl Values {
    pub(super) fn read(process: &ProcessView, watchpoints: &[Watchpoint]) -> Self {
        Self(watchpoints.iter().filter_map(|it| Some((*it, value(process, *it)?))).collect())
    }

    /// A watchpoint whose memory is no longer as it was. All values are forgotten.
    pub(super) fn take_changed(&mut self, process: &ProcessView) -> Option<Watchpoint> {
        let has_changed =
            |(it, old): &(Watchpoint, [u8; 8])| value(process, *it).is_some_and(|new| new != *old);
        std::mem::take(&mut self.0).into_iter().find(has_changed).map(|(watchpoint, _)| watchpoint)
    }
}

fn value(process: &ProcessView, Watchpoint { address, len, .. }: Watchpoint) -> Option<[u8; 8]> {
    let mut bytes = [0; 8];
    (process.read(address, &mut bytes[..len.into()]) > 0).then_some(bytes)
}
