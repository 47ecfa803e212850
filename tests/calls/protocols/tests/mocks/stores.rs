//! Servers of memcached's text protocol and of PostgreSQL's simple queries.

use std::collections::BTreeMap;
use std::io;

use tokio::io::{AsyncReadExt, BufReader};

use super::{Io, read_bytes, read_line, send};

/// Begins with the keys `a` and `b`, whose values are `value of a` and `value of b`, and with `counter`.
pub async fn memcached(io: impl Io) -> io::Result<()> {
    let io = &mut BufReader::new(io);
    let mut values = BTreeMap::from(["a", "b"].map(|key| (key.to_owned(), format!("value of {key}"))));
    let mut counter = 1_000;
    loop {
        let line = read_line(io).await?;
        let words: Vec<_> = line.split_whitespace().collect();
        let reply = match words[..] {
            ["get", ref keys @ ..] => {
                let found = keys.iter().filter_map(|&key| values.get_key_value(key));
                let entries =
                    found.map(|(key, value)| format!("VALUE {key} 0 {}\r\n{value}\r\n", value.len()));
                entries.collect::<String>() + "END"
            }
            ["add", key, ..] if values.contains_key(key) => {
                read_line(io).await.map(|_| "NOT_STORED".into())?
            }
            ["set" | "add", key, ..] => {
                values.insert(key.into(), read_line(io).await?);
                "STORED".into()
            }
            ["incr", "counter", "1"] => {
                counter += 1;
                counter.to_string()
            }
            ["version"] => "VERSION 1.6.0".into(),
            _ => "ERROR".into(),
        };
        if words.last() != Some(&"noreply") {
            send(io, reply + "\r\n").await?;
        }
    }
}

fn postgres_message(kind: u8, body: &[u8]) -> Vec<u8> {
    [&[kind], &(body.len() as u32 + 4).to_be_bytes()[..], body].concat()
}

async fn read_postgres_body(io: &mut impl Io) -> io::Result<Vec<u8>> {
    let length = io.read_u32().await?;
    read_bytes(io, length as usize - 4).await
}

/// Answers each query with one row, which has the text of the query.
pub async fn postgres(mut io: impl Io) -> io::Result<()> {
    let ready = postgres_message(b'Z', b"I");
    read_postgres_body(&mut io).await?;
    send(&mut io, [postgres_message(b'R', &[0; 4]), ready.clone()].concat()).await?;

    while io.read_u8().await? == b'Q' {
        let mut query = read_postgres_body(&mut io).await?;
        query.pop();
        let columns = postgres_message(b'T', &[&b"\0\x01query\0"[..], &[0; 18]].concat());
        let row =
            postgres_message(b'D', &[&[0, 1], &(query.len() as u32).to_be_bytes()[..], &query].concat());
        send(&mut io, [columns, row, postgres_message(b'C', b"SELECT 1\0"), ready.clone()].concat()).await?;
    }
    Ok(())
}
