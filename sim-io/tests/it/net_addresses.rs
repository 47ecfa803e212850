//! Addresses: how programs may write them, what 127.0.0.1 and 0.0.0.0 mean, and the numbers of errors. Each case quotes the
//! rule of Linux.

use std::future::Future;
use std::io;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::time::Duration;

use futures::io::{AsyncReadExt, AsyncWriteExt};
use sim_io::net::{Net, NetConfig, TcpListener, TcpStream, ToSocketAddrs, UdpSocket, addr_of};
use sim_runtime::time::{sleep, timeout};
use sim_runtime::{NodeId, Options, World};

use crate::errors::errno;

/// Plays `scene` on the host, beside a node "db" that greets whoever connects to its port 80.
fn play<F: Future<Output = ()> + 'static>(scene: F) {
    let mut world = World::new(1, Options::default());
    let handle = world.handle();
    handle.device::<Net>().configure(NetConfig::reliable());
    let db = handle.add_node("db", || async {
        let listener = TcpListener::bind("0.0.0.0:80").await.expect("the port is free");
        while let Ok((mut stream, _)) = listener.accept().await {
            stream.write_all(b"db").await.expect("the client lives");
        }
    });
    handle.boot(db);
    let played = world.run(async {
        sleep(Duration::from_millis(1)).await;
        scene.await;
    });
    assert_eq!(world.report().findings.failures, []);
    played.expect("the scene comes to its end");
}

fn number<T>(result: io::Result<T>) -> Option<i32> {
    errno(&result.err().expect("it is refused"))
}

async fn greeting(addr: impl ToSocketAddrs) -> io::Result<String> {
    let mut text = String::new();
    TcpStream::connect(addr).await?.read_to_string(&mut text).await?;
    Ok(text)
}

/// `std::net::ToSocketAddrs`: text, a pair of host and port, an address, several addresses that are tried in turn. Names
/// are looked up as in a network where each machine is known by its name.
#[test]
fn an_address_is_written_as_for_std_and_tokio() {
    play(async {
        let db = SocketAddr::from(([10, 0, 0, 1], 80));
        assert_eq!(addr_of(NodeId(1), 80), db);
        let nobody = SocketAddr::from(([10, 0, 0, 1], 81));
        assert_eq!(greeting("10.0.0.1:80").await.expect("text"), "db");
        assert_eq!(greeting(String::from("10.0.0.1:80")).await.expect("a string"), "db");
        assert_eq!(greeting(&String::from("db:80")).await.expect("a name"), "db");
        assert_eq!(greeting("n1:80").await.expect("a number"), "db");
        assert_eq!(greeting(("10.0.0.1", 80)).await.expect("a pair"), "db");
        assert_eq!(greeting((String::from("db"), 80)).await.expect("a pair"), "db");
        assert_eq!(greeting((IpAddr::from([10, 0, 0, 1]), 80)).await.expect("a pair"), "db");
        assert_eq!(greeting((Ipv4Addr::new(10, 0, 0, 1), 80)).await.expect("a pair"), "db");
        assert_eq!(greeting(([10, 0, 0, 1], 80)).await.expect("a pair"), "db");
        assert_eq!(greeting(db).await.expect("an address"), "db");
        assert_eq!(greeting(&[nobody, db][..]).await.expect("the second works"), "db");
        for invalid in ["10.0.0.1", "10.0.0.1:port", ""] {
            let error = greeting(invalid).await.expect_err("no address");
            assert_eq!(error.kind(), io::ErrorKind::InvalidInput, "{invalid}");
        }
        let unknown = greeting("cache:80").await.expect_err("no such node").to_string();
        assert!(unknown.contains("\"cache\""), "{unknown}");
        assert_eq!(greeting(&[][..]).await.expect_err("none").kind(), io::ErrorKind::InvalidInput);
    });
}

/// ip(7): "INADDR_LOOPBACK (127.0.0.1) always refers to the local host via the loopback device; INADDR_ANY (0.0.0.0) means
/// any address for socket binding".
#[test]
fn localhost_is_the_own_node_for_streams() {
    play(async {
        for (bound, reached) in [
            ("127.0.0.1:80", "127.0.0.1:80"),
            ("localhost:80", "localhost:80"),
            ("0.0.0.0:80", "127.0.0.1:80"),
        ] {
            let listener = TcpListener::bind(bound).await.expect("the port is free");
            let client = TcpStream::connect(reached).await.expect("it listens");
            let (server, from) = listener.accept().await.expect("one waits");
            let local = client.local_addr().expect("bound");
            assert!(local.ip().is_loopback() && from == local, "{bound}: {from}, {local}");
            let here = SocketAddr::from(([127, 0, 0, 1], 80));
            assert_eq!([client.peer_addr(), server.local_addr()].map(|addr| addr.expect("open")), [here; 2]);
        }
        let other = greeting("127.0.0.1:80").await;
        assert_eq!(number(other), Some(libc::ECONNREFUSED), "the port 80 of db is another");
    });
}

#[test]
fn localhost_is_the_own_node_for_datagrams() {
    play(async {
        let server = UdpSocket::bind("127.0.0.1:53").await.expect("the port is free");
        let client = UdpSocket::bind("0.0.0.0:0").await.expect("a port is free");
        for to in ["127.0.0.1:53", "localhost:53", "0.0.0.0:53"] {
            client.send_to(to.as_bytes(), to).await.expect("it leaves");
            let (received, from) = server.recv().await.expect("alive");
            let port = client.local_addr().expect("bound").port();
            assert_eq!((received, from), (to.into(), SocketAddr::from(([127, 0, 0, 1], port))));
            server.send_to(b"answer", from).await.expect("it leaves");
            assert_eq!(client.recv().await.expect("alive").1, server.local_addr().expect("bound"));
        }
        let own = UdpSocket::bind(addr_of(NodeId::HOST, 54)).await.expect("the port is free");
        client.send_to(b"to the own address", addr_of(NodeId::HOST, 54)).await.expect("it leaves");
        let (_, from) = own.recv().await.expect("alive");
        assert_eq!(from.ip(), addr_of(NodeId::HOST, 0).ip());
    });
}

/// ip(7): a socket that is bound to a local address receives "only packets destined to this address". A server that is bound
/// to 127.0.0.1 by mistake is reached in a test on one machine, and nowhere else.
#[test]
fn what_is_bound_to_one_address_is_not_reached_at_the_other() {
    play(async {
        let here = TcpListener::bind("127.0.0.1:80").await.expect("the port is free");
        assert_eq!(number(TcpStream::connect(addr_of(NodeId::HOST, 80)).await), Some(libc::ECONNREFUSED));
        let there = TcpListener::bind(addr_of(NodeId::HOST, 80)).await.expect("the other address is free");
        let both = TcpListener::bind("0.0.0.0:80").await;
        assert_eq!(number(both), Some(libc::EADDRINUSE));
        drop(here);
        assert_eq!(number(TcpStream::connect("127.0.0.1:80").await), Some(libc::ECONNREFUSED));
        drop(there);

        let here = UdpSocket::bind("127.0.0.1:53").await.expect("the port is free");
        let there = UdpSocket::bind(addr_of(NodeId::HOST, 53)).await.expect("the other address is free");
        let both = UdpSocket::bind("0.0.0.0:53").await;
        assert_eq!(number(both), Some(libc::EADDRINUSE));
        let client = UdpSocket::bind("0.0.0.0:0").await.expect("a port is free");
        client.send_to(b"here", "127.0.0.1:53").await.expect("it leaves");
        client.send_to(b"there", addr_of(NodeId::HOST, 53)).await.expect("it leaves");
        assert_eq!(here.recv().await.expect("alive").0, b"here");
        assert_eq!(there.recv().await.expect("alive").0, b"there");
        assert!(timeout(Duration::from_millis(50), here.recv()).await.is_err());
    });
}

/// connect(2), bind(2), sendto(2).
#[test]
fn errors_have_the_numbers_of_the_operating_system() {
    play(async {
        assert_eq!(number(TcpStream::connect("10.0.0.1:81").await), Some(libc::ECONNREFUSED));
        assert_eq!(number(TcpStream::connect("192.168.0.1:80").await), Some(libc::ENETUNREACH));
        assert_eq!(number(TcpStream::connect("[::1]:80").await), Some(libc::EADDRNOTAVAIL), "no IPv6");
        let patience = Duration::from_millis(10);
        let silence = TcpStream::connect_timeout("10.0.3.200:80", patience).await;
        assert_eq!(number(silence), Some(libc::ETIMEDOUT));
        assert_eq!(number(TcpListener::bind("10.0.0.1:80").await), Some(libc::EADDRNOTAVAIL));
        let taken = TcpListener::bind("0.0.0.0:80").await.expect("the port is free");
        assert_eq!(number(TcpListener::bind("0.0.0.0:80").await), Some(libc::EADDRINUSE));

        let mut client = TcpStream::connect("localhost:80").await.expect("it listens");
        drop(taken);
        sleep(Duration::from_millis(10)).await;
        assert_eq!(number(client.read(&mut [0]).await), Some(libc::ECONNRESET));
        assert_eq!(number(client.write(b"x").await), Some(libc::EPIPE));
        assert_eq!(number(client.close().await), Some(libc::ENOTCONN));

        let socket = UdpSocket::bind("127.0.0.1:0").await.expect("a port is free");
        assert_eq!(number(socket.send_to(b"x", "10.0.0.1:80").await), Some(libc::EINVAL), "from 127.0.0.1");
        assert_eq!(number(socket.send_to(b"x", "localhost:0").await), Some(libc::EINVAL));
        assert_eq!(number(socket.send_to(&[0; 70_000], "localhost:1").await), Some(libc::EMSGSIZE));
        assert_eq!(number(socket.try_recv_from(&mut [0])), Some(libc::EAGAIN));
    });
}
