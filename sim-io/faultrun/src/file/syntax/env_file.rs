//! Files of variables, such as `.env`, in Compose's grammar.

use std::fmt::Display;
use std::path::Path;

use super::problem::{Problem, Result};
use super::reading::shown;
use super::variables::{Environment, Variables};

#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Format {
    /// With quotes, escapes, comments and variables.
    Dotenv,
    /// A value is the rest of its line.
    Raw,
}

pub(crate) struct Reader<'a> {
    pub(crate) variables: &'a Variables,
    /// Values for the variables in the file, weaker than `variables` and stronger than earlier lines.
    pub(crate) others: &'a Environment,
}

impl Reader<'_> {
    /// Adds the variables of `file` to those of earlier files, which its values can refer to.
    pub(crate) fn read(
        &self,
        file: &Path,
        format: Format,
        named_at: Option<&dyn Display>,
        values: &mut Environment,
    ) -> Result<()> {
        let bytes = self.variables.reading.open(file, named_at)?;
        self.variables.reading.secrets.borrow_mut().insert(file.to_owned());
        self.parse(&String::from_utf8_lossy(&bytes), &shown(file).display().to_string(), format, values)
    }

    fn parse(&self, text: &str, file: &str, format: Format, values: &mut Environment) -> Result<()> {
        let (mut rest, mut line, mut counted) = (text.trim_start(), 1, 0);
        while !rest.is_empty() {
            let start = text.len() - rest.len();
            (line, counted) = (line + text[counted..start].matches('\n').count(), start);
            let place = format!("{file}:{line}");
            let follows_quote = text[..start].trim_end_matches(is_blank).ends_with(['\'', '"']);
            let statement = match format {
                _ if rest.starts_with('#') => Ok((None, split_line(rest).1)),
                Format::Raw => raw_statement(rest),
                Format::Dotenv => statement(rest),
            };
            let (assignment, after) = match statement {
                Ok(statement) => statement,
                // Like a comment, other text can follow a quoted value.
                Err(_) if follows_quote => (None, split_line(rest).1),
                Err(help) => {
                    return Err(Problem::new(
                        &place,
                        format!("invalid line `{}`", split_line(rest).0.trim_end()),
                        help,
                    ));
                }
            };
            if let Some((name, value)) = assignment {
                let value = match value {
                    Written::Nothing => self.variables.inherit(name, &place)?,
                    Written::Literal(text) => Some(text),
                    Written::Template(text) => {
                        Some(self.variables.expand(&text, &[self.others, values], &place)?)
                    }
                };
                if value.as_ref().is_some_and(|value| value.contains(char::REPLACEMENT_CHARACTER)) {
                    let note =
                        format!("{place}: the bytes of `{name}` that are not UTF-8 are replaced by U+FFFD");
                    self.variables.reading.note(note);
                }
                if value.as_ref().is_some_and(|value| value.contains('\0')) {
                    return Err(Problem::new(&place, format!("`{name}` has a null character"), "remove it"));
                }
                if let Some(value) = value {
                    self.variables.reading.candidates.borrow_mut().add_variable(name, &value);
                    values.insert(name.to_owned(), value);
                }
            }
            rest = after.trim_start();
        }
        Ok(())
    }
}

/// What stands after a name.
enum Written {
    Nothing,
    Literal(String),
    /// With variables.
    Template(String),
}

/// An assignment, unless it is a comment, and the text after it. The error is a suggestion.
type Statement<'a> = std::result::Result<(Option<(&'a str, Written)>, &'a str), &'static str>;

const ASSIGNMENT: &str = "write NAME=value";

fn raw_statement(text: &str) -> Statement<'_> {
    let (line, rest) = split_line(text);
    let line = line.trim_suffix('\r');
    let (name, value) = line
        .split_once('=')
        .map_or((line, Written::Nothing), |(name, value)| (name, Written::Literal(value.into())));
    Ok((Some((checked(name)?, value)), rest))
}

fn statement(text: &str) -> Statement<'_> {
    let exported = text.strip_prefix("export").filter(|rest| rest.starts_with(is_blank));
    let text = exported.map_or(text, |rest| rest.trim_start_matches(is_blank));
    let (name, rest) = text.split_at(text.find(['=', ':', '\n']).unwrap_or(text.len()));
    let name = checked(name.trim_end())?;
    let Some(rest) = rest.strip_prefix(['=', ':']) else { return Ok((Some((name, Written::Nothing)), rest)) };
    let rest = rest.trim_start_matches(is_blank);
    let (value, rest) = match rest.chars().next() {
        Some(quote @ ('\'' | '"')) => {
            let (value, rest) = quoted(&rest[1..], quote).ok_or("close the quote")?;
            (if quote == '"' { Written::Template(unescaped(&value)) } else { Written::Literal(value) }, rest)
        }
        _ => {
            let (line, rest) = split_line(rest);
            (
                Written::Template(line.split_once(" #").map_or(line, |(value, _)| value).trim_end().into()),
                rest,
            )
        }
    };
    Ok((Some((name, value)), rest))
}

fn checked(name: &str) -> std::result::Result<&str, &'static str> {
    if name.is_empty() || name.contains(char::is_whitespace) { Err(ASSIGNMENT) } else { Ok(name) }
}

fn is_blank(character: char) -> bool {
    character != '\n' && character.is_whitespace()
}

fn split_line(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

/// The text up to the closing `quote`, and the rest. Of the escapes, only that of the quote is resolved.
fn quoted(text: &str, quote: char) -> Option<(String, &str)> {
    let (mut value, mut rest) = (String::new(), text.chars());
    loop {
        match rest.next()? {
            next if next == quote => return Some((value, rest.as_str())),
            '\\' => match rest.next()? {
                next if next == quote => value.push(quote),
                next => value.extend(['\\', next]),
            },
            next => value.push(next),
        }
    }
}

/// Resolves the escapes between double quotes. `\$` becomes `$$`, since variables are replaced afterwards.
fn unescaped(text: &str) -> String {
    const ESCAPES: [(char, &str); 9] = [
        ('a', "\x07"),
        ('b', "\x08"),
        ('f', "\x0c"),
        ('n', "\n"),
        ('r', "\r"),
        ('t', "\t"),
        ('v', "\x0b"),
        ('\\', "\\"),
        ('$', "$$"),
    ];
    let (mut plain, mut rest) = (String::new(), text);
    while let Some((before, after)) = rest.split_once('\\') {
        plain += before;
        if let Some((_, meaning)) = ESCAPES.iter().find(|(letter, _)| after.starts_with(*letter)) {
            plain += meaning;
            rest = &after[1..];
        } else if let Some(digits) = after.strip_prefix('0') {
            // `\0101` is an `A`. With other than three octal digits, Compose drops the zero.
            let octal = digits.get(..3).filter(|octal| !octal.starts_with('+'));
            let byte = octal.and_then(|octal| u8::from_str_radix(octal, 8).ok());
            plain.push(byte.map_or('\\', char::from));
            rest = if byte.is_some() { &digits[3..] } else { digits };
        } else {
            plain.push('\\');
            rest = after;
        }
    }
    plain + rest
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::file::syntax::variables::tests::variables;

    fn parse(text: &str, format: Format) -> Result<Vec<String>> {
        let (variables, mut values) = (variables(), Environment::new());
        Reader { variables: &variables, others: &Environment::new() }.parse(
            text,
            "f",
            format,
            &mut values,
        )?;
        Ok(values.iter().map(|(name, value)| format!("{name}={value}")).collect())
    }

    #[test]
    fn files_have_the_grammar_of_compose() {
        for (text, values) in [
            ("# all\r\nexport X = a b # c\r\nY=#d\nA\nMISSING\nW=", &["A=flag", "W=", "X=a b", "Y=#d"][..]),
            ("X=1\nY='$X # d'\nZ=\"$X\\n\\$X\" # e", &["X=1", "Y=$X # d", "Z=1\n$X"]),
            (r"X='it\'s \n'", &[r"X=it's \n"]),
            (r#"X="\"\\ \0101 \012 \x\a""#, &["X=\"\\ A \\12 \\x\x07"]),
            ("X:a=b\nY: c\nexport\tZ=d:e", &["X=a=b", "Y=c", "Z=d:e"]),
            ("X=\"a\n# b\nY=c\"\nZ='d\n'", &["X=a\n# b\nY=c", "Z=d\n"]),
            ("X='a' Y='b' and more\nB", &["B=process", "X=a", "Y=b"]),
        ] {
            assert_eq!(parse(text, Format::Dotenv).unwrap(), values, "{text}");
        }
        assert_eq!(parse("# a\n  X=\"$A\" # b \r\nA\n", Format::Raw).unwrap(), ["A=flag", "X=\"$A\" # b "]);
    }

    #[test]
    fn a_mistake_has_its_line() {
        for text in ["X='\n'\nY=\"open", "\n\n a b=c", "X=1\n#\n=2", "\n\nX=\"\\0000\"", "\n\nX=${"] {
            assert!(parse(text, Format::Dotenv).expect_err(text).to_string().starts_with("f:3: "), "{text}");
        }
    }
}
