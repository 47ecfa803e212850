//! Sentences about stacks that share one screen.
//!
//! Invariant: a stack loses only frames that an earlier sentence has, and those beyond [`MOST_CALLERS`].

use sim_runtime::NodeId;
use sim_runtime::frames::Frames;
use sim_runtime::waits::{TaskKind, TaskLog};

use super::site::{Place, Resource};
use super::text::{at, own_name};
use crate::callers::{Caller, of_program};
use crate::certainty::Action;
use crate::certainty::sites::Site;

/// The inner half of a stack often only sends or stores. So many frames fill four lines.
const MOST_CALLERS: usize = 9;

/// The names of so many stacks are looked up for one list.
const MOST_CANDIDATES: usize = 40;

pub(super) struct Excerpt<'a> {
    node_name: &'a dyn Fn(NodeId) -> String,
    /// The tasks of our executor on these nodes only serve those of tokio.
    runtimes: &'a [NodeId],
    shown: Vec<Caller>,
    sentences: Vec<String>,
}

impl<'a> Excerpt<'a> {
    pub(super) fn new(node_name: &'a dyn Fn(NodeId) -> String, runtimes: &'a [NodeId]) -> Self {
        Self { node_name, runtimes, shown: Vec::new(), sentences: Vec::new() }
    }

    pub(super) fn say(&mut self, sentence: impl Into<String>) {
        self.sentences.push(sentence.into());
    }

    pub(super) fn into_sentences(self) -> Vec<String> {
        self.sentences
    }

    /// Tells the first of `candidates` that show other code, each after its figure. An empty list has no heading.
    pub(super) fn list(&mut self, heading: &str, candidates: Vec<(&Site, String)>, most: usize) {
        let mut told = 0;
        for (site, figure) in candidates.into_iter().take(MOST_CANDIDATES) {
            if told == most {
                break;
            }
            if !self.is_news(site) {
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

        let mut callers = of_program(&frames_of(site));
        callers.truncate(MOST_CALLERS);
        let known = callers.iter().position(|caller| !self.shown.contains(caller)).unwrap_or(0);
        let wait = match site.first().action {
            Action::Wait(reason) => format!(" waits for {reason}"),
            _ => String::new(),
        };
        format!("{task} of {node}{wait}{}", self.frames(callers.split_off(known)))
    }

    /// The words for a wait of `task`. `places` stand in for `frames` that have no function of the program.
    pub(super) fn wait(
        &mut self,
        task: &TaskLog,
        resource: Resource,
        frames: &Frames,
        places: &[Place],
    ) -> String {
        // The key of a task is often an encoded address.
        let kind = match task.kind {
            TaskKind::Own(name, _, place) => TaskKind::Own(name, 0, place),
            of_tokio => of_tokio,
        };
        let name = own_name(kind).unwrap_or_else(|| "a task".to_owned());

        let callers = of_program(frames);
        let place = if callers.is_empty() { at(places) } else { self.frames(callers) };
        format!("{name} of {} waits for {}{place}", (self.node_name)(task.owner.node), resource.words())
    }

    fn frames(&mut self, mut callers: Vec<Caller>) -> String {
        callers.truncate(MOST_CALLERS);
        // One known frame stays, and shows where the stack joins an earlier one.
        let own = callers.iter().rposition(|caller| !self.shown.contains(caller)).unwrap_or(0);
        callers.truncate(own + 2);
        self.shown.extend(callers.clone());

        let mut text = String::new();
        for (depth, mut caller) in callers.into_iter().enumerate() {
            if depth > 0
                && let Some((file, _)) = &mut caller.source
            {
                // The innermost frame has shown the folder.
                file.drain(..file.rfind('/').map_or(0, |slash| slash + 1));
            }
            text += &format!("{} {caller}", if depth == 0 { ", in" } else { ", from" });
        }
        text
    }

    /// Whether it names another function, or shares no line with the stacks so far.
    fn is_news(&self, site: &Site) -> bool {
        let mut callers = of_program(&frames_of(site));
        callers.truncate(MOST_CALLERS);

        let is_named = |caller: &Caller| self.shown.iter().any(|shown| shown.is_in_function_of(caller));
        let shares_line = callers.iter().any(|caller| self.shown.contains(caller));
        !callers.is_empty() && (!shares_line || !callers.iter().all(is_named))
    }
}

pub(super) fn frames_of(site: &Site) -> Frames {
    site.backtrace.as_ref().map(|backtrace| Frames::parse(&backtrace.to_string())).unwrap_or_default()
}
