//! The marked futures of a run that keeps a log: their waits for a sweep, and their drops for shrinking and explanations.

use std::backtrace::Backtrace;

use sim_ordered::OrderedMap;

use super::fate::{Stage, Strike};
use super::watch::MARK_FRAME;
use crate::decision::Decision;
use crate::frames::Frames;
use crate::node::NodeId;
use crate::query::StackFrame;
use crate::words::millis;

/// The innermost lines that an explanation shows.
const MOST_AWAITS: usize = 8;

/// A wait of a marked future.
#[derive(Clone, Debug)]
pub struct MarkedWait {
    /// The node of the future.
    pub node: NodeId,
    /// When the wait began.
    pub at_ns: u64,
    /// The file and line of the mark.
    pub place: String,
    /// From 1.
    pub number: u64,
    key: u64,
}

impl MarkedWait {
    /// The decisions that drop the future at this wait: at its beginning, after a turn of other tasks, and after its wake.
    pub fn drops(&self) -> [Decision; 3] {
        Stage::ALL.map(|stage| Decision { key: self.key, value: Strike { wait: self.number, stage }.value() })
    }
}

#[derive(Debug)]
pub(crate) enum Stack {
    /// Its names are looked up after the run, since that reads files.
    Own(Backtrace),
    OfProcess(Vec<StackFrame>),
}

impl Stack {
    pub(crate) fn of_caller(in_process: Option<&dyn Fn() -> Vec<StackFrame>>) -> Self {
        in_process.map_or_else(|| Self::Own(Backtrace::force_capture()), |read| Self::OfProcess(read()))
    }

    /// For one of this process, it reads debug information.
    pub(crate) fn frames(&self) -> Frames {
        match self {
            Self::Own(backtrace) => Frames::parse(&backtrace.to_string()),
            Self::OfProcess(frames) => Frames::of_stack(frames),
        }
    }

    /// The `.await`s that the function `caller` polls, as the details of a sentence.
    pub(crate) fn lines_above(&self, caller: &str) -> Vec<String> {
        let frames = self.frames();
        let line = |(depth, place)| {
            format!("  {} the `.await` in {place}", if depth == 0 { "at" } else { "within" })
        };
        frames.awaits_above(caller).into_iter().take(MOST_AWAITS).enumerate().map(line).collect()
    }
}

struct MarkedFuture {
    node: NodeId,
    place: String,
    function: Option<String>,
    stack: Option<Stack>,
}

struct Dropped {
    key: u64,
    strike: Strike,
    was_woken: bool,
    at_ns: u64,
}

#[derive(Default)]
pub(crate) struct CancellationLog {
    /// By their keys.
    futures: OrderedMap<u64, MarkedFuture>,
    /// The keys of the futures, in the order of their first polls.
    begun: Vec<u64>,
    drops: Vec<Dropped>,
    waits: Option<Vec<MarkedWait>>,
}

impl CancellationLog {
    pub(crate) fn with_waits() -> Self {
        Self { waits: Some(Vec::new()), ..Self::default() }
    }

    pub(super) fn lists_waits(&self) -> bool {
        self.waits.is_some()
    }

    pub(crate) fn waits(&self) -> &[MarkedWait] {
        self.waits.as_deref().unwrap_or_default()
    }

    pub(super) fn note_begin(&mut self, key: u64, node: NodeId, place: String, type_name: &str) {
        self.begun.push(key);
        self.futures.insert(key, MarkedFuture { node, place, function: function_of(type_name), stack: None });
    }

    pub(super) fn note_wait(&mut self, key: u64, number: u64, at_ns: u64) {
        if let (Some(waits), Some(MarkedFuture { node, place, .. })) =
            (&mut self.waits, self.futures.get(&key))
        {
            waits.push(MarkedWait { node: *node, at_ns, place: place.clone(), number, key });
        }
    }

    /// A poll can pass several `.await`s that need not wait. The last stack is that of the one that does.
    pub(super) fn note_stack(&mut self, key: u64, stack: Stack) {
        if let Some(future) = self.futures.get_mut(&key) {
            future.stack = Some(stack);
        }
    }

    pub(super) fn note_drop(&mut self, key: u64, strike: Strike, was_woken: bool, at_ns: u64) {
        self.drops.push(Dropped { key, strike, was_woken, at_ns });
    }

    pub(crate) fn decisions(&self, end_ns: u64) -> Vec<Decision> {
        let in_time = self.drops.iter().filter(|it| it.at_ns <= end_ns);
        in_time.map(|it| Decision { key: it.key, value: it.strike.value() }).collect()
    }

    /// The same drop in each future with the same mark, the earliest first.
    pub(crate) fn elsewhere(&self, decision: Decision) -> Vec<Decision> {
        let place_of = |key: &u64| self.futures.get(key).map(|future| &future.place);
        let alike = self.begun.iter().filter(|key| place_of(key) == place_of(&decision.key));
        alike.map(|key| Decision { key: *key, ..decision }).collect()
    }

    pub(crate) fn describe(&self, decision: Decision, name: &dyn Fn(NodeId) -> String) -> Vec<String> {
        let dropped = self.drops.iter().find(|it| it.key == decision.key);
        let (Some(dropped), Some(future)) = (dropped, self.futures.get(&decision.key)) else {
            return Vec::new();
        };

        let who = if future.node == NodeId::HOST { "the test".to_owned() } else { name(future.node) };
        let of_function = future.function.as_ref().map(|name| format!(" of `{name}`")).unwrap_or_default();
        let stage = if dropped.was_woken { "after it had been woken" } else { "before it was woken" };

        let mut lines = vec![format!(
            "At {} ms, {who} dropped the future{of_function} that is marked at {}, in its wait {}, {stage}.",
            millis(dropped.at_ns),
            future.place,
            dropped.strike.wait,
        )];
        lines.extend(future.stack.iter().flat_map(|stack| stack.lines_above(MARK_FRAME)));
        lines
    }
}

/// The async function whose future has this type, without its type arguments. `None` for any other future.
fn function_of(type_name: &str) -> Option<String> {
    let function = type_name.strip_suffix("::{{closure}}").filter(|name| !name.ends_with("{{closure}}"))?;

    let mut depth = 0_u32;
    let mut is_outside = |letter: &char| {
        depth += u32::from(*letter == '<');
        let was_outside = depth == 0;
        depth = depth.saturating_sub((*letter == '>').into());
        was_outside
    };
    // The future of a trait's method is named `<Type as Trait>::method`.
    Some(function.chars().filter(&mut is_outside).collect::<String>().trim_start_matches(':').to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_future_of_an_async_function_has_a_name() {
        for (type_name, function) in [
            ("mobc::Pool<db::Manager<u8>>::get::{{closure}}", Some("mobc::Pool::get")),
            ("<shop::Cart as shop::Store>::save::{{closure}}", Some("save")),
            ("shop::user::{{closure}}::{{closure}}", None),
            ("sim_runtime::time::Sleep", None),
        ] {
            assert_eq!(function_of(type_name).as_deref(), function);
        }
    }
}
