use jsonrpsee_core::client::{ClientBuilder, ClientT, Error, Subscription, SubscriptionClientT};
use jsonrpsee_core::params::BatchRequestBuilder;
use serde_json::Value;
use sim_calls::{Object, Search};

use crate::mocks::rpc_server;

async fn declare_client(object: &mut Object) {
    let builder = ClientBuilder::default()
        .max_concurrent_requests(object.choose("max_concurrent_requests", [8, 1, 2]))
        .max_buffer_capacity_per_subscription(object.choose("buffer", 1..=2));
    let (client, server) = rpc_server::connect(builder);
    if object.choose("has subscribed", [false, true]) {
        object.handle(
            "subscription",
            client.subscribe::<Value, _>("subscribe", [0], "unsubscribe").await.unwrap(),
        );
        object.handle("subscription", client.subscribe_to_method::<Value>("news").await.unwrap());
    }
    object
        .handle("server", server.clone())
        .op("publish", async |server, _| server.lock().unwrap().publish())
        .op("end subscription", async |server, _| server.lock().unwrap().end_subscription())
        .op("disconnect", async |server, _| server.lock().unwrap().disconnect());
    object
        .handle("client", client)
        .op("request", async |client, call| {
            let number = call.choose(0..4);
            client.request("echo", [number]).await.map(|reply: u8| assert_eq!(reply, number))
        })
        .must_end()
        .op("batch_request", async |client, call| {
            let numbers = 0..call.choose(1..=3);
            let mut batch = BatchRequestBuilder::new();
            numbers.clone().for_each(|number| batch.insert("echo", [number]).unwrap());
            let replies = client.batch_request::<u8>(batch).await?;
            assert!(replies.into_iter().map(Result::unwrap).eq(numbers));
            Ok::<_, Error>(())
        })
        .must_end()
        .op("notification", async |client, _| client.notification("note", [0]).await)
        .must_end()
        .op("subscribe", async |client, call| {
            let subscription = client.subscribe::<Value, _>("subscribe", [0], "unsubscribe").await;
            subscription.map(|subscription| call.keep("subscription", subscription))
        })
        .must_end()
        .op("subscribe_to_method", async |client, call| {
            let subscription = client.subscribe_to_method::<Value>("news").await;
            subscription.map(|subscription| call.keep("subscription", subscription))
        })
        .must_end()
        .op("on_disconnect", async |client, _| client.on_disconnect().await)
        .check("connected while the server is", async move |client| {
            client.is_connected() == server.lock().unwrap().is_up()
        });
    object
        .kind::<Subscription<Value>>("subscription")
        .op_mut("next", async |subscription, _| subscription.next().await)
        .op_once("unsubscribe", async |subscription, _| subscription.unsubscribe().await)
        .must_end();
}

#[test]
fn client() {
    Search::new(declare_client).run();
}
