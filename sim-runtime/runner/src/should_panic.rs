//! Keeps a plain `#[should_panic]` from accepting a test that has found no failure.
//!
//! A test also ends with a panic if it could not run, or has checked too little. Only this module knows the difference, because the
//! payload must be a string for `#[should_panic(expected = "..")]`.

use std::cell::Cell;
use std::panic::{catch_unwind, resume_unwind};

thread_local! {
    static IS_UNACCEPTABLE: Cell<bool> = const { Cell::new(false) };
}

/// The panic with which this thread is about to end its test shows no failure of the program.
pub(crate) fn reject_next() {
    IS_UNACCEPTABLE.set(true);
}

pub(crate) fn is_rejected() -> bool {
    IS_UNACCEPTABLE.get()
}

/// Runs a test that has a plain `#[should_panic]`. Returning is what makes it fail.
pub fn expect_failure(test: fn()) {
    IS_UNACCEPTABLE.set(false);
    let Err(payload) = catch_unwind(test) else { return };
    if !is_rejected() {
        resume_unwind(payload);
    }

    eprintln!("error: this is not the panic that `#[should_panic]` expects");
    eprintln!(
        "help: if the test is meant to end in this way, name a part of the message with `expected = \"..\"`"
    );
}
