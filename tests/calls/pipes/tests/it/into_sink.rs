//! `into_sink` of futures-util. It is also the example of a pipe in the manual's page `start/calls.md`.

use std::panic::catch_unwind;

use futures_util::{AsyncReadExt, AsyncWriteExt, SinkExt};
use sim_calls::{Object, Search};

async fn sink(object: &mut Object) {
    object.require_delivery();
    let (near, far) = object.pipe("near", "far");
    object
        .handle("sink", near.into_sink())
        .op_mut("feed", async |sink, call| sink.feed(call.bytes()).await)
        .op_mut("flush", async |sink, _| sink.flush().await)
        .flushes();
    object
        .handle("reader", far)
        .op_mut("read", async |reader, call| {
            let mut buffer = [0; 1_000];
            reader.read(&mut buffer).await.map(|count| call.received(&buffer[..count]))
        })
        .receives();
}

#[test]
fn it_spins_on_a_write_of_0_bytes_as_the_manual_shows() {
    let page = include_str!("../../../../../sim-io/docs/start/calls.md");
    let block = |start: &str| page.split("```").find(|block| block.contains(start)).expect(start);
    let declaration = block("async fn sink").strip_prefix("rust\n").unwrap();
    assert!(include_str!("into_sink.rs").contains(declaration));

    let report = catch_unwind(|| Search::new(sink).run()).unwrap_err().downcast::<String>().unwrap();
    for line in block("no rest").lines().skip(1) {
        assert!(line.split("..").all(|part| report.contains(part)), "`{line}` is missing in {report}");
    }
}
