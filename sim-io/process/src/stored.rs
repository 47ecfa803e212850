//! How the releases up to bafe595 named the cause of an exit. Users' patterns of known failures contain these names.
//!
//! Invariant: the results never change.

/// The lines of a stream that the error of a program quoted, in that order, each after a line break.
#[cfg(supported)]
pub(crate) fn quoted(recent: &[&str]) -> String {
    const WORDS: [&str; 8] =
        ["assertion", "crashed", "emerg", "error", "exception", "fatal", "panic", "panicked"];
    let reports_an_error = |line: &&&str| {
        let line = line.to_ascii_lowercase();
        let ends_a_word = |(at, word): (usize, &str)| {
            !line[at + word.len()..].starts_with(|next: char| next.is_alphanumeric() || "()._".contains(next))
        };
        !line.starts_with([' ', '\t']) && WORDS.iter().any(|word| line.match_indices(word).any(ends_a_word))
    };
    let (earlier, last) = recent.split_at(recent.len().saturating_sub(4));
    let errors: Vec<&str> = earlier.iter().filter(reports_an_error).copied().collect();
    last.iter().chain(&errors[errors.len().saturating_sub(3)..]).flat_map(|line| ["\n", line]).collect()
}

/// The plain words of the first alarming line of an error, or else of its first line.
pub(crate) fn cause(error: &str) -> String {
    const SIGNS: [&[&str]; 2] = [&["panic", "fatal", "assert", "abort"], &["exception", "error"]];
    const WORDS: usize = 8;
    let lines: Vec<_> = error.lines().map(str::to_lowercase).collect();
    let line =
        SIGNS.iter().find_map(|signs| lines.iter().find(|line| signs.iter().any(|sign| line.contains(sign))));
    let words = line.or(lines.first()).into_iter().flat_map(|line| line.split_whitespace());
    let words = words.map(|word| word.trim_matches(|end: char| end.is_ascii_punctuation()));
    words
        .filter(|word| word.len() > 1 && word.chars().all(char::is_alphabetic))
        .take(WORDS)
        .collect::<Vec<_>>()
        .join(" ")
}
