//! Reads `known` of `x-faultrun`: the failures that fail no campaign.

use sim_runtime::secrets::Secrets;

use crate::file::syntax::problem::Result;
use crate::file::syntax::value::{Fields, Value};
use crate::file::yaml_text;

/// The patterns for [`Simulation::known_failure`](sim_io::Simulation::known_failure).
pub(crate) fn patterns(fields: &Fields<'_>) -> Result<Vec<String>> {
    let mut patterns = Vec::new();
    for item in fields.get("known").map(Value::items).unwrap_or_default() {
        let pattern = if item.is_null() { String::new() } else { item.text()? };
        if pattern.trim().is_empty() {
            return Err(item
                .invalid("write a part of the failure's message; an empty text would match every failure"));
        }
        patterns.push(pattern);
    }
    Ok(patterns)
}

/// A pattern for the masked form of the failures that `pattern` matches.
pub(in crate::file) fn masked(pattern: &str, secrets: &Secrets) -> String {
    // bafe595 proposed `PROPERTY: SERVICE: WORDS` with the plain words of a line, and `***` is none.
    let is_plain = |words: &str| words.chars().all(|c| c.is_lowercase() || c == ' ');
    match pattern.rsplit_once(": ") {
        Some((kind, words)) if kind.contains(": ") && is_plain(words) => {
            let words: Vec<_> = words.split(' ').filter(|word| !secrets.has_word(word)).collect();
            format!("{kind}: {}", if words.is_empty() { "***".to_owned() } else { words.join(" ") })
        }
        _ => secrets.masked_output(pattern).into_owned(),
    }
}

/// How a cluster file marks the failures with this pattern.
pub(crate) fn advice(pattern: &str) -> String {
    format!("add `known: [{}]` to `x-faultrun`", yaml_text(pattern))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_common_password_stays_a_word_of_a_pattern() {
        let pattern = "exit: db: role admin does not exist";
        let only_in_context = Secrets::new(vec![":admin@".to_owned(), "DB_PASS=admin".to_owned()]);
        assert_eq!(masked(pattern, &only_in_context), pattern);
    }

    #[test]
    fn a_pattern_stays_text() {
        assert_eq!(advice("a: \"$b\""), r#"add `known: ["a: \"$$b\""]` to `x-faultrun`"#);
    }
}
