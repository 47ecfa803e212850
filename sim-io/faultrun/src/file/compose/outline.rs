//! The names and ports of the services of a Compose project, for `init`. Neither images nor programs have to exist.

use std::path::{Path, PathBuf};

use super::project::{self, COMPOSE_FILES, EXTENSION, OVERRIDE_FILES};
use super::service;
use super::topology::{self, Role};
use crate::file::flags::{ClusterFlags, FileName};
use crate::file::syntax::problem::Result;
use crate::file::syntax::value::Value;
use crate::file::{all_services, reading};

/// A Compose project.
pub(crate) struct Outline {
    /// Its first file.
    pub(crate) file: PathBuf,
    pub(crate) has_extension: bool,
    /// Those that start without a profile, in the order of the file.
    pub(crate) services: Vec<ServiceOutline>,
}

pub(crate) struct ServiceOutline {
    pub(crate) name: String,
    /// The TCP ports inside its containers, from `ports` and `expose`.
    pub(crate) ports: Vec<u16>,
    /// The folder of its `build`.
    pub(crate) source: Option<PathBuf>,
    pub(crate) depends_on: Vec<String>,
}

impl Outline {
    /// `None` if `folder` has no Compose file. The error can have further lines that begin with `help: `.
    pub(crate) fn of_folder(folder: &Path) -> std::result::Result<Option<Self>, String> {
        let first =
            |names: [&str; 4]| names.into_iter().map(|name| folder.join(name)).find(|file| file.exists());
        let Some(main) = first(COMPOSE_FILES) else { return Ok(None) };
        let file = [main].into_iter().chain(first(OVERRIDE_FILES)).map(FileName::Named).collect();
        Self::read(&ClusterFlags { file, ..ClusterFlags::default() })
            .map(Some)
            .map_err(|problem| problem.to_string())
    }

    fn read(flags: &ClusterFlags) -> Result<Self> {
        let project = project::load(&flags.file, reading(flags)?.into())?;
        let root = Value::root(&project.root).fields(&project::KEYS)?;
        let (all, mut services) = (all_services(&project, &root)?, Vec::new());
        for (entry, role) in all.iter().zip(topology::roles(&root, &all, &[], &project.variables)?) {
            if role == Role::On && service::replicas(*entry)? > 0 {
                services.push(ServiceOutline::of(*entry));
            }
        }
        Ok(Self { file: project.file.clone(), has_extension: root.get(EXTENSION).is_some(), services })
    }
}

impl ServiceOutline {
    /// Leaves out the values that cannot be read. A campaign reports those that matter.
    fn of(service: Value<'_>) -> Self {
        let items = |key| service.get(key).map(Value::items).unwrap_or_default();
        let mut ports = Vec::new();
        for port in items("ports")
            .into_iter()
            .chain(items("expose"))
            .filter_map(service::tcp_ports)
            .map(|ports| *ports.start())
        {
            if !ports.contains(&port) {
                ports.push(port);
            }
        }
        let source = service
            .get("build")
            .map(|build| build.real_path(&build.get("context").unwrap_or(build).text().unwrap_or_default()));
        let names =
            |item: Value<'_>| match item.as_entry().map_or_else(|| item.entries(), |entry| Ok(vec![entry])) {
                Ok(entries) => entries.iter().map(|entry| entry.key.to_owned()).collect(),
                Err(_) => Vec::from_iter(item.text()),
            };
        let depends_on = items("depends_on").into_iter().flat_map(names).collect();
        Self { name: service.key.to_owned(), ports, source, depends_on }
    }
}
