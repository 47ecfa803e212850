//! Keeps `#[should_panic]` from accepting a test that has not found the failure which it expects.
//!
//! A test also ends with a panic if it could not run, or has checked too little, and its message has names beside the failure. The
//! test harness sees only that message. So the code that ends a test notes here when the harness must not accept it.

use std::cell::Cell;
use std::panic::{catch_unwind, resume_unwind};

thread_local! {
    static EXPECTED: Cell<Option<&'static str>> = const { Cell::new(None) };
    static IS_REJECTED: Cell<bool> = const { Cell::new(false) };
}

/// Runs a test that has `#[should_panic]`, whose `expected` may be empty. Returning is what makes it fail.
pub fn run(expected: &'static str, test: fn()) {
    EXPECTED.set(Some(expected));
    IS_REJECTED.set(false);
    let result = catch_unwind(test);
    EXPECTED.set(None);

    match result {
        Ok(()) => {}
        Err(_) if IS_REJECTED.take() => {
            eprintln!("error: this is not the panic that `#[should_panic]` expects")
        }
        Err(payload) => resume_unwind(payload),
    }
}

/// The argument of [`run`], if this thread is within it.
pub fn expected() -> Option<&'static str> {
    EXPECTED.get()
}

/// The panic with which this thread is about to end its test is not the expected one.
pub fn reject() {
    IS_REJECTED.set(true);
}

/// The same unless the test expects a certain text, by which it can ask for this ending.
pub fn reject_unless_named() {
    if expected() == Some("") {
        reject();
    }
}

/// The same if `message` has the expected text only within `name`.
pub(crate) fn reject_match_of(name: &str, message: &str) {
    if expected().is_some_and(|text| name.contains(text) && !message.replace(name, "").contains(text)) {
        reject();
    }
}

pub(crate) fn is_rejected() -> bool {
    IS_REJECTED.get()
}
