//! The claims of the sections "Cancel safety": a future is dropped while it waits, or after its wake.

use std::path::{Path, PathBuf};
use std::pin::Pin;

use futures::{AsyncReadExt, AsyncWriteExt, FutureExt, poll};
use sim_io::fs::{self, Disks, File};
use sim_io::net::{TcpListener, TcpStream, UdpSocket};
use sim_io::time::sleep;
use sim_runtime::{Handle, NodeId};

use crate::backends::on_a_machine;
use crate::net_streams::{dial, ms, pattern, play_calm, read_once, read_out};

/// Polls `future` once. It must wait.
async fn waiting<F: Future>(future: F) -> Pin<Box<F>> {
    let mut future = Box::pin(future);
    assert!(poll!(&mut future).is_pending());
    future
}

/// Gives `future` the time to be woken, and drops it without another poll.
async fn drop_after_wake<F>(future: Pin<Box<F>>) {
    sleep(ms(20)).await;
    drop(future);
}

#[test]
fn a_dropped_recv_takes_no_datagram() {
    on_a_machine(async |_: PathBuf| {
        let socket = UdpSocket::bind("127.0.0.1:0").await.expect("bound");
        let at = socket.local_addr().expect("an address");
        let mut buffer = [0; 8];
        let receives = (waiting(socket.recv()).await, waiting(socket.recv_from(&mut buffer)).await);
        socket.send_to(b"abc", at).await.expect("sent");
        drop_after_wake(receives.0).await;
        drop_after_wake(receives.1).await;

        assert_eq!(socket.recv().await.expect("received").0, b"abc");
    });
}

#[test]
fn a_dropped_accept_takes_no_connection_and_a_dropped_read_no_bytes() {
    on_a_machine(async |_: PathBuf| {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("bound");
        let accept = waiting(listener.accept()).await;
        let mut client =
            TcpStream::connect(listener.local_addr().expect("an address")).await.expect("connected");
        drop_after_wake(accept).await;
        let (mut server, _) = listener.accept().await.expect("accepted");

        let mut buffer = [0; 3];
        let read = waiting(server.read(&mut buffer)).await;
        client.write_all(b"abc").await.expect("written");
        drop_after_wake(read).await;

        server.read_exact(&mut buffer).await.expect("read");
        assert_eq!(&buffer, b"abc");
    });
}

#[test]
fn a_dropped_write_all_has_sent_a_part() {
    play_calm(|stage| async move {
        let (mut client, mut server) = stage.pair().await;
        let bytes = pattern(1 << 20);
        drop(waiting(client.write_all(&bytes)).await);
        drop(client);

        let received = read_out(&mut server).await;
        assert!((1..bytes.len()).contains(&received.len()) && bytes.starts_with(&received));
    });
}

#[test]
fn the_server_finds_the_connection_of_a_dropped_connect_closed() {
    play_calm(|stage| async move {
        drop_after_wake(waiting(dial()).await).await;

        // The server hands its streams over in order, so this one belongs to the dropped call.
        let (_client, mut abandoned) = stage.pair().await;
        assert_eq!(read_once(&mut abandoned).await, Ok(0));
    });
}

#[test]
fn reads_of_files_and_folders_never_wait() {
    on_a_machine(async |folder: PathBuf| {
        let path = folder.join("f");
        fs::write(&path, b"abc").await.expect("written");

        let file = File::open(&path).now_or_never().expect("no wait").expect("opened");
        assert!(matches!(file.read_at(&mut [0; 8], 0).now_or_never(), Some(Ok(3))));
        assert!(matches!(fs::read(&path).now_or_never(), Some(Ok(_))));
        assert!(matches!(fs::read_dir(&folder).now_or_never(), Some(Ok(_))));
    });
}

#[test]
fn a_dropped_sync_goes_on_and_its_error_is_lost() {
    for fails in [false, true] {
        play_calm(move |_| async move {
            let disks = Handle::current().device::<Disks>();
            let file = File::create("/f").await.expect("created");
            fs::sync_dir("/").await.expect("synced");
            file.append(b"abc").await.expect("written");
            if fails {
                disks.fail_next_fsync(NodeId::HOST);
            }

            drop(waiting(file.sync_data()).await);
            sleep(ms(20)).await;
            if fails {
                file.sync_data().await.expect("the error went to the dropped call");
            }

            let image = disks.durable_image(NodeId::HOST);
            assert_eq!(image.files[Path::new("/f")] == b"abc", !fails);
        });
    }
}
