//! The sessions of databases, in words.
//!
//! | module | contents |
//! |---|---|
//! | `postgres` | the protocol of PostgreSQL, and the messages that both protocols are read into |
//! | `mysql` | the protocol of MySQL and MariaDB |
//! | `sql` | their statements, shortened |
//! | `resp` | the protocol of Redis |

mod postgres;
mod mysql;
pub(crate) mod sql;
pub(crate) mod resp;

use sim_io::diagnoser::StreamDecoder;

use self::postgres::Item;

/// The decoders of both directions of a connection, or `None` if it speaks another protocol.
pub(crate) fn decode_session(requests: &[u8], answers: &[u8]) -> Option<[StreamDecoder; 2]> {
    let streams = postgres::read(requests, answers).or_else(|| mysql::read(requests, answers))?;
    Some(streams.map(decoder))
}

fn decoder(items: Vec<Item>) -> StreamDecoder {
    Box::new(move |bytes| {
        let [first, limit] =
            [bytes.start, bytes.end].map(|place| items.partition_point(|item| item.start < place));
        (first < limit).then(|| postgres::decode(&items[first..limit]))
    })
}
