//! Names the tests of Rust that are running, for the report of a run that is abandoned. Unlike all else here, it needs no tokio.
//!
//! Invariant: no run reads these names.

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
}

enum Role {
    /// The first thread of a program with Rust's harness.
    Harness(ThreadNames),
    /// The harness has started it.
    Unnamed {
        names: ThreadNames,
        memory: Memory,
        pointer: u64,
    },
    Test(String),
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
        }
    }

    pub(super) fn note_name(&mut self, thread: Tid, start: &[u8]) {
        let Some(Role::Unnamed { names, memory, pointer }) = self.threads.get(&thread) else { return };
        if !is_path(start) {
            return;
        }

        let whole = if start.len() == NAME_BYTES { names.whole(*memory, *pointer, start) } else { None };
        let name = whole.unwrap_or_else(|| String::from_utf8_lossy(start).into_owned());
        self.running.lock().push(name.clone());
        self.threads.insert(thread, Role::Test(name));
    }

    pub(super) fn note_end(&mut self, thread: Tid) {
        if let Some(Role::Test(name)) = self.threads.remove(&thread) {
            self.running.lock().retain(|other| *other != name);
        }
    }
}
