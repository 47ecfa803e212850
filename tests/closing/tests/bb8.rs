//! Users of a bb8 pool are aborted, or return broken connections.

mod common;

use bb8::{ManageConnection, Pool};
use common::{abort_soon, join_unless_aborted, no_hang};
use tokio::{spawn, task::yield_now};

struct FakeServer;

struct FakeConnection {
    is_broken: bool,
}

impl ManageConnection for FakeServer {
    type Connection = FakeConnection;
    type Error = ();

    async fn connect(&self) -> Result<FakeConnection, ()> {
        yield_now().await;
        Ok(FakeConnection { is_broken: false })
    }

    async fn is_valid(&self, _: &mut FakeConnection) -> Result<(), ()> {
        yield_now().await;
        Ok(())
    }

    fn has_broken(&self, connection: &mut FakeConnection) -> bool {
        connection.is_broken
    }
}

async fn use_connection(pool: Pool<FakeServer>, breaks_it: bool) {
    let mut connection = pool.get().await.unwrap();
    assert!(!connection.is_broken);
    assert!(pool.state().connections <= 2);

    connection.is_broken = breaks_it;
    yield_now().await;
}

/// `Builder::max_size`: "the maximum number of connections managed by the pool".
///
/// The server never fails and every user returns its connection, so no `get` has a reason to wait for long.
#[tokio::test]
async fn aborted_and_broken_users_do_not_strand_waiters() {
    no_hang(async {
        let pool = Pool::builder().max_size(2).build(FakeServer).await.unwrap();
        let users: Vec<_> = (0..6).map(|i| spawn(use_connection(pool.clone(), i % 3 != 0))).collect();

        abort_soon(&users[0]);
        abort_soon(&users[2]);

        for user in users {
            join_unless_aborted(user).await;
        }

        let _first = pool.get().await.unwrap();
        let _second = pool.get().await.unwrap();
    })
    .await
}
