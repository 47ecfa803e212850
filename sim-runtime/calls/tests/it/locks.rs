//! Each oracle finds its defect in each style of a semaphore, and is silent on the correct ones.

use std::cell::{Cell, RefCell};

use sim_calls::{Object, Oracle, Search};

use crate::semaphore::{Defect, STYLES, Style, declare, declare_with_add};
use crate::{kinds, report, steps};

const SEQUENCES: u64 = 1_500;

fn with_add(style: Style, defects: &'static [Defect]) -> Search {
    Search::new(async move |object| declare_with_add(object, style, defects)).sequences(SEQUENCES)
}

/// One test for each style, since a test has only one search whose report it reads.
macro_rules! in_each_style {
    ($($name:ident: |$style:ident| $body:block)*) => {$(
        mod $name {
            use super::*;

            fn check($style: Style) $body

            #[test]
            fn if_it_wakes_all() {
                check(Style::WakesAll);
            }

            #[test]
            fn if_it_wakes_one() {
                check(Style::WakesOne);
            }
        }
    )*};
}

in_each_style! {
    a_stale_waker_is_a_lost_wake_up: |style| {
        let report = report(with_add(style, &[Defect::KeepsFirstWaker]));
        assert_eq!(kinds(&report), ["lost wake-up: acquire, after a new waker"]);
        assert_eq!(steps(&report).len(), 4, "{report}");
    }

    a_missing_wake_is_a_lost_wake_up: |style| {
        let report = report(with_add(style, &[Defect::AddWakesNobody]));
        assert_eq!(kinds(&report)[0], "lost wake-up: acquire, after add");
        assert_eq!(steps(&report)[1..], ["call 2: semaphore.acquire()", "call 3: semaphore.add()"]);
    }

    a_forgotten_queue_is_shown_by_a_second_call: |style| {
        let report = report(with_add(style, &[Defect::AddSkipsQueue]));
        assert_eq!(kinds(&report)[0], "second call: acquire, after add");
        assert!(report.contains("rule: call 2 waits, although the same call anew ends"), "{report}");
    }

    waiters_that_wake_each_other_never_rest: |style| {
        let report = report(with_add(style, &[Defect::WaitersSpin]).sequences(30));
        assert!(kinds(&report).iter().all(|kind| kind.starts_with("no rest: acquire")), "{report}");
    }

    a_panic_names_its_line: |style| {
        let report = report(with_add(style, &[Defect::CancellationPanics]));
        assert!(matches!(kinds(&report)[..], [kind] if kind.contains("tests/it/semaphore.rs:")), "{report}");
        assert!(report.contains("a notified waiter has left"), "{report}");
    }

    a_free_permit_breaks_the_limit: |style| {
        let declaration = async move |object: &mut Object| {
            object.limit_holders(1);
            declare(object, style, &[Defect::TryTakesNoPermit]);
        };
        let report = report(Search::new(declaration).sequences(SEQUENCES));
        assert!(report.contains("rule: 2 units are held, but the limit is 1: call 1, call 2"), "{report}");
    }

    a_lost_permit_keeps_a_call_from_ending: |style| {
        let declaration = async move |object: &mut Object| {
            declare(object, style, &[Defect::CancellationTakesPermit]).must_end();
        };
        let report = report(Search::new(declaration).sequences(SEQUENCES));
        assert_eq!(kinds(&report), ["never ends: acquire, after a cancelled acquire"]);
    }

    a_lost_permit_fails_a_check: |style| {
        let declaration = async move |object: &mut Object| {
            declare(object, style, &[Defect::CancellationTakesPermit]).check("full", async |it| it.permits.get() == 1);
        };
        let report = report(Search::new(declaration).sequences(SEQUENCES));
        assert_eq!(kinds(&report), ["check: full, after a cancelled acquire"]);
    }

    a_lost_permit_has_no_sequential_order: |style| {
        let declaration = async move |object: &mut Object| {
            object.require_sequential_order();
            declare(object, style, &[Defect::CancellationTakesPermit]);
        };
        let report = report(Search::new(declaration).sequences(SEQUENCES));
        assert_eq!(kinds(&report), ["no sequential order, after a cancelled acquire"]);
        assert!(report.contains(", but it holds a guard in each sequential order"), "{report}");
    }
}

#[test]
fn correct_semaphores_pass_all_oracles() {
    for style in STYLES {
        let declaration = async move |object: &mut Object| {
            object.limit_holders(1);
            object.require_sequential_order();
            declare(object, style, &[]).must_end().check("full", async |it| it.permits.get() == 1);
        };
        Search::new(declaration).sequences(SEQUENCES).run();
        with_add(style, &[]).run();
    }
}

#[test]
fn the_rule_names_the_call_that_no_order_explains() {
    let declaration = async |object: &mut Object| {
        object.require_sequential_order();
        // The cancellation of a call that waits opens the gate again.
        struct Waiter<'a>(&'a Cell<bool>);
        impl Drop for Waiter<'_> {
            fn drop(&mut self) {
                self.0.set(false);
            }
        }
        object
            .handle("gate", Cell::new(false))
            .op("wait", async |is_closed, _| {
                let _waiter = Waiter(is_closed);
                std::future::pending::<()>().await;
            })
            .op("enter", async |is_closed, _| (!is_closed.get()).ok_or("closed"))
            .op("close", async |is_closed, _| is_closed.set(true));
    };
    let story = "call 1: gate.wait()\n call 2: gate.close()\n cancel call 1\n call 3: gate.enter()";
    let report = report(Search::new(declaration).replay(story));
    let rule = r#"call 3 returns Ok(()), but it returns Err("closed") in each sequential order"#;
    assert!(report.contains(rule), "{report}");
}

#[test]
fn each_default_oracle_can_be_switched_off() {
    let style = Style::WakesAll;
    with_add(style, &[Defect::AddWakesNobody]).without(Oracle::LostWakeUp).without(Oracle::SecondCall).run();
    with_add(style, &[Defect::AddSkipsQueue]).without(Oracle::SecondCall).run();
    with_add(style, &[Defect::WaitersSpin]).without(Oracle::Rest).sequences(30).steps(2).run();
    with_add(style, &[Defect::CancellationPanics]).without(Oracle::Panic).run();
}

#[test]
fn a_check_that_repairs_the_object_still_fails() {
    let declaration = async |object: &mut Object| {
        let defects = &[Defect::CancellationTakesPermit];
        declare(object, Style::WakesAll, defects).check("full", async |it| it.permits.replace(1) == 1);
    };
    assert!(kinds(&report(Search::new(declaration).sequences(SEQUENCES)))[0].starts_with("check: full"));
}

#[test]
fn a_trigger_that_each_failure_needs_does_not_make_all_of_them_known() {
    let declaration = async |object: &mut Object| {
        object
            .handle("it", RefCell::new(String::new()))
            .op("open", async |log, _| log.borrow_mut().push('o'))
            .op("a", async |log, _| log.borrow_mut().push('a'))
            .op("b", async |log, _| log.borrow_mut().push('b'))
            .check("sound", async |log| !log.borrow().contains("ao") && !log.borrow().contains("obb"));
    };
    let report = report(Search::new(declaration).steps(4).sequences(500).known_failure("after open"));
    assert_eq!(kinds(&report), ["check: sound, after b"]);
}

#[test]
fn two_defects_with_one_alarm_are_reported_apart() {
    let report = report(with_add(Style::WakesAll, &[Defect::KeepsFirstWaker, Defect::AddWakesNobody]));
    assert!(kinds(&report).contains(&"lost wake-up: acquire, after add"), "{report}");
    assert!(kinds(&report).contains(&"lost wake-up: acquire, after a new waker"), "{report}");
}

#[test]
fn a_known_failure_hides_no_other_with_its_alarm() {
    let search = with_add(Style::WakesAll, &[Defect::KeepsFirstWaker, Defect::AddWakesNobody]);
    let report = report(search.known_failure("lost wake-up: acquire, after add"));
    assert_eq!(kinds(&report)[0], "lost wake-up: acquire, after a new waker");
    assert!(!report.contains("after add"), "{report}");
}
