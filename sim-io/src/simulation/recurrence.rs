//! Searches around a stored failure, to tell one that is fixed from one that an edit has only moved.
//!
//! | the timeline has | the runs of the search have |
//! |---|---|
//! | faults | the same faults, slightly shifted, under other seeds (`nearby`) |
//! | a fault that stops a node or strikes a call | that fault at the neighbouring moments of the present program, one of each class first |
//! | holds | the same holds at neighbouring sites; and other holds, mostly in the functions that the stored run has named |
//!
//! Invariants: a run is a function of the timeline, the program and its number. It has only the faults of the stored timeline.

use std::num::NonZeroU32;

use sim_ordered::{CompactSort, OrderedMap};
use sim_runner::scenario::Scenario;
use sim_runtime::World;
use sim_runtime::observer::RunContext;
use sim_runtime::rng::Stream;
use sim_runtime::verdict::{Category, RunReport};
use sim_world::fs::WorstCase;
use sim_world::holds::{
    FunctionSite, HIT, HeldLine, Holds, LONGEST_US, PATTERN, SHIFT, Shift, hold_faults, is_hold,
};
use sim_world::test_results::TestLog;

use super::broken_check::{BrokenCheck, LaterRun};
use super::struck::{Struck, must_strike};
use super::sweep::pilot::{Pilot, PilotMoment};
use super::{Core, CoreTimeline, MS};
use crate::draw::probe_from;
use crate::plan::ids::FIRST_OF_SWEEPS;
use crate::plan::{Action, Entry, FaultKind, PlanConfig, Trigger};

/// Each swept fault costs a pilot run.
const MOST_SWEPT_FAULTS: usize = 2;
/// With more faults the timeline was not shrunk, and its failure has needed only some of them.
const FEW_FAULTS: usize = 3;
/// One of so many runs holds threads anywhere, since a fix can move the race into other code.
const RUNS_PER_UNFOCUSED: u64 = 5;
/// One of so many runs has the stored holds at other sites. A race often needs exactly one hold, since an earlier one lets the other
/// thread finish first. Drawn holds then miss it.
const RUNS_PER_SHIFTED: u64 = 3;
/// With more lines, each run focuses on so many of them.
const LINES_PER_RUN: usize = 4;
/// Shrinking has left the shortest hold that the old build needed. This is the limit of a campaign for a cluster.
const LEAST_LONGEST_US: u64 = 20_000;

/// The runs around one timeline.
pub struct Search {
    stored: CoreTimeline,
    /// `None` if it is not known where the stored run has held threads.
    lines: Option<Vec<HeldLine>>,
    /// The most promising first.
    moves: Vec<Move>,
    /// A fault waits for a call that the program no longer makes, so shifting it would be in vain.
    has_lost_aim: bool,
    /// A run has reached the place if so many of its faults have struck.
    least_struck: usize,
    check: BrokenCheck,
}

/// One run of a search.
pub struct SearchRun {
    /// Its result.
    pub report: RunReport,
    /// Whether its faults and preemptions have taken effect, and it has a verdict.
    pub has_struck: bool,
    /// Whether the check that the stored failure broke has held.
    pub has_held: bool,
}

/// A fault of the stored timeline at another moment.
struct Move {
    fault: u32,
    moment: PilotMoment,
    worst_case: Option<WorstCase>,
}

impl Core {
    /// Prepares a search. `lines` are those of the stored run, and `struck` is from a replay in which its failure was gone.
    pub fn search_around(
        &self,
        stored: &CoreTimeline,
        lines: Option<&[HeldLine]>,
        struck: Option<&Struck>,
        check: BrokenCheck,
    ) -> Search {
        let plan = &stored.plan;
        let has_missed = |fault: &Entry| {
            struck.iter().flat_map(|it| &it.faults).any(|it| it.id == fault.id && !it.has_struck)
        };

        let mut swept =
            Vec::from_iter(plan.faults.iter().filter(|fault| struck.is_some() && may_move(fault)));
        swept.compact_sort_by_key(|fault| (!has_missed(fault), std::cmp::Reverse(fault.from_ns)));
        swept.truncate(MOST_SWEPT_FAULTS);

        let mut ranked = Vec::new();
        for fault in &swept {
            ranked.extend(self.moves_of(stored, fault).into_iter().enumerate());
        }
        ranked.compact_sort_by_key(|(rank, _)| *rank);

        let planned = plan.faults.iter().filter(|fault| must_strike(fault)).count();
        let is_shrunk = planned <= FEW_FAULTS;
        // Many faults of a whole seed wait for moments that come only after its load has ended.
        let in_replay = struck.map_or(0, |struck| struck.faults.iter().filter(|it| it.has_struck).count());
        Search {
            check,
            stored: stored.clone(),
            lines: lines.map(<[_]>::to_vec),
            moves: ranked.into_iter().map(|(_, it)| it).collect(),
            least_struck: if is_shrunk { planned } else { (in_replay / 2).max(1) },
            has_lost_aim: is_shrunk && swept.iter().any(|fault| has_missed(fault)),
        }
    }

    /// Makes a run without `fault`, and ranks the moments that it has for that fault.
    fn moves_of(&self, stored: &CoreTimeline, fault: &Entry) -> Vec<Move> {
        // A plan that begins later than usual protects the start of the program.
        let first_ms = Some(self.config.faults.first_ms).filter(|ms| *ms > PlanConfig::none().first_ms);
        let from_ns = fault.from_ns.min(first_ms.unwrap_or(0) * MS);
        let pilot = Pilot::run(self, &stored.with_plan(stored.plan.without(fault.id)), from_ns);

        let mut moments = pilot.moments;
        let reach = &self.custom_faults.table.reach;
        let is_permitted = |moment: &PilotMoment| {
            fault.action.moment_fault().is_none_or(|it| reach.has_call(it.whole(), moment.node, moment.peer))
        };
        moments
            .retain(|moment| may_strike_at(fault, moment, stored.config.processes) && is_permitted(moment));
        moments.compact_sort_by_key(|moment| moment.at_ns.abs_diff(fault.from_ns));

        let was_at_file = matches!(fault.trigger, Trigger::Call { aim, .. } if aim.kind.changes_file());
        let mut rounds = OrderedMap::<usize, u64>::new();
        let mut ranked = Vec::new();
        for moment in moments {
            let round = rounds.entry(moment.class).or_default();
            *round += 1;
            let rank = (*round, was_at_file && !moment.aim.kind.changes_file());

            let is_power_loss = fault.action.kind() == Some(FaultKind::PowerOff);
            let mut cases =
                Vec::from_iter(WorstCase::possible(moment.unsynced).filter(|_| is_power_loss).map(Some));
            if cases.is_empty() || *round > 1 {
                cases.push(None);
            }
            ranked.extend(
                cases.into_iter().map(|worst_case| (rank, Move { fault: fault.id, moment, worst_case })),
            );
        }
        ranked.compact_sort_by_key(|(rank, _)| *rank);
        ranked.into_iter().map(|(_, it)| it).collect()
    }
}

fn with_long_holds(timeline: &CoreTimeline) -> CoreTimeline {
    let mut plan = timeline.plan.clone();
    for fault in hold_faults(&mut plan) {
        let longest_us = fault.values.entry(LONGEST_US.to_owned()).or_default();
        *longest_us = LEAST_LONGEST_US.max(*longest_us);
    }
    timeline.with_plan(plan)
}

fn may_move(fault: &Entry) -> bool {
    let stops_node = matches!(fault.action, Action::BuiltIn(_)) && fault.action.is(FaultKind::stops_nodes);
    must_strike(fault) && (stops_node || matches!(fault.trigger, Trigger::Call { .. }))
}

fn may_strike_at(fault: &Entry, moment: &PilotMoment, processes: u16) -> bool {
    let targets = fault.action.nodes();
    match fault.trigger {
        Trigger::Call { aim, node, .. } => {
            let fits_call = fault.action.moment_fault().is_none() || aim.kind == moment.aim.kind;
            fits_call && node.map_or(moment.node.0 <= processes, |node| node == moment.node)
        }
        _ if targets.is_empty() => moment.node.0 <= processes,
        _ => targets.contains(&moment.node),
    }
}

impl Search {
    /// Whether the stored timeline has nothing but holds, and does not say which matter. No run can then be said to reach its place.
    pub fn lacks_place(&self) -> bool {
        let faults = &self.stored.plan.faults;
        // A whole seed also has holds in code that every run passes, such as that of the start.
        let is_whole_seed = !self.stored.overrides.iter().any(sim_world::holds::is_selection);
        let has_useful_lines = self.lines.as_ref().is_some_and(|lines| lines.is_empty() || !is_whole_seed);

        !has_useful_lines && faults.iter().any(is_hold) && !faults.iter().any(must_strike)
    }

    /// The timeline of the run with this number, from 0.
    pub fn timeline(&self, simulation: &Core, number: u64) -> CoreTimeline {
        let is_moved = !self.moves.is_empty() && (self.has_lost_aim || number % 2 == 1);
        if !is_moved {
            let shifted =
                number.is_multiple_of(RUNS_PER_SHIFTED).then(|| self.shifted(number / RUNS_PER_SHIFTED));
            return shifted
                .flatten()
                .unwrap_or_else(|| self.with_other_holds(&simulation.nearby(&self.stored, number), number));
        }

        let turn = if self.has_lost_aim { number } else { number / 2 };
        let count = self.moves.len() as u64;
        let moved = self.moved(&self.moves[(turn % count) as usize], simulation);
        // With other holds, the moments of the pilot run would not come at their times.
        if turn < count { moved } else { self.with_other_holds(&simulation.nearby(&moved, number), number) }
    }

    fn moved(&self, Move { fault, moment, worst_case }: &Move, simulation: &Core) -> CoreTimeline {
        let whole = &self.stored.plan;
        let old =
            whole.faults.iter().find(|other| other.id == *fault).expect("it is a fault of the timeline");
        let mut plan = whole.without(*fault);

        // The id seeds what a power loss leaves of a disk. That of a round would put the fault on the clock of the rounds.
        let first_id = FIRST_OF_SWEEPS + (moment.ordinal % u64::from(FIRST_OF_SWEEPS)) as u32;
        let id =
            (first_id..).find(|id| plan.faults.iter().all(|other| other.id != *id)).expect("ids are left");

        // A run without workloads ends with its faults, and the node must be back before.
        let parts = if self.stored.config.workloads == 0 { 2 } else { 1 };
        let time_left_us = plan.heal_at_ns.saturating_sub(moment.at_ns).div_ceil(parts * 1_000);
        let trigger = Trigger::call(moment.aim, moment.node);
        let lasts_us = old.lasts_us.min(time_left_us);
        plan.add(Entry { id, from_ns: moment.at_ns, trigger, action: old.action.clone(), lasts_us });
        if simulation.probes.is_some() && !plan.is_probed() {
            probe_from(&mut plan, moment.at_ns.saturating_sub(1), &self.stored.config);
        }

        let mut timeline = self.stored.with_plan(plan);
        timeline.overrides.extend(worst_case.iter().flat_map(|case| case.overrides(moment.at_ns)));
        timeline
    }

    /// The stored timeline with its holds at other sites of their functions. `None` unless shrinking has named them, and for later turns.
    fn shifted(&self, turn: u64) -> Option<CoreTimeline> {
        const MOST_TURNS: u64 = 32;
        let is_named = !FunctionSite::all_in(&self.stored.overrides).is_empty()
            && self.stored.overrides.iter().any(|edit| edit.condition == HIT.name());
        let lines = self.lines.as_ref().filter(|_| is_named && turn < MOST_TURNS)?;

        // From the end and from the start in turn, by 0, 1, -1, 2, -2 and so on.
        let is_from_end = turn.is_multiple_of(2);
        let step = (turn / 2) as i32;
        let by = if step % 2 == 1 { (step + 1) / 2 } else { -step / 2 };

        let earlier = Shift::all_in(&self.stored.overrides);
        let shift = |line: &HeldLine| match earlier.iter().find(|it| it.function == line.site.function) {
            Some(earlier) => Shift { by: earlier.by.saturating_add(by), ..*earlier },
            None => {
                let former_sites = NonZeroU32::new(line.sites).filter(|_| is_from_end);
                Shift { function: line.site.function, former_sites, by }
            }
        };

        let mut timeline = with_long_holds(&self.stored);
        timeline.overrides.retain(|edit| edit.condition != SHIFT.name());
        timeline.overrides.extend(lines.iter().map(|line| shift(line).as_override()));
        Some(timeline)
    }

    /// `nearby` has no selection of holds.
    fn with_other_holds(&self, nearby: &CoreTimeline, number: u64) -> CoreTimeline {
        let mut timeline = with_long_holds(nearby);

        // The pattern decides the style of the holds, and which threads of an interpreter are followed.
        if number.is_multiple_of(2) {
            let pattern = self.stored.overrides.iter().filter(|edit| edit.condition == PATTERN.name());
            timeline.overrides.extend(pattern.cloned());
        }
        if number % RUNS_PER_UNFOCUSED != RUNS_PER_UNFOCUSED - 1 {
            timeline.overrides.extend(self.focus(timeline.seed).into_iter().map(FunctionSite::as_override));
        }
        timeline
    }

    fn focus(&self, seed: u64) -> Vec<FunctionSite> {
        let mut stream = Stream::derive(seed, "focus");
        let mut lines = Vec::from_iter(self.lines.iter().flatten());
        while lines.len() > LINES_PER_RUN {
            lines.swap_remove(stream.below(lines.len() as u64) as usize);
        }

        let files = lines.iter().filter(|line| line.is_interpreted());
        let files = files.map(|line| FunctionSite::interpreted("", &line.file));

        // Holds in a caller also use up the time for holds, so some runs have only the one or the other.
        let own = lines.iter().flat_map(|line| [line.site].into_iter().chain(line.callee));
        let callers = lines.iter().filter_map(|line| line.caller);
        match stream.below(4) {
            0 if callers.clone().next().is_some() => callers.chain(files).collect(),
            1 => own.chain(callers).chain(files).collect(),
            _ => own.chain(files).collect(),
        }
    }

    /// The check that a run must make.
    pub fn check(&self) -> &BrokenCheck {
        &self.check
    }

    /// Whether shrinking has shown that the failure needs no operation.
    pub fn lacks_operations(&self, simulation: &Core) -> bool {
        self.stored.config.operations == 0 && simulation.config(self.stored.seed).operations > 0
    }

    /// Makes the run with this number.
    pub fn run(&self, simulation: &Core, number: u64, context: &RunContext) -> SearchRun {
        let timeline = self.timeline(simulation, number);
        let mut holds = None;
        let mut tests = None;
        let observe = |world: &mut World| {
            holds = Some(Holds::of(&world.handle()));
            tests = Some(TestLog::request(&world.handle()));
        };
        let played = simulation.play(&timeline, context, false, Box::new(observe));
        let holds = holds.expect("the function was called").all.take();
        let tests = tests.expect("the function was called").commands.take();

        let plan = &timeline.plan;
        let faults = plan.faults.iter().filter(|fault| must_strike(fault));
        let begun = faults.filter(|fault| played.struck.faults.iter().any(|it| it.id == fault.id));

        let lines = self.lines.as_deref().unwrap_or_default();
        let is_named = |site: FunctionSite| lines.iter().any(|line| line.site.function == site.function);
        let has_holds = lines.is_empty() || holds.iter().filter_map(|hold| hold.site).any(is_named);

        let is_judged = played.report.findings.category() != Category::Undecided;
        let has_struck = begun.count() >= self.least_struck && has_holds && is_judged && !self.lacks_place();

        let has_held = self.check.has_held_in(&LaterRun {
            report: &played.report,
            tests: &tests,
            cut_off: &played.cut_off,
            lacks_operations: self.lacks_operations(simulation),
        });
        SearchRun { report: played.report, has_struck, has_held }
    }
}
