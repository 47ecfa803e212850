//! Tests of Rust without tokio: the report of a hang, or of a panic in std, has the test and its line.

use serde_json::Value;

use super::shell;
use crate::project::Project;

const SOURCE: &str = "\
use std::sync::{Arc, mpsc};
use std::task::{Context, Poll, Wake, Waker};
#[test]
fn the_reader_ends() {
    let (_sender, receiver) = mpsc::channel::<()>();
    std::thread::spawn(move || receiver.recv()).join().unwrap().unwrap_err();
}
#[test]
fn the_signal_comes() {
    block_on(async {
        let mut stored = None;
        signal(&mut stored).await;
    })
}
#[test]
fn the_sum_fits() {
    let _: std::time::Duration = [std::time::Duration::MAX; 2].iter().sum();
}
#[test]
fn another_test() {}
fn signal(stored: &mut Option<Waker>) -> impl Future<Output = ()> {
    std::future::poll_fn(|cx| { *stored = Some(cx.waker().clone()); Poll::Pending })
}
struct Unpark(std::thread::Thread);
impl Wake for Unpark {
    fn wake(self: Arc<Self>) { self.0.unpark() }
}
fn block_on(future: impl Future) {
    let (mut future, waker) = (std::pin::pin!(future), Waker::from(Arc::new(Unpark(std::thread::current()))));
    while future.as_mut().poll(&mut Context::from_waker(&waker)).is_pending() { std::thread::park() }
}";

#[test]
fn each_test_that_hangs_or_panics_in_std_has_its_own_line_and_pattern() {
    let project = Project::empty().with("unit.rs", SOURCE);
    shell(&project, "rustc --edition 2024 -g --test unit.rs").expect(0, &[]);
    let search =
        |filter| shell(&project, &format!("faultrun test --seeds 1 --json all.json -- ./unit {filter}"));
    let assert_has = |name: &str, line: u32, words: &str| {
        let all: Value = serde_json::from_str(&project.read("all.json")).unwrap();
        let test = all["tests"].as_array().unwrap().iter().find(|test| test["name"] == name).expect(name);
        assert!(test["line"].as_str().is_some_and(|it| it.ends_with(&format!("unit.rs:{line}"))), "{test:#}");
        assert!(test["evidence"].as_str().unwrap().contains(words), "{test:#}");
    };

    search("--skip sum").expect(1, &["\n  the test `the_reader_ends` does not end\n"]);
    assert_has("the_reader_ends", 6, "the test's thread blocks in `std::thread::");
    assert_has("the_signal_comes", 22, "unit.rs:12)");

    search("sum").expect(1, &[]);
    assert_has("the_sum_fits", 17, "is within a call in `the_sum_fits`");

    // Earlier releases have offered this line.
    std::fs::write(project.path("faultrun-known.txt"), "end: deadlock\n").unwrap();
    let ended = search("reader");
    assert!(ended.stdout.contains("known: the_reader_ends"), "{ended:?}");
}
