//! A value of a database, and its form in the output of a client.
//!
//! Each client escapes its output in another way. So our queries print only letters, digits and the signs of numbers:
//!
//! ```text
//!   n-1.5,t6869,b00FF,      a number, the text `hi`, two bytes, and NULL
//! ```

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Value {
    Null,
    /// As a literal of SQL.
    Number(String),
    /// SQLite does not demand valid UTF-8.
    Text(Vec<u8>),
    Bytes(Vec<u8>),
}

/// A line of output, or the values of a row in the order of its columns.
pub(super) type Values = Vec<Value>;

impl Value {
    /// For the oracle and for reports. Some applications keep their texts in binary columns.
    pub(super) fn shown(&self) -> Option<String> {
        let is_plain = |text: &&str| text.chars().all(|it| !it.is_control() || it.is_whitespace());
        match self {
            Self::Null => None,
            Self::Number(number) => Some(number.clone()),
            Self::Text(bytes) => Some(String::from_utf8_lossy(bytes).into_owned()),
            Self::Bytes(bytes) => {
                let text = str::from_utf8(bytes).ok().filter(is_plain);
                Some(text.map_or_else(|| format!("\\x{}", hex(bytes)), str::to_owned))
            }
        }
    }

    /// Empty for NULL.
    pub(super) fn text(&self) -> String {
        self.shown().unwrap_or_default()
    }

    pub(super) fn number<T: std::str::FromStr>(&self) -> Option<T> {
        if let Self::Number(number) = self { number.parse().ok() } else { None }
    }

    pub(super) fn is_true(&self) -> bool {
        self.number::<u64>().is_some_and(|number| number > 0)
    }
}

pub(super) fn parse_line(line: &str) -> Option<Values> {
    let parse = |field: &str| match field.split_at_checked(1) {
        Some(("n", number)) => Some(Value::Number(number.to_owned())),
        Some(("t", digits)) => from_hex(digits.as_bytes()).map(Value::Text),
        Some(("b", digits)) => from_hex(digits.as_bytes()).map(Value::Bytes),
        _ => field.is_empty().then_some(Value::Null),
    };
    line.split([',', '\t', '|']).map(parse).collect()
}

pub(super) fn hex(bytes: &[u8]) -> String {
    let digits = bytes.iter().flat_map(|byte| [byte >> 4, byte & 15]);
    digits.filter_map(|digit| char::from_digit(digit.into(), 16)).collect()
}

pub(super) fn from_hex(digits: &[u8]) -> Option<Vec<u8>> {
    let (pairs, []) = digits.as_chunks() else { return None };
    let digit = |digit: u8| char::from(digit).to_digit(16);
    pairs.iter().map(|[high, low]| Some(((digit(*high)? << 4) | digit(*low)?) as u8)).collect()
}

/// `text` between two `mark`s, as a name or a string of SQL.
pub(super) fn quoted(mark: char, text: &str) -> String {
    format!("{mark}{}{mark}", text.replace(mark, &format!("{mark}{mark}")))
}

pub(super) fn joined(items: impl IntoIterator<Item: ToString>, separator: &str) -> String {
    Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(separator)
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    #[test]
    fn text_in_a_binary_column_is_shown_as_text() {
        let shown = Vec::from_iter(parse_line("n-1.5,t\tb6869|b00FF,").unwrap().iter().map(Value::shown));
        let expected = [Some("-1.5"), Some(""), Some("hi"), Some("\\x00ff"), None];
        assert_eq!(shown, expected.map(|it| it.map(str::to_owned)));
    }

    #[test]
    fn a_random_line_is_refused_or_has_a_value_for_each_field() {
        let mut random = Stream::derive(1, "lines");
        for _ in 0..5_000 {
            let line = String::from_iter((0..5).map(|_| *random.pick(&['n', 't', 'b', ',', '0', 'F', 'é'])));
            assert!(parse_line(&line).is_none_or(|values| values.len() == line.split(',').count()), "{line}");
        }
    }
}
