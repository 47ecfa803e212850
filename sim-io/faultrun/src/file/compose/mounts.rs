//! The files that a service is given: its `secrets` and `configs`, together with its [volumes](super::volumes).

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use super::service::path_in_node;
use super::volumes::Mount;
use crate::file::Reader;
use crate::file::syntax::problem::{Problem, Result, suggestion};
use crate::file::syntax::reading::unreadable;
use crate::file::syntax::value::{Fields, Value};
use crate::model::cluster::{Contents, Storage, Volume};

/// Each key, with the folder in which a relative target starts.
const FILES: [(&str, &str); 2] = [("configs", "/"), ("secrets", "/run/secrets")];

impl Reader<'_> {
    /// In the order of their targets, so that a folder precedes the mounts in it. Of several with one target, the last counts.
    pub(crate) fn mounts(&mut self, service: &str, fields: &Fields<'_>) -> Result<Vec<Volume>> {
        let items = |key| fields.get(key).map(Value::items).unwrap_or_default();
        let (mut mounts, mut all) = (BTreeMap::new(), BTreeMap::new());
        let memories = items("tmpfs").into_iter().map(Mount::of_tmpfs);
        for mount in memories.chain(items("volumes").into_iter().map(Mount::of_volumes)) {
            let mount = mount?;
            mounts.insert(mount.target.clone(), mount);
        }
        for (target, mount) in mounts {
            all.extend(self.volume(service, mount)?.map(|volume| (target, volume)));
        }
        for (key, folder) in FILES {
            let mut names = BTreeMap::new();
            for value in items(key) {
                let (target, name) = self.file_reference(value, Path::new(folder))?;
                names.insert(target, name);
            }
            for (target, name) in names {
                let contents = self.defined_file(key, name)?;
                all.insert(
                    target.clone(),
                    Volume { contents, target, storage: Storage::Own, is_read_only: false },
                );
            }
        }
        Ok(all.into_values().collect())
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
        let contents = match (fields.get("file"), fields.get("content"), fields.get("environment")) {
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
        }?;
        match &contents {
            Contents::Real(file) if is_secret => self.reading.candidates.borrow_mut().add_file(file),
            Contents::Text(text) if is_secret => self.reading.candidates.borrow_mut().add_text(text),
            _ => {}
        }
        Ok(contents)
    }
}
