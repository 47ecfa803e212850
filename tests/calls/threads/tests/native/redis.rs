use redis::aio::MultiplexedConnection;
use redis::{AsyncConnectionConfig, RedisConnectionInfo};

use crate::stress::{Task, race};

/// The request enters tokio's channel after the driver has closed and drained it. It stays there with the sender of its reply.
#[test]
fn request_outlives_its_connection() {
    // The type of the driver borrows it.
    let info = &*Box::leak(Box::new(RedisConnectionInfo::default().set_skip_set_lib_name()));
    let make = || {
        let (pipe, server) = tokio::io::duplex(1_024);
        let mut connecting = Task::new(async move {
            let config = AsyncConnectionConfig::new().set_response_timeout(None);
            MultiplexedConnection::new_with_config(info, pipe, config).await.unwrap()
        });
        assert!(!connecting.sleeps());
        let (mut connection, driver) = connecting.output.unwrap();

        let driver = Task::waiting(driver);
        drop(server);
        (Task::new(async move { redis::cmd("PING").exec_async(&mut connection).await }), driver)
    };
    race(make, Task::poll, Task::poll, |mut request, driver| {
        assert!(driver.output.is_some(), "the driver has not ended");
        drop(driver);
        request.sleeps()
    });
}
