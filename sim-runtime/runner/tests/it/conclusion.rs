//! Whether runs are a pass, as a table of cases.

use sim_runner::conclusion::Ending::{Failed, NotAPass, Passed};
use sim_runner::conclusion::{Evidence, HALF_PER_MILLION};
use sim_runtime::check::Need::{Expected, Optional, Requested, Required};
use sim_runtime::check::{CheckTable, Need, Reason, acceptance};
use sim_runtime::{Options, World};

/// The runs in which a check held, was undecided, and was not applicable.
type Counts = [u64; 3];

fn table(
    name: &str,
    need: Need,
    [held, undecided, not_applicable]: Counts,
    accepted: &[String],
) -> CheckTable {
    let mut table = CheckTable::default();
    for seed in 0..held + undecided + not_applicable {
        let mut world = World::new(seed, Options::default());
        let check = world.handle().check(name);
        check.need(need);

        if seed < held {
            check.held(1, "item");
        } else if seed < held + undecided {
            check.undecided(Reason::NothingToJudge, "no test ran");
        } else {
            check.not_applicable("no items");
        }

        world.run(async {});
        let mut findings = world.finish().findings;
        findings.accept_checks(accepted);
        table.add(seed, &findings);
    }
    table
}

/// Runs without a failure that have one check, `data`.
fn runs(need: Need, counts: Counts) -> Evidence {
    Evidence { runs: counts.iter().sum(), checks: table("data", need, counts, &[]), ..Evidence::default() }
}

#[test]
fn the_need_of_a_check_says_how_often_it_must_judge() {
    for (need, counts, expected) in [
        (Optional, [0, 20, 0], Passed),
        (Optional, [0, 0, 20], Passed),
        (Required, [20, 0, 0], Passed),
        (Required, [10, 10, 0], Passed),
        (Required, [9, 11, 0], NotAPass),
        (Required, [1, 1, 18], Passed),
        (Required, [1, 2, 17], NotAPass),
        (Required, [0, 1, 19], NotAPass),
        (Required, [0, 1, 0], NotAPass),
        (Required, [0, 0, 20], Passed),
        // A short campaign may lack the subject of a check by chance.
        (Expected, [0, 0, 9], Passed),
        (Expected, [0, 0, 10], NotAPass),
        (Expected, [1, 0, 19], Passed),
        (Expected, [0, 1, 0], NotAPass),
        (Requested, [0, 0, 1], NotAPass),
        (Requested, [1, 0, 19], Passed),
    ] {
        let conclusion = runs(need, counts).conclude();
        assert_eq!(conclusion.ending, expected, "{need:?} {counts:?}");
        assert_eq!(conclusion.open_checks.len(), usize::from(expected == NotAPass), "{need:?} {counts:?}");
    }
}

#[test]
fn verdicts_and_unfinished_work_count_beside_the_checks() {
    let held = || runs(Required, [20, 0, 0]);
    let half_may_be_idle = |idle, counts| Evidence {
        idle,
        idle_allowed_per_million: HALF_PER_MILLION,
        ..runs(Expected, counts)
    };

    for (case, evidence, expected) in [
        ("no runs", Evidence::default(), NotAPass),
        ("a result without a table", Evidence { runs: 20, ..Evidence::default() }, Passed),
        ("a failure", Evidence { has_failure: true, ..held() }, Failed),
        ("a failure and a gap", Evidence { has_failure: true, ..runs(Required, [0, 20, 0]) }, Failed),
        ("one undecided run", Evidence { undecided: 1, ..held() }, NotAPass),
        ("one idle run", Evidence { idle: 1, ..held() }, NotAPass),
        ("half are idle", half_may_be_idle(10, [10, 10, 0]), Passed),
        ("most are idle", half_may_be_idle(11, [9, 11, 0]), NotAPass),
        ("idle runs have their own limit", half_may_be_idle(10, [5, 15, 0]), Passed),
        ("idle runs do not replace evidence", half_may_be_idle(10, [0, 10, 10]), NotAPass),
        ("half are cut short", Evidence { cut_short: 10, ..held() }, Passed),
        ("most are cut short", Evidence { cut_short: 11, ..held() }, NotAPass),
        ("a signal", Evidence { unfinished: vec!["interrupted".to_owned()], ..held() }, NotAPass),
    ] {
        assert_eq!(evidence.conclude().ending, expected, "{case}");
    }
}

#[test]
fn one_timeline_may_lack_a_check_if_another_one_judges() {
    let mut evidence = Evidence { is_one_timeline: true, ..runs(Requested, [0, 0, 20]) };
    assert_eq!(evidence.conclude().ending, NotAPass);

    evidence.checks.merge(&table("pages", Required, [20, 0, 0], &[]));
    assert_eq!(evidence.conclude().ending, Passed);
}

#[test]
fn the_explanation_proposes_the_line_that_accepts_only_that_check() {
    let conclusion = runs(Required, [1, 19, 0]).conclude();
    let explanation = conclusion.explanation(Some(str::to_owned)).join("\n");
    for part in ["no test ran", "19 of 20 runs", &acceptance("data")] {
        assert!(explanation.contains(part), "{explanation}");
    }

    for (accepted, expected) in [("data", Passed), ("dat", NotAPass), ("pages", NotAPass)] {
        let checks = table("data", Required, [1, 19, 0], &[acceptance(accepted)]);
        let evidence = Evidence { runs: 20, checks, ..Evidence::default() };
        assert_eq!(evidence.conclude().ending, expected, "{accepted}");
    }
}
