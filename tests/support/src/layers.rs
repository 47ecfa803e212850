//! Checks that the top-level modules of a crate import only those below them.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::{env, fs};

/// A source file without its comments.
pub struct Source {
    /// Its path below `src`.
    pub path: PathBuf,
    /// Its code, in one line.
    pub code: String,
}

impl Source {
    /// The file `path` with the content `text`.
    pub fn new(path: &Path, text: &str) -> Self {
        let code = text.lines().flat_map(|line| [line.split("//").next().unwrap(), " "]).collect();
        Self { path: path.to_owned(), code }
    }

    /// Whether its code has this word.
    pub fn has_word(&self, wanted: &str) -> bool {
        words(&self.code).any(|word| word == wanted)
    }

    /// Its imports from higher `layers`, which begin with the lowest.
    ///
    /// # Panics
    /// If it is in no layer.
    pub fn upward_imports(&self, layers: &[&str]) -> Vec<String> {
        let (module, path) = (self.path.with_extension(""), self.path.display());
        let own = layers.iter().position(|layer| module.starts_with(layer));
        let higher = &layers[own.unwrap_or_else(|| panic!("{path} is in no layer")) + 1..];
        let depth = module.iter().filter(|name| *name != "mod").count();
        let code = self.code.replace(&"super::".repeat(depth), "crate::");
        let imported = code.split("crate::").skip(1).flat_map(|rest| {
            words(rest.split(';').next().unwrap()).take(if rest.starts_with('{') { usize::MAX } else { 1 })
        });
        imported.filter(|name| higher.contains(name)).map(|name| format!("{path}: {name}")).collect()
    }
}

/// The sources of the crate under test, without its roots. `compiled_in` is `env!("CARGO_MANIFEST_DIR")`.
pub fn sources(compiled_in: &str) -> Vec<Source> {
    let root = Path::new(&env::var_os("CARGO_MANIFEST_DIR").unwrap_or(compiled_in.into())).join("src");
    let roots = ["lib.rs", "main.rs"].map(|name| root.join(name));
    let mut files = files(root.clone());
    files.retain(|file| file.extension().is_some_and(|extension| extension == "rs") && !roots.contains(file));
    assert!(!files.is_empty(), "no sources in {}", root.display());
    let read =
        |file: &PathBuf| Source::new(file.strip_prefix(&root).unwrap(), &fs::read_to_string(file).unwrap());
    files.iter().map(read).collect()
}

/// Panics unless all [`sources`] keep the `layers`, which begin with the lowest.
#[track_caller]
pub fn assert_kept(compiled_in: &str, layers: &[&str]) {
    let upward: Vec<_> =
        sources(compiled_in).iter().flat_map(|source| source.upward_imports(layers)).collect();
    assert!(upward.is_empty(), "imports from higher layers:\n{}", upward.join("\n"));
}

fn files(path: PathBuf) -> Vec<PathBuf> {
    match fs::read_dir(&path) {
        Ok(entries) => entries.flat_map(|entry| files(entry.unwrap().path())).collect(),
        Err(_) => vec![path],
    }
}

fn words(code: &str) -> impl Iterator<Item = &str> {
    code.split(|letter: char| !letter.is_alphanumeric() && letter != '_')
}

/// Panics if some [`sources`] import each other in a circle.
#[track_caller]
pub fn assert_no_circle(compiled_in: &str) {
    let sources = sources(compiled_in);
    let modules = BTreeSet::from_iter(sources.iter().map(Source::module));
    let mut imports = BTreeMap::from_iter(sources.iter().map(|it| (it.module(), it.imports(&modules))));

    // A module that imports none of the remaining ones is in no circle, nor is one that none of them imports.
    while let Some(free) = imports.iter().find_map(|(module, own)| {
        let is_imported = imports.values().any(|others| others.contains(module));
        (!is_imported || !own.iter().any(|other| imports.contains_key(other))).then(|| module.clone())
    }) {
        imports.remove(&free);
    }
    assert!(imports.is_empty(), "these modules are in a circle, or between two: {:?}", imports.keys());
}

impl Source {
    fn module(&self) -> PathBuf {
        self.path.with_extension("").iter().filter(|name| *name != "mod").collect()
    }

    /// Those of the `modules` that its paths lead to, without its unit tests.
    fn imports(&self, modules: &BTreeSet<PathBuf>) -> BTreeSet<PathBuf> {
        let own = self.module();
        let code = self.code.split("mod tests {").next().unwrap();
        let is_of_path = |letter: char| letter.is_alphanumeric() || "_:".contains(letter);

        let mut paths = Vec::from_iter(code.split(|letter| !is_of_path(letter)).map(str::to_owned));
        paths.retain(|path| path.contains("::") && !path.ends_with("::"));
        for (at, _) in code.match_indices("::{") {
            let stem = code[..at].rsplit(|letter| !is_of_path(letter)).next().unwrap();
            let names = words(code[at..].split('}').next().unwrap()).filter(|name| !name.is_empty());
            paths.extend(names.map(|name| format!("{stem}::{name}")));
        }

        let module_of = |path: &String| {
            let mut place = own.clone();
            for name in path.split("::") {
                match name {
                    "crate" => place.clear(),
                    "super" => _ = place.pop(),
                    "self" => {}
                    _ => place.push(name),
                }
            }
            place.ancestors().find(|module| modules.contains(*module)).map(Path::to_owned)
        };
        paths.iter().filter_map(module_of).filter(|module| *module != own).collect()
    }
}
