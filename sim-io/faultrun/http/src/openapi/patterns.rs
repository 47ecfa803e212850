//! A text that matches the `pattern` of a schema, and that differs from item to item as far as the pattern allows.

use regex_syntax::ParserBuilder;
use regex_syntax::hir::{Class, Hir, HirKind, Repetition};

use crate::plan::request::{CODE_ALPHABETS, LONGEST_CODE, code_placeholder};

/// Nested repetitions multiply. A longer text, or more steps, are of no use in a request.
pub(super) const MOST_CHARS: usize = 1_000;
pub(super) const MOST_STEPS: usize = 2_000;
/// A code of so many letters tells the items of a run apart.
const USUAL_CODE: usize = 3;

/// A placeholder for a word of small letters and digits.
#[derive(Copy, Clone)]
pub(super) struct Word {
    pub(super) placeholder: &'static str,
    pub(super) chars: usize,
}

/// The text has the first of the `words` that fits, if any. `None` for a pattern with a look-ahead, a reference or classes of Unicode.
pub(super) fn example(
    pattern: &str,
    words: &[Word],
    least_chars: usize,
    most_chars: usize,
) -> Option<String> {
    let hir = ParserBuilder::new().unicode(false).utf8(false).build().parse(pattern).ok()?;
    let shortest = hir.properties().minimum_len()?;

    let mut writer = Writer {
        text: String::new(),
        words,
        missing: least_chars.saturating_sub(shortest),
        room: most_chars.min(MOST_CHARS).checked_sub(shortest)?,
        steps: 0,
    };
    writer.write(&hir)?;
    Some(writer.text)
}

struct Writer<'a> {
    text: String,
    /// Empty once one is written.
    words: &'a [Word],
    /// By how many characters the shortest match must grow, and by how many it may.
    missing: usize,
    room: usize,
    steps: usize,
}

impl Writer<'_> {
    fn write(&mut self, hir: &Hir) -> Option<()> {
        self.steps += 1;
        if self.steps > MOST_STEPS {
            return None;
        }

        match hir.kind() {
            HirKind::Empty | HirKind::Look(_) => {}
            HirKind::Literal(literal) => self.text += str::from_utf8(&literal.0).ok()?,
            HirKind::Class(class) => self.text.push(usual_member(class)?),
            HirKind::Capture(capture) => self.write(&capture.sub)?,
            HirKind::Concat(parts) => parts.iter().try_for_each(|part| self.write(part))?,
            HirKind::Alternation(branches) => {
                let shortest = hir.properties().minimum_len()?;
                let growth = |branch: &Hir| Some(branch.properties().minimum_len()? - shortest);
                let fits = |branch: &&Hir| growth(branch).is_some_and(|growth| growth <= self.room);
                let is_empty = |branch: &&Hir| branch.properties().maximum_len() == Some(0);

                let branch = branches.iter().filter(fits).min_by_key(is_empty)?;
                self.grow(growth(branch)?);
                self.write(branch)?;
            }
            HirKind::Repetition(repetition) => self.repeat(repetition)?,
        }
        Some(())
    }

    fn grow(&mut self, chars: usize) {
        self.missing = self.missing.saturating_sub(chars);
        self.room -= chars;
    }

    fn repeat(&mut self, Repetition { min, max, sub, .. }: &Repetition) -> Option<()> {
        let least = *min as usize;
        let each = sub.properties().minimum_len()?.max(1);
        let most = max.map_or(usize::MAX, |max| max as usize).min(least + self.room / each);
        let needed = most.min(least + self.missing.div_ceil(each));

        let HirKind::Class(class) = sub.kind() else {
            self.grow((needed - least) * each);
            return (0..needed).try_for_each(|_| self.write(sub));
        };

        let (unique, unique_chars) = self.unique_part(class, needed, most);
        let count = needed.max(unique_chars);
        self.grow(count - least);
        self.text += &unique;
        self.text.extend(std::iter::repeat_n(usual_member(class)?, count - unique_chars));
        Some(())
    }

    /// A placeholder for up to `most` members of `class`, with their number.
    fn unique_part(&mut self, class: &Class, needed: usize, most: usize) -> (String, usize) {
        let has_all = |(first, letters): (u8, u8)| (first..first + letters).all(|it| has(class, it.into()));
        let takes_words = has_all((b'a', 26)) && has_all((b'0', 10));
        if let Some(word) = self.words.iter().find(|word| takes_words && word.chars <= most) {
            self.words = &[];
            return (word.placeholder.to_owned(), word.chars);
        }

        let chars = needed.clamp(USUAL_CODE, LONGEST_CODE).min(most);
        match CODE_ALPHABETS.into_iter().find(|alphabet| needed > 0 && has_all(*alphabet)) {
            Some((first, _)) => (code_placeholder(first, chars), chars),
            None => (String::new(), 0),
        }
    }
}

fn has(class: &Class, letter: char) -> bool {
    match class {
        Class::Unicode(class) => class.iter().any(|range| (range.start()..=range.end()).contains(&letter)),
        Class::Bytes(class) => {
            class.iter().any(|range| (range.start()..=range.end()).contains(&(letter as u8)))
        }
    }
}

fn usual_member(class: &Class) -> Option<char> {
    ('a'..='z')
        .chain('1'..='9')
        .chain('A'..='Z')
        .chain('!'..='~')
        .chain([' '])
        .find(|letter| has(class, *letter))
}
