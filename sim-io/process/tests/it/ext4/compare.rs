//! Compares the states that a simulated disk and a real ext4 leave after the same calls, in both directions.
//!
//! The kernel may write pages back and commit at any time. So the calls are made on the real disk many times, each with some of
//! these events forced. Every state that this leaves must occur on the simulated disk. The runs go on until every sampled state
//! of the simulated disk has a [`Reason`].

use std::collections::{BTreeMap, BTreeSet};

use super::calls::Call::{self, *};
use super::calls::{ALL_PAGES, COMMIT, Name, PAGE};
use super::real::Ext4;
use super::simulated::{Kind, Sampled};
use super::state::{SECTOR, State, has_sector};

/// The states of so many seeds need a reason.
const SAMPLED_SEEDS: u64 = 60;

/// Why the simulated disk may leave a state, from the strongest reason to the weakest.
#[derive(Copy, Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Reason {
    /// The real disk has left it, by itself or after forced events.
    Observed,
    /// Files are written back independently, pages inside the stored length arrive in any order, and a page in flight is torn
    /// between sectors. Each sector was observed after the same commit; if it is behind the stored length, with the same length.
    InFlight,
    /// Recent kernels write the last block of a file with the commit that extends the file by a hole, and older ones do not.
    LastBlock,
}

#[derive(Debug)]
pub enum Difference {
    /// The real disk has left a state that the simulated one does not.
    Hidden(#[expect(dead_code, reason = "it is printed")] String),
    /// The simulated disk has left a state without a reason.
    Invented(#[expect(dead_code, reason = "it is printed")] String),
}

/// The events that are forced. A place is the number of calls before it.
#[derive(Clone, Debug)]
struct Schedule {
    commit: Option<usize>,
    /// By place: so many pages of each file are written back, before a commit at this place.
    writebacks: BTreeMap<usize, u64>,
    extra: Option<Extra>,
}

#[derive(Copy, Clone, PartialEq, Eq, Debug)]
enum Extra {
    /// All pages are written back right after the commit, or else after the last sync.
    WritesAfterCommit,
    /// The power fails at that point. Later writebacks of the calls are lost with the cache of the disk, which an image lacks.
    EndsEarly,
    /// Each earlier cut has a commit of its own, which writes the last block before later calls change it.
    CommitsCuts,
}

/// The names of the files after `calls`.
fn files(calls: &[Call]) -> BTreeSet<Name> {
    let mut names = BTreeSet::new();
    for call in calls {
        match *call {
            Create(name) | Link(_, name) => _ = names.insert(name),
            Rename(from, to) if names.remove(from) => _ = names.insert(to),
            Remove(name) => _ = names.remove(name),
            _ => {}
        }
    }
    names
}

fn after_last(calls: &[Call], is: impl Fn(Call) -> bool) -> usize {
    calls.iter().rposition(|call| is(*call)).map_or(0, |at| at + 1)
}

/// Whether the first call cuts a file, and a later one writes to the block of that cut.
fn rewrites_cut_block(calls: &[Call]) -> bool {
    let [SetLen(file, end), later @ ..] = calls else { return false };
    let block = end - end % PAGE;
    later.iter().any(|call| matches!(*call, Write(name, at, len, _) if name == *file && at < block + PAGE && block < at + len))
}

impl Schedule {
    /// `calls` with the events up to the place `upto`, and with all commits between a cut and a write to its block.
    fn apply(&self, calls: &[Call], upto: usize) -> Vec<Call> {
        let last_commit = after_last(calls, Call::is_sync).max(self.commit.unwrap_or(0));
        let mut all = Vec::new();
        for place in 1..=calls.len() {
            all.push(calls[place - 1]);
            let commits_cut = self.extra == Some(Extra::CommitsCuts)
                && place < last_commit
                && matches!(calls[place - 1], SetLen(_, len) if len % PAGE > 0);
            if place > upto {
                all.extend(
                    (commits_cut && rewrites_cut_block(&calls[place - 1..last_commit])).then_some(COMMIT),
                );
                continue;
            }
            let write_back =
                |pages| files(&calls[..place]).into_iter().map(move |name| WriteBack(name, 0, pages));
            all.extend(self.writebacks.get(&place).into_iter().flat_map(|pages| write_back(*pages)));
            if self.commit == Some(place) || commits_cut {
                all.push(COMMIT);
            }
            if self.extra == Some(Extra::WritesAfterCommit) && place == self.commit.unwrap_or(last_commit) {
                all.extend(write_back(ALL_PAGES));
            }
            if self.extra == Some(Extra::EndsEarly) && place == last_commit {
                break;
            }
        }
        all
    }

    fn events(&self) -> usize {
        self.writebacks.len() + usize::from(self.extra.is_some())
    }
}

/// All schedules, those with few events first. At most one writeback is partial, with one of the sizes in `partial`.
fn schedules(calls: &[Call], partial: &BTreeSet<u64>) -> Vec<Schedule> {
    let first = after_last(calls, |call| call == SyncAll) + 1;
    let after = |is: fn(Call) -> bool| (first..=calls.len()).filter(move |place| is(calls[place - 1]));
    let mut all_writebacks = vec![BTreeMap::new()];
    for place in after(|call| matches!(call, Write(..) | SetLen(..))) {
        for earlier in all_writebacks.clone() {
            let is_whole = earlier.values().all(|pages| *pages == ALL_PAGES);
            let may_grow = is_whole && matches!(calls[place - 1], Write(..));
            for pages in partial.iter().filter(|_| may_grow).chain([&ALL_PAGES]) {
                all_writebacks.push(earlier.clone().into_iter().chain([(place, *pages)]).collect());
            }
        }
    }
    // A call that starts a writeback is followed by the one that waits for it.
    let is_place = |place: &usize| !matches!(calls.get(*place), Some(Wait(_)));
    let commits = after(|call| !matches!(call, Sleep(_))).filter(is_place).map(Some);
    let mut schedules = Vec::new();
    for commit in [None].into_iter().chain(commits) {
        for writebacks in &all_writebacks {
            for extra in
                [None, Some(Extra::WritesAfterCommit), Some(Extra::EndsEarly), Some(Extra::CommitsCuts)]
            {
                schedules.push(Schedule { commit, writebacks: writebacks.clone(), extra });
            }
        }
    }
    schedules.sort_by_key(Schedule::events);
    schedules
}

/// What the real disk has left so far.
#[derive(Default)]
struct Observed {
    by_commit: BTreeMap<Option<usize>, BTreeSet<State>>,
    /// The pages in which a file ended when it was extended by a hole.
    last_pages: BTreeSet<u64>,
}

impl Observed {
    fn run(&mut self, ext4: &Ext4, calls: &[Call]) -> State {
        let state = ext4.after(|caller| {
            for &call in calls {
                if let Write(name, end, ..) | SetLen(name, end) | Reserve(name, end, false) = call {
                    let len = caller.root.join(name).metadata()?.len();
                    self.last_pages.extend((end > len && len % PAGE > 0).then_some(len / PAGE));
                }
                caller.call(call)?;
            }
            Ok(())
        });
        state.unwrap_or_else(|error| panic!("{calls:?}: {error}"))
    }

    fn reason(&self, state: &State) -> Option<Reason> {
        let after_commit = |states: &BTreeSet<State>| {
            let alike: Vec<&State> = states.iter().filter(|other| other.has_names_of(state)).collect();
            let mut weakest = if states.contains(state) { Reason::Observed } else { Reason::InFlight };
            for (name, file) in &state.files {
                let versions: Vec<&[u8]> = alike.iter().map(|other| &other.files[name][..]).collect();
                weakest = weakest.max(self.reason_of_file(file, &versions)?);
            }
            (!alike.is_empty()).then_some(weakest)
        };
        self.by_commit.values().filter_map(after_commit).min()
    }

    fn reason_of_file(&self, file: &[u8], versions: &[&[u8]]) -> Option<Reason> {
        let stored = versions.iter().map(|other| other.len()).min()?;
        versions.iter().find(|other| other.len() == file.len())?;
        let mut weakest = Reason::Observed;
        for sector in 0..file.len().div_ceil(SECTOR) {
            let page = (sector * SECTOR) as u64 / PAGE;
            let is_inside = (page + 1) * PAGE <= stored as u64;
            let mut comparable = versions.iter().filter(|other| is_inside || other.len() == file.len());
            if !comparable.any(|other| has_sector(other, file, sector)) {
                let mut all = self.by_commit.values().flatten().flat_map(|state| state.files.values());
                let is_known =
                    self.last_pages.contains(&page) && all.any(|other| has_sector(other, file, sector));
                weakest = is_known.then_some(Reason::LastBlock)?;
            }
        }
        Some(weakest)
    }
}

/// How many real states were compared, and how many simulated ones had each reason.
#[derive(Default, Debug)]
pub struct Tally {
    pub real_states: usize,
    pub reasons: BTreeMap<Reason, usize>,
}

/// Compares `calls` on the real disk with `simulated` on a disk of `kind`; these differ only in tests of the comparison. A real
/// state is looked for in `most_seeds` seeds.
pub fn compare(
    ext4: &Ext4,
    calls: &[Call],
    (kind, simulated, most_seeds): (Kind, &[Call], u64),
    tally: &mut Tally,
) -> Result<(), Difference> {
    let mut sampled = Sampled::new(kind, simulated, SAMPLED_SEEDS);
    let states = sampled.states.clone();
    let lens = states.iter().flat_map(|state| state.files.values()).map(|file| file.len() as u64);
    let partial = lens.filter(|len| *len > 0 && len % PAGE == 0).map(|len| len / PAGE).chain([1]).collect();
    let (mut observed, mut tried) = (Observed::default(), BTreeSet::new());
    let mut open: Vec<&State> = states.iter().collect();
    for schedule in schedules(calls, &partial) {
        let seen = observed.by_commit.entry(schedule.commit).or_default();
        let may_help = open.iter().any(|state| seen.iter().any(|other| other.has_names_of(state)));
        // These runs do not depend on the simulated states, which could be too few.
        let is_basic = schedule.events() == 0
            || schedule.events() == 1 && schedule.commit.is_none_or(|place| place == calls.len());
        let forced = schedule.apply(calls, usize::MAX);
        if !(is_basic || may_help) || !tried.insert((schedule.commit, forced.clone())) {
            continue;
        }
        let state = observed.run(ext4, &forced);
        if !observed.by_commit.entry(schedule.commit).or_default().insert(state.clone()) {
            continue;
        }
        tally.real_states += 1;
        // A simulated sync decides whether to commit as if the kernel had done nothing by itself before. The same holds for whether
        // a write joins the commit of a cut.
        let told = schedule.apply(simulated, after_last(calls, Call::is_sync).saturating_sub(1));
        let is_it = |other: &State| *other == state;
        let seeds = if told == simulated { most_seeds } else { SAMPLED_SEEDS };
        let is_found = sampled.finds(seeds, is_it)
            || told != simulated && Sampled::new(kind, &told, 0).finds(most_seeds, is_it);
        if !is_found {
            return Err(Difference::Hidden(format!("{state:?} after {forced:?}")));
        }
        open.retain(|state| observed.reason(state).is_none());
    }
    if let Some(state) = open.first() {
        return Err(Difference::Invented(format!("{state:?} after {calls:?}")));
    }
    for reason in states.iter().filter_map(|state| observed.reason(state)) {
        *tally.reasons.entry(reason).or_default() += 1;
    }
    Ok(())
}
