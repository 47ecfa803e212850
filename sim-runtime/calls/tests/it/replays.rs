//! The text of a story as a test of its own.

use sim_calls::{Object, Search};

use crate::semaphore::{Defect, Semaphore, Style, declare_with_add};
use crate::{report, run_test};

/// A whole report, as a user may paste it.
const PASTED: &str = "
    seed 5: lost wake-up: acquire, after add (61 of 1,500 sequences)
      rule: nothing has woken call 2, but one more poll ends it
        call 1: semaphore.acquire()  // holds a guard (tests/it/semaphore.rs:170)
        call 2: semaphore.acquire()  // waits (tests/it/semaphore.rs:170)
        call 3: semaphore.add()      // returns (tests/it/semaphore.rs:175)
        // The object comes to rest, and the oracles begin.
        // poll call 2               // holds a guard
      reproduce: SIM_SEED=5 cargo test
";

fn semaphore(defects: &'static [Defect]) -> Search {
    Search::new(async |object| declare_with_add(object, Style::WakesAll, defects))
}

#[test]
fn a_story_fails_although_its_failure_is_known() {
    let report = report(semaphore(&[Defect::AddWakesNobody]).known_failure("lost wake-up").replay(PASTED));
    assert!(report.starts_with("failure: lost wake-up: acquire, after add\n"), "{report}");
}

#[test]
fn each_of_several_stories_runs() {
    let harmless = "call 1: semaphore.add()";
    let search = semaphore(&[Defect::AddWakesNobody]).replay(harmless).replay(PASTED).replay(harmless);
    assert!(report(search).starts_with("failure: lost wake-up"));
}

#[test]
fn a_story_passes_after_the_fix() {
    semaphore(&[]).replay(PASTED).run();
}

#[test]
fn a_story_outlives_new_operations_handles_and_choices() {
    let declaration = async |object: &mut Object| {
        object.choose("new", [1, 2]);
        object.handle("other", ()).op("acquire", async |(), _| ());
        object.kind::<Semaphore>("semaphore").op("permits", async |it, _| it.permits.get());
        declare_with_add(object, Style::WakesAll, &[Defect::AddWakesNobody]);
    };
    assert!(report(Search::new(declaration).replay(PASTED)).starts_with("failure: lost wake-up"));
}

/// Fails only for the last value of each list.
async fn odd_values(object: &mut Object) {
    let size = object.choose("the size", [1, 10, 100]);
    object.handle("it", ()).op("a.b", async move |(), call| {
        let first = call.choose(["a", "a, b", "http://a\n\u{1b}[2J)"]);
        let second = call.choose([(1, 1), (1, 12)]);
        assert!(size < 100 || !first.starts_with('h') || second != (1, 12), "{first}");
    });
}

#[test]
fn users_values_stay_text_and_replay() {
    let story = r#"
        choose the size = 100
        call 1: it.a.b("http:\/\/a\n\u{1b}[2J)", (1, 12))"#;
    let report = report(Search::new(odd_values).replay(story));
    assert!(story.lines().all(|line| report.contains(line.trim())), "{report}");
    assert!(!report.contains('\u{1b}'), "{report:?}");
}

#[test]
fn the_report_of_a_search_replays() {
    #[expect(clippy::disallowed_methods, reason = "this is the second run of the test")]
    if let Ok(story) = std::env::var("STORY") {
        return Search::new(odd_values).replay(&story).run();
    }

    let story = report(Search::new(odd_values).sequences(300));
    let name = "replays::the_report_of_a_search_replays";
    let mut command = std::process::Command::new(std::env::current_exe().unwrap());
    let output = command.args([name, "--exact", "--nocapture"]).env("STORY", story).output().unwrap();
    assert!(String::from_utf8_lossy(&output.stderr).contains("failure: panic: "), "{output:?}");
}

macro_rules! errors {
    ($($name:ident: $story:literal => $error:literal,)*) => {$(
        #[test]
        fn $name() {
            assert_eq!(report(Search::new(odd_values).replay($story)), concat!("error: ", $error));
        }
    )*};
}

errors! {
    an_unknown_operation_is_an_error: "call 1: it.c()" => "the declaration has no operation `it.c`",
    an_unknown_handle_is_an_error: "drop that" => "the declaration has no handle `that`",
    an_unknown_choice_is_an_error: "choose size = 1" => "the declaration has no choice `size`",
    an_unknown_value_is_an_error: "choose the size = 11" => "the choice `the size` has no value `11`",
    an_empty_story_is_an_error: "// nothing" => "the text to replay has no step",
}

#[test]
#[ignore = "`a_call_that_is_left_out_is_not_covered` runs it"]
fn leaves_calls_out() {
    Search::new(odd_values).replay("call 1: it.a.b(\"c\")\ndrop it\ncall 2: it.a.b()").run();
}

#[test]
fn a_call_that_is_left_out_is_not_covered() {
    let (passes, output) = run_test("replays::leaves_calls_out", &[]);
    assert!(passes, "{output}");
    assert!(output.contains("not covered: `call 1: it.a.b(\"c\")`"), "{output}");
    assert!(output.contains("not covered: `call 2: it.a.b()`"), "{output}");
}
