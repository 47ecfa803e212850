//! RESP: the protocol of Redis, in which `GET 1` is sent as `*2\r\n$3\r\nGET\r\n$1\r\n1\r\n`.
//!
//! Not here: values that only version 3 of the protocol has. A stream with one of these is read as lines of text.

use sim_io::story::frames::{Frame, describe as describe_bytes, find, split};

/// The values in a stream, or `None` if it is another protocol. The last value may be incomplete.
pub(crate) fn values(stream: &[u8]) -> Option<Vec<Frame>> {
    let values = split(stream, length);
    let end = values.last()?.whole.end;
    // Lines of another protocol may begin with a sign, too.
    let has_lengths = values.iter().any(|value| matches!(stream[value.whole.start], b'$' | b'*'));
    let is_value = |first: &u8| b"+-:$*".contains(first);
    (has_lengths && stream.get(end).is_none_or(is_value)).then_some(values)
}

/// A whole value in words, or `None` if `bytes` are something else.
pub(crate) fn describe(bytes: &[u8]) -> Option<String> {
    (length(bytes)? == bytes.len()).then(|| in_words(bytes))
}

/// The first line without its type, and the place after it.
fn first_line(bytes: &[u8]) -> Option<(&str, usize)> {
    let end = find(bytes, b"\r\n")?;
    Some((std::str::from_utf8(bytes.get(1..end)?).ok()?, end + 2))
}

/// How long the value at the beginning of `bytes` is. A length below 0 stands for no value.
fn length(bytes: &[u8]) -> Option<usize> {
    let (line, after) = first_line(bytes)?;
    match bytes[0] {
        b'+' | b'-' | b':' => Some(after),
        b'$' => match line.parse::<i64>().ok()? {
            ..0 => Some(after),
            len => {
                let end = after.checked_add(usize::try_from(len).ok()?)?;
                (bytes.get(end..end.checked_add(2)?)? == b"\r\n").then_some(end + 2)
            }
        },
        b'*' => (0..line.parse::<i64>().ok()?).try_fold(after, |at, _| Some(at + length(&bytes[at..])?)),
        _ => None,
    }
}

fn in_words(value: &[u8]) -> String {
    let Some((line, mut at)) = first_line(value) else { return String::new() };
    match value[0] {
        b'-' => format!("error: {line}"),
        b'$' | b'*' if line.starts_with('-') => "nil".to_owned(),
        b'$' if line == "0" => "\"\"".to_owned(),
        b'$' => describe_bytes(&value[at..value.len() - 2]),
        b'*' => {
            let mut words = Vec::new();
            while let Some(len) = length(&value[at..]) {
                words.push(in_words(&value[at..at + len]));
                at += len;
            }
            words.join(" ")
        }
        _ => line.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn told(stream: &[u8]) -> Option<Vec<String>> {
        Some(values(stream)?.iter().filter_map(|value| describe(&stream[value.body.clone()])).collect())
    }

    #[test]
    fn commands_and_answers_are_read() {
        let commands =
            b"*2\r\n$3\r\nGET\r\n$1\r\n1\r\n*3\r\n$3\r\nSET\r\n$1\r\n1\r\n$4\r\na\r\nb\r\n*2\r\n$3\r\nG";
        assert_eq!(told(commands).expect("RESP"), ["GET 1", "SET 1 a b"]);
        let answers = b"$-1\r\n+OK\r\n:7\r\n-ERR no\r\n$0\r\n\r\n*0\r\n$2\r\nhi\r\n";
        assert_eq!(told(answers).expect("RESP"), ["nil", "OK", "7", "error: ERR no", "\"\"", "", "hi"]);
    }

    #[test]
    fn lines_of_other_protocols_are_not() {
        for text in ["-5\r\n+3\r\n", "+OK ready\r\nuser\r\n", "$5\r\nab\r\n", "*9999999999999\r\n", "plain"] {
            assert_eq!(told(text.as_bytes()), None, "{text:?}");
        }
    }
}
