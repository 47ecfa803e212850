//! Sockets on loopback, case by case, on the simulated and on the real backend.
//!
//! Not here: faults, and other nodes (`net_datagrams.rs`, `net_streams`).

use std::future::poll_fn;
use std::io::{self, ErrorKind};
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use futures::future::{join, join_all};
use futures::{AsyncReadExt, AsyncWriteExt, StreamExt};
use sim_io::net::{MAX_DATAGRAM_BYTES, SocketAddr, TcpListener, TcpStream, UdpSocket};
use sim_io::spawn;
use sim_io::time::{sleep, timeout};

use crate::backends::on_a_machine;
use crate::errors::errno;

const ANY_PORT: &str = "127.0.0.1:0";
const MOMENT: Duration = Duration::from_millis(5);

fn kind<T>(result: io::Result<T>) -> ErrorKind {
    result.err().expect("it is refused").kind()
}

async fn listening() -> (TcpListener, SocketAddr) {
    let listener = TcpListener::bind(ANY_PORT).await.expect("bound");
    let at = listener.local_addr().expect("bound");
    (listener, at)
}

/// The two ends of a stream: the client's, and the server's.
async fn connected() -> (TcpStream, TcpStream) {
    let (listener, at) = listening().await;
    let client = TcpStream::connect(at).await.expect("connected before it is accepted");
    (client, listener.accept().await.expect("accepted").0)
}

async fn bound() -> (UdpSocket, SocketAddr) {
    let socket = UdpSocket::bind(ANY_PORT).await.expect("bound");
    let at = socket.local_addr().expect("bound");
    (socket, at)
}

async fn until(mut is_so: impl FnMut(&std::task::Context<'_>) -> bool) {
    poll_fn(|cx| if is_so(cx) { Poll::Ready(()) } else { Poll::Pending }).await;
}

#[test]
fn both_ends_of_a_stream_agree_on_its_addresses() {
    on_a_machine(async |_| {
        let (listener, at) = listening().await;
        let client = TcpStream::connect(("localhost", at.port())).await.expect("connected");
        let (server, from) = listener.accept().await.expect("accepted");
        let ends = |stream: &TcpStream| (stream.local_addr().ok(), stream.peer_addr().ok());
        assert_eq!(ends(&client), (Some(from), Some(at)));
        assert_eq!(ends(&server), (Some(at), Some(from)));
        assert!(client.take_error().expect("asked").is_none());
    });
}

#[test]
fn a_port_is_taken_while_it_is_bound() {
    on_a_machine(async |_| {
        let ((_listener, stream_port), (_socket, datagram_port)) = (listening().await, bound().await);
        assert_eq!(kind(TcpListener::bind(stream_port).await), ErrorKind::AddrInUse);
        assert_eq!(kind(UdpSocket::bind(datagram_port).await), ErrorKind::AddrInUse);
        assert_eq!(kind(TcpListener::bind("127.0.0.1").await), ErrorKind::InvalidInput);
    });
}

#[test]
fn a_port_without_a_listener_refuses() {
    on_a_machine(async |_| {
        // The open stream keeps others from binding the port.
        let (_client, server) = connected().await;
        let at = server.local_addr().expect("bound");
        // A process that another test starts holds the listener until its `exec`.
        while !TcpStream::connect(at).await.is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused) {
            sleep(MOMENT).await;
        }
        assert_eq!(
            kind(TcpStream::connect_timeout(at, Duration::from_secs(60)).await),
            ErrorKind::ConnectionRefused
        );
    });
}

#[test]
fn more_bytes_than_buffers_hold_arrive_in_order() {
    on_a_machine(async |_| {
        let (mut client, mut server) = connected().await;
        let sent = (0..=250).collect::<Vec<u8>>().repeat(20_000);
        let mut received = Vec::with_capacity(sent.len());
        let sending = async {
            client.write_all(&sent).await?;
            client.close().await
        };
        let receiving = async {
            sleep(MOMENT).await;
            futures::io::copy(&mut server, &mut received).await
        };
        let (written, read) = join(sending, receiving).await;
        assert!(written.is_ok() && read.is_ok() && received == sent);
    });
}

#[test]
fn a_stream_that_is_closed_in_one_direction_goes_on_in_the_other() {
    on_a_machine(async |_| {
        let (client, mut server) = connected().await;
        let (mut reader, mut writer) = client.into_split();
        writer.write_all(b"question").await.expect("written");
        drop(writer);
        let mut text = String::new();
        server.read_to_string(&mut text).await.expect("read");
        server.write_all(b", answer").await.expect("written");
        server.close().await.expect("closed");
        assert_eq!(kind(server.write(b"more").await), ErrorKind::BrokenPipe);
        reader.read_to_string(&mut text).await.expect("read");
        assert_eq!(text, "question, answer");
    });
}

#[test]
fn a_peek_and_a_dropped_read_take_nothing() {
    on_a_machine(async |_| {
        let (mut client, mut server) = connected().await;
        let mut byte = [0];
        assert!(timeout(MOMENT, server.read(&mut byte)).await.is_err());
        assert_eq!(server.read(&mut []).await.expect("read"), 0);
        client.write_all(b"x").await.expect("written");
        drop(client);
        assert_eq!((server.peek(&mut byte).await.expect("peeked"), byte), (1, *b"x"));
        assert_eq!(server.read(&mut byte).await.expect("read"), 1);
        assert_eq!(server.read(&mut byte).await.expect("read"), 0);
    });
}

#[test]
fn an_abort_and_a_drop_with_unread_bytes_reset_the_stream() {
    on_a_machine(async |_| {
        let (mut client, server) = connected().await;
        server.abort();
        assert_eq!(kind(client.read(&mut [0]).await), ErrorKind::ConnectionReset);

        let (mut client, server) = connected().await;
        client.write_all(b"unread").await.expect("written");
        server.peek(&mut [0]).await.expect("arrived");
        drop(server);
        assert_eq!(kind(client.read(&mut [0]).await), ErrorKind::ConnectionReset);
    });
}

#[test]
fn a_connection_that_can_be_accepted_stays_until_it_is() {
    on_a_machine(async |_| {
        let (listener, at) = listening().await;
        assert!(timeout(MOMENT, until(|cx| listener.can_accept(cx))).await.is_err());
        let client = TcpStream::connect(at).await.expect("connected");
        until(|cx| listener.can_accept(cx)).await;
        until(|cx| listener.can_accept(cx)).await;
        let server = listener.incoming().next().await.expect("it never ends").expect("accepted");
        assert_eq!(server.peer_addr().ok(), client.local_addr().ok());
    });
}

#[test]
fn several_tasks_wait_at_one_listener() {
    on_a_machine(async |_| {
        let (listener, at) = listening().await;
        let listener = Rc::new(listener);
        let accept = |listener: Rc<TcpListener>| spawn(async move { listener.accept().await.is_ok() });
        let tasks = [(); 3].map(|()| accept(listener.clone()));
        sleep(MOMENT).await;
        let _clients = join_all([(); 3].map(|()| TcpStream::connect(at))).await;
        assert_eq!(join_all(tasks).await, [Ok(true), Ok(true), Ok(true)]);
    });
}

#[test]
fn several_tasks_wait_at_one_datagram_socket() {
    on_a_machine(async |_| {
        let (socket, at) = bound().await;
        let socket = Rc::new(socket);
        let receive = |socket: Rc<UdpSocket>| spawn(async move { socket.recv().await.is_ok() });
        let tasks = [(); 3].map(|()| receive(socket.clone()));
        for _ in 0..3 {
            sleep(MOMENT).await;
            socket.try_send_to(b"", at).expect("sent");
        }
        assert_eq!(join_all(tasks).await, [Ok(true), Ok(true), Ok(true)]);
    });
}

#[test]
fn a_datagram_is_sent_at_once_and_cut_off_at_the_end_of_the_buffer() {
    on_a_machine(async |_| {
        let ((sender, from), (receiver, to)) = (bound().await, bound().await);
        let mut buffer = [0; 4];
        assert_eq!(kind(receiver.try_recv_from(&mut buffer)), ErrorKind::WouldBlock);
        assert_eq!(sender.try_send_to(b"too long", to).expect("sent"), 8);
        assert_eq!(receiver.recv_from(&mut buffer).await.expect("received"), (4, from));
        assert_eq!(&buffer, b"too ");
        sender.send_to(b"next", to).await.expect("sent");
        until(|cx| receiver.can_receive(cx)).await;
        assert_eq!(receiver.try_recv_from(&mut buffer).expect("it is there"), (4, from));
        assert_eq!(&buffer, b"next");
    });
}

#[test]
fn the_largest_datagram_arrives_whole_and_a_larger_one_is_refused() {
    on_a_machine(async |_| {
        let (socket, at) = bound().await;
        let bytes = vec![7; MAX_DATAGRAM_BYTES + 1];
        assert_eq!(errno(&socket.send_to(&bytes, at).await.expect_err("too long")), Some(libc::EMSGSIZE));
        socket.send_to(&bytes[1..], at).await.expect("sent");
        let mut buffer = b"replaced".to_vec();
        assert_eq!(poll_fn(|cx| socket.poll_recv_into(cx, &mut buffer)).await.expect("received"), at);
        assert!(buffer == bytes[1..]);
    });
}
