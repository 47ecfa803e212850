//! A second call that is refused is no alarm. One that succeeds beside a forgotten call is.

use std::cell::{Cell, RefCell};
use std::fmt::Debug;
use std::future::pending;
use std::panic::resume_unwind;

use sim_calls::{Object, Search};
use tokio::sync::{Semaphore, oneshot};

use crate::{kinds, report, run_test};

const SEQUENCES: u64 = 200;

#[derive(Debug)]
enum Reply {
    Sent,
    QueueFull,
}

/// Once it is closed, it turns new calls away, and ends the accepted ones as its peer reads.
fn socket<R: Debug + 'static>(result: fn(bool) -> R) -> Search {
    let declaration = async move |object: &mut Object| {
        object
            .handle("socket", (Semaphore::new(0), Cell::new(false)))
            .op("send", async move |(room, is_closed), _| {
                let is_accepted = !is_closed.get();
                if is_accepted {
                    room.acquire().await.unwrap().forget();
                }
                result(is_accepted)
            })
            .op("peer_reads", async |(room, _), _| room.add_permits(1))
            .op("close", async |(_, is_closed), _| is_closed.set(true));
    };
    Search::new(declaration).sequences(SEQUENCES)
}

#[test]
fn each_form_of_a_refusal_passes() {
    socket(|is_sent| is_sent).run();
    socket(|is_sent| is_sent.then_some(())).run();
    socket(|is_sent| Some(is_sent.ok_or("closed"))).run();
    socket(|is_sent| if is_sent { Reply::Sent } else { Reply::QueueFull }).run();
    socket(|is_sent| is_sent || resume_unwind(Box::new("closed"))).run();
}

#[test]
#[ignore = "`a_pass_says_that_a_refusal_has_left_a_call_unjudged` runs it"]
fn refuses() {
    socket(|is_sent| is_sent.ok_or("closed")).run();
}

#[test]
fn a_pass_says_that_a_refusal_has_left_a_call_unjudged() {
    let (passes, output) = run_test("refusals::refuses", &[]);
    assert!(
        passes && output.contains("not covered: a `send` that waits while its second call is refused"),
        "{output}"
    );
}

#[test]
fn a_success_beside_a_call_that_waits_is_an_alarm() {
    assert_eq!(kinds(&report(socket(|_| Ok::<_, ()>(Reply::Sent))))[0], "second call: send, after close");
}

#[test]
fn a_cancellation_may_close_the_object() {
    let declaration = async |object: &mut Object| {
        object.handle("client", false).op_mut("request", async |is_used, _| {
            if std::mem::replace(is_used, true) { Err("closed") } else { pending::<Result<(), _>>().await }
        });
    };
    Search::new(declaration).sequences(SEQUENCES).run();
}

#[test]
fn a_new_call_may_turn_the_oldest_away() {
    let declaration = async |object: &mut Object| {
        object.handle("slot", RefCell::new(None)).op("wait", async |slot, _| {
            let (sender, receiver) = oneshot::channel::<()>();
            slot.replace(Some(sender));
            receiver.await
        });
    };
    Search::new(declaration).sequences(SEQUENCES).run();
}
