//! memcache-async and tokio-postgres.

use std::io;

use memcache_async::ascii::Protocol;
use sim_calls::{Object, Pipe};
use tokio_postgres::{Client, Config, Error, NoTls, SimpleQueryMessage};

use crate::mocks::stores;
use crate::search;
use crate::session::connect;

type Memcache = Protocol<Pipe>;

async fn set_and_get(memcache: &mut Memcache, value: Vec<u8>) -> io::Result<()> {
    memcache.set("c", &value, 0).await?;
    assert!(memcache.get("c").await? == value, "get returns another value");
    Ok(())
}

async fn get_multi(memcache: &mut Memcache) -> io::Result<()> {
    let values = memcache.get_multi(&["a", "b"]).await?;
    let has_value = |key| values.get(key).is_some_and(|value| *value == format!("value of {key}").as_bytes());
    assert!(has_value("a") && has_value("b"), "get_multi misses values");
    Ok(())
}

async fn add_present_key(memcache: &mut Memcache) -> io::Result<()> {
    let error = memcache.add("a", b"other", 0).await.expect_err("add of a present key");
    if error.kind() == io::ErrorKind::AlreadyExists { Ok(()) } else { Err(error) }
}

async fn increment(memcache: &mut Memcache) -> io::Result<()> {
    assert!(memcache.increment("counter", 1).await? > 1_000, "increment returns too little");
    Ok(())
}

#[test]
fn memcache() {
    let declaration = async |object: &mut Object| {
        let session =
            connect(object, stores::memcached).open(async |pipe| io::Result::Ok(Protocol::new(pipe))).await;
        object
            .handle("client", session)
            .op_mut("set and get", async |session, call| {
                session.call(async |it| set_and_get(it, call.bytes()).await).await
            })
            .must_end()
            .op_mut("get_multi", async |session, _| session.call(get_multi).await)
            .must_end()
            .op_mut("add", async |session, _| session.call(add_present_key).await)
            .must_end()
            .op_mut("increment", async |session, _| session.call(increment).await)
            .must_end();
    };
    search(declaration).run();
}

async fn open_postgres(pipe: Pipe) -> Result<Client, Error> {
    let (client, connection) = Config::new().user("user").connect_raw(pipe, NoTls).await?;
    tokio::spawn(connection);
    Ok(client)
}

async fn query(client: &Client, text: String) -> Result<(), Error> {
    let messages = client.simple_query(&text).await?;
    let rows = messages.iter().filter_map(|message| match message {
        SimpleQueryMessage::Row(row) => row.get(0),
        _ => None,
    });
    assert!(rows.eq([&text]), "other rows");
    Ok(())
}

#[test]
fn postgres_handshake() {
    let declaration = async |object: &mut Object| {
        let session = connect(object, stores::postgres);
        object
            .handle("client", session)
            .op_once("connect", async |session, call| {
                session.end(async |pipe| query(&open_postgres(pipe).await?, call.text()).await).await
            })
            .must_end();
    };
    search(declaration).run();
}

#[test]
fn postgres_queries() {
    let declaration = async |object: &mut Object| {
        let (client, server) = object.pipe("client", "server");
        tokio::spawn(stores::postgres(server));
        object
            .handle("client", open_postgres(client).await.unwrap())
            .op("query", async |client, call| query(client, call.text()).await)
            .must_end();
    };
    search(declaration).run();
}
