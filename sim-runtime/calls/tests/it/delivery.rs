//! The oracle of delivery, on tokens. Each style of channel passes as it is, and fails with each defect.

use std::cell::Cell;

use sim_calls::{Object, Search, Token};
use tokio::sync::{Mutex, mpsc};

use crate::{kinds, report, steps};

const SEQUENCES: u64 = if option_env!("FULL_TESTS").is_some() { 10_000 } else { 300 };

#[derive(Copy, Clone, PartialEq, Debug)]
enum Style {
    /// No operation is marked.
    Plain,
    /// Several senders, which wait or are refused, and a receiver that can close.
    Bounded,
    /// Several receivers, with several calls on each.
    SharedReceiver,
    /// Each sender keeps its messages until a flush.
    Batches,
}

#[derive(Copy, Clone, PartialEq, Debug)]
enum Defect {
    Destroys,
    Repeats,
    Reorders,
}

/// Stands between a channel and its receiving calls.
struct Outlet {
    rx: mpsc::Receiver<Token>,
    defect: Option<Defect>,
    taken: usize,
    next: Option<Token>,
}

impl Outlet {
    async fn recv(&mut self) -> Option<Token> {
        if let Some(token) = self.next.take() {
            return Some(token);
        }
        loop {
            let token = self.rx.recv().await?;
            self.taken += 1;
            match self.defect {
                Some(Defect::Destroys) if self.taken == 2 => continue,
                Some(Defect::Repeats) if self.taken == 2 => self.next = Some(token.clone()),
                Some(Defect::Reorders) if !self.rx.is_empty() => {
                    self.next = Some(token);
                    return self.rx.try_recv().ok();
                }
                _ => {}
            }
            return Some(token);
        }
    }
}

struct Batch(mpsc::Sender<Token>, Vec<Token>);

impl Batch {
    async fn flush(&mut self) -> Result<(), mpsc::error::SendError<()>> {
        while !self.1.is_empty() {
            let permit = self.0.reserve().await?;
            permit.send(self.1.remove(0));
        }
        Ok(())
    }
}

fn channel(style: Style, defect: Option<Defect>) -> Search {
    let declaration = async move |object: &mut Object| {
        object.require_delivery();
        let (tx, rx) = mpsc::channel(object.choose("capacity", [2, 1, 9]));
        let outlet = Outlet { rx, defect, taken: 0, next: None };

        if style == Style::Batches {
            object.handle("tx", Batch(tx.clone(), Vec::new()));
            object
                .handle("tx", Batch(tx, Vec::new()))
                .op_mut("feed", async |tx, call| tx.1.push(call.token()))
                .op_mut("flush", async |tx, _| tx.flush().await)
                .flushes();
        } else {
            object
                .handle("tx", tx)
                .cloned()
                .op("send", async |tx, call| tx.send(call.token()).await)
                .op("try_send", async |tx, call| tx.try_send(call.token()));
        }

        match style {
            Style::Plain => _ = object.handle("rx", outlet).op_mut("recv", async |rx, _| rx.recv().await),
            Style::SharedReceiver => {
                let rx = std::sync::Arc::new(Mutex::new(outlet));
                object
                    .handle("rx", rx)
                    .cloned()
                    .op("recv", async |rx, _| rx.lock().await.recv().await)
                    .receives();
            }
            Style::Bounded | Style::Batches => {
                object
                    .handle("rx", outlet)
                    .op_mut("recv", async |rx, _| rx.recv().await)
                    .receives()
                    .op_mut("recv_all", async |rx, _| {
                        let kept = rx.next.take();
                        Vec::from_iter(kept.into_iter().chain(std::iter::from_fn(|| rx.rx.try_recv().ok())))
                    })
                    .receives()
                    .op_mut("close and discard", async |rx, _| {
                        rx.rx.close();
                        while rx.rx.try_recv().is_ok() {}
                    });
            }
        }
    };
    Search::new(declaration).sequences(if defect.is_some() { 200 } else { SEQUENCES })
}

fn finds(style: Style, defect: Defect, kind: &str) {
    let report = report(channel(style, Some(defect)));
    assert!(kinds(&report).iter().any(|found| found.starts_with(kind)), "{report}");
}

macro_rules! styles {
    ($($name:ident: $style:expr,)*) => {$(
        mod $name {
            use super::*;

            #[test]
            fn passes() {
                channel($style, None).run();
            }

            #[test]
            fn a_loss_is_found() {
                finds($style, Defect::Destroys, "not delivered");
            }

            #[test]
            fn a_duplicate_is_found() {
                finds($style, Defect::Repeats, "delivered twice");
            }

            #[test]
            fn a_wrong_order_is_found() {
                finds($style, Defect::Reorders, "out of order");
            }
        }
    )*};
}

styles! {
    plain: Style::Plain,
    bounded: Style::Bounded,
    shared_receiver: Style::SharedReceiver,
    batches: Style::Batches,
}

#[test]
fn one_line_finds_a_send_that_destroys_each_second_token() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (tx, rx) = mpsc::unbounded_channel::<Token>();
        object.handle("tx", (tx, Cell::new(false))).op("send", async |(tx, is_odd), call| {
            let token = call.token();
            if is_odd.replace(!is_odd.get()) { Ok(()) } else { tx.send(token) }
        });
        object.handle("rx", rx).op_mut("recv", async |rx, _| rx.recv().await);
    };
    let report = report(Search::new(declaration).sequences(50));
    assert!(kinds(&report)[0].starts_with("not delivered: send"), "{report}");
    assert_eq!(steps(&report).len(), 3, "{report}");
    assert!(report.contains("but no call receives it: the receiver waits for ever"), "{report}");
}

#[test]
fn the_last_message_must_outlive_its_sender() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (tx, rx) = mpsc::unbounded_channel::<Token>();
        object.handle("tx", tx).op("send", async |tx, call| tx.send(call.token()));
        let recv = async |rx: &mut mpsc::UnboundedReceiver<_>, _| {
            if rx.is_closed() { None } else { rx.recv().await }
        };
        object.handle("rx", rx).op_mut("recv", recv).receives();
    };
    let report = report(Search::new(declaration).sequences(50));
    assert_eq!(steps(&report), ["call 1: tx.send()", "drop tx"]);
}

#[test]
fn results_without_a_message_do_not_end_a_stream() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (tx, rx) = mpsc::unbounded_channel();
        object
            .handle("tx", tx)
            .op("ping", async |tx, _| tx.send(None))
            .op("send", async |tx, call| tx.send(Some(call.token())));
        object.handle("rx", rx).op_mut("recv", async |rx, _| rx.recv().await).receives();
    };
    Search::new(declaration).sequences(SEQUENCES).run();
}

#[test]
fn a_search_in_which_nothing_arrives_is_no_pass() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        object.handle("tx", ()).op("send", async |(), call| drop(call.token()));
    };
    let report = report(Search::new(declaration).sequences(1_000));
    assert!(report.contains("not a pass") && report.contains("the delivery"), "{report}");
}
