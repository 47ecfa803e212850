//! Tests that nobody who tuned the search has read before their first try.
#![allow(unused_imports, reason = "each workspace has only some of the tests")]

use std::time::Duration;

use tokio::task::{JoinSet, yield_now};
use tokio::time::timeout;

use super::{MS, finish, tasks};

/// A counter in a cache counts every increment.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn moka_1() {
    use moka::ops::compute::Op;

    let cache = moka::future::Cache::<u8, u32>::new(10);

    let counters = tasks(4, |_| {
        let cache = cache.clone();
        async move {
            for _ in 0..5 {
                let increment = |old: Option<moka::Entry<u8, u32>>| async move {
                    yield_now().await;
                    Op::Put(old.map_or(0, |entry| entry.into_value()) + 1)
                };
                cache.entry(0).and_compute_with(increment).await;
            }
        }
    });

    finish("counters", counters.join_all()).await;
    assert_eq!(cache.get(&0).await, Some(20), "wrong total");
}

/// A small cache knows how many entries it has.
#[cfg(feature = "second")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn moka_2() {
    let cache = moka::future::Cache::<u32, u32>::new(2);

    for round in 0..6 {
        let writers = tasks(3, |key| {
            let cache = cache.clone();
            async move {
                cache.insert(key, 0).await;
                yield_now().await;
                if key == round % 3 {
                    cache.invalidate(&key).await;
                } else {
                    cache.insert(key, 1).await;
                }
            }
        });

        finish("writers", writers.join_all()).await;
        finish("maintenance", cache.run_pending_tasks()).await;
        assert_eq!(cache.entry_count(), cache.iter().count() as u64, "wrong number of entries");
    }
}

/// A subscriber gets all that is published, in order.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn ractor_1() {
    use ractor_port::{Actor, ActorProcessingErr, ActorRef, OutputPort};
    use tokio::sync::mpsc::{UnboundedSender, unbounded_channel};

    struct Subscriber(UnboundedSender<u32>);

    impl Actor for Subscriber {
        type Msg = u32;
        type State = ();
        type Arguments = ();

        async fn pre_start(&self, _: ActorRef<u32>, (): ()) -> Result<(), ActorProcessingErr> {
            Ok(())
        }

        async fn handle(&self, _: ActorRef<u32>, number: u32, (): &mut ()) -> Result<(), ActorProcessingErr> {
            Ok(self.0.send(number)?)
        }
    }

    for _ in 0..5 {
        let (sender, mut received) = unbounded_channel();
        let (subscriber, stopped) = Actor::spawn(None, Subscriber(sender), ()).await.unwrap();
        let port = OutputPort::<u32>::default();
        port.subscribe(subscriber.clone(), Some);

        let publisher = tokio::spawn(async move {
            for number in 0..4 {
                port.send(number);
                yield_now().await;
            }
        });

        for number in 0..4 {
            assert_eq!(finish("a published message", received.recv()).await, Some(number));
        }

        subscriber.stop(None);
        finish("the publisher", publisher).await.unwrap();
        finish("the subscriber", stopped).await.unwrap();
    }
}

/// An actor that has stopped has saved its state.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn ractor_2() {
    use std::sync::Arc;

    use ractor_stop::{Actor, ActorProcessingErr, ActorRef};
    use tokio::sync::Mutex;

    struct Saver(Arc<Mutex<Option<u32>>>);

    impl Actor for Saver {
        type Msg = ();
        type State = u32;
        type Arguments = u32;

        async fn pre_start(&self, _: ActorRef<()>, state: u32) -> Result<u32, ActorProcessingErr> {
            Ok(state)
        }

        async fn post_stop(&self, _: ActorRef<()>, state: &mut u32) -> Result<(), ActorProcessingErr> {
            *self.0.lock().await = Some(*state);
            Ok(())
        }
    }

    let owners = tasks(3, |_| async {
        for round in 0..5 {
            let store = Arc::new(Mutex::new(None));
            let (actor, _) = Actor::spawn(None, Saver(store.clone()), round).await.unwrap();

            actor.stop_and_wait(None, None).await.unwrap();
            assert_eq!(*store.lock().await, Some(round), "the state is not saved");
        }
    });

    finish("owners", owners.join_all()).await;
}

/// Every call ends, with its answer or an error, also if the server goes away.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn tarpc_1() {
    use futures::StreamExt;
    use tarpc::server::{BaseChannel, Channel};
    use tarpc::{client, context};

    #[tarpc::service]
    trait Echo {
        async fn echo(number: u32) -> u32;
    }

    #[derive(Clone)]
    struct Server;

    impl Echo for Server {
        async fn echo(self, _: context::Context, number: u32) -> u32 {
            number
        }
    }

    for served in 1..=8 {
        let (near, far) = tarpc::transport::channel::unbounded();
        let requests = BaseChannel::with_defaults(far).execute(Server.serve());
        let server = tokio::spawn(requests.take(served).for_each(|request| request));

        let client::NewClient { client, dispatch } = EchoClient::new(client::Config::default(), near);
        tokio::spawn(dispatch);

        let callers = tasks(4, |task| {
            let client = client.clone();
            async move {
                for _ in 0..3 {
                    if let Ok(answer) = client.echo(context::current(), task).await {
                        assert_eq!(answer, task, "the answer to another call");
                    }
                }
            }
        });

        finish("callers", callers.join_all()).await;
        finish("the server", server).await.unwrap();
    }
}

/// Channels deliver all messages in order to consumers that work on them in place.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn thingbuf_1() {
    let consumers = tasks(2, |_| async {
        let (sender, receiver) = thingbuf::mpsc::channel::<u32>(3);

        let producer = tokio::spawn(async move {
            for number in 0..12 {
                sender.send(number).await.unwrap();
            }
        });

        for number in 0..12 {
            let message = receiver.recv_ref().await.unwrap();
            yield_now().await;
            assert_eq!(*message, number, "wrong message");
        }

        producer.await.unwrap();
    });

    finish("consumers", consumers.join_all()).await;
}

/// The consumer of a shared queue of timers ends when no timers are left.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn tokio_util_1() {
    use std::future::poll_fn;
    use std::sync::{Arc, Mutex};

    use tokio_util::time::DelayQueue;

    for _ in 0..5 {
        let mut timers = DelayQueue::new();
        for delay in [0, 1, 60_000] {
            timers.insert(delay, delay * MS);
        }
        let timers = Arc::new(Mutex::new(timers));

        let consumer = tokio::spawn({
            let timers = timers.clone();
            async move {
                while let Some(timer) = poll_fn(|cx| timers.lock().unwrap().poll_expired(cx)).await {
                    assert!(timer.into_inner() <= 1, "a timer expired early");
                }
            }
        });
        let cleaner = tokio::spawn(async move { timers.lock().unwrap().clear() });

        finish("the cleaner", cleaner).await.unwrap();
        finish("the consumer of timers", consumer).await.unwrap();
    }
}

/// Two collectors of a shared queue of tasks get each result once.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn tokio_util_2() {
    use std::future::poll_fn;
    use std::sync::{Arc, Mutex};

    use tokio_util::task::JoinQueue;

    for _ in 0..5 {
        let mut jobs = JoinQueue::new();
        for job in 0..3 {
            jobs.spawn(async move {
                yield_now().await;
                job
            });
        }
        let jobs = Arc::new(Mutex::new(jobs));

        let patient = tokio::spawn({
            let jobs = jobs.clone();
            async move {
                let mut results = Vec::new();
                while let Some(result) = poll_fn(|cx| jobs.lock().unwrap().poll_join_next(cx)).await {
                    results.push(result.unwrap());
                }
                results
            }
        });
        let hasty = tokio::spawn(async move { jobs.lock().unwrap().try_join_next().map(Result::unwrap) });

        let mut results = finish("the patient collector", patient).await.unwrap();
        results.extend(finish("the hasty collector", hasty).await.unwrap());
        results.sort();
        assert_eq!(results, [0, 1, 2], "wrong results");
    }
}

/// A service answers a stream of requests in order.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn tower_1() {
    use futures::{SinkExt, StreamExt};
    use tower::{BoxError, ServiceExt, service_fn};

    let (mut sender, requests) = futures::channel::mpsc::channel(2);

    let producer = tokio::spawn(async move {
        for number in 0..10 {
            sender.send(number).await.unwrap();
        }
    });

    let double = service_fn(|number: u32| futures::future::ok::<_, BoxError>(2 * number));
    let answers = tokio::spawn(double.call_all(requests).map(Result::unwrap).collect::<Vec<_>>());

    let answers = finish("answers", answers).await.unwrap();
    assert_eq!(answers, Vec::from_iter((0..10).map(|number| 2 * number)), "wrong answers");
    finish("the producer", producer).await.unwrap();
}

/// A server gets all that a client has written on its streams.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn yamux_1() {
    use std::future::poll_fn;

    use futures::{AsyncReadExt, AsyncWriteExt};
    use tokio_util::compat::TokioAsyncReadCompatExt;
    use yamux::{Config, Connection, Mode};

    for _ in 0..5 {
        let (mut near, far) = tokio::io::duplex(4096);

        let server = tokio::spawn(async move {
            let mut connection = Connection::new(far.compat(), Config::default(), Mode::Server);
            let mut streams = Vec::new();
            while let Some(stream) = poll_fn(|cx| connection.poll_next_inbound(cx)).await {
                streams.push(stream.unwrap());
            }

            let mut uploads = Vec::new();
            for mut stream in streams {
                let mut upload = Vec::new();
                stream.read_to_end(&mut upload).await.unwrap();
                uploads.push(upload);
            }
            uploads.sort();
            uploads
        });

        // The client returns its end of the pipe, so that the writes of the server cannot fail.
        let client = tokio::spawn(async move {
            let mut connection = Connection::new((&mut near).compat(), Config::default(), Mode::Client);
            let mut writers = JoinSet::new();
            for byte in 0..2 {
                let mut stream = poll_fn(|cx| connection.poll_new_outbound(cx)).await.unwrap();
                writers.spawn(async move {
                    stream.write_all(&[byte; 8]).await.unwrap();
                    stream.close().await.unwrap();
                });
            }

            tokio::select! {
                _ = poll_fn(|cx| connection.poll_next_inbound(cx)) => panic!("the connection ended early"),
                _ = writers.join_all() => {}
            }

            poll_fn(|cx| connection.poll_close(cx)).await.unwrap();
            drop(connection);
            near
        });

        let _near = finish("the client", client).await.unwrap();
        assert_eq!(finish("the server", server).await.unwrap(), [[0; 8], [1; 8]], "wrong uploads");
    }
}
