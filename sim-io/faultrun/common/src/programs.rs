//! Finds the programs of commands on this machine, and the real files that they need.

use std::collections::BTreeSet;
use std::env::split_paths;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Once;

use crate::native::{Tool, TrustedFolder};
use sim_cli::internal::out::{escaped, print_error};

use crate::command::Environment;

/// The `PATH` of a node is that of a container. The user's would make runs differ between shells.
pub const PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The parts of an installation, such as a virtual environment, beside its `bin`.
const INSTALLATION: [&str; 7] = ["bin", "sbin", "lib", "lib64", "libexec", "share", "pyvenv.cfg"];

/// Each keeps its shims in `NAME/shims` or `.NAME/shims`, and has the command `which`.
const VERSION_MANAGERS: [&str; 6] = ["asdf", "goenv", "mise", "nodenv", "pyenv", "rbenv"];

/// The real files that the programs of some commands need.
pub struct Programs {
    /// That of the project.
    pub folder: PathBuf,
    /// From `--path`.
    first: Vec<PathBuf>,
    user_path: Vec<PathBuf>,
    /// The paths that nodes may read.
    pub readable: BTreeSet<PathBuf>,
    /// The programs, and the files that their commands name.
    pub inputs: BTreeSet<PathBuf>,
}

impl Programs {
    /// `folder` is that of the cluster file.
    pub fn new(folder: &Path, first: &[PathBuf]) -> Result<Self, String> {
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
    pub fn set_path(&mut self, environment: &mut Environment) {
        let first: String = self.first.iter().map(|folder| format!("{}:", folder.display())).collect();
        let path = first + environment.get("PATH").map_or(PATH, String::as_str);
        split_paths(&path)
            .filter(|folder| folder.is_absolute())
            .for_each(|folder| self.read_installation(&folder));
        environment.insert("PATH".to_owned(), path);
    }

    /// Makes inputs of the files beside the cluster file that a client with an image names.
    pub fn read_named_files(&mut self, words: &[String]) {
        let names =
            words.iter().flat_map(|word| word.split_whitespace()).filter(|word| !word.starts_with('/'));
        self.inputs.extend(names.map(|name| self.folder.join(name)).filter(|file| file.is_file()));
    }

    /// Looks for a program on the `PATH` of the user.
    pub fn on_user_path(&self, name: &str) -> Option<PathBuf> {
        self.user_path.iter().map(|folder| folder.join(name)).find(|file| is_program(file))
    }

    /// The program that the shim of a version manager would start in the folder of the cluster file. The shim itself does not
    /// work in a node, which sees neither the manager nor its settings.
    pub fn behind_shim(&self, shim: &Path) -> Option<PathBuf> {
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

    /// Makes `program` an input, and its installation readable.
    pub fn read_program(&mut self, program: &Path) {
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

/// Whether `path` is an executable file.
pub fn is_program(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.is_file() && file.mode() & 0o111 != 0)
}
