//! Limits that a process sets for itself: open files, and the time for which a stream may stay unacknowledged.

use std::future::pending;
use std::io::{self, ErrorKind};
use std::time::Duration;

use futures::{AsyncReadExt, AsyncWriteExt};
use sim_io::fs::{self, File};
use sim_io::net::{Net, NetConfig, TcpListener, TcpStream, addr_of};
use sim_runtime::time::{Instant, sleep, timeout};
use sim_runtime::{Handle, NodeId, Options, World};

use crate::errors::errno;

const SERVER: NodeId = NodeId(1);

/// Runs `client` on the host, with a stream to a server that reads nothing.
fn connected<T: 'static>(client: impl AsyncFnOnce(TcpStream) -> T + 'static) -> T {
    let mut world = World::new(1, Options::default());
    world.handle().device::<Net>().configure(NetConfig::reliable());
    let server = world.handle().add_node("server", || async {
        let _listener = TcpListener::bind(addr_of(SERVER, 80)).await.expect("the port is free");
        pending::<()>().await;
    });
    world.handle().boot(server);
    let outcome = world.run(async move {
        sleep(Duration::from_secs(1)).await;
        client(TcpStream::connect(addr_of(SERVER, 80)).await.expect("it listens")).await
    });
    outcome.expect("it comes to its end")
}

fn has_too_many_files<T>(result: io::Result<T>) -> bool {
    result.is_err_and(|error| errno(&error) == Some(libc::EMFILE))
}

#[test]
fn files_and_streams_share_the_limit_of_open_files() {
    connected(async |_earlier| {
        let listener = TcpListener::bind(addr_of(NodeId::HOST, 80)).await.expect("the port is free");
        fs::limit_open_files(2);
        let _file = File::create("/a").await.expect("the first");
        let stream = TcpStream::connect(addr_of(SERVER, 80)).await.expect("the second");
        assert!(has_too_many_files(File::open("/a").await));
        assert!(has_too_many_files(TcpStream::connect(addr_of(SERVER, 80)).await));
        assert!(has_too_many_files(listener.accept().await));
        assert!(has_too_many_files(fs::read_dir("/").await) && has_too_many_files(fs::sync_dir("/").await));
        drop(stream);
        File::open("/a").await.expect("one is free again");
    });
}

#[test]
fn the_user_timeout_ends_a_stream_whose_data_is_not_acknowledged() {
    let ends_after = |limit: Option<Duration>, is_cut: bool| {
        connected(async move |mut stream| {
            stream.set_user_timeout(limit).expect("it is simulated");
            if is_cut {
                Handle::current().device::<Net>().cut(NodeId::HOST, SERVER);
            }
            let began = Instant::now();
            stream.write_all(b"hello").await.expect("it fits the buffer");
            let read = timeout(Duration::from_secs(60), stream.read(&mut [0])).await.ok()?;
            assert_eq!(read.map_err(|error| error.kind()), Err(ErrorKind::TimedOut));
            Some(began.elapsed().as_secs())
        })
    };
    let limit = Some(Duration::from_millis(5_500));
    assert_eq!(
        [ends_after(limit, true), ends_after(limit, false), ends_after(None, true)],
        [Some(5), None, None]
    );
}
