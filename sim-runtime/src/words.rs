//! Text of reports: counts with their nouns, messages of panics, messages without their numbers, and text that is safe on a
//! terminal.

use std::any::Any;

/// The message of a caught panic.
pub fn panic_message(payload: &(dyn Any + Send)) -> &str {
    if let Some(text) = payload.downcast_ref::<&'static str>() {
        text
    } else if let Some(text) = payload.downcast_ref::<String>() {
        text
    } else {
        "a panic without text"
    }
}

/// `0 clients`, `1 client`, `2 clients`: `noun` is one that takes an s.
pub fn counted(n: u64, noun: &str) -> String {
    format!("{n} {noun}{}", if n == 1 { "" } else { "s" })
}

/// `n` with a comma after each three digits.
pub fn grouped(n: u64) -> String {
    if n < 1_000 { n.to_string() } else { format!("{},{:03}", grouped(n / 1_000), n % 1_000) }
}

/// A time in milliseconds, without the unit: `12.100`.
pub fn millis(ns: u64) -> String {
    format!("{}.{:03}", ns / 1_000_000, ns / 1_000 % 1_000)
}

/// A moment of virtual time, as reports and evidence write it: `0.012100 s`.
pub fn seconds(ns: u64) -> String {
    format!("{}.{:06} s", ns / 1_000_000_000, ns / 1_000 % 1_000_000)
}

/// The first `chars` characters of `text`, and `...` if it has more.
pub fn shortened(text: &str, chars: usize) -> String {
    text.char_indices().nth(chars).map_or_else(|| text.to_owned(), |(end, _)| format!("{}...", &text[..end]))
}

/// The first `shown` items, and the number of the others: `a, b, and 3 more`.
pub fn listed(mut items: impl Iterator<Item = String>, shown: usize) -> String {
    let first = items.by_ref().take(shown).collect::<Vec<_>>().join(", ");
    match items.count() {
        0 => first,
        more => format!("{first}, and {more} more"),
    }
}

/// The words of the first line of a message, each once, without those that contain a digit: equal for messages that
/// differ in numbers, names of nodes or the length of a list.
///
/// ```
/// # use sim_runtime::words::without_numbers;
/// assert_eq!(without_numbers("n3 has [1, 2, 3], not [1, 2]"), "has not");
/// ```
pub fn without_numbers(message: &str) -> String {
    let first_line = message.lines().find(|line| !line.trim().is_empty()).unwrap_or_default();
    let all = first_line.split(|c: char| !c.is_alphanumeric() && c != '_');
    let mut words: Vec<&str> = Vec::new();
    for word in all.filter(|word| !word.is_empty() && !word.contains(|c: char| c.is_numeric())) {
        if !words.contains(&word) {
            words.push(word);
        }
    }
    words.join(" ")
}

/// Whether a terminal acts on `c` in place of showing it: a control character, a line separator, or a character that sets the
/// direction of text.
pub fn is_unprintable(c: char) -> bool {
    c.is_control()
        || matches!(c, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// `text` in one line, with [unprintable](is_unprintable) characters escaped as in a string literal of Rust.
pub fn escaped(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        if is_unprintable(c) { escaped.extend(c.escape_default()) } else { escaped.push(c) }
    }
    escaped
}

/// The same, but lines stay lines, and tabs, which indent the lines of stack traces, become spaces.
pub fn printable(text: &str) -> String {
    text.replace('\t', "    ").split('\n').map(escaped).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::{counted, escaped, printable, without_numbers};

    #[test]
    fn characters_that_a_terminal_acts_on_are_escaped() {
        let text = "é\u{1b}[2J\r\u{7f}\u{9b}\u{202e}\u{2066}\n│";
        assert_eq!(escaped(text), r"é\u{1b}[2J\r\u{7f}\u{9b}\u{202e}\u{2066}\n│");
        assert_eq!(printable(text), escaped(text).replace(r"\n", "\n"));
        assert_eq!(printable("main\n\tmain.go:11"), "main\n    main.go:11");
    }

    #[test]
    fn one_is_singular_and_nothing_else_is() {
        let told = [0, 1, 2, 11].map(|n| counted(n, "fault"));
        assert_eq!(told, ["0 faults", "1 fault", "2 faults", "11 faults"]);
    }

    #[test]
    fn messages_that_differ_in_numbers_have_the_same_words() {
        let entries = |n: usize| format!("n{n} lost {:?}\nleft: {n}", vec![Some(n); n]);
        assert_eq!(without_numbers(&entries(2)), "lost Some");
        assert_eq!(without_numbers(&entries(2)), without_numbers(&entries(5)));
        assert_ne!(without_numbers("entry 5 is missing"), without_numbers("entry 5 is there twice"));
        assert_eq!(without_numbers("\n\n"), "");
    }
}
