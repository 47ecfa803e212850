//! Texts that the results of a run must not show.
//!
//! They are masked where text enters the results: the output of programs, and the traffic and writes that a story
//! quotes. Masking a finished report would miss a secret that was shortened, escaped, or reduced to the words of a kind.
//! A program may have escaped a secret itself, so each text is also searched with its escapes undone.
//!
//! Invariant: programs always get the real bytes.

mod escapes;
mod shortened;
mod names;
mod stored;

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use crate::handle::Handle;
pub(crate) use stored::Masking;

/// A shorter text occurs everywhere by chance, and is not masked.
const MIN_BYTES: usize = 4;
/// A shorter word or number is masked only where it is no part of a longer one.
const DISTINCT_BYTES: usize = 7;
/// Two layers of escapes are usual, as for a URL in JSON. Each further one can triple the time of a search.
const ESCAPE_LAYERS: usize = 2;

/// A sorted set of texts to mask. Clones share it.
#[derive(Clone, Default)]
pub struct Secrets(Arc<Vec<String>>);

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
        // A common password is masked only within a URL, as `:admin@`. The word alone stays in all texts.
        let is_in_url = |secret: &str| secret.starts_with(':') && secret.ends_with('@');

        self.0.iter().filter(|secret| !is_in_url(secret)).any(|secret| {
            secret.trim_matches(|end: char| end.is_ascii_punctuation()).eq_ignore_ascii_case(word)
        })
    }

    /// `text` with `***` in place of each secret.
    pub fn masked<'a>(&self, text: &'a str) -> Cow<'a, str> {
        with_masks(text, self.places(text.as_bytes(), false))
    }

    /// The same for the output of a program, in which the names of files and packages stay readable.
    pub fn masked_output<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let mut places = self.places(text.as_bytes(), false);
        places.retain(|place| !names::is_in_name(text, place));
        with_masks(text, places)
    }

    /// Puts `***` in place of each secret in `text`.
    pub fn mask(&self, text: &mut String) {
        if let Cow::Owned(masked) = self.masked(text) {
            *text = masked;
        }
    }

    /// Replaces each byte of a secret by `*`, so that the lengths and offsets of a protocol stay valid.
    pub fn overwrite(&self, bytes: &mut [u8]) {
        for place in self.places(bytes, false) {
            bytes[place].fill(b'*');
        }
    }

    /// The same for the beginning of longer data, which can end within a secret.
    pub fn overwrite_beginning(&self, bytes: &mut [u8]) {
        for place in self.places(bytes, true) {
            bytes[place].fill(b'*');
        }
    }

    fn extend(&mut self, others: &Self) {
        for text in others.0.iter() {
            if let Err(at) = self.0.binary_search(text) {
                Arc::make_mut(&mut self.0).insert(at, text.clone());
            }
        }
    }

    /// In order. Secrets that overlap have one place.
    fn places(&self, bytes: &[u8], is_cut: bool) -> Vec<Range<usize>> {
        if self.0.is_empty() {
            return Vec::new();
        }
        let mut places = self.literal_places(bytes, is_cut);

        // Only the lines that have escapes are searched again.
        let mut start = 0;
        for line in bytes.split(|byte| matches!(byte, b'\n' | 0)) {
            let end = start + line.len();
            let found = self.escaped_places(line, is_cut && end == bytes.len(), ESCAPE_LAYERS);
            places.extend(found.into_iter().map(|place| start + place.start..start + place.end));
            start = end + 1;
        }

        places.sort_unstable_by_key(|place| place.start);
        places.dedup_by(|later, earlier| {
            let overlaps = later.start < earlier.end;
            if overlaps {
                earlier.end = earlier.end.max(later.end);
            }
            overlaps
        });
        places
    }

    fn escaped_places(&self, bytes: &[u8], is_cut: bool, layers: usize) -> Vec<Range<usize>> {
        let mut places = Vec::new();
        for plain in escapes::SCHEMES.iter().filter_map(|scheme| scheme.undo(bytes, is_cut)) {
            let mut found = self.literal_places(&plain.bytes, is_cut);
            if layers > 1 {
                found.extend(self.escaped_places(&plain.bytes, is_cut, layers - 1));
            }
            places.extend(found.into_iter().map(|place| plain.origin(place)));
        }
        places
    }

    fn literal_places(&self, bytes: &[u8], is_cut: bool) -> Vec<Range<usize>> {
        let mut places = Vec::new();
        for at in 0..bytes.len() {
            let (before, rest) = bytes.split_at(at);
            for secret in self.candidates(rest) {
                if is_cut && secret.starts_with(rest) {
                    places.push(at..bytes.len());
                } else if rest
                    .strip_prefix(secret)
                    .is_some_and(|after| !is_coincidence(before, secret, after))
                {
                    places.push(at..at + secret.len());
                } else if let Some(length) = shortened::length_in(rest, secret) {
                    places.push(at..at + length);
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

fn with_masks(text: &str, places: Vec<Range<usize>>) -> Cow<'_, str> {
    let mut masked = String::new();
    let mut done = 0;
    for place in places {
        masked.extend([&text[done..place.start], "***"]);
        done = place.end;
    }
    if done == 0 { text.into() } else { (masked + &text[done..]).into() }
}

/// Whether `secret` is only a part of another word or number here.
fn is_coincidence(before: &[u8], secret: &[u8], after: &[u8]) -> bool {
    let is_plain = secret.iter().all(u8::is_ascii_alphabetic) || secret.iter().all(u8::is_ascii_digit);
    let is_in_word = before.last().into_iter().chain(after.first()).any(u8::is_ascii_alphanumeric);
    is_plain && secret.len() < DISTINCT_BYTES && is_in_word
}

impl fmt::Debug for Secrets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Secrets").finish_non_exhaustive()
    }
}

#[doc(hidden)]
impl Handle {
    /// Masks `secrets` in the results of this run from now on, as well as the earlier ones.
    pub fn mask(&self, secrets: &Secrets) {
        self.core.given_secrets.borrow_mut().extend(secrets);
        self.mask_issued(secrets);
    }

    /// The same for tokens that a server has issued during the run.
    pub fn mask_issued(&self, secrets: &Secrets) {
        self.core.secrets.borrow_mut().extend(secrets);
    }
}

/// The secrets of the current run. There are none outside a run.
pub fn current() -> Secrets {
    Handle::try_current().map(|world| world.core.secrets.borrow().clone()).unwrap_or_default()
}

/// The same without the tokens that servers have issued.
pub fn given() -> Secrets {
    Handle::try_current().map(|world| world.core.given_secrets.borrow().clone()).unwrap_or_default()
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
