//! Writers, readers and protocols on a pipe.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use sim_calls::{Call, Object, Oracle, Pipe, Search};
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWrite, AsyncWriteExt, BufReader, BufWriter};
use tokio::sync::{mpsc, oneshot};

use crate::{kinds, report, steps};

const SEQUENCES: u64 = if option_env!("FULL_TESTS").is_some() { 10_000 } else { 300 };

#[derive(Copy, Clone, PartialEq, Debug)]
enum Defect {
    KeepsFlushToItself,
    TakesShortWriteForAll,
    RestartsAfterStall,
    SpinsOnZero,
    TakesZeroForAll,
    HidesErrors,
    DropsWaker,
}

/// Keeps all bytes until a flush.
struct Writer {
    pipe: Pipe,
    bytes: Vec<u8>,
    written: usize,
    defect: Option<Defect>,
}

impl AsyncWrite for Writer {
    fn poll_write(mut self: Pin<&mut Self>, _: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.bytes.extend_from_slice(bytes);
        Poll::Ready(Ok(bytes.len()))
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        let Self { pipe, bytes, written, defect } = self.get_mut();
        while *written < bytes.len() {
            *written += match (Pin::new(&mut *pipe).poll_write(cx, &bytes[*written..]), *defect) {
                (Poll::Pending, Some(Defect::RestartsAfterStall)) => {
                    *written = 0;
                    return Poll::Pending;
                }
                (Poll::Pending, _) => return Poll::Pending,
                (Poll::Ready(Err(_)), Some(Defect::HidesErrors)) => return Poll::Ready(Ok(())),
                (Poll::Ready(Err(error)), _) => return Poll::Ready(Err(error)),
                (Poll::Ready(Ok(0)), Some(Defect::SpinsOnZero)) => 0,
                (Poll::Ready(Ok(0)), Some(Defect::TakesZeroForAll)) => break,
                (Poll::Ready(Ok(0)), _) => return Poll::Ready(Err(io::ErrorKind::WriteZero.into())),
                (Poll::Ready(Ok(_)), Some(Defect::TakesShortWriteForAll)) => bytes.len() - *written,
                (Poll::Ready(Ok(count)), _) => count,
            };
        }
        bytes.clear();
        *written = 0;
        match defect {
            Some(Defect::KeepsFlushToItself) => Poll::Ready(Ok(())),
            Some(Defect::DropsWaker) => {
                Pin::new(pipe).poll_flush(&mut Context::from_waker(std::task::Waker::noop()))
            }
            _ => Pin::new(pipe).poll_flush(cx),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        ready!(self.as_mut().poll_flush(cx))?;
        Pin::new(&mut self.pipe).poll_shutdown(cx)
    }
}

#[derive(Copy, Clone, PartialEq)]
enum Style {
    /// With `write` and `flush`, and reads into a buffer.
    Counts,
    /// Each call writes and flushes a whole value, and the reader takes what it has buffered.
    Messages,
    /// A task forwards the bytes to a second pipe.
    Relay,
}

fn declare(object: &mut Object, style: Style, writer: impl AsyncWrite + Unpin + 'static, mut far: Pipe) {
    object.require_delivery();
    if style == Style::Relay {
        let (mut outlet, last) = object.pipe("outlet", "last");
        let mut inlet = std::mem::replace(&mut far, last);
        tokio::spawn(async move { tokio::io::copy(&mut inlet, &mut outlet).await });
    }

    let writer = object.handle("writer", writer);
    let reader = BufReader::with_capacity(600, far);
    if style == Style::Messages {
        let send = async |writer: &mut _, call: Call| {
            AsyncWriteExt::write_all(writer, &call.bytes()).await?;
            AsyncWriteExt::flush(writer).await
        };
        writer.op_mut("send", send);
        let fill = async |reader: &mut BufReader<Pipe>, call: Call| {
            let count = call.received(reader.fill_buf().await?);
            reader.consume(count);
            io::Result::Ok(count)
        };
        object.handle("reader", reader).op_mut("fill_buf", fill).receives();
        return;
    }

    writer
        .op_mut("write", async |writer, call| writer.write(&call.bytes()).await)
        .op_mut("write_all", async |writer, call| writer.write_all(&call.bytes()).await)
        .op_mut("flush", async |writer, _| writer.flush().await)
        .flushes()
        .op_mut("shutdown", async |writer, _| writer.shutdown().await)
        .flushes();
    let read = async |reader: &mut BufReader<Pipe>, call: Call| {
        let mut buffer = vec![0; call.choose([5_000, 3])];
        reader.read(&mut buffer).await.map(|count| call.received(&buffer[..count]))
    };
    object.handle("reader", reader).op_mut("read", read).receives();
}

fn writer(style: Style, defect: Option<Defect>) -> Search {
    Search::new(async move |object: &mut Object| {
        let (pipe, far) = object.pipe("near", "far");
        declare(object, style, Writer { pipe, bytes: Vec::new(), written: 0, defect }, far);
    })
}

fn finds(style: Style, defect: Defect, sequences: u64, kind: [&str; 2]) {
    let report = report(writer(style, Some(defect)).sequences(sequences));
    assert!(kinds(&report).iter().any(|it| it.starts_with(kind[0]) && it.ends_with(kind[1])), "{report}");
}

macro_rules! styles {
    ($($name:ident: $style:expr,)*) => {$(
        mod $name {
            use super::*;

            #[test]
            fn a_correct_writer_passes() {
                writer($style, None).sequences(SEQUENCES).run();
            }

            #[test]
            fn the_buffered_writer_of_tokio_passes() {
                let declaration = async |object: &mut Object| {
                    let (near, far) = object.pipe("near", "far");
                    let writer = BufWriter::with_capacity(object.choose("capacity", [30, 1, 8_192]), near);
                    declare(object, $style, writer, far);
                };
                Search::new(declaration).sequences(SEQUENCES).run();
            }
        }
    )*};
}

styles! {
    counts: Style::Counts,
    messages: Style::Messages,
    relay: Style::Relay,
}

macro_rules! defects {
    ($($(#[$attribute:meta])? $name:ident: $style:expr,)*) => {$(
        mod $name {
            use super::*;

            #[test]
            $(#[$attribute])?
            fn a_missing_flush_is_found() {
                finds($style, Defect::KeepsFlushToItself, 20, ["not delivered", ""]);
            }

            #[test]
            $(#[$attribute])?
            fn an_ignored_count_is_found() {
                finds($style, Defect::TakesShortWriteForAll, 50, ["not delivered", ""]);
            }

            #[test]
            $(#[$attribute])?
            fn bytes_that_are_written_again_are_found() {
                finds($style, Defect::RestartsAfterStall, 500, ["delivered twice", "a stalled write"]);
            }

            #[test]
            $(#[$attribute])?
            fn an_endless_loop_is_found() {
                finds($style, Defect::SpinsOnZero, 1_000, ["no rest: write of near", "a write of 0 bytes"]);
            }

            #[test]
            $(#[$attribute])?
            fn an_ignored_write_of_0_bytes_is_found() {
                finds($style, Defect::TakesZeroForAll, 1_000, ["not delivered", "a write of 0 bytes"]);
            }

            #[test]
            $(#[$attribute])?
            fn a_hidden_error_is_found() {
                finds($style, Defect::HidesErrors, 300, ["not delivered", ""]);
            }

            #[test]
            $(#[$attribute])?
            fn a_lost_waker_is_found() {
                finds($style, Defect::DropsWaker, 100, ["lost wake-up", "a stalled flush"]);
            }
        }
    )*};
}

defects! {
    defects_with_messages: Style::Messages,
    #[ignore = "slow"]
    slow_defects_with_counts: Style::Counts,
    #[ignore = "slow"]
    slow_defects_with_a_relay: Style::Relay,
}

#[test]
fn a_flush_without_its_mark_is_pointed_out() {
    let declaration = async |object: &mut Object| {
        let (near, far) = object.pipe("near", "far");
        object.require_delivery();
        object
            .handle("writer", near)
            .op_mut("write", async |writer, call| writer.write(&call.bytes()).await)
            .op_mut("flush", async |writer, _| writer.flush().await);
        object
            .handle("reader", far)
            .op_mut("read", async |reader, call| {
                let mut bytes = [0; 8_192];
                reader.read(&mut bytes).await.map(|count| call.received(&bytes[..count]))
            })
            .receives();
    };
    let report = report(Search::new(declaration).replay("call 1: writer.write(20 bytes)"));
    assert!(report.contains("mark that operation with `flushes()`"), "{report}");

    let story = "call 1: writer.write(20 bytes)\ncall 2: writer.flush()";
    let report = self::report(writer(Style::Counts, Some(Defect::KeepsFlushToItself)).replay(story));
    assert!(report.contains("not delivered") && !report.contains("`flushes()`"), "{report}");
}

#[test]
fn a_story_replays() {
    let story = "stall the writes of near after 1 byte\ncall 1: writer.send(20 bytes)\nresume near";
    let report = report(writer(Style::Messages, Some(Defect::RestartsAfterStall)).replay(story));
    assert!(report.contains("receives the start of the value of call 1 twice"), "{report}");
}

#[test]
fn a_story_with_an_unknown_end_is_refused() {
    let report = report(writer(Style::Messages, None).replay("fail the reads of other"));
    assert!(report.contains("the declaration has no pipe with the end `other`"), "{report}");
}

#[test]
fn two_ends_need_two_names() {
    let report = report(Search::new(async |object: &mut Object| _ = object.pipe("end", "end")));
    assert!(report.contains("two ends of pipes have the name `end`"), "{report}");
}

#[test]
fn changed_bytes_are_shown() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (near, far) = object.pipe("near", "far");
        let write = async |near: &mut Pipe, call: Call| {
            let mut bytes = call.bytes();
            bytes[3] = b'\n';
            near.write_all(&bytes).await
        };
        object.handle("near", near.unbuffered()).op_mut("write", write);
        object
            .handle("far", far)
            .op_mut("read", async |far, call| far.read_u8().await.map(|it| call.received([it])))
            .receives();
    };
    let report = report(Search::new(declaration).replay("call 1: near.write()"));
    assert!(report.contains(r#"receives "\n" after 3 bytes of the value of call 1: expected"#), "{report}");
}

fn slow_reader(is_marked: bool) -> Search {
    let declaration = async move |object: &mut Object| {
        object.require_delivery();
        let (near, far) = object.pipe("near", "far");
        object
            .handle("near", near.unbuffered())
            .op_mut("write", async |near, call| near.write(&call.bytes()).await);
        let read = async |far: &mut Pipe, call: Call| {
            let mut bytes = [0; 1_000];
            // The first byte is only in this future while it sleeps.
            let mut count = far.read(&mut bytes[..1]).await?;
            tokio::time::sleep(Duration::from_millis(1)).await;
            if let Ok(more) = tokio::time::timeout(Duration::ZERO, far.read(&mut bytes[count..])).await {
                count += more?;
            }
            io::Result::Ok(call.received(&bytes[..count]))
        };
        let reader = object.handle("far", far).op_mut("read", read).receives();
        if is_marked {
            reader.not_cancel_safe();
        }
    };
    Search::new(declaration).sequences(50)
}

#[test]
fn a_cancelled_read_must_lose_nothing() {
    let report = report(slow_reader(false));
    assert!(kinds(&report).iter().any(|kind| kind.ends_with("after a cancelled read")), "{report}");
}

#[test]
fn a_read_that_is_not_cancel_safe_passes_with_its_mark() {
    slow_reader(true).run();
}

#[derive(Copy, Clone, PartialEq)]
enum Flush {
    AtOnce,
    ByTimer,
    Never,
}

async fn ask(pipe: &mut Pipe, flush: Flush) -> io::Result<u8> {
    pipe.write_all(b"?").await?;
    if flush == Flush::ByTimer
        && let Ok(answer) = tokio::time::timeout(Duration::from_secs(60), pipe.read_u8()).await
    {
        return answer;
    }
    if flush != Flush::Never {
        pipe.flush().await?;
    }
    pipe.read_u8().await
}

async fn answer(mut pipe: Pipe) -> io::Result<()> {
    loop {
        pipe.read_u8().await?;
        pipe.write_all(b"!").await?;
        pipe.flush().await?;
    }
}

/// The call does the I/O, or a task does it.
fn client(flush: Flush, has_task: bool) -> Search {
    let declaration = async move |object: &mut Object| {
        let (mut client, server) = object.pipe("client", "server");
        tokio::spawn(answer(server));
        if !has_task {
            object.handle("client", client).op_mut("ask", async move |pipe, _| ask(pipe, flush).await);
            return;
        }

        let (tx, mut rx) = mpsc::unbounded_channel::<oneshot::Sender<_>>();
        tokio::spawn(async move {
            while let Some(reply) = rx.recv().await {
                _ = reply.send(ask(&mut client, flush).await);
            }
        });
        object.handle("client", tx).op("ask", async |tx, _| {
            let (reply, answer) = oneshot::channel();
            tx.send(reply).unwrap();
            answer.await.unwrap()
        });
    };
    // The answer to a cancelled call ends the next one.
    Search::new(declaration).without(Oracle::SecondCall).sequences(100)
}

#[test]
fn a_call_must_flush_its_request() {
    let report = report(client(Flush::Never, false));
    assert!(kinds(&report)[0].starts_with("not flushed: ask"), "{report}");
    assert_eq!(steps(&report), ["call 1: client.ask()"]);
    assert!(
        report.contains("call 1 has written to client, and waits to read, but has not flushed 1 byte"),
        "{report}"
    );
}

#[test]
fn a_task_must_flush_its_request() {
    let report = report(client(Flush::Never, true));
    assert!(report.contains("call 1 waits for ever, because nothing flushes 1 byte of client"), "{report}");
}

#[test]
fn a_flush_may_come_late() {
    for has_task in [false, true] {
        client(Flush::AtOnce, has_task).run();
        client(Flush::ByTimer, has_task).run();
        client(Flush::Never, has_task).without(Oracle::Flush).run();
    }
}

#[test]
fn a_handshake_of_two_calls_must_flush() {
    let declaration = async |object: &mut Object| {
        let (client, server) = object.pipe("client", "server");
        object.handle("client", client).op_once("connect", async |mut pipe, _| pipe.read_u8().await);
        object.handle("server", server).op_once("accept", async |mut pipe, call| {
            pipe.write_all(b"hello").await.map(|()| call.keep("accepted", Box::new(pipe)))
        });
    };
    let report = report(Search::new(declaration).sequences(20));
    assert!(kinds(&report)[0].starts_with("not flushed: connect"), "{report}");
}

#[test]
fn a_handshake_in_the_declaration_meets_short_counts() {
    let declaration = async |object: &mut Object| {
        let (client, mut server) = object.pipe("client", "server");
        client.unbuffered().write_all(b"hello").await.unwrap();
        assert_eq!(server.read(&mut [0; 5]).await.unwrap(), 5);
        object.handle("server", server).op("nothing", async |_, _| ());
    };
    let report = report(Search::new(declaration).sequences(50));
    assert!(steps(&report)[0].starts_with("choose most bytes at once for server = "), "{report}");
}

#[test]
fn an_unbreakable_pipe_returns_no_error() {
    let declaration = async |object: &mut Object| {
        let (client, server) = object.pipe("client", "server");
        tokio::spawn(answer(server));
        object
            .handle("client", client.unbreakable())
            .op_mut("ask", async |pipe, _| ask(pipe, Flush::AtOnce).await.unwrap())
            .must_end();
    };
    Search::new(declaration).sequences(SEQUENCES).run();
}

#[test]
fn a_retry_after_a_pause_is_no_endless_loop() {
    let declaration = async |object: &mut Object| {
        let (client, _) = object.pipe("client", "server");
        let retry = async |pipe: &mut Pipe, _| {
            for _ in 0..45 {
                for _ in 0..50 {
                    pipe.read_u8().await.unwrap_err();
                }
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };
        object.handle("client", client).op_mut("retry", retry).must_end();
    };
    Search::new(declaration).replay("call 1: client.retry()").run();
}
