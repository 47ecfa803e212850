//! Tests compile without warnings where their tools are missing.
#![deny(unused)]

use test_needs::needs;

fn helper() {}

#[needs(absent)]
#[test]
fn a_skipped_test_still_uses_its_helpers() {
    helper();
    assert_eq!(option_env!("CI"), Some("true"), "it is not skipped");
}

#[needs(absent)]
#[test]
#[ignore = "it only has to compile"]
fn a_test_may_be_ignored_already() {}
