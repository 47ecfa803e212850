//! Frames: the messages in a byte stream of a program that does not say where they begin.
//!
//! ```text
//!   one direction of a connection ──► HTTP/1, a protocol of the `Diagnoser`, lines of text, length-prefixed frames, or none ──► [`Frame`]s
//! ```
//!
//! Invariants: frames do not overlap and are in the order of the stream; a format is accepted for a whole stream or not at
//! all. Not here: which record carries a frame (`entries.rs`).

use std::ops::Range;

use sim_runtime::words::counted;

use crate::diagnoser::Diagnoser;

/// A message in a stream, as places of bytes from 0.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Frame {
    /// All its bytes.
    pub whole: Range<usize>,
    /// Those that say something: without the length before them or the end of the line.
    pub body: Range<usize>,
}

impl Frame {
    /// Without anything around its body.
    pub fn bare(whole: Range<usize>) -> Self {
        Self { body: whole.clone(), whole }
    }
}

/// The messages of a stream, or `None` where no format fits.
pub(crate) fn detect(stream: &[u8]) -> Option<Vec<Frame>> {
    let of_diagnoser = || (Diagnoser::linked()?.split_stream)(stream);
    http(stream).or_else(of_diagnoser).or_else(|| lines(stream)).or_else(|| {
        let prefixes = [(8, true), (8, false), (4, true), (4, false), (2, true), (2, false)];
        prefixes.into_iter().find_map(|(width, is_big_endian)| prefixed(stream, width, is_big_endian))
    })
}

/// Splits as long as `first` finds a message at the beginning of the rest.
pub fn split(stream: &[u8], first: impl Fn(&[u8]) -> Option<usize>) -> Vec<Frame> {
    let (mut frames, mut at) = (Vec::new(), 0);
    while let Some(len) = first(&stream[at..]).filter(|len| (1..=stream.len() - at).contains(len)) {
        frames.push(Frame::bare(at..at + len));
        at += len;
    }
    frames
}

/// Text that a person can read: UTF-8 without control characters other than white space. The last character may be
/// incomplete.
pub fn as_text(bytes: &[u8]) -> Option<&str> {
    let text = match std::str::from_utf8(bytes) {
        Ok(text) => text,
        Err(error) if error.error_len().is_none() => {
            std::str::from_utf8(&bytes[..error.valid_up_to()]).ok()?
        }
        Err(_) => return None,
    };
    let is_readable = |c: char| !c.is_control() || matches!(c, '\n' | '\r' | '\t');
    (!text.trim().is_empty() && text.chars().all(is_readable)).then_some(text)
}

/// Lines of text. The last may have no end; a text without any end of line has no frames.
fn lines(stream: &[u8]) -> Option<Vec<Frame>> {
    let text = as_text(stream)?;
    text.contains('\n').then_some(())?;
    let mut at = 0;
    let frame = |line: &str| {
        let begin = at;
        at += line.len();
        Frame { whole: begin..at, body: begin..begin + line.trim_end().len() }
    };
    let lines: Vec<Frame> = text.split_inclusive('\n').map(frame).collect();
    Some(lines.into_iter().filter(|line| !line.body.is_empty()).collect())
}

/// Frames that begin with their length, which does not count itself. All must fit; the last may be incomplete.
fn prefixed(stream: &[u8], width: usize, is_big_endian: bool) -> Option<Vec<Frame>> {
    let (mut frames, mut at) = (Vec::new(), 0);
    while at < stream.len() {
        let Some(prefix) = stream.get(at..at + width) else { break };
        let digits = |value: u64, byte: &u8| value << 8 | u64::from(*byte);
        let len =
            if is_big_endian { prefix.iter().fold(0, digits) } else { prefix.iter().rev().fold(0, digits) };
        let begin = at + width;
        let Some(end) = usize::try_from(len).ok().and_then(|len| begin.checked_add(len)) else { break };
        if len == 0 || end > stream.len() {
            break;
        }
        frames.push(Frame { whole: at..end, body: begin..end });
        at = end;
    }
    // What a broken connection left may end within a frame; a single one that does not fit proves no format.
    let rest = stream.len() - at;
    let fits = rest == 0 || frames.len() >= 3 && rest < 2 * at / frames.len();
    (!frames.is_empty() && fits).then_some(frames)
}

const METHODS: [&[u8]; 9] =
    [b"GET ", b"PUT ", b"POST ", b"HEAD ", b"PATCH ", b"TRACE ", b"DELETE ", b"OPTIONS ", b"CONNECT "];

/// The place at which `what` first occurs in `bytes`.
pub fn find(bytes: &[u8], what: &[u8]) -> Option<usize> {
    bytes.windows(what.len()).position(|window| window == what)
}

/// HTTP/1 (RFC 9112): requests or responses, each with its body.
fn http(stream: &[u8]) -> Option<Vec<Frame>> {
    begins_http(stream).then(|| split(stream, |rest| begins_http(rest).then(|| http_bytes(rest))))
}

fn begins_http(bytes: &[u8]) -> bool {
    let line = &bytes[..find(bytes, b"\r\n").unwrap_or(bytes.len())];
    let is_request =
        || METHODS.iter().any(|method| line.starts_with(method)) && find(line, b" HTTP/1.").is_some();
    line.starts_with(b"HTTP/1.") || is_request()
}

/// How long the message at the beginning of `stream` is; what is incomplete, or ends with the connection, takes all.
fn http_bytes(stream: &[u8]) -> usize {
    let Some(head) = find(stream, b"\r\n\r\n").map(|end| end + 4) else { return stream.len() };
    let text = String::from_utf8_lossy(&stream[..head]).to_ascii_lowercase();
    let header = |name: &str| {
        let mut fields = text.lines().filter_map(|line| line.split_once(':'));
        fields.find(|(field, _)| *field == name).map(|(_, value)| value.trim().to_owned())
    };
    if header("transfer-encoding").is_some_and(|coding| coding.ends_with("chunked")) {
        return read_chunks(&stream[head..], &mut |_| {}).map_or(stream.len(), |len| head + len);
    }
    let status: Option<u16> = text.strip_prefix("http/1.").and_then(|rest| rest.get(2..5)?.parse().ok());
    match (header("content-length").and_then(|len| len.parse::<usize>().ok()), status) {
        (Some(len), _) => head.saturating_add(len).min(stream.len()),
        (None, None | Some(100..=199 | 204 | 304)) => head,
        (None, Some(_)) => stream.len(),
    }
}

/// More than this of a message is not written out.
const LONGEST_TEXT: usize = 160;
const MOST_HEX_BYTES: usize = 8;
/// A shorter one in other bytes may be there by chance.
pub(super) const SHORTEST_TEXT: usize = 5;

/// What a message says, as far as its bytes tell: its text, the first line and the body of an HTTP message, or else its
/// length and the texts in it or its first bytes.
pub fn describe(bytes: &[u8]) -> String {
    if let Some(head) = find(bytes, b"\r\n\r\n").filter(|_| begins_http(bytes)) {
        return describe_http(&String::from_utf8_lossy(&bytes[..head]), &bytes[head + 4..]);
    }
    let value = Diagnoser::linked().and_then(|diagnoser| (diagnoser.describe_message)(bytes));
    let Some(text) = value.as_deref().or_else(|| as_text(bytes)) else {
        let texts = texts_in(bytes);
        if !texts.is_empty() {
            return format!("{} bytes with {texts}", bytes.len());
        }
        return in_hex(bytes);
    };
    let words: Vec<&str> = text.split_whitespace().collect();
    // JSON without spaces would be a single word, which no line can be broken in.
    let text = words.join(" ").replace(",\"", ", \"");
    match text.char_indices().nth(LONGEST_TEXT) {
        Some((end, _)) => format!("{}.. ({} bytes)", &text[..end], bytes.len()),
        None => text,
    }
}

/// The length of a message, and its first bytes.
pub(super) fn in_hex(bytes: &[u8]) -> String {
    let hex: String = bytes.iter().take(MOST_HEX_BYTES).map(|byte| format!(" {byte:02x}")).collect();
    let more = if bytes.len() > MOST_HEX_BYTES { " .." } else { "" };
    format!("{}:{hex}{more}", counted(bytes.len() as u64, "byte"))
}

/// The texts in other bytes, in quotes.
fn texts_in(bytes: &[u8]) -> String {
    let runs = bytes.split(|byte| !matches!(byte, b' '..=b'~')).filter(|run| run.len() >= SHORTEST_TEXT);
    let texts: Vec<String> = runs.map(|run| format!("\"{}\"", String::from_utf8_lossy(run))).collect();
    let text = texts.join(", ");
    if text.len() > LONGEST_TEXT { format!("{}..", &text[..LONGEST_TEXT]) } else { text }
}

fn describe_http(head: &str, body: &[u8]) -> String {
    let first = head.lines().next().unwrap_or_default();
    let first = first.trim_end_matches(" HTTP/1.1").trim_start_matches("HTTP/1.1 ");
    let is_chunked = head.to_ascii_lowercase().contains("transfer-encoding: chunked");
    let body = if is_chunked { without_chunks(body) } else { body.to_vec() };
    if body.is_empty() { first.to_owned() } else { format!("{first} {}", describe(&body)) }
}

/// The data of a chunked body.
fn without_chunks(body: &[u8]) -> Vec<u8> {
    let mut data = Vec::new();
    read_chunks(body, &mut |chunk| data.extend_from_slice(chunk));
    data
}

/// Passes the data of each chunk to `visit` (RFC 9112, 7.1). Returns the length of the body with its trailers, unless it is
/// incomplete or invalid.
fn read_chunks(body: &[u8], visit: &mut dyn FnMut(&[u8])) -> Option<usize> {
    let mut rest = body;
    loop {
        let line_end = find(rest, b"\r\n")?;
        let digits = rest[..line_end].split(|byte| *byte == b';').next()?.trim_ascii_end();
        let size = usize::from_str_radix(std::str::from_utf8(digits).ok()?, 16).ok()?;
        if size == 0 {
            return Some(body.len() - rest.len() + find(rest, b"\r\n\r\n")? + 4);
        }

        let (chunk, after) = rest[line_end + 2..].split_at_checked(size)?;
        visit(chunk);
        rest = after.strip_prefix(b"\r\n")?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn bodies(stream: &[u8]) -> Vec<String> {
        let frames = detect(stream).unwrap_or_default();
        frames.iter().map(|frame| describe(&stream[frame.body.clone()])).collect()
    }

    #[test]
    fn lines_of_text_are_messages_and_the_last_may_have_no_end() {
        let lines = b"{\"a\":1,\"b\":2}\n\r\n{\"c\":3}\r\n{\"d\"";
        assert_eq!(bodies(lines), ["{\"a\":1, \"b\":2}", "{\"c\":3}", "{\"d\""]);
        assert_eq!(detect(b"no end of line"), None);
    }

    #[test]
    fn lengths_of_every_width_and_order_are_found() {
        let words: [&[u8]; 3] = [b"one", b"\xff\x00\x01", b"three"];
        let stream = |prefix: fn(usize) -> Vec<u8>| {
            words.map(|word| [prefix(word.len()), word.to_vec()].concat()).concat()
        };
        let prefixes: [fn(usize) -> Vec<u8>; 6] = [
            |n| (n as u64).to_be_bytes().into(),
            |n| (n as u64).to_le_bytes().into(),
            |n| (n as u32).to_be_bytes().into(),
            |n| (n as u32).to_le_bytes().into(),
            |n| (n as u16).to_be_bytes().into(),
            |n| (n as u16).to_le_bytes().into(),
        ];
        for prefix in prefixes {
            assert_eq!(bodies(&stream(prefix)), ["one", "3 bytes: ff 00 01", "three"]);
        }
        let cut = stream(prefixes[2]);
        assert_eq!(
            bodies(&cut[..cut.len() - 2]),
            Vec::<String>::new(),
            "two frames and a half prove no format"
        );
        assert_eq!(detect(b"\x00\x00\x00\x00\x00\x00"), None);
        assert_eq!(detect(b"\x07\x01\xfe\x99\x13\x80\x42"), None);
    }

    #[test]
    fn texts_in_binary_messages_are_shown() {
        assert_eq!(describe(b"Q\0\0\0\x0eTABLE users\0"), "17 bytes with \"TABLE users\"");
        assert_eq!(describe(b"\0abcd\xff"), "6 bytes: 00 61 62 63 64 ff");
    }

    #[test]
    fn http_messages_are_told_by_first_line_and_body() {
        let requests = b"POST /lock HTTP/1.1\r\nContent-Length: 12\r\n\r\n{\"client\":4}GET /lock HTTP/1.1\r\nHost: n1\r\n\r\n";
        assert_eq!(bodies(requests), ["POST /lock {\"client\":4}", "GET /lock"]);
        let responses = b"HTTP/1.1 204 No Content\r\n\r\nHTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhi\r\n0\r\n\r\nHTTP/1.1 409 Conflict\r\ncontent-length: 4\r\n\r\nbusy";
        assert_eq!(bodies(responses), ["204 No Content", "200 OK hi", "409 Conflict busy"]);
    }

    #[test]
    fn a_chunked_body_ends_after_its_last_chunk_and_its_trailers() {
        let told = |body: &str| {
            let head = "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n";
            bodies(format!("{head}{body}HTTP/1.1 204 No Content\r\n\r\n").as_bytes())
        };
        assert_eq!(told("7\r\n10\r\n\r\nb\r\n0\r\n\r\n"), ["200 OK 10 b", "204 No Content"]);
        assert_eq!(told("2;a=b\r\nhi\r\n0;c\r\nSum: 7\r\n\r\n"), ["200 OK hi", "204 No Content"]);
        assert_eq!(told("2\r\nhi\r\nffffffffffffffff\r\n"), ["200 OK hi"]);
    }
}
