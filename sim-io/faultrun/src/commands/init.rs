//! `init`: drafts HTTP requests or a client beside a Compose file, or else a working example.

use std::fs::{self, File};
use std::io::Write;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use sim_cli::internal::files::resolved;
use sim_cli::internal::out::{Out, escaped};
use sim_cli::internal::{Error, Status, say};
use sim_runtime::words::counted;

use super::scaffold::{self, Language, Learned, Scaffold};
use crate::faults::Pilots;
use crate::file::{self, ClusterFlags, Outline};
use crate::setup::Subject;

const CLUSTER_FILE: &str = "cluster.yaml";
const IF_TAKEN: &str = "rename it, or write an example to a new folder: faultrun init example";

#[derive(ValueEnum, Copy, Clone, Debug)]
enum Example {
    /// A replicated set in Python, with a bug
    Store,
    Etcd,
    Nats,
    /// A web service and a worker with PostgreSQL and Redis, with a bug
    Orders,
    Postgres,
    RedisSentinel,
    Zookeeper,
}

macro_rules! files {
    ($folder:literal: $($name:literal),*) => {
        &[$(($name, include_str!(concat!("../../examples/", $folder, "/", $name)))),*]
    };
}

impl Example {
    fn files(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::Store => files!("store": "cluster.yaml", "client.py", "server.py"),
            Self::Etcd => files!("etcd": "cluster.yaml", "client.py"),
            Self::Nats => files!("nats": "cluster.yaml", "client.py"),
            Self::Orders => files!("orders": "cluster.yaml", "client.py", "stores.py", "web.py", "worker.py"),
            Self::Postgres => files!("postgres": "cluster.yaml", "client.py"),
            Self::RedisSentinel => files!("redis-sentinel": "cluster.yaml", "client.py"),
            Self::Zookeeper => files!("zookeeper": "cluster.yaml", "client.py"),
        }
    }
}

#[derive(Args, Clone, Debug)]
pub(crate) struct InitArgs {
    /// The folder for its files; it is created if it does not exist.
    #[arg(default_value = ".")]
    folder: PathBuf,
    /// Write this example, also beside a Compose file. Its cluster file names the packages that it needs [default: store]
    #[arg(long, value_enum)]
    example: Option<Example>,
    /// Beside a Compose file: write a client in this language. With only --workload, it is that of the project's files, or else Python.
    #[arg(long, value_enum, conflicts_with = "example")]
    language: Option<Language>,
    /// Beside a Compose file: write a client, as --language does, for this workload [default: set]
    #[arg(long, value_parser = scaffold::workload_parser(), conflicts_with = "example")]
    workload: Option<String>,
}

impl InitArgs {
    pub(crate) fn run(&self, out: &mut Out) -> Result<Status, Error> {
        let outline = match self.example {
            Some(_) => None,
            None => Outline::of_folder(&resolved(&self.folder)).map_err(Error::of_program)?,
        };
        match outline {
            Some(outline) => self.write_scaffold(&outline, out)?,
            None if self.language.is_some() || self.workload.is_some() => {
                return Err(Error::new(format!(
                    "`--language` and `--workload` need a Compose file, and {} has none",
                    self.folder.display()
                ))
                .with_help("name the folder of your compose.yaml, or leave them out to get an example"));
            }
            None => {
                let files = self.example.unwrap_or(Example::Store).files();
                self.write(files, "name a new folder: faultrun init example", out)?;
                say!(out, "next: faultrun campaign{}", escaped(&self.file_flag()));
            }
        }
        Ok(Status::Clean)
    }

    fn write_scaffold(&self, outline: &Outline, out: &mut Out) -> Result<(), Error> {
        let scaffold =
            Scaffold::new(outline, self.language, self.workload.as_deref()).map_err(Error::of_program)?;
        if self.language.is_none() && self.workload.is_none() {
            return self.write_requests(&scaffold, out);
        }

        let client = scaffold.client_file();
        let flag = self.file_flag();
        self.write(&[(CLUSTER_FILE, &scaffold.section()), (client, &scaffold.client())], IF_TAKEN, out)?;
        say!(
            out,
            "next: fill in the places marked FILL IN in {}",
            escaped(&self.shown(client).display().to_string())
        );
        if let Some(command) = scaffold.build_command() {
            say!(out, "then, beside {CLUSTER_FILE}: {command}");
        }
        say!(out, "then: faultrun pull{0} && faultrun campaign{0}", escaped(&flag));
        Ok(())
    }

    /// Writes a draft, and starts the project with it. If that finds data to check, its requests replace those of the draft.
    #[expect(clippy::disallowed_methods, reason = "the project is a real folder")]
    fn write_requests(&self, scaffold: &Scaffold<'_>, out: &mut Out) -> Result<(), Error> {
        let path = self.folder.join(CLUSTER_FILE);
        let draft = scaffold.http_section(None);
        let is_unchanged = || fs::read_to_string(&path).is_ok_and(|text| text == draft);
        if !is_unchanged() {
            self.write(&[(CLUSTER_FILE, &draft)], IF_TAKEN, out)?;
        }

        let flag = escaped(&self.file_flag()).to_string();
        say!(out, "starting the project in the simulation, to learn its requests");
        match learn(&path) {
            // The user may have begun to edit the file meanwhile.
            Ok(Some(learned)) if is_unchanged() => {
                let text = scaffold.http_section(Some(&learned));
                fs::write(&path, text).map_err(|error| Error::Write(path.clone(), error))?;
                let subject = match learned.collections() {
                    0 => "an account".to_owned(),
                    count => counted(count as u64, "collection"),
                };
                say!(out, "{CLUSTER_FILE} has the requests for {subject}, as comments that you can edit");
                say!(out, "next: faultrun campaign{flag}");
            }
            Ok(_) => {
                say!(out, "found no data to check");
                say!(out, "next: faultrun campaign{flag}");
                say!(
                    out,
                    "then: for what it has not checked, complete the lines of {CLUSTER_FILE} that are comments"
                );
            }
            Err(Obstacle::Files(why)) => {
                say!(out, "it cannot start yet: {}", escaped(why.lines().next().unwrap_or_default()));
                say!(out, "next: faultrun pull{flag} && faultrun campaign{flag}");
                say!(
                    out,
                    "then: run this command again, or complete the lines of {CLUSTER_FILE} that are comments"
                );
            }
            Err(Obstacle::Start) => {
                say!(out, "it does not work in the simulation yet");
                say!(out, "next, to see why: faultrun campaign{flag}");
                say!(out, "then: run this command again");
            }
        }
        say!(out, "for other protocols than HTTP, remove that file, and run: faultrun init --workload set");
        Ok(())
    }

    /// Writes the files, unless one of them exists.
    fn write(&self, files: &[(&str, &str)], help: &str, out: &mut Out) -> Result<(), Error> {
        let folder = resolved(&self.folder);
        // A file in a folder of its own needs a new one.
        let mut entries = files.iter().filter_map(|(name, _)| name.split('/').next());
        if let Some(taken) = entries.find(|entry| folder.join(entry).symlink_metadata().is_ok()) {
            return Err(
                Error::new(format!("{} exists already", self.folder.join(taken).display())).with_help(help)
            );
        }
        for (name, text) in files {
            let path = self.folder.join(name);
            let parent = path.parent().unwrap_or(&self.folder);
            fs::create_dir_all(parent).map_err(|error| Error::Write(parent.to_owned(), error))?;
            let written = File::create_new(&path).and_then(|mut file| file.write_all(text.as_bytes()));
            written.map_err(|error| Error::Write(path.clone(), error))?;
            say!(out, "wrote {}", escaped(&self.shown(name).display().to_string()));
        }
        Ok(())
    }

    fn shown(&self, name: &str) -> PathBuf {
        let path = self.folder.join(name);
        path.strip_prefix(".").unwrap_or(&path).to_owned()
    }

    /// The flag with which other commands find the cluster file.
    fn file_flag(&self) -> String {
        if self.folder == Path::new(".") {
            return String::new();
        }
        format!(" -f {}", sim_runtime::shell::word(&self.folder.join(CLUSTER_FILE).display().to_string()))
    }
}

/// Why nothing was learned.
enum Obstacle {
    /// An image or a program is missing, a file is invalid, or this machine cannot run nodes.
    Files(String),
    Start,
}

/// Makes the first start and the pilot run of the cluster in `path`.
fn learn(path: &Path) -> Result<Option<Learned>, Obstacle> {
    sim_process::check_machine().map_err(Obstacle::Files)?;
    let cluster = file::load(&ClusterFlags::of(&[path])).map_err(Obstacle::Files)?;

    let subject = Subject::new(cluster).map_err(|_| Obstacle::Start)?;
    subject.pace().map_err(|_| Obstacle::Start)?;
    Ok(Learned::of(&subject.completed().cluster.plan))
}
