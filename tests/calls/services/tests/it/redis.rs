use std::time::Duration;

use futures_util::StreamExt;
use redis::aio::{MultiplexedConnection, PubSub};
use redis::{AsyncConnectionConfig, ProtocolVersion, RedisConnectionInfo, RedisError, Value};
use sim_calls::{Call, Object, Search};
use tokio::io::DuplexStream;

use crate::mocks::redis_server::{self, Event};

fn start_server(object: &mut Object) -> DuplexStream {
    let (pipe, server) = redis_server::start(object.choose("pipe", [65_536, 16]));
    object
        .handle("server", server)
        .op("publish", async |server, _| server.send(Event::Publish).is_ok())
        .op("disconnect", async |server, _| server.send(Event::Disconnect).is_ok());
    pipe
}

fn channels(call: &Call) -> Vec<&'static str> {
    call.choose([vec!["a"], vec!["b"], vec!["a", "b"]])
}

/// Only a lost connection or a timeout may fail a valid command.
fn assert_of_transport(error: RedisError) {
    assert!(error.is_io_error(), "{error:?}");
}

#[test]
fn multiplexed_connection() {
    let declaration = async |object: &mut Object| {
        let pipe = start_server(object);
        let mut config = AsyncConnectionConfig::new()
            .set_response_timeout(object.choose("timeout", [None, Some(Duration::from_secs(5))]))
            .set_pipeline_buffer_size(object.choose("buffer", 1..=2))
            .set_write_backpressure_boundary(object.choose("boundary", [8_192, 1]))
            .set_push_sender(|_| Ok::<_, ()>(()));
        if let Some(limit) = object.choose("concurrency", [None, Some(1), Some(2)]) {
            config = config.set_concurrency_limit(limit);
        }
        let info = RedisConnectionInfo::default().set_protocol(ProtocolVersion::RESP3);
        let (connection, driver) = MultiplexedConnection::new_with_config(&info, pipe, config).await.unwrap();
        tokio::spawn(driver);
        object
            .handle("connection", connection)
            .cloned()
            .op("echo", async |connection, call| {
                let number = call.choose(0..4);
                let reply = redis::cmd("ECHO").arg(number).query_async(&mut connection.clone()).await;
                reply.map(|reply: u8| assert_eq!(reply, number)).map_err(assert_of_transport)
            })
            .must_end()
            .op("unknown command", async |connection, _| {
                redis::cmd("UNKNOWN").exec_async(&mut connection.clone()).await.unwrap_err()
            })
            .must_end()
            .op("pipeline", async |connection, call| {
                let numbers: Vec<u8> = (0..call.choose(1..=3)).collect();
                let mut pipeline = redis::pipe();
                if call.choose([false, true]) {
                    pipeline.atomic();
                }
                for number in &numbers {
                    pipeline.cmd("ECHO").arg(number);
                }
                let replies = pipeline.query_async(&mut connection.clone()).await;
                replies
                    .map(|replies: Vec<String>| assert_eq!(replies.len(), numbers.len()))
                    .map_err(assert_of_transport)
            })
            .must_end()
            .op_mut("subscribe", async |connection, call| connection.subscribe(channels(&call)).await)
            .must_end()
            .op_mut("unsubscribe", async |connection, call| connection.unsubscribe(channels(&call)).await)
            .must_end()
            .op_mut("psubscribe", async |connection, call| connection.psubscribe(channels(&call)).await)
            .must_end();
    };
    Search::new(declaration).run();
}

#[test]
fn pubsub() {
    let declaration = async |object: &mut Object| {
        let pipe = start_server(object);
        let (sink, stream) = PubSub::new(&RedisConnectionInfo::default(), pipe).await.unwrap().split();
        object.handle("stream", stream).op_mut("next", async |stream, _| stream.next().await.is_some());
        object
            .handle("sink", sink)
            .cloned()
            .op("subscribe", async |sink, call| sink.clone().subscribe(channels(&call)).await)
            .must_end()
            .op("unsubscribe", async |sink, call| sink.clone().unsubscribe(channels(&call)).await)
            .must_end()
            .op_mut("psubscribe", async |sink, call| sink.psubscribe(channels(&call)).await)
            .must_end()
            .op_mut("punsubscribe", async |sink, call| sink.punsubscribe(channels(&call)).await)
            .must_end()
            .op("ping_message", async |sink, call| {
                let message = call.choose(["first", "second"]);
                let reply = sink.clone().ping_message(message).await;
                reply.map(|reply: Value| assert!(format!("{reply:?}").contains(message), "{reply:?}"))
            })
            .must_end();
    };
    Search::new(declaration).run();
}
