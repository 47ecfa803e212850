//! Recognises the name of a file or a package that only happens to contain a password.
//!
//! Projects for development use the name of their product as a password. A mask in `/app/***-server/main.js` hides the place of an
//! error, and gives the password away. In doubt, a word is the password: URLs have credentials in their paths, too.

use std::ops::Range;

/// Up to this many small letters may be an ordinary word.
const LONGEST_WORD_BYTES: usize = 11;
/// Bounds the text that is read on each side, so that the time for a long line stays linear.
const CONTEXT_BYTES: usize = 200;

/// After one of these in its line, a word may be a credential or a part of a request.
const WARNING_SIGNS: &str = "pass pwd secret token key auth credential bearer login";
const METHODS: &str = "GET HEAD POST PUT PATCH DELETE OPTIONS";
/// The beginnings and ends of paths that are files, and no routes of a web server.
const ROOTS: &str = "/usr/ /var/ /opt/ /etc/ /srv/ /cluster/";
const EXTENSIONS: &str = ".js .mjs .cjs .ts .py .rb .go .rs .java .jar .so .conf .yaml .yml .toml .sql .log";

/// Whether the secret at `place` is a word in the path of a file, or begins a hyphenated name.
pub(super) fn is_in_name(text: &str, place: &Range<usize>) -> bool {
    let word = &text[place.clone()];
    if word.len() > LONGEST_WORD_BYTES || !word.bytes().all(|byte| byte.is_ascii_lowercase()) {
        return false;
    }

    let bytes = text.as_bytes();
    let before = String::from_utf8_lossy(&bytes[place.start.saturating_sub(CONTEXT_BYTES)..place.start]);
    let after = String::from_utf8_lossy(&bytes[place.end..bytes.len().min(place.end + CONTEXT_BYTES)]);
    let line = before.rsplit('\n').next().unwrap_or_default();

    let is_delimiter = |c: char| c.is_whitespace() || "\"'`()[],".contains(c);
    let head = line.rsplit(is_delimiter).next().unwrap_or_default();
    let tail = after.split(is_delimiter).next().unwrap_or_default();
    let is_request = line.split(is_delimiter).any(|word| METHODS.split(' ').any(|method| method == word));
    if is_request || head.len() >= CONTEXT_BYTES {
        return false;
    }

    is_in_file(head, tail) || (head.is_empty() && continues_name(tail) && !may_announce_secret(line))
}

/// `head` and `tail` are the parts of a path around the word.
fn is_in_file(head: &str, tail: &str) -> bool {
    let head = head.strip_prefix("file://").unwrap_or(head);
    // The number of a line, or a message, follows the colon.
    let tail = tail.split(':').next().unwrap_or_default().trim_end_matches('.');
    let is_plain = |part: &str| part.chars().all(|c| c.is_alphanumeric() || "/-_.".contains(c));

    let is_path =
        head.contains('/') && is_plain(&head.replace("/@", "/")) && is_plain(&tail.replace("/@", "/"));
    let is_of_file = ROOTS.split(' ').any(|root| head.starts_with(root))
        || EXTENSIONS.split(' ').any(|extension| tail.ends_with(extension))
        || [head, tail].iter().any(|part| part.contains("node_modules/"));
    is_path && is_of_file && !may_announce_secret(head)
}

fn continues_name(tail: &str) -> bool {
    let rest = tail.trim_end_matches([':', '.']).strip_prefix('-').unwrap_or_default();
    !rest.is_empty() && rest.chars().all(|c| c.is_ascii_lowercase() || c == '-')
}

fn may_announce_secret(text: &str) -> bool {
    let text = text.to_ascii_lowercase();
    WARNING_SIGNS.split(' ').any(|sign| text.contains(sign))
}
