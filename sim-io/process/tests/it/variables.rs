//! The environment variables of a test: invalid values, and the file that `SIM_HTML` may replace.
#![expect(clippy::disallowed_methods, reason = "the page is a real file")]

use std::fs;

use crate::errors::{expect_words, run_test};

#[test]
fn an_invalid_number_is_an_error_and_no_panic() {
    for name in ["SIM_SEED", "SIM_SEEDS", "SIM_SHRINK", "SIM_HUNG_AFTER"] {
        let (passes, text) = run_test("call_trace::fails", &[], &[(name, "5s")]);
        assert!(!passes && !text.contains("panicked"), "{text}");
        expect_words(&text, &[&format!("error: invalid {name} `5s`: expected ")]);
    }
}

#[test]
fn a_page_replaces_only_a_page() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let variables = [("SIM_SEED", "7"), ("SIM_HTML", file.path().to_str().unwrap())];
    let run = || run_test("call_trace::fails", &[], &variables).1;
    (0..2).for_each(|_| expect_words(&run(), &["written: "]));
    fs::write(&file, "mine").unwrap();
    expect_words(&run(), &["is not the page of a run"]);
    assert_eq!(fs::read(&file).unwrap(), b"mine");
}
