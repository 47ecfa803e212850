//! Faults in words: "n1 and n3 cannot reach n2 for 120 ms".
//!
//! Not here: the sentence of each fault (`faults.rs`), whether a failure needs it (`story`).

use sim_runtime::NodeId;

use super::deploy::deploy_target;
use super::planned::{Links, PlannedFault, Target, When};
use crate::records::FaultDetails;

/// What a fault does, with nodes as `name` calls them.
pub(crate) fn describe(fault: &PlannedFault, name: impl Fn(NodeId) -> String) -> String {
    let words = Words { name: &name, lasts_us: fault.lasts_us };
    match deploy_target(fault.id, &fault.what) {
        Some(target) => format!(
            "{} stopped by a deploy, and restarted after {}",
            words.are(target),
            duration(fault.lasts_us)
        ),
        None => fault.what.definition().describe(&words) + &at_moment(&fault.when, &name),
    }
}

/// The end of the sentence about a fault that is aimed at an automatic moment.
fn at_moment(when: &When, name: impl Fn(NodeId) -> String) -> String {
    let Some((aim, node)) = when.automatic() else { return String::new() };
    format!(" (at {aim}{})", node.map(|node| format!(" by {}", name(node))).unwrap_or_default())
}

/// The same for a custom fault that has begun.
pub(crate) fn describe_custom(fault: &FaultDetails, name: impl Fn(NodeId) -> String) -> String {
    let words = Words { name: &name, lasts_us: fault.lasts_us };
    let each = if fault.nodes.len() > 1 { "each of " } else { "" };
    let lasts = if fault.lasts_us == 0 { String::new() } else { format!(" {}", words.lasts()) };
    let moment = fault.moment.map(|aim| format!(" (at {aim})")).unwrap_or_default();
    format!("{each}{} {}{lasts}{moment}", words.list(&fault.nodes), fault.phrase)
}

/// How a clock deviates: "8 % fast".
pub(crate) fn speed(ppm: i32) -> String {
    format!("{} {}", percent(ppm.unsigned_abs()), if ppm < 0 { "slow" } else { "fast" })
}

/// Without zeros at the end: 80,000 of a million is "8 %". From 10 % on, in whole percent.
pub(crate) fn percent(per_million: u32) -> String {
    let per_million = if per_million < 100_000 { per_million } else { per_million / 10_000 * 10_000 };
    let digits = format!("{}.{:04}", per_million / 10_000, per_million % 10_000);
    format!("{} %", digits.trim_end_matches('0').trim_end_matches('.'))
}

pub(super) fn duration(us: u64) -> String {
    match us {
        0..1_000 => format!("{us} µs"),
        1_000..10_000 => format!("{}.{:03} ms", us / 1_000, us % 1_000),
        10_000..10_000_000 => format!("{} ms", us / 1_000),
        _ => format!("{} s", us / 1_000_000),
    }
}

/// Parts of sentences for one fault.
pub(super) struct Words<'a> {
    name: &'a dyn Fn(NodeId) -> String,
    pub lasts_us: u64,
}

impl Words<'_> {
    /// "for 120 ms".
    pub(super) fn lasts(&self) -> String {
        format!("for {}", duration(self.lasts_us))
    }

    /// "n1 is", "n1 and n2 are".
    pub(super) fn are(&self, target: &Target) -> String {
        format!("{} {}", self.who(target), if self.is_one(target) { "is" } else { "are" })
    }

    /// "n2's disk".
    pub(super) fn disk(&self, target: &Target) -> String {
        self.owned(target, "disk")
    }

    /// "n1", "n1 and n2", "n1, n2 and n3".
    pub(super) fn list(&self, nodes: &[NodeId]) -> String {
        let names: Vec<String> = nodes.iter().map(|node| (self.name)(*node)).collect();
        match names.split_last() {
            Some((last, [])) => last.clone(),
            Some((last, others)) => format!("{} and {last}", others.join(", ")),
            None => "nobody".to_owned(),
        }
    }

    pub(super) fn who(&self, target: &Target) -> String {
        match target {
            Target::Nodes(nodes) => self.list(nodes),
            Target::Role(role) => format!("the {}", role.name()),
            Target::Hit => "the node in question".to_owned(),
            Target::AllServers => "all servers".to_owned(),
        }
    }

    pub(super) fn is_one(&self, target: &Target) -> bool {
        match target {
            Target::Nodes(nodes) => nodes.len() == 1,
            Target::Role(_) | Target::Hit => true,
            Target::AllServers => false,
        }
    }

    /// "n2's disk"; of several, "the disk of each of n1 and n2".
    pub(super) fn owned(&self, target: &Target, what: &str) -> String {
        if self.is_one(target) {
            format!("{}'s {what}", self.who(target))
        } else {
            format!("each {what} of {}", self.who(target))
        }
    }

    /// The two ends of some links. A node has no link to itself, so it is not named among the others.
    pub(super) fn ends(&self, one: &Target, other: &Target) -> (String, String) {
        let end = |end: &Target, opposite: &Target| match (end, opposite) {
            (Target::Nodes(nodes), Target::Nodes(single)) if nodes.len() > 1 && single.len() == 1 => {
                self.list(&nodes.iter().copied().filter(|node| *node != single[0]).collect::<Vec<_>>())
            }
            _ => self.who(end),
        };
        (end(one, other), end(other, one))
    }

    pub(super) fn links(&self, links: &Links) -> String {
        match links {
            Links::Of(target) => format!("to and from {}", self.who(target)),
            Links::Between { one, other } => {
                let (one, other) = self.ends(one, other);
                format!("between {one} and {other}")
            }
            Links::OneWay { from, to } => {
                let (from, to) = self.ends(from, to);
                format!("from {from} to {to}")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::nemesis::faults::{
        CutLink, CutOneWay, Drift, Fault, LossBurst, Partition, PowerOff, WallStep,
    };

    fn told(what: Fault) -> String {
        let fault = PlannedFault { id: 1, when: When::At { at_ns: 0 }, what, lasts_us: 120_000 };
        describe(&fault, |node| node.to_string())
    }

    fn nodes(numbers: &[u16]) -> Target {
        Target::Nodes(numbers.iter().map(|n| NodeId(*n)).collect())
    }

    #[test]
    fn faults_say_who_is_struck_by_how_much_and_for_how_long() {
        for (what, words) in [
            (Drift { target: nodes(&[2]), ppm: 80_000 }.into(), "n2's clock runs 8 % fast for 120 ms"),
            (Drift { target: nodes(&[2]), ppm: -500 }.into(), "n2's clock runs 0.05 % slow for 120 ms"),
            (
                CutOneWay { from: nodes(&[1, 3]), to: nodes(&[2]) }.into(),
                "n1 and n3 cannot reach n2 for 120 ms",
            ),
            (
                CutLink { one: nodes(&[2]), other: nodes(&[1, 2, 3]) }.into(),
                "n2 cannot reach or hear n1 and n3 for 120 ms",
            ),
            (PowerOff { target: nodes(&[1, 2, 3]) }.into(), "n1, n2 and n3 lose power for 120 ms"),
            (
                WallStep { target: nodes(&[1]), ahead_ms: -2_000 }.into(),
                "n1's wall clock is 2000 ms back for 120 ms",
            ),
            (
                LossBurst { links: Links::Of(nodes(&[1])), per_million: 300_000 }.into(),
                "30 % of the messages to and from n1 are lost for 120 ms",
            ),
            (
                Partition { sides: vec![vec![NodeId(1)], vec![NodeId(2), NodeId(3)]] }.into(),
                "the network is split for 120 ms: n1 | n2 and n3",
            ),
        ] {
            assert_eq!(told(what), words);
        }
    }
}
