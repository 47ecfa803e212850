//! Shows each bug of a current crate in `results/async_bugs.md` on plain tokio, without faultrun.
//!
//! Each test asserts the faulty behaviour of the pinned release, so it fails once that bug is fixed.
//! The tests force their order: they poll by hand, or act before the only thread runs a spawned task.

mod async_singleflight {
    use std::future::pending;
    use std::pin::pin;
    use std::sync::atomic::{AtomicU32, Ordering::SeqCst};

    use async_singleflight::DefaultGroup;
    use futures::{TryFutureExt, channel::oneshot, poll};
    use tokio::task::coop::{consume_budget, has_budget_remaining, unconstrained};

    #[tokio::test]
    async fn two_operations_for_one_key_are_in_flight() {
        let group = DefaultGroup::<()>::new();
        let in_flight = AtomicU32::new(0);
        let endless_operation = || async {
            in_flight.fetch_add(1, SeqCst);
            pending().await
        };

        // `unconstrained` stands for another task, which has its own budget.
        let (finish, finished) = oneshot::channel();
        let mut first = pin!(unconstrained(group.work("key", finished.map_err(drop))));
        assert!(poll!(&mut first).is_pending());

        // Without budget, the second caller gets the lock of the map, and yields before it looks inside.
        while has_budget_remaining() {
            consume_budget().await;
        }
        let mut second = pin!(group.work("key", endless_operation()));
        assert!(poll!(&mut second).is_pending());

        // The first operation ends, and its caller waits for the lock to remove the key.
        finish.send(()).unwrap();
        assert!(poll!(&mut first).is_pending());

        // The second caller starts its operation, and the first one removes the entry of that operation.
        assert!(poll!(unconstrained(&mut second)).is_pending());
        assert_eq!(first.await, Ok(()));

        let mut third = pin!(unconstrained(group.work("key", endless_operation())));
        assert!(poll!(&mut third).is_pending());
        assert_eq!(in_flight.load(SeqCst), 2);
    }
}

mod deadpool {
    use std::pin::pin;

    use deadpool::managed::{Manager, Metrics, Pool, PoolError, RecycleResult};
    use futures::{FutureExt, poll};

    struct FakeSource;

    impl Manager for FakeSource {
        type Type = ();
        type Error = ();

        async fn create(&self) -> Result<(), ()> {
            Ok(())
        }

        async fn recycle(&self, _: &mut (), _: &Metrics) -> RecycleResult<()> {
            Ok(())
        }
    }

    #[tokio::test]
    async fn a_shrunk_pool_exceeds_its_limit() {
        let pool = Pool::<FakeSource>::builder(FakeSource).max_size(2).build().unwrap();
        pool.resize(1);

        let _first = pool.get().await.unwrap();
        let _second = pool.get().now_or_never().expect("the pool keeps its limit").unwrap();

        assert_eq!(pool.status().max_size, 1);
        assert_eq!(pool.status().size, 2);
    }

    #[tokio::test]
    async fn a_closed_pool_keeps_an_idle_object() {
        let pool = Pool::<FakeSource>::builder(FakeSource).max_size(1).build().unwrap();
        let object = pool.get().await.unwrap();
        let mut waiter = pin!(pool.get());
        assert!(poll!(&mut waiter).is_pending());

        drop(object);
        pool.close();

        assert!(matches!(waiter.await, Err(PoolError::Closed)));
        assert_eq!(pool.status().size, 1);
    }
}

mod kameo {
    use futures::FutureExt;
    use kameo::{error::Infallible, prelude::*};

    struct Echo;

    impl Actor for Echo {
        type Args = Self;
        type Error = Infallible;

        async fn on_start(echo: Self, _: ActorRef<Self>) -> Result<Self, Infallible> {
            Ok(echo)
        }
    }

    impl Message<u32> for Echo {
        type Reply = u32;

        async fn handle(&mut self, request: u32, _: &mut Context<Self, u32>) -> u32 {
            request
        }
    }

    #[tokio::test]
    async fn startup_never_ends_after_an_early_stop() {
        let actor = Echo::spawn(Echo);
        actor.stop_gracefully().await.unwrap();

        // The reason is `Normal` only if `on_start` has succeeded.
        let reason = actor.wait_for_shutdown_result().await.unwrap();
        assert!(matches!(reason, ActorStopReason::Normal));
        assert!(actor.wait_for_startup().now_or_never().is_none());
    }

    #[tokio::test]
    async fn startup_never_ends_after_a_full_mailbox() {
        let actor = Echo::spawn_with_mailbox(Echo, mailbox::bounded(1));
        actor.tell(1).await.unwrap();

        assert_eq!(actor.ask(2).await.unwrap(), 2);
        assert!(actor.wait_for_startup().now_or_never().is_none());
    }
}

mod ractor {
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU32, Ordering::SeqCst};

    use ractor::{Actor, ActorProcessingErr, ActorRef, ActorRuntime, SpawnErr};

    struct Counter(Arc<AtomicU32>);

    impl Actor for Counter {
        type Msg = ();
        type State = ();
        type Arguments = ();

        async fn pre_start(&self, _: ActorRef<()>, _: ()) -> Result<(), ActorProcessingErr> {
            Ok(())
        }

        async fn handle(&self, _: ActorRef<()>, _: (), _: &mut ()) -> Result<(), ActorProcessingErr> {
            self.0.fetch_add(1, SeqCst);
            Ok(())
        }
    }

    #[tokio::test]
    async fn an_early_drain_loses_an_accepted_message() {
        let handled = Arc::new(AtomicU32::new(0));
        let (actor, startup) = ActorRuntime::spawn_instant(None, Counter(handled.clone()), ()).unwrap();

        actor.cast(()).unwrap();
        actor.drain_and_wait(None).await.unwrap();

        assert_eq!(handled.load(SeqCst), 0);
        assert!(matches!(startup.await.unwrap(), Err(SpawnErr::ActorAlreadyStarted)));
    }
}

mod remoc {
    use std::pin::pin;

    use futures::{StreamExt, channel::mpsc, poll};
    use remoc::chmux::{Cfg, ChMux};
    use tokio::{spawn, task::yield_now};

    #[tokio::test]
    async fn a_port_opens_after_terminate() {
        let (near_sink, far_stream) = mpsc::channel(0);
        let (far_sink, near_stream) = mpsc::channel(0);
        let near = ChMux::new(Cfg::default(), near_sink, near_stream.map(Ok::<_, std::io::Error>));
        let far = ChMux::new(Cfg::default(), far_sink, far_stream.map(Ok::<_, std::io::Error>));
        let (near, far) = tokio::join!(near, far);
        let (near_multiplexer, client, _near_listener) = near.unwrap();
        let (far_multiplexer, _far_client, _far_listener) = far.unwrap();
        spawn(far_multiplexer.run());

        client.terminate();

        // The multiplexer gets its next turn only when the request is queued too.
        let mut port = pin!(client.connect_port());
        assert!(poll!(&mut port).is_pending());
        yield_now().await;
        spawn(near_multiplexer.run());

        assert!(port.await.is_ok());
    }
}

mod yamux {
    use std::io::ErrorKind;
    use std::pin::Pin;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
    use std::task::{Context, Wake, Waker};

    use futures::{AsyncRead, AsyncWriteExt, future::poll_fn};
    use tokio_util::compat::TokioAsyncReadCompatExt;
    use yamux::{Config, Connection, ConnectionError, Mode};

    #[derive(Default)]
    struct FakeTask {
        is_woken: AtomicBool,
    }

    impl Wake for FakeTask {
        fn wake(self: Arc<Self>) {
            self.is_woken.store(true, SeqCst);
        }
    }

    #[tokio::test]
    async fn close_does_not_wake_a_reader() {
        let (client_pipe, _server_pipe) = tokio::io::duplex(1024);
        let mut client = Connection::new(client_pipe.compat(), Config::default(), Mode::Client);
        let mut stream = poll_fn(|cx| client.poll_new_outbound(cx)).await.unwrap();

        let reader = Arc::new(FakeTask::default());
        let waker = Waker::from(reader.clone());
        let mut read = || Pin::new(&mut stream).poll_read(&mut Context::from_waker(&waker), &mut [0; 8]);
        assert!(read().is_pending());

        poll_fn(|cx| client.poll_close(cx)).await.unwrap();
        drop(client);

        assert!(!reader.is_woken.load(SeqCst));
        assert!(read().is_ready(), "only the wake-up is missing");
    }

    #[tokio::test]
    async fn the_peer_of_a_clean_close_loses_data() {
        let (client_pipe, server_pipe) = tokio::io::duplex(1024);
        let mut client = Connection::new(client_pipe.compat(), Config::default(), Mode::Client);
        let mut server = Connection::new(server_pipe.compat(), Config::default(), Mode::Server);

        let mut stream = poll_fn(|cx| client.poll_new_outbound(cx)).await.unwrap();
        stream.write_all(b"data").await.unwrap();
        stream.close().await.unwrap();
        poll_fn(|cx| client.poll_close(cx)).await.unwrap();

        // The data is in the pipe, but the server first writes a ping.
        let first = poll_fn(|cx| server.poll_next_inbound(cx)).await;
        assert!(
            matches!(first, Some(Err(ConnectionError::Io(error))) if error.kind() == ErrorKind::BrokenPipe)
        );
        assert!(poll_fn(|cx| server.poll_next_inbound(cx)).await.is_none());
    }
}
