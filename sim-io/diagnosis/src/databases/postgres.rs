//! The protocol of PostgreSQL, version 3: queries with their parameters, and their results.
//!
//! ```text
//!   Parse "select $1", Bind 7, Execute, Sync ──► select $1 [$1=7]
//!   DataRow, CommandComplete, ReadyForQuery  ──► (7); SELECT 1 [in a transaction]
//! ```
//!
//! A `Bind` names a statement that was sent earlier, so a connection is read as a whole.
//! Invariant: no password is told. Not here: encrypted connections, and the data of `COPY` and of replication.

use sim_io::diagnoser::{Decoded, Gist, GistPart, PartKind, SEPARATOR, Transaction, without_middle};
use sim_io::story::frames::{as_text, describe as describe_bytes};
use sim_ordered::OrderedMap;
use sim_runtime::words::counted;

use super::sql::{Dialect, one_line};

const VERSION: u32 = 3;
const CANCEL: u32 = 80_877_102;
/// The requests for TLS and for GSSAPI. The server declines them with one byte.
const ENCRYPT: [u32; 2] = [80_877_103, 80_877_104];

const MOST_ROWS: usize = 3;
const LONGEST_WORDS: usize = 200;

/// A message, which begins at the byte `start` of its stream.
#[derive(Clone, Debug)]
pub(super) struct Item {
    pub start: usize,
    pub meaning: Meaning,
}

#[derive(Clone, Debug)]
pub(super) enum Meaning {
    /// A step of the protocol that says nothing about the application.
    Routine,
    Words(String),
    /// The server refuses a statement.
    Error(String),
    /// A `Parse`. It is told only if no `Bind` follows at once.
    Statement(String),
    Row(String),
    Ready(Transaction),
    /// Words, and `Ready`.
    Done(String, Transaction),
}

/// The complete messages of client and server, or `None` if it is another protocol.
pub(super) fn read(requests: &[u8], answers: &[u8]) -> Option<[Vec<Item>; 2]> {
    let (mut asked, mut answered) = (Vec::new(), Vec::new());
    let words = |start, text: &str| Item { start, meaning: Meaning::Words(text.to_owned()) };
    let (mut at, mut declined) = (0, 0);
    while at < requests.len() {
        let mut fields = Fields(&requests[at..]);
        let len = fields.number(4)? as usize;
        let mut fields = Fields(fields.bytes(len.checked_sub(4)?)?);
        let code = fields.number(4)?;
        if ENCRYPT.contains(&code) && len == 8 {
            asked.push(words(at, "asks for encryption"));
            match answers.get(declined) {
                Some(b'N') => answered.push(words(declined, "no encryption")),
                Some(_) => return None,
                None => break,
            }
            (at, declined) = (at + len, declined + 1);
        } else if code == CANCEL && len >= 16 {
            asked.push(words(at, "asks to cancel a query"));
            break;
        } else {
            asked.push(words(at, &startup(fields).filter(|_| code >> 16 == VERSION)?));
            let (mut statements, mut columns) = (OrderedMap::new(), Vec::new());
            asked.extend(items(requests, at + len, &mut |tag, fields| request(tag, fields, &mut statements)));
            answered.extend(items(answers, declined, &mut |tag, fields| answer(tag, fields, &mut columns)));
            break;
        }
    }
    (!asked.is_empty()).then_some([asked, answered])
}

/// Consecutive messages in words.
pub(super) fn decode(items: &[Item]) -> Decoded {
    let (mut brief, mut full, mut transaction, mut rows) = (Vec::new(), Vec::new(), None, 0);
    for (at, item) in items.iter().enumerate() {
        rows = if matches!(item.meaning, Meaning::Row(_)) { rows + 1 } else { 0 };
        let (kind, text) = match &item.meaning {
            Meaning::Routine => continue,
            Meaning::Ready(state) => {
                transaction = Some(*state);
                continue;
            }
            Meaning::Done(text, state) => {
                transaction = Some(*state);
                (PartKind::Other, text.clone())
            }
            Meaning::Statement(query) => {
                let is_bound =
                    |later: &Item| matches!(&later.meaning, Meaning::Words(text) if text.starts_with(query));
                if items[at + 1..].iter().take(3).any(is_bound) {
                    continue;
                }
                (PartKind::Preparation, format!("prepares {query}"))
            }
            Meaning::Words(text) | Meaning::Row(text) => (PartKind::Other, text.clone()),
            Meaning::Error(text) => (PartKind::Error, text.clone()),
        };
        if rows <= MOST_ROWS {
            brief.push(GistPart::new(kind, without_middle(&text, LONGEST_WORDS)));
        } else if rows == MOST_ROWS + 1 {
            brief.push(GistPart::new(PartKind::Other, "..".to_owned()));
        }
        full.push(text);
    }

    let last = brief.pop().unwrap_or_else(|| match transaction {
        Some(_) => GistPart::new(PartKind::Ready, "ready".to_owned()),
        None => GistPart::new(PartKind::Other, "a step of the protocol".to_owned()),
    });
    brief.push(GistPart { transaction, ..last });
    Decoded { brief: Gist(brief), full: full.join(SEPARATOR), transaction }
}

/// The rest of a message.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn bytes(&mut self, len: usize) -> Option<&'a [u8]> {
        let (first, rest) = self.0.split_at_checked(len)?;
        self.0 = rest;
        Some(first)
    }

    fn number(&mut self, width: usize) -> Option<u32> {
        Some(self.bytes(width)?.iter().fold(0, |value, byte| value << 8 | u32::from(*byte)))
    }

    /// A count, and so many numbers.
    fn numbers(&mut self, width: usize) -> Option<Vec<u32>> {
        (0..self.number(2)?).map(|_| self.number(width)).collect()
    }

    /// A text that ends with a zero, in one line.
    fn text(&mut self) -> Option<String> {
        self.until_zero().map(one_line)
    }

    /// The same for SQL.
    fn statement(&mut self) -> Option<String> {
        self.until_zero().map(|sql| Dialect::Postgres.statement(sql))
    }

    fn until_zero(&mut self) -> Option<&'a [u8]> {
        let bytes = self.bytes(self.0.iter().position(|byte| *byte == 0)? + 1)?;
        Some(&bytes[..bytes.len() - 1])
    }

    /// A count, and so many parameters or columns.
    fn values(&mut self, column: &dyn Fn(usize) -> Column) -> Option<Vec<String>> {
        let count = self.number(2)? as usize;
        let value = |at| match self.number(4)? {
            u32::MAX => Some("NULL".to_owned()),
            len => Some(column(at).show(self.bytes(len as usize)?)),
        };
        (0..count).map(value).collect()
    }
}

/// The type and format of a value.
#[derive(Copy, Clone, Default)]
struct Column {
    /// 0 if it is not known.
    oid: u32,
    is_binary: bool,
}

impl Column {
    fn show(self, bytes: &[u8]) -> String {
        const BOOL: u32 = 16;
        const INTEGERS: [u32; 3] = [20, 21, 23];
        const FLOATS: [u32; 2] = [700, 701];
        let is_integer = self.oid == 0 || INTEGERS.contains(&self.oid);
        let unsigned = bytes.iter().fold(0_u64, |value, byte| value << 8 | u64::from(*byte));
        // The description of a statement calls every column text, also if a `Bind` then asks for binary data.
        let text = as_text(bytes);
        match bytes.len() {
            0 => "''".to_owned(),
            _ if !self.is_binary && text.is_some() => describe_bytes(bytes),
            // A number with eight printable bytes would be huge.
            8 if self.oid == 0 && bytes.iter().all(u8::is_ascii_graphic) => describe_bytes(bytes),
            1 if self.oid == BOOL => (unsigned != 0).to_string(),
            4 if FLOATS.contains(&self.oid) => f32::from_bits(unsigned as u32).to_string(),
            8 if FLOATS.contains(&self.oid) => f64::from_bits(unsigned).to_string(),
            2 if is_integer => (unsigned as i16).to_string(),
            4 if is_integer => (unsigned as i32).to_string(),
            8 if is_integer => (unsigned as i64).to_string(),
            _ => describe_bytes(bytes),
        }
    }
}

fn startup(mut fields: Fields<'_>) -> Option<String> {
    let mut user = None;
    while fields.0 != [0] {
        let (name, value) = (fields.text()?, fields.text()?);
        user = if name == "user" { Some(value) } else { user };
    }
    Some(format!("logs in as {}", user?))
}

/// The messages from `start` on. Each has a letter, its length, and fields.
fn items(
    stream: &[u8],
    mut start: usize,
    meaning: &mut dyn FnMut(u8, Fields<'_>) -> Option<Meaning>,
) -> Vec<Item> {
    let body = |start: usize| {
        let mut fields = Fields(stream.get(start + 1..)?);
        let len = fields.number(4)?.checked_sub(4)?;
        fields.bytes(len as usize)
    };
    let mut items = Vec::new();
    while let Some(body) = body(start) {
        let malformed = || Meaning::Words(format!("a malformed message `{}`", stream[start].escape_ascii()));
        items.push(Item { start, meaning: meaning(stream[start], Fields(body)).unwrap_or_else(malformed) });
        start += 5 + body.len();
    }
    items
}

/// `statements` are by name: the query, and the types of its parameters.
fn request(
    tag: u8,
    mut fields: Fields<'_>,
    statements: &mut OrderedMap<String, (String, Vec<u32>)>,
) -> Option<Meaning> {
    Some(Meaning::Words(match tag {
        b'Q' => fields.statement()?,
        b'P' => {
            let (name, query) = (fields.text()?, fields.statement()?);
            statements.insert(name, (query.clone(), fields.numbers(4)?));
            return Some(Meaning::Statement(query));
        }
        b'B' => {
            let (_portal, name, formats) = (fields.text()?, fields.text()?, fields.numbers(2)?);
            let (query, types) =
                statements.get(&name).cloned().unwrap_or_else(|| (format!("statement {name}"), Vec::new()));
            // A single format is that of all parameters.
            let column = |at: usize| Column {
                oid: types.get(at).copied().unwrap_or(0),
                is_binary: formats.get(at).or(formats.first()) == Some(&1),
            };
            let values: Vec<String> = fields
                .values(&column)?
                .iter()
                .zip(1..)
                .map(|(value, nth)| format!("${nth}={value}"))
                .collect();
            if values.is_empty() { query } else { format!("{query} [{}]", values.join(", ")) }
        }
        b'p' => "authenticates".to_owned(),
        b'X' => "logs out".to_owned(),
        b'd' => copy_data(&fields),
        _ => return Some(Meaning::Routine),
    }))
}

fn answer(tag: u8, mut fields: Fields<'_>, columns: &mut Vec<Column>) -> Option<Meaning> {
    Some(Meaning::Words(match tag {
        b'C' => fields.text()?,
        b'E' | b'N' => {
            let mut parts = OrderedMap::new();
            while let Some(kind) = fields.number(1).filter(|kind| *kind != 0) {
                parts.insert(kind as u8, fields.text()?);
            }
            let text = format!("{} {}: {}", parts.get(&b'S')?, parts.get(&b'C')?, parts.get(&b'M')?);

            // `S` may be translated. `FATAL` ends the session, and says nothing about the statement.
            let severity = parts.get(&b'V').or(parts.get(&b'S'))?;
            return Some(if severity == "ERROR" { Meaning::Error(text) } else { Meaning::Words(text) });
        }
        b'T' => {
            let count = fields.number(2)?;
            let column = |_| {
                fields.text().and_then(|_name| fields.bytes(6))?;
                let oid = fields.number(4)?;
                fields.bytes(6)?;
                Some(Column { oid, is_binary: fields.number(2)? == 1 })
            };
            *columns = (0..count).map(column).collect::<Option<_>>()?;
            return Some(Meaning::Routine);
        }
        b'D' => {
            let values = fields.values(&|at| columns.get(at).copied().unwrap_or_default())?;
            return Some(Meaning::Row(format!("({})", values.join(", "))));
        }
        b'Z' => {
            // The next rows may come without a description.
            columns.clear();
            return Some(Meaning::Ready(match fields.bytes(1)? {
                b"I" => Transaction::Idle,
                b"T" => Transaction::Open,
                b"E" => Transaction::Failed,
                _ => return None,
            }));
        }
        b'A' => {
            fields.number(4)?;
            format!("notification on {}: {}", fields.text()?, fields.text()?)
        }
        b'd' => copy_data(&fields),
        _ => return Some(Meaning::Routine),
    }))
}

fn copy_data(fields: &Fields<'_>) -> String {
    format!("{} of copy data", counted(fields.0.len() as u64, "byte"))
}

#[cfg(test)]
pub(super) fn assert_reads_damaged(
    session: &[Vec<u8>; 2],
    read: impl Fn(&[u8], &[u8]) -> Option<[Vec<Item>; 2]>,
) {
    use sim_runtime::rng::mix;
    let mut read_ones = 0;
    for seed in 0..5_000 {
        let mut streams = session.clone();
        for nth in 0..1 + seed % 4 {
            let random = |part| mix(mix(seed, nth), part) as usize;
            let stream = &mut streams[random(0) % 2];
            let at = random(1) % stream.len();
            match random(2) % 8 {
                0 => stream.truncate(at + 1),
                1 => stream.insert(at, random(3) as u8),
                2 => stream[at] = 0xff,
                3 => stream[at] = 0,
                _ => stream[at] = random(3) as u8,
            }
        }
        for (items, stream) in read(&streams[0], &streams[1]).into_iter().flatten().zip(&streams) {
            assert!(
                items.is_sorted_by(|a, b| a.start < b.start)
                    && items.iter().all(|item| item.start < stream.len())
            );
            assert!(!decode(&items).brief.text().is_empty());
            read_ones += 1;
        }
    }
    assert!(read_ones > 5_000, "{read_ones}");
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sized(body: &[u8]) -> Vec<u8> {
        [&(body.len() as u32 + 4).to_be_bytes(), body].concat()
    }

    fn messages(all: &[&[u8]]) -> Vec<u8> {
        all.iter().flat_map(|message| [&message[..1], &sized(&message[1..])].concat()).collect()
    }

    fn session() -> [Vec<u8>; 2] {
        let requests = messages(&[
            b"psecret\0",
            b"QBEGIN\0",
            b"Ps1\0select v\n  from t where id > $1 and name = $2\0\0\x02\0\0\0\x15\0\0\0\0",
            b"B\0s1\0\0\x02\0\x01\0\0\0\x02\0\0\0\x02uJ\0\0\0\x03ann\0\0",
            b"E\0\0\0\0\0",
            b"S",
            b"B\0s1\0\0\0\0\x02\0\0\0\x017\xff\xff\xff\xff\0\0",
            b"P\0select 1\0\0\0",
        ]);
        let answers = messages(&[
            b"T\0\x01v\0\0\0\0\0\0\0\0\0\0\x17\0\x04\0\0\0\0\0\x01",
            b"D\0\x01\0\0\0\x04\xff\xff\xff\xfe",
            b"D\0\x01\0\0\0\x04\0\0\0\x02",
            b"D\0\x01\xff\xff\xff\xff",
            b"D\0\x01\0\0\0\x04\0\0\x27\x1c",
            b"CSELECT 4\0",
            b"ZT",
            b"ESERROR\0C40001\0Mcould not serialize\0\0",
            b"ZE",
        ]);
        let login = [sized(&ENCRYPT[0].to_be_bytes()), sized(b"\0\x03\0\0user\0test\0\0")].concat();
        [[login, requests].concat(), [b"N".to_vec(), answers].concat()]
    }

    #[test]
    fn queries_have_their_parameters_and_answers_their_first_rows() {
        let [requests, answers] = session();
        let [asked, answered] = read(&requests, &answers).expect("PostgreSQL");
        assert_eq!(
            decode(&asked).brief.text(),
            "asks for encryption; logs in as test; authenticates; BEGIN; \
             select v from t where id > $1 and name = $2 [$1=30026, $2=ann]; \
             select v from t where id > $1 and name = $2 [$1=7, $2=NULL]; prepares select 1"
        );
        let rows = decode(&answered[1..8]);
        assert_eq!(rows.brief.text(), "(-2); (2); (NULL); ..; SELECT 4 [in a transaction]");
        assert!(rows.full.contains("(10012)") && rows.transaction == Some(Transaction::Open));
        assert_eq!(
            decode(&answered[8..]).brief.text(),
            "ERROR 40001: could not serialize [in a failed transaction]"
        );
    }

    #[test]
    fn an_error_is_known_by_its_message_and_not_by_its_words() {
        let gist = |answers: &[&[u8]]| {
            let stream = [b"N".to_vec(), messages(answers)].concat();
            decode(&read(&session()[0], &stream).expect("PostgreSQL")[1][1..]).brief
        };

        let row = gist(&[b"D\0\x01\0\0\0\x07ERROR 1", b"CSELECT 1\0", b"ZT"]);
        assert!(!row.has_error());
        assert_eq!(row.outcome(), "(ERROR 1); SELECT 1");

        let mut refusal = gist(&[b"CBEGIN\0", b"ESFEHLER\0VERROR\0C1\0Mnein\0\0"]);
        refusal.0.extend(gist(&[b"ZE"]).0);
        assert!(refusal.has_error());
        assert_eq!(refusal.quote(), "FEHLER 1: nein; ready [in a failed transaction]");
        assert_eq!(refusal.outcome(), "FEHLER 1: nein");
    }

    #[test]
    fn eight_binary_bytes_of_an_unknown_type_are_a_number_unless_they_are_a_word() {
        let unknown = Column { oid: 0, is_binary: true };
        assert_eq!(unknown.show(&7_u64.to_be_bytes()), "7");
        assert_eq!(unknown.show(b"frq10049"), "frq10049");
    }

    #[test]
    fn other_protocols_and_encrypted_sessions_are_not_read() {
        for requests in
            [&b""[..], b"GET / HTTP/1.1\r\n\r\n", b"\0\0\0\x08\0\x03\0\0", b"\0\0\0\x09\0\x03\0\0\0"]
        {
            assert!(read(requests, b"").is_none(), "{requests:?}");
        }
        assert!(read(&session()[0], b"S\x16\x03\x03").is_none());
    }

    #[test]
    fn damaged_sessions_are_read_in_order_as_far_as_they_go() {
        assert_reads_damaged(&session(), read);
    }
}
