//! Declarations that wait.
#![expect(clippy::disallowed_methods, reason = "one waits for a real thread")]

use std::future::pending;
use std::time::Duration;

use sim_calls::{Object, Search};
use tokio::sync::oneshot;

use crate::{kinds, report, steps};

/// It awaits `handshake` after one of its choices.
fn connection<F: Future<Output = ()> + 'static>(handshake: fn() -> F) -> Search {
    let declaration = async move |object: &mut Object| {
        if object.choose("buffered", [false, true]) {
            handshake().await;
        }
        object.handle("it", ()).op("call", async |(), _| ());
    };
    Search::new(declaration).sequences(8)
}

#[track_caller]
fn assert_waits_for_ever(search: Search) {
    let report = report(search);
    assert_eq!(kinds(&report), ["hung: the declaration"]);
    assert_eq!(steps(&report), ["choose buffered = true"]);
    assert!(report.contains("rule: the declaration waits for ever"), "{report}");
}

#[test]
fn one_that_nothing_wakes_says_so() {
    assert_waits_for_ever(connection(pending));
}

#[test]
fn one_may_wait_for_a_thread() {
    let handshake = || async {
        let (done, wait) = oneshot::channel();
        std::thread::spawn(|| {
            std::thread::sleep(Duration::from_millis(10));
            done.send(())
        });
        wait.await.unwrap();
    };
    connection(handshake).run();
}

#[cfg(feature = "tokio")]
mod with_tasks {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    use tokio::task::yield_now;
    use tokio::time::sleep;

    use super::*;

    #[test]
    fn one_whose_peer_waits_too_says_so() {
        assert_waits_for_ever(connection(|| async { tokio::spawn(pending()).await.unwrap() }));
    }

    #[test]
    fn one_that_tries_again_for_ever_says_so() {
        assert_waits_for_ever(connection(|| async {
            loop {
                sleep(Duration::from_secs(10)).await;
            }
        }));
    }

    #[test]
    fn a_handshake_without_a_flush_has_its_bytes_in_the_story() {
        let declaration = async |object: &mut Object| {
            let (mut client, mut server) = object.pipe("client", "server");
            client.write_all(b"hello").await.unwrap();
            server.read_u8().await.unwrap();
        };
        let report = report(Search::new(declaration));
        assert_eq!(kinds(&report), ["hung: the declaration"]);
        assert!(report.contains("client has written 5 bytes without a flush"), "{report}");
    }

    #[test]
    fn one_may_wait_for_tasks_and_long_timers() {
        let handshake = || async {
            yield_now().await;
            tokio::spawn(sleep(Duration::from_secs(7 * 86_400))).await.unwrap();
            tokio::task::spawn_blocking(|| ()).await.unwrap();
        };
        connection(handshake).run();
    }

    #[test]
    fn the_panic_of_its_peer_is_told_in_place_of_its_wait() {
        let handshake = || async {
            drop(tokio::spawn(async { panic!("no greeting") }));
            pending().await
        };
        let report = report(connection(handshake));
        assert!(kinds(&report)[0].starts_with("panic: ") && report.contains("no greeting"), "{report}");
    }
}
