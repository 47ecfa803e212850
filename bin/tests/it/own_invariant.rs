//! The invariant of any program gets the code behind its violation, and its records are told in words.

use std::time::Duration;

use sim_io::{Findings, Invariant, Simulation, View};
use sim_runner::scenario::Scenario;
use sim_runtime::time::sleep;
use sim_runtime::trace::emit;

sim_runtime::records! {
    LockGranted = 1_000 { fencing_token }
}

/// It names no record, as the simplest invariants do not.
struct TokensAreSmall;

impl Invariant for TokensAreSmall {
    fn name(&self) -> &'static str {
        "tokens"
    }

    fn observe(&mut self, view: &View<'_>, found: &mut Findings) {
        if view.fresh().iter().filter_map(|record| record.get()).any(|it: LockGranted| it.fencing_token > 1) {
            found.violation("tokens", "too large", "a token is too large".to_owned());
        }
    }
}

#[inline(never)]
fn grant(fencing_token: u64) {
    emit(LockGranted { fencing_token });
    std::hint::black_box(());
}

#[inline(never)]
fn grant_again() {
    grant(2);
    std::hint::black_box(());
}

#[test]
fn the_story_names_the_function_and_its_caller() {
    let simulation = Simulation::new("locks").invariant(|| TokensAreSmall).workloads(1, |_| async {
        grant(1);
        sleep(Duration::from_millis(1)).await;
        grant_again();
    });
    let story = simulation.tell(&simulation.timeline(1)).1.to_string();

    // With debug information, a function has only the last part of its name.
    let (_, record) = story.split_once("records lock granted: fencing token 2, at ").expect(&story);
    let (_, code) = record.split_once("\n    in `").expect(&story);
    let frames = Vec::from_iter(code.split("from `").take(2));
    assert!(frames[0].contains("grant`") && frames[1].contains("grant_again`"), "{story}");
}
