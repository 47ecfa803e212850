//! Passes the output of a node's program on: unchanged to a file or a pipe, and without control characters to a terminal.

use std::cell::RefCell;
use std::io::{IsTerminal, Write};

use sim_runtime::words::is_unprintable;

/// Writes the bytes that it is given to `stream`. When the reader is gone, this process ends as by SIGPIPE, and the node with it.
pub fn relay(stream: impl Write + IsTerminal) -> impl Fn(&[u8]) {
    let screen = stream.is_terminal().then(Screen::default);
    let state = RefCell::new((stream, screen));
    move |bytes| {
        let (stream, screen) = &mut *state.borrow_mut();
        let written = match screen {
            Some(screen) => stream.write_all(screen.text(bytes).as_bytes()),
            None => stream.write_all(bytes),
        };
        if written.and_then(|()| stream.flush()).is_err() {
            std::process::exit(141);
        }
    }
}

#[derive(Default)]
struct Screen {
    /// The beginning of a character, or the CR of a line's end, whose rest may be in the next write.
    unfinished: Vec<u8>,
}

impl Screen {
    /// `bytes` with everything escaped but printable characters, tabs and the ends of lines.
    fn text(&mut self, bytes: &[u8]) -> String {
        let mut bytes = [&self.unfinished, bytes].concat();
        let invalid_end = bytes.utf8_chunks().last().map_or(&[][..], |chunk| chunk.invalid());
        let is_cut = str::from_utf8(invalid_end).is_err_and(|error| error.error_len().is_none());
        let held = if is_cut { invalid_end.len() } else { bytes.ends_with(b"\r").into() };
        self.unfinished = bytes.split_off(bytes.len() - held);
        let mut text = String::new();
        for c in String::from_utf8_lossy(&bytes).replace("\r\n", "\n").chars() {
            if is_unprintable(c) && !matches!(c, '\n' | '\t') {
                text.extend(c.escape_default())
            } else {
                text.push(c)
            }
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_does_not_depend_on_how_writes_divide_it() {
        let bytes = ["é\t\x1b[2J\u{9b}\u{202e}\ra\r\n".as_bytes(), b"\x9b\n"].concat();
        for size in 1..=bytes.len() {
            let mut screen = Screen::default();
            let text: String = bytes.chunks(size).map(|bytes| screen.text(bytes)).collect();
            assert_eq!(text, "é\t\\u{1b}[2J\\u{9b}\\u{202e}\\ra\n\u{fffd}\n", "{size}");
        }
    }
}
