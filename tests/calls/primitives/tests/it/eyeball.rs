use eyeball::{AsyncLock, Observable, ObservableWriteGuard, SharedObservable, Subscriber, WeakObservable};
use futures_util::StreamExt;
use sim_calls::{Object, Search, Token};

use crate::{ALL, finds};

type Value = Option<Token>;

fn subscribers(object: &mut Object) {
    object
        .kind::<Subscriber<Value>>("subscriber")
        .cloned()
        .op_mut("next", async |subscriber, _| subscriber.next().await)
        .op_mut("next_ref", async |subscriber, _| subscriber.next_ref().await.map(|value| value.clone()))
        .op_mut("next of the stream", async |subscriber, _| StreamExt::next(subscriber).await)
        .op_mut("next_now", async |subscriber, _| subscriber.next_now())
        .op_mut("reset", async |subscriber, _| subscriber.reset());
}

fn async_subscribers(object: &mut Object) {
    object
        .kind::<Subscriber<Value, AsyncLock>>("subscriber")
        .cloned()
        .op_mut("next", async |subscriber, _| subscriber.next().await)
        .op_mut("next_ref", async |subscriber, call| Some(call.hold(subscriber.next_ref().await?).await))
        .op_mut("next of the stream", async |subscriber, _| StreamExt::next(subscriber).await)
        .op_mut("next_now", async |subscriber, _| subscriber.next_now().await)
        .must_end()
        .op("read", async |subscriber, call| call.hold(subscriber.read().await).await)
        .must_end()
        .op_mut("reset", async |subscriber, _| subscriber.reset());
}

#[test]
fn unique() {
    let declaration = async |object: &mut Object| {
        object.require_sequential_order();
        object
            .handle("observable", Observable::<Value>::new(None))
            .op("subscribe", async |observable, call| {
                call.keep("subscriber", Observable::subscribe(observable))
            })
            .op_mut("set", async |observable, call| Observable::set(observable, Some(call.token())))
            .op_mut("take", async |observable, _| Observable::take(observable))
            .op_once("into_shared", async |observable, call| {
                call.keep("shared", Observable::into_shared(observable))
            });
        object
            .kind::<SharedObservable<Value>>("shared")
            .op("set", async |shared, call| shared.set(Some(call.token())));
        subscribers(object);
    };
    Search::new(declaration).run();
}

#[test]
fn shared() {
    let declaration = async |object: &mut Object| {
        object.require_sequential_order();
        object
            .handle("shared", SharedObservable::<Value>::new(None))
            .cloned()
            .op("subscribe", async |shared, call| call.keep("subscriber", shared.subscribe()))
            .op("subscribe_reset", async |shared, call| call.keep("subscriber", shared.subscribe_reset()))
            .op("set", async |shared, call| shared.set(Some(call.token())))
            .op("set_if_not_eq", async |shared, _| shared.set_if_not_eq(None))
            .op("downgrade", async |shared, call| call.keep("weak", shared.downgrade()));
        object
            .kind::<WeakObservable<Value>>("weak")
            .op("upgrade", async |weak, call| Some(call.keep("shared", weak.upgrade()?)));
        subscribers(object);
    };
    Search::new(declaration).run();
}

#[test]
fn unique_with_async_lock() {
    let declaration = async |object: &mut Object| {
        object
            .handle("observable", Observable::<Value, AsyncLock>::new_async(None))
            .op("subscribe", async |observable, call| {
                call.keep("subscriber", Observable::subscribe_async(observable))
            })
            .op_mut("set", async |observable, call| {
                Observable::set_async(observable, Some(call.token())).await
            })
            .must_end();
        async_subscribers(object);
    };
    finds(Search::new(declaration), &["never ends: set"]);
}

#[test]
fn shared_with_async_lock() {
    let declaration = async |object: &mut Object| {
        object.limit_holders(ALL);
        object
            .handle("shared", SharedObservable::<Value, AsyncLock>::new_async(None))
            .cloned()
            .op("subscribe", async |shared, call| call.keep("subscriber", shared.subscribe().await))
            .must_end()
            .op("set", async |shared, call| shared.set(Some(call.token())).await)
            .must_end()
            .op("read", async |shared, call| call.hold(shared.read().await).await)
            .must_end()
            .op("write", async |shared, call| {
                let mut guard = shared.write().await;
                ObservableWriteGuard::set(&mut guard, Some(call.token()));
                call.hold_units(guard, ALL).await;
            })
            .must_end()
            .op("try_write", async |shared, call| Some(call.hold_units(shared.try_write()?, ALL).await));
        async_subscribers(object);
    };
    finds(Search::new(declaration), &["never ends: set, after a cancelled next", "never ends: write"]);
}
