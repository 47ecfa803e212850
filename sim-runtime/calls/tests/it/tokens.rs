//! What can happen to the values in an object.

use std::cell::RefCell;
use std::future::pending;
use std::mem::ManuallyDrop;

use sim_calls::{Object, Oracle, Search, Token};

use crate::{kinds, report, steps};

type Stack = RefCell<Vec<Token>>;

/// A stack, and one more operation.
fn stack(name: &'static str, operation: impl AsyncFn(&Stack) + Copy + Send + Sync + 'static) -> Search {
    let declaration = async move |object: &mut Object| {
        object
            .handle("stack", Stack::default())
            .op("push", async |stack, call| stack.borrow_mut().push(call.token()))
            .op("pop", async |stack, _| stack.borrow_mut().pop())
            .op(name, async move |stack, _| operation(stack).await);
    };
    Search::new(declaration).sequences(300)
}

async fn take_and_wait(stack: &Stack) {
    let _taken = stack.borrow_mut().pop();
    pending().await
}

async fn forget(stack: &Stack) {
    let _kept = ManuallyDrop::new(stack.borrow_mut().pop());
}

#[allow(unsafe_code, reason = "this is the defect")]
async fn read_without_removing(stack: &Stack) {
    // SAFETY: a token owns nothing, so its second drop only counts.
    drop(stack.borrow().last().map(|token| unsafe { std::ptr::read(token) }));
}

#[test]
fn a_cancellation_must_not_destroy_the_token_of_another_call() {
    let report = report(stack("take", take_and_wait));
    assert_eq!(kinds(&report), ["token lost: take"]);
    assert_eq!(steps(&report), ["call 1: stack.push()", "call 2: stack.take()", "cancel call 2"]);
}

#[test]
fn a_call_that_is_not_cancel_safe_is_never_cancelled() {
    let declaration = async |object: &mut Object| {
        object
            .handle("stack", Stack::default())
            .op("push", async |stack, call| stack.borrow_mut().push(call.token()))
            .op("take", async |stack, _| take_and_wait(stack).await)
            .not_cancel_safe();
    };
    Search::new(declaration).sequences(300).run();
}

#[test]
fn a_leak_is_found() {
    let report = report(stack("forget", forget));
    assert_eq!(kinds(&report), ["token leaked, after forget"]);
    assert!(report.contains("rule: token@1 is never dropped"), "{report}");
}

#[test]
fn a_second_drop_is_found() {
    let report = report(stack("peek", read_without_removing));
    assert_eq!(kinds(&report)[0], "token dropped twice, after peek");
}

#[test]
fn clones_and_the_token_of_the_cancelled_call_may_be_dropped() {
    let clone_and_wait = async |stack: &Stack| {
        let _copy = stack.borrow().last().cloned();
        pending().await
    };
    // The last copy can go with the cancellation, after `pop` has returned the first.
    stack("copy", clone_and_wait).run();

    let declaration = async |object: &mut Object| {
        object.handle("full", ()).op("send", async |(), call| {
            let _message = call.token();
            pending::<()>().await;
        });
    };
    Search::new(declaration).sequences(300).run();
}

#[test]
fn the_oracle_can_be_switched_off() {
    stack("take", take_and_wait).without(Oracle::Tokens).run();
    stack("forget", forget).without(Oracle::Tokens).run();
    stack("peek", read_without_removing).without(Oracle::Tokens).run();
}
