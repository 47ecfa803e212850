//! A sequence that ends or hangs its process still has a short story.

use std::cell::Cell;
use std::hint::{black_box, spin_loop};
use std::sync::Once;
use std::time::Duration;

use sim_calls::{Object, Oracle, Search};

use crate::{kinds, last_report, report, run_test, steps};

const STORY: [&str; 2] = ["call 1: it.arm()", "call 2: it.fire(true)"];

/// `fire(true)` calls `effect`, if `arm` came before.
fn armed(effect: fn()) -> Search {
    let declaration = async move |object: &mut Object| {
        object
            .handle("it", Cell::new(false))
            .op("arm", async |it, _| it.set(true))
            .op("read", async |it, _| it.get())
            .op("disarm", async |it, _| it.set(false))
            .op("fire", async move |it, call| {
                if call.choose([false, true]) && it.get() {
                    effect();
                }
            });
    };
    Search::new(declaration).sequences(40)
}

fn spin() {
    loop {
        spin_loop();
    }
}

#[test]
fn an_abort() {
    let report = report(armed(|| std::process::abort()));
    assert_eq!(kinds(&report), ["crash: fire"]);
    assert_eq!(steps(&report), STORY);
}

#[test]
fn an_exit_without_an_error() {
    assert_eq!(steps(&report(armed(|| std::process::exit(0)))), STORY);
}

#[test]
fn a_stack_overflow_with_its_message() {
    fn recurse(depth: u64) -> u64 {
        if black_box(true) { black_box([recurse(depth + 1); 64])[0] } else { depth }
    }
    let report = report(armed(|| _ = recurse(0)));
    assert_eq!(steps(&report), STORY);
    // Wine loses this message and the next.
    assert!(cfg!(windows) || report.contains("has overflowed its stack"), "{report}");
}

#[test]
fn a_double_panic_with_its_first_message() {
    struct Angry;
    impl Drop for Angry {
        fn drop(&mut self) {
            panic!("the second");
        }
    }
    let report = report(armed(|| {
        let _angry = Angry;
        panic!("the first");
    }));
    assert_eq!(steps(&report), STORY);
    assert!(cfg!(windows) || report.contains("the first"), "{report}");
}

#[test]
#[ignore = "`a_spin` runs it"]
fn spins() {
    armed(|| {
        let _ = std::panic::catch_unwind(|| panic!("before the spin"));
        spin();
    })
    .run();
}

#[test]
fn a_spin() {
    let (passes, output) = run_test("deaths::spins", &[("SIM_HUNG_AFTER", "1")]);
    let report = last_report(&output);
    assert!(!passes);
    assert_eq!(kinds(report), ["hung: fire"]);
    assert_eq!(steps(report), STORY);
    assert!(report.contains("after 1 s of real time") && report.contains("before the spin"), "{report}");
}

#[test]
fn a_search_goes_on_after_a_known_crash_and_after_an_unchecked_hang() {
    armed(|| std::process::abort()).known_failure("crash: fire").run();
    armed(spin).without(Oracle::Rest).sequences(20).run();
}

#[test]
#[expect(clippy::disallowed_methods, reason = "the step must take real time")]
fn a_slow_step_is_no_hang() {
    static START: Once = Once::new();
    armed(|| START.call_once(|| std::thread::sleep(Duration::from_millis(300)))).run();
}
