//! Bytes that are read, and then lost.

use std::time::Duration;

use mqrstt::packets::{Packet, QoS};
use mqrstt::{AsyncEventHandler, NetworkBuilder};
use tokio::io::{AsyncReadExt, AsyncWriteExt, duplex, join, sink};
use tokio::time::sleep;

#[tokio::test]
async fn http_proxy_loses_the_bytes_behind_its_reply() {
    let mut tunnel = join(&b"HTTP/1.1 200 OK\r\n\r\n220 ready\r\n"[..], sink());
    async_http_proxy::http_connect_tokio(&mut tunnel, "mail.test", 25).await.unwrap();
    assert_eq!(tunnel.read_to_end(&mut Vec::new()).await.unwrap(), 0);
}

#[derive(Default)]
struct Count {
    messages: usize,
}

impl AsyncEventHandler for Count {
    async fn handle(&mut self, packet: Packet) {
        self.messages += usize::from(matches!(packet, Packet::Publish(_)));
    }
}

#[tokio::test(start_paused = true)]
async fn mqrstt_loses_half_a_packet_when_it_publishes() {
    for publishes in [false, true] {
        let (near, mut broker) = duplex(1_000);
        let mut count = Count::default();
        let (mut network, client) = NetworkBuilder::new_from_client_id("client").tokio_network();
        let connack = [0x20, 3, 0, 0, 0];
        broker.write_all(&connack).await.unwrap();
        network.connect(near, &mut count).await.unwrap();

        let send_in_halves = async {
            broker.write_all(b"\x30\x0b\x00\x01t\x00mes").await.unwrap();
            sleep(Duration::from_millis(1)).await;
            if publishes {
                client.publish("t", QoS::AtMostOnce, false, "other").await.unwrap();
            }
            sleep(Duration::from_millis(1)).await;
            broker.write_all(b"sage").await.unwrap();
            broker.shutdown().await.unwrap();
        };
        _ = tokio::join!(network.run(&mut count), send_in_halves);
        assert_eq!(count.messages, usize::from(!publishes));
    }
}
