//! The names of sessions, operations and values, which are the same in verdicts and in stories.
//!
//! | id of the session | name |
//! |---|---|
//! | opened by the cluster with entry 7 | `s7` |
//! | [`FIRST_OF_PROBES`] + 2 | `probe#2`, which has one operation |
//! | client 3 in bits 32 and up, its life in bits 20 to 31, the number of its session below | `c3`; its second session `c3s2`; in its second life `c3l2s1` |
//! | any other | the number |

use raft_async::types::{Op, SessionId};

/// The sessions of probes lie above those of the clients.
pub const FIRST_OF_PROBES: u64 = 1 << 48;

/// The number of the probe that has this session.
pub(crate) fn probe_of(session: u64) -> Option<u64> {
    session.checked_sub(FIRST_OF_PROBES).filter(|number| *number <= u32::MAX.into())
}

/// The name of a session that is not a probe's.
pub(crate) fn session(id: u64) -> String {
    if let Some(opened_by) = SessionId(id).opened_by() {
        return format!("s{opened_by}");
    }
    let client = id >> 32;
    let life = id >> 20 & 0xFFF;
    let number = id & 0xF_FFFF;

    match (client, life, number) {
        (0, _, _) => id.to_string(),
        (_, 0, 1) => format!("c{client}"),
        (_, 0, _) => format!("c{client}s{number}"),
        (_, _, _) => format!("c{client}l{}s{number}", life + 1),
    }
}

/// An operation, by session and sequence number: `c2#3`.
pub fn call((id, sequence): (u64, u64)) -> String {
    match probe_of(id) {
        Some(number) => format!("probe#{number}"),
        None => format!("{}#{sequence}", session(id)),
    }
}

/// An operation in a sentence.
pub(crate) fn operation(id: u64, sequence: u64) -> String {
    format!("operation {}", call((id, sequence)))
}

/// Values contain the number of the client, its lane and an ordinal.
pub fn value(value: u64) -> String {
    if let Some(number) = probe_of(value) {
        return format!("p{number}");
    }
    let client = value >> 32;
    let lane = value >> 24 & 0xFF;
    let ordinal = value & 0xFF_FFFF;

    match (client, lane) {
        (0, _) => value.to_string(),
        (_, 0) => format!("v{client}.{ordinal}"),
        (_, _) => format!("v{client}.{ordinal}.{lane}"),
    }
}

/// What an operation does: `put k1=v2.4`.
pub fn op(op: &Op) -> String {
    match *op {
        Op::Get { key } => format!("get k{key}"),
        Op::Put { key, value: new } => format!("put k{key}={}", value(new)),
        Op::PutList { key, item } => format!("put k{key}=[{}]", value(item)),
        Op::Append { key, item } => format!("append k{key} {}", value(item)),
        Op::Cas { key, expected, new } => {
            let expected = expected.map_or_else(|| "nothing".to_owned(), value);
            format!("cas k{key} from {expected} to {}", value(new))
        }
        Op::Delete { key } => format!("delete k{key}"),
    }
}

/// An explanation of crate `linearizability` with these names. That has `put#7(5)` for the operation at place 7 of `calls`.
pub(crate) fn renamed(explanation: &str, calls: &[((u64, u64), Op)]) -> String {
    let mut parts = explanation.split('#');
    let mut text = with_values(parts.next().unwrap_or_default());
    for part in parts {
        let (place, rest) = split_number(part);
        let Some((id, asked)) = place.and_then(|place| calls.get(place as usize)) else {
            text += &format!("#{part}");
            continue;
        };
        let rest = rest.strip_prefix('(').and_then(|it| it.split_once(')')).map_or(rest, |(_, rest)| rest);

        text.truncate(text.trim_end_matches(|c: char| c.is_ascii_lowercase()).len());
        text += &call(*id);
        if rest.starts_with(", begun") {
            text += &format!(" {}", op(asked));
        }
        text += &with_values(rest);
    }
    text
}

/// No time or count reaches the size of a value with a name.
fn with_values(mut text: &str) -> String {
    let mut result = String::new();
    while let Some(start) = text.find(|c: char| c.is_ascii_digit()) {
        let (number, rest) = split_number(&text[start..]);
        match number.filter(|number| number >> 32 > 0) {
            Some(number) => result += &format!("{}{}", &text[..start], value(number)),
            None => result += &text[..text.len() - rest.len()],
        }
        text = rest;
    }
    result + text
}

fn split_number(text: &str) -> (Option<u64>, &str) {
    let rest = text.trim_start_matches(|c: char| c.is_ascii_digit());
    (text[..text.len() - rest.len()].parse().ok(), rest)
}

#[cfg(test)]
mod tests {
    use raft_async::types::Key;

    use super::*;

    #[test]
    fn an_explanation_gets_the_names_of_stories() {
        let put = Op::Put { key: Key(1), value: 4 << 32 | 1 };
        let calls = [((4 << 32 | 1, 1), put), ((1 << 32 | 1, 3), Op::Get { key: Key(1) })];
        let explanation = "put#0(17179869185), begun at 10.05 ms, was done. \
            get#1, begun at 30 ms after put#0 was done, saw [17179869185, 2].";
        assert_eq!(
            renamed(explanation, &calls),
            "c4#1 put k1=v4.1, begun at 10.05 ms, was done. \
             c1#3 get k1, begun at 30 ms after c4#1 was done, saw [v4.1, 2]."
        );
    }
}
