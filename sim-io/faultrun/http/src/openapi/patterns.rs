//! Proposes texts for the `pattern` of a schema, which differ from item to item as far as the pattern allows.
//!
//! Look-arounds are ignored here. The proposals vary instead, so that the check finds one that suits them.

use regex_syntax::hir::{Class, Hir, HirKind, Repetition};
use sim_runtime::rng::Stream;

use super::regex::{Regex, has, is_look_around};
use crate::plan::request::{CODE_ALPHABETS, LONGEST_CODE, code_placeholder};

/// Nested repetitions multiply. A longer text, or more steps, are of no use in a request.
pub(super) const MOST_CHARS: usize = 1_000;
const MOST_STEPS: usize = 4_000;
pub(super) const VARIANTS: u64 = 32;
/// Rules for passwords ask for one of each.
const KINDS_OF_CHARS: [&str; 4] = ["abcdefxyz", "ABCDEFXYZ", "123456789", "!@#$%&*?-_."];
/// A code of so many letters tells the items of a run apart.
const USUAL_CODE: usize = 3;

/// A placeholder for a word of small letters and digits.
#[derive(Copy, Clone)]
pub(super) struct Word {
    pub(super) placeholder: &'static str,
    pub(super) chars: usize,
}

/// A text with the first of the `words` that fits, if any, and the steps that it has taken. Variant 0 is the plainest.
pub(super) fn example(
    regex: &Regex,
    words: &[Word],
    [least, most]: [usize; 2],
    variant: u64,
) -> (Option<String>, usize) {
    let mut steps = 0;
    let shortest = shortest(&regex.0, &mut steps);
    let Some(room) = most.min(MOST_CHARS).checked_sub(shortest) else { return (None, steps) };

    let mut writer = Writer {
        text: String::new(),
        words,
        missing: least.saturating_sub(shortest),
        room,
        steps,
        random: (variant > 0).then(|| Stream::derive(variant, "pattern")),
        // A look-around may forbid some values of a placeholder.
        has_placeholders: variant < VARIANTS / 2,
    };
    (writer.write(&regex.0).map(|()| writer.text), writer.steps)
}

/// The characters of the shortest match.
fn shortest(hir: &Hir, steps: &mut usize) -> usize {
    *steps += 1;
    match hir.kind() {
        HirKind::Empty | HirKind::Look(_) => 0,
        HirKind::Literal(literal) => String::from_utf8_lossy(&literal.0).chars().count(),
        HirKind::Class(_) => 1,
        HirKind::Capture(group) if is_look_around(group) => 0,
        HirKind::Capture(group) => shortest(&group.sub, steps),
        HirKind::Concat(parts) => parts.iter().map(|it| shortest(it, steps)).fold(0, usize::saturating_add),
        HirKind::Alternation(branches) => branches.iter().map(|it| shortest(it, steps)).min().unwrap_or(0),
        HirKind::Repetition(it) => shortest(&it.sub, steps).saturating_mul(it.min as usize),
    }
}

struct Writer<'a> {
    text: String,
    /// Empty once one is written.
    words: &'a [Word],
    /// By how many characters the shortest match must grow, and by how many it may.
    missing: usize,
    room: usize,
    steps: usize,
    random: Option<Stream>,
    has_placeholders: bool,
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
            HirKind::Class(class) => self.write_member(class)?,
            HirKind::Capture(group) if is_look_around(group) => {}
            HirKind::Capture(capture) => self.write(&capture.sub)?,
            HirKind::Concat(parts) => parts.iter().try_for_each(|part| self.write(part))?,
            HirKind::Alternation(branches) => {
                let least = shortest(hir, &mut self.steps);
                let mut all =
                    Vec::from_iter(branches.iter().map(|it| (it, shortest(it, &mut self.steps) - least)));
                all.retain(|(_, growth)| *growth <= self.room);
                all.sort_by_key(|(branch, _)| branch.properties().maximum_len() == Some(0));

                let (branch, growth) = all[self.choose(all.len())];
                self.grow(growth);
                self.write(branch)?;
            }
            HirKind::Repetition(repetition) => self.repeat(repetition)?,
        }
        Some(())
    }

    fn choose(&mut self, count: usize) -> usize {
        self.random.as_mut().map_or(0, |random| random.below(count as u64) as usize)
    }

    fn write_member(&mut self, class: &Class) -> Option<()> {
        let kinds = KINDS_OF_CHARS.iter().cycle().skip(self.text.len() % KINDS_OF_CHARS.len());
        let mut members = kinds
            .take(KINDS_OF_CHARS.len())
            .map(|kind| Vec::from_iter(kind.chars().filter(|it| has(class, *it))));
        let varied =
            self.random.as_mut().and_then(|random| Some(*random.pick(&members.find(|it| !it.is_empty())?)));

        self.text.push(varied.or_else(|| usual_member(class))?);
        self.steps += 2;
        Some(())
    }

    fn grow(&mut self, chars: usize) {
        self.missing = self.missing.saturating_sub(chars);
        self.room -= chars;
    }

    fn repeat(&mut self, Repetition { min, max, sub, .. }: &Repetition) -> Option<()> {
        let least = *min as usize;
        let each = shortest(sub, &mut self.steps).max(1);
        let most = max.map_or(usize::MAX, |max| max as usize).min(least + self.room / each);
        let further = [0, 1, 4, 8, 24][self.choose(5)];
        let needed = most.min(least + self.missing.div_ceil(each).max(further));

        let HirKind::Class(class) = sub.kind() else {
            self.grow((needed - least) * each);
            return (0..needed).try_for_each(|_| self.write(sub));
        };

        let (unique, unique_chars) =
            if self.has_placeholders { self.unique_part(class, needed, most) } else { Default::default() };
        let count = needed.max(unique_chars + further).min(most);
        self.grow(count - least);
        self.text += &unique;
        (unique_chars..count).try_for_each(|_| self.write_member(class))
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

fn usual_member(class: &Class) -> Option<char> {
    let first = match class {
        Class::Unicode(class) => class.iter().next().map(|range| range.start()),
        Class::Bytes(_) => None,
    };
    ('a'..='z')
        .chain('1'..='9')
        .chain('A'..='Z')
        .chain('!'..='~')
        .chain([' '])
        .chain(first)
        .find(|letter| has(class, *letter))
}
