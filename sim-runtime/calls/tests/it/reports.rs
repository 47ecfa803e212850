//! What a pass says, what is not a pass, invalid declarations, and the variables.

use std::future::pending;

use sim_calls::{Object, Search};

use crate::semaphore::{Defect, Style, declare_with_add};
use crate::{kinds, last_report, report, run_test, steps};

#[test]
#[ignore = "other tests run it"]
fn passes() {
    let declaration = async |object: &mut Object| {
        object.handle("it", ()).op("now", async |(), _| ()).op("never", async |(), _| pending::<()>().await);
        object.kind::<u8>("unmade").op("get", async |it, _| *it);
    };
    Search::new(declaration).sequences(300).run();
}

#[test]
#[ignore = "other tests run it"]
fn fails() {
    let declaration = async |object: &mut Object| {
        println!("a line of the user");
        declare_with_add(object, Style::WakesAll, &[Defect::AddWakesNobody]);
    };
    Search::new(declaration).sequences(300).run();
}

#[test]
#[ignore = "other tests run it"]
fn knows_its_failure() {
    Search::new(async |object| declare_with_add(object, Style::WakesAll, &[Defect::AddWakesNobody]))
        .known_failure("lost wake-up")
        .known_failure("never ends")
        .sequences(300)
        .run();
}

/// The ended, waited and cancelled calls of an operation.
fn row(output: &str, operation: &str) -> Vec<u64> {
    let line = output.lines().find_map(|line| line.trim().strip_prefix(operation)).expect(output);
    line.split_whitespace().map(|number| number.replace(',', "").parse().unwrap()).collect()
}

#[test]
fn a_pass_counts_the_calls_of_each_operation() {
    let (passes, output) = run_test("reports::passes", &[]);
    assert!(passes && output.contains("300 sequences without a new failure"), "{output}");
    assert!(matches!(row(&output, "it.now")[..], [ended, 0, 0] if ended > 0), "{output}");
    assert!(
        matches!(row(&output, "it.never")[..], [0, waited, cancelled] if waited > cancelled && cancelled > 0)
    );
    assert!(output.contains("reports::passes: warning: not covered: `unmade.get` has never run"), "{output}");
}

#[test]
fn variables_choose_the_seeds() {
    for (variable, value, count) in
        [("SIM_SEEDS", "600", "600 "), ("SIM_SEEDS", "5..25", "20 "), ("SIM_SEED", "7", "1 ")]
    {
        let (_, output) = run_test("reports::passes", &[(variable, value)]);
        assert!(output.contains(&format!("{count}sequence")), "{output}");
    }
}

#[test]
fn an_invalid_variable_is_an_error() {
    for variable in ["SIM_SEED", "SIM_SEEDS", "SIM_HUNG_AFTER", "SIM_SEARCH_TIME"] {
        let (passes, output) = run_test("reports::passes", &[(variable, "5..5")]);
        assert!(
            !passes && output.contains(&format!("error: invalid {variable} `5..5`: expected")),
            "{output}"
        );
    }
}

#[test]
fn the_command_of_a_failure_gives_the_same_story() {
    let of_report = |output: &str| last_report(output).to_owned();
    let first = of_report(&run_test("reports::fails", &[]).1);
    let command = first.lines().find_map(|line| line.strip_prefix("  reproduce: SIM_SEED=")).expect(&first);
    let (seed, rest) = command.split_once(' ').unwrap();
    assert_eq!(rest, "cargo test -p sim-calls --test it reports::fails -- --exact --nocapture");
    assert!(first.contains("semaphore.add()") && first.contains("tests/it/semaphore.rs:"), "{first}");
    assert!(first.contains("  output: a line of the user\n"), "{first}");

    let again = of_report(&run_test("reports::fails", &[("SIM_SEED", seed)]).1);
    assert_eq!(kinds(&again), kinds(&first)[..1]);
    assert_eq!(steps(&again), steps(&first));
}

#[test]
fn a_known_failure_is_a_warning_except_for_its_seed() {
    let (passes, output) = run_test("reports::knows_its_failure", &[]);
    assert!(passes && output.contains("the known failure `never ends` has not occurred"), "{output}");

    let known = output.lines().find(|line| line.contains("known: `lost wake-up` in")).expect(&output);
    let seed = known.split("SIM_SEED=").nth(1).unwrap().split(' ').next().unwrap();
    assert!(!run_test("reports::knows_its_failure", &[("SIM_SEED", seed)]).0);
}

#[test]
fn a_summary_gets_the_failure() {
    let file = format!("{}/calls-{}.md", env!("CARGO_TARGET_TMPDIR"), std::process::id());
    run_test("reports::fails", &[("SIM_SUMMARY", &file)]);
    let summary = std::fs::read_to_string(&file).unwrap();
    std::fs::remove_file(&file).unwrap();
    assert!(summary.starts_with("**`reports::fails` fails**\n\n```text\nseed "), "{summary}");
}

#[test]
#[should_panic(expected = "lost wake-up")]
fn the_second_search_of_a_test_is_its_own() {
    for defects in [&[][..], &[Defect::AddWakesNobody]] {
        Search::new(async |object| declare_with_add(object, Style::WakesAll, defects)).sequences(300).run();
    }
}

#[test]
fn a_search_that_no_new_process_reaches_runs_in_this_one() {
    let search =
        || Search::new(async |object| declare_with_add(object, Style::WakesAll, &[Defect::AddWakesNobody]));
    // In a worker for the second search, the first one seems to pass, and this test ends there.
    assert_eq!(report(search().sequences(300)), report(search().sequences(300)));
}

#[test]
#[should_panic(expected = "lost wake-up")]
fn the_search_of_another_thread_is_not_taken_for_this_one() {
    let run = |defects: &'static [Defect]| {
        Search::new(async |object| declare_with_add(object, Style::WakesAll, defects)).sequences(300).run();
    };
    std::thread::scope(|scope| _ = scope.spawn(|| run(&[])));
    run(&[Defect::AddWakesNobody]);
}

#[test]
#[should_panic(expected = "lost wake-up")]
fn the_pass_of_a_worker_with_other_values_does_not_count() {
    let is_worker = std::env::var_os("SIM_CALLS_WORKER").is_some();
    let defects: &[Defect] = if is_worker { &[] } else { &[Defect::AddWakesNobody] };
    Search::new(async move |object| declare_with_add(object, Style::WakesAll, defects)).sequences(300).run();
}

macro_rules! errors {
    ($($name:ident: |$object:ident| $declaration:expr => $error:literal,)*) => {$(
        #[test]
        fn $name() {
            let report = report(Search::new(async |$object| _ = $declaration).sequences(100));
            assert!(report.starts_with($error), "{report}");
        }
    )*};
}

errors! {
    no_operation_is_no_pass: |object| object.handle("it", ()) => "not a pass: no operation has run",
    a_limit_without_holders_is_no_pass: |object| {
        object.handle("it", ()).op("a", async |(), _| ());
        object.limit_holders(1)
    } => "not a pass: the limit on holders has judged no sequence",
    a_check_without_handles_is_no_pass: |object| {
        object.handle("it", ()).op("a", async |(), _| ());
        object.kind::<u8>("other").check("c", async |_| false)
    } => "not a pass: the check `c` has judged no sequence",
    a_kind_has_one_type: |object| object.handle("it", ()).op("a", async |(), call| call.keep("it", 1_u8))
        => "error: a handle `it` has the type `u8`: expected `()`",
    operations_have_different_names: |object| object.handle("it", ()).cloned().cloned()
        => "error: `it` has two operations with the name `clone`",
    a_name_fits_into_a_step: |object| object.handle("a.b", ()) => "error: invalid name `a.b`",
    must_end_follows_an_operation: |object| object.handle("it", ()).must_end() => "error: `must_end` follows no",
    an_operation_stops_taking_guards: |object| object.handle("it", ()).op("a", async |(), call| loop {
        call.hold(()).await;
    }) => "error: a call still takes guards",
    must_end_does_not_follow_cloned: |object| object.handle("it", ()).op("a", async |(), _| ()).cloned().must_end()
        => "error: `must_end` follows no",
    a_misspelt_kind_is_an_error: |object| object.handle("it", ()).op("a", async |(), call| call.keep("ti", ()))
        => "error: no kind of handle is called `ti`: expected `it`",
    a_choice_has_values: |object| object.choose("size", 0..0) => "error: invalid values for `choose`",
    a_choice_has_few_values: |object| object.choose("size", 0_u64..) => "error: invalid values for `choose`",
}

#[test]
fn known_failures_in_most_sequences_are_no_pass() {
    let declaration = async |object: &mut Object| {
        object.handle("it", ()).op("a", async |(), _| ()).check("never", async |()| false);
    };
    let report = report(Search::new(declaration).sequences(100).known_failure("check: never"));
    assert!(report.starts_with("not a pass: known failures"), "{report}");
}
