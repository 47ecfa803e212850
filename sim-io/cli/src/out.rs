//! Output that fits the terminal and survives a closed pipe.
//!
//! On a terminal, sentences are broken at spaces. In files and pipes each stays on one line, for `grep`.
//! `campaign | head -1` ends cleanly and with the right exit status. Any other error of writing is reported at the end of
//! the command.
//!
//! Invariant: no control character of a node, a history or a file name passes through here. Callers use [`escaped`] only to keep
//! such text in one line.

use std::fmt::{self, Arguments, Display};
use std::io::{self, ErrorKind, IsTerminal, Write};
#[cfg(unix)]
use std::os::fd::AsFd as AsStream;
#[cfg(windows)]
use std::os::windows::io::AsHandle as AsStream;

use sim_io::story::Style;
use sim_runtime::words::{self, is_unprintable, printable};
use terminal_size::{Width, terminal_size_of};
use textwrap::{Options, WordSeparator, WordSplitter, WrapAlgorithm};

/// Standard output, or nothing once it cannot be written to.
pub struct Out {
    to: Option<Box<dyn Write>>,
    /// The width of the terminal, if it is one.
    columns: Option<usize>,
    failure: Option<io::Error>,
}

impl Default for Out {
    fn default() -> Self {
        let stdout = io::stdout();
        Self { columns: columns(&stdout), to: Some(Box::new(stdout)), failure: None }
    }
}

impl Out {
    /// Discards everything.
    pub fn none() -> Self {
        Self { to: None, columns: None, failure: None }
    }

    /// Standard error: standard output is for data.
    pub fn on_stderr() -> Self {
        let stderr = io::stderr();
        Self { columns: columns(&stderr), to: Some(Box::new(stderr)), failure: None }
    }

    /// The width of the terminal; `None` for files and pipes.
    pub(crate) fn columns(&self) -> Option<usize> {
        self.columns
    }

    /// How a story is drawn here: in colour on a terminal, unless `NO_COLOR` is set (<https://no-color.org>).
    pub(crate) fn style(&self) -> Style {
        let wanted = std::env::var_os("NO_COLOR").is_none_or(|value| value.is_empty());
        Style { colour: self.columns.is_some() && wanted, width: self.columns.unwrap_or(WIDTH) }
    }

    /// Writes a line, broken at spaces where the terminal is narrower. Control characters are escaped.
    pub fn line(&mut self, text: Arguments<'_>) {
        self.write(&fitted(&text.to_string(), self.columns));
    }

    /// The same for a line that ends with a command. It continues after a backslash, so that it can be pasted into a shell.
    pub fn command(&mut self, text: Arguments<'_>) {
        self.print(&Line::Command(text.to_string()));
    }

    /// Writes a line of a report.
    pub fn print(&mut self, line: &Line) {
        self.write(&line.fitted(self.columns));
    }

    /// Writes a line that begins with `label`, which stands out on a terminal.
    pub(crate) fn labelled(&mut self, label: &str, colour: Colour, text: &str) {
        let line = fitted(&format!("{label}{text}"), self.columns);
        match line.strip_prefix(label).filter(|_| self.style().colour) {
            Some(rest) => self.write(&format!("\x1b[1;{}m{label}\x1b[0m{rest}", colour as u8)),
            None => self.write(&line),
        }
    }

    /// Writes data, or text that has its line breaks. Control characters are escaped as in JSON, except for tabs, and for
    /// colours where [`Out::style`] has them.
    pub fn verbatim(&mut self, text: impl Display) {
        let text = text.to_string();
        self.write(&if self.style().colour { coloured_data(&text) } else { data(&text) });
    }

    /// When a line cannot be written, it and all later ones are dropped.
    fn write(&mut self, text: &str) {
        let Some(to) = &mut self.to else { return };
        if let Err(error) = writeln!(to, "{text}").and_then(|()| to.flush()) {
            self.to = None;
            self.failure = (error.kind() != ErrorKind::BrokenPipe).then_some(error);
        }
    }

    /// Whether nobody reads any more, as after `| head`.
    pub(crate) fn is_closed(&self) -> bool {
        self.to.is_none()
    }

    /// Reports errors of writing.
    ///
    /// # Errors
    /// The first one, except for a closed pipe.
    pub fn finish(self) -> io::Result<()> {
        self.failure.map_or(Ok(()), Err)
    }
}

/// A line of a report. Its kind says how it is broken on a narrow terminal.
#[derive(Clone, Debug)]
pub enum Line {
    /// Sentences.
    Prose(String),
    /// A label, and a command for a shell.
    Command(String),
}

impl Line {
    fn fitted(&self, columns: Option<usize>) -> String {
        match (self, columns) {
            (Self::Command(text), Some(columns)) => wrapped_command(&printable(text), columns),
            (Self::Command(text) | Self::Prose(text), _) => fitted(text, columns),
        }
    }

    /// Writes it to standard error, in place of the live line of a terminal.
    pub(crate) fn print_as_news(&self) {
        let mut stderr = io::stderr();
        let clear = if stderr.is_terminal() { "\r\x1b[2K" } else { "" };
        let text = format!("{clear}{}\n", self.fitted(columns(&stderr)));
        let _ = stderr.write_all(text.as_bytes());
    }
}

impl Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Prose(text) | Self::Command(text)) = self;
        f.write_str(text)
    }
}

/// The colours of labels, by their codes for a terminal.
#[derive(Copy, Clone, Debug)]
pub(crate) enum Colour {
    Red = 31,
    Yellow = 33,
}

/// The width of lines where no terminal sets it.
const WIDTH: usize = 100;

/// The width of the terminal that `stream` is, if it is one.
fn columns(stream: &(impl AsStream + IsTerminal)) -> Option<usize> {
    // Some terminals report a width of 0.
    let reported = terminal_size_of(stream).map(|(Width(columns), _)| usize::from(columns));
    stream.is_terminal().then(|| reported.filter(|columns| *columns > 0).unwrap_or(WIDTH))
}

/// Sentences for a stream of this width, if it has one.
fn fitted(text: &str, columns: Option<usize>) -> String {
    let text = printable(text);
    columns.map(|columns| wrapped(&text, columns)).unwrap_or(text)
}

/// `text` without control characters but line feeds and tabs. JSON keeps its value: it has the others only inside strings, where
/// these escapes mean the same.
pub(crate) fn data(text: &str) -> String {
    let (mut data, mut done) = (String::with_capacity(text.len()), 0);
    // Most bytes are plain ASCII, and traces are large.
    for (at, byte) in text.bytes().enumerate() {
        if let ..=8 | 11..=31 | 127 | 0xc2.. = byte
            && let Some(c) = text[at..].chars().next().filter(|c| is_unprintable(*c))
        {
            data += &format!("{}\\u{:04x}", &text[done..at], u32::from(c));
            done = at + c.len_utf8();
        }
    }
    data + &text[done..]
}

/// The same, but the sequences that set a colour or a weight stay.
fn coloured_data(text: &str) -> String {
    let mut parts = text.split('\x1b');
    let first = data(parts.next().unwrap_or_default());
    parts.fold(first, |all, part| {
        let after_numbers =
            |rest: &str| rest.trim_start_matches(|c: char| c.is_ascii_digit() || c == ';').starts_with('m');
        let is_colour = part.strip_prefix('[').is_some_and(after_numbers);
        all + if is_colour { "\x1b" } else { "\\u001b" } + &data(part)
    })
}

/// `text` in lines of at most `columns`, unless a word is longer.
fn wrapped(text: &str, columns: usize) -> String {
    let lines: Vec<_> = text.split('\n').map(|line| wrapped_line(line, columns)).collect();
    lines.join("\n")
}

fn wrapped_line(line: &str, columns: usize) -> String {
    // A quoted word may be an argument with a server's text. A break within it would change the text, and after a break before it, a
    // shell would take the text for the name of a program.
    if line.chars().count() <= columns || line.contains(" '") {
        return line.to_owned();
    }
    broken(line, columns, "\n")
}

fn wrapped_command(line: &str, columns: usize) -> String {
    if line.chars().count() <= columns || line.contains('\'') {
        return line.to_owned();
    }
    broken(line, columns.saturating_sub(2), " \\\n")
}

fn broken(line: &str, room: usize, line_break: &str) -> String {
    let indent = " ".repeat(line.len() - line.trim_start().len() + 4);
    let options = Options::new(room)
        .subsequent_indent(&indent)
        .break_words(false)
        .word_separator(WordSeparator::AsciiSpace)
        .word_splitter(WordSplitter::NoHyphenation)
        .wrap_algorithm(WrapAlgorithm::FirstFit);
    textwrap::wrap(line, options).join(line_break)
}

/// Writes a line to an [`Out`].
#[doc(hidden)]
#[macro_export]
macro_rules! say {
    ($out:expr) => { $out.line(format_args!("")) };
    ($out:expr, $($arg:tt)*) => { $out.line(format_args!($($arg)*)) };
}

/// `text` with control characters, line separators and changes of direction escaped as in a string literal of Rust: file names, arguments and
/// evidence may contain anything.
pub fn escaped(text: &str) -> String {
    words::escaped(text)
}

/// The same for evidence, which can have several lines. The later ones are indented, so none looks like a line of the report.
pub fn escaped_lines(text: &str) -> String {
    printable(text).replace('\n', "\n    ")
}

/// Writes a line to standard error, and ignores errors.
pub fn print_error(text: &str) {
    let mut stderr = io::stderr();
    let text = fitted(text, columns(&stderr));
    let _ = writeln!(stderr, "{text}");
}

/// The same for text that stands to the right of `label`, and continues in its column.
pub(crate) fn print_labelled(label: &str, text: &str) {
    let mut stderr = io::stderr();
    let room = columns(&stderr).map(|columns| columns.saturating_sub(label.len()).max(1));
    let text = fitted(text, room).replace('\n', &format!("\n{}", " ".repeat(label.len())));
    let _ = writeln!(stderr, "{label}{text}");
}

/// The same while runs are under way, in place of the live line of a terminal.
pub(crate) fn print_news(text: &str) {
    Line::Prose(text.to_owned()).print_as_news();
}

/// The same for help that follows an error. It may be a long list, so lines in files are broken, too.
pub(crate) fn print_help(text: &str) {
    let mut stderr = io::stderr();
    let _ = writeln!(stderr, "{}", fitted(text, columns(&stderr).or(Some(WIDTH))));
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    #[test]
    fn data_has_no_control_character_and_json_keeps_its_value() {
        let mut stream = Stream::derive(1, "texts");
        let pieces =
            ["\x1b", "[", "31", "m", "\r", "\0", "\x7f", "\u{9b}", "\u{202e}", "\\", "\"", "é", "│", "🙂"];
        for _ in 0..500 {
            let text: String = (0..stream.below(8)).map(|_| *stream.pick(&pieces)).collect();
            let json = data(&serde_json::to_string(&text).expect("it is a string"));
            assert!(
                !(data(&text) + &json + &fitted(&text, Some(9)).replace('\n', "")).contains(is_unprintable),
                "{text:?}"
            );
            assert_eq!(serde_json::from_str::<String>(&json).expect(&json), text);
        }
    }

    #[test]
    fn of_all_escape_sequences_only_colours_stay() {
        assert_eq!(
            coloured_data("\x1b[1;31ma\x1b[0m\x1b[2J\x1b]0;b\x07"),
            "\x1b[1;31ma\x1b[0m\\u001b[2J\\u001b]0;b\\u0007"
        );
    }

    #[test]
    fn sentences_are_broken_at_spaces_and_indented() {
        assert_eq!(wrapped("one two three", 13), "one two three");
        assert_eq!(wrapped("  one two three", 9), "  one two\n      three");
        assert_eq!(wrapped("a/long/path here", 5), "a/long/path\n    here");
    }

    #[test]
    fn broken_commands_can_be_pasted() {
        let text = "  any label: program replay 1";
        assert_eq!(Line::Command(text.into()).fitted(Some(22)), "  any label: program \\\n      replay 1");
        assert_eq!(wrapped("logs: are not a command", 18), "logs: are not a\n    command");

        let quoted = "reproduce: program replay 'a file.json'";
        assert_eq!(wrapped_command(quoted, 20), quoted);
    }

    #[test]
    fn a_line_with_a_quoted_word_stays_whole() {
        for line in ["note: at 1 s: curl 'http://web/' --data-raw 'a b'", "try psql -c 'TABLE users'"] {
            assert_eq!(wrapped(line, 12), line);
        }
        assert_eq!(wrapped("the client's curl", 12), "the client's\n    curl");
    }
}
