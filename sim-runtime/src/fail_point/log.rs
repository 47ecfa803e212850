//! The firings of a run that keeps a log, for shrinking and explanations.

use sim_hooks::backend::FailPoint;
use sim_ordered::OrderedSet;

use crate::decision::Decision;
use crate::node::NodeId;
use crate::words::{counted, millis};

struct Firing {
    site: &'static FailPoint,
    enabled: Decision,
    call: Decision,
    node: NodeId,
    at_ns: u64,
}

#[derive(Default)]
pub(crate) struct FailPointLog(Vec<Firing>);

impl FailPointLog {
    pub(super) fn note(
        &mut self,
        site: &'static FailPoint,
        enabled: Decision,
        call: Decision,
        node: NodeId,
        at_ns: u64,
    ) {
        self.0.push(Firing { site, enabled, call, node, at_ns });
    }

    fn until(&self, end_ns: u64) -> impl Iterator<Item = &Firing> {
        self.0.iter().filter(move |firing| firing.at_ns <= end_ns)
    }

    /// The fail points that have fired, each once.
    pub(crate) fn enabled(&self, end_ns: u64) -> Vec<Decision> {
        let mut seen = OrderedSet::new();
        self.until(end_ns).map(|firing| firing.enabled).filter(|enabled| seen.insert(enabled.key)).collect()
    }

    pub(crate) fn firings(&self, end_ns: u64) -> Vec<Decision> {
        self.until(end_ns).map(|firing| firing.call).collect()
    }

    /// The earlier calls that could fire in place of `call`. The operations that only lead up to it can then be left out.
    pub(crate) fn earlier_calls(&self, call: Decision) -> Vec<u64> {
        let has_fired = |value: &u64| self.0.iter().any(|it| it.call == Decision { value: *value, ..call });
        (1..call.value).filter(|value| !has_fired(value)).collect()
    }

    pub(crate) fn describe(&self, enabled: Decision, name: &dyn Fn(NodeId) -> String) -> Option<String> {
        let mut firings = self.0.iter().filter(|firing| firing.enabled.key == enabled.key);
        let Firing { site, call, node, at_ns, .. } = firings.next()?;

        let place =
            if *node == NodeId::HOST { "in the test".to_owned() } else { format!("on {}", name(*node)) };
        let later = match firings.count() as u64 {
            0 => String::new(),
            count => format!(", and then {}", counted(count, "more time")),
        };
        Some(format!(
            "At {} ms, the {} fired {place}, at its call {}{later}.",
            millis(*at_ns),
            site.label,
            call.value
        ))
    }
}
