use std::sync::Mutex;
use std::time::Duration;

use sim_calls::{Object, Search};
use tokio::sync::Notify;

const SIZE: usize = 2;

#[derive(Default)]
struct Pool {
    in_use: Mutex<usize>,
    freed: Notify,
}

struct Connection<'a>(&'a Pool);

impl Pool {
    async fn get(&self) -> Connection<'_> {
        while !self.take_slot() {
            self.freed.notified().await;
        }
        tokio::time::sleep(Duration::from_millis(5)).await; // connects
        Connection(self)
    }

    fn take_slot(&self) -> bool {
        let mut in_use = self.in_use.lock().unwrap();
        let is_free = *in_use < SIZE;
        *in_use += usize::from(is_free);
        is_free
    }
}

impl Drop for Connection<'_> {
    fn drop(&mut self) {
        *self.0.in_use.lock().unwrap() -= 1;
        self.0.freed.notify_one();
    }
}

async fn pool(object: &mut Object) {
    object.limit_holders(SIZE);
    object
        .handle("pool", Pool::default())
        .op("get", async |pool, call| call.hold(pool.get().await).await)
        .must_end()
        .check("none is in use", async |pool| *pool.in_use.lock().unwrap() == 0);
}

#[test]
fn the_tutorial_shows_its_failure() {
    super::assert_shown(Search::new(pool).sequences(200), 0);
}
