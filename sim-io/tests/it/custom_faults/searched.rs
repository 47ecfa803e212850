//! Custom faults in shrinking, exploration and explanations.

use std::collections::BTreeSet;

use sim_io::nemesis::Aim;
use sim_io::probe::{self, Moment};
use sim_io::{Category, FaultKind, PlanConfig};
use sim_runner::explore::{self, Exploration};
use sim_runtime::Handle;
use sim_runtime::rng::Stream;

use super::*;

const READ: Moment = Moment::new("read");

/// Fails when the last process reads with a lag of 12 or more.
fn reader(fault: CustomFault) -> Simulation {
    let read = |me: &sim_io::Node| {
        probe::point(READ);
        let lag = STALE.active().map_or(0, |fault| fault.value("lag"));
        tracing::info!(lag, "read");
        if lag >= 12 && me.id.0 == me.config().processes {
            Handle::current().fail(Category::Invariant, "fresh reads", "", format!("{} lags", me.id));
        }
    };
    stepping(read).custom_fault(fault)
}

#[test]
fn shrinking_removes_shortens_weakens_and_renumbers() {
    let simulation = reader(stale().lasts(ms(25)..=ms(900)))
        .faults(PlanConfig::only(&[FaultKind::SlowDisk, FaultKind::Partition]))
        .shrink_to(&[2]);
    let faults =
        [stale_at(100, &[1], 50), stale_at(900, &[2, 3], 800).with("lag", 20), stale_at(500, &[3], 50)];
    let small = shrunk(&simulation, scripted(&simulation, &faults));
    let [fault] = &custom(&small)[..] else { panic!("{small:#?}") };
    assert_eq!((small.config.processes, small.plan.faults.len()), (2, 1));
    assert_eq!((&fault.target, fault.values["lag"], fault.lasts_us), (&nodes(&[2]), 12, 25_000));
    assert!(fault.when.earliest_ns() < 100 * MS, "{fault:?}");
    assert_eq!(shrunk(&simulation, small.clone()), small);
}

#[test]
fn shrinking_ends_for_the_widest_range() {
    let simulation = reader(CustomFault::new(STALE).parameter("lag", 0..=u64::MAX));
    let small = shrunk(&simulation, scripted(&simulation, &[stale_at(0, &[3], 20).with("lag", u64::MAX)]));
    assert_eq!(custom(&small)[0].values["lag"], 12);
}

#[test]
fn two_faults_merge_only_within_the_defined_durations() {
    let longest_us = |most_ms| {
        let simulation = reader(stale().lasts(ms(20)..=ms(most_ms)));
        let timeline =
            scripted(&simulation, &[100, 300].map(|at_ms| stale_at(at_ms, &[3], 50).with("lag", 20)));
        let report = simulation.replay(&timeline);
        let reductions = simulation.reductions(&timeline, report.findings.first().expect("it fails"));
        reductions.iter().flat_map(custom).map(|fault| fault.lasts_us).max()
    };
    assert_eq!([50, 500].map(longest_us), [Some(50_000), Some(250_000)]);
}

#[test]
fn an_aimed_fault_shrinks_to_a_time_and_a_node() {
    let simulation = reader(stale().aim(Aim::Point(READ)).weight(400));
    let seed = (1..20).find(|seed| simulation.run_seed(*seed).findings.first().is_some());
    let small = shrunk(&simulation, simulation.timeline(seed.expect("a seed fails")));
    let [fault] = &custom(&small)[..] else { panic!("{small:#?}") };
    assert!(!fault.when.is_aimed() && fault.target == nodes(&[3]), "{fault:?}");
}

#[test]
fn every_kind_of_edit_changes_custom_faults_and_only_after_its_moment() {
    let simulation = idle().custom_fault(stale());
    let mut kinds = BTreeSet::new();
    for seed in 1..=100 {
        let (timeline, at_ns) = (simulation.timeline(seed), 1_000 * MS);
        let edit = simulation.plan_edit(&timeline, NodeId(1), at_ns, &mut Stream::derive(seed, "edits"));
        let edit = edit.expect("there are later faults");
        let edited = simulation.edit_timeline(&timeline, NodeId(1), at_ns, &edit).expect("its own edit");
        let before =
            |timeline| custom(timeline).into_iter().filter(|fault| fault.when.earliest_ns() <= at_ns);
        assert!(before(&edited).eq(before(&timeline)) && edited != timeline, "{edit}");
        assert_eq!(simulation.check(&edited), Ok(()));
        kinds.extend(edit.as_object().expect("an edit has a name").keys().cloned());
    }
    assert_eq!(Vec::from_iter(kinds), ["insert", "move", "redraw", "remove"]);
}

#[test]
fn a_search_inserts_a_fault_that_no_seed_has() {
    let late = PlanConfig { first_ms: 1_000, ..PlanConfig::none() };
    let simulation = || reader(stale()).faults(late.clone()).duration(ms(200));
    let exploration = Exploration { workers: 1, ..Exploration::default() };
    let settings = explore::Settings { exploration, max_runs: 200, max_roots: 20, ..Default::default() };
    let explored = simulation().explore_as(&settings);
    let finding = explored.findings.first().expect("an inserted fault fails");
    assert_eq!(custom(&simulation().timeline(finding.root)), []);
    let report = simulation().replay_timeline(finding.root, &finding.edits).expect("its moments come");
    assert_eq!(report.findings.first(), Some(&finding.failure));
}

#[test]
fn the_story_names_each_fault_and_says_whether_the_failure_needs_it() {
    let simulation = reader(stale());
    let timeline =
        scripted(&simulation, &[stale_at(10, &[1, 2], 20), stale_at(50, &[3], 30).with("lag", 15)]);
    let story = simulation.tell(&timeline).1;
    let [harmless, needed] = &story.proof.needs[..] else { panic!("{:?}", story.proof.needs) };
    assert!(harmless.fault.ends_with("each of n1 and n2 has the fault `stale_reads` (lag=1) for 20 ms"));
    assert_eq!(harmless.without, "without it, the run fails as well");
    assert!(needed.without.starts_with("without it, the run passes"), "{needed:?}");
    let sentence = "fault: n3 has the fault `stale_reads` (lag=15) for 30 ms";
    let (lines, page) = (simulation.explain(&timeline).1.join("\n"), story.page("reader"));
    assert!(lines.contains(sentence), "{lines}");
    for text in [sentence, "fault ends: stale_reads", r#""name":"stale_reads""#, r#""struck":[3]"#] {
        assert!(page.contains(text), "{text}");
    }
    assert_eq!(custom(&simulation.tell_shrunk(&timeline).0), custom(&timeline)[1..]);
}

#[test]
fn a_description_stays_text_on_the_page() {
    let simulation = reader(stale().describe(|_| "</script><marquee>".to_owned()));
    let timeline = scripted(&simulation, &[stale_at(10, &[3], 30).with("lag", 15)]);
    let page = simulation.page(&timeline).expect("a simulation has a page");
    assert!(page.contains("n3 &lt;/script&gt;&lt;marquee&gt; for 30 ms") && !page.contains("<marquee>"));
}
