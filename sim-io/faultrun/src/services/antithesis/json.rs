//! The outline of JSON text: where an object ends, and what its members are.
//!
//! Values stay text, because the SDKs write some that a JSON parser rejects: `nan` and `inf` in C++, and lone surrogates and
//! deep nesting in Python. An assertion must not be lost over its details.

/// Follows the strings and brackets of a text, byte by byte.
#[derive(Default)]
pub(super) struct Nesting {
    pub(super) depth: usize,
    pub(super) is_in_string: bool,
    is_escaped: bool,
}

impl Nesting {
    pub(super) fn advance(&mut self, byte: u8) {
        match byte {
            _ if self.is_escaped => self.is_escaped = false,
            b'"' => self.is_in_string = !self.is_in_string,
            _ if self.is_in_string => self.is_escaped = byte == b'\\',
            b'{' | b'[' => self.depth += 1,
            b'}' | b']' => self.depth = self.depth.saturating_sub(1),
            _ => {}
        }
    }

    pub(super) fn is_at_top(&self) -> bool {
        self.depth == 0 && !self.is_in_string
    }
}

/// The names of the members of an object, with the text of their values.
pub(super) struct Object<'a>(Vec<(String, &'a str)>);

impl<'a> Object<'a> {
    pub(super) fn of(text: &'a str) -> Option<Self> {
        let inside = text.strip_prefix('{')?.strip_suffix('}')?.trim();
        let members = split(inside, b',').filter(|_| !inside.is_empty()).map(|member| {
            let mut parts = split(member, b':');
            let (name, value) = (string(parts.next()?)?, parts.next()?);
            (parts.next().is_none() && !value.is_empty()).then_some((name, value))
        });
        members.collect::<Option<_>>().map(Self)
    }

    pub(super) fn get(&self, name: &str) -> Option<&'a str> {
        self.0.iter().find(|(known, _)| known == name).map(|(_, value)| *value)
    }
}

/// The trimmed parts between the separators that are outside of strings and brackets.
fn split(text: &str, separator: u8) -> impl Iterator<Item = &str> {
    let mut nesting = Nesting::default();
    let is_separator = move |letter: char| {
        // No other byte means anything to the outline.
        let byte = u8::try_from(letter).unwrap_or(b'?');
        nesting.advance(byte);
        byte == separator && nesting.is_at_top()
    };
    text.split(is_separator).map(str::trim)
}

/// The contents of a string. If an escape is invalid, all escapes stay as they are.
pub(super) fn string(value: &str) -> Option<String> {
    let inside = value.strip_prefix('"')?.strip_suffix('"')?;
    Some(serde_json::from_str(value).unwrap_or_else(|_| inside.to_owned()))
}

/// Whether Python takes the value for true. Its SDK writes any condition as it is.
pub(super) fn is_truthy(value: &str) -> Option<bool> {
    match value.as_bytes() {
        b"true" | b"NaN" | b"Infinity" | b"-Infinity" => Some(true),
        b"false" | b"null" => Some(false),
        [b'"', inside @ .., b'"'] => Some(!inside.is_empty()),
        [b'[', inside @ .., b']'] | [b'{', inside @ .., b'}'] => Some(!inside.trim_ascii().is_empty()),
        [b'0'..=b'9', rest @ ..] | [b'-', b'0'..=b'9', rest @ ..]
            if rest.iter().all(|byte| b"0123456789.eE+-".contains(byte)) =>
        {
            let mut mantissa = value.bytes().take_while(|byte| !byte.eq_ignore_ascii_case(&b'e'));
            Some(mantissa.any(|digit| matches!(digit, b'1'..=b'9')))
        }
        _ => None,
    }
}
