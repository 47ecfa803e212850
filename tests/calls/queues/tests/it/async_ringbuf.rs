use async_ringbuf::traits::{AsyncConsumer, AsyncProducer, Consumer, Producer, Split};
use async_ringbuf::{AsyncHeapRb, async_transfer};
use futures_util::{SinkExt, StreamExt};
use sim_calls::{Object, Search, Token};

use crate::bytes::{add_reader, add_writer};
use crate::finds;

#[test]
fn items() {
    let declaration = async |object: &mut Object| {
        let (producer, consumer) = AsyncHeapRb::<Token>::new(object.choose("capacity", 1..=3)).split();
        object
            .handle("producer", producer)
            .op_mut("push", async |producer, call| producer.push(call.token()).await)
            .op_mut("try_push", async |producer, call| producer.try_push(call.token()))
            .op_mut("push_iter_all", async |producer, call| {
                producer.push_iter_all([call.token(), call.token()].into_iter()).await
            })
            .op_mut("wait_vacant", async |producer, call| producer.wait_vacant(call.choose(0..=3)).await)
            .op_mut("feed", async |producer, call| producer.feed(call.token()).await)
            .op_mut("flush", async |producer, _| producer.flush().await)
            .op_mut("close", async |producer, _| SinkExt::close(producer).await);
        object
            .handle("consumer", consumer)
            .op_mut("pop", async |consumer, _| consumer.pop().await)
            .op_mut("try_pop", async |consumer, _| consumer.try_pop())
            .op_mut("next", async |consumer, _| consumer.next().await)
            .op_mut("wait_occupied", async |consumer, call| consumer.wait_occupied(call.choose(0..=3)).await)
            .op_mut("pop_iter", async |consumer, _| consumer.pop_iter().collect::<Vec<_>>())
            .op_mut("skip", async |consumer, _| Consumer::skip(consumer, 1))
            .op_mut("clear", async |consumer, _| consumer.clear())
            .op_mut("close", async |consumer, _| AsyncConsumer::close(consumer));
    };
    finds(Search::new(declaration), &["panic: async-ringbuf-0.4.0/src/wrap/mod.rs"]);
}

#[test]
fn bytes() {
    let declaration = async |object: &mut Object| {
        let (producer, consumer) = AsyncHeapRb::<u8>::new(object.choose("capacity", 1..=4)).split();
        add_writer(object, producer);
        add_reader(object, consumer);
    };
    finds(Search::new(declaration), &["panic: async-ringbuf-0.4.0/src/wrap/mod.rs"]);
}

#[test]
fn slices_and_transfer() {
    let declaration = async |object: &mut Object| {
        let (producer, source) = AsyncHeapRb::<u8>::new(object.choose("first capacity", 1..=3)).split();
        let (destination, consumer) = AsyncHeapRb::<u8>::new(object.choose("second capacity", 1..=3)).split();
        object.handle("producer", producer).op_mut("push_exact", async |producer, call| {
            producer.push_exact(&vec![0; call.choose(0..=4)]).await
        });
        object.handle("link", (source, destination)).op_mut(
            "transfer",
            async |(source, destination), call| {
                async_transfer(source, destination, call.choose([None, Some(0), Some(2)])).await
            },
        );
        object
            .handle("consumer", consumer)
            .op_mut("pop_exact", async |consumer, call| {
                consumer.pop_exact(&mut vec![0; call.choose(0..=4)]).await
            })
            .op_mut("pop_until_end", async |consumer, _| consumer.pop_until_end(&mut Vec::new()).await);
    };
    finds(Search::new(declaration).sequences(500), &["no rest: pop_exact, after transfer"]);
}
