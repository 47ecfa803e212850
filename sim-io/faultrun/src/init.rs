//! `init`: writes a working example.
#![expect(clippy::disallowed_methods, reason = "the example is for the real disk")]

use std::fs;
use std::path::{Path, PathBuf};

use clap::{Args, ValueEnum};
use sim_cli::files::resolved;
use sim_cli::out::{Out, escaped};
use sim_cli::{Error, Status, say};

#[derive(ValueEnum, Copy, Clone, Debug)]
enum Example {
    /// A replicated set in Python, with a bug
    Store,
    Etcd,
    Nats,
    Postgres,
    RedisSentinel,
    Zookeeper,
}

macro_rules! files {
    ($folder:literal: $($name:literal),*) => {
        &[$(($name, include_str!(concat!("../examples/", $folder, "/", $name)))),*]
    };
}

impl Example {
    fn files(self) -> &'static [(&'static str, &'static str)] {
        match self {
            Self::Store => files!("store": "cluster.yaml", "client.py", "server.py"),
            Self::Etcd => files!("etcd": "cluster.yaml", "client.py"),
            Self::Nats => files!("nats": "cluster.yaml", "client.py"),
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
    /// The example. Its cluster file names the packages that it needs.
    #[arg(long, value_enum, default_value_t = Example::Store)]
    example: Example,
}

impl InitArgs {
    pub(crate) fn run(&self, out: &mut Out) -> Result<Status, Error> {
        let files: Vec<_> =
            self.example.files().iter().map(|(name, text)| (self.folder.join(name), text)).collect();
        let folder = resolved(&self.folder);
        let exists =
            |path: &Path| folder.join(path.file_name().unwrap_or_default()).symlink_metadata().is_ok();
        if let Some((taken, _)) = files.iter().find(|(path, _)| exists(path)) {
            return Err(Error::Other(format!(
                "{} exists already\nhelp: name a new folder: faultrun init example",
                taken.display()
            )));
        }
        fs::create_dir_all(&self.folder).map_err(|error| Error::Write(self.folder.clone(), error))?;
        for (path, text) in &files {
            fs::write(path, text).map_err(|error| Error::Write(path.clone(), error))?;
            say!(out, "wrote {}", escaped(&path.strip_prefix(".").unwrap_or(path).display().to_string()));
        }
        let file = files[0].0.display().to_string();
        let flag = if self.folder == Path::new(".") {
            String::new()
        } else {
            format!(" -f {}", shlex::try_quote(&file).unwrap_or_default())
        };
        say!(out, "next: faultrun campaign{}", escaped(&flag));
        Ok(Status::Clean)
    }
}
