use deadqueue::{limited, resizable, unlimited};
use sim_calls::{Object, Search, Token};

use crate::finds;

#[test]
fn unlimited() {
    let declaration = async |object: &mut Object| {
        object
            .handle("queue", unlimited::Queue::<Token>::new())
            .op("push", async |queue, call| queue.push(call.token()))
            .op("pop", async |queue, _| queue.pop().await)
            .op("try_pop", async |queue, _| queue.try_pop())
            .op("wait_empty", async |queue, _| queue.wait_empty().await)
            .check("all items are available", async |queue| queue.available().max(0) as usize == queue.len());
        object.require_sequential_order();
    };
    finds(Search::new(declaration), &["no sequential order, after wait_empty"]);
}

#[test]
fn limited() {
    let declaration = async |object: &mut Object| {
        let capacity = object.choose("capacity", 1..=3);
        object
            .handle("queue", limited::Queue::<Token>::new(capacity))
            .op("push", async |queue, call| queue.push(call.token()).await)
            .op("try_push", async |queue, call| queue.try_push(call.token()))
            .op("pop", async |queue, _| queue.pop().await)
            .op("try_pop", async |queue, _| queue.try_pop())
            .op("wait_empty", async |queue, _| queue.wait_empty().await)
            .op("wait_full", async |queue, _| queue.wait_full().await)
            .check("all items are available", async |queue| queue.available().max(0) as usize == queue.len());
        object.require_sequential_order();
    };
    finds(
        Search::new(declaration),
        &["no sequential order, after wait_empty", "second call: wait_full, after a cancelled pop"],
    );
}

#[test]
fn resizable() {
    let declaration = async |object: &mut Object| {
        let capacity = object.choose("capacity", 1..=3);
        object
            .handle("queue", resizable::Queue::<Token>::new(capacity))
            .op("push", async |queue, call| queue.push(call.token()).await)
            .op("try_push", async |queue, call| queue.try_push(call.token()))
            .op("pop", async |queue, _| queue.pop().await)
            .op("try_pop", async |queue, _| queue.try_pop())
            .op("wait_empty", async |queue, _| queue.wait_empty().await)
            .op("wait_full", async |queue, _| queue.wait_full().await)
            .op("resize", async |queue, call| queue.resize(call.choose([1, 2, 3, 0])).await)
            .check("within capacity", async |queue| queue.len() <= queue.capacity())
            .check("all items are available", async |queue| queue.available().max(0) as usize == queue.len());
    };
    finds(
        Search::new(declaration),
        &["second call: wait_empty, after resize", "second call: wait_full, after a cancelled pop"],
    );
}
