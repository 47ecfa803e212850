//! Reads the `pattern` of a schema, and matches texts against it.
//!
//! Patterns are written for JavaScript, Java or Python, and often have look-aheads. The engines that know those backtrack, which can
//! take exponential time. So a pattern is translated for `regex_syntax`, and matched with sets of positions.
//!
//! Not here: texts that match (`patterns`).

use std::collections::BTreeSet;

use regex_syntax::hir::{Capture, Class, Hir, HirKind, Look, Repetition};

/// The openings of look-arounds. Each becomes a group whose name begins with the given letter.
const LOOK_AROUNDS: [(&str, char); 4] = [("?=", 'a'), ("?!", 'A'), ("?<=", 'b'), ("?<!", 'B')];
/// Stands for the characters that the client never writes.
const UNUSED: &str = r"\u{e000}";
const MOST_STEPS: usize = 50_000;

/// The members in ASCII of the classes of Unicode and Java.
const CLASSES: [(&str, &str); 17] = [
    ("L LC Letter Alpha Alphabetic Latin", "a-zA-Z"),
    ("Ll Lower Lowercase Lowercase_Letter", "a-z"),
    ("Lu Upper Uppercase Uppercase_Letter", "A-Z"),
    ("N Nd Number Digit Decimal_Number", "0-9"),
    ("Alnum LD", "a-zA-Z0-9"),
    ("XDigit Hex_Digit", "a-fA-F0-9"),
    ("Z Zs Separator Space Space_Separator Blank White_Space", " "),
    ("P Punct Punctuation", r"!-#%-*,-/:;?@\[-\]_{}"),
    ("Pd", r"\-"),
    ("Pc", "_"),
    ("Po", r"!-#%-'*,./:;?@\\"),
    ("S Symbol", r"$+<->\^`|\~"),
    ("Sc", "$"),
    ("C Cc Cntrl Control", r"\x00-\x1f\x7f"),
    ("Graph", r"!-\~"),
    ("Print", r" -\~"),
    ("ASCII BasicLatin Any all", r"\x00-\x7f"),
];

type Positions = BTreeSet<usize>;

pub(super) struct Regex(pub(super) Hir);

impl Regex {
    /// `None` for a pattern that is invalid, or has a back-reference.
    pub(super) fn parse(pattern: &str) -> Option<Self> {
        // Some generators copy a literal of JavaScript with its slashes.
        let literal = pattern.starts_with("/^").then(|| pattern[1..].rsplit_once('/')).flatten();
        let pattern = literal.map_or(pattern, |(inner, _flags)| inner);

        regex_syntax::parse(&translated(pattern)?).ok().map(Self)
    }

    /// Whether it lacks anchors, and may yet be meant for the whole text, as any pattern is in Java. A lone `\S` is not.
    pub(super) fn may_mean_whole(&self) -> bool {
        !self.0.properties().look_set().contains_anchor() && !matches!(self.0.kind(), HirKind::Class(_))
    }

    /// Whether it matches the whole `text` or else any part, and the steps that this has taken.
    pub(super) fn matches(&self, text: &str, is_whole: bool) -> (bool, usize) {
        let mut search = Search { text, steps: text.len() };
        let starts = if is_whole { [0].into() } else { search.all_positions() };
        let ends = search.ends(&self.0, starts);

        (if is_whole { ends.contains(&text.len()) } else { !ends.is_empty() }, search.steps)
    }
}

/// Whether `pattern` matches all of `text`. `None` if it cannot be read.
pub(crate) fn matches_whole(pattern: &str, text: &str) -> Option<bool> {
    Some(Regex::parse(pattern)?.matches(text, true).0)
}

/// Other groups lose their names in the translation.
pub(super) fn is_look_around(group: &Capture) -> bool {
    group.name.is_some()
}

pub(super) fn has(class: &Class, letter: char) -> bool {
    match class {
        Class::Unicode(class) => class.iter().any(|range| (range.start()..=range.end()).contains(&letter)),
        Class::Bytes(class) => {
            class.iter().any(|range| (range.start().into()..=range.end().into()).contains(&letter))
        }
    }
}

fn translated(mut rest: &str) -> Option<String> {
    let mut output = String::new();
    while let Some(letter) = take_char(&mut rest) {
        match letter {
            '\\' => output += &escape(&mut rest)?,
            '[' => output += &class(&mut rest)?,
            // A text that matches with regard to case also does so without.
            '(' if take(&mut rest, "?i)") => {}
            '(' => output += &group_opening(&mut rest, output.len())?,
            '{' if !rest.starts_with(|it: char| it.is_ascii_digit()) => output += r"\{",
            _ => output.push(letter),
        }
    }
    Some(output)
}

fn take_char(rest: &mut &str) -> Option<char> {
    rest.chars().next().inspect(|letter| *rest = &rest[letter.len_utf8()..])
}

fn take(rest: &mut &str, prefix: &str) -> bool {
    rest.strip_prefix(prefix).inspect(|after| *rest = after).is_some()
}

fn take_until<'a>(rest: &mut &'a str, end: &str) -> Option<&'a str> {
    let (taken, after) = rest.split_once(end)?;
    *rest = after;
    Some(taken)
}

fn group_opening(rest: &mut &str, number: usize) -> Option<String> {
    if let Some((_, kind)) = LOOK_AROUNDS.iter().find(|(opening, _)| take(rest, opening)) {
        return Some(format!("(?<{kind}{number}>"));
    }

    if ["?<", "?P<", "?>"].iter().any(|opening| rest.starts_with(opening)) {
        take_until(rest, ">")?;
    }
    take(rest, "?i:");
    Some("(".to_owned())
}

/// Translates the part after `[`. Rust gives `[`, `&&` and `--` a meaning there, and refuses `\w-.`.
fn class(rest: &mut &str) -> Option<String> {
    let mut output = if take(rest, "^") { "[^" } else { "[" }.to_owned();
    let member = |rest: &mut &str| match take_char(rest)? {
        '\\' => escape(rest),
        '[' if rest.starts_with(':') && rest.contains(":]") => {
            Some(format!("[{}:]", take_until(rest, ":]")?))
        }
        letter => Some(literal(letter)),
    };

    while !take(rest, "]") {
        let first = member(rest)?;
        output += &first;

        if !first.starts_with('[') && !rest.starts_with("-]") && take(rest, "-") {
            let last = member(rest)?;
            output.extend([if last.starts_with('[') { r"\-" } else { "-" }, &last]);
        }
    }
    Some(output + UNUSED + "]")
}

fn literal(letter: char) -> String {
    regex_syntax::escape(&letter.to_string())
}

/// Translates the part after a backslash.
fn escape(rest: &mut &str) -> Option<String> {
    let letter = take_char(rest)?;
    let set = |members: &str| format!("[{}{members}]", if letter.is_uppercase() { "^" } else { "" });

    Some(match letter {
        'd' | 'D' => set("0-9"),
        'w' | 'W' => set("a-zA-Z0-9_"),
        's' | 'S' => set(r" \t-\r"),
        'p' | 'P' => {
            let name =
                if take(rest, "{") { take_until(rest, "}")?.to_owned() } else { take_char(rest)?.into() };
            let name = name.rsplit('=').next()?.trim_start_matches("Is");
            let known = CLASSES.iter().find(|(names, _)| names.split(' ').any(|it| it == name));
            set(known.map_or(UNUSED, |(_, members)| members))
        }
        'u' | 'x' if take(rest, "{") => format!(r"\u{{{}}}", take_until(rest, "}")?),
        'u' | 'x' => {
            let (digits, after) = rest.split_at_checked(if letter == 'u' { 4 } else { 2 })?;
            *rest = after;
            char::from_u32(u32::from_str_radix(digits, 16).ok()?).map_or(UNUSED.to_owned(), literal)
        }
        'b' | 'B' => format!(r"(?-u:\{letter})"),
        'A' => "^".to_owned(),
        'z' | 'Z' => "$".to_owned(),
        'f' | 'n' | 'r' | 't' | 'v' => format!(r"\{letter}"),
        '0' => literal('\0'),
        '1'..='9' | 'k' => return None,
        _ => literal(letter),
    })
}

struct Search<'a> {
    text: &'a str,
    steps: usize,
}

impl Search<'_> {
    fn all_positions(&self) -> Positions {
        (0..=self.text.len()).filter(|at| self.text.is_char_boundary(*at)).collect()
    }

    /// Where the matches of `hir` end that begin at one of the `starts`.
    fn ends(&mut self, hir: &Hir, starts: Positions) -> Positions {
        self.steps += 1 + starts.len();
        if starts.is_empty() || self.steps > MOST_STEPS {
            return Positions::new();
        }

        let text = self.text;
        let each = starts.iter().copied();
        match hir.kind() {
            HirKind::Empty => starts,
            HirKind::Literal(literal) => {
                let matching = each.filter(|at| text.as_bytes()[*at..].starts_with(&literal.0));
                matching.map(|at| at + literal.0.len()).collect()
            }
            HirKind::Class(class) => {
                let member_at = |at: usize| text[at..].chars().next().filter(|it| has(class, *it));
                each.filter_map(|at| Some(at + member_at(at)?.len_utf8())).collect()
            }
            HirKind::Look(look) => each.filter(|at| self.is_at(*look, *at)).collect(),
            HirKind::Capture(Capture { name: Some(kind), sub, .. }) => {
                each.filter(|at| self.looks_around(kind, sub, *at)).collect()
            }
            HirKind::Capture(group) => self.ends(&group.sub, starts),
            HirKind::Concat(parts) => parts.iter().fold(starts, |reached, part| self.ends(part, reached)),
            HirKind::Alternation(all) => all.iter().flat_map(|it| self.ends(it, starts.clone())).collect(),
            HirKind::Repetition(repetition) => self.repeat(repetition, starts),
        }
    }

    fn repeat(&mut self, Repetition { min, max, sub, .. }: &Repetition, mut reached: Positions) -> Positions {
        let mut ends = Positions::new();
        for count in 0.. {
            if count >= *min {
                reached.retain(|at| ends.insert(*at));
            }
            if reached.is_empty() || Some(count) == *max {
                break;
            }
            reached = self.ends(sub, reached);
        }
        ends
    }

    fn looks_around(&mut self, kind: &str, inner: &Hir, at: usize) -> bool {
        let is_found = match kind.starts_with(['a', 'A']) {
            true => !self.ends(inner, [at].into()).is_empty(),
            false => self.ends(inner, self.all_positions()).contains(&at),
        };
        is_found == kind.starts_with(['a', 'b'])
    }

    fn is_at(&self, look: Look, at: usize) -> bool {
        let is_of_word = |letter: char| letter.is_ascii_alphanumeric() || letter == '_';
        let is_boundary = self.text[..at].ends_with(is_of_word) != self.text[at..].starts_with(is_of_word);
        match look {
            Look::Start | Look::StartLF => at == 0,
            Look::End | Look::EndLF => at == self.text.len(),
            Look::WordAsciiNegate => !is_boundary,
            _ => is_boundary,
        }
    }
}
