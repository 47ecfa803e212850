//! Reads `x-faultrun`: clients, faults and limits.

mod clients;
mod http;
mod templates;
mod faults;
pub(super) mod upgrades;
pub(super) mod known;

use std::path::Path;
use std::time::Duration;

use faultrun_http::plan::Http;
use sim_images::Image;
use sim_io::NodeId;

use super::compose::images::Lookup;
use super::compose::place::Place;
use super::syntax::problem::{Problem, Result, suggestion};
use super::syntax::scalar::is_day;
use super::syntax::value::{Dialect, Fields, Value};
use super::{Environment, Reader};
use crate::model::cluster::{
    CLUSTER_FOLDER, FirstStarts, Host, Load, OperatorCommand, Service, ServiceId, Test, Words,
};
use crate::model::faults::{Faults, ROLLBACK, UPGRADE};
use crate::model::workload::{Kind, Workload};
use clients::{Clients, MAX_CLIENTS};

pub(super) const KEYS: [&str; 33] = [
    "check",
    "client",
    "clients",
    "consistency",
    "date",
    "disk",
    "duration",
    "environment",
    "fast",
    "faults",
    "first_start",
    "hanging_calls",
    "http",
    "image",
    "known",
    "longest_hold",
    "longest_outage",
    "max_latency",
    "operation_timeout",
    "operations",
    "operator",
    "placeholders",
    "prepare",
    "reads",
    "recovery_timeout",
    "servers",
    "settle",
    "setup",
    "shared_volumes",
    "start_timeout",
    "tests",
    "upgrade",
    "workload",
];

/// The default limits. Services can be slow to start, and an engine's delays between restarts grow to a minute.
const SERVICE_SECONDS: u64 = 300;
const CLIENT_SECONDS: u64 = 60;

const FIRST_STARTS: [(&str, FirstStarts); 3] =
    [("mixed", FirstStarts::Mixed), ("saved", FirstStarts::Saved), ("fresh", FirstStarts::Fresh)];

/// Keys that mean nothing without a workload.
const OF_WORKLOADS: [&str; 4] = ["consistency", "hanging_calls", "longest_hold", "max_latency"];
/// These also apply to the HTTP client.
const OF_OPERATIONS: [&str; 2] = ["operations", "operation_timeout"];

impl Reader<'_> {
    pub(super) fn test(
        &mut self,
        value: Option<Value<'_>>,
        services: &[Service],
        hosts: &[Host],
    ) -> Result<Test> {
        let fields = value.map_or(Ok(Fields(Vec::new())), |value| value.fields(&KEYS))?;
        let given =
            fields.read("environment", |given| given.environment(Dialect::Faultrun, self.variables))?;
        let mut environment: Environment =
            given.into_iter().flatten().filter_map(|(name, value)| Some((name, value?))).collect();
        let image = match value {
            Some(value) => self.image_of_clients(value, &mut environment)?,
            None => None,
        };
        self.check_images()?;
        let place = Place { environment: &environment, working_dir: Path::new(CLUSTER_FOLDER), volumes: &[] };
        let mut command = |command: Value<'_>| {
            let words = command.words(Dialect::Faultrun)?;
            if image.is_some() {
                self.programs.read_named_files(&words);
            }
            self.resolved(words, command, image.is_none().then_some(&place))
        };
        let client = fields.read("client", |client| Clients::read(client, &mut command))?;
        let (setup, check) = (fields.read("setup", &mut command)?, fields.read("check", &mut command)?);
        let tests = fields.read("tests", &mut command)?;
        if let (None, Some(key)) = (&client, fields.get("workload").or(fields.get("clients"))) {
            let help = "add the command of a client; `faultrun init` writes an example";
            return Err(Problem::new(
                key.line,
                format!("`x-faultrun` has `{}`, but no `client`", key.key),
                help,
            ));
        }
        let patience = if client.is_some() { CLIENT_SECONDS } else { SERVICE_SECONDS };
        let mut reads = Vec::new();
        for path in fields.get("reads").map(Value::items).unwrap_or_default() {
            let real = path.real_path(&path.text()?);
            real.metadata().map_err(|error| {
                path.invalid(format!("expected a file or folder of this machine: {error}"))
            })?;
            self.programs.readable.insert(real.clone());
            reads.push(real);
        }
        let workload = workload(&fields)?;
        let servers = self.servers(&fields, services, hosts)?;
        let operator = fields.get("operator").map_or(Ok(Vec::new()), Value::entries)?;
        let operator = operator
            .into_iter()
            .map(|entry| self.operator_command(entry, services))
            .collect::<Result<Vec<_>>>()?;
        let usual_clients = if workload.is_some() { (servers.len() as u16).clamp(3, MAX_CLIENTS) } else { 1 };
        let limit = |key, seconds| {
            Ok(fields.read(key, Value::positive_duration)?.unwrap_or(Duration::from_secs(seconds)))
        };
        let clients = match &client {
            Some(client) => client.count(fields.get("clients"), usual_clients)?,
            None => usual_clients,
        };
        let operation_timeout = limit("operation_timeout", 5)?;
        let max_latency = fields.read("max_latency", |bound| match bound.positive_duration()? {
            latency if latency < operation_timeout => Ok(latency),
            _ => Err(bound
                .invalid(format!("lower it, or raise `operation_timeout`, which is {operation_timeout:?}"))),
        })?;
        let operations = fields.read("operations", |count| count.number(1..=10_000))?;
        let chosen = match (client, workload) {
            (Some(client), Some(workload)) => Some(Load::Workload(client.programs, workload)),
            (Some(client), None) => Some(Load::Program(client.programs)),
            (None, _) => tests.map(Load::Tests),
        };
        Ok(Test {
            load: self.load(&fields, chosen, operations, services, hosts)?,
            clients,
            operations: operations.unwrap_or(60),
            has_fixed_operations: operations.is_some(),
            servers,
            image,
            reads,
            setup,
            check,
            known: known::patterns(&fields)?,
            faults: Faults::default(),
            operator,
            prepare: self.commands_by_service(fields.get("prepare"), services)?,
            first_starts: fields.read("first_start", |choice| choice.choice(&FIRST_STARTS))?,
            upgrades: self
                .commands_by_service(fields.get(UPGRADE).filter(|_| !has_new_versions(services)), services)?,
            is_upgrade_requested: !self.flags.upgrade.is_empty(),
            is_journalled: fields
                .read("disk", |disk| disk.choice(&[("ext4", true), ("posix", false)]))?
                .unwrap_or(true),
            is_fast: fields.read("fast", Value::flag)?.unwrap_or(true),
            fills_on_hosts: fields.read("placeholders", Value::flag)?.unwrap_or(value.is_some()),
            date: fields.read("date", date)?,
            duration: fields.read("duration", Value::positive_duration)?,
            settle: fields.read("settle", Value::duration)?,
            operation_timeout,
            allows_hanging_calls: fields
                .read("hanging_calls", |choice| choice.choice(&[("fail", false), ("allow", true)]))?
                .unwrap_or(false),
            max_latency,
            start_timeout: limit("start_timeout", SERVICE_SECONDS)?,
            health_timeout: limit("recovery_timeout", SERVICE_SECONDS)?,
            recovery_timeout: limit("recovery_timeout", patience)?,
            environment,
        })
    }

    /// The one that `client` or `tests` has `chosen`, or else `http`, test templates, or the HTTP client with no settings.
    fn load(
        &self,
        fields: &Fields<'_>,
        chosen: Option<Load>,
        operations: Option<u16>,
        services: &[Service],
        hosts: &[Host],
    ) -> Result<Load> {
        let http = fields.read("http", |value| self.http(value, hosts))?.unwrap_or(Some(Http::default()));
        let keys = [fields.get("client"), fields.get("tests"), fields.get("http").filter(|_| http.is_some())];
        let keys = Vec::from_iter(keys.into_iter().flatten());
        if let [first, second, ..] = keys[..] {
            let cause = format!("`{}` cannot be combined with `{}`", second.key, first.key);
            return Err(Problem::new(
                second.line,
                cause,
                "put each into a file of its own, and run two campaigns",
            ));
        }
        let templates = self.templates(services, keys.first().map(|key| key.key));
        let load = match (chosen, http) {
            (Some(load), _) => load,
            _ if !templates.is_empty() => Load::Templates(templates),
            (None, Some(http)) => Load::Http(self.with_project_documents(Http { operations, ..http }).into()),
            (None, None) => Load::None,
        };
        match OF_OPERATIONS.into_iter().find_map(|key| fields.get(key)) {
            Some(key) if !matches!(load, Load::Http(_) | Load::Workload(..)) => Err(needs_workload(key)),
            _ => Ok(load),
        }
    }

    /// Without one, clients get the `PATH` of this machine.
    fn image_of_clients(&mut self, value: Value<'_>, environment: &mut Environment) -> Result<Option<Image>> {
        match self.look_up_image(value)? {
            Lookup::Found(image) => return Ok(Some(image)),
            Lookup::Missing(name) => self.miss_image(name, value),
            Lookup::NoImage => self.set_path(environment, value)?,
        }
        Ok(None)
    }

    fn commands_by_service(
        &mut self,
        map: Option<Value<'_>>,
        services: &[Service],
    ) -> Result<Vec<(ServiceId, Words)>> {
        let command = |entry: Value<'_>| {
            let service = self.service_id(entry.key, entry.line)?;
            Ok((
                service,
                self.resolved(
                    entry.words(Dialect::Faultrun)?,
                    entry,
                    Place::of(&services[service]).as_ref(),
                )?,
            ))
        };
        map.map_or(Ok(Vec::new()), Value::entries)?.into_iter().map(command).collect()
    }

    /// By default, the hosts of the services on which no other depends.
    fn servers(&self, fields: &Fields<'_>, services: &[Service], hosts: &[Host]) -> Result<Vec<NodeId>> {
        let is_needed = |id| {
            services.iter().any(|other| !other.is_spare && other.depends_on.iter().any(|(on, _)| *on == id))
        };
        let Some(names) = fields.get("servers") else {
            let outer =
                hosts.iter().filter(|host| !is_needed(host.service) && !services[host.service].is_spare);
            return Ok(outer.map(|host| host.node).collect());
        };
        let mut servers = Vec::new();
        for name in names.items() {
            let text = name.text()?;
            let found: Vec<_> = match hosts.iter().find(|host| host.name == text) {
                Some(host) => vec![host],
                None => self
                    .service_named(name)
                    .map(|id| hosts.iter().filter(|host| host.service == id).collect())?,
            };
            if services[found[0].service].is_spare {
                return Err(name.invalid("it has `profiles`, so it does not run from the start"));
            }
            servers.extend(found.iter().map(|host| host.node));
        }
        if servers.is_empty() { Err(names.invalid("name at least one service or host")) } else { Ok(servers) }
    }

    fn operator_command(&mut self, value: Value<'_>, services: &[Service]) -> Result<OperatorCommand> {
        let name = value.key;
        let is_plain = (1..=40).contains(&name.len())
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte));
        if !is_plain
            || name.starts_with("no_")
            || name == UPGRADE
            || name == ROLLBACK && has_new_versions(services)
            || crate::model::faults::names().iter().any(|known| known == name)
        {
            let help = "use at most 40 letters, digits, `_` and `-`, and not the name of a built-in fault";
            return Err(Problem::new(
                value.line,
                format!("invalid name `{name}` of an operator command"),
                help,
            ));
        }
        let (mut command, mut service, mut starts, mut per_run) = (value, None, None, None);
        if value.is_map() {
            let fields = value.fields(&["command", "per_run", "service", "starts"])?;
            command = fields.get("command").ok_or_else(|| value.invalid("add `command`"))?;
            service = fields.read("service", |name| self.service_named(name))?;
            per_run = fields.read("per_run", |rate| {
                let times = rate.text()?.parse().ok().filter(|times| *times > 0.0 && *times <= 1e3);
                times
                    .ok_or_else(|| rate.invalid("expected a number above 0 and up to 1000, such as 2 or 0.5"))
            })?;
            starts = fields.read("starts", |name| match self.service_named(name)? {
                id if services[id].is_spare => Ok(id),
                _ => Err(name.invalid(
                    "it runs from the start; give it `profiles: [spare]`, and leave that profile off",
                )),
            })?;
        }
        let place = Place::of(&services[service.unwrap_or(0)]);
        Ok(OperatorCommand {
            name: name.to_owned(),
            command: self.resolved(command.words(Dialect::Faultrun)?, command, place.as_ref())?,
            service,
            starts,
            per_run,
        })
    }
}

fn has_new_versions(services: &[Service]) -> bool {
    services.iter().any(|service| service.upgraded.is_some())
}

fn needs_workload(key: Value<'_>) -> Problem {
    Problem::new(key.line, format!("`{}` needs a workload", key.key), "add `workload`, or remove it")
}

fn workload(fields: &Fields<'_>) -> Result<Option<Workload>> {
    let Some(kind) = fields.read("workload", |name| name.choice(&Kind::NAMES))? else {
        return OF_WORKLOADS
            .into_iter()
            .find_map(|key| fields.get(key))
            .map(needs_workload)
            .map_or(Ok(None), Err);
    };
    let mut workload = match fields.get("consistency") {
        Some(level) => {
            let name = level.text()?.to_lowercase().replace([' ', '_'], "-");
            Some(Workload::new(kind, Some(&name)).map_err(|known| level.invalid(suggestion(&name, known)))?)
        }
        None => Workload::new(kind, None).ok(),
    };
    match (&mut workload, fields.get("longest_hold")) {
        (Some(Workload::Lock { longest_hold, .. }), Some(time)) => {
            *longest_hold = time.positive_duration()?
        }
        (_, Some(time)) => {
            return Err(Problem::new(time.line, "`longest_hold` needs the workload `lock`", "remove it"));
        }
        (_, None) => {}
    }
    Ok(workload)
}

fn date(value: Value<'_>) -> Result<(i32, u32, u32)> {
    let text = value.text()?;
    let numbers: Option<Vec<u32>> = text.split('-').map(|part| part.parse().ok()).collect();
    if let Some(&[year @ 1970..=2261, month, day]) = numbers.as_deref()
        && is_day(year, month, day)
    {
        return Ok((year as i32, month, day));
    }
    Err(value.invalid("expected a day in the years 1970 to 2261, such as 2026-06-01"))
}
