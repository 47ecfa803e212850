//! The output of a program: each line becomes an event of its node, and the last lines explain a failure.
//!
//! Invariant: its memory is bounded, however much the program prints.

use std::borrow::Cow;
use std::collections::VecDeque;
use std::ffi::c_int;
use std::io::BufRead;
use std::mem;
use std::rc::Rc;

use sim_ordered::OrderedMap;
use sim_runtime::Handle;
use sim_runtime::words::shortened;

use crate::cause::Line;

/// See [`crate::Process::output_limit`].
const DEFAULT_LIMIT_BYTES: u64 = 256 << 20;

/// About the memory of an event without its text.
const EVENT_BYTES: u64 = 256;

/// A longer line becomes several events.
const MAX_LINE_BYTES: u64 = 16 << 20;

/// The cause of a crash can be this far from the end, above the stacks of all threads.
const RECENT_LINES: usize = 2_000;
const RECENT_LINE_CHARS: usize = 1_000;
/// A line of JSON can only be read whole, and may contain a stack.
const RECENT_JSON_CHARS: usize = 8_000;

#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Stream {
    Stdout,
    Stderr,
}

/// Receives the bytes that a program writes.
pub(crate) type Sink = Rc<dyn Fn(&[u8])>;

/// See [`crate::Process::on_line`].
pub(crate) type LineListener = Box<dyn Fn(&str)>;

#[derive(Default)]
pub(crate) struct Output {
    pub(crate) line_listener: Option<LineListener>,
    /// For each stream. Its bytes go there, and become no events.
    pub(crate) sinks: [Option<Sink>; 2],
    /// The beginning of a line, for each stream.
    unfinished: [Vec<u8>; 2],
    recent: [VecDeque<Line>; 2],
    /// By number, the recent lines that have masks, with the issued tokens left in. Never shown.
    with_tokens: OrderedMap<u64, String>,
    line_count: u64,
    is_in_backtrace: bool,
    pub(crate) limit_bytes: Option<u64>,
    used_bytes: u64,
}

impl Output {
    pub(crate) fn write(&mut self, fd: c_int, mut bytes: &[u8]) {
        let stream = if fd == libc::STDERR_FILENO { Stream::Stderr } else { Stream::Stdout };
        if let Some(sink) = &self.sinks[stream as usize] {
            return sink(bytes);
        }
        if self.is_over_limit() {
            // Only the end can matter.
            bytes = &bytes[bytes.len().saturating_sub(RECENT_LINE_CHARS)..];
        }
        while !bytes.is_empty() {
            let line = &mut self.unfinished[stream as usize];
            let room = MAX_LINE_BYTES - line.len() as u64;
            std::io::Read::take(&mut bytes, room).read_until(b'\n', line).expect("a slice can be read");
            if line.ends_with(b"\n") || line.len() as u64 == MAX_LINE_BYTES {
                self.end_line(stream);
            }
        }
    }

    /// The program has ended, perhaps in the middle of a line.
    pub(crate) fn finish(&mut self) {
        self.end_line(Stream::Stdout);
        self.end_line(Stream::Stderr);

        // A server can print a token before the run knows it as a secret.
        let secrets = sim_runtime::secrets::current();
        for line in self.recent.iter_mut().flatten() {
            if let Cow::Owned(masked) = secrets.masked_output(&line.text) {
                let before = mem::replace(&mut line.text, masked);
                self.with_tokens.entry(line.number).or_insert(before);
            }
        }
    }

    /// Counts an event with `len` bytes of text. Returns false if it exceeds the limit, which is reported once.
    pub(crate) fn admit(&mut self, len: usize) -> bool {
        if !self.is_over_limit() {
            self.used_bytes += EVENT_BYTES + len as u64;
            if self.is_over_limit() {
                Handle::current().refuse_call("output beyond Process::output_limit");
                tracing::warn!("further output is dropped");
            }
        }
        !self.is_over_limit()
    }

    /// The last lines of a stream, shortened.
    pub(crate) fn recent(&self, stream: Stream) -> Vec<String> {
        self.recent[stream as usize].iter().map(|line| shortened(&line.text, RECENT_LINE_CHARS)).collect()
    }

    /// The last lines of one stream, and then those of the other.
    pub(crate) fn lines(&self) -> impl Iterator<Item = &Line> {
        self.recent.iter().flatten()
    }

    /// The same lines with the tokens that servers have issued. `None` if they have none.
    pub(crate) fn lines_with_tokens(&self) -> Option<Vec<Line>> {
        let restored = |line: &Line| Line {
            text: self.with_tokens.get(&line.number).unwrap_or(&line.text).clone(),
            ..*line
        };
        (!self.with_tokens.is_empty()).then(|| self.lines().map(restored).collect())
    }

    fn is_over_limit(&self) -> bool {
        self.used_bytes > self.limit_bytes.unwrap_or(DEFAULT_LIMIT_BYTES)
    }

    fn end_line(&mut self, stream: Stream) {
        let bytes = mem::take(&mut self.unfinished[stream as usize]);
        let line = String::from_utf8_lossy(bytes.trim_ascii_end());
        let printed = without_real_thread_id(&line).map_or(line, Into::into);
        let line = &*sim_runtime::secrets::current().masked_output(&printed);
        if line.is_empty() || stream == Stream::Stderr && self.is_of_backtrace(line) {
            return;
        }
        let recent = &mut self.recent[stream as usize];
        if recent.len() == RECENT_LINES
            && let Some(oldest) = recent.pop_front()
        {
            self.with_tokens.remove(&oldest.number);
        }
        self.line_count += 1;

        let most_chars = if line.starts_with('{') { RECENT_JSON_CHARS } else { RECENT_LINE_CHARS };
        if line != printed {
            let with_tokens = sim_runtime::secrets::given().masked_output(&printed);
            self.with_tokens.insert(self.line_count, shortened(&with_tokens, most_chars));
        }
        recent.push_back(Line {
            text: shortened(line, most_chars),
            time_ns: Handle::try_current().map_or(0, |world| world.now_ns()),
            number: self.line_count,
            is_stderr: stream == Stream::Stderr,
        });
        if self.admit(line.len()) {
            if let Some(receive) = &self.line_listener {
                receive(line);
            }
            match stream {
                Stream::Stdout => tracing::info!(line, "stdout"),
                Stream::Stderr => tracing::info!(line, "stderr"),
            }
        }
    }

    /// The run knows of panics without their stacks, which would bury everything else.
    fn is_of_backtrace(&mut self, line: &str) -> bool {
        let was_in_backtrace = self.is_in_backtrace;
        self.is_in_backtrace = line == "stack backtrace:" || was_in_backtrace && line.starts_with(' ');
        self.is_in_backtrace || was_in_backtrace && line.starts_with("note: ")
    }
}

/// For a stack overflow, std prints the id that the thread had at its start. In a fork of the test, that is a real one.
fn without_real_thread_id(line: &str) -> Option<String> {
    let (thread, _id) = line.strip_suffix(") has overflowed its stack")?.rsplit_once(" (")?;
    Some(format!("{thread} has overflowed its stack"))
}
