//! Finds the line of the user's code in the evidence of a failed test.

use std::fmt;

const SOURCES: [&str; 17] = [
    "rs", "go", "py", "js", "mjs", "cjs", "jsx", "ts", "tsx", "java", "kt", "rb", "php", "c", "cc", "cpp",
    "h",
];
/// Parts of the paths of standard libraries and dependencies.
const FOREIGN: [&str; 9] = [
    "/rustc/",
    "library/",
    "/registry/src/",
    "/git/checkouts/",
    "vendor/",
    "-packages/",
    "node_modules/",
    "/pkg/mod/",
    "/usr/",
];

/// A line of a source file that is no dependency's.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) struct OwnLine<'a> {
    /// As the runner has printed it.
    pub(crate) file: &'a str,
    /// From 1.
    pub(crate) number: usize,
}

impl<'a> OwnLine<'a> {
    /// The place of a panic of Rust, or else the first one in `text`. The message of a panic comes before its place, and can have others.
    pub(crate) fn find(text: &'a str) -> Option<Self> {
        let of_panic =
            text.split("panicked at ").skip(1).find_map(|rest| Self::parse(rest.split(' ').next()?));
        // The sentence about the caller of a library begins with a shortened path, which can look like one of the program.
        let rest = text.split_once(" is within a call ").map_or(text, |(_, callers)| callers);
        let mut words = rest.split(|letter: char| letter.is_whitespace() || "()[]`'\",".contains(letter));
        of_panic
            .or_else(|| words.find_map(Self::parse))
            .or_else(|| text.lines().rev().find_map(Self::of_python))
    }

    /// Reads `tests/pool.rs:15:5`.
    fn parse(word: &'a str) -> Option<Self> {
        let (file, rest) = word.strip_prefix("file://").unwrap_or(word).split_once(':')?;
        Self::new(file, rest)
    }

    /// Reads `File "pool.py", line 15, in take`.
    fn of_python(line: &'a str) -> Option<Self> {
        let (file, rest) = line.trim_start().strip_prefix("File \"")?.split_once("\", line ")?;
        Self::new(file, rest)
    }

    /// `rest` begins with the number.
    fn new(file: &'a str, rest: &str) -> Option<Self> {
        let number = rest.split(|letter: char| !letter.is_ascii_digit()).next()?.parse().ok()?;

        let is_source = SOURCES.contains(&file.rsplit_once('.')?.1);
        let is_foreign = FOREIGN.iter().any(|part| file.contains(part)) || begins_with_version(file);
        if is_source && !is_foreign { Some(Self { file, number }) } else { None }
    }
}

/// Reports shorten the path of a crate, as in `tokio-1.44.0/src/lib.rs`.
fn begins_with_version(file: &str) -> bool {
    let Some((folder, _)) = file.split_once('/') else { return false };
    folder
        .split('-')
        .skip(1)
        .any(|part| part.starts_with(|it: char| it.is_ascii_digit()) && part.contains('.'))
}

impl fmt::Display for OwnLine<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.file, self.number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_line_is_never_that_of_a_dependency() {
        for (text, expected) in [
            ("at src/a.rs:1\n  panicked at tests/pool.rs:15:5\n  note: x", Some("tests/pool.rs:15")),
            ("panicked at /u/.cargo/registry/src/i/bytes-1.0.0/src/lib.rs:9:1", None),
            ("waits at mea-0.6.7/src/mutex.rs:80, at src/pool.rs:7", Some("src/pool.rs:7")),
            ("the panic at core/src/time.rs:9:1 is within a call in `f` at src/a.rs:3", Some("src/a.rs:3")),
            ("pool_test.go:20: both got port 1", Some("pool_test.go:20")),
            ("at Coin.flip(Coin.java:9)", Some("Coin.java:9")),
            ("  File \"pool.py\", line 3, in take", Some("pool.py:3")),
            ("cannot reach example.com:80 or 127.0.0.1:80", None),
        ] {
            assert_eq!(OwnLine::find(text).map(|line| line.to_string()).as_deref(), expected, "{text}");
        }
    }
}
