use event_listener::{Event, EventListener, IntoNotification, Listener, listener};
use sim_calls::{Object, Search};

#[test]
fn event() {
    let declaration = async |object: &mut Object| {
        object
            .handle("event", Event::new())
            .op("listen", async |event, call| call.keep("listener", event.listen()))
            .op("wait", async |event, _| event.listen().await)
            .op("wait on the stack", async |event, _| {
                listener!(event => listener);
                listener.await
            })
            .op("notify", async |event, call| event.notify(call.choose([1, 2, 0, usize::MAX])))
            .op("notify additional", async |event, call| event.notify(call.choose(1..=2usize).additional()))
            .op("notify relaxed", async |event, _| event.notify(1.relaxed()))
            .op("total_listeners", async |event, _| event.total_listeners());
        object
            .kind::<EventListener>("listener")
            .op_once("await", async |listener, _| listener.await)
            .op_once("discard", async |listener, _| listener.discard());
    };
    Search::new(declaration).run();
}

#[test]
fn tagged_event() {
    let declaration = async |object: &mut Object| {
        object
            .handle("event", Event::<sim_calls::Token>::with_tag())
            .op("wait", async |event, _| event.listen().await)
            .op("notify", async |event, call| event.notify(call.choose(1..=2usize).tag(call.token())))
            .op("notify additional", async |event, call| {
                event.notify(1.additional().tag_with(|| call.token()))
            });
    };
    // A notification that no listener is left for is documented to get lost, and its tag with it.
    Search::new(declaration).known_failure("token lost: wait").run();
}
