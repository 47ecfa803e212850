//! A command of the cluster file as a process of the current node.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use faultrun_common::status::explained;
use sim_images::Image;
use sim_io::NodeId;
use sim_io::net::Net;
use sim_process::engine::KeptNamespaces;
use sim_process::{Container, Explanation, HOME, Process, ProcessError, Tmpfs};
use sim_runtime::Handle;
use sim_runtime::counter::Counter;
use sim_runtime::rng::Stream;

use super::engine::Engine;
use super::{Services, antithesis, child_crashes, first_start, resolver, stop_faults};
use crate::model::cluster::{
    CLUSTER_FOLDER, Cluster, Contents, Environment, HealthCheck, Hook, Host, Restart, SERVER, Service,
    Storage, Version, Volume, Words, replace_placeholders,
};
use crate::model::network::Mode;
use crate::model::prepared::{Disks, Prepared};

/// A process that sees the real `folder` as `/cluster`, and the `readable` paths under their own names.
pub(crate) fn base_process(
    words: &[String],
    environment: &Environment,
    working_dir: &Path,
    folder: &Path,
    readable: &BTreeSet<PathBuf>,
) -> Process {
    let mut command = Command::new(&words[0]);
    command
        .args(&words[1..])
        .env("HOME", HOME)
        .envs(antithesis::ENVIRONMENT)
        .envs(environment)
        .current_dir(working_dir);
    let process = sim_process::exec(&mut command).reads_at(CLUSTER_FOLDER, folder);
    readable.iter().fold(process, Process::reads)
}

/// A program with its surroundings.
struct Launch<'a> {
    node: NodeId,
    image: Option<&'a Image>,
    /// Without placeholders.
    words: Words,
    /// With placeholders.
    environment: Environment,
    /// Variables of the image that the program does not get.
    unset: &'a [String],
    working_dir: &'a Path,
    user: Option<&'a str>,
    /// Whether it is the command of a container, and not one of `docker exec`.
    is_main: bool,
}

impl<'a> Launch<'a> {
    fn on_host(cluster: &'a Cluster, host: &Host, words: &[String]) -> Self {
        let service = current_service(cluster, host);
        Self {
            node: host.node,
            image: service.image.as_ref(),
            words: filled(cluster, host.node, words),
            environment: service.environment.clone(),
            unset: &service.unset,
            working_dir: &service.working_dir,
            user: service.user.as_deref(),
            is_main: false,
        }
    }

    fn on_client(cluster: &'a Cluster, client: NodeId, words: &[String]) -> Self {
        Self {
            node: client,
            image: cluster.test.image.as_ref(),
            words: filled(cluster, client, words),
            environment: cluster.test.environment.clone(),
            unset: &[],
            working_dir: Path::new(CLUSTER_FOLDER),
            user: None,
            is_main: false,
        }
    }

    fn process(self, cluster: &Cluster) -> Process {
        let (node, name) = (self.node, cluster.name_of(self.node));
        Handle::current().mask(&cluster.masked);
        Handle::current().device::<Net>().attach(cluster.attachments.clone());
        let hostname = cluster.host(node).and_then(|host| cluster.service_of(host).hostname.clone());
        let hostname = hostname.unwrap_or_else(|| name.clone());
        let own = self.environment.iter().map(|(name, value)| (name.clone(), cluster.fill(value, node)));
        let supplied = [("HOSTNAME", hostname.as_str()), (stop_faults::VARIABLE, stop_faults::PATH)];
        let environment = supplied
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .into_iter()
            .chain(own)
            .collect();
        let mut process = match self.image {
            Some(image) => {
                let process = self.in_image(image, environment).reads_at(CLUSTER_FOLDER, &cluster.folder);
                cluster.test.reads.iter().fold(process, |process, path| process.reads_at(path, path))
            }
            None => {
                base_process(&self.words, &environment, self.working_dir, &cluster.folder, &cluster.readable)
            }
        };
        process = process.host_name(hostname).initial_file("/etc/hosts", cluster.hosts_file(node));
        process = process.name_server(resolver::name_server(&cluster.names, node));
        process = process.built_in(stop_faults::PATH, stop_faults::run);
        process = self.user.into_iter().fold(process, Process::user);
        process = child_crashes::count(antithesis::listen(process, name.clone()), name);
        if cluster.test.is_fast { process.fast() } else { process }
    }

    fn in_image(&self, image: &Image, environment: Environment) -> Process {
        let mut container = Container::new(image).current_dir(self.working_dir.to_string_lossy());
        for (name, value) in antithesis::ENVIRONMENT {
            container = container.env(name, value);
        }
        container = self.unset.iter().fold(container, |container, name| container.env_remove(name));
        container =
            environment.into_iter().fold(container, |container, (name, value)| container.env(name, value));
        if self.is_main { container.entrypoint(&self.words).run() } else { container.exec(&self.words) }
    }

    /// With the processors, groups and volumes of the host.
    fn process_of(self, cluster: &Prepared, host: &Host) -> Process {
        let (service, working_dir) = (current_service(cluster, host), self.working_dir);
        let mut process =
            service.groups.iter().fold(self.process(cluster), Process::group).crashes_between_calls();
        if cluster.test.is_fast {
            // With one processor, a Go program does nothing else during a short sync.
            process = process
                .processors(*Stream::derive(Handle::current().seed(), "processors").pick(&[1, 2, 2, 4]));
        }
        process = service.volumes.iter().fold(process, |process, volume| with_mount(process, host, volume));
        if version(host).is_none() {
            process = cluster.disks.give(host.node, process);
        }
        if service.image.is_none() && !working_dir.starts_with(CLUSTER_FOLDER) {
            process = process.initial_folder(working_dir);
        }
        service.volumes.iter().fold(process, |process, volume| with_volume(process, service, volume))
    }
}

/// `None` for the first container of a host. Only that begins with saved disks.
fn version(host: &Host) -> Option<Version> {
    Engine::current().services()?.read_host(host.node, |host| host.version)
}

/// The version of its service that `host` runs now.
fn current_service<'a>(cluster: &'a Cluster, host: &Host) -> &'a Service {
    let version = Engine::current().services().and_then(|services| services.program_version(host));
    cluster.service_of(host).in_version(version)
}

fn filled(cluster: &Cluster, node: NodeId, words: &[String]) -> Words {
    words.iter().map(|word| cluster.fill(word, node)).collect()
}

/// The name of the file system of a volume with [`Storage::Separate`].
pub(crate) fn separate_name(host: &Host, volume: &Volume) -> String {
    format!("{}:{}", host.name, volume.target.display())
}

/// Mounts a volume that is a file system of its own.
fn with_mount(process: Process, host: &Host, volume: &Volume) -> Process {
    let named = |name: &str| {
        let new = sim_process::Volume::new(name);
        match &volume.contents {
            Contents::OfImage if version(host).is_some() => new.taken_over(),
            Contents::OfImage => new,
            Contents::Real(source) => new.copy_of(source),
            Contents::Empty | Contents::Text(_) => new.without_image_files(),
        }
    };
    match &volume.storage {
        Storage::Own => process,
        Storage::Separate => process.volume(&volume.target, &named(&separate_name(host, volume))),
        Storage::Memory(memory) => {
            let tmpfs = memory.size_bytes.into_iter().fold(Tmpfs::new(), Tmpfs::size);
            let tmpfs = memory.mode.into_iter().fold(tmpfs, Tmpfs::mode);
            process.tmpfs(
                &volume.target,
                memory.owner.into_iter().fold(tmpfs, |tmpfs, (user, group)| tmpfs.owner(user, group)),
            )
        }
        Storage::Shared(share) => {
            let shared = named(&share.name).folder(&share.folder);
            process.volume(&volume.target, &if share.is_read_only { shared.read_only() } else { shared })
        }
    }
}

/// Puts a volume on the disk of the host.
fn with_volume(process: Process, service: &Service, volume: &Volume) -> Process {
    match &volume.contents {
        _ if volume.storage != Storage::Own => process,
        Contents::Empty if service.image.is_some() => process.initial_empty_folder(&volume.target),
        Contents::Empty | Contents::OfImage => process.initial_folder(&volume.target),
        Contents::Real(source) if volume.is_read_only && service.image.is_some() => {
            process.reads_at(&volume.target, source)
        }
        Contents::Real(source) => process.initial_copy(&volume.target, source),
        Contents::Text(text) => process.initial_file(&volume.target, text.as_str()),
    }
}

/// The program of the host's service, or the `upgrade` that takes the place of its entrypoint and command.
pub(crate) async fn server(
    Services { cluster, run, .. }: &Services,
    host: &Host,
    upgrade: Option<&Words>,
    saved: Option<&Disks>,
) -> Result<(), ProcessError> {
    let service = current_service(cluster, host);
    let mut launch =
        Launch { is_main: true, ..Launch::on_host(cluster, host, upgrade.unwrap_or(&service.command)) };
    if upgrade.is_none() {
        launch.words.splice(..0, service.words_of_image.iter().cloned());
    }
    if let Some(warning) = &service.warning {
        Handle::current().count(Counter::Note(warning).interned(), 1);
    }
    let mut process =
        service.stop_signal.into_iter().fold(launch.process_of(cluster, host), Process::stop_signal);
    process = saved
        .into_iter()
        .filter(|_| version(host).is_none())
        .fold(process, |process, disks| disks.give(host.node, process));
    resolver::forget(host.node);
    let network = matches!(cluster.service_of(host).connections.mode, Mode::Host | Mode::Of(_));
    process = process.keeps(KeptNamespaces { network, ipc: service.has_host_ipc });
    if cluster.test.is_fast && run.parameters().has_processors {
        process = process.processors(2);
    }
    if service.has_init {
        process = process.init();
    }
    if service.restart == Restart::Never {
        process = process.crash_is_failure();
    }
    let _input = service.keeps_input_open.then(|| process.piped_stdin());
    process.await
}

/// A further program on a host, as with `docker exec`: it has the environment, working directory, user and volumes of the service.
pub(crate) fn on_host(cluster: &Prepared, host: &Host, words: &[String]) -> Process {
    Launch::on_host(cluster, host, words).process_of(cluster, host)
}

pub(crate) fn health_check(cluster: &Prepared, host: &Host, check: &HealthCheck) -> Process {
    let mut launch = Launch::on_host(cluster, host, &check.test);
    if check.is_of_image {
        launch.words.clone_from(&check.test);
    }
    launch.process_of(cluster, host)
}

pub(crate) fn hook(cluster: &Prepared, host: &Host, hook: &Hook) -> Process {
    let mut launch = Launch::on_host(cluster, host, &hook.command);
    launch.environment.extend(hook.environment.clone());
    launch.working_dir = hook.working_dir.as_deref().unwrap_or(launch.working_dir);
    launch.user = hook.user.as_deref().or(launch.user);
    launch.process_of(cluster, host)
}

/// In the folder of the cluster file, with the environment and the image of `x-faultrun`.
pub(crate) fn on_client(cluster: &Cluster, client: NodeId, words: &[String]) -> Process {
    with_files_of_setup(client, Launch::on_client(cluster, client, words).process(cluster))
}

/// Those that it has left on its node in the saved installation.
fn with_files_of_setup(client: NodeId, process: Process) -> Process {
    let services = Engine::current().services();
    let disk =
        services.as_ref().and_then(first_start::saved_disks).and_then(|disks| disks.hosts.get(&client));
    disk.cloned().into_iter().fold(process, Process::initial_disk)
}

/// The program `client`, with `server` in place of `{server}`.
pub(crate) fn client_of(cluster: &Cluster, client: NodeId, server: NodeId) -> Process {
    let given = |text: &String| replace_placeholders(text, &[(SERVER, cluster.name_of(server))]);
    let words: Vec<_> = cluster.program_of(client).command.iter().map(given).collect();
    let mut launch = Launch::on_client(cluster, client, &words);
    launch.environment.values_mut().for_each(|value| *value = given(value));
    with_files_of_setup(client, launch.process(cluster))
}

/// An error, for the user of a cluster file.
pub(crate) fn error_text(error: &ProcessError) -> Explanation {
    explained(error, "add `reads: [PATH]` to `x-faultrun`, or copy it with `volumes`")
}
