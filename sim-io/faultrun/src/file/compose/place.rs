//! Finds the program of a command of a cluster: in its volumes, or on this machine.

use std::env::split_paths;
use std::path::Path;

use faultrun_common::{PATH, Programs, is_program};

use crate::file::Environment;
use crate::model::cluster::{CLUSTER_FOLDER, Contents, Service, Volume, Words};

/// Where a command runs.
pub(crate) struct Place<'a> {
    pub(crate) environment: &'a Environment,
    pub(crate) working_dir: &'a Path,
    pub(crate) volumes: &'a [Volume],
}

impl<'a> Place<'a> {
    /// `None` if the programs come from an image.
    pub(crate) fn of(service: &'a Service) -> Option<Self> {
        let Service { environment, working_dir, volumes, .. } = service;
        service.image.is_none().then_some(Self { environment, working_dir, volumes })
    }

    /// Gives the program of `words` a name by which the node finds it. Returns false if there is no such program.
    pub(crate) fn resolve(&self, words: &mut Words, programs: &mut Programs) -> bool {
        let path: Vec<_> = split_paths(self.environment.get("PATH").map_or(PATH, String::as_str)).collect();
        let on_path = |name: &str| path.iter().map(|folder| folder.join(name)).find(|file| is_program(file));
        // Scripts name further programs and files.
        for word in
            words.iter().flat_map(|word| word.split_whitespace()).filter(|word| !word.starts_with('/'))
        {
            let file = Some(programs.folder.join(word))
                .filter(|file| file.is_file() && self.working_dir == Path::new(CLUSTER_FOLDER));
            programs.inputs.extend(file.or_else(|| on_path(word)));
        }
        let name = words[0].as_str();
        let is_in_volume = |path: &Path| {
            let path = self.working_dir.join(path);
            self.volumes.iter().any(|volume| {
                matches!(volume.contents, Contents::Real(_) | Contents::Text(_))
                    && path.starts_with(&volume.target)
            })
        };
        let real = if name.contains('{') {
            return true;
        } else if name.contains('/') {
            if is_in_volume(Path::new(name)) {
                return true;
            }
            programs.folder.join(Path::new(name).strip_prefix(CLUSTER_FOLDER).unwrap_or(Path::new(name)))
        } else if let Some(real) = on_path(name) {
            programs.read_program(&real);
            return true;
        } else if path.iter().any(|folder| is_in_volume(&folder.join(name))) {
            return true;
        } else {
            let found = programs.on_user_path(name).unwrap_or_default();
            programs.behind_shim(&found).unwrap_or(found)
        };
        let parent = real.parent().and_then(|folder| folder.canonicalize().ok());
        let Some((parent, file)) = parent.zip(real.file_name()).filter(|_| is_program(&real)) else {
            return false;
        };
        let real = parent.join(file);
        programs.read_program(&real);
        let in_node = real
            .strip_prefix(&programs.folder)
            .map_or(real.clone(), |rest| Path::new(CLUSTER_FOLDER).join(rest));
        words[0] = in_node.to_string_lossy().into_owned();
        true
    }
}
