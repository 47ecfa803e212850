//! A JSON-RPC server that echoes parameters and has subscriptions.

use std::collections::BTreeSet;
use std::io::{Error, ErrorKind};
use std::sync::{Arc, Mutex};

use jsonrpsee_core::client::{Client, ClientBuilder, ReceivedMessage, TransportReceiverT, TransportSenderT};
use serde_json::{Value, json};
use tokio::sync::mpsc;

pub struct Server {
    to_client: Option<mpsc::UnboundedSender<String>>,
    pub subscriptions: BTreeSet<u64>,
}

impl Server {
    fn send(&self, message: Value) -> Result<(), Error> {
        let pipe = self.to_client.as_ref().ok_or(ErrorKind::BrokenPipe)?;
        pipe.send(message.to_string()).map_err(Error::other)
    }

    fn answer(&mut self, request: &Value) -> Value {
        let result = match request["method"].as_str().unwrap() {
            "subscribe" => {
                let id = 100 + request["id"].as_u64().unwrap();
                self.subscriptions.insert(id);
                json!(id)
            }
            "unsubscribe" => json!(self.subscriptions.remove(&request["params"][0].as_u64().unwrap())),
            _ => request["params"][0].clone(),
        };
        json!({"jsonrpc": "2.0", "id": request["id"], "result": result})
    }

    /// Sends an item for each subscription, and a notification of the method `news`.
    pub fn publish(&self) -> Result<(), Error> {
        for id in &self.subscriptions {
            self.send(
                json!({"jsonrpc": "2.0", "method": "item", "params": {"subscription": id, "result": 1}}),
            )?;
        }
        self.send(json!({"jsonrpc": "2.0", "method": "news", "params": [1]}))
    }

    pub fn end_subscription(&mut self) -> Option<()> {
        let id = self.subscriptions.pop_first()?;
        self.send(
            json!({"jsonrpc": "2.0", "method": "item", "params": {"subscription": id, "error": "over"}}),
        )
        .ok()
    }

    pub fn disconnect(&mut self) {
        self.to_client = None;
    }

    pub fn is_up(&self) -> bool {
        self.to_client.is_some()
    }
}

struct Sender(Arc<Mutex<Server>>);

impl TransportSenderT for Sender {
    type Error = Error;

    async fn send(&mut self, text: String) -> Result<(), Error> {
        super::work().await;
        let mut server = self.0.lock().unwrap();
        let reply = match serde_json::from_str(&text)? {
            Value::Array(batch) => batch.iter().map(|request| server.answer(request)).collect(),
            request if request["id"].is_null() => return Ok(()),
            request => server.answer(&request),
        };
        server.send(reply)
    }
}

struct Receiver(mpsc::UnboundedReceiver<String>);

impl TransportReceiverT for Receiver {
    type Error = Error;

    async fn receive(&mut self) -> Result<ReceivedMessage, Error> {
        Ok(ReceivedMessage::Text(self.0.recv().await.ok_or(ErrorKind::UnexpectedEof)?))
    }
}

pub fn connect(builder: ClientBuilder) -> (Client, Arc<Mutex<Server>>) {
    let (to_client, from_server) = mpsc::unbounded_channel();
    let server = Arc::new(Mutex::new(Server { to_client: Some(to_client), subscriptions: BTreeSet::new() }));
    (builder.build_with_tokio(Sender(server.clone()), Receiver(from_server)), server)
}
