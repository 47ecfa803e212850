//! The names of sessions and operations, which are the same in verdicts and in stories.
//!
//! | id of the session | name |
//! |---|---|
//! | opened by the cluster with entry 7 | `s7` |
//! | [`FIRST_OF_PROBES`] + 2 | `probe#2`, which has one operation |
//! | client 3 in bits 32 and up, its life in bits 20 to 31, the number of its session below | `c3`; its second session `c3s2`; in its second life `c3l2s1` |
//! | any other | the number |

use raft_async::types::SessionId;

/// The sessions of probes lie above those of the clients.
pub const FIRST_OF_PROBES: u64 = 1 << 48;

/// The number of the probe that has this session.
pub fn probe_of(session: u64) -> Option<u64> {
    session.checked_sub(FIRST_OF_PROBES).filter(|number| *number <= u32::MAX.into())
}

/// The name of a session that is not a probe's.
pub fn session(id: u64) -> String {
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

/// An operation in a sentence.
pub(crate) fn operation(id: u64, sequence: u64) -> String {
    match probe_of(id) {
        Some(number) => format!("probe#{number}"),
        None => format!("operation {sequence} of session {}", session(id)),
    }
}
