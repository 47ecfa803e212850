//! Reads one entry of `services`, with Compose's meaning of each key.

use std::ops::RangeInclusive;
use std::path::{Component, Path, PathBuf};
use std::time::Duration;

use sim_runtime::marks::HELP;

use super::images::Lookup;
use super::topology::Role;
use crate::file::syntax::env_file;
use crate::file::syntax::problem::{Problem, Result};
use crate::file::syntax::tree::Line;
use crate::file::syntax::value::{Dialect, Fields, Value};
use crate::file::{Environment, Reader};
use crate::model::cluster::{Restart, Service};

const KEYS: [&str; 33] = [
    "build",
    "command",
    "configs",
    "container_name",
    "depends_on",
    "deploy",
    "entrypoint",
    "env_file",
    "environment",
    "extends",
    "extra_hosts",
    "healthcheck",
    "hostname",
    "image",
    "ipc",
    "links",
    "network_mode",
    "networks",
    "pid",
    "ports",
    "post_start",
    "profiles",
    "pull_policy",
    "restart",
    "scale",
    "secrets",
    "stop_grace_period",
    "stop_signal",
    "tmpfs",
    "uts",
    "volumes",
    "volumes_from",
    "working_dir",
];

/// Keys about the container engine. They get a note.
const WITHOUT_EFFECT: &str = "annotations attach blkio_config cap_add cap_drop cgroup cgroup_parent cpu_count cpu_percent \
    cpu_period cpu_quota cpu_rt_period cpu_rt_runtime cpu_shares cpus cpuset credential_spec develop device_cgroup_rules dns dns_opt \
    dns_search domainname expose isolation label_file labels logging mac_address mem_limit mem_reservation mem_swappiness \
    memswap_limit oom_kill_disable oom_score_adj pids_limit pre_stop privileged pull_refresh_after read_only \
    runtime security_opt shm_size storage_opt sysctls tty ulimits userns_mode";

/// Keys that need an image. The first has an effect also in a service that names none.
const OF_IMAGES: [&str; 5] = ["user", "group_add", "init", "platform", "stdin_open"];

/// Keys that would change what a program sees, with the alternative.
const UNSUPPORTED: [(&str, &str); 7] = [
    ("devices", "a node has only the usual files of /dev"),
    ("external_links", "add the other server as a service"),
    ("gpus", "a node has only the usual files of /dev"),
    ("models", NO_ENGINE),
    ("pre_start", "use `x-faultrun.prepare`"),
    ("provider", NO_ENGINE),
    ("use_api_socket", NO_ENGINE),
];

pub(crate) const NO_ENGINE: &str = "no container engine runs in the simulation";

pub(crate) const MAX_HOSTS: u16 = 63;

/// The limit of the simulation.
const LONGEST_GRACE: Duration = Duration::from_secs(24 * 3_600);

impl Reader<'_> {
    /// Without what concerns other services, and without its replicas. It has no program if its image is missing.
    pub(crate) fn service(&mut self, value: Value<'_>, role: Role) -> Result<Service> {
        let fields = Fields(value.entries()?);
        let deploy_restart = self.deploy(&fields)?;
        self.check_support(value.key, &fields)?;
        let image = if role == Role::Off { Lookup::NoImage } else { self.look_up_image(value)? };
        let (environment, unset) = self.environment(&fields)?;
        let working_dir = fields.read("working_dir", |folder| match folder.text()? {
            text if text.is_empty() => Ok(None),
            text => path_in_node(&text, folder).map(Some),
        });
        let usual_dir = match &image {
            Lookup::Found(image) => {
                Path::new("/").join(image.config().working_dir.as_deref().unwrap_or_default())
            }
            _ => sim_process::HOME.into(),
        };
        let mut service = Service {
            environment,
            unset,
            working_dir: working_dir?.flatten().unwrap_or(usual_dir),
            volumes: self.mounts(value.key, &fields)?,
            restart: deploy_restart.or(fields.read("restart", restart)?).unwrap_or(Restart::Never),
            stop_grace: fields.read("stop_grace_period", stop_grace)?,
            hostname: fields.read("hostname", host_name)?.flatten(),
            published: fields
                .get("ports")
                .map(Value::items)
                .unwrap_or_default()
                .into_iter()
                .filter_map(tcp_ports)
                .collect(),
            ..Service::default()
        };
        fields
            .get("ports")
            .filter(|_| service.published.is_empty())
            .into_iter()
            .for_each(|key| self.note_no_effect(key));
        let idle_keys: &[&str] = match image {
            Lookup::Found(image) => {
                service.image = Some(image.clone());
                service.has_host_ipc = fields.read("ipc", Value::text)?.is_some_and(|mode| mode == "host");
                service.user = self.user(fields.get("user"), true)?;
                self.read_programs_of_image(&mut service, value, image.config())?;
                &[]
            }
            Lookup::NoImage => {
                service.user = self.user(fields.get("user"), false)?;
                self.read_programs(&mut service, value)?;
                &OF_IMAGES[1..]
            }
            Lookup::Missing(name) => {
                match self.may_replace_image(&name).then(|| self.read_programs(&mut service, value)) {
                    Some(Ok(())) => {
                        let warning = format!(
                            "`{}` uses programs of this machine in place of its image `{name}`",
                            value.key
                        );
                        service.warning = Some(warning);
                    }
                    // The image would not help a timeline that has not used it.
                    Some(Err(problem)) if self.flags.recorded_images.is_some() => return Err(problem),
                    _ => {
                        service.command.clear();
                        self.miss_image(name, value);
                    }
                }
                &OF_IMAGES
            }
        };
        idle_keys.iter().filter_map(|key| fields.get(key)).for_each(|key| self.note_no_effect(key));
        Ok(service)
    }

    fn check_support(&mut self, service: &str, fields: &Fields<'_>) -> Result<()> {
        for entry in fields.0.iter().copied().filter(|entry| !entry.is_null()) {
            let is_namespace = ["ipc", "pid", "uts"].contains(&entry.key);
            if is_namespace && entry.text()?.contains(':') {
                let cause = format!("`{}: {}` is not supported", entry.key, entry.text()?);
                let help = "start programs that share memory or signal each other from one command";
                return Err(Problem::new(entry.line, cause, or_leave_out(help, service)));
            }
            if let Some((key, help)) = UNSUPPORTED.iter().find(|(key, _)| *key == entry.key) {
                return Err(Problem::new(
                    entry.line,
                    format!("`{key}` is not supported"),
                    or_leave_out(help, service),
                ));
            }
            // A host is a machine of its own, so `host` adds nothing to it.
            let is_of_engine = WITHOUT_EFFECT.split(' ').any(|key| key == entry.key);
            if entry.key == "ipc" && entry.text()? == "host" {
                entry.note(format!(
                    "`{service}` keeps its shared memory when it restarts, but no other service sees it"
                ));
            } else if is_of_engine || is_namespace && entry.text()? == "host" {
                self.note_no_effect(entry);
            }
        }
        Ok(())
    }

    /// Also returns the names that have no value.
    fn environment(&self, service: &Fields<'_>) -> Result<(Environment, Vec<String>)> {
        let given = service
            .read("environment", |given| given.environment(Dialect::Compose, self.variables))?
            .unwrap_or_default();
        let set: Environment =
            given.iter().filter_map(|(name, value)| Some((name.clone(), value.clone()?))).collect();
        let mut files: Vec<EnvFile<'_>> = Vec::new();
        for value in service.get("env_file").map(Value::items).unwrap_or_default() {
            let file = EnvFile::of(value)?;
            self.reading.spend(files.len(), value.line)?;
            match files.iter_mut().find(|earlier| earlier.path == file.path) {
                Some(earlier) => *earlier = file,
                None => files.push(file),
            }
        }
        let mut environment = Environment::new();
        for file in files.iter().filter(|file| file.is_required || file.path.exists()) {
            // Also for an included service, Compose takes the variables of the whole project here.
            let reader = env_file::Reader { variables: self.variables, others: &set };
            reader.read(&file.path, file.format, Some(file.value.line), &mut environment)?;
        }
        environment.retain(|name, _| !given.contains_key(name));
        environment.extend(set);
        Ok((
            environment,
            given.into_iter().filter(|(_, value)| value.is_none()).map(|(name, _)| name).collect(),
        ))
    }

    /// The restart policy, if `deploy` has one.
    fn deploy(&mut self, service: &Fields<'_>) -> Result<Option<Restart>> {
        const KEYS: [&str; 9] = [
            "replicas",
            "restart_policy",
            "endpoint_mode",
            "labels",
            "mode",
            "placement",
            "resources",
            "rollback_config",
            "update_config",
        ];
        let deploy = service.read("deploy", |deploy| deploy.fields(&KEYS))?.unwrap_or(Fields(Vec::new()));
        KEYS[2..].iter().filter_map(|key| deploy.get(key)).for_each(|key| self.note_no_effect(key));
        deploy.read("restart_policy", |policy| {
            let fields = policy.fields(&["condition", "max_attempts", "delay", "window"])?;
            ["delay", "window"]
                .into_iter()
                .filter_map(|key| fields.get(key))
                .for_each(|key| self.note_no_effect(key));
            let on_failure =
                on_failure(fields.read("max_attempts", |most| most.count(u32::MAX))?.unwrap_or(0));
            let conditions = [("none", Restart::Never), ("on-failure", on_failure), ("any", Restart::Always)];
            Ok(fields
                .read("condition", |condition| condition.choice(&conditions))?
                .unwrap_or(Restart::Always))
        })
    }
}

/// An item of `env_file`.
struct EnvFile<'a> {
    value: Value<'a>,
    path: PathBuf,
    format: env_file::Format,
    is_required: bool,
}

impl<'a> EnvFile<'a> {
    fn of(value: Value<'a>) -> Result<Self> {
        let (mut path, mut format, mut is_required) = (value, None, None);
        if value.is_map() {
            let fields = value.fields(&["path", "required", "format"])?;
            path = fields.get("path").ok_or_else(|| value.invalid("add `path`"))?;
            format = fields.read("format", |format| format.choice(&[("raw", env_file::Format::Raw)]))?;
            is_required = fields.read("required", Value::flag)?;
        }
        Ok(Self {
            value: path,
            path: path.real_path(&path.text()?),
            format: format.unwrap_or(env_file::Format::Dotenv),
            is_required: is_required.unwrap_or(true),
        })
    }
}

/// Checks what must hold even for a service that is left out, and returns its profiles.
pub(crate) fn profiles(service: Value<'_>) -> Result<Vec<String>> {
    check_host_name(service.key, service.line)?;
    let fields = Fields(service.entries()?);
    let is_known = |key: &str| {
        let mut known = KEYS
            .into_iter()
            .chain(OF_IMAGES)
            .chain(UNSUPPORTED.map(|(key, _)| key))
            .chain(WITHOUT_EFFECT.split(' '));
        key.starts_with("x-") || known.any(|known| known == key)
    };
    match fields.0.iter().find(|entry| !is_known(entry.key)) {
        Some(unknown) => Err(service.unknown_key(*unknown, &KEYS)),
        None => Ok(fields.read("profiles", Value::texts)?.unwrap_or_default()),
    }
}

pub(crate) fn replicas(service: Value<'_>) -> Result<u16> {
    let count = service.get("deploy").and_then(|deploy| deploy.get("replicas")).or(service.get("scale"));
    Ok(count.map_or(Ok(1), |count| count.count(MAX_HOSTS.into()))? as u16)
}

/// Adds the way to test the other services.
pub(crate) fn or_leave_out(help: &str, service: &str) -> String {
    format!(
        "{help}{HELP}to leave `{service}` out, give it `deploy: {{replicas: 0}}`, for example in an override file"
    )
}

/// The ports in the container of an item such as `127.0.0.1:8080:80/tcp`, `90-99` or `{target: 80}`.
pub(super) fn tcp_ports(item: Value<'_>) -> Option<RangeInclusive<u16>> {
    let text = item.get("target").unwrap_or(item).text().ok()?;
    let (ports, protocol) = text.split_once('/').unwrap_or((&text, "tcp"));
    let protocol =
        item.get("protocol").and_then(|given| given.text().ok()).unwrap_or_else(|| protocol.to_owned());
    let inner = ports.rsplit(':').next()?;
    let (first, last) = inner.split_once('-').unwrap_or((inner, inner));
    protocol.eq_ignore_ascii_case("tcp").then_some(first.parse().ok()?..=last.parse().ok()?)
}

fn stop_grace(value: Value<'_>) -> Result<Duration> {
    let grace = value.any_duration()?;
    if grace > LONGEST_GRACE {
        value.note("`stop_grace_period` is shortened to 24h");
    }
    Ok(grace.min(LONGEST_GRACE))
}

/// Zero sets no limit. Neither does a number of restarts that no run reaches.
fn on_failure(most: u32) -> Restart {
    Restart::OnFailure(u16::try_from(most).ok().filter(|most| *most > 0))
}

fn restart(value: Value<'_>) -> Result<Restart> {
    const POLICIES: [(&str, Restart); 4] = [
        ("no", Restart::Never),
        ("always", Restart::Always),
        ("unless-stopped", Restart::Always),
        ("on-failure", Restart::OnFailure(None)),
    ];
    match value.text()?.strip_prefix("on-failure:").map(str::parse) {
        Some(Ok(most)) => Ok(on_failure(most)),
        _ => value.choice(&POLICIES),
    }
}

pub(crate) fn path_in_node(text: &str, value: Value<'_>) -> Result<PathBuf> {
    let path = Path::new(text);
    if !path.is_absolute() || path.components().any(|part| part == Component::ParentDir) {
        return Err(
            value.invalid(format!("`{text}` is a path in the node: begin it with `/`, and use no `..`"))
        );
    }
    Ok(path.components().collect())
}

/// `None` if it is empty, as a variable without a value is.
pub(crate) fn host_name(value: Value<'_>) -> Result<Option<String>> {
    let name = Some(value.text()?).filter(|name| !name.is_empty());
    name.iter().try_for_each(|name| check_host_name(name, value.line))?;
    Ok(name)
}

pub(crate) fn check_host_name(name: &str, line: &Line) -> Result<()> {
    let is_valid = (1..=60).contains(&name.len())
        && name.starts_with(|first: char| first.is_ascii_alphanumeric() || first == '_')
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte));
    let help = "use at most 60 letters, digits, `.`, `_` and `-`";
    if is_valid { Ok(()) } else { Err(Problem::new(line, format!("invalid host name `{name}`"), help)) }
}
