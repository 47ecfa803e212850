use async_once_cell::{Lazy, OnceCell};
use futures_util::FutureExt;
use sim_calls::{Object, Search, Token};

use crate::jobs::{load, pause, try_load};

#[test]
fn once_cell() {
    let declaration = async |object: &mut Object| {
        object.limit_holders(1);
        object
            .handle("cell", OnceCell::<Token>::new())
            .op("get_or_init", async |cell, call| cell.get_or_init(load(&call)).await.clone())
            .must_end()
            .op("get_or_try_init", async |cell, call| cell.get_or_try_init(try_load(&call)).await.cloned())
            .must_end()
            .op("fail at once", async |cell, _| cell.get_or_try_init(async { Err(()) }).await.cloned())
            .must_end()
            .op("get", async |cell, _| cell.get().cloned())
            .op_mut("take", async |cell, _| cell.take())
            .op_once("into_inner", async |cell, _| cell.into_inner());
    };
    Search::new(declaration).run();
}

#[test]
fn lazy() {
    let declaration = async |object: &mut Object| {
        let pauses = object.choose("pauses", 0..=2);
        let future = async move {
            for _ in 0..pauses {
                pause(5).await;
            }
            7
        };
        object
            .handle("lazy", Lazy::new(future.boxed()))
            .op("get_unpin", async |lazy, _| *lazy.get_unpin().await)
            .must_end()
            .op("get", async |lazy, _| *std::pin::Pin::new(lazy).get().await)
            .must_end()
            .op("await", async |lazy, _| *lazy.await)
            .must_end()
            .op("try_get", async |lazy, _| lazy.try_get().copied())
            .op_once("into_parts", async |lazy, _| lazy.into_parts().ok());
    };
    Search::new(declaration).run();
}
