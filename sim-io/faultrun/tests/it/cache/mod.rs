//! The commands that fill, list and prune the cache of images.

mod tar;
mod sample;
mod server;
mod layers;
mod load;
mod pull;
mod proxies;
mod stale;
mod folder;
mod real_tools;
mod timelines;

use std::fs;
use std::process::Command;

use sim_images::{Image, Tree};

use crate::project::{Ended, Project};

/// A project with a cache of its own. Its commands see no container engine, no proxy and no credentials of the real user.
pub struct User(Project);

impl User {
    pub fn new() -> Self {
        Self(Project::empty())
    }

    pub fn with(self, name: &str, bytes: impl AsRef<[u8]>) -> Self {
        fs::create_dir_all(self.0.path(name).parent().unwrap()).unwrap();
        fs::write(self.0.path(name), bytes).unwrap();
        self
    }

    pub fn command(&self, line: &str) -> Command {
        let mut command = self.0.command(line);
        command.env_clear().env("HOME", self.0.path("home")).env("PATH", self.0.path("bin"));
        command
    }

    pub fn run(&self, line: &str) -> Ended {
        self.command(line).output().unwrap().into()
    }

    pub fn image(&self, name: &str) -> Result<Image, sim_images::Error> {
        Image::find_in(&self.0.path("home/.cache/faultrun"), name)
    }

    /// The files of an image, as [`listing`] shows them.
    pub fn files(&self, name: &str) -> String {
        listing(self.image(name).unwrap().tree())
    }
}

/// All paths, depth first: `folder/`, `file=contents`, `link->target`.
pub fn listing(tree: &Tree) -> String {
    fn add(prefix: &str, folder: &sim_images::Entry, words: &mut Vec<String>) {
        for (name, entry) in folder.children() {
            let path = format!("{prefix}{}", name.escape_ascii());
            words.push(match (entry.contents_path(), entry.link_target()) {
                (Some(file), _) => format!("{path}={}", fs::read_to_string(file).unwrap()),
                (_, Some(target)) => format!("{path}->{}", target.escape_ascii()),
                _ => format!("{path}/"),
            });
            add(&format!("{path}/"), &entry, words);
        }
    }
    let mut words = Vec::new();
    add("", &tree.root(), &mut words);
    words.join(" ")
}
