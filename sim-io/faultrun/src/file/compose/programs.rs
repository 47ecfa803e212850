//! Finds the programs of commands on this machine, and the real files that they need.

use std::collections::BTreeSet;
use std::env::split_paths;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Once;

use sim_cli::native::{Tool, TrustedFolder};
use sim_cli::out::{escaped, print_error};

use crate::file::Environment;
use crate::model::cluster::{CLUSTER_FOLDER, Contents, Service, Volume, Words};

/// The `PATH` of a node is that of a container. The user's would make runs differ between shells.
const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The parts of an installation, such as a virtual environment, beside its `bin`.
const INSTALLATION: [&str; 7] = ["bin", "sbin", "lib", "lib64", "libexec", "share", "pyvenv.cfg"];

/// Each keeps its shims in `NAME/shims` or `.NAME/shims`, and has the command `which`.
const VERSION_MANAGERS: [&str; 6] = ["asdf", "goenv", "mise", "nodenv", "pyenv", "rbenv"];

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
}

pub(crate) struct Programs {
    pub(crate) folder: PathBuf,
    /// From `--path`.
    first: Vec<PathBuf>,
    user_path: Vec<PathBuf>,
    pub(crate) readable: BTreeSet<PathBuf>,
    pub(crate) inputs: BTreeSet<PathBuf>,
}

impl Programs {
    /// `folder` is that of the cluster file.
    pub(crate) fn new(folder: &Path, first: &[PathBuf]) -> Result<Self, String> {
        let absolute = |path: &PathBuf| match path.canonicalize() {
            Ok(found) if found.is_dir() => Ok(found),
            _ => Err(format!(
                "invalid value `{}` for `--path`: expected a folder with programs",
                path.display()
            )),
        };
        let user_path = std::env::var_os("PATH").unwrap_or_default();
        Ok(Self {
            folder: folder.to_owned(),
            first: first.iter().map(absolute).collect::<Result<_, _>>()?,
            user_path: split_paths(&user_path).filter(|path| path.is_absolute()).collect(),
            readable: BTreeSet::from(["/usr".into()]),
            inputs: BTreeSet::new(),
        })
    }

    /// Completes `PATH`, and makes the installations on it readable.
    pub(crate) fn set_path(&mut self, environment: &mut Environment) {
        let first: String = self.first.iter().map(|folder| format!("{}:", folder.display())).collect();
        let path = first + environment.get("PATH").map_or(PATH, String::as_str);
        split_paths(&path)
            .filter(|folder| folder.is_absolute())
            .for_each(|folder| self.read_installation(&folder));
        environment.insert("PATH".to_owned(), path);
    }

    /// Gives the program of `words` a name by which the node finds it. Returns false if there is no such program.
    pub(crate) fn resolve(&mut self, words: &mut Words, place: &Place<'_>) -> bool {
        let path: Vec<_> = split_paths(place.environment.get("PATH").map_or(PATH, String::as_str)).collect();
        let on_path = |name: &str| path.iter().map(|folder| folder.join(name)).find(|file| is_program(file));
        // Scripts name further programs and files.
        for word in
            words.iter().flat_map(|word| word.split_whitespace()).filter(|word| !word.starts_with('/'))
        {
            let file = Some(self.folder.join(word))
                .filter(|file| file.is_file() && place.working_dir == Path::new(CLUSTER_FOLDER));
            self.inputs.extend(file.or_else(|| on_path(word)));
        }
        let name = words[0].as_str();
        let is_in_volume = |path: &Path| {
            let path = place.working_dir.join(path);
            place.volumes.iter().any(|volume| {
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
            self.folder.join(Path::new(name).strip_prefix(CLUSTER_FOLDER).unwrap_or(Path::new(name)))
        } else if let Some(real) = on_path(name) {
            self.read_program(&real);
            return true;
        } else if path.iter().any(|folder| is_in_volume(&folder.join(name))) {
            return true;
        } else {
            let found = self.on_user_path(name).unwrap_or_default();
            self.behind_shim(&found).unwrap_or(found)
        };
        let parent = real.parent().and_then(|folder| folder.canonicalize().ok());
        let Some((parent, file)) = parent.zip(real.file_name()).filter(|_| is_program(&real)) else {
            return false;
        };
        let real = parent.join(file);
        self.read_program(&real);
        let in_node =
            real.strip_prefix(&self.folder).map_or(real.clone(), |rest| Path::new(CLUSTER_FOLDER).join(rest));
        words[0] = in_node.to_string_lossy().into_owned();
        true
    }

    /// Makes inputs of the files beside the cluster file that a client with an image names.
    pub(crate) fn read_named_files(&mut self, words: &[String]) {
        let names =
            words.iter().flat_map(|word| word.split_whitespace()).filter(|word| !word.starts_with('/'));
        self.inputs.extend(names.map(|name| self.folder.join(name)).filter(|file| file.is_file()));
    }

    fn on_user_path(&self, name: &str) -> Option<PathBuf> {
        self.user_path.iter().map(|folder| folder.join(name)).find(|file| is_program(file))
    }

    /// The program that the shim of a version manager would start in the folder of the cluster file. The shim itself does not
    /// work in a node, which sees neither the manager nor its settings.
    pub(crate) fn behind_shim(&self, shim: &Path) -> Option<PathBuf> {
        static WARNING: Once = Once::new();

        let shims = shim.parent().filter(|folder| folder.ends_with("shims"))?;
        let name = shims.parent()?.file_name()?.to_str()?.trim_start_matches('.');
        let name = VERSION_MANAGERS.into_iter().find(|manager| *manager == name)?;
        let mut manager = Tool::of_shims(name, shims)?;

        // The settings of a manager can contain commands, and a timeline can name any cluster file.
        let folder = TrustedFolder::check(&self.folder).or_else(|| {
            let other = self.folder.display();
            let warning = format!("warning: {name} selects the versions of the current folder; for those of {other}, start faultrun there");
            WARNING.call_once(|| print_error(&escaped(&warning)));
            TrustedFolder::current().ok()
        })?;

        let output = manager.arg("which").arg(shim.file_name()?).run(&folder).ok()?;
        Some(PathBuf::from(str::from_utf8(&output.stdout).ok()?.trim_end())).filter(|real| is_program(real))
    }

    pub(crate) fn read_program(&mut self, program: &Path) {
        self.inputs.insert(program.to_owned());
        for file in [Some(program.to_owned()), program.canonicalize().ok()].into_iter().flatten() {
            file.parent().into_iter().for_each(|folder| self.read_installation(folder));
        }
    }

    fn read_installation(&mut self, programs: &Path) {
        self.read_prefix(programs);
        // A virtual environment whose Python is a copy has no link to the installation with the standard library.
        let settings = std::fs::read_to_string(programs.with_file_name("pyvenv.cfg")).unwrap_or_default();
        if let Some(home) = settings.lines().find_map(|line| line.strip_prefix("home = ")) {
            self.read_prefix(Path::new(home));
        }
    }

    fn read_prefix(&mut self, programs: &Path) {
        let prefix = programs.parent().filter(|_| programs.ends_with("bin") || programs.ends_with("sbin"));
        if let Some(prefix) = prefix.filter(|prefix| prefix.parent().is_some() && !prefix.starts_with("/usr"))
        {
            self.readable
                .extend(INSTALLATION.iter().map(|part| prefix.join(part)).filter(|part| part.exists()));
        }
    }
}

pub(crate) fn is_program(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.is_file() && file.mode() & 0o111 != 0)
}
