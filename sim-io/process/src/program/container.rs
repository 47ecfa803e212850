//! [`Container`]: runs an image as a container engine would.
//!
//! Not here: the files of the image (`vfs::image`).

use std::path::{Path, PathBuf};
use std::process::Command;

use sim_images::Image;
use sim_ordered::OrderedMap;

use super::Process;
use crate::engine::{BuiltIn, KeptNamespaces, NameServer};
use crate::signal_number;
use crate::vfs::Source;

/// Docker's, for an image that sets none.
const DEFAULT_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// An image, with the settings that override its own. [`run`](Self::run) and [`exec`](Self::exec) return the program of a node.
///
/// The image is the root folder of the node, and none of the real machine's libraries and programs is visible. Programs can change
/// its files. The changes go to the node's disk, where they survive a restart, and a power loss if they are synced. A node has one
/// image, which its first program sets.
///
/// On such a node, [`Process::reads_at`], [`Process::initial_copy`] and [`Process::initial_file`] hide what the image has at their
/// paths, as bind mounts do. [`Process::initial_folder`] keeps it, as a volume does.
///
/// ```no_run
/// # use sim_io::simulation::Simulation;
/// use sim_process::{Container, Image};
///
/// let database = Container::new(&Image::find("postgres:16")?).env("POSTGRES_PASSWORD", "secret");
/// Simulation::new("orders").processes(1, move |_| database.run());
/// # Ok::<(), sim_process::ImageError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Container {
    image: Image,
    entrypoint: Option<Vec<String>>,
    command: Option<Vec<String>>,
    variables: OrderedMap<String, String>,
    folder: String,
    user: String,
}

fn strings(words: impl IntoIterator<Item: Into<String>>) -> Vec<String> {
    words.into_iter().map(Into::into).collect()
}

fn failing(error: String) -> Process {
    super::process(move || Err::<(), _>(error))
}

impl Container {
    /// Takes all settings from `image`.
    pub fn new(image: &Image) -> Self {
        let config = image.config();
        let default = [("PATH".to_owned(), DEFAULT_PATH.to_owned())];
        let mut variables = OrderedMap::new();
        for (name, value) in default.iter().chain(&config.env) {
            variables.insert(name.clone(), value.clone());
        }
        let folder = config.working_dir.clone().unwrap_or_default();
        let user = config.user.clone().unwrap_or_default();
        Self { image: image.clone(), entrypoint: None, command: None, variables, folder, user }
    }

    /// Replaces the image's `ENTRYPOINT`, and drops its `CMD`. Without words, the command names the program.
    #[must_use]
    pub fn entrypoint(mut self, words: impl IntoIterator<Item: Into<String>>) -> Self {
        self.entrypoint = Some(strings(words));
        self
    }

    /// Replaces the image's `CMD`: the words that follow the entrypoint.
    #[must_use]
    pub fn command(mut self, words: impl IntoIterator<Item: Into<String>>) -> Self {
        self.command = Some(strings(words));
        self
    }

    /// Sets an environment variable, in addition to the image's `ENV`.
    #[must_use]
    pub fn env(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.variables.insert(name.into(), value.into());
        self
    }

    /// Removes an environment variable of the image.
    #[must_use]
    pub fn env_remove(mut self, name: &str) -> Self {
        self.variables.remove(name);
        self
    }

    /// Replaces the image's `WORKDIR`. The folder is created if it is missing.
    #[must_use]
    pub fn current_dir(mut self, path: impl Into<String>) -> Self {
        self.folder = path.into();
        self
    }

    /// Replaces the image's `USER`, in the form that [`Process::user`] takes. Without either, programs run as root.
    #[must_use]
    pub fn user(mut self, user: impl Into<String>) -> Self {
        self.user = user.into();
        self
    }

    /// The program and arguments that [`run`](Self::run) starts.
    #[doc(hidden)]
    pub fn words(&self) -> Vec<String> {
        let config = self.image.config();
        let (entrypoint, default): (&[String], &[String]) = match &self.entrypoint {
            // `--entrypoint ""` is the usual way to have none.
            Some(words) if *words == [""] => (&[], &[]),
            Some(words) => (words, &[]),
            None => (&config.entrypoint, &config.cmd),
        };
        let command = self.command.as_deref().filter(|words| !words.is_empty()).unwrap_or(default);
        [entrypoint, command].concat()
    }

    /// Runs the entrypoint with the command, as `docker run` does. The node fails if there is neither.
    ///
    /// The program is [process 1](Process::process_one), and has the image's [stop signal](Process::stop_signal). Each start
    /// has free ports, empty shared memory, and process ids that begin again.
    pub fn run(&self) -> Process {
        let process = self.process(&self.words()).process_one();
        let Some(name) = &self.image.config().stop_signal else { return process };
        match signal_number(name) {
            Some(signal) => process.stop_signal(signal),
            None => failing(format!("the image has the unknown stop signal `{}`", name.escape_debug())),
        }
    }

    /// Runs another program of the image with the same settings, as `docker exec` does, such as a health check or a client.
    pub fn exec(&self, words: impl IntoIterator<Item: Into<String>>) -> Process {
        self.process(&strings(words))
    }

    fn process(&self, words: &[String]) -> Process {
        let Some((program, arguments)) = words.split_first() else {
            return failing("the container has no command".to_owned());
        };
        let mut command = Command::new(program);
        command.args(arguments).envs(self.variables.iter()).current_dir(Path::new("/").join(&self.folder));
        let mut process = super::exec(&mut command).user(self.user.clone());
        process.settings.files.image = Some(self.image.clone());
        process
    }
}

#[doc(hidden)]
impl Process {
    /// Sets the namespaces that this start of a container takes over from the last one.
    #[must_use]
    pub fn keeps(mut self, namespaces: KeptNamespaces) -> Self {
        self.settings.kept_namespaces = namespaces;
        self
    }

    /// Has `server` answer at 127.0.0.11:53 until the node goes down, and names it in `/etc/resolv.conf`.
    #[must_use]
    pub fn name_server(mut self, server: NameServer) -> Self {
        self.settings.files.name_server = Some(server);
        self
    }

    /// Makes `program` an executable file at the absolute `path`, until the node goes down. Its folder does not list it.
    #[must_use]
    pub fn built_in(mut self, path: &'static str, program: BuiltIn) -> Self {
        self.settings.files.built_in = Some((path, program));
        self
    }

    /// [`Process::initial_folder`], but it hides what an image has at `path`.
    #[must_use]
    pub fn initial_empty_folder(mut self, path: impl Into<PathBuf>) -> Self {
        self.settings.files.initial.push((path.into(), Source::EmptyFolder));
        self
    }
}
