//! Splits the writes of all threads and processes of a node into JSON objects.
//!
//! Each thread has its own unfinished object, so writes may interleave in any way. An object counts at its closing brace, and
//! needs no line end.
//!
//! Invariant: every byte of a dedicated channel but white space ends up in a piece, or in an unfinished object.

use std::mem;

use sim_process::tap::Channel;

use super::MARK;
use super::json::Nesting;

/// A longer object is unreadable.
const MAX_OBJECT_BYTES: usize = if cfg!(test) { 4 << 10 } else { 16 << 20 };

/// A part of the output. Bytes that are not UTF-8 are replaced.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Piece {
    /// Its brackets are balanced.
    Object(String),
    Unreadable(String),
}

pub(super) struct Stream {
    channel: Channel,
    /// With the thread that wrote to it last, in the order of those writes.
    unfinished: Vec<(i32, Unfinished)>,
}

impl Stream {
    pub(super) fn new(channel: Channel) -> Self {
        Self { channel, unfinished: Vec::new() }
    }

    /// The number of objects that have begun and not ended.
    pub(super) fn unfinished(&self) -> usize {
        self.unfinished.len()
    }

    /// Returns the pieces that this write completes.
    pub(super) fn write(&mut self, thread: i32, mut bytes: &[u8]) -> Vec<Piece> {
        let (mut object, mut pieces) = (self.continued_by(thread, bytes), Vec::new());
        while !bytes.is_empty() {
            if object.text.is_empty() {
                let (other, rest) = bytes.split_at(self.next_object(bytes).unwrap_or(bytes.len()));
                if self.channel == Channel::Dedicated && !other.trim_ascii().is_empty() {
                    pieces.push(Piece::Unreadable(text_of(other)));
                }
                bytes = rest;
            }
            match object.extend(&mut bytes) {
                Some(End::Closed) => pieces.push(Piece::Object(text_of(&mem::take(&mut object).text))),
                Some(End::Broken) => salvage(&mem::take(&mut object).text, &mut pieces),
                None => {}
            }
        }
        if !object.text.is_empty() {
            self.unfinished.push((thread, object));
        }
        pieces
    }

    /// A thread continues its own object. If it has none and begins none, it continues the last one of another thread: a line
    /// can pass through a buffer that threads share, or consist of the output of several commands.
    fn continued_by(&mut self, thread: i32, bytes: &[u8]) -> Unfinished {
        let own = self.unfinished.iter().position(|(writer, _)| *writer == thread);
        let is_rest = self.channel == Channel::Dedicated
            && bytes.trim_ascii_start().first().is_some_and(|first| *first != b'{');
        let index = own.or(self.unfinished.len().checked_sub(1).filter(|_| is_rest));
        index.map(|index| self.unfinished.remove(index).1).unwrap_or_default()
    }

    fn next_object(&self, bytes: &[u8]) -> Option<usize> {
        match self.channel {
            Channel::Dedicated => bytes.iter().position(|byte| *byte == b'{'),
            Channel::Shared => find_mark(bytes),
        }
    }
}

enum End {
    Closed,
    Broken,
}

#[derive(Default)]
struct Unfinished {
    text: Vec<u8>,
    nesting: Nesting,
    /// Its first line has ended where more must follow.
    has_several_lines: bool,
}

impl Unfinished {
    /// Takes bytes up to the end of the object.
    fn extend(&mut self, bytes: &mut &[u8]) -> Option<End> {
        while let Some((&byte, rest)) = bytes.split_first() {
            if self.is_broken_by(byte) {
                return Some(End::Broken);
            }
            *bytes = rest;
            self.has_several_lines |= byte == b'\n';
            self.text.push(byte);
            self.nesting.advance(byte);
            if self.nesting.is_at_top() {
                return Some(End::Closed);
            }
        }
        None
    }

    /// A line that lacks its end must not swallow the following ones.
    fn is_broken_by(&self, byte: u8) -> bool {
        let awaits_more = || self.text.trim_ascii_end().last().is_some_and(|last| b"{[,:".contains(last));
        match byte {
            _ if self.text.len() == MAX_OBJECT_BYTES => true,
            b'\n' => self.nesting.is_in_string || !(self.has_several_lines || awaits_more()),
            b'{' => self.text.ends_with(b"\n"),
            _ => false,
        }
    }
}

/// Reports a broken object. It may contain whole ones, as when a write has failed in the middle of a line.
fn salvage(mut text: &[u8], pieces: &mut Vec<Piece>) {
    while !text.is_empty() {
        let (mut part, rest) = text.split_at(find_mark(&text[1..]).map_or(text.len(), |start| start + 1));
        let mut object = Unfinished::default();
        let whole = part;
        if let Some(End::Closed) = object.extend(&mut part) {
            pieces.push(Piece::Object(text_of(&object.text)));
        } else {
            part = whole;
        }
        if !part.trim_ascii().is_empty() {
            pieces.push(Piece::Unreadable(text_of(part)));
        }
        text = rest;
    }
}

fn find_mark(bytes: &[u8]) -> Option<usize> {
    bytes.windows(MARK.len()).position(|window| window == MARK)
}

fn text_of(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream as Random;
    use test_support::quick_or_full;

    use super::{Channel, MAX_OBJECT_BYTES, Piece, Stream};

    const WHOLE: &str = r#"{"antithesis_assert":{"message":"m"}}"#;

    fn object(text: &str) -> Piece {
        Piece::Object(text.to_owned())
    }

    fn random_object(random: &mut Random) -> String {
        let text: String =
            (0..random.below(9)).map(|_| *random.pick(&['{', '}', '[', '"', '\\', '\n', 'é'])).collect();
        let value = serde_json::json!({"antithesis_assert": {"details": [{"antithesis_x": text}, []]}});
        if random.chance(200_000) { format!("{value:#}") } else { value.to_string() }
    }

    fn random_part<'a>(random: &mut Random, bytes: &mut &'a [u8]) -> &'a [u8] {
        let len = random.range(1, 60) as usize;
        bytes.split_off(..len.min(bytes.len())).unwrap()
    }

    #[test]
    fn objects_of_threads_arrive_whole_however_their_writes_interleave() {
        for seed in 0..quick_or_full(200, 20_000) {
            let mut random = Random::derive(seed, "threads");
            let objects = [(); 3].map(|()| [(); 4].map(|()| random_object(&mut random)));
            let texts = objects.each_ref().map(|own| own.join(*random.pick(&["", "\n", "\r\n\n"])));
            let mut unwritten = texts.each_ref().map(String::as_bytes);
            let (mut stream, mut read) = (Stream::new(Channel::Dedicated), [(); 3].map(|()| Vec::new()));
            while unwritten.iter().any(|bytes| !bytes.is_empty()) {
                let thread = random.below(3) as usize;
                read[thread]
                    .extend(stream.write(thread as i32, random_part(&mut random, &mut unwritten[thread])));
            }
            assert_eq!(read, objects.map(|own| own.map(Piece::Object)), "seed {seed}");
            assert_eq!(stream.unfinished(), 0);
        }
    }

    #[test]
    fn no_byte_of_damaged_output_is_dropped_and_no_later_line_is_lost() {
        let visible = |text: &str| text.replace([' ', '\n'], "");
        for seed in 0..quick_or_full(500, 50_000) {
            let mut random = Random::derive(seed, "damage");
            let mut text = random_object(&mut random).replace('é', "e");
            for _ in 0..random.range(1, 4) {
                let at = random.below(text.len() as u64 + 1) as usize;
                let end = text.len().min(at + *random.pick(&[0, 1, 1_000]));
                let new = *random.pick(&["", "{", "}", "]", "\"", "\\", "\n", ",\n", WHOLE]);
                text.replace_range(at..end, new);
            }
            text += &format!("\n{WHOLE}\n");
            let (mut stream, mut unwritten, mut pieces) =
                (Stream::new(Channel::Dedicated), text.as_bytes(), Vec::new());
            while !unwritten.is_empty() {
                pieces.extend(stream.write(1, random_part(&mut random, &mut unwritten)));
            }
            assert_eq!(pieces.last(), Some(&object(WHOLE)), "{text}");
            let all: String =
                pieces.iter().map(|(Piece::Object(text) | Piece::Unreadable(text))| &**text).collect();
            assert_eq!(visible(&all), visible(&text));
        }
    }

    #[test]
    fn an_object_behind_the_beginning_of_another_is_found() {
        for len in 1..WHOLE.len() {
            let pieces =
                Stream::new(Channel::Dedicated).write(1, format!("{}{WHOLE}\n", &WHOLE[..len]).as_bytes());
            assert_eq!(pieces, [Piece::Unreadable(WHOLE[..len].to_owned()), object(WHOLE)]);
        }
    }

    #[test]
    fn another_thread_can_finish_an_object() {
        let (mut stream, (start, end)) = (Stream::new(Channel::Dedicated), WHOLE.split_at(9));
        assert_eq!(stream.write(1, start.as_bytes()), []);
        assert_eq!(stream.write(2, b"\n"), []);
        assert_eq!(stream.write(3, end.as_bytes()), [object(WHOLE)]);
    }

    #[test]
    fn other_text_is_normal_in_a_shared_channel() {
        let text = format!("{{starting\n{{\"level\":\"info\"}} {WHOLE} done\n");
        assert_eq!(Stream::new(Channel::Shared).write(1, text.as_bytes()), [object(WHOLE)]);
    }

    #[test]
    fn an_endless_object_does_not_fill_the_memory() {
        let mut stream = Stream::new(Channel::Dedicated);
        assert_eq!(stream.write(1, b"{"), []);
        assert!(matches!(stream.write(1, &[b'['; MAX_OBJECT_BYTES])[..], [Piece::Unreadable(_), ..]));
        assert_eq!(stream.unfinished(), 0);
    }
}
