//! Random projects mean the same to the reader and to `docker-compose config`. The suite `compose` of `.ci/long` runs it.
//!
//! `DOCKER_COMPOSE` names the executable. `SEEDS` is the number of projects, and `ONLY=3,7` repeats those seeds.

use std::path::Path;
use std::process::Command;

use serde_json::{Value as Json, json};

use super::random::RandomProject;
use super::*;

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
                Some([&[json!("sh"), json!("-c")], script].concat())
            }
            _ => None,
        };
        let time = |key, default| microseconds(&health[key]).filter(|time| *time > 0).unwrap_or(default);
        let environment = entries(&service["environment"]).filter(|(_, value)| !value.is_null());
        let dependencies = entries(&service["depends_on"]).filter(|(name, _)| runs(name));
        let aliases = list(&service["networks"]["default"]["aliases"]).iter().filter_map(Json::as_str);
        json!({
            "command": ([list(&service["entrypoint"]), list(&service["command"])].concat()),
            "environment": environment.collect::<BTreeMap<_, _>>(),
            "mounts": mounts,
            "depends_on": dependencies.map(|(name, how)| (name, &how["condition"])).collect::<BTreeMap<_, _>>(),
            "aliases": aliases.collect::<BTreeSet<_>>(),
            "replicas": replicas(service),
            "hostname": service["hostname"],
            "working_dir": service["working_dir"].as_str().unwrap_or(sim_process::HOME),
            "restart": service["restart"].as_str().unwrap_or("no"),
            "grace": microseconds(&service["stop_grace_period"]),
            "health": test.map(|test| (test, time("interval", 250_000), time("timeout", 30_000_000))),
        })
    };
    let running = entries(&config["services"]).filter(|(name, _)| runs(name));
    Json::Object(running.map(|(name, service)| (name.clone(), summary(service))).collect())
}

fn ours(cluster: &Cluster) -> Json {
    let summary = |service: &Service| {
        let mounts = service.volumes.iter().map(|volume| match &volume.contents {
            Contents::Empty | Contents::OfImage => (&volume.target, Json::Null),
            Contents::Real(path) => (&volume.target, json!(path)),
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
        json!({
            "command": service.command,
            "environment": service.environment.iter().filter(|(name, _)| *name != "PATH").collect::<BTreeMap<_, _>>(),
            "mounts": mounts.collect::<BTreeMap<_, _>>(),
            "depends_on": dependencies.collect::<BTreeMap<_, _>>(),
            "aliases": service.connections.memberships().iter().flat_map(|membership| &membership.aliases).collect::<BTreeSet<_>>(),
            "replicas": service.replicas,
            "hostname": service.hostname,
            "working_dir": service.working_dir,
            "restart": restart,
            "grace": service.stop_grace.map(|grace| grace.as_micros()),
            "health": health.map(|check| (&check.test, check.interval.as_micros(), check.timeout.as_micros())),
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
    for &seed in &seeds {
        let project = RandomProject::new(seed);
        let (folder, flags) = project.write();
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
