//! The real paths that cargo's configuration needs, for a cargo that runs inside the simulation.
//!
//! It would otherwise miss a file above the project, and so its target and its runner, or build everything again in each run.

use std::fs;
use std::path::{Path, PathBuf};

use super::builds::Step;

/// The folders with the configuration for `command`, and the existing paths that their files name. Empty outside a project of cargo.
pub(super) fn paths(command: &Step) -> Vec<PathBuf> {
    if !command.folder.ancestors().any(|above| above.join("Cargo.toml").exists()) {
        return Vec::new();
    }

    let variable = |name: &str| command.environment.get(name).map(PathBuf::from);
    let home = variable("CARGO_HOME").or_else(|| Some(variable("HOME")?.join(".cargo")));
    let folders = command.folder.ancestors().map(|above| above.join(".cargo")).chain(home);

    let mut paths = Vec::new();
    for folder in folders {
        for text in
            ["config.toml", "config"].iter().filter_map(|name| fs::read_to_string(folder.join(name)).ok())
        {
            paths.extend(named_in(&text, folder.parent().unwrap_or(&folder)));
            paths.push(folder.clone());
        }
    }
    paths
}

/// The keys do not matter: a further path only shows the command a further copy.
fn named_in(text: &str, base: &Path) -> Vec<PathBuf> {
    let settings = text.lines().filter(|line| !line.trim_start().starts_with('#'));
    let strings = settings.flat_map(|line| line.split(['"', '\'']).skip(1).step_by(2));
    let words = strings.flat_map(|string| string.split(' ').chain([string])).filter(|word| !word.is_empty());
    words.map(|word| base.join(word)).filter(|path| path.exists()).collect()
}
