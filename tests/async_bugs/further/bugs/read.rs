//! Tests whose causes were known while the search was tuned.
#![allow(unused_imports, reason = "each workspace has only some of the tests")]

use std::future::poll_fn;
use std::io;

use bytes::Bytes;
use tokio::io::duplex;
use tokio::task::{JoinHandle, JoinSet, yield_now};
use tokio::time::sleep;

use super::{MS, finish, tasks};

/// Shares a value among tasks without a clone for each.
#[cfg(feature = "first")]
fn leak<T>(value: T) -> &'static T {
    Box::leak(Box::new(value))
}

type H2Client = h2::client::SendRequest<Bytes>;

/// Connects to a new server that reads each request to its end and answers it. Also returns the task that
/// drives the client's connection.
async fn h2_connect(max_streams: u32) -> (H2Client, JoinHandle<Result<(), h2::Error>>) {
    let (near, far) = duplex(1 << 20);

    tokio::spawn(async move {
        let handshake = h2::server::Builder::new().max_concurrent_streams(max_streams).handshake(far);
        let mut server: h2::server::Connection<_, Bytes> = handshake.await.unwrap();

        while let Some(Ok((request, mut respond))) = server.accept().await {
            tokio::spawn(async move {
                let mut body = request.into_body();

                while let Some(chunk) = body.data().await {
                    body.flow_control().release_capacity(chunk?.len())?;
                }

                respond.send_response(http::Response::new(()), true).map(drop)
            });
        }
    });

    let (client, connection) = h2::client::handshake(near).await.unwrap();
    (client, tokio::spawn(connection))
}

/// Posts `size` bytes, as fast as flow control allows.
async fn h2_post(client: H2Client, size: usize) {
    let mut client = client.ready().await.unwrap();
    let request = http::Request::post("http://localhost/").body(()).unwrap();
    let (response, mut stream) = client.send_request(request, size == 0).unwrap();
    let mut rest = Bytes::from(vec![0; size]);

    while !rest.is_empty() {
        stream.reserve_capacity(rest.len());
        let granted = poll_fn(|cx| stream.poll_capacity(cx)).await.unwrap().unwrap();
        let chunk = rest.split_to(granted.min(rest.len()));
        stream.send_data(chunk, rest.is_empty()).unwrap();
    }

    assert_eq!(response.await.unwrap().status(), 200);
}

/// Uploads end, also if there are more of them than the server takes at a time.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn h2_capacity() {
    let (client, _connection) = h2_connect(1).await;

    // After one answer, the client knows the limit of the server.
    finish("the first request", h2_post(client.clone(), 0)).await;

    let uploads = tasks(6, |_| {
        let client = client.clone();

        async move {
            for _ in 0..3 {
                h2_post(client.clone(), 20_000).await;
            }
        }
    });

    finish("uploads", uploads.join_all()).await;
}

/// An actor stays in its group while other members come and go.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn ractor_group() {
    use ractor::{Actor, ActorProcessingErr, ActorRef, pg};

    struct Member;

    impl Actor for Member {
        type Msg = ();
        type State = ();
        type Arguments = ();

        async fn pre_start(&self, _: ActorRef<()>, (): ()) -> Result<(), ActorProcessingErr> {
            Ok(())
        }
    }

    let users = tasks(3, |_| async {
        let group = "members".to_owned();

        for _ in 0..5 {
            let (actor, stopped) = Actor::spawn(None, Member, ()).await.unwrap();
            pg::join(group.clone(), vec![actor.get_cell()]);
            yield_now().await;

            let listed = pg::get_members(&group).contains(&actor.get_cell());
            actor.stop(None);
            stopped.await.unwrap();
            assert!(listed, "a running actor is missing from its group");
        }
    });

    finish("users", users.join_all()).await;
}

/// A cache of services holds exactly the endpoints that were added and not removed.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn tower_evict() {
    use tower::ready_cache::ReadyCache;

    enum Change {
        Insert((u32, u32, u32)),
        Remove((u32, u32, u32)),
    }

    let (sender, mut updates) = tokio::sync::mpsc::unbounded_channel::<Vec<Change>>();

    let balancer = tokio::spawn(async move {
        let service = tower::service_fn(|(): ()| async { io::Result::Ok(()) });
        let mut cache = ReadyCache::<_, _, ()>::default();

        while let Some(changes) = updates.recv().await {
            for change in changes {
                match change {
                    Change::Insert(key) => cache.push(key, service),
                    Change::Remove(key) => assert!(cache.evict(&key), "an unknown endpoint"),
                }
            }

            poll_fn(|cx| cache.poll_pending(cx)).await.unwrap();
        }

        cache.ready_len()
    });

    // Each update adds ten endpoints, of which only two stay.
    let sources = tasks(2, |source| {
        let sender = sender.clone();

        async move {
            for round in 0..10 {
                let added = (0..10).map(|index| Change::Insert((source, round, index)));
                let removed = (2..10).map(|index| Change::Remove((source, round, index)));
                _ = sender.send(added.chain(removed).collect());
                yield_now().await;
            }
        }
    });

    drop(sender);
    finish("sources", sources.join_all()).await;
    assert_eq!(finish("the balancer", balancer).await.unwrap(), 40, "wrong number of endpoints");
}

/// A receive that is kept but no longer polled does not block another receiver, given a message for each.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn async_channel_idle() {
    for _ in 0..5 {
        let (sender, receiver) = async_channel::unbounded();
        let receiver = leak(receiver);

        // If this reader stops waiting, it keeps its future for later.
        let impatient = tokio::spawn(async move {
            let mut receive = receiver.recv();
            crate::cancellable(&mut receive).await.is_none().then_some(receive)
        });
        let patient = tokio::spawn(receiver.recv());

        for message in 0..2 {
            sleep(MS).await;
            sender.send(message).await.unwrap();
        }

        finish("the patient reader", patient).await.unwrap().unwrap();
        finish("the impatient reader", impatient).await.unwrap();
    }
}

/// A weak sender that can be upgraded keeps the channel open.
#[cfg(feature = "second")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn async_channel_weak() {
    for _ in 0..20 {
        let (sender, _receiver) = async_channel::unbounded();

        let mut users = tasks(3, |_| {
            let weak = sender.downgrade();

            async move {
                for _ in 0..3 {
                    if let Some(sender) = weak.upgrade() {
                        assert!(sender.send(()).await.is_ok(), "an upgraded sender has a closed channel");
                    }

                    yield_now().await;
                }
            }
        });

        users.spawn(async move { sender.send(()).await.unwrap() });
        finish("users", users.join_all()).await;
    }
}

/// Tasks take turns with an owned permit.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn async_lock_spin() {
    let semaphore = leak(std::sync::Arc::new(async_lock::Semaphore::new(1)));
    let inside = leak(tokio::sync::Mutex::new(()));

    let users = tasks(3, |_| async move {
        for _ in 0..3 {
            let _permit = semaphore.acquire_arc().await;
            let _inside = inside.try_lock().expect("two holders at once");
            sleep(MS).await;
        }
    });

    finish("users", users.join_all()).await;
}

struct Database;

struct Connection {
    broken: bool,
}

#[async_trait::async_trait]
impl bb8::ManageConnection for Database {
    type Connection = Connection;
    type Error = io::Error;

    async fn connect(&self) -> io::Result<Connection> {
        sleep(MS).await;
        Ok(Connection { broken: false })
    }

    async fn is_valid(&self, _: &mut Connection) -> io::Result<()> {
        Ok(())
    }

    fn has_broken(&self, connection: &mut Connection) -> bool {
        connection.broken
    }
}

/// A busy pool keeps its connection while callers give up.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn bb8_deadlock() {
    let builder = bb8::Pool::builder().max_size(1).min_idle(Some(1)).connection_timeout(2 * MS);
    let pool = builder.build(Database).await.unwrap();

    let users = tasks(4, |_| {
        let pool = pool.clone();

        async move {
            for _ in 0..5 {
                if let Some(Ok(_connection)) = crate::cancellable(pool.get()).await {
                    sleep(MS).await;
                }
            }
        }
    });

    finish("users", users.join_all()).await;
    assert_eq!(pool.state().idle_connections, 1, "the connection is lost");
}

/// A pool with one user needs one connection, also if connections break.
#[cfg(feature = "second")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn bb8_surplus() {
    let pool = bb8::Pool::builder().max_size(4).build(Database).await.unwrap();

    let user = tokio::spawn(async move {
        for round in 0..9 {
            let mut connection = pool.get().await.unwrap();
            sleep(MS).await;
            assert_eq!(pool.state().connections, 1, "more connections than users");
            connection.broken = round % 3 == 2;
        }
    });

    finish("the user", user).await.unwrap();
}

/// All receivers end when the sender is gone.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn flume_disconnect() {
    for _ in 0..20 {
        let (sender, receiver) = flume_disconnect::unbounded();

        let mut users = tasks(3, |_| {
            let receiver = receiver.clone();

            async move {
                while let Ok(message) = receiver.recv_async().await {
                    assert!(message < 3, "a message that was not sent");
                }
            }
        });

        users.spawn(async move {
            for message in 0..3 {
                yield_now().await;
                sender.send(message).unwrap();
            }
        });

        finish("receivers", users.join_all()).await;
    }
}

/// A message arrives, also if its sender is dropped at once.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn flume_last() {
    let ask = |answer: u32| {
        let (sender, receiver) = flume_last::bounded(1);
        tokio::spawn(async move { sender.send_async(answer).await });
        receiver.into_recv_async()
    };

    let askers = tasks(2, |_| async move {
        for _ in 0..10 {
            let answers = tokio::join!(ask(1), ask(2), ask(3));
            assert_eq!(answers, (Ok(1), Ok(2), Ok(3)), "an answer is lost");
        }
    });

    finish("askers", askers.join_all()).await;
}

/// A connection closes when its last user is gone.
#[cfg(feature = "second")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn h2_close() {
    for _ in 0..10 {
        let (client, connection) = h2_connect(10).await;
        let users = tasks(2, |_| h2_post(client.clone(), 0));

        drop(client);
        finish("requests", users.join_all()).await;
        finish("the connection", connection).await.unwrap().unwrap();
    }
}

/// Requests with streamed bodies end, also if there are more of them than the server takes at a time.
#[cfg(feature = "first")]
#[crate::test(flavor = "multi_thread", worker_threads = 2)]
async fn hyper_dispatch() {
    use hyper::{Body, Request, Response, body::to_bytes};

    #[derive(Clone)]
    struct Spawner;

    impl<F: Future<Output: Send> + Send + 'static> hyper::rt::Executor<F> for Spawner {
        fn execute(&self, future: F) {
            tokio::spawn(future);
        }
    }

    let (near, far) = duplex(1 << 20);

    let echo = hyper::service::service_fn(|request: Request<Body>| async {
        to_bytes(request.into_body()).await.map(|body| Response::new(Body::from(body)))
    });
    let mut server = hyper::server::conn::Http::new().with_executor(Spawner);
    tokio::spawn(server.http2_only(true).http2_max_concurrent_streams(1).serve_connection(far, echo));

    let handshake = hyper::client::conn::Builder::new().executor(Spawner).http2_only(true).handshake(near);
    let (client, connection) = handshake.await.unwrap();
    let client = leak(tokio::sync::Mutex::new(client));
    tokio::spawn(connection);

    let post = move || async move {
        let (mut upload, body) = Body::channel();

        let response = {
            let mut client = client.lock().await;
            poll_fn(|cx| client.poll_ready(cx)).await.unwrap();
            client.send_request(Request::post("http://localhost/").body(body).unwrap())
        };

        yield_now().await;
        upload.send_data("text".into()).await.unwrap();
        drop(upload);
        assert_eq!(to_bytes(response.await.unwrap()).await.unwrap(), "text");
    };

    // After one answer, the client knows the limit of the server.
    finish("the first request", post()).await;

    let users = tasks(3, |_| async move {
        for _ in 0..3 {
            post().await;
        }
    });

    finish("requests", users.join_all()).await;
}

/// A supervisor stops, also while its child asks it something.
#[cfg(feature = "second")]
#[crate::test]
async fn kameo_stop() {
    use kameo::error::Infallible;
    use kameo::prelude::*;

    struct Parent;
    #[derive(Clone)]
    struct Child(ActorRef<Parent>);

    impl Actor for Parent {
        type Args = Self;
        type Error = Infallible;

        async fn on_start(parent: Self, _: ActorRef<Self>) -> Result<Self, Infallible> {
            Ok(parent)
        }
    }

    impl Actor for Child {
        type Args = Self;
        type Error = Infallible;

        async fn on_start(child: Self, _: ActorRef<Self>) -> Result<Self, Infallible> {
            Ok(child)
        }
    }

    impl Message<()> for Parent {
        type Reply = ();

        async fn handle(&mut self, (): (), _: &mut Context<Self, ()>) {}
    }

    impl Message<()> for Child {
        type Reply = ();

        async fn handle(&mut self, (): (), _: &mut Context<Self, ()>) {
            // A parent that has stopped answers with an error.
            let _ = self.0.ask(()).await;
        }
    }

    let parent = Parent::spawn(Parent);
    let child = Child::supervise(&parent, Child(parent.clone())).spawn().await;
    child.wait_for_startup().await;

    child.tell(()).await.unwrap();
    parent.stop_gracefully().await.unwrap();
    finish("the parent", parent.wait_for_shutdown()).await;
}
