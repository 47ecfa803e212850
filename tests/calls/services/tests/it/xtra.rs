use std::pin::Pin;

use futures_util::{Sink, SinkExt};
use sim_calls::{Object, Operations, Search, Token};
use xtra::message_channel::MessageChannel;
use xtra::refcount::RefCounter;
use xtra::{Actor, Address, Context, Handler, Mailbox, WeakAddress};

use crate::finds;
use crate::mocks::work;

struct Worker;

#[derive(Clone)]
enum Job {
    Do(#[expect(dead_code, reason = "only its copies count")] Token),
    StopSelf,
    StopAll,
}

impl Actor for Worker {
    type Stop = ();

    async fn stopped(self) {
        work().await;
    }
}

impl Handler<Job> for Worker {
    type Return = ();

    async fn handle(&mut self, job: Job, context: &mut Context<Self>) {
        match job {
            Job::Do(_) => work().await,
            Job::StopSelf => context.stop_self(),
            Job::StopAll => context.stop_all(),
        }
    }
}

type JobSink = Pin<Box<dyn Sink<Job, Error = xtra::Error> + Send>>;

fn sending<Count: RefCounter>(
    address: Operations<'_, Address<Worker, Count>>,
) -> Operations<'_, Address<Worker, Count>> {
    address
        .op("send", async |address, call| {
            address.send(Job::Do(call.token())).priority(call.choose(0..=1)).await
        })
        .must_end()
        .op("detach", async |address, call| {
            address.send(Job::Do(call.token())).detach().await.map(|reply| call.keep("reply", reply))
        })
        .must_end()
        .op("broadcast", async |address, call| address.broadcast(Job::Do(call.token())).await)
        .must_end()
        .op("stop_self", async |address, _| address.send(Job::StopSelf).await)
        .must_end()
        .op("stop_all", async |address, _| address.send(Job::StopAll).await)
        .must_end()
        .op("join", async |address, _| address.join().await)
        .op("scoped", async |address, _| xtra::scoped(address, work()).await)
        .must_end()
}

fn declare_address(object: &mut Object, capacity: usize) {
    let (address, mailbox) = Mailbox::bounded(capacity);
    for _ in 1..object.choose("actors", 1..=2) {
        tokio::spawn(xtra::run(mailbox.clone(), Worker));
    }
    tokio::spawn(xtra::run(mailbox, Worker));
    sending(object.handle("address", address))
        .cloned()
        .op("downgrade", async |address, call| call.keep("weak", address.downgrade()))
        .op("channel", async |address, call| {
            call.keep("channel", MessageChannel::<Job, ()>::new(address.clone()))
        })
        .op_once("into_sink", async |address, call| {
            call.keep::<JobSink>("sink", Box::pin(address.into_sink()))
        })
        .check("empty", async |address| !address.is_connected() || address.is_empty());
    sending(object.kind::<WeakAddress<Worker>>("weak")).op("try_upgrade", async |weak, call| {
        weak.try_upgrade().map(|address| call.keep("address", address))
    });
    object.kind::<xtra::Receiver<()>>("reply").op_once("await", async |reply, _| reply.await).must_end();
    object
        .kind::<MessageChannel<Job, ()>>("channel")
        .op("send", async |channel, call| channel.send(Job::Do(call.token())).await)
        .must_end()
        .op("join", async |channel, _| channel.join().await);
    object
        .kind::<JobSink>("sink")
        .op_mut("send", async |sink, call| sink.send(Job::Do(call.token())).await)
        .must_end()
        .op_once("close", async |mut sink, _| sink.close().await)
        .must_end();
}

#[test]
fn address() {
    let declaration = async |object: &mut Object| {
        let capacity = object.choose("capacity", 1..=2);
        declare_address(object, capacity);
    };
    finds(Search::new(declaration), &["never ends: broadcast", "check: empty", "src/sink/unfold.rs"]);
}

#[test]
fn address_without_capacity() {
    let search = Search::new(async |object: &mut Object| declare_address(object, 0)).sequences(1_000);
    finds(search, &["never ends: send", "never ends: broadcast"]);
}

#[test]
fn mailbox() {
    let declaration = async |object: &mut Object| {
        let (address, mailbox) = Mailbox::<Worker>::bounded(object.choose("capacity", [1, 2, 0]));
        object
            .handle("address", address)
            .cloned()
            .op("detach", async |address, call| {
                address.send(Job::Do(call.token())).priority(call.choose(0..=1)).detach().await.map(drop)
            })
            .op("broadcast", async |address, call| address.broadcast(Job::Do(call.token())).await)
            .op("join", async |address, _| address.join().await);
        object.handle("mailbox", mailbox).cloned().op("next", async |mailbox, _| drop(mailbox.next().await));
    };
    finds(Search::new(declaration), &["second call: detach"]);
}
