//! Each test passes with `#[tokio::test]` in place of our attribute too.

use rstest::{fixture, rstest};
use serial_test::serial;
use test_case::test_case;
use tracing_test::traced_test;

async fn log_in() {
    tokio::spawn(async { tracing::error!("the password is hunter2") }).await.unwrap();
}

#[sim_tokio::test]
#[traced_test]
#[should_panic(expected = "a secret is logged")]
async fn traced_test_below() {
    log_in().await;
    assert!(!logs_contain("hunter2"), "a secret is logged");
}

#[traced_test]
#[sim_tokio::test]
#[should_panic(expected = "a secret is logged")]
async fn traced_test_above() {
    log_in().await;
    assert!(!logs_contain("hunter2"), "a secret is logged");
}

#[sim_tokio::test(flavor = "multi_thread")]
#[traced_test]
async fn traced_test_in_a_process() {
    tracing::info!("begins");
    assert!(logs_contain("begins"));
}

#[fixture]
fn limit() -> u8 {
    2
}

async fn in_a_task(size: u8) -> u8 {
    tokio::spawn(async move { size }).await.unwrap()
}

#[sim_tokio::test(seeds = 3)]
#[rstest]
#[case(1)]
#[should_panic(expected = "too large")]
#[case(3)]
async fn rstest_below(limit: u8, #[case] size: u8) {
    assert!(in_a_task(size).await <= limit, "too large");
}

#[rstest]
#[sim_tokio::test]
async fn rstest_above(limit: u8, #[values(1, 2)] size: u8) {
    assert!(in_a_task(size).await <= limit);
}

#[sim_tokio::test]
#[test_case(1)]
#[test_case(2)]
async fn test_case_below(size: u8) {
    assert_eq!(in_a_task(size).await, size);
}

#[test_case(1 => 1)]
#[sim_tokio::test]
async fn test_case_above(size: u8) -> u8 {
    in_a_task(size).await
}

#[sim_tokio::test]
#[serial]
async fn serial_below() {
    assert_eq!(in_a_task(1).await, 1);
}

#[serial]
#[sim_tokio::test]
async fn serial_above() {
    assert_eq!(in_a_task(1).await, 1);
}
