//! The kinds of a panic, and panics on purpose.

use std::cell::Cell;
use std::panic::resume_unwind;

use sim_calls::{Object, Search};
use tokio::sync::{Mutex, Semaphore};

use crate::{kinds, report};

/// Four faults break one assertion: `clear`, `clear_all`, a cancelled `load`, and the key 19.
fn cache() -> Search {
    let declaration = async |object: &mut Object| {
        object
            .handle("cache", (Cell::new(false), Mutex::new(()), Semaphore::new(0)))
            .op("load", async |(is_broken, lock, answers), call| {
                let key = call.choose(0..20);
                let _lock = lock.lock().await;
                assert!(!is_broken.replace(true) && key != 19, "a load fails");
                answers.acquire().await.unwrap().forget();
                is_broken.set(false);
            })
            .op("answer", async |(.., answers), _| answers.add_permits(1))
            .op("clear", async |(is_broken, ..), _| is_broken.set(true))
            .op("clear_all", async |(is_broken, ..), _| is_broken.set(true));
    };
    Search::new(declaration).steps(4).sequences(300)
}

/// The kinds of a report without their line, sorted.
fn triggers(report: &str) -> Vec<&str> {
    let mut triggers =
        Vec::from_iter(kinds(report).iter().map(|kind| kind.split_once(", ").expect(report).1));
    triggers.sort_unstable();
    triggers
}

const TRIGGERS: [&str; 4] = ["after a cancelled load", "after clear", "after clear_all", "in load alone"];

#[test]
fn each_fault_behind_one_assertion_has_its_story() {
    assert_eq!(triggers(&report(cache())), TRIGGERS);
}

#[track_caller]
fn assert_hides_no_other(accepted: &str) {
    let others = Vec::from_iter(TRIGGERS.into_iter().filter(|trigger| *trigger != accepted));
    assert_eq!(triggers(&report(cache().known_failure(accepted))), others);
}

#[test]
fn a_known_trigger_hides_no_other() {
    assert_hides_no_other("after clear");
}

#[test]
fn a_known_cancellation_hides_no_other() {
    assert_hides_no_other("after a cancelled load");
}

#[test]
fn a_known_panic_without_a_trigger_hides_no_other() {
    assert_hides_no_other("in load alone");
}

#[test]
fn a_pattern_without_a_trigger_accepts_each_kind() {
    let line = line!() + 4;
    let declaration = async |object: &mut Object| {
        object
            .handle("it", Cell::new(false))
            .op("use", async |is_broken, call| assert!(!is_broken.get() || call.choose(0..4) > 0))
            .op("a", async |is_broken, _| is_broken.set(true))
            .op("b", async |is_broken, _| is_broken.set(true));
    };
    for pattern in [format!("panics.rs:{line}"), format!("panics.rs:{line}: panicked at")] {
        Search::new(declaration).sequences(300).known_failure(&pattern).run();
    }
}

#[test]
fn a_call_that_panics_on_purpose_ends() {
    let declaration = async |object: &mut Object| {
        object.require_sequential_order();
        object
            .handle("cache", Mutex::new(()))
            .op("load", async |lock, call| {
                let fails = call.choose([false, true]);
                let _held = (lock.lock().await, call.token());
                call.hold(()).await;
                fails && resume_unwind(Box::new("the loader fails"))
            })
            .must_end()
            .op_mut("clear", async |_, _| -> () { resume_unwind(Box::new(())) })
            .op_once("close", async |_, _| -> () { resume_unwind(Box::new(())) });
    };
    Search::new(declaration).sequences(200).run();
}

#[test]
fn the_damage_of_a_panic_on_purpose_is_found() {
    let declaration = async |object: &mut Object| {
        let load = async |permits: &Semaphore, call: sim_calls::Call| {
            permits.acquire().await.unwrap().forget();
            if call.choose([false, true]) {
                resume_unwind(Box::new("the loader fails"));
            }
            permits.add_permits(1);
        };
        object.handle("cache", Semaphore::new(1)).op("load", load).must_end();
    };
    let report = report(Search::new(declaration).sequences(50));
    assert!(
        kinds(&report)[0].starts_with("never ends: load") && report.contains("// panics on purpose"),
        "{report}"
    );
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the object uses a real thread")]
fn the_panic_of_a_thread_that_a_call_passes_on_is_a_failure() {
    let declaration = async |object: &mut Object| {
        object.handle("it", ()).op("compute", async |(), _| {
            std::thread::spawn::<_, ()>(|| panic!("the job fails"))
                .join()
                .unwrap_or_else(|panic| resume_unwind(panic))
        });
    };
    let report = report(Search::new(declaration).sequences(5));
    assert!(kinds(&report)[0].contains("panics.rs:") && report.contains(": the job fails"), "{report}");
}
