//! Sentences about stacks that share one screen.

use sim_runtime::NodeId;
use sim_runtime::frames::Frames;
use sim_runtime::waits::{TaskKind, TaskLog};

use super::site::{Place, Resource};
use super::text::{at, own_name};
use crate::callers::{Caller, Shown, of_program};
use crate::certainty::Action;
use crate::certainty::sites::Site;

/// The names of so many stacks are looked up for one list.
const MOST_CANDIDATES: usize = 40;

pub(super) struct Excerpt<'a> {
    node_name: &'a dyn Fn(NodeId) -> String,
    /// The tasks of our executor on these nodes only serve those of tokio.
    runtimes: &'a [NodeId],
    shown: Shown,
    sentences: Vec<String>,
}

impl<'a> Excerpt<'a> {
    pub(super) fn new(node_name: &'a dyn Fn(NodeId) -> String, runtimes: &'a [NodeId]) -> Self {
        Self { node_name, runtimes, shown: Shown::default(), sentences: Vec::new() }
    }

    pub(super) fn say(&mut self, sentence: impl Into<String>) {
        self.sentences.push(sentence.into());
    }

    pub(super) fn into_sentences(self) -> Vec<String> {
        [self.sentences, self.shown.warnings()].concat()
    }

    /// Tells the first of `candidates` that show other code, each after its figure. An empty list has no heading.
    pub(super) fn list(&mut self, heading: &str, candidates: Vec<(&Site, String)>, most: usize) {
        let mut told = 0;
        for (site, figure) in candidates.into_iter().take(MOST_CANDIDATES) {
            if told == most {
                break;
            }
            if !self.is_news(&frames_of(site)) {
                continue;
            }

            if told == 0 {
                self.say(heading);
            }
            let site = self.site(site);
            self.say(format!("  {figure}: {site}"));
            told += 1;
        }
    }

    /// The words for the task and the frames of `site`.
    pub(super) fn site(&mut self, site: &Site) -> String {
        let node = (self.node_name)(site.node);
        let task = match site.task {
            Some(name) if !name.is_empty() && !self.runtimes.contains(&site.node) => format!("task `{name}`"),
            _ => "a task".to_owned(),
        };

        let callers = of_program(&frames_of(site));
        let callers = self.shown.without_known(&callers);
        let wait = match site.first().action {
            Action::Wait(reason) => format!(" waits for {reason}"),
            _ => String::new(),
        };
        format!("{task} of {node}{wait}{}", self.frames(callers))
    }

    /// The words for a wait of `task`. `places` stand in for `frames` that have no function of the program.
    pub(super) fn wait(
        &mut self,
        task: &TaskLog,
        resource: Resource,
        frames: &Frames,
        places: &[Place],
    ) -> String {
        format!("{} waits for {}{}", self.task(task), resource.words(), self.place(frames, places))
    }

    /// Whether `frames` name code that no sentence has.
    pub(super) fn is_news(&self, frames: &Frames) -> bool {
        self.shown.is_news(&of_program(frames))
    }

    /// The name of `task`, with its node.
    pub(super) fn task(&self, task: &TaskLog) -> String {
        format!("{} of {}", name_of(task), (self.node_name)(task.owner.node))
    }

    /// The words for `frames`, or for `places` if those have no function of the program.
    pub(super) fn place(&mut self, frames: &Frames, places: &[Place]) -> String {
        let callers = of_program(frames);
        if callers.is_empty() { at(places) } else { self.frames(&callers) }
    }

    fn frames(&mut self, callers: &[Caller]) -> String {
        self.shown.frames(callers).iter().flat_map(|frame| [", ", frame]).collect()
    }
}

/// The key of a task is left out, since it is often an encoded address.
pub(super) fn name_of(task: &TaskLog) -> String {
    let kind = match task.kind {
        TaskKind::Own(name, _, place) => TaskKind::Own(name, 0, place),
        of_tokio => of_tokio,
    };
    own_name(kind).unwrap_or_else(|| "a task".to_owned())
}

pub(super) fn frames_of(site: &Site) -> Frames {
    site.backtrace.as_ref().map(|backtrace| Frames::parse(&backtrace.to_string())).unwrap_or_default()
}
