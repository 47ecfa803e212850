//! Finds the files of a cluster, and makes one tree of them: override files, further documents, `include` and `extends`.
//!
//! | file | its relative paths start at | its variables |
//! |---|---|---|
//! | of the command line, or found by its name | the folder of the first file | those of the project |
//! | of `extends` | its own folder | those of the file that names it |
//! | of `include` | its own folder, or `project_directory` | those of the file that names it, then its own `.env` |

use std::collections::BTreeMap;
use std::fmt::Display;
use std::path::{Path, PathBuf};
use std::rc::Rc;

use crate::file::flags::{DEFAULT_FILE, FileName};
use crate::file::syntax::env_file::{self, Format};
use crate::file::syntax::merge::{merge, settled};
use crate::file::syntax::problem::{Problem, Result, suggestion};
use crate::file::syntax::reading::{Reading, shown, unreadable};
use crate::file::syntax::tree::{Content, Entry, Node, Source};
use crate::file::syntax::value::Value;
use crate::file::syntax::variables::{Environment, PROJECT_NAME, Variables};
use crate::file::syntax::yaml;
use crate::model::names::ProjectName;

/// Compose reads the first that exists of each list.
pub(crate) const COMPOSE_FILES: [&str; 4] =
    ["compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml"];
pub(crate) const OVERRIDE_FILES: [&str; 4] = [
    "compose.override.yml",
    "compose.override.yaml",
    "docker-compose.override.yml",
    "docker-compose.override.yaml",
];

pub(crate) const EXTENSION: &str = "x-faultrun";

/// What an included file contributes.
const RESOURCES: [&str; 6] = ["services", "volumes", "networks", "configs", "secrets", "models"];

/// Of `include` and `extends`. A cycle reaches it.
const MAX_LEVELS: usize = 32;

pub(crate) struct Project {
    /// The first file.
    pub(crate) file: PathBuf,
    pub(crate) folder: PathBuf,
    pub(crate) variables: Variables,
    pub(crate) root: Node,
    /// Whether nothing was merged, extended or included.
    pub(crate) is_one_document: bool,
}

pub(crate) fn load(names: &[FileName], reading: Rc<Reading>) -> Result<Project> {
    let named: Vec<_> = names.iter().filter_map(FileName::named).collect();
    let (first, is_default) = (named.first().copied().unwrap_or(Path::new(DEFAULT_FILE)), named.is_empty());
    let mut loader = Loader::new(folder_of(first, None)?, &Variables::new(reading.clone()), &[], 0)?;
    let mut files = Vec::new();
    if !is_default || first.symlink_metadata().is_ok() {
        for file in [&first].into_iter().chain(named.iter().skip(1)) {
            files.push(loader.parse(file, files.is_empty(), None)?);
        }
    }
    let mut documents = files.iter().flat_map(|file| &file.documents);
    let has = |document: &Node, key| document.get(key).is_some();
    let is_extension_only = documents.clone().any(|document| has(document, EXTENSION))
        && !documents.any(|document| has(document, "services") || has(document, "include"));
    if files.is_empty() || is_extension_only {
        let found = compose_files(first.parent().unwrap_or(Path::new("")), &loader.variables);
        if let Some(main) = found.first() {
            let folder = folder_of(main, None)?;
            if folder != loader.folder {
                loader = Loader::new(folder, &loader.variables, &[], 0)?;
            }
        }
        // The file with `x-faultrun` may itself have one of Compose's names.
        let is_new =
            |file: &&PathBuf| named.iter().all(|named| named.canonicalize().ok() != file.canonicalize().ok());
        let mut before = Vec::new();
        for file in found.iter().filter(is_new) {
            before.push(loader.parse(file, files.is_empty() && before.is_empty(), None)?);
        }
        files.splice(..0, before);
    } else {
        note_unread_override(&named, &reading);
    }
    let Some(source) = files.iter().map(|file| &file.source).find(|source| source.is_first).cloned() else {
        return Err(unreadable(
            first,
            &"there is no such file, and no Compose file such as compose.yaml",
            None,
        ));
    };
    let documents: Vec<_> = files.into_iter().flat_map(|file| file.documents).collect();
    name_project(&documents, &loader);
    let root = loader.merged(&documents)?.unwrap_or_else(|| Node::new(source.line(1), Content::Null));
    let usual = first.with_file_name(DEFAULT_FILE);
    if root.get(EXTENSION).is_none() && !is_default && !named.contains(&usual.as_path()) && usual.exists() {
        reading.note(format!("{0} is not read; to use its `{EXTENSION}`, add `-f {0}`", usual.display()));
    }
    let is_one_document =
        matches!(&documents[..], [document] if document.get("include").is_none() && !has_extends(document));
    let Loader { folder, variables, .. } = loader;
    Ok(Project { file: source.name.clone(), folder, variables, root, is_one_document })
}

fn has_extends(document: &Node) -> bool {
    let services = document.get("services").map_or(&[][..], |services| services.value.entries());
    services.iter().any(|service| service.value.get("extends").is_some())
}

/// The files that Compose reads in `folder` if none is named.
fn compose_files(folder: &Path, variables: &Variables) -> Vec<PathBuf> {
    if let Some(list) = variables.get("COMPOSE_FILE").filter(|list| !list.is_empty()) {
        let separator = variables.get("COMPOSE_PATH_SEPARATOR").filter(|separator| !separator.is_empty());
        return list.split(separator.unwrap_or(":")).map(|name| folder.join(name)).collect();
    }
    let first = |names: [&str; 4]| {
        let mut found = names.into_iter().filter(|name| folder.join(name).exists());
        let first = found.next()?;
        found.for_each(|other| variables.reading.note(format!("{other} is not read, since {first} exists")));
        Some(folder.join(first))
    };
    first(COMPOSE_FILES).map_or(Vec::new(), |main| [main].into_iter().chain(first(OVERRIDE_FILES)).collect())
}

fn note_unread_override(named: &[&Path], reading: &Reading) {
    let [file] = named else { return };
    let beside =
        OVERRIDE_FILES.into_iter().map(|name| file.with_file_name(name)).find(|beside| beside.exists());
    if let Some(beside) = beside.filter(|_| COMPOSE_FILES.iter().any(|name| file.ends_with(name))) {
        reading.note(format!(
            "as in Compose, {} is read only without `-f`, or with a second `-f`",
            beside.display()
        ));
    }
}

/// Gives `COMPOSE_PROJECT_NAME` its default: the last `name`, or else that of the folder.
fn name_project(documents: &[Node], loader: &Loader) {
    let normal = |name: &str| {
        let name = name
            .to_lowercase()
            .replace(|next: char| !next.is_ascii_alphanumeric() && !"_-".contains(next), "");
        name.trim_start_matches(['_', '-']).to_owned()
    };
    // Most files never use the name, so a mistake in it counts only as the lack of one.
    let written = documents.iter().rev().find_map(|document| document.get("name"));
    let written = written.and_then(|name| Value::of(name).text().ok()).map(|name| normal(&name));
    let name = match written.filter(|name| !name.is_empty()) {
        Some(text) => ProjectName { text, is_of_folder: false },
        None => ProjectName {
            text: normal(&loader.folder.file_name().unwrap_or_default().to_string_lossy()),
            is_of_folder: true,
        },
    };
    loader.variables.reading.project_name.get_or_init(|| name);
}

fn folder_of(file: &Path, named_at: Option<&dyn Display>) -> Result<PathBuf> {
    let folder = file.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    folder.canonicalize().map_err(|error| unreadable(file, &error, named_at))
}

struct File {
    source: Rc<Source>,
    documents: Vec<Node>,
}

/// Reads the files of one project, which is the whole cluster or an item of `include`.
struct Loader {
    folder: PathBuf,
    variables: Variables,
    /// The number of projects that include it.
    level: usize,
    /// The `services` of the files that `extends` has named.
    bases: BTreeMap<PathBuf, Option<Node>>,
}

impl Loader {
    /// Without `env_files`, it reads `.env` in `folder`.
    fn new(folder: PathBuf, outer: &Variables, env_files: &[Value<'_>], level: usize) -> Result<Self> {
        let read = |variables: &Variables| -> Result<Environment> {
            let (reader, mut defaults) =
                (env_file::Reader { variables, others: &Environment::new() }, Environment::new());
            if env_files.is_empty() && folder.join(".env").is_file() {
                reader.read(&folder.join(".env"), Format::Dotenv, None, &mut defaults)?;
            }
            for file in env_files {
                reader.read(
                    &file.real_path(&file.text()?),
                    Format::Dotenv,
                    Some(file.line),
                    &mut defaults,
                )?;
            }
            Ok(defaults)
        };
        let mut defaults = read(outer)?;
        // Compose reads `.env` again when it knows the name of the project, so earlier lines can use that.
        if let Some(name) = defaults.get(PROJECT_NAME).filter(|_| level == 0) {
            outer.reading.unset.borrow_mut().remove(PROJECT_NAME);
            defaults = read(&outer.with_defaults([(PROJECT_NAME.to_owned(), name.clone())].into()))?;
        }
        Ok(Self { folder, variables: outer.with_defaults(defaults), level, bases: BTreeMap::new() })
    }

    fn parse(&self, file: &Path, is_first: bool, named_at: Option<&dyn Display>) -> Result<File> {
        self.parse_in(self.folder.clone(), file, is_first, named_at)
    }

    fn parse_in(
        &self,
        folder: PathBuf,
        file: &Path,
        is_first: bool,
        named_at: Option<&dyn Display>,
    ) -> Result<File> {
        let reading = &self.variables.reading;
        let name = if named_at.is_some() { shown(file) } else { file }.to_owned();
        let source = Rc::new(Source { name, is_first, folder, variables: self.variables.clone() });
        let mut documents = Vec::new();
        for document in yaml::parse(&reading.text(file, named_at)?, &source)? {
            Value::root(&document).entries()?;
            // Other extensions only hold anchors, which count where they are used.
            let used = document.entries().iter().map(|entry| match &*entry.key {
                key if key.starts_with("x-") && key != EXTENSION => {
                    entry.with(entry.value.with(Content::Null))
                }
                _ => entry.clone(),
            });
            let document = document.with(Content::Map(used.collect()));
            reading.spend(document.expanded_bytes, &largest_part(&document).line)?;
            documents.push(document);
        }
        Ok(File { source, documents })
    }

    fn merged(&mut self, documents: &[Node]) -> Result<Option<Node>> {
        let mut complete = Vec::new();
        for document in documents {
            let document = self.with_included(document)?;
            complete.push(self.with_extended(&document)?);
        }
        Ok(merge_all(&complete)?.as_ref().map(settled))
    }

    /// A service of `document` is merged into an included one with the same name.
    fn with_included(&self, document: &Node) -> Result<Node> {
        let Some(include) = document.get("include") else { return Ok(document.clone()) };
        let mut whole = document.keeping(&|key| key != "include");
        for item in Value::of(&include.with(settled(&include.value))).items() {
            let Some(included) = self.included(item)? else { continue };
            if let Some(extension) = included.get(EXTENSION) {
                Value::of(extension).note("the `x-faultrun` of an included file has no effect");
            }
            whole = merge(&included.keeping(&|key| RESOURCES.contains(&key)), &whole, &[])?;
        }
        Ok(document.with(Content::Map(whole.entries().to_vec())))
    }

    fn included(&self, item: Value<'_>) -> Result<Option<Node>> {
        if self.level == MAX_LEVELS {
            return Err(too_many_levels(item));
        }
        let (mut paths, mut folder, mut env_files) = (vec![item], None, Vec::new());
        if item.is_map() {
            let fields = item.fields(&["path", "project_directory", "env_file"])?;
            paths = fields.get("path").map(Value::items).unwrap_or_default();
            folder = fields.get("project_directory");
            env_files = fields.get("env_file").map(Value::items).unwrap_or_default();
        }
        let first = *paths.first().ok_or_else(|| item.invalid("add `path`"))?;
        let folder = match folder {
            Some(folder) => {
                let path = folder.real_path(&folder.text()?);
                path.canonicalize().map_err(|error| unreadable(&path, &error, Some(folder.line)))?
            }
            None => folder_of(&first.real_path(&first.text()?), Some(first.line))?,
        };
        let (mut loader, mut documents) =
            (Self::new(folder, &self.variables, &env_files, self.level + 1)?, Vec::new());
        for path in paths {
            documents.extend(loader.parse(&path.real_path(&path.text()?), false, Some(path.line))?.documents);
        }
        let root = loader.merged(&documents)?;
        root.iter().try_for_each(|root| Value::root(root).fields(&KEYS).map(drop))?;
        Ok(root)
    }

    fn with_extended(&mut self, document: &Node) -> Result<Node> {
        let mut entries = document.entries().to_vec();
        for services in entries.iter_mut().filter(|entry| &*entry.key == "services") {
            let all = &services.value;
            if !all.entries().is_empty() {
                let extended =
                    all.entries().iter().map(|service| Ok(service.with(self.extended(service, all, 0)?)));
                services.value = all.with(Content::Map(extended.collect::<Result<_>>()?));
            }
        }
        Ok(document.with(Content::Map(entries)))
    }

    /// `service` with the keys of the one that it extends. `services` are those of its file.
    fn extended(&mut self, service: &Entry, services: &Node, level: usize) -> Result<Node> {
        let Some(extends) = service.value.get("extends") else { return Ok(service.value.clone()) };
        let extends = Value::of(extends);
        if level == MAX_LEVELS {
            return Err(too_many_levels(extends));
        }
        let (mut name, mut services) = (extends, Some(services.clone()));
        if extends.is_map() {
            let fields = extends.fields(&["service", "file"])?;
            name = fields.get("service").ok_or_else(|| extends.invalid("add `service`"))?;
            if let Some(file) = fields.get("file") {
                services = self.services_of(file)?;
            }
        }
        let (text, candidates) = (name.text()?, services.as_ref().map_or(&[][..], Node::entries));
        self.variables.reading.spend(candidates.len(), name.line)?;
        let Some((base, services)) = candidates.iter().find(|base| *base.key == text).zip(services.as_ref())
        else {
            let help = suggestion(&text, candidates.iter().map(|base| &*base.key));
            return Err(Problem::new(name.line, format!("unknown service `{text}`"), help));
        };
        Value::of(base).entries()?;
        let base = self.extended(base, services, level + 1)?;
        let own = service.value.keeping(&|key| key != "extends").tagged(None);
        Ok(merge(&base, &own, &["services", &service.key])?.tagged(service.value.tag))
    }

    fn services_of(&mut self, file: Value<'_>) -> Result<Option<Node>> {
        let path = file.real_path(&file.text()?);
        if !self.bases.contains_key(&path) {
            let parsed = self.parse_in(folder_of(&path, Some(file.line))?, &path, false, Some(file.line))?;
            let root = merge_all(&parsed.documents)?;
            self.bases.insert(path.clone(), root.and_then(|root| Some(root.get("services")?.value.clone())));
        }
        Ok(self.bases[&path].clone())
    }
}

/// The keys of a whole file.
pub(crate) const KEYS: [&str; 10] = [
    "services", EXTENSION, "volumes", "networks", "name", "version", "include", "configs", "secrets",
    "models",
];

fn merge_all(documents: &[Node]) -> Result<Option<Node>> {
    let Some((first, later)) = documents.split_first() else { return Ok(None) };
    later.iter().try_fold(first.clone(), |whole, later| merge(&whole, later, &[])).map(Some)
}

fn too_many_levels(value: Value<'_>) -> Problem {
    let cause = format!("`{}` has a cycle, or more than {MAX_LEVELS} levels", value.key);
    Problem::new(value.line, cause, "remove one of them")
}

/// The innermost value that makes up most of `node`, where a user can see what is too large.
fn largest_part(node: &Node) -> &Node {
    let most = node.entries().iter().find(|entry| entry.value.expanded_bytes > node.expanded_bytes / 2);
    most.map_or(node, |entry| largest_part(&entry.value))
}
