//! The flags that choose the files of a cluster, and change it.

use std::collections::BTreeSet;
use std::ffi::OsStr;
use std::path::{Path, PathBuf};

use clap::builder::{PathBufValueParser, TypedValueParser};
use clap::parser::ValueSource;
use clap::{Arg, Args, Command};
use faultrun_common::assignment;

pub(super) const DEFAULT_FILE: &str = "cluster.yaml";

/// The files, and changes to them. They are part of every timeline.
#[derive(Args, Clone, PartialEq, Eq, PartialOrd, Ord, Default, Debug)]
pub(crate) struct ClusterFlags {
    /// The cluster file; further ones are merged into it. Without `cluster.yaml`, the default is Compose's: `compose.yaml` and its
    /// override file.
    #[arg(short, long, value_name = "FILE", default_value = DEFAULT_FILE, value_parser = FileNameParser)]
    pub(super) file: Vec<FileName>,
    /// Faults in place of those in the file, for example `kill,partitions`, `no_power_off` or `none`.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    pub(super) faults: Vec<String>,
    /// Set a variable of the file, also one that a timeline file records.
    #[arg(long, value_name = "NAME=VALUE", value_parser = assignment)]
    pub(super) set: Vec<(String, String)>,
    /// Look for programs in FOLDER first, for example to test another version of a server. It replaces the folders that a timeline
    /// file records.
    #[arg(long, value_name = "FOLDER")]
    pub(super) path: Vec<PathBuf>,
    /// Also start the services that have NAME in their `profiles`; `*` starts all.
    #[arg(long, value_name = "NAME")]
    pub(super) profile: Vec<String>,
    /// Upgrade SERVICE to IMAGE in each run, together with the other services that have its image.
    #[arg(long, value_name = "SERVICE=IMAGE", value_parser = upgrade)]
    pub(super) upgrade: Vec<(String, String)>,
    /// For a timeline file: the names of the images that it has used.
    #[arg(skip)]
    pub(crate) recorded_images: Option<BTreeSet<String>>,
    /// And of those in whose place it has used programs of this machine.
    #[arg(skip)]
    pub(crate) replaced_images: BTreeSet<String>,
}

/// Those of [`ClusterFlags`] that decide which images a cluster has.
#[derive(Args, Clone, Debug)]
pub(crate) struct ProjectFlags {
    /// The cluster file, as for `campaign`.
    #[arg(short, long, value_name = "FILE", default_value = DEFAULT_FILE, value_parser = FileNameParser)]
    file: Vec<FileName>,
    /// Set a variable of the file.
    #[arg(long, value_name = "NAME=VALUE", value_parser = assignment)]
    set: Vec<(String, String)>,
    /// Include the services that have NAME in their `profiles`; `*` includes all.
    #[arg(long, value_name = "NAME")]
    profile: Vec<String>,
    /// Include the image of an upgrade.
    #[arg(long, value_name = "SERVICE=IMAGE", value_parser = upgrade)]
    upgrade: Vec<(String, String)>,
}

impl From<ProjectFlags> for ClusterFlags {
    fn from(ProjectFlags { file, set, profile, upgrade }: ProjectFlags) -> Self {
        Self { file, set, profile, upgrade, ..Self::default() }
    }
}

impl ClusterFlags {
    pub(super) fn has_no_upgrade(&self) -> bool {
        self.faults.iter().any(|name| name == "no_upgrade")
    }

    /// The command that gets the images of this cluster.
    pub(crate) fn pull_command(&self) -> String {
        let files = self
            .file
            .iter()
            .filter_map(FileName::named)
            .map(|file| ["-f".to_owned(), file.display().to_string()]);
        let variables = self.set.iter().map(|(name, value)| ["--set".to_owned(), format!("{name}={value}")]);
        let profiles = self.profile.iter().map(|name| ["--profile".to_owned(), name.clone()]);
        let upgrades =
            self.upgrade.iter().map(|(name, image)| ["--upgrade".to_owned(), format!("{name}={image}")]);
        let flags: Vec<_> = files.chain(variables).chain(profiles).chain(upgrades).flatten().collect();
        sim_runtime::shell::line(["faultrun", "pull"].into_iter().chain(flags.iter().map(String::as_str)))
    }
}

impl ClusterFlags {
    pub(crate) fn of(files: &[&Path]) -> Self {
        Self { file: files.iter().map(|file| FileName::Named(file.into())).collect(), ..Self::default() }
    }
}

/// A file that is named must exist, even if it has the default name.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum FileName {
    Default,
    Named(PathBuf),
}

impl FileName {
    pub(super) fn named(&self) -> Option<&Path> {
        match self {
            Self::Default => None,
            Self::Named(path) => Some(path),
        }
    }
}

#[derive(Clone)]
struct FileNameParser;

impl TypedValueParser for FileNameParser {
    type Value = FileName;

    fn parse_ref(
        &self,
        command: &Command,
        arg: Option<&Arg>,
        value: &OsStr,
    ) -> Result<FileName, clap::Error> {
        PathBufValueParser::new().parse_ref(command, arg, value).map(FileName::Named)
    }

    fn parse_ref_(
        &self,
        command: &Command,
        arg: Option<&Arg>,
        value: &OsStr,
        source: ValueSource,
    ) -> Result<FileName, clap::Error> {
        if source == ValueSource::DefaultValue {
            Ok(FileName::Default)
        } else {
            self.parse_ref(command, arg, value)
        }
    }
}

fn upgrade(text: &str) -> Result<(String, String), &'static str> {
    assignment(text)
        .ok()
        .filter(|(_, image)| !image.is_empty())
        .ok_or("expected SERVICE=IMAGE, as in web=shop:2")
}
