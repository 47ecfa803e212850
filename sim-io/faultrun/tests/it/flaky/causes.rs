//! What makes a test flaky besides its threads, and how `shrink` names it.

use serde_json::Value;
use test_needs::needs;

use super::{assert_repeats, shell, timeline};
use crate::project::Project;

fn project() -> Project {
    let project = Project::empty().with("causes.c", include_str!("causes.c"));
    shell(&project, "cc -g causes.c -o causes && mkdir data && touch data/a data/b data/c").expect(0, &[]);
    project
}

/// Returns the parts of the timeline that `shrink` names, and its words for them.
fn causes_of(project: &Project, command: &str) -> (String, String) {
    let found =
        shell(project, &format!("faultrun test --seeds 300 --jobs 1 --fail-fast {command}")).expect(1, &[]);
    let line = format!("faultrun shrink {} --out shrunk.json --json result.json", timeline(&found));
    shell(project, &format!("rm -f shrunk.json; {line}")).expect(1, &["cause: the test "]);
    assert_repeats(project, "", "shrunk.json");

    let result: Value = serde_json::from_str(&project.read("result.json")).unwrap();
    let all = |key| {
        Vec::from_iter(result["causes"].as_array().unwrap().iter().map(|it| it[key].as_str().unwrap()))
            .join("; ")
    };
    (all("part"), all("text"))
}

#[test]
fn each_cause_is_found_and_named_and_no_other() {
    let project = project();
    for (mode, parts, words) in [
        ("hour", "time", "fails between 03:00 and 05:00 UTC"),
        ("minute", "time", "fails between minute 10 and minute 25 of an hour"),
        ("date", "time", "depends on the date"),
        ("seeded", "time", "the exact value of the clock"),
        ("bytes", "random_bytes", "depends on random bytes"),
        ("folder", "folder_order", "the order in which a folder lists"),
        ("late", "lateness", "needs a delay of 1"),
        ("second", "time; lateness", "passes the end of a second"),
        ("day", "time; lateness", "passes the end of a day"),
        ("month", "time; lateness", "passes the end of a month"),
        ("always", "nothing", "also fails at other times"),
    ] {
        let (named, text) = causes_of(&project, &format!("./causes {mode}"));
        assert!(named == parts && text.contains(words), "{mode}: {named}: {text}");
        assert_eq!(text.contains(" at causes.c:"), parts.contains("lateness"), "{mode}: {text}");
    }
}

#[test]
fn a_test_with_a_wide_margin_passes_and_none_is_late_without_faults() {
    let project = project();
    shell(&project, "faultrun test --seeds 200 ./causes sound").expect(0, &[]);
    shell(&project, "faultrun test --seeds 40 --faults none ./causes late").expect(0, &["and 0 delays"]);
}

#[test]
fn the_search_around_a_failure_draws_other_random_bytes() {
    let project = project();
    causes_of(&project, "./causes bytes");
    let with = |condition| {
        format!("sed -i 's/return byte [^;]*;/return byte {condition};/' causes.c; cc causes.c -o causes")
    };
    let check = "faultrun replay shrunk.json --nearby";

    shell(&project, &format!("{}; {check}", with("> 200"))).expect(1, &[]);
    shell(&project, &format!("{}; {check}", with("== 256"))).expect(0, &["not found in"]);
}

#[test]
fn a_ticker_does_not_pay_for_the_holds_of_another_thread() {
    let project = Project::empty().with("ticker.c", include_str!("ticker.c"));
    shell(&project, "cc -pthread ticker.c -o ticker && faultrun test --seeds 24 ./ticker").expect(0, &[]);
}

#[needs(go)]
#[test]
fn holds_that_only_choose_a_random_value_are_not_its_cause() {
    let source = r#"package a
        import ("math/rand"; "testing"; "time")
        func TestLuck(t *testing.T) {
            if rand.New(rand.NewSource(time.Now().UnixNano())).Intn(5) == 0 { t.Fatal("unlucky") }
        }"#;
    let project = Project::empty().with("a_test.go", source).with("go.mod", "module a");
    assert_eq!(causes_of(&project, "--faults hold_threads go test .").0, "time");
}

#[test]
fn only_the_first_seed_lists_folders_by_name() {
    let project = Project::empty().with("t.sh", r#"cd data; touch f b d; [ "$(ls -U)" = "$(ls)" ]"#);
    shell(&project, "mkdir data; touch data/e data/a data/c; faultrun test --seeds 1 sh t.sh").expect(0, &[]);
    shell(&project, "faultrun test --seeds 2..3 sh t.sh").expect(1, &[]);
}
