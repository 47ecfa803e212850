//! mqrstt, against a broker that sends each message back.

use mqrstt::error::ConnectionError;
use mqrstt::packets::{Packet, QoS};
use mqrstt::{AsyncEventHandler, ConnectOptions, MqttClient, NetworkBuilder};
use sim_calls::{Object, Pipe};
use tokio::sync::mpsc::{self, UnboundedReceiver, UnboundedSender};

use crate::mocks::mqtt::broker;
use crate::session::connect;
use crate::{finds, search};

struct Forward(UnboundedSender<Vec<u8>>);

impl AsyncEventHandler for Forward {
    async fn handle(&mut self, packet: Packet) {
        if let Packet::Publish(publish) = packet {
            _ = self.0.send(publish.payload);
        }
    }
}

async fn open(pipe: Pipe) -> Result<(MqttClient, UnboundedReceiver<Vec<u8>>), ConnectionError> {
    let (tx, rx) = mpsc::unbounded_channel();
    let mut handler = Forward(tx);
    // By default it prepares 65,535 packet identifiers, which takes most of the time of a sequence.
    let mut options = ConnectOptions::new("client");
    options.set_send_maximum(100).set_receive_maximum(100);
    let (mut network, client) = NetworkBuilder::new_from_options(options).tokio_network();
    network.connect(pipe, &mut handler).await?;
    tokio::spawn(async move { network.run(&mut handler).await });
    Ok((client, rx))
}

#[test]
fn handshake() {
    let declaration = async |object: &mut Object| {
        let session = connect(object, broker);
        object
            .handle("client", session)
            .op_once("connect", async |session, _| session.end(async |pipe| open(pipe).await.map(drop)).await)
            .must_end();
    };
    search(declaration).run();
}

#[test]
fn messages() {
    let declaration = async |object: &mut Object| {
        object.require_delivery();
        let (client, server) = object.pipe("client", "broker");
        tokio::spawn(broker(server));
        let (client, messages) = open(client).await.unwrap();
        object.handle("client", client).op("publish", async |client, call| {
            client
                .publish("topic", call.choose([QoS::AtMostOnce, QoS::AtLeastOnce]), false, call.bytes())
                .await
        });
        object
            .handle("messages", messages)
            .op_mut("recv", async |messages, call| {
                messages.recv().await.map(|message| call.received(message))
            })
            .receives();
    };
    finds(search(declaration).sequences(5_000), &["not delivered: publish"]);
}
