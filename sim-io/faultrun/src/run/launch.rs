//! A command of the cluster file as a process of the current node.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;

use sim_io::NodeId;
use sim_io::net::Net;
use sim_process::{Explanation, HOME, Process, ProcessError};
use sim_runtime::Handle;
use sim_runtime::rng::Stream;

use super::{antithesis, child_crashes};
use crate::cluster::{CLUSTER_FOLDER, Cluster, Contents, Host, SERVER, replace_placeholders};
use crate::file::Environment;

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

fn process(
    cluster: &Cluster,
    node: NodeId,
    words: &[String],
    environment: &Environment,
    working_dir: &Path,
) -> Process {
    Handle::current().device::<Net>().attach(cluster.attachments.clone());
    let hostname = cluster.host(node).and_then(|host| cluster.service_of(host).hostname.clone());
    let hostname = hostname.unwrap_or_else(|| cluster.name_of(node));
    let words: Vec<_> = words.iter().map(|word| cluster.fill(word, node)).collect();
    let own = environment.iter().map(|(name, value)| (name.clone(), cluster.fill(value, node)));
    let environment = [("HOSTNAME".to_owned(), hostname.clone())].into_iter().chain(own).collect();
    let process = base_process(&words, &environment, working_dir, &cluster.folder, &cluster.readable)
        .host_name(hostname)
        .initial_file("/etc/hosts", cluster.hosts_file(node));
    let process =
        child_crashes::count(antithesis::listen(process, cluster.name_of(node)), cluster.name_of(node));
    if cluster.test.is_fast { process.fast() } else { process }
}

/// With the environment, working directory and volumes of the host's service.
pub(crate) fn on_host(cluster: &Cluster, host: &Host, words: &[String]) -> Process {
    let service = cluster.service_of(host);
    let mut process = process(cluster, host.node, words, &service.environment, &service.working_dir)
        .crashes_between_calls();
    if cluster.test.is_fast {
        // With one processor, a Go program does nothing else during a short sync.
        process =
            process.processors(*Stream::derive(Handle::current().seed(), "processors").pick(&[1, 2, 2, 4]));
    }
    if let Some(prepared) = host.prepared.get() {
        return process.initial_disk(prepared.clone());
    }
    if !service.working_dir.starts_with(CLUSTER_FOLDER) {
        process = process.initial_folder(&service.working_dir);
    }
    service.volumes.iter().fold(process, |process, volume| match &volume.contents {
        Contents::Empty => process.initial_folder(&volume.target),
        Contents::Real(source) => process.initial_copy(&volume.target, source),
        Contents::Text(text) => process.initial_file(&volume.target, text.as_str()),
    })
}

/// In the folder of the cluster file, with the environment of `x-faultrun`.
pub(super) fn on_client(cluster: &Cluster, client: NodeId, words: &[String]) -> Process {
    process(cluster, client, words, &cluster.test.environment, Path::new(CLUSTER_FOLDER))
}

/// The program `client`, with `server` in place of `{server}`.
pub(super) fn client_of(cluster: &Cluster, client: NodeId, server: NodeId) -> Process {
    let given = |text: &String| replace_placeholders(text, &[(SERVER, cluster.name_of(server))]);
    let words: Vec<_> = cluster.test.client.iter().flatten().map(given).collect();
    let environment = cluster.test.environment.iter().map(|(name, value)| (name.clone(), given(value)));
    process(cluster, client, &words, &environment.collect(), Path::new(CLUSTER_FOLDER))
}

/// An error, with its advice on Rust's builder replaced by `advice`, in which `PATH` stands for the file.
pub(crate) fn explained(error: &ProcessError, advice: &str) -> Explanation {
    let mut explanation = error.explanation();
    if let Some(files) = &mut explanation.hidden_files {
        files.advice = advice.replace("PATH", &files.first.to_string_lossy());
    }
    explanation
}

/// An error, for the user of a cluster file.
pub(crate) fn error_text(error: &ProcessError) -> Explanation {
    explained(error, "add `reads: [PATH]` to `x-faultrun`, or copy it with `volumes`")
}

/// The end of a program that should have gone on.
pub(super) fn exit_without_error() -> Explanation {
    Explanation::new("exit status 0".to_owned())
}
