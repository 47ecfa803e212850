//! What the report of `test` gives to CI: classes, JUnit, and what was not varied.

use serde_json::Value;

use super::{assert_repeats, shell, timeline};
use crate::project::Project;

fn project() -> Project {
    let project = Project::empty()
        .with("causes.c", include_str!("causes.c"))
        .with("races.c", include_str!("../debug/races.c"));
    let build =
        "cc -g causes.c -o causes && cc -g -w -pthread races.c -o races && mkdir data && touch data/a data/b";
    shell(&project, build).expect(0, &[]);
    project
}

#[test]
#[ignore = "slow"]
fn slow_each_failed_test_has_its_class() {
    let project = project();
    for (command, class) in [
        ("./causes minute", "time of day"),
        ("./causes bytes", "random bytes"),
        ("--seeds 10..110 ./causes folder", "order of a folder"),
        ("./causes late", "delay of 1"),
        ("./races update", "race"),
        ("./races timing", "delay of 2."),
        ("--faults none ./races close", "race"),
    ] {
        shell(&project, &format!("faultrun test --jobs 1 {command}"))
            .expect(1, &[&format!("\n  class: {class}")]);
    }
    shell(&project, "faultrun test --seeds 4 ./causes always").expect(1, &["class: unknown"]);
}

#[test]
fn delays_do_not_add_up_beyond_the_largest_one_that_counts() {
    let project = project();
    let test = |line: &str| shell(&project, &format!("faultrun test --seeds 40 --max-delay {line}"));

    test("10ms ./causes late").expect(0, &[]);
    assert_repeats(&project, "", timeline(&test("20ms ./causes late").expect(1, &[])));
    test("1ms ./races timing").expect(0, &[]);
    test("1ms ./races close").expect(1, &[]);
    test("1s true").expect(2, &["at most 200ms"]);
}

#[test]
fn a_margin_that_the_disk_uses_up_is_no_race() {
    let project = project();
    let found = shell(&project, "faultrun test --seeds 20 --faults none ./causes sync")
        .expect(1, &["class: unknown"]);
    shell(&project, &format!("faultrun shrink {}", timeline(&found)))
        .expect(1, &["or on the time that they take"]);
}

#[test]
fn a_run_that_fails_in_another_way_shows_no_cause() {
    let found = shell(&project(), "faultrun test --seeds 20 ./causes either").expect(1, &[]);
    assert_eq!(found.stdout.matches("class: unknown").count(), 2, "{}", found.stdout);
}

#[test]
fn the_tests_of_one_seed_share_a_run_and_each_is_a_case_of_junit() {
    let tap = "1..4\nok 1 - steady\nok 2 - absent # SKIP\nnot ok 3 - a<b\nnot ok 4 - second\n";
    let project = Project::empty().with("tap", tap);
    shell(&project, "faultrun test --seeds 1 --junit j.xml --json r.json sh -c 'cat tap; false'")
        .expect(1, &["\n1 further run ", "has not varied the order of tests"]);

    let xml = project.read("j.xml");
    for (name, content) in
        [("steady", "system-out"), ("absent", "skipped"), ("a&lt;b", "failure"), ("second", "failure")]
    {
        assert!(xml.contains(&format!(r#"name="{name}" time="0"><{content}"#)), "{xml}");
    }
    assert!(xml.contains(r#"tests="4" failures="2""#), "{xml}");

    let result: Value = serde_json::from_str(&project.read("r.json")).unwrap();
    for test in result["tests"].as_array().unwrap() {
        let name = format!("`{}` fails", test["name"].as_str().unwrap());
        let file = test["timeline"].as_str().unwrap();
        assert!(project.read(file).contains(&name), "{file}");
        assert_repeats(&project, "", file).expect(1, &[&name]);
    }

    shell(&project, "faultrun test --seeds 1 --junit j.xml cat tap").expect(3, &[]);
    assert!(project.read("j.xml").contains("<error "));
    shell(&project, "faultrun test --seeds 1 --junit j.xml sed 's,1..4,1..1,; 2q' tap").expect(0, &[]);
    assert!(project.read("j.xml").contains(r#"failures="0" errors="0""#));
}

#[test]
fn an_explanation_begins_with_its_answer_and_names_commands() {
    let project = Project::empty().with("script", "mkdir lock 2>/dev/null & mkdir -m 700 lock");
    let found = shell(&project, "faultrun test --seeds 12 --faults none sh script").expect(1, &[]);
    let text = shell(&project, &format!("faultrun shrink {}", timeline(&found))).expect(1, &[]).stdout;

    assert!(text.lines().nth(1).unwrap().starts_with("  cause: the test depends on the order"), "{text}");
    assert!(text.contains("\n\nAfter `mkdir lock` (") && text.contains(", `mkdir -m 700 lock` ("), "{text}");
}

/// Without a hold, the threads nearly always lose an update. With an argument, only a random byte decides.
const FREQUENT: &str = r#"
#include <pthread.h>
#include <sys/random.h>
#include <unistd.h>
volatile int count;
void *add(void *_) {
    for (int i = 0; i < 20; i++) { int old = count; access(".", R_OK); count = old + 1; }
    return 0;
}
int main(int words, char **_) {
    pthread_t thread;
    unsigned char byte;
    getrandom(&byte, 1, 0);
    pthread_create(&thread, 0, add, 0);
    add(0);
    pthread_join(thread, 0);
    return words > 1 ? byte < 170 : count != 40;
}"#;

#[test]
fn a_race_that_fails_most_runs_has_its_class() {
    let project = Project::empty().with("unit.c", FREQUENT);
    shell(&project, "cc -pthread unit.c -o unit; faultrun test --seeds 100 --jobs 1 ./unit")
        .expect(1, &["class: race"]);
    shell(&project, "faultrun test --seeds 80 --jobs 1 ./unit byte").expect(1, &["class: random bytes"]);
}
