//! A cluster as its file describes it, with every name resolved.
//!
//! Not here: reading the file (`file`), addresses and names (`network`), and anything that changes in a run (`services`).

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

pub(crate) use faultrun_common::{Environment, Words};
use faultrun_http::plan::Http;
pub(crate) use faultrun_http::plan::request::braced_words;
use sim_images::Image;
use sim_io::{FaultKind, NodeId};
use sim_runtime::secrets::Secrets;
use sim_world::net::posix::Attachment;

use super::faults::{Fault, Faults, ROLLBACK, UPGRADE};
use super::network::Connections;
use super::template::Template;
use super::workload::Workload;

/// Where every node finds the folder of the cluster file.
pub(crate) const CLUSTER_FOLDER: &str = "/cluster";

/// The placeholder for the host that a client is given.
pub(crate) const SERVER: &str = "{server}";

#[derive(Debug)]
pub(crate) struct Cluster {
    /// The first of its files, which notes refer to.
    pub(crate) file: PathBuf,
    /// The real folder of that file.
    pub(crate) folder: PathBuf,
    /// The name of the Compose project, for reports.
    pub(crate) project: String,
    pub(crate) services: Vec<Service>,
    /// Nodes 1 to n.
    pub(crate) hosts: Vec<Host>,
    /// The addresses of hosts and clients.
    pub(crate) attachments: Arc<[Attachment]>,
    pub(crate) names: Arc<super::names::Names>,
    pub(crate) test: Test,
    /// The images of hosts and clients, by their names in the file.
    pub(crate) images: BTreeMap<String, Image>,
    /// Real files and folders that the nodes without an image can read.
    pub(crate) readable: BTreeSet<PathBuf>,
    /// The real files that runs are known to depend on.
    pub(crate) inputs: BTreeSet<PathBuf>,
    /// The inputs that may hold secrets: env files, the files of `secrets`, and variables of the environment as `$NAME`.
    pub(crate) secrets: BTreeSet<PathBuf>,
    /// The values that reports must not show.
    pub(crate) masked: Secrets,
    /// Whether the shell or `--set` has given it a secret. No file of the project has that, so the cache must not either.
    pub(crate) has_outer_secret: bool,
    /// Remarks on keys and variables, for the user.
    pub(crate) notes: Vec<String>,
}

/// The index of a service.
pub(crate) type ServiceId = usize;

#[derive(Default, Debug)]
pub(crate) struct Service {
    pub(crate) name: String,
    /// `None`: its programs come from this machine.
    pub(crate) image: Option<Image>,
    /// Says that they take the place of an image.
    pub(crate) warning: Option<String>,
    /// The part of the image's entrypoint and command that precedes `command`. It has no placeholders.
    pub(crate) words_of_image: Vec<String>,
    /// The entrypoint and command of the file. It can be empty if the image has them.
    pub(crate) command: Words,
    /// In addition to that of the image.
    pub(crate) environment: Environment,
    /// The names without a value, which remove a variable of the image.
    pub(crate) unset: Vec<String>,
    pub(crate) working_dir: PathBuf,
    /// `None`: that of the image, or else the usual one of a node.
    pub(crate) user: Option<String>,
    pub(crate) groups: Vec<String>,
    /// `None`: that of the image, or else SIGTERM.
    pub(crate) stop_signal: Option<i32>,
    pub(crate) has_init: bool,
    /// Its shared memory is that of the machine, and outlasts its container.
    pub(crate) has_host_ipc: bool,
    pub(crate) keeps_input_open: bool,
    pub(crate) post_start: Vec<Hook>,
    pub(crate) volumes: Vec<Volume>,
    pub(crate) health: Option<HealthCheck>,
    /// The TCP ports in the container that `ports` publishes.
    pub(crate) published: Vec<RangeInclusive<u16>>,
    pub(crate) depends_on: Vec<(ServiceId, Condition)>,
    /// The dependencies whose upgrade restarts it: those with `restart: true`.
    pub(crate) restarts_with: Vec<ServiceId>,
    pub(crate) replicas: u16,
    pub(crate) restart: Restart,
    pub(crate) stop_grace: Option<Duration>,
    pub(crate) hostname: Option<String>,
    pub(crate) connections: Connections,
    /// Its `profiles` are off, so only an operator command starts it.
    pub(crate) is_spare: bool,
    /// Its new version. That has only what a launch needs.
    pub(crate) upgraded: Option<Box<Service>>,
}

#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Version {
    Old,
    New,
}

impl Version {
    /// The name of a deploy of it, and of its fault.
    pub(crate) fn deploy(self) -> &'static str {
        if self == Self::New { UPGRADE } else { ROLLBACK }
    }
}

impl Service {
    /// Its name without a final number. `etcd1` and `etcd-2` do the same job.
    pub(crate) fn family(&self) -> &str {
        self.name.trim_end_matches(|end: char| end.is_ascii_digit()).trim_end_matches(['-', '_', '.'])
    }

    pub(crate) fn in_version(&self, version: Option<Version>) -> &Self {
        self.upgraded.as_deref().filter(|_| version == Some(Version::New)).unwrap_or(self)
    }

    /// False for a spare that never starts and could not.
    pub(crate) fn has_program(&self) -> bool {
        !self.words_of_image.is_empty() || !self.command.is_empty()
    }
}

/// A command that runs beside the program of a service, with these settings in place of the service's.
#[derive(Debug)]
pub(crate) struct Hook {
    pub(crate) command: Words,
    pub(crate) user: Option<String>,
    pub(crate) working_dir: Option<PathBuf>,
    pub(crate) environment: Environment,
}

#[derive(Clone, Debug)]
pub(crate) struct Volume {
    pub(crate) contents: Contents,
    pub(crate) target: PathBuf,
    pub(crate) storage: Storage,
    /// Of a real file or folder on the host's own disk, it counts only with an image.
    pub(crate) is_read_only: bool,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Storage {
    /// The disk of the host.
    Own,
    /// A file system of the host alone, which outlasts its container.
    Separate,
    /// One file system for all hosts that mount it.
    Shared(Share),
    Memory(Memory),
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Share {
    pub(crate) name: String,
    /// The part of it that is mounted, as a relative path.
    pub(crate) folder: PathBuf,
    pub(crate) is_read_only: bool,
}

/// The options of a tmpfs.
#[derive(Copy, Clone, PartialEq, Eq, Default, Debug)]
pub(crate) struct Memory {
    pub(crate) size_bytes: Option<u64>,
    pub(crate) mode: Option<u32>,
    /// A user and a group.
    pub(crate) owner: Option<(u32, u32)>,
}

/// What a volume, secret or config holds at the first start.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) enum Contents {
    /// An empty folder.
    Empty,
    /// A folder with the files that the image has there, if any.
    OfImage,
    /// A copy of a real file or folder.
    Real(PathBuf),
    /// A file with this text.
    Text(String),
}

#[derive(Debug)]
pub(crate) struct HealthCheck {
    pub(crate) test: Words,
    /// Whether `test` comes from the image, and so has no placeholders.
    pub(crate) is_of_image: bool,
    /// The pause between the checks of a first start. It can be shorter than Docker's.
    pub(crate) poll: Duration,
    /// Docker's pause between checks.
    pub(crate) interval: Duration,
    pub(crate) timeout: Duration,
    /// So many failures in a row make a host unhealthy.
    pub(crate) retries: u32,
    /// Failures in this time after a start do not count.
    pub(crate) start_period: Duration,
}

/// What a service waits for in another.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum Condition {
    Started,
    Healthy,
    Completed,
}

/// What follows a program's own exit.
#[derive(Copy, Clone, PartialEq, Eq, Default, Debug)]
pub(crate) enum Restart {
    #[default]
    Never,
    /// After a status other than 0, at most so many times.
    OnFailure(Option<u16>),
    Always,
}

#[derive(Debug)]
pub(crate) struct Host {
    pub(crate) node: NodeId,
    pub(crate) name: String,
    pub(crate) service: ServiceId,
    /// Among the replicas of its service, from 1.
    pub(crate) index: u16,
}

/// The contents of `x-faultrun`.
#[derive(Debug)]
pub(crate) struct Test {
    pub(crate) load: Load,
    pub(crate) clients: u16,
    /// Of each client in a run.
    pub(crate) operations: u16,
    /// The file sets that number, so no seed has fewer.
    pub(crate) has_fixed_operations: bool,
    /// The hosts that clients are given.
    pub(crate) servers: Vec<NodeId>,
    /// Of client, set-up and check.
    pub(crate) environment: Environment,
    /// Of client, set-up and check. `None`: their programs come from this machine.
    pub(crate) image: Option<Image>,
    /// Real files and folders that all nodes can read.
    pub(crate) reads: Vec<PathBuf>,
    pub(crate) setup: Option<Words>,
    pub(crate) check: Option<Words>,
    pub(crate) known: Vec<String>,
    pub(crate) faults: Faults,
    pub(crate) operator: Vec<OperatorCommand>,
    pub(crate) prepare: Vec<(ServiceId, Words)>,
    /// `None`: see [`Cluster::wants_installation`].
    pub(crate) first_starts: Option<FirstStarts>,
    /// The plain commands under `upgrade`.
    pub(crate) upgrades: Vec<(ServiceId, Words)>,
    /// Whether the command line has `--upgrade`.
    pub(crate) is_upgrade_requested: bool,
    pub(crate) is_journalled: bool,
    pub(crate) is_fast: bool,
    /// Whether placeholders are replaced on hosts. On clients, they always are.
    pub(crate) fills_on_hosts: bool,
    pub(crate) date: Option<(i32, u32, u32)>,
    pub(crate) duration: Option<Duration>,
    pub(crate) settle: Option<Duration>,
    pub(crate) operation_timeout: Duration,
    /// Whether a call need not return after `operation_timeout`.
    pub(crate) allows_hanging_calls: bool,
    pub(crate) max_latency: Option<Duration>,
    pub(crate) start_timeout: Duration,
    /// For each step of the load after the faults.
    pub(crate) recovery_timeout: Duration,
    /// The same key for the services. Its default does not depend on the load.
    pub(crate) health_timeout: Duration,
}

/// What uses the services in a run.
#[derive(Debug)]
pub(crate) enum Load {
    None,
    Http(Box<Http>),
    /// A command that may fail during the faults, and must pass afterwards.
    Tests(Words),
    Templates(Vec<Template>),
    /// The exit status of each client decides.
    Program(Vec<Client>),
    Workload(Vec<Client>, Workload),
}

impl Load {
    pub(crate) fn programs(&self) -> &[Client] {
        if let Self::Program(programs) | Self::Workload(programs, _) = self { programs } else { &[] }
    }

    pub(crate) fn has_client(&self) -> bool {
        !self.programs().is_empty()
    }

    /// Whether the pilot run decides what it does.
    pub(crate) fn learns(&self) -> bool {
        matches!(self, Self::Http(_) | Self::Tests(_))
    }

    pub(crate) fn workload(&self) -> Option<Workload> {
        if let Self::Workload(_, workload) = self { Some(*workload) } else { None }
    }

    pub(crate) fn templates(&self) -> &[Template] {
        if let Self::Templates(templates) = self { templates } else { &[] }
    }
}

/// The program of a client node. The nodes take the entries of [`Load::programs`] in turn.
#[derive(Clone, Debug)]
pub(crate) struct Client {
    /// Its key, if `client` is a mapping.
    pub(crate) kind: Option<String>,
    pub(crate) command: Words,
}

/// Which runs begin with the saved installation.
#[derive(Copy, Clone, PartialEq, Eq, Debug)]
pub(crate) enum FirstStarts {
    /// Most.
    Mixed,
    /// All.
    Saved,
    /// None.
    Fresh,
}

/// A command that runs on a host, as a fault.
#[derive(Debug)]
pub(crate) struct OperatorCommand {
    pub(crate) name: String,
    pub(crate) command: Words,
    /// `None`: on any host.
    pub(crate) service: Option<ServiceId>,
    /// A spare service that starts when the command has succeeded.
    pub(crate) starts: Option<ServiceId>,
    /// `None`: about as often as other faults.
    pub(crate) per_run: Option<f64>,
}

impl Cluster {
    /// `None` for a client.
    pub(crate) fn host(&self, node: NodeId) -> Option<&Host> {
        self.hosts.get(node.index().checked_sub(1)?)
    }

    pub(crate) fn service_of(&self, host: &Host) -> &Service {
        &self.services[host.service]
    }

    pub(crate) fn hosts_of(&self, service: ServiceId) -> impl Iterator<Item = &Host> {
        self.hosts.iter().filter(move |host| host.service == service)
    }

    /// The hosts of the services that have a new version.
    pub(crate) fn upgraded_hosts(&self) -> impl Iterator<Item = &Host> {
        self.hosts.iter().filter(|host| self.service_of(host).upgraded.is_some())
    }

    /// Whether seeds deploy those versions.
    pub(crate) fn has_deploys(&self) -> bool {
        self.upgraded_hosts().next().is_some() && self.test.faults.has(&Fault::Own(UPGRADE.to_owned()))
    }

    /// Whether seeds may run another version: by a deploy, or by a plain command under `upgrade`.
    pub(crate) fn has_upgrades(&self) -> bool {
        let has_commands = !self.test.upgrades.is_empty();
        self.has_deploys() || has_commands && self.test.faults.has(&Fault::Own(UPGRADE.to_owned()))
    }

    /// Whether any service waits for this `condition` of `service`.
    pub(crate) fn awaits(&self, service: ServiceId, condition: Condition) -> bool {
        self.services.iter().any(|other| other.depends_on.contains(&(service, condition)))
    }

    /// Those that it depends on, also through others.
    pub(crate) fn dependencies_of(&self, service: ServiceId) -> BTreeSet<ServiceId> {
        let (mut all, mut open) = (BTreeSet::new(), vec![service]);
        while let Some(next) = open.pop() {
            open.extend(
                self.services[next].depends_on.iter().map(|(on, _)| *on).filter(|on| all.insert(*on)),
            );
        }
        all
    }

    /// The hosts that a fault of this `kind` may strike.
    pub(crate) fn targets_of(&self, kind: FaultKind) -> Vec<NodeId> {
        let may_strike = |host: &&Host| self.test.faults.strikes(&Fault::Kind(kind), host.service);
        self.hosts.iter().filter(may_strike).map(|host| host.node).collect()
    }

    /// The number of a client, from 1.
    pub(crate) fn client_number(&self, client: NodeId) -> u16 {
        client.0 - self.hosts.len() as u16
    }

    pub(crate) fn name_of(&self, node: NodeId) -> String {
        match self.host(node) {
            Some(host) => host.name.clone(),
            None => client_name(self.client_number(node)),
        }
    }

    /// The host that a client is given.
    pub(crate) fn server_of(&self, client: NodeId) -> NodeId {
        self.test.servers[usize::from(self.client_number(client) - 1) % self.test.servers.len()]
    }

    /// The program of a client, in a cluster that has any.
    pub(crate) fn program_of(&self, client: NodeId) -> &Client {
        let programs = self.test.load.programs();
        &programs[usize::from(self.client_number(client) - 1) % programs.len()]
    }

    /// `text`, followed by the kind of the client if the file names kinds.
    pub(crate) fn with_kind(&self, text: &str, client: NodeId) -> String {
        let kind = self.test.load.programs().first().and_then(|_| self.program_of(client).kind.as_ref());
        kind.map_or_else(|| text.to_owned(), |kind| format!("{text} ({kind})"))
    }

    /// The name of a client in the evidence of a failure.
    pub(crate) fn client_title(&self, client: NodeId) -> String {
        self.with_kind(&self.name_of(client), client)
    }

    /// Whether the program of a client learns which host it is given.
    pub(crate) fn gives_server_to(&self, client: NodeId) -> bool {
        self.program_of(client)
            .command
            .iter()
            .chain(self.test.environment.values())
            .flat_map(|text| braced_words(text))
            .any(|(_, word)| word == SERVER)
    }

    /// Replaces the placeholders in `text`, for `node`. Other braces stay, since commands contain JSON and shell code.
    pub(crate) fn fill(&self, text: &str, node: NodeId) -> String {
        if !self.test.fills_on_hosts && self.host(node).is_some() {
            return text.to_owned();
        }
        let list = |nodes: &mut dyn Iterator<Item = NodeId>| {
            nodes.map(|node| self.name_of(node)).collect::<Vec<_>>().join(",")
        };
        let mut values = vec![
            ("{host}", self.name_of(node)),
            ("{ip}", self.address_of(node).to_string()),
            ("{servers}", list(&mut self.test.servers.iter().copied())),
        ];
        values.extend(match self.host(node) {
            Some(host) => [
                ("{index}", host.index.to_string()),
                ("{hosts}", list(&mut self.hosts_of(host.service).map(|host| host.node))),
            ],
            None => [
                ("{index}", self.client_number(node).to_string()),
                (SERVER, self.name_of(self.server_of(node))),
            ],
        });
        replace_placeholders(text, &values)
    }
}

pub(super) fn client_name(number: u16) -> String {
    format!("client-{number}")
}

pub(crate) fn replace_placeholders(text: &str, values: &[(&str, String)]) -> String {
    let (mut filled, mut copied) = (String::new(), 0);
    for (start, braced) in braced_words(text) {
        if let Some((_, value)) = values.iter().find(|(placeholder, _)| *placeholder == braced) {
            filled.extend([&text[copied..start], value]);
            copied = start + braced.len();
        }
    }
    filled + &text[copied..]
}
