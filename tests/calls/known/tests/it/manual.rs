//! The example with flume in the manual's page `start/calls.md`.

use std::panic::catch_unwind;

use sim_calls::{Object, Search};

async fn channel(object: &mut Object) {
    let (tx, rx) = flume::bounded(1);
    object.handle("tx", tx).op("send", async |tx, call| tx.send_async(call.token()).await);
    object.handle("rx", rx).op("drain", async |rx, _| rx.drain().count());
}

#[test]
fn the_page_has_this_declaration_and_its_failure() {
    let page = include_str!("../../../../../sim-io/docs/start/calls.md");
    let block = |start: &str| page.split("```").find(|block| block.contains(start)).expect(start);
    let declaration = block("async fn channel").strip_prefix("rust\n").unwrap();
    assert!(include_str!("manual.rs").contains(declaration));

    let report = catch_unwind(|| Search::new(channel).run()).unwrap_err().downcast::<String>().unwrap();
    for line in block("second call").lines().skip(1) {
        assert!(line.split("..").all(|part| report.contains(part)), "`{line}` is missing in {report}");
    }
}
