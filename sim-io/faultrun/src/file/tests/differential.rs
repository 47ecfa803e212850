//! Random projects mean the same to the reader and to `docker-compose config`. The suite `compose` of `.ci/long` runs it.
//!
//! `DOCKER_COMPOSE` names the executable. `SEEDS` is the number of projects, and `ONLY=3,7` repeats those seeds.

use std::path::Path;
use std::process::Command;

use serde_json::{Value as Json, json};

use super::random::RandomProject;
use super::*;
use crate::model::cluster::Storage;

/// Compose gets an empty home, and a socket that does not exist, so it reaches no engine, registry or credentials.
fn config(folder: &Folder, project: &RandomProject) -> Option<Json> {
    let home = tempfile::tempdir().unwrap();
    let output =
        Command::new(std::env::var_os("DOCKER_COMPOSE").expect("DOCKER_COMPOSE names the executable"))
            .env_clear()
            .envs([("HOME", home.path()), ("DOCKER_CONFIG", home.path())])
            .env("DOCKER_HOST", format!("unix://{}/no-engine.sock", home.path().display()))
            .envs([("OTEL_SDK_DISABLED", "true"), ("DO_NOT_TRACK", "1"), ("TZ", "UTC"), ("LEVEL", "debug")])
            .current_dir(&folder.path)
            .args(project.named.iter().flat_map(|name| ["-f", name]))
            .args(project.profiles.iter().flat_map(|name| ["--profile", name]))
            .args(["config", "--format", "json"])
            .output()
            .unwrap();
    // It prints each `$` twice.
    let text = String::from_utf8(output.stdout).unwrap().replace("$$", "$");
    output.status.success().then(|| serde_json::from_str(&text).unwrap())
}

/// Go prints a duration as `1h30m0s`, `1.5s` or `500ms`.
fn microseconds(duration: &Json) -> Option<u128> {
    let text = duration.as_str()?.replace("ms", "l");
    let parts = text.split_inclusive(char::is_alphabetic).map(|part| {
        let (number, unit) = part.split_at(part.len() - 1);
        let (_, scale) = [("h", 3.6e9), ("m", 6e7), ("s", 1e6), ("l", 1e3)]
            .into_iter()
            .find(|(name, _)| *name == unit)
            .unwrap();
        (number.parse::<f64>().unwrap() * scale).round() as u128
    });
    Some(parts.sum())
}

fn list(value: &Json) -> &[Json] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn entries(value: &Json) -> impl Iterator<Item = (&String, &Json)> {
    value.as_object().into_iter().flatten()
}

/// The services that start, in the terms of [`ours`].
fn theirs(config: &Json) -> Json {
    let replicas = |service: &Json| service["deploy"]["replicas"].as_u64().unwrap_or(1);
    let runs = |name: &str| config["services"].get(name).is_some_and(|service| replicas(service) > 0);
    let summary = |service: &Json| {
        let mut mounts = BTreeMap::new();
        for item in list(&service["tmpfs"]) {
            mounts.insert(item.as_str().unwrap().split(':').next().unwrap().into(), Json::Null);
        }
        for volume in list(&service["volumes"]) {
            let source = volume["source"].as_str().filter(|source| Path::new(source).exists());
            mounts.insert(PathBuf::from(volume["target"].as_str().unwrap()), json!(source));
        }
        for (key, folder, field) in [("configs", "/", "content"), ("secrets", "/run/secrets", "file")] {
            for item in list(&service[key]) {
                let name = item["source"].as_str().unwrap();
                let contents = config[key][name][field].as_str().unwrap_or_default();
                mounts
                    .insert(Path::new(folder).join(item["target"].as_str().unwrap_or(name)), json!(contents));
            }
        }
        let health = &service["healthcheck"];
        let test = match list(&health["test"]) {
            [kind, words @ ..] if kind == "CMD" => Some(words.to_vec()),
            [kind, script @ ..] if kind == "CMD-SHELL" => {
                Some([&[json!("/bin/sh"), json!("-c")], script].concat())
            }
            _ => None,
        };
        let time = |key, default| microseconds(&health[key]).filter(|time| *time > 0).unwrap_or(default);
        let environment = entries(&service["environment"]).filter(|(_, value)| !value.is_null());
        let dependencies = entries(&service["depends_on"]).filter(|(name, _)| runs(name));
        let restarting =
            entries(&service["depends_on"]).filter(|(name, how)| runs(name) && how["restart"] == true);
        let aliases = entries(&service["networks"])
            .flat_map(|(_, network)| list(&network["aliases"]))
            .filter_map(Json::as_str);
        let extra_hosts =
            list(&service["extra_hosts"]).iter().map(|host| host.as_str().unwrap().replace(['[', ']'], ""));
        json!({
            "command": ([list(&service["entrypoint"]), list(&service["command"])].concat()),
            "environment": environment.collect::<BTreeMap<_, _>>(),
            "mounts": mounts,
            "depends_on": dependencies.map(|(name, how)| (name, &how["condition"])).collect::<BTreeMap<_, _>>(),
            "restarts_with": restarting.map(|(name, _)| name).collect::<BTreeSet<_>>(),
            "aliases": aliases.collect::<BTreeSet<_>>(),
            "replicas": replicas(service),
            "hostname": service["hostname"],
            "networks": entries(&service["networks"]).count(),
            "extra_hosts": extra_hosts.collect::<BTreeSet<_>>(),
            "user": service["user"],
            "stop_signal": service["stop_signal"].as_str().and_then(sim_process::signal_number),
            "working_dir": service["working_dir"].as_str().map_or(format!("/{}", service["image"].as_str().unwrap()), str::to_owned),
            "restart": service["restart"].as_str().unwrap_or("no"),
            "grace": microseconds(&service["stop_grace_period"]),
            "health": test.map(|test| (test, time("interval", 30_000_000).min(5_000_000), time("timeout", 30_000_000))),
        })
    };
    let running = entries(&config["services"]).filter(|(name, _)| runs(name));
    Json::Object(running.map(|(name, service)| (name.clone(), summary(service))).collect())
}

fn ours(cluster: &Cluster) -> Json {
    let summary = |service: &Service| {
        let mounts = service.volumes.iter().map(|volume| match &volume.contents {
            Contents::Empty | Contents::OfImage => (&volume.target, Json::Null),
            Contents::Real(path) => match &volume.storage {
                Storage::Shared(share) => {
                    (&volume.target, json!(path.iter().chain(&share.folder).collect::<PathBuf>()))
                }
                _ => (&volume.target, json!(path)),
            },
            Contents::Text(text) => (&volume.target, json!(text)),
        });
        let dependencies = service.depends_on.iter().map(|(other, condition)| {
            let condition = match condition {
                Condition::Started => "service_started",
                Condition::Healthy => "service_healthy",
                Condition::Completed => "service_completed_successfully",
            };
            (&cluster.services[*other].name, condition)
        });
        let restart = match service.restart {
            Restart::Never => "no".to_owned(),
            Restart::Always => "always".to_owned(),
            Restart::OnFailure(None) => "on-failure".to_owned(),
            Restart::OnFailure(Some(most)) => format!("on-failure:{most}"),
        };
        let health = service.health.as_ref();
        let extra_hosts = service
            .connections
            .extra_hosts
            .iter()
            .map(|(name, address)| format!("{name}={}", address.unwrap()));
        json!({
            "command": service.command,
            "environment": service.environment.iter().collect::<BTreeMap<_, _>>(),
            "mounts": mounts.collect::<BTreeMap<_, _>>(),
            "depends_on": dependencies.collect::<BTreeMap<_, _>>(),
            "restarts_with": service.restarts_with.iter().map(|other| &cluster.services[*other].name).collect::<BTreeSet<_>>(),
            "aliases": service.connections.memberships().iter().flat_map(|membership| &membership.aliases).collect::<BTreeSet<_>>(),
            "replicas": service.replicas,
            "hostname": service.hostname,
            "networks": service.connections.memberships().len(),
            "extra_hosts": extra_hosts.collect::<BTreeSet<_>>(),
            "user": service.user,
            "stop_signal": service.stop_signal,
            "working_dir": service.working_dir,
            "restart": restart,
            "grace": service.stop_grace.map(|grace| grace.as_micros()),
            "health": health.map(|check| (&check.test, check.poll.as_micros(), check.timeout.as_micros())),
        })
    };
    let running = cluster.services.iter().filter(|service| !service.is_spare);
    Json::Object(running.map(|service| (service.name.clone(), summary(service))).collect())
}

/// The first place at which two values differ.
fn difference(ours: &Json, theirs: &Json) -> Option<String> {
    if !ours.is_object() || !theirs.is_object() {
        return (ours != theirs).then(|| format!(" is {ours}, and for Compose {theirs}"));
    }
    entries(ours).chain(entries(theirs)).find_map(|(key, _)| match (ours.get(key), theirs.get(key)) {
        (Some(ours), Some(theirs)) => Some(format!(".{key}{}", difference(ours, theirs)?)),
        (ours, theirs) => Some(format!(".{key} is {ours:?}, and for Compose {theirs:?}")),
    })
}

#[test]
#[ignore = "needs Docker Compose"]
fn random_projects_mean_the_same_as_to_compose() {
    let numbers = |name| {
        let text = std::env::var(name).ok()?;
        Some(text.split(',').map(|number| number.parse().expect(name)).collect::<Vec<u64>>())
    };
    let seeds =
        numbers("ONLY").unwrap_or_else(|| (1..=numbers("SEEDS").map_or(1_000, |count| count[0])).collect());
    let (mut compared, mut failures) = (0, Vec::new());
    let images = RandomProject::images();
    for &seed in &seeds {
        let project = RandomProject::new(seed);
        let (folder, flags) = project.write(&images);
        // The reader accepts some files that Compose refuses.
        let Some(config) = config(&folder, &project) else { continue };
        compared += 1;
        let found = folder
            .read_with(&flags)
            .map_or_else(Some, |cluster| difference(&ours(&cluster), &theirs(&config)));
        if let Some(found) = found {
            eprintln!("seed {seed}: {found}\n{}\n", project.listing());
            failures.push(format!("seed {seed}: {found}"));
        }
    }
    eprintln!("Compose accepts {compared} of {} projects", seeds.len());
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(compared > seeds.len() / 2, "too few projects were compared");
}

/// Random projects have no `network_mode`, since it excludes many other keys.
#[test]
#[ignore = "needs Docker Compose"]
fn implied_dependencies_are_those_of_compose() {
    const IMPLYING: [&str; 7] = [
        "links: [db]",
        "links: ['db:other', cache]",
        "links: [db], volumes_from: [db, cache]",
        "network_mode: 'service:db'",
        "network_mode: 'service:db', volumes_from: [db, cache]",
        "volumes_from: ['db:ro']",
        "network_mode: none",
    ];
    const WRITTEN: [&str; 5] = [
        "[]",
        "[db]",
        "[cache]",
        "{db: {condition: service_started, restart: true}}",
        "{db: {condition: service_started, restart: false, required: false}}",
    ];

    let project = RandomProject { files: Vec::new(), named: vec!["compose.yaml"], profiles: Vec::new() };
    for implying in IMPLYING {
        for written in WRITTEN {
            let web = format!("web: {{IMAGE command: sh, {implying}, depends_on: {written}}}");
            let text = format!(
                "services: {{db: {{IMAGE command: sh}}, cache: {{IMAGE command: sh}}, {web}}}\n{CLIENT}"
            );

            // Only Compose needs images.
            let folder = Folder::new(&[("compose.yaml", &text.replace("IMAGE", "image: any,"))]);
            let theirs = theirs(&config(&folder, &project).expect(&web));
            let ours = ours(&cluster(&text.replace("IMAGE", "")).expect(&web));
            for key in ["depends_on", "restarts_with"] {
                assert_eq!(ours["web"][key], theirs["web"][key], "{key} of {web}");
            }
        }
    }
}
