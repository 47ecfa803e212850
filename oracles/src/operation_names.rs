//! The names of sessions, operations and values, which are the same in verdicts and in stories.
//!
//! | id of the session | name |
//! |---|---|
//! | opened by the cluster with entry 7 | `s7` |
//! | [`FIRST_OF_PROBES`] + 2 | `probe#2`, which has one operation |
//! | client 3 in bits 32 and up, its life in bits 20 to 31, the number of its session below | `c3`; its second session `c3s2`; in its second life `c3l2s1` |
//! | any other | the number |

use linearizability::models::kv::{Input, Kv, Output};
use linearizability::spec::{Call, Footprint, Phrase, Shape, Whole};
use linearizability::{OpId, Spec};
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

/// The specification [`Kv`], whose explanations have these names. It has session, sequence number and content of each operation.
pub(crate) struct NamedKv<'a>(pub(crate) &'a [((u64, u64), Op)]);

impl Spec for NamedKv<'_> {
    type Input = Input;
    type Output = Output;
    type State = <Kv as Spec>::State;
    type Machine<'h>
        = <Kv as Spec>::Machine<'h>
    where
        Self: 'h;

    fn initial(&self) -> Self::State {
        Kv.initial()
    }

    fn step(&self, state: &Self::State, input: &Input, output: Option<&Output>) -> Option<Self::State> {
        Kv.step(state, input, output)
    }

    fn footprint<'a>(&self, input: &'a Input, output: Option<&'a Output>) -> Footprint<'a> {
        Kv.footprint(input, output)
    }

    fn compile<'h>(&'h self, calls: Vec<Call<'h, Input, Output>>) -> Self::Machine<'h> {
        Kv.compile(calls)
    }

    fn shape<'a>(&self, input: &'a Input, output: Option<&'a Output>) -> Shape<'a> {
        Kv.shape(input, output)
    }

    fn first_value(&self) -> Whole<'static> {
        Kv.first_value()
    }

    fn phrase(&self, input: &Input, output: Option<&Output>, name: &dyn Fn(u64) -> String) -> Phrase {
        Kv.phrase(input, output, name)
    }

    fn operation_name(&self, id: OpId, _: &Phrase) -> String {
        call(self.0[id.0 as usize].0)
    }

    fn introduction(&self, id: OpId, _: &Phrase) -> String {
        let (call_id, asked) = &self.0[id.0 as usize];
        format!("{} {}", call(*call_id), op(asked))
    }

    fn value_name(&self, number: u64) -> String {
        value(number)
    }
}
