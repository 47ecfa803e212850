//! Runs a timeline for its log, and finds nodes by the names that a user gives.
//!
//! Invariant: the run is the same as without a log, also with its system calls.
//! Not here: the lines (`crate::story::Log`).

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;

use sim_runner::variables::Logged;
use sim_runtime::NodeId;
use sim_runtime::marks::HELP;
use sim_runtime::observer::RunContext;
use sim_runtime::observer::RunObserver;
use sim_runtime::remark::{Remark, Topic};
use sim_runtime::words::escaped;

use super::{Core, CoreRecorded, CoreTimeline};
use crate::story::{Log, LogFilter, Plain, TimelineEntries};

/// Keeps the remarks of a run.
struct Remarks {
    /// The nodes whose system calls are kept; an empty list stands for all.
    calls_of: Option<Vec<NodeId>>,
    kept: RefCell<Vec<Remark>>,
}

impl RunObserver for Remarks {
    fn keeps_remarks(&self, node: NodeId, topic: Topic) -> bool {
        topic != Topic::Call
            || self.calls_of.as_ref().is_some_and(|nodes| nodes.is_empty() || nodes.contains(&node))
    }

    fn on_remark(&self, remark: Remark) {
        self.kept.borrow_mut().push(remark);
    }
}

impl Core {
    /// Runs a timeline, and returns what `read` makes of the run and its log. The log has the system calls of the nodes
    /// `calls_of`, where an empty list stands for all.
    pub fn record_log<T: Send>(
        &self,
        timeline: &CoreTimeline,
        calls_of: Option<&[NodeId]>,
        read: impl FnOnce(CoreRecorded, Log) -> T + Send,
    ) -> T {
        let observe = |context: RunContext| {
            let remarks = Rc::new(Remarks { calls_of: calls_of.map(Vec::from), kept: RefCell::default() });
            (context.with_observer(remarks.clone()), remarks)
        };
        self.record_in(timeline, &observe, |recorded, remarks| {
            let (recorded, log) = self.read_log(recorded, remarks.kept.take());
            read(recorded, log)
        })
    }

    fn read_log(&self, recorded: CoreRecorded, remarks: Vec<Remark>) -> (CoreRecorded, Log) {
        let names = self.names_of_nodes(&recorded.timeline);
        let (recorded, entries) = match &self.story {
            Some(read) => {
                let (recorded, story) = read(recorded);
                (recorded, story.entries)
            }
            None => {
                let entries =
                    TimelineEntries::read(&recorded.tape, &mut Plain::default().naming(names.clone()));
                (recorded, entries)
            }
        };
        let report = &recorded.report;
        let log = Log::new(&recorded.tape, &entries, remarks, &report.findings, names, report.virtual_ns);
        (recorded, log)
    }

    /// The processes and workloads of a timeline, with their names.
    pub fn names_of_nodes(&self, timeline: &CoreTimeline) -> BTreeMap<NodeId, String> {
        let config = &timeline.config;
        let numbered = || {
            let nodes = (1..=config.processes.saturating_add(config.workloads)).map(NodeId);
            nodes.map(|node| (node, node.to_string())).collect()
        };
        self.node_names.as_ref().map_or_else(numbered, |names| names(config))
    }

    /// The nodes that `names` stand for. Each is the name of a node such as `db-2`, its number such as `n2`, or the name without
    /// its number such as `db`.
    ///
    /// # Errors
    /// For an unknown name, with a second line that lists the known ones.
    pub fn nodes_named(&self, timeline: &CoreTimeline, names: &[String]) -> Result<Vec<NodeId>, String> {
        type Meaning<'a> = &'a dyn Fn(NodeId, &str) -> bool;
        let (known, mut nodes) = (self.names_of_nodes(timeline), Vec::new());
        for name in names {
            let meanings: [Meaning<'_>; 3] =
                [&|_, own| own == name, &|_, own| service_of(own) == Some(name), &|node, _| {
                    node.to_string() == *name
                }];
            let meant = |fits: Meaning<'_>| -> Vec<NodeId> {
                known.iter().filter(|(node, own)| fits(**node, own)).map(|(node, _)| *node).collect()
            };
            let Some(found) = meanings.into_iter().map(meant).find(|found| !found.is_empty()) else {
                let known = escaped(&known.into_values().collect::<Vec<_>>().join(", "));
                return Err(format!(
                    "unknown host `{}`{HELP}the hosts of this run are {known}",
                    escaped(name)
                ));
            };
            nodes.extend(found);
        }
        Ok(nodes)
    }

    /// The log as a test prints it.
    pub(super) fn log_for_test(
        &self,
        timeline: &CoreTimeline,
        logged: &Logged,
    ) -> Result<Vec<String>, String> {
        let filter = LogFilter { nodes: self.nodes_named(timeline, &logged.hosts)?, ..LogFilter::default() };
        let log = self.record_log(timeline, logged.has_calls.then_some(&filter.nodes), |_, log| log);
        Ok(filter.apply(&log).0.into_iter().map(|line| log.as_text(line)).collect())
    }
}

/// `db` for `db-2`.
fn service_of(name: &str) -> Option<&str> {
    let (service, number) = name.rsplit_once('-')?;
    number.parse::<u16>().is_ok().then_some(service)
}
