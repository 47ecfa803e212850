//! Reads the files of a cluster.
//!
//! | module | contents |
//! |---|---|
//! | `flags` | `-f`, `--profile` and the other flags |
//! | `candidates` | the values that may be secrets |
//! | `syntax` | text to typed values, with line numbers |
//! | `compose` | Compose's keys |
//! | `extension` | the keys of `x-faultrun` |
//!
//! Invariant: each key has an effect, gets a note, or is an error.
#![expect(clippy::disallowed_methods, reason = "the file and the environment are real")]

mod flags;
mod candidates;
mod syntax;
mod compose;
mod extension;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;

use faultrun_common::{Programs, has_secret};
use sim_images::Image;

pub(crate) use compose::images::{Build, NeededImage, PullPolicy};
pub(crate) use compose::outline::{Outline, ServiceOutline};
pub(crate) use compose::place::Place;
pub(crate) use extension::known::advice as known_advice;
pub(crate) use flags::{ClusterFlags, ProjectFlags};

use crate::model::cluster::{Cluster, Environment, Service, ServiceId, Test, Words, braced_words};
use crate::model::names::Names;
use compose::project::{EXTENSION, Project};
use compose::topology::Absence;
use compose::{command, images, project, stored, topology};
use syntax::problem::{Problem, Result, suggestion};
use syntax::reading::{Reading, VALUE_BYTES};
use syntax::tree::Line;
use syntax::value::{Fields, Value};
use syntax::variables::Variables;

/// The names that [`Cluster::fill`] replaces.
const PLACEHOLDERS: [&str; 6] = ["host", "hosts", "index", "ip", "server", "servers"];

/// Reads the files of `flags`. The error can have further lines that begin with `help: `.
pub(crate) fn load(flags: &ClusterFlags) -> std::result::Result<Cluster, String> {
    read(flags, reading(flags).map_err(|problem| problem.to_string())?)
}

/// The images that the files of `flags` need. Neither they nor the programs have to exist.
pub(crate) fn images(flags: &ClusterFlags) -> std::result::Result<Vec<NeededImage>, String> {
    let project = reading(flags).and_then(|reading| project::load(&flags.file, reading.into()));
    let needed = project.and_then(|project| {
        images::needed(&project, &Value::root(&project.root).fields(&project::KEYS)?, flags)
    });
    needed.map_err(|problem| problem.to_string())
}

/// A value in a cluster file that means `text`.
pub(crate) fn yaml_text(text: &str) -> String {
    serde_json::Value::from(text.replace('$', "$$")).to_string()
}

fn reading(flags: &ClusterFlags) -> Result<Reading> {
    let set = faultrun_common::resolve_set(&flags.set)
        .map_err(|missing| Problem::without_place(missing.cause(), missing.help()))?;
    let process = std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)));
    Ok(Reading::new(set.into_iter().collect(), process.collect(), None))
}

fn read(flags: &ClusterFlags, reading: Reading) -> std::result::Result<Cluster, String> {
    let reading = Rc::new(reading);
    let project = project::load(&flags.file, reading.clone()).map_err(|problem| problem.to_string())?;
    let programs = Programs::new(&project.folder, &flags.path)?;
    let cluster = Value::root(&project.root).fields(&project::KEYS).and_then(|root| {
        let reader = Reader {
            flags,
            reading: &reading,
            variables: &project.variables,
            root: &root,
            programs,
            images: BTreeMap::new(),
            missing_images: Vec::new(),
            misses_built_image: false,
            names: Vec::new(),
            absent: BTreeMap::new(),
            has_released_form: stored::has_released_form(&project),
            without_effect: BTreeSet::new(),
        };
        reader.cluster(&project)
    });
    cluster.map_err(|problem| problem.to_string())
}

struct Reader<'a> {
    flags: &'a ClusterFlags,
    reading: &'a Reading,
    /// Of the whole project. A value knows those of its own file.
    variables: &'a Variables,
    root: &'a Fields<'a>,
    programs: Programs,
    images: BTreeMap<String, Image>,
    missing_images: Vec<(String, Line)>,
    misses_built_image: bool,
    /// Of the services that have hosts.
    names: Vec<String>,
    absent: BTreeMap<String, Absence>,
    has_released_form: bool,
    without_effect: BTreeSet<String>,
}

impl Reader<'_> {
    fn cluster(mut self, project: &Project) -> Result<Cluster> {
        let flags = self.flags;
        let root = self.root;
        root.get("models").into_iter().for_each(|key| self.note_no_effect(key));
        let all = all_services(project, root)?;
        let (mut services, entries) = self.services(&all, &flags.profile)?;
        let hosts = topology::hosts(&services, &entries)?;
        self.share_volumes(&mut services, &entries)?;
        let networks = self.connect(&mut services, &entries)?;
        self.read_upgrades(&mut services, &entries)?;
        let extension = root.get(EXTENSION);
        let is_misspelt = |entry: &&Value<'_>| (1..=3).contains(&strsim::levenshtein(entry.key, EXTENSION));
        if let (None, Some(similar)) = (extension, root.0.iter().find(is_misspelt)) {
            let help = format!("did you mean it with `{}`? Otherwise rename that key", similar.key);
            return Err(Problem::new(similar.line, "the file has no `x-faultrun`", help));
        }
        let mut test = self.test(extension, &services, &hosts)?;
        test.faults = self.faults(&test, &services, &entries)?;
        for (id, service) in services.iter_mut().enumerate() {
            self.fit_to_test(id, service, entries[id], &test)?;
        }
        if !self.without_effect.is_empty() {
            self.reading
                .note(format!("keys without effect: {}", Vec::from_iter(self.without_effect).join(", ")));
        }
        check_variables(self.reading, project)?;
        let is_used =
            |name: &String| self.reading.secrets.borrow().contains(std::path::Path::new(&format!("${name}")));
        let of_shell = self.reading.process.iter().filter(|(name, _)| is_used(name));
        let outer =
            of_shell.chain(&self.reading.set).map(|(name, value)| (name.clone(), value.clone())).collect();

        let mut candidates =
            candidates::with_cluster(self.reading.candidates.take(), &services, &test, self.images.keys());
        candidates.add_outer(&[], &outer);
        let masked = candidates.into_secrets();
        check_set(self.flags, &masked)?;
        let is_secret = |name: &str, value: &str| masked.masked(value) != value || has_secret(name, value);
        let has_outer_secret = outer.iter().any(|(name, value)| is_secret(name, value));
        test.known = test.known.iter().map(|pattern| extension::known::masked(pattern, &masked)).collect();
        let Programs { readable, mut inputs, .. } = self.programs;
        inputs.extend(self.reading.inputs.take());
        let (file, folder, notes) = (project.file.clone(), project.folder.clone(), self.reading.take_notes());
        let secrets = self.reading.secrets.take();
        let attachments = crate::model::network::attach(&networks, &services, &hosts, test.clients);
        let names =
            Names::new(self.variables.project_name(), &networks, &services, &hosts, &attachments).into();
        Ok(Cluster {
            file,
            folder,
            project: self.variables.project_name().text,
            services,
            hosts,
            attachments,
            names,
            images: self.images,
            test,
            readable,
            inputs,
            secrets,
            masked,
            has_outer_secret,
            notes,
        })
    }

    /// Settles what depends on both a service and `x-faultrun`.
    fn fit_to_test(
        &mut self,
        id: ServiceId,
        service: &mut Service,
        entry: Value<'_>,
        test: &Test,
    ) -> Result<()> {
        let name = &service.name;
        if service.is_spare && test.operator.iter().all(|command| command.starts != Some(id)) {
            self.reading.note(format!("`{name}` has `profiles`, and no operator command starts it"));
            return Ok(());
        }
        if let Some(health) = service.health.as_mut().filter(|health| health.poll > test.start_timeout) {
            health.poll = command::DEFAULT_POLL;
            entry.note(format!(
                "`{name}` is checked every 250 ms, since its `interval` is above `start_timeout`"
            ));
        }
        Ok(())
    }

    fn note_no_effect(&mut self, entry: Value<'_>) {
        self.without_effect.insert(entry.key.to_owned());
    }

    fn service_id(&self, name: &str, line: &Line) -> Result<ServiceId> {
        let unknown = || match self.absent.get(name) {
            Some(Absence::ProfilesOff) => Problem::new(
                line,
                format!("the service `{name}` has `profiles` that are off"),
                "turn one on with `--profile`",
            ),
            Some(Absence::NoReplicas) => Problem::new(
                line,
                format!("the service `{name}` has no replicas"),
                "give it one, or name another",
            ),
            None => Problem::new(
                line,
                format!("unknown service `{name}`"),
                suggestion(name, self.names.iter().map(String::as_str)),
            ),
        };
        self.names.iter().position(|known| known == name).ok_or_else(unknown)
    }

    fn service_named(&self, name: Value<'_>) -> Result<ServiceId> {
        self.service_id(&name.text()?, name.line)
    }

    fn set_path(&mut self, environment: &mut Environment, owner: Value<'_>) -> Result<()> {
        self.reading.spend(path_length(environment) * VALUE_BYTES, owner.line)?;
        self.programs.set_path(environment);
        Ok(())
    }

    /// The words of `command`, whose program exists in `place`. Without one, it comes from an image.
    fn resolved(&mut self, mut words: Words, command: Value<'_>, place: Option<&Place<'_>>) -> Result<Words> {
        if words.is_empty() {
            return Err(command.invalid("expected a program and its arguments"));
        }
        for (_, braced) in words.iter().flat_map(|word| braced_words(word)) {
            let name = &braced[1..braced.len() - 1];
            let is_close = |known: &&&str| name.len() > 3 && strsim::damerau_levenshtein(name, known) == 1;
            if let Some(known) = PLACEHOLDERS.iter().find(is_close).filter(|_| !PLACEHOLDERS.contains(&name))
            {
                command.note(format!("`{braced}` is not replaced; did you mean `{{{known}}}`?"));
            }
        }
        let Some(place) = place else { return Ok(words) };
        // Each word is looked for in each folder of `PATH`, and a look takes as long as reading 16 bytes.
        let looks =
            words.iter().flat_map(|word| word.split_whitespace()).count() * path_length(place.environment);
        self.reading.spend(looks * 16, command.line)?;
        if place.resolve(&mut words, &mut self.programs) {
            return Ok(words);
        }
        let is_beside = self.programs.folder.join(&words[0]).is_file();
        let help = match words[0].as_str() {
            name if name.contains('=') => "set variables under `environment`".to_owned(),
            name if is_beside && name.contains('/') => format!("make it executable: chmod +x {name}"),
            name if is_beside => format!("for the file beside the cluster file, write `./{name}`"),
            name if name.starts_with("./") => "build it, or correct its path, which starts at the folder of the cluster file".to_owned(),
            _ => "without `image`, programs come from this machine: install it, or name its folder with `--path`".to_owned(),
        };
        Err(Problem::new(command.line, format!("cannot find the program `{}`", words[0]), help))
    }
}

fn all_services<'a>(project: &Project, root: &Fields<'a>) -> Result<Vec<Value<'a>>> {
    let all = root.get("services").map_or(Ok(Vec::new()), Value::entries)?;
    if all.is_empty() {
        return Err(Problem::new(
            &project.root.line,
            "the file has no `services`",
            "`faultrun init` writes an example",
        ));
    }
    Ok(all)
}

fn path_length(environment: &Environment) -> usize {
    environment.get("PATH").map_or(0, |path| path.split(':').count())
}

/// Refuses a `--set` that only the files show to be a secret, since the flags alone decide what is stored.
fn check_set(flags: &ClusterFlags, secrets: &sim_runtime::secrets::Secrets) -> Result<()> {
    let is_of_timeline = flags.recorded_images.is_some();
    let would_be_stored = |(name, value): &&(String, String)| {
        !is_of_timeline && secrets.masked(value) != **value && !has_secret(name, value)
    };
    let Some((name, _)) = flags.set.iter().find(would_be_stored) else { return Ok(()) };

    let cause = format!("timelines would record a secret, since `--set {name}` gives it");
    Err(Problem::without_place(cause, format!("set `{name}` in your environment, or in `.env`")))
}

/// Refuses a `--set` without an effect, and notes the variables that are inherited or missing.
fn check_variables(reading: &Reading, project: &Project) -> Result<()> {
    let asked = reading.asked.take();
    if let Some(unused) = reading.set.keys().find(|name| !asked.contains(*name)) {
        let cause = format!("`--set {unused}` names no variable of {}", project.file.display());
        return Err(Problem::without_place(cause, suggestion(unused, asked.iter().map(String::as_str))));
    }
    for name in
        asked.iter().filter(|name| reading.process.contains_key(*name) && !reading.set.contains_key(*name))
    {
        reading.secrets.borrow_mut().insert(format!("${name}").into());
        reading
            .note(format!("${name} comes from the environment; timelines record only the values of `--set`"));
    }
    for name in reading.unset.take() {
        reading.note(format!(
            "${name} is not set, and is replaced by nothing; write `$${name}` to leave it to a shell"
        ));
    }
    Ok(())
}
