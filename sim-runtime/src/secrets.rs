//! Texts that the results of a run must not show.
//!
//! They are masked where text enters the results: the output of programs, and the traffic and writes that a story
//! quotes. Masking a finished report would miss a secret that was shortened, escaped, or reduced to the words of a kind.
//!
//! Invariant: programs always get the real bytes.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use crate::handle::Handle;

/// A shorter text occurs everywhere by chance, and is not masked.
const MIN_BYTES: usize = 4;
/// A shorter word or number is masked only where it is no part of a longer one.
const DISTINCT_BYTES: usize = 7;

/// A sorted set of texts to mask. Clones share it.
#[derive(Clone, Default)]
pub struct Secrets(Arc<[String]>);

impl Secrets {
    /// Leaves out the texts that are too short.
    pub fn new(mut texts: Vec<String>) -> Self {
        texts.retain(|text| text.len() >= MIN_BYTES);
        texts.sort();
        texts.dedup();
        Self(texts.into())
    }

    /// Whether `word` is a secret, apart from its case.
    pub fn has_word(&self, word: &str) -> bool {
        self.0.iter().any(|secret| {
            secret.trim_matches(|end: char| end.is_ascii_punctuation()).eq_ignore_ascii_case(word)
        })
    }

    /// `text` with `***` in place of each secret.
    pub fn masked<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let (mut masked, mut done) = (String::new(), 0);
        for place in self.places(text.as_bytes()) {
            masked.extend([&text[done..place.start], "***"]);
            done = place.end;
        }
        if done == 0 { text.into() } else { (masked + &text[done..]).into() }
    }

    /// Replaces each byte of a secret by `*`, so that the lengths and offsets of a protocol stay valid.
    pub fn overwrite(&self, bytes: &mut [u8]) {
        for place in self.places(bytes) {
            bytes[place].fill(b'*');
        }
    }

    /// The same for the beginning of longer data, which can end within a secret.
    pub fn overwrite_beginning(&self, bytes: &mut [u8]) {
        let is_cut =
            |at: &usize| self.candidates(&bytes[*at..]).any(|secret| secret.starts_with(&bytes[*at..]));
        let cut = (0..bytes.len()).find(is_cut).unwrap_or(bytes.len());
        self.overwrite(bytes);
        bytes[cut..].fill(b'*');
    }

    /// In order. Secrets that overlap have one place.
    fn places(&self, bytes: &[u8]) -> Vec<Range<usize>> {
        let mut places: Vec<Range<usize>> = Vec::new();
        if self.0.is_empty() {
            return places;
        }
        let is_in_word = |at: usize| bytes.get(at).is_some_and(u8::is_ascii_alphanumeric);
        for at in 0..bytes.len() {
            for secret in self.candidates(&bytes[at..]).filter(|secret| bytes[at..].starts_with(secret)) {
                let end = at + secret.len();
                let is_plain =
                    secret.iter().all(u8::is_ascii_alphabetic) || secret.iter().all(u8::is_ascii_digit);
                if is_plain
                    && secret.len() < DISTINCT_BYTES
                    && (is_in_word(at.wrapping_sub(1)) || is_in_word(end))
                {
                    continue;
                }
                match places.last_mut() {
                    Some(last) if at < last.end => last.end = last.end.max(end),
                    _ => places.push(at..end),
                }
            }
        }
        places
    }

    /// The secrets whose first bytes are those of `bytes`.
    fn candidates(&self, bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
        let head = |bytes: &[u8]| bytes.first_chunk::<MIN_BYTES>().copied().map(u32::from_be_bytes);
        let wanted = head(bytes);
        let first = self.0.partition_point(|secret| head(secret.as_bytes()) < wanted);
        self.0[first..].iter().map(String::as_bytes).take_while(move |secret| head(secret) == wanted)
    }
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secrets").finish_non_exhaustive()
    }
}

impl Handle {
    /// Masks `secrets` in the results of this run from now on.
    #[doc(hidden)]
    pub fn mask(&self, secrets: &Secrets) {
        self.core.secrets.replace(secrets.clone());
    }
}

/// The secrets of the current run. There are none outside a run.
pub fn current() -> Secrets {
    Handle::try_current().map(|world| world.core.secrets.borrow().clone()).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Stream;

    fn secrets(texts: &[&str]) -> Secrets {
        Secrets::new(texts.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn short_secrets_are_whole_words_and_overlapping_ones_are_joined() {
        let secrets = secrets(&["", "1", "lion", "abcdefg", "efghijk"]);
        assert_eq!(secrets.masked("1 million, lion: -pabcdefghijk"), "1 million, ***: -p***");
        let mut bytes = *b"lion\xff abcde";
        secrets.overwrite_beginning(&mut bytes);
        assert_eq!(&bytes, b"****\xff *****");
    }

    #[test]
    fn no_secret_remains_and_other_text_stays() {
        let mut random = Stream::derive(1, "texts");
        let mut text = |len| (0..len).map(|_| *random.pick(&["a", "é"])).collect::<String>();
        for _ in 0..1_000 {
            let (first, second, line) = (text(7), text(8), text(60));
            let has_secret = |text: &str| text.contains(&first) || text.contains(&second);
            let masked = secrets(&[&first, &second]).masked(&line);
            assert!(!has_secret(&masked) && (has_secret(&line) || masked == line), "{line}");
        }
    }
}
