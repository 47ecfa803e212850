//! Nodes whose root folder is an image. The images are made of a few files, in a temporary cache.
#![cfg(supported)]
#![expect(clippy::disallowed_methods, reason = "images are made of real files, and programs use std")]

mod files;
mod programs;

use std::cell::RefCell;
use std::fs::File;
use std::process::Command;
use std::rc::Rc;

use serde_json::Value;
use sim_images::{Cache, Metadata, TreeBuilder};
use sim_process::{Image, Process};
use sim_runtime::{Handle, Owner};
use tempfile::TempDir;

use crate::node_files::NODE;

/// An image that is being made.
pub(crate) struct Draft {
    folder: TempDir,
    cache: Cache,
    pub(crate) tree: TreeBuilder,
}

impl Draft {
    pub(crate) fn new() -> Self {
        let folder = tempfile::tempdir().unwrap();
        let cache = Cache::open(folder.path()).unwrap();
        Self { tree: TreeBuilder::new(&cache), folder, cache }
    }

    fn text(&mut self, path: &str, mode: u32, text: &str) {
        self.tree.file(path, Metadata::new(mode), &mut text.as_bytes()).unwrap();
    }

    fn link(&mut self, path: &str, target: &str) {
        self.tree.symlink(path, Metadata::new(0o777), target).unwrap();
    }

    fn copy(&mut self, path: &str, real: &str) {
        self.tree.file(path, Metadata::new(0o755), &mut File::open(real).unwrap()).unwrap();
    }

    /// Adds programs of this machine with their libraries, under their own paths. Returns the path of their linker.
    pub(crate) fn add_programs(&mut self, programs: &[&str]) -> String {
        let listing = String::from_utf8(Command::new("ldd").args(programs).output().unwrap().stdout).unwrap();
        let words = listing.split_whitespace().map(|word| word.trim_end_matches(':'));
        let mut paths: Vec<_> =
            words.filter(|word| word.starts_with('/')).chain(programs.iter().copied()).collect();
        paths.sort_unstable();
        paths.dedup();
        paths.iter().for_each(|path| self.copy(path, path));
        paths.into_iter().find(|path| path.contains("/ld-")).unwrap().to_owned()
    }

    /// The folder holds the cache.
    pub(crate) fn finish(self, config: &Value) -> (Image, TempDir) {
        let image = self.cache.add_test_image("test", &self.tree.finish().unwrap(), config).unwrap();
        (image, self.folder)
    }
}

/// Runs `program` on the node, and returns what it prints or its error.
async fn outcome(world: &Handle, program: Process) -> Result<String, String> {
    let printed = Rc::<RefCell<Vec<u8>>>::default();
    let sink = printed.clone();
    let program = program.on_stdout(move |bytes| sink.borrow_mut().extend(bytes));
    let owner = Owner { node: NODE, incarnation: world.incarnation(NODE) };
    let ended =
        world.spawn_on(owner, "program", 0, async { program.await.map_err(|error| error.to_string()) });
    ended.await.unwrap().map(|()| String::from_utf8(printed.take()).unwrap())
}

async fn output(world: &Handle, program: Process) -> String {
    outcome(world, program).await.unwrap_or_else(|error| panic!("{error}"))
}
