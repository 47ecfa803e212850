//! Errors for invalid definitions, timelines and queries.

use std::panic::{AssertUnwindSafe, catch_unwind};

use sim_runtime::condition::{Override, Set};
use sim_runtime::rng::Stream;

use super::*;

#[track_caller]
fn panics<T>(expected: &str, call: impl FnOnce() -> T) {
    let payload = catch_unwind(AssertUnwindSafe(|| drop(call()))).expect_err(expected);
    let message = payload.downcast::<String>().expect("a formatted message");
    assert!(message.contains(expected), "{message}");
}

#[test]
fn invalid_definitions_are_refused() {
    let named = |name: &str| idle().custom_fault(CustomFault::new(name.to_owned().into()));
    panics("duplicate custom fault `stale_reads`", || named("stale_reads").custom_fault(stale()));
    panics("a built-in fault has this name", || named("kill"));
    for name in ["", "two\nlines", &"x".repeat(65)] {
        panics("invalid name", || named(name));
    }
    panics("duplicate parameter `lag`", || stale().parameter("lag", 0..=1));
    panics("invalid range 2..=1 for `size`", || {
        stale().parameter("size", std::ops::RangeInclusive::new(2, 1))
    });
    panics("too many parameters", || (0..16).fold(stale(), |fault, n| fault.parameter(n.to_string(), 0..=1)));
    panics("invalid weight", || stale().weight(u32::MAX));
    for range in [ms(2)..=ms(1), ms(0)..=ms(1), ms(1)..=Duration::MAX] {
        panics("invalid durations", || stale().lasts(range));
    }
}

#[test]
fn invalid_timelines_are_refused_by_the_check_and_by_a_run() {
    // The program's own check does not replace this one.
    let simulation = idle().custom_fault(stale()).checking(|_| Ok(()));
    let mut unknown = stale_at(1, &[1], 1);
    unknown.name = FaultName::new("lies");
    for (fault, error) in [
        (unknown, "fault 1: unknown custom fault `lies`: the simulation defines `stale_reads`"),
        (stale_at(1, &[9], 1), "fault 1: unknown node n9"),
        (stale_at(1, &[1], 1).with("lg", 1), "fault 1: `stale_reads` has no parameter `lg`"),
        (
            stale_at(1, &[1], 1).with("lag", 21),
            "fault 1: parameter `lag` of `stale_reads` is 21: must be in 1..=20",
        ),
    ] {
        let timeline = scripted(&simulation, &[fault]);
        assert_eq!(simulation.check(&timeline), Err(error.to_owned()));
        panics(error, || simulation.replay(&timeline));
    }
}

#[test]
fn a_damaged_fault_is_refused_or_runs_and_is_never_dropped() {
    let simulation = idle().custom_fault(stale());
    let whole = scripted(&simulation, &[stale_at(10, &[2], 30).with("lag", 7)]);
    let json = serde_json::to_string(&custom(&whole)[0]).expect("plain data");
    let (mut stream, mut accepted) = (Stream::derive(1, "damage"), 0);
    for _ in 0..2_000 {
        let mut text = json.clone();
        let at = stream.range(1, text.len() as u64 - 1) as usize;
        let damage: &&str = stream.pick(&["", "0", "9", "-", "\"", "}", "é", "99999999999999"]);
        text.replace_range(at..=at, damage);
        let Ok(fault) = serde_json::from_str::<PlannedCustomFault>(&text) else { continue };
        let timeline = scripted(&simulation, &[fault]);
        if simulation.check(&timeline).is_ok() {
            accepted += 1;
            assert_eq!(custom(&timeline).len(), 1);
            assert_eq!(simulation.replay(&timeline).findings.first(), None);
        }
    }
    assert!((1..400).contains(&accepted), "{accepted}");
}

#[test]
fn a_mistaken_query_fails_the_run() {
    let on_begin = |action: fn(&sim_io::ActiveFault)| {
        idle().custom_fault(stale().on_begin(move |_, fault| action(fault)))
    };
    for (simulation, error) in [
        (stepping(|_| drop(STALE.active())), "unknown custom fault `stale_reads`"),
        (on_begin(|_| drop(STALE.active())), "use `FaultName::active_on`"),
        (on_begin(|fault| _ = fault.value("lg")), "unknown parameter `lg`"),
    ] {
        let findings = simulation.run_seed(1).findings;
        assert!(findings.first().is_some_and(|failure| failure.evidence.contains(error)), "{findings:?}");
    }
}

#[test]
fn a_fault_among_the_overrides_is_read_or_refused() {
    let simulation = idle().custom_fault(stale());
    let whole = scripted(&simulation, &[stale_at(10, &[2], 30)]);
    let mut old = whole.clone();
    let json = serde_json::to_string(&PlannedCustomFault::take_from(&mut old)[0]).expect("plain data");
    let condition = format!("custom fault {json}");
    old.overrides.push(Override { condition, key: None, from_ns: 0, to_ns: u64::MAX, set: Set::Bits(0) });

    assert!(simulation.check(&old).is_err_and(|why| why.contains("read_timeline")));
    let text = serde_json::to_string(&old).expect("plain data");
    assert_eq!(sim_io::simulation::read_timeline(&text).expect("it is a timeline"), whole);
}
