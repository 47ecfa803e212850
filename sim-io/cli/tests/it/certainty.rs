//! The moment at which a failure becomes certain, for programs in which it is known.

use std::cell::Cell;
use std::fs;
use std::rc::Rc;
use std::time::Duration;

use serde_json::{Value, json};
use sim_cli::Program;
use sim_io::nemesis::{FaultKind, PlanConfig};
use sim_io::simulation::{Node, SimulationTimeline};
use sim_io::story::Story;
use sim_io::{Scenario, Simulation};
use sim_runner::certainty::{self, Certainty, Cut, Onset, Settings};
use sim_runtime::rng::Stream;
use sim_runtime::sync::Notify;
use sim_runtime::time::{sleep, timeout};
use sim_runtime::{rng_named, spawn, task};
use tempfile::tempdir;

use crate::inputs::{output, serve};

const MOMENT: Duration = Duration::from_millis(300);
const LEAD: Duration = Duration::from_millis(1_700);

/// The stream is older than the moment, and a continuation must change it all the same.
async fn before_the_moment() -> Stream {
    let mut stream = rng_named("lots", 0);
    for _ in 0..3 {
        stream.below(10);
        sleep(MOMENT / 3).await;
    }
    stream
}

#[inline(never)]
fn draws_bad_lot(stream: &mut Stream) -> bool {
    stream.below(8) == 0
}

#[inline(never)]
fn hand_over(work: &Notify) {
    work.notify_one();
}

/// One lot in eight loses a wake, which is noticed after `lead`.
fn lottery(lead: Duration) -> Simulation {
    Simulation::new("lottery").workloads(1, move |_| async move {
        let work = Rc::new(Notify::new());
        let worker = task("worker").spawn({
            let work = work.clone();
            async move { work.notified().await }
        });

        if !draws_bad_lot(&mut before_the_moment().await) {
            hand_over(&work);
        } else if lead.is_zero() {
            panic!("the lot is bad");
        }
        assert!(timeout(lead.max(Duration::from_millis(1)), worker).await.is_ok(), "the worker stalls");
    })
}

fn failing(simulation: &Simulation) -> SimulationTimeline {
    let has_failed = |seed: &u64| simulation.run_seed(*seed).findings.category().is_failure();
    simulation.timeline((1..200).find(has_failed).expect("a seed fails"))
}

/// The paragraph of the search, as one line.
fn section(story: &Story) -> String {
    let text = story.to_string();
    let is_search = |part: &&str| part.starts_with("The failure") || part.starts_with("It is not known");
    Vec::from_iter(text.split("\n\n").find(is_search).expect(&text).split_whitespace()).join(" ")
}

fn section_of(simulation: &Simulation) -> String {
    section(&simulation.tell_with_certainty(&failing(simulation)).1)
}

fn search(simulation: &Simulation, is_costly: bool, must_stop: &dyn Fn() -> bool) -> Certainty {
    let settings = Settings { is_costly, is_server: &|_| true, must_stop };
    certainty::find(simulation, &failing(simulation), settings).unwrap()
}

#[test]
fn a_stall_is_certain_at_the_draw_that_loses_its_wake() {
    let simulation = lottery(LEAD);
    let timeline = failing(&simulation);
    let (report, story) = simulation.tell_with_certainty(&timeline);
    let text = section(&story);

    let headline = "The failure became certain at 300.000 ms, 1700.000 ms before its symptom: 24 of 24";
    assert!(text.starts_with(headline), "{text}");
    let (of_run, of_others) = text.split_once("Only in reruns without the failure").expect(&text);
    assert!(of_run.contains("draws a random number") && of_run.contains("draws_bad_lot`"), "{text}");
    assert!(of_others.contains("wakes task `worker`") && of_others.contains("hand_over`"), "{text}");

    let page = story.page("lottery");
    assert!(page.contains("<polyline") && page.contains(">certain at 300.000 ms</text>"));
    assert!(!simulation.tell(&timeline).1.page("lottery").contains("<polyline"));

    assert_eq!(report.digest(), simulation.replay(&timeline).digest());
    assert_eq!(simulation.tell_with_certainty(&timeline).1.page("lottery"), page);
}

/// The worker gets its last work at 350 ms.
fn ceasing(is_doomed: bool) -> Simulation {
    Simulation::new("ceasing").workloads(1, move |_| async move {
        let work = Rc::new(Notify::new());
        drop(task("worker").spawn({
            let work = work.clone();
            async move {
                loop {
                    work.notified().await;
                }
            }
        }));

        let is_bad = draws_bad_lot(&mut before_the_moment().await);
        for _ in 0..5 {
            sleep(Duration::from_millis(10)).await;
            hand_over(&work);
        }
        sleep(LEAD).await;
        assert!(!is_bad && !is_doomed, "the work has ceased");
    })
}

#[test]
fn a_story_shows_the_work_that_ceases() {
    for is_doomed in [false, true] {
        let text = section_of(&ceasing(is_doomed));
        assert_eq!(text.contains("certain from the start"), is_doomed, "{text}");

        let (_, last) = text.split_once("For the last time").expect(&text);
        assert!(last.contains(" ms: 350.") && last.contains("wakes task `worker`"), "{text}");
        assert!(last.contains("hand_over`"), "{text}");
    }
}

#[test]
fn an_order_of_tasks_makes_a_failure_certain() {
    let simulation = Simulation::new("race").workloads(1, |_| async {
        let first = Rc::new(Cell::new(None));
        for number in 0..4 {
            let first = first.clone();
            drop(spawn(async move {
                sleep(MOMENT).await;
                first.set(first.get().or(Some(number)));
            }));
        }
        sleep(MOMENT + LEAD).await;
        assert!(first.get() != Some(3), "the last task is first");
    });

    let text = section_of(&simulation);
    assert!(text.starts_with("The failure became certain at 300."), "{text}");
}

#[test]
fn a_failure_that_needs_a_fault_is_not_certain_before_it() {
    let server = |me: Node| async move {
        sleep(MOMENT).await;
        assert!(me.incarnation == 1, "it cannot restart");
        std::future::pending::<()>().await;
    };
    let simulation =
        Simulation::new("fragile").processes(1, server).faults(PlanConfig::only(&[FaultKind::Kill]));
    let mut timeline = failing(&simulation);
    timeline.plan.faults.truncate(1);

    let text = section(&simulation.tell_with_certainty(&timeline).1);
    let at_ms = timeline.plan.faults[0].from_ns / 1_000_000;
    assert!(text.starts_with(&format!("The failure became certain at {at_ms}.")), "{text}");
    assert!(text.contains("and 0 of 24 one step earlier") && text.contains("kill"), "{text}");
}

#[test]
fn a_story_says_if_there_is_no_such_moment() {
    let doomed = Simulation::new("doomed").workloads(1, |_| async {
        let lot = before_the_moment().await.below(8);
        assert!(lot > 8, "no lot wins");
    });
    assert_eq!(section_of(&doomed), "The failure is certain from the start: 24 of 24 reruns fail.");

    let text = section_of(&lottery(Duration::ZERO));
    assert!(text.starts_with("The failure is not certain before its symptom: at 300.000 ms"), "{text}");
}

#[test]
fn a_failure_that_chance_can_still_cure_shows_when_it_became_likely() {
    let simulation = Simulation::new("curable").workloads(1, |_| async {
        let mut stream = before_the_moment().await;
        let is_bad = draws_bad_lot(&mut stream);
        sleep(LEAD / 2).await;
        let is_cured = stream.below(5) == 0;
        sleep(LEAD / 2).await;
        assert!(!is_bad || is_cured, "the lot is bad");
    });

    let text = section_of(&simulation);
    assert!(text.starts_with("The failure became likely at 300.000 ms"), "{text}");
    assert!(text.contains("draws_bad_lot`") && !text.contains("became certain"), "{text}");
}

#[test]
fn a_small_rise_is_no_moment() {
    let simulation = Simulation::new("likely").workloads(1, |_| async {
        let is_spared = before_the_moment().await.below(5) == 0;
        sleep(LEAD).await;
        assert!(is_spared, "most lots are bad");
    });

    let story = simulation.tell_with_certainty(&failing(&simulation)).1;
    let text = section(&story);
    assert!(text.starts_with("The failure has no deciding step") && !text.contains("draws"), "{text}");
    assert!(story.page("likely").contains(r#"<details id="certainty">"#), "the plot is closed");
}

#[test]
fn a_passing_run_has_no_such_section() {
    let simulation = Simulation::new("correct").workloads(1, |_| async {});
    let timeline = simulation.timeline(1);
    assert_eq!(
        simulation.tell_with_certainty(&timeline).1.to_string(),
        simulation.tell(&timeline).1.to_string()
    );
}

#[test]
fn a_search_that_is_stopped_claims_nothing() {
    let asked = Cell::new(0);
    let found = search(&lottery(LEAD), false, &|| asked.replace(asked.get() + 1) >= 5);
    assert_eq!((found.onset, found.cut, found.runs), (Onset::Unknown, Some(Cut::Stopped), 5));

    let story = lottery(LEAD).tell(&failing(&lottery(LEAD))).1.with_certainty(Some(found));
    assert!(section(&story).ends_with("The time limit or a signal has ended the search."), "{story}");
}

#[test]
fn costly_runs_get_a_search_of_a_hundred() {
    let found = search(&lottery(LEAD), true, &|| false);
    assert!(found.runs <= 100, "{found:?}");
    assert!(matches!(found.onset, Onset::Within(rise) if rise.after.time_ns == 300_000_000), "{found:?}");
}

#[derive(clap::Args, Clone, Debug)]
struct Flags {
    #[arg(long)]
    costly: bool,
}

#[test]
#[ignore = "the other tests start it"]
fn command_line() {
    serve(&Program::new(
        |flags: &Flags| if flags.costly { lottery(LEAD).with_costly_runs() } else { lottery(LEAD) },
    ));
}

#[test]
fn shrink_shows_the_moment_but_spends_costly_runs_only_with_a_longer_time() {
    let folder = tempdir().unwrap();
    let seed = failing(&lottery(LEAD)).seed;

    for (flags, is_searched) in [("", true), (" --costly", false), (" --costly --time 11m", true)] {
        let line = format!("shrink {seed} --jobs 1 --json result.json --html page.html{flags}");
        let text = output("certainty", folder.path(), &line, 1);
        let read = |file: &str| fs::read_to_string(folder.path().join(file)).unwrap();
        let result: Value = serde_json::from_str(&read("result.json")).unwrap();

        let first_screen = String::from_iter(text.lines().take(24));
        assert_eq!(first_screen.contains("draws_bad_lot`"), is_searched, "{text}");
        assert_eq!(read("page.html").contains("<polyline"), is_searched);
        assert_eq!(result["certainty"]["onset"] == json!("moment"), is_searched, "{result}");
        if is_searched {
            // Shrinking moves the start of the workload.
            let symptom = result["certainty"]["points"].as_array().unwrap().last().unwrap();
            let lead_ns = symptom["at_ns"].as_u64().unwrap() - result["certainty"]["at_ns"].as_u64().unwrap();
            assert_eq!(Duration::from_nanos(lead_ns), LEAD);
        }
    }
}
