//! A body that never rests gets a verdict and its lines, and a long one that ends passes.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::{Mutex, mpsc};
use tokio::task::yield_now;
use tokio::time::{interval, sleep, timeout};

use crate::outputs::output_in;

const MS: Duration = Duration::from_millis(1);

/// The line of this file that ends with the comment `mark`.
fn line(mark: &str) -> String {
    let comment = format!("// {mark}");
    let number = include_str!("busy.rs").lines().position(|line| line.ends_with(&comment)).expect(mark);
    format!("busy.rs:{}", number + 1)
}

#[track_caller]
fn output_of(body: &str, limit: &str, passes: bool) -> String {
    output_in(Path::new("."), &format!("busy::bodies::{body}"), &[("SIM_WORK_LIMIT", limit)], passes)
}

#[track_caller]
fn assert_has_line(output: &str, words: &str, mark: &str) {
    let is_there = output.lines().any(|it| it.contains(words) && it.contains(&line(mark)));
    assert!(is_there, "no `{words}` at {}: {output}", line(mark));
}

async fn pass_on(hops: u64) {
    async fn forward(mut inbox: mpsc::UnboundedReceiver<u64>, next: mpsc::UnboundedSender<u64>) {
        loop {
            let left = inbox.recv().await; // the hop
            let Some(left) = left.and_then(|left| left.checked_sub(1)) else { return };
            next.send(left).unwrap();
        }
    }

    let (one, of_one) = mpsc::unbounded_channel();
    let (other, of_other) = mpsc::unbounded_channel();
    one.send(hops).unwrap();
    tokio::spawn(forward(of_one, other));
    tokio::spawn(forward(of_other, one)).await.unwrap(); // the join
}

async fn tick() {
    let mut ticks = interval(15 * MS);
    loop {
        ticks.tick().await; // the tick
    }
}

mod bodies {
    use super::*;

    #[sim_tokio::test]
    #[ignore = "it never ends"]
    async fn tasks_wake_each_other() {
        pass_on(u64::MAX).await;
    }

    #[sim_tokio::test(seeds = 1)]
    #[ignore = "it needs a limit"]
    async fn counts_to_its_end() {
        pass_on(50_000).await;
    }

    #[sim_tokio::test]
    #[ignore = "it never ends"]
    async fn selects_on_a_closed_channel() {
        let (_, mut inbox) = mpsc::channel::<u8>(1);
        loop {
            tokio::select! { _ = inbox.recv() => {}, () = sleep(MS) => {} } // the select
        }
    }

    #[sim_tokio::test(start_paused = true)]
    #[ignore = "it never ends"]
    async fn joins_a_ticker() {
        tokio::spawn(tick()).await.unwrap();
    }

    #[sim_tokio::test]
    #[ignore = "it never ends"]
    async fn echoes_an_echo() {
        async fn echo(mut stream: TcpStream) {
            loop {
                stream.write_u8(1).await.unwrap();
                stream.read_u8().await.unwrap(); // the echo
            }
        }
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        tokio::spawn(echo(TcpStream::connect(listener.local_addr().unwrap()).await.unwrap()));
        echo(listener.accept().await.unwrap().0).await;
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "it never ends"]
    async fn tasks_of_two_threads_wake_each_other() {
        pass_on(u64::MAX).await;
    }

    #[sim_tokio::test]
    #[ignore = "it never ends"]
    async fn ends_its_work_and_then_yields() {
        pass_on(15_000).await;
        loop {
            yield_now().await; // the late yield
        }
    }

    #[sim_tokio::test(flavor = "multi_thread", worker_threads = 2)]
    #[ignore = "it never ends"]
    async fn ends_its_work_and_then_joins_a_ticker() {
        pass_on(5_000).await;
        tokio::spawn(tick()).await.unwrap();
    }

    #[sim_tokio::test]
    #[ignore = "it never ends"]
    async fn has_a_deadlock_beside_a_ticker() {
        async fn lock_both(first: Arc<Mutex<()>>, second: Arc<Mutex<()>>) {
            let _first = first.lock().await;
            sleep(MS).await;
            let _second = second.lock().await; // the second lock
        }
        let [one, other] = [(); 2].map(|()| Arc::new(Mutex::new(())));
        tokio::spawn(tick());
        tokio::spawn(lock_both(one.clone(), other.clone()));
        tokio::spawn(lock_both(other, one)).await.unwrap();
    }
}

#[test]
fn a_body_that_never_rests_is_undecided_and_has_its_lines() {
    for (body, mark) in [
        ("tasks_wake_each_other", "the hop"),
        ("selects_on_a_closed_channel", "the select"),
        ("joins_a_ticker", "the tick"),
        ("echoes_an_echo", "the echo"),
    ] {
        let output = output_of(body, "20", false);
        assert!(output.contains("seed 1: undecided: work limit"), "{output}");
        assert!(output.contains("set `SIM_WORK_LIMIT=100`"), "{output}");
        assert!(!output.contains("runs as a process"), "{output}");
        assert_has_line(&output, "running", mark);
        if mark == "the hop" {
            assert_has_line(&output, "the main future waits", "the join");
        }
    }
}

/// Its worker makes no system call, so only the reports of its polls can end a run.
#[test]
fn a_runtime_with_threads_has_its_lines() {
    let output = output_of("tasks_of_two_threads_wake_each_other", "20", false);
    assert_has_line(&output, "keep running", "the hop");
    assert_has_line(&output, "the main future waits", "the join");
}

#[test]
fn a_loop_that_begins_late_is_named_in_place_of_the_work_before_it() {
    for (body, mark) in [
        ("ends_its_work_and_then_yields", "the late yield"),
        ("ends_its_work_and_then_joins_a_ticker", "the tick"),
    ] {
        let output = output_of(body, "500", false);
        assert_has_line(&output, "keeps running", mark);
        assert!(!output.contains(&line("the hop")), "{output}");
    }
}

#[test]
fn more_work_lets_a_long_body_pass() {
    assert!(output_of("counts_to_its_end", "200", false).contains("set `SIM_WORK_LIMIT=1000`"));
    output_of("counts_to_its_end", "1000", true);
}

#[test]
fn a_ticker_hides_no_deadlock() {
    let output = output_of("has_a_deadlock_beside_a_ticker", "20", false);
    assert!(output.contains("stuck: work limit: 2 tasks wait for each other"), "{output}");
    assert_has_line(&output, "a Mutex", "the second lock");
}

#[sim_tokio::test(seeds = 1)]
async fn many_ticks_are_no_hang() {
    tokio::spawn(tick());
    sleep(Duration::from_secs(600)).await;
}

#[sim_tokio::test(start_paused = true, seeds = 1)]
#[ignore = "slow"]
async fn slow_a_paused_clock_may_have_many_ticks() {
    tokio::spawn(tick());
    sleep(Duration::from_secs(7_200)).await;
}

#[sim_tokio::test(seeds = 1)]
async fn a_long_loop_of_yields_meets_its_timeout() {
    let yields = async {
        for _ in 0..400_000 {
            yield_now().await;
        }
    };
    timeout(Duration::from_secs(60), yields).await.unwrap();
}
