//! Turns the lines of one stream into messages. Each exception or panic becomes one message, without its frames.

use sim_io::story::output::{CHAINED, Severity, TRACEBACK};

use super::Line;
use super::message::Message;
use super::words::is_exception;

/// Runtimes, npm, shells and PostgreSQL print lines that begin so, whatever the cause.
const BOILERPLATE: [&str; 13] = [
    "Node.js v",
    "(Use `node ",
    "Emitted 'error' event",
    "npm ",
    "note: run with `RUST_BACKTRACE",
    "goroutine ",
    "runtime stack:",
    "Stack trace:",
    "[signal ",
    "Segmentation fault",
    "(Background on this error",
    "HINT: ",
    "STATEMENT: ",
];

/// The text of an exception can have so many lines, as when it quotes SQL.
const LONGEST_EXCEPTION: usize = 32;

#[derive(Default)]
enum State<'a> {
    #[default]
    Messages,
    /// In a traceback of Python, with its last line of source. The exception follows.
    Traceback(&'a str),
    /// In the frames that follow an exception or a panic.
    Frames,
}

pub(super) fn messages<'a>(lines: &[&'a Line]) -> Vec<Message<'a>> {
    let (mut messages, mut state) = (Vec::<Message<'a>>::new(), State::default());
    for (at, line) in lines.iter().enumerate() {
        // Python draws a margin beside the members of an exception group.
        let text = line.text.trim_start().strip_prefix("| ").unwrap_or(&line.text);
        let (is_indented, text) = (text.starts_with("  ") || text.starts_with('\t'), text.trim());
        let is_go_frame = text.contains('.')
            && lines
                .get(at + 1)
                .is_some_and(|next| next.text.starts_with('\t') && next.text.contains(".go:"));
        let frame = text.strip_prefix("at ").filter(|_| is_indented).or(php_frame(text));
        match state {
            _ if text.ends_with(&format!("{TRACEBACK}:")) => state = State::Traceback(""),
            State::Traceback(_) if !text.contains(char::is_alphabetic) => {}
            State::Traceback(_) if is_indented => state = State::Traceback(text),
            State::Traceback(source) => {
                messages.push(Message::new(line, text));
                add_frame(&mut messages, source);
                state = State::Messages;
            }
            _ if is_go_frame || text.starts_with("panic(") => {
                let function = text.rsplit_once('(').map_or(text, |(function, _)| function);
                if function != "panic" && !function.starts_with("runtime.") {
                    add_frame(&mut messages, function);
                }
                state = State::Frames;
            }
            // Node prints the fields of an error after its frames.
            State::Frames if is_indented && !text.starts_with("[cause]: ") => {
                if let (Some(code), Some(last)) = (text.strip_prefix("code: "), messages.last_mut())
                    && !last.text.contains(code.trim_matches(['\'', ',']))
                {
                    last.append(text);
                }
            }
            _ if frame.is_some() => {
                join_exception(&mut messages);
                add_frame(&mut messages, frame.unwrap_or_default());
                state = State::Frames;
            }
            _ if text.starts_with('^') && text.ends_with('^') => drop_source(&mut messages),
            _ => {
                let message = Message::new(line, text);
                if !BOILERPLATE.iter().chain(&CHAINED).any(|start| message.text.starts_with(start)) {
                    add(&mut messages, message, is_indented);
                    state = State::Messages;
                }
            }
        }
    }
    messages
}

/// `#0 /app/index.php(7): run()`, or `#1 {main}`.
pub(super) fn php_frame(text: &str) -> Option<&str> {
    let (number, frame) = text.strip_prefix('#')?.split_once(' ')?;
    let is_frame = frame == "{main}" || frame.contains("): ") || frame.starts_with("[internal function]");
    (number.parse::<u32>().is_ok() && is_frame).then_some(frame)
}

/// A line continues a heading, and an indented one continues an error.
fn add<'a>(messages: &mut Vec<Message<'a>>, message: Message<'a>, is_indented: bool) {
    match messages.last_mut() {
        _ if !message.text.contains(char::is_alphanumeric) => {}
        Some(last) if last.text.ends_with(':') || is_indented && last.severity >= Severity::Error => {
            last.append(&message.text);
            last.severity = last.severity.max(message.severity);
        }
        _ => messages.push(message),
    }
}

/// Joins the lines from the name of an exception to its first frame.
fn join_exception(messages: &mut Vec<Message<'_>>) {
    let mut last = messages.iter().rev().take(LONGEST_EXCEPTION).take_while(|message| !message.is_trace);
    if let Some(count) = last.position(|message| message.text.split([' ', ':']).any(is_exception)) {
        let first = messages.len() - count - 1;
        for rest in messages.split_off(first + 1) {
            messages[first].append(&rest.text);
        }
    }
}

/// The last message has a stack. If the program gave it no text, its innermost frame tells it from others.
fn add_frame(messages: &mut [Message<'_>], frame: &str) {
    const PLACE: &str = " at ";
    let Some(last) = messages.last_mut() else { return };
    let has_no_text = is_exception(&last.text) || last.text.starts_with("panic: runtime error");
    if has_no_text && !last.text.contains(PLACE) {
        last.text = format!("{}{PLACE}{frame}", last.text);
    }
    (last.is_trace, last.severity) = (true, last.severity.max(Severity::Error));
}

/// Above a caret, Node prints a file with a line number, and that line of source.
fn drop_source(messages: &mut Vec<Message<'_>>) {
    let is_place = |message: &Message<'_>| {
        let first = message.text.split(' ').next().unwrap_or_default();
        first.rsplit_once(':').is_some_and(|(_, number)| number.parse::<u32>().is_ok())
    };
    if let Some(after) = messages.iter().rev().take(2).position(is_place) {
        messages.truncate(messages.len() - after - 1);
    }
}
