//! The states of a check in one run, and the table of many runs.

use sim_runtime::check::{CheckHandle, CheckTable, Need, Reason, State, Why, acceptance};
use sim_runtime::invariant::{Cursor, Invariant, View};
use sim_runtime::rng::Stream;
use sim_runtime::verdict::{Category, Findings};
use sim_runtime::{Handle, Options, World};

/// The findings of a world to which only `report` has happened.
fn findings(report: impl FnOnce(&Handle)) -> Findings {
    let mut world = World::new(1, Options::default());
    report(&world.handle());
    world.run(async {});
    world.finish().findings
}

fn state_of(findings: &Findings, name: &str) -> State {
    findings.checks().into_iter().find(|check| check.name == name).expect(name).state
}

fn state_after(report: impl FnOnce(&CheckHandle)) -> State {
    state_of(&findings(|world| report(&world.check("data"))), "data")
}

fn reason(state: &State) -> Option<Reason> {
    match state {
        State::Undecided(reason, _) => Some(*reason),
        _ => None,
    }
}

#[test]
fn only_evidence_makes_a_check_held() {
    assert_eq!(reason(&state_after(|_| {})), Some(Reason::NotReached));
    assert_eq!(reason(&state_after(|check| check.held(0, "item"))), Some(Reason::NotReached));

    let twice = state_after(|check| {
        check.held(2, "item");
        check.held(3, "item");
    });
    assert_eq!(twice, State::Held { amount: 5, unit: "item" });
}

#[test]
fn undecided_outranks_held_and_that_outranks_not_applicable() {
    type Report = fn(&CheckHandle);
    let lowest_first: [Report; 3] = [
        |check| check.not_applicable("no items"),
        |check| check.held(1, "item"),
        |check| check.undecided(Reason::Refused, "403"),
    ];

    for (rank, lower) in lowest_first.iter().enumerate() {
        for higher in &lowest_first[rank + 1..] {
            for order in [[lower, higher], [higher, lower]] {
                let both = state_after(|check| order.iter().for_each(|report| report(check)));
                assert_eq!(both, state_after(higher));
            }
        }
    }
}

#[test]
fn a_failure_breaks_the_check_that_covers_it_and_no_other() {
    let found = findings(|world| {
        world.check("data").covers(&["lost"]).held(1, "item");
        world.check("pages").held(1, "page");
        world.fail(Category::Invariant, "lost", "", "item 7 is gone".to_owned());
    });

    assert_eq!(state_of(&found, "data"), State::Broken);
    assert_eq!(state_of(&found, "pages"), State::Held { amount: 1, unit: "page" });
}

#[test]
fn a_failure_without_a_check_gets_its_own() {
    let found = findings(|world| world.fail(Category::Crash, "exit", "", "status 1".to_owned()));
    assert_eq!(state_of(&found, "exit"), State::Broken);
}

#[test]
fn an_idle_or_undecided_verdict_outranks_evidence() {
    for (verdict, expected) in
        [(Category::Idle, Reason::NothingToJudge), (Category::Undecided, Reason::Incomplete)]
    {
        let found = findings(|world| {
            world.check("data").held(1, "item");
            world.fail(verdict, "data", "", "too few answers".to_owned());
        });
        assert_eq!(state_of(&found, "data"), State::Undecided(expected, "too few answers".into()));
    }
}

#[test]
fn a_run_is_accepted_only_if_all_its_undecided_verdicts_are() {
    let is_accepted = |failures: &[(Category, &'static str)]| {
        let mut found = findings(|world| {
            for (verdict, property) in failures {
                world.fail(*verdict, property, "", "evidence".to_owned());
            }
        });
        found.accept_checks(&[acceptance("data")]);
        found.is_accepted()
    };

    assert!(is_accepted(&[(Category::Undecided, "data")]));
    assert!(!is_accepted(&[(Category::Undecided, "data"), (Category::Undecided, "pages")]));
    assert!(!is_accepted(&[(Category::Invariant, "data")]));
}

/// Allows so many events `tick`. It uses nothing of the module `check`.
struct FewTicks {
    allowed: usize,
    seen: Cursor,
}

impl Invariant for FewTicks {
    fn name(&self) -> &'static str {
        "few ticks"
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        let ticks = view.since("tick", &mut self.seen).count();
        match self.allowed.checked_sub(ticks) {
            Some(left) => self.allowed = left,
            None => found.violation("another name", "", "too many ticks".to_owned()),
        }
    }
}

#[test]
fn the_evidence_of_a_plain_invariant_is_the_events_that_it_reads() {
    let state_with = |ticks: usize| {
        let mut world = World::new(1, Options::default());
        world.watch(FewTicks { allowed: 2, seen: Cursor::default() });
        world.run(async move {
            tracing::info!("start");
            (0..ticks).for_each(|_| tracing::info!("tick"));
        });
        state_of(&world.finish().findings, "few ticks")
    };

    assert_eq!(state_with(0), State::NotApplicable("the program has left no events named \"tick\"".into()));
    assert_eq!(state_with(2), State::Held { amount: 2, unit: "event" });
    assert_eq!(state_with(3), State::Broken);
}

/// A run in which some of three checks have any state, need, scope and unit.
fn random_run(stream: &mut Stream) -> Findings {
    let mut found = findings(|world| {
        for name in ["a", "b", "c"] {
            if stream.chance(200_000) {
                continue;
            }
            let check = world.check(name);
            check.need(*stream.pick(&[Need::Optional, Need::Required, Need::Expected, Need::Requested]));
            if stream.chance(500_000) {
                check.scope(stream.pick::<&str>(&["wide", "narrow"]));
            }

            let why = Why::from(*stream.pick(&["one cause", "another cause"]));
            match stream.below(4) {
                0 => check.held(stream.range(1, 9), stream.pick::<&str>(&["item", "page"])),
                1 => check.undecided(*stream.pick(Reason::ALL), why),
                2 => check.not_applicable(why),
                _ => world.fail(Category::Invariant, name, "", why.text),
            }
        }
    });
    if stream.chance(800_000) {
        found.accept_checks(&[acceptance("a")]);
    }
    found
}

#[test]
fn a_table_depends_neither_on_the_order_of_runs_nor_on_shards() {
    for seed in 0..200 {
        let mut stream = Stream::derive(seed, "tables");
        let mut runs: Vec<_> = (0..8).map(|run| (run, random_run(&mut stream))).collect();

        let mut whole = CheckTable::default();
        runs.iter().for_each(|(run, found)| whole.add(*run, found));
        let counted = whole.rows().iter().map(|row| row.judged() + row.undecided + row.not_applicable);
        let declared = runs.iter().map(|(_, found)| found.checks().len() as u64);
        assert_eq!(counted.sum::<u64>(), declared.sum::<u64>(), "seed {seed}");

        stream.shuffle(&mut runs);
        let mut shards = vec![CheckTable::default(); 3];
        for (run, found) in &runs {
            shards[stream.below(3) as usize].add(*run, found);
        }

        let mut merged = CheckTable::default();
        shards.iter().for_each(|shard| merged.merge(shard));
        assert_eq!(merged, whole, "seed {seed}");
    }
}

#[test]
fn the_example_of_a_row_is_the_first_run_with_a_specific_reason() {
    let mut table = CheckTable::default();
    table.add(1, &findings(|world| world.check("data").not_applicable("no items")));
    table.add(2, &findings(|world| drop(world.check("data"))));
    for seed in [4, 3] {
        table.add(seed, &findings(|world| world.check("data").undecided(Reason::Refused, "403")));
    }

    let example = table.get("data").and_then(|row| row.example.as_ref()).expect("it has not judged");
    assert_eq!((example.seed, example.reason), (3, Some(Reason::Refused)));
}
