//! Splits a command into words as Compose does, which is not as a shell does.
//!
//! | text | meaning |
//! |---|---|
//! | `#` | an ordinary character |
//! | `\` | outside single quotes: the next character, but a line break or a tab for `\n` and `\t` |
//! | `` `..` ``, `$(..)` | part of one word, kept as written |
//! | `;`, `&`, `\|`, `<`, `>` | outside quotes: the end of the command |

/// The words, and the operator at which they end early. `None` if Compose refuses the text.
pub(crate) fn split(text: &str) -> Option<(Vec<String>, Option<char>)> {
    let (mut words, mut word, mut rest) = (Vec::new(), None::<String>, text.chars());
    while let Some(next) = rest.next() {
        if matches!(next, ' ' | '\t' | '\r' | '\n') {
            words.extend(word.take());
            continue;
        }
        if matches!(next, ';' | '&' | '|' | '<' | '>') {
            // The number of a descriptor, as in `2>`, belongs to the operator.
            let is_descriptor = |word: &String| {
                next == '>' && !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_digit())
            };
            words.extend(word.filter(|word| !is_descriptor(word)));
            return Some((words, Some(next)));
        }
        let word = word.get_or_insert_default();
        match next {
            '\\' => word.push(escaped(rest.next()?)),
            '\'' | '"' => loop {
                match rest.next()? {
                    closing if closing == next => break,
                    '\\' if next == '"' => word.push(escaped(rest.next()?)),
                    other => word.push(other),
                }
            },
            '`' => copy_substitution(next, '`', &mut rest, word)?,
            '(' if word.ends_with('$') => copy_substitution(next, ')', &mut rest, word)?,
            '(' | ')' => return None,
            other => word.push(other),
        }
    }
    words.extend(word);
    Some((words, None))
}

fn escaped(character: char) -> char {
    match character {
        'n' => '\n',
        't' => '\t',
        other => other,
    }
}

fn copy_substitution(
    opening: char,
    closing: char,
    rest: &mut std::str::Chars<'_>,
    word: &mut String,
) -> Option<()> {
    word.push(opening);
    loop {
        let next = rest.next()?;
        word.push(next);
        match next {
            '\\' => word.push(rest.next()?),
            _ if next == closing => return Some(()),
            '(' if opening == '(' => return None,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::split;

    #[test]
    fn commands_are_split_as_in_compose() {
        for (text, words, operator) in [
            ("a --password #secret b\n", &["a", "--password", "#secret", "b"][..], None),
            (r#"a\tb "c\nd\"" \q '\n' "" x\ y"#, &["a\tb", "c\nd\"", "q", "\\n", "", "x y"], None),
            (r#"$(b "c";\n) `d 'e' (f)`g"#, &[r#"$(b "c";\n)"#, "`d 'e' (f)`g"], None),
            ("a ';' b&c", &["a", ";", "b"], Some('&')),
            ("a 12>f", &["a"], Some('>')),
            ("a 1x>f", &["a", "1x"], Some('>')),
        ] {
            let (found, end) = split(text).expect(text);
            assert_eq!(
                (found.iter().map(String::as_str).collect::<Vec<_>>(), end),
                (words.to_vec(), operator)
            );
        }
        for text in ["a (b)", "a)", "$(a (b))", "`a", "'a", "\"a", "a\\"] {
            assert_eq!(split(text), None, "{text}");
        }
    }
}
