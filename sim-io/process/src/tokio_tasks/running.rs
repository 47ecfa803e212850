//! Names the tests of Rust that are running, and the test of each thread. Unlike all else here, it needs no tokio.

use std::fs::File;

use sim_ordered::OrderedMap;

use super::RunningTests;
use super::threads::{NAME_BYTES, NewThread, is_path};
use crate::abi::Tid;
use crate::native::memory::Memory;
use crate::native::tokio::ThreadNames;

#[derive(Default)]
pub(super) struct Harnesses {
    pub(super) running: RunningTests,
    threads: OrderedMap<Tid, Role>,
    /// In the order of their starts.
    tests: Vec<Begun>,
    /// Whether a thread of no test has tried to start a node.
    has_other_node: bool,
}

struct Begun {
    name: String,
    has_node: bool,
    is_running: bool,
}

/// What a thread is to the tests of its program. Each name is that of a test.
pub(crate) enum TestRole {
    Harness,
    Test(String),
    /// That test has started it, directly or not.
    Started(String),
    /// The same, after the end of that test.
    LeftBehind(String),
}

impl TestRole {
    pub(crate) fn test(self) -> Option<String> {
        match self {
            Self::Harness => None,
            Self::Test(name) | Self::Started(name) | Self::LeftBehind(name) => Some(name),
        }
    }
}

enum Role {
    /// The first thread of a program with Rust's harness.
    Harness(ThreadNames),
    /// The harness has started it.
    Unnamed { names: ThreadNames, memory: Memory, pointer: u64 },
    /// With its index.
    Test(usize),
    /// That test has started it, directly or not.
    OfTest(usize),
}

impl Harnesses {
    pub(super) fn note_program(&mut self, thread: Tid, file: &File) {
        if let Some(names) = ThreadNames::of_harness(file) {
            self.threads.insert(thread, Role::Harness(names));
        }
    }

    pub(super) fn note_clone(&mut self, creator: Tid, memory: Memory, child: &dyn Fn() -> NewThread) {
        if let Some(Role::Harness(names)) = self.threads.get(&creator) {
            let NewThread { id, pointer, .. } = child();
            self.threads.insert(id, Role::Unnamed { names: names.clone(), memory, pointer });
        } else if let Some(test) = self.test_of(creator) {
            self.threads.insert(child().id, Role::OfTest(test));
        }
    }

    fn test_of(&self, thread: Tid) -> Option<usize> {
        match self.threads.get(&thread)? {
            Role::Test(index) | Role::OfTest(index) => Some(*index),
            Role::Harness(_) | Role::Unnamed { .. } => None,
        }
    }

    pub(super) fn role_of(&self, thread: Tid) -> Option<TestRole> {
        Some(match self.threads.get(&thread)? {
            Role::Harness(_) => TestRole::Harness,
            Role::Unnamed { .. } => return None,
            Role::Test(index) => TestRole::Test(self.tests[*index].name.clone()),
            Role::OfTest(index) if self.tests[*index].is_running => {
                TestRole::Started(self.tests[*index].name.clone())
            }
            Role::OfTest(index) => TestRole::LeftBehind(self.tests[*index].name.clone()),
        })
    }

    /// See [`super::Report::all_tests`].
    pub(super) fn all_tests(&self) -> Vec<(String, bool)> {
        self.tests.iter().map(|test| (test.name.clone(), test.is_running)).collect()
    }

    pub(super) fn note_node(&mut self, thread: Tid) {
        match self.test_of(thread) {
            Some(index) => self.tests[index].has_node = true,
            None => self.has_other_node = true,
        }
    }

    /// See [`super::Report::with_nodes`].
    pub(super) fn with_nodes(&self) -> Vec<Option<String>> {
        let is_clear = |name: &String| self.tests.iter().all(|other| other.has_node || other.name != *name);
        let names = self
            .tests
            .iter()
            .filter(|test| test.has_node)
            .map(|test| Some(test.name.clone()).filter(is_clear));
        names.chain(self.has_other_node.then_some(None)).collect()
    }

    pub(super) fn note_name(&mut self, thread: Tid, start: &[u8]) {
        let Some(Role::Unnamed { names, memory, pointer }) = self.threads.get(&thread) else { return };
        if !is_path(start) {
            return;
        }

        let whole = if start.len() == NAME_BYTES { names.whole(*memory, *pointer, start) } else { None };
        let name = whole.unwrap_or_else(|| String::from_utf8_lossy(start).into_owned());
        self.running.lock().push(name.clone());
        self.threads.insert(thread, Role::Test(self.tests.len()));
        self.tests.push(Begun { name, has_node: false, is_running: true });
    }

    pub(super) fn note_end(&mut self, thread: Tid) {
        if let Some(Role::Test(index)) = self.threads.remove(&thread) {
            self.tests[index].is_running = false;
            self.running.lock().retain(|other| *other != self.tests[index].name);
        }
    }
}
