//! The files that a service is given: `volumes`, `secrets` and `configs`.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::Reader;
use super::problem::{Problem, Result, suggestion};
use super::reading::unreadable;
use super::service::{NO_ENGINE, or_leave_out, path_in_node};
use super::value::{Fields, Value};
use crate::cluster::{Contents, Volume};

/// Each key, with the folder in which a relative target starts.
const FILES: [(&str, &str); 2] = [("configs", "/"), ("secrets", "/run/secrets")];

const ENGINE_SOCKETS: [&str; 5] =
    ["docker.sock", "docker.sock.raw", "podman.sock", "containerd.sock", "docker_engine"];

/// An item of `volumes`.
struct Mount<'a> {
    value: Value<'a>,
    source: Option<String>,
    /// Whether `source` is a real path, and no name of a volume.
    is_bind: bool,
    is_read_only: bool,
    /// Whether a missing `source` is an empty folder.
    creates_source: bool,
}

impl Reader<'_> {
    /// In the order of their targets, so that a folder precedes the mounts in it. Of several with one target, the last counts.
    pub(super) fn mounts(&mut self, service: &str, fields: &Fields<'_>) -> Result<Vec<Volume>> {
        let items = |key| fields.get(key).map(Value::items).unwrap_or_default();
        let (mut mounts, mut all) = (BTreeMap::new(), BTreeMap::new());
        for value in items("volumes") {
            let (target, mount) = mount(value)?;
            mounts.insert(target, mount);
        }
        for (target, mount) in mounts {
            all.insert(target, self.volume(service, &mount)?);
        }
        for (key, folder) in FILES {
            let mut names = BTreeMap::new();
            for value in items(key) {
                let (target, name) = self.file_reference(value, Path::new(folder))?;
                names.insert(target, name);
            }
            for (target, name) in names {
                all.insert(target, self.defined_file(key, name)?);
            }
        }
        Ok(all.into_iter().map(|(target, contents)| Volume { contents, target }).collect())
    }

    fn volume(&mut self, service: &str, mount: &Mount<'_>) -> Result<Contents> {
        let (value, Some(source)) = (mount.value, &mount.source) else { return Ok(Contents::OfImage) };
        let path = value.real_path(source);
        if !mount.is_bind {
            if source.contains('/') || path.is_file() {
                return Err(value.invalid(format!(
                    "`{source}` would name an empty volume; for the file, write `./{source}`"
                )));
            }
            if !self.named_volumes.insert(source.clone()) {
                value.note(format!("the volume `{source}` is not shared; each host has its own"));
            }
            return Ok(Contents::OfImage);
        }
        if ENGINE_SOCKETS.iter().any(|socket| path.ends_with(socket)) {
            let cause = format!("`{service}` needs the socket of a container engine, `{source}`");
            return Err(Problem::new(value.line, cause, or_leave_out(NO_ENGINE, service)));
        }
        let (real, contents) = match path.canonicalize() {
            Ok(real) if real.is_file() || real.is_dir() => (real.clone(), Contents::Real(real)),
            Ok(_) => {
                let cause = format!("`{source}` is a socket, pipe or device of this machine");
                return Err(Problem::new(
                    value.line,
                    cause,
                    or_leave_out("only files and folders are copied", service),
                ));
            }
            Err(error) if error.kind() == ErrorKind::NotFound && mount.creates_source => {
                value.note(format!("`{source}` does not exist, and stands for an empty folder"));
                (path.components().collect(), Contents::Empty)
            }
            Err(error) => return Err(unreadable(&path, &error, Some(value.line))),
        };
        if !real.is_file() {
            let (first, is_written) =
                self.bound_folders.entry(real.clone()).or_insert((service.to_owned(), false));
            *is_written |= !mount.is_read_only;
            if first != service && *is_written {
                value.note(format!(
                    "the folder `{source}` is not shared with `{first}`; each host has its own copy"
                ));
            }
        }
        self.programs.inputs.insert(real);
        Ok(contents)
    }

    /// The target of an item of a service's `secrets` or `configs`, and the name of its definition.
    fn file_reference<'a>(&mut self, value: Value<'a>, folder: &Path) -> Result<(PathBuf, Value<'a>)> {
        let (mut name, mut target) = (value, value);
        if value.is_map() {
            let fields = value.fields(&["source", "target", "uid", "gid", "mode"])?;
            name = fields.get("source").ok_or_else(|| value.invalid("add `source`"))?;
            target = fields.get("target").unwrap_or(name);
            ["uid", "gid", "mode"]
                .into_iter()
                .filter_map(|key| fields.get(key))
                .for_each(|key| self.note_no_effect(key));
        }
        Ok((path_in_node(&folder.join(target.text()?).to_string_lossy(), target)?, name))
    }

    /// The contents of an entry of the file's own `secrets` or `configs`.
    fn defined_file(&mut self, key: &str, name: Value<'_>) -> Result<Contents> {
        const KEYS: [&str; 9] = [
            "file",
            "content",
            "environment",
            "external",
            "name",
            "labels",
            "driver",
            "driver_opts",
            "template_driver",
        ];
        let (text, definitions) = (name.text()?, self.root.get(key).map_or(Ok(Vec::new()), Value::entries)?);
        self.reading.spend(definitions.len(), name.line)?;
        let Some(definition) = definitions.iter().find(|definition| definition.key == text) else {
            let help = suggestion(&text, definitions.iter().map(|definition| definition.key));
            return Err(Problem::new(
                name.line,
                format!("`{text}` is not among the `{key}` of the file"),
                help,
            ));
        };
        let fields = definition.fields(&KEYS)?;
        let is_secret = key == "secrets";
        let is_external =
            fields.read("external", |external| Ok(external.is_map() || external.flag()?))? == Some(true);
        let is_of_engine = is_external || fields.get("driver").or(fields.get("template_driver")).is_some();
        match (fields.get("file"), fields.get("content"), fields.get("environment")) {
            _ if is_of_engine => {
                let cause = format!("`{text}` is provided by the container engine");
                Err(Problem::new(definition.line, cause, "define it by `file` or `environment` alone"))
            }
            (Some(file), None, None) => {
                let path = file.real_path(&file.text()?);
                let real = path.canonicalize().map_err(|error| unreadable(&path, &error, Some(file.line)))?;
                self.programs.inputs.insert(real.clone());
                self.reading.secrets.borrow_mut().extend(is_secret.then(|| real.clone()));
                Ok(Contents::Real(real))
            }
            (None, Some(content), None) => content.text().map(Contents::Text),
            (None, None, Some(variable)) => {
                let name = variable.text()?;
                let help = format!("set `{name}` in your environment, or in `.env`");
                if is_secret && self.reading.set.contains_key(&name) {
                    let cause = format!("timelines would record the secret `{text}`, since `--set` gives it");
                    return Err(Problem::new(variable.line, cause, help));
                }
                let value = variable.source().variables.inherit(&name, variable.line)?;
                value.map(Contents::Text).ok_or_else(|| {
                    let cause = format!("the variable `{name}` is required for `{text}`");
                    Problem::new(variable.line, cause, help)
                })
            }
            _ => Err(definition.invalid("give it one of `file`, `content` and `environment`")),
        }
    }
}

/// With its target.
fn mount(value: Value<'_>) -> Result<(PathBuf, Mount<'_>)> {
    let (source, target, is_bind, is_read_only, creates_source);
    if value.is_map() {
        let fields =
            value.fields(&["type", "source", "target", "read_only", "bind", "volume", "consistency"])?;
        source = fields.read("source", Value::text)?;
        target = fields.read("target", Value::text)?.ok_or_else(|| value.invalid("add `target`"))?;
        is_bind = fields.read("type", |kind| kind.choice(&[("bind", true), ("volume", false)]))?;
        is_read_only = fields.get("read_only").is_some_and(|flag| flag.flag() == Ok(true));
        let bind = Fields(fields.get("bind").and_then(|bind| bind.entries().ok()).unwrap_or_default());
        creates_source = bind.read("create_host_path", Value::flag)?.unwrap_or(true);
    } else {
        let text = value.text()?;
        let options;
        (source, target, options) = match text.split(':').collect::<Vec<_>>()[..] {
            [target] => (None, target.to_owned(), ""),
            [source, target] => (Some(source.to_owned()), target.to_owned(), ""),
            [source, target, options] => (Some(source.to_owned()), target.to_owned(), options),
            _ => return Err(value.invalid("write SOURCE:TARGET")),
        };
        (is_bind, is_read_only, creates_source) =
            (None, options.split(',').any(|option| option == "ro"), true);
    }
    let is_bind =
        is_bind.unwrap_or(source.as_ref().is_some_and(|source| source.starts_with(['.', '/', '~'])));
    Ok((path_in_node(&target, value)?, Mount { value, source, is_bind, is_read_only, creates_source }))
}
