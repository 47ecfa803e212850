//! Shortens SQL by the lexical rules of its server.
//!
//! | | PostgreSQL | MySQL |
//! |---|---|---|
//! | quotes | `'`, `"`, `$tag$` | `'`, `"`, `` ` `` |
//! | `\` escapes | in `E'..'` | in `'..'` and `".."` |
//! | a comment to the end of the line | `--` | `#`, and `--` before white space |
//! | two texts with a line break between them | are one text, with the escapes of the first | mean the same on one line |
//! | `/* .. */` | nests | does not nest; the server runs `/*!` and `/*M!` |
//!
//! Not here: settings that change these rules, such as `NO_BACKSLASH_ESCAPES`.

#[cfg(all(test, unix))] // The servers run as another user.
mod tests_with_servers;

use std::ops::Range;

use memchr::memmem::find;

/// A longer list of the columns that a statement reads says little.
const LONGEST_COLUMNS: usize = 60;

#[derive(Copy, Clone, PartialEq, Eq)]
pub(super) enum Dialect {
    Postgres,
    Mysql,
}

struct Token {
    place: Range<usize>,
    is_comment: bool,
    /// Whether it is a further part of the text before it.
    is_continuation: bool,
}

impl Dialect {
    /// `sql` in one line, without its comments. In one line, a comment would seem to include the statement that follows it.
    pub(super) fn statement(self, sql: &[u8]) -> String {
        let mut kept: Vec<u8> = Vec::new();
        for token in self.tokens(sql) {
            if token.is_continuation {
                kept.truncate(kept.trim_ascii_end().len() - 1);
                kept.extend_from_slice(&sql[token.place][1..]);
            } else {
                kept.extend_from_slice(if token.is_comment { b" " } else { &sql[token.place] });
            }
        }

        let line = one_line(&kept);
        if line.is_empty() { one_line(sql) } else { line }
    }

    /// Splits `sql` into comments, quoted texts, words and single other bytes.
    fn tokens(self, sql: &[u8]) -> impl Iterator<Item = Token> {
        let mut at = 0;
        // Whether the last text has escapes, as long as another can continue it.
        let mut open_text = None;
        let mut has_new_line = false;
        std::iter::from_fn(move || {
            let rest = sql.get(at..).filter(|rest| !rest.is_empty())?;
            let comment = self.comment_length(rest);
            let start = at;

            let continued = open_text.filter(|_| self == Self::Postgres && has_new_line && rest[0] == b'\'');
            match rest {
                [b'\n' | b'\r', ..] => has_new_line = true,
                [b' ' | b'\t', ..] | [b'-', b'-', ..] => {}
                [b'\'', ..] | [b'e' | b'E', b'\'', ..] => {
                    open_text = continued.or(Some(rest[0] != b'\''));
                    has_new_line = false;
                }
                _ => open_text = None,
            }

            let continuation = continued.map(|has_escapes| quoted_length(rest, has_escapes));
            at += comment.or(continuation).unwrap_or_else(|| self.code_length(rest));
            Some(Token {
                place: start..at,
                is_comment: comment.is_some(),
                is_continuation: continued.is_some(),
            })
        })
    }

    fn comment_length(self, sql: &[u8]) -> Option<usize> {
        Some(match (self, sql) {
            (Self::Postgres, [b'-', b'-', ..]) => {
                sql.iter().take_while(|byte| !b"\r\n".contains(byte)).count()
            }
            (Self::Postgres, [b'/', b'*', ..]) => nested_comment_length(sql),
            (Self::Mysql, [b'#', ..] | [b'-', b'-'] | [b'-', b'-', ..=b' ', ..]) => {
                length_until(sql, 1, b"\n")
            }
            (Self::Mysql, [b'/', b'*', b'!', ..] | [b'/', b'*', b'M', b'!', ..]) => return None,
            (Self::Mysql, [b'/', b'*', ..]) => length_until(sql, 2, b"*/"),
            _ => return None,
        })
    }

    fn code_length(self, sql: &[u8]) -> usize {
        match (self, sql) {
            (_, [b'\'' | b'"', ..]) => quoted_length(sql, self == Self::Mysql),
            (Self::Mysql, [b'`', ..]) => quoted_length(sql, false),
            (Self::Postgres, [b'e' | b'E', b'\'', ..]) => 1 + quoted_length(&sql[1..], true),
            (Self::Postgres, [b'$', b'0'..=b'9', ..]) => 1,
            (Self::Postgres, [b'$', rest @ ..]) => {
                let name = rest.iter().take_while(|byte| is_in_name(**byte)).count();
                let tag = sql.get(..name + 2).filter(|tag| tag.ends_with(b"$"));
                tag.map_or(1, |tag| length_until(sql, tag.len(), tag))
            }
            _ => sql.iter().take_while(|byte| is_in_name(**byte) || **byte == b'$').count().max(1),
        }
    }

    /// The first list of columns in `sql`, which is in lower case. A list that contains a query does not count.
    fn columns(self, sql: &[u8]) -> Option<Range<usize>> {
        let mut is_insert = sql.starts_with(b"insert ");
        let mut start = None;
        let mut depth = 0;
        for Token { place, .. } in self.tokens(sql) {
            let before = &sql[..place.start];
            match &sql[place.clone()] {
                // After a dot, a keyword is a name.
                [b'a'..=b'z', ..] if before.ends_with(b".") => {}
                b"select" => {
                    is_insert = false;
                    start = Some(place.end + usize::from(sql.get(place.end) == Some(&b' ')));
                    depth = 0;
                }
                b"values" | b"value" | b"set" if start.is_none() => is_insert = false,
                b"(" if is_insert => start = Some(place.end),
                b")" if is_insert => return Some(start?..place.start),
                b"(" => depth += 1,
                b")" if depth > 0 => depth -= 1,
                b")" | b";" => start = None,
                b"from" if depth == 0 && start.is_some() && !before.ends_with(b" distinct ") => {
                    return Some(start?..before.trim_ascii_end().len());
                }
                _ => {}
            }
        }
        None
    }
}

pub(crate) fn one_line(text: &[u8]) -> String {
    String::from_utf8_lossy(text).split_whitespace().collect::<Vec<_>>().join(" ")
}

/// `statement` with `..` for a long list of the columns that it reads or inserts. It stays whole if the dialects disagree on that list.
pub(crate) fn without_columns(statement: &str) -> String {
    let lower = statement.to_ascii_lowercase();
    match [Dialect::Postgres, Dialect::Mysql].map(|dialect| dialect.columns(lower.as_bytes())) {
        [Some(list), Some(other)] if list == other && list.len() > LONGEST_COLUMNS => {
            format!("{}..{}", &statement[..list.start], &statement[list.end..])
        }
        _ => statement.to_owned(),
    }
}

fn is_in_name(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || !byte.is_ascii()
}

fn length_until(sql: &[u8], from: usize, end: &[u8]) -> usize {
    find(&sql[from..], end).map_or(sql.len(), |at| from + at + end.len())
}

fn quoted_length(sql: &[u8], has_escapes: bool) -> usize {
    let quote = sql[0];
    let mut rest = &sql[1..];
    loop {
        rest = match rest {
            [b'\\', _, later @ ..] if has_escapes => later,
            [first, second, later @ ..] if [*first, *second] == [quote; 2] => later,
            [first, later @ ..] if *first == quote => return sql.len() - later.len(),
            [_, later @ ..] => later,
            [] => return sql.len(),
        };
    }
}

fn nested_comment_length(sql: &[u8]) -> usize {
    let mut depth = 1;
    let mut at = 2;
    while depth > 0 && at < sql.len() {
        let (change, length) = match sql[at..] {
            [b'/', b'*', ..] => (1, 2),
            [b'*', b'/', ..] => (-1, 2),
            _ => (0, 1),
        };
        depth += change;
        at += length;
    }
    at
}

#[cfg(test)]
mod tests {
    use super::Dialect::{Mysql, Postgres};
    use super::*;

    #[test]
    fn comments_are_left_out() {
        for (dialect, sql, expected) in [
            (Postgres, "-- Add it\nALTER /* soon */ TABLE t; -- end", "ALTER TABLE t;"),
            (Postgres, "select '--', \"/*\" /* open", "select '--', \"/*\""),
            (Postgres, "select /* a /* b */ c */ 1--2", "select 1"),
            (Postgres, r"select date'\', a$$, $1 -- $$'", r"select date'\', a$$, $1"),
            (Postgres, "select E'a' -- b\n '\\' -- c',\n'd'", r"select E'a\' -- c', 'd'"),
            (Mysql, "select /* a /* b */ 1 # it's\n, `\\` -- c", "select 1 , `\\`"),
        ] {
            assert_eq!(dialect.statement(sql.as_bytes()), expected);
        }
    }

    #[test]
    fn texts_that_look_like_comments_stay() {
        for (dialect, sql) in [
            (Postgres, "/* ping */"),
            (Postgres, "select 'open"),
            (Postgres, r"select $$ -- $$, $a$ $$ -- $a$, E'''\' -- ', b #> c"),
            (Mysql, r#"select 'it\'s -- a', "\" # b", `-- c`, 1--2 /*!50000 d */ /*M! e */"#),
        ] {
            assert_eq!(dialect.statement(sql.as_bytes()), sql);
        }
    }

    #[test]
    fn only_a_long_list_of_columns_is_left_out() {
        let long = |sql: &str| sql.replace("LIST", &format!("{}é", "t.name, ".repeat(9)));
        for (sql, expected) in [
            ("SELECT LIST FROM t WHERE id = 1", "SELECT .. FROM t WHERE id = 1"),
            ("select LIST, extract(day from a), ' from ', a is distinct from b from t", "select .. from t"),
            ("select exists(select LIST from t)", "select exists(select .. from t)"),
            ("insert into t (LIST) values (1)", "insert into t (..) values (1)"),
        ] {
            assert_eq!(without_columns(&long(sql)), expected);
        }

        for sql in [
            "select id from t",
            "select LIST, (select max(a) from u) from t",
            "select LIST; delete from t",
            "insert into t values (LIST, now())",
        ] {
            assert_eq!(without_columns(&long(sql)), long(sql));
        }
    }
}
