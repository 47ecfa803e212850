//! The protocol of MySQL and MariaDB: statements, and how they end.
//!
//! ```text
//!   PREPARE "select ?", EXECUTE 1 ──► select ?
//!   ERR 1060                      ──► ERROR 1060: Duplicate column name 'size'
//! ```
//!
//! Invariant: no password is told. Not here: parameters, rows, and encrypted or compressed connections.

use sim_io::diagnoser::Transaction;
use sim_ordered::OrderedMap;
use sim_runtime::words::counted;

use super::postgres::{Item, Meaning};
use super::sql::{Dialect, one_line};

/// The first byte of a server's greeting.
const VERSION: u8 = 10;
/// Capabilities of a client.
const COMPRESSION: u32 = 1 << 5 | 1 << 26;
const PROTOCOL_41: u32 = 1 << 9;
const TLS: u32 = 1 << 11;
/// In MariaDB, the id of the statement that was prepared last.
const LATEST: u32 = u32::MAX;

const QUIT: u8 = 0x01;
const QUERY: u8 = 0x03;
const PREPARE: u8 = 0x16;
const EXECUTE: u8 = 0x17;
const SEND_DATA: u8 = 0x18;
const CLOSE: u8 = 0x19;
const OK: u8 = 0x00;
const ERROR: u8 = 0xff;
/// MariaDB reports the progress of a statement as an error with this number.
const PROGRESS: [u8; 3] = [ERROR, 0xff, 0xff];

struct Packet<'a> {
    start: usize,
    /// It is 0 for a command, and counts the packets that follow.
    sequence: u8,
    body: &'a [u8],
}

/// The complete packets of client and server, or `None` if it is another protocol.
pub(super) fn read(requests: &[u8], answers: &[u8]) -> Option<[Vec<Item>; 2]> {
    let (requests, answers) = (packets(requests), packets(answers));
    let (greeting, login) = (answers.first()?, requests.first()?);
    let capabilities = u32::from_le_bytes(*login.body.first_chunk()?);
    if (greeting.sequence, login.sequence, greeting.body.first()) != (0, 1, Some(&VERSION))
        || capabilities & (PROTOCOL_41 | TLS | COMPRESSION) != PROTOCOL_41
    {
        return None;
    }
    // The numbers of a long answer wrap around.
    let begins_answer =
        |at: &usize| answers[*at].sequence == 1 && (*at == 1 || answers[at - 1].sequence != 0);
    let mut firsts = (1..answers.len()).filter(begins_answer);
    let routine = |packet: &Packet<'_>| Item { start: packet.start, meaning: Meaning::Routine };
    let [mut asked, mut answered] = [&requests, &answers].map(|all| Vec::from_iter(all.iter().map(routine)));
    let mut statements = OrderedMap::new();
    asked[0].meaning = Meaning::Words("logs in".to_owned());
    for (packet, item) in requests.iter().zip(&mut asked).filter(|(packet, _)| packet.sequence == 0) {
        let Some((&command, rest)) = packet.body.split_first() else { continue };
        let answer = if [QUIT, SEND_DATA, CLOSE].contains(&command) { None } else { firsts.next() };
        let body = answer.map_or(&[][..], |at| answers[at].body);
        item.meaning = match command {
            QUIT => Meaning::Words("logs out".to_owned()),
            // MySQL 8 begins a query with the number of its attributes.
            QUERY => Meaning::Words(Dialect::Mysql.statement(rest.strip_prefix(&[0, 1]).unwrap_or(rest))),
            PREPARE => {
                let ids = body.strip_prefix(&[OK]).and_then(statement_id).into_iter().chain([LATEST]);
                statements.extend(ids.map(|id| (id, Dialect::Mysql.statement(rest))));
                Meaning::Statement(Dialect::Mysql.statement(rest))
            }
            EXECUTE => statement_id(rest)
                .and_then(|id| statements.get(&id).cloned())
                .map_or(Meaning::Routine, Meaning::Words),
            _ => Meaning::Routine,
        };
        if let Some(at) =
            answer.filter(|_| [QUERY, EXECUTE].contains(&command) || body.first() == Some(&ERROR))
        {
            answered[at].meaning = outcome(body).unwrap_or(Meaning::Words("rows".to_owned()));
        }
    }
    // An error can also follow the results of earlier statements of a query, or rows. No row begins as it does.
    for (packet, item) in answers.iter().zip(&mut answered).filter(|(packet, _)| packet.sequence != 1) {
        if packet.body.starts_with(&[ERROR]) && !packet.body.starts_with(&PROGRESS) {
            item.meaning = outcome(packet.body).unwrap_or(Meaning::Routine);
        }
    }
    Some([asked, answered])
}

fn packets(stream: &[u8]) -> Vec<Packet<'_>> {
    let (mut all, mut start) = (Vec::new(), 0);
    while let Some((&[low, middle, high, sequence], rest)) = stream[start..].split_first_chunk()
        && let Some(body) = rest.get(..u32::from_le_bytes([low, middle, high, 0]) as usize)
    {
        all.push(Packet { start, sequence, body });
        start += 4 + body.len();
    }
    all
}

fn statement_id(fields: &[u8]) -> Option<u32> {
    fields.first_chunk().copied().map(u32::from_le_bytes)
}

/// `None` if the answer is a table.
fn outcome(body: &[u8]) -> Option<Meaning> {
    match body {
        [ERROR, low, high, b'#', _, _, _, _, _, message @ ..] | [ERROR, low, high, message @ ..] => Some(
            Meaning::Error(format!("ERROR {}: {}", u16::from_le_bytes([*low, *high]), one_line(message))),
        ),
        [OK, fields @ ..] => {
            let (rows, fields) = number(fields)?;
            let (_id, status) = number(fields)?;
            let state = if status.first()? & 1 == 1 { Transaction::Open } else { Transaction::Idle };
            Some(Meaning::Done(format!("OK, {}", counted(rows, "row")), state))
        }
        _ => None,
    }
}

/// A number whose first byte says how long it is, and the bytes behind it.
fn number(fields: &[u8]) -> Option<(u64, &[u8])> {
    let (digits, rest) = match fields.split_first()? {
        (0xfc, rest) => rest.split_at_checked(2)?,
        (0xfd, rest) => rest.split_at_checked(3)?,
        (0xfe, rest) => rest.split_at_checked(8)?,
        _ => fields.split_at(1),
    };
    Some((digits.iter().rfold(0, |value, byte| value << 8 | u64::from(*byte)), rest))
}

#[cfg(test)]
mod tests {
    use super::super::postgres::{assert_reads_damaged, decode};
    use super::*;

    fn stream(packets: &[(u8, &[u8])]) -> Vec<u8> {
        let framed = |(sequence, body): &(u8, &[u8])| [&[body.len() as u8, 0, 0, *sequence], *body].concat();
        packets.iter().flat_map(framed).collect()
    }

    fn session(capabilities: u32) -> [Vec<u8>; 2] {
        let login = [&capabilities.to_le_bytes()[..], b"shop\0secret"].concat();
        let requests = stream(&[
            (1, &login),
            (0, b"\x03\0\x01SELECT size\n  FROM t"),
            (0, b"\x16DELETE FROM t WHERE id = ?"),
            (0, b"\x17\x07\0\0\0\0"),
            (0, b"\x19\x07\0\0\0"),
            (0, b"\x03ALTER TABLE t ADD size int"),
        ]);
        let mut answers = vec![(0, &b"\x0a8.0\0"[..]), (2, b"\0\0\0\x02\0"), (1, b"\x01")];
        // A row with an empty text begins as `OK` does.
        answers.extend((2..300_u16).map(|sequence| (sequence as u8, &b"\0\0\0\0"[..])));
        answers.extend([
            (1, &b"\0\x07\0\0\0"[..]),
            (1, b"\0\xfc\x2c\x01\0\x01\0"),
            (1, b"\xff\x24\x04#42S21Duplicate column name 'size'"),
        ]);
        [requests, stream(&answers)]
    }

    #[test]
    fn statements_are_told_with_their_outcomes() {
        let [requests, answers] = session(PROTOCOL_41);
        assert_eq!(
            read(&requests, &answers).expect("MySQL").map(|items| decode(&items).brief.text()),
            [
                "logs in; SELECT size FROM t; DELETE FROM t WHERE id = ?; ALTER TABLE t ADD size int",
                "rows; OK, 300 rows; ERROR 1060: Duplicate column name 'size' [in a transaction]"
            ]
        );
    }

    #[test]
    fn the_error_of_a_later_statement_of_a_query_is_told() {
        let requests = stream(&[(1, &PROTOCOL_41.to_le_bytes()), (0, b"\x03SET NAMES utf8; DROP TABLE t")]);
        let answers = stream(&[(0, b"\x0a8.0\0"), (1, b"\0\0\0\x0a\0"), (2, b"\xff\x1b\x04#42S02no table")]);

        let [_, answered] = read(&requests, &answers).expect("MySQL");
        assert_eq!(decode(&answered).brief.text(), "OK, 0 rows; ERROR 1051: no table");
    }

    #[test]
    fn other_protocols_and_encrypted_sessions_are_not_read() {
        assert!(read(b"GET / HTTP/1.1\r\n\r\n", b"HTTP/1.1 200 OK\r\n\r\n").is_none());
        for [requests, answers] in [PROTOCOL_41 | TLS, PROTOCOL_41 | COMPRESSION, 0].map(session) {
            assert!(read(&requests, &answers).is_none());
        }
    }

    #[test]
    fn damaged_sessions_are_read_in_order_as_far_as_they_go() {
        assert_reads_damaged(&session(PROTOCOL_41), read);
    }
}
