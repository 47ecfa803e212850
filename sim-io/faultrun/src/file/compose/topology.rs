//! The services as a whole: which of them run, what they wait for, and the names of their hosts.

use std::collections::BTreeSet;

use sim_io::NodeId;

use super::project::EXTENSION;
use super::service::{self, MAX_HOSTS};
use crate::file::Reader;
use crate::file::syntax::problem::{Problem, Result, suggestion};
use crate::file::syntax::value::{Fields, Value};
use crate::file::syntax::variables::Variables;
use crate::model::cluster::{Condition, Host, Service, ServiceId};

/// Why a service of the file has no hosts.
pub(crate) enum Absence {
    NoReplicas,
    /// And no operator command starts it.
    ProfilesOff,
}

/// What its `profiles` make of a service.
#[derive(Copy, Clone, PartialEq, Eq)]
pub(crate) enum Role {
    On,
    /// Its profiles are off, and an operator command starts it.
    Spare,
    /// It never starts.
    Off,
}

struct Dependency<'a> {
    name: String,
    value: Value<'a>,
    condition: Condition,
    is_required: bool,
    /// The dependent service is restarted when the other one is upgraded.
    restarts: bool,
}

impl Reader<'_> {
    /// The services that have hosts, and their entries. `chosen` are the values of `--profile`.
    pub(crate) fn services<'a>(
        &mut self,
        all: &[Value<'a>],
        chosen: &[String],
    ) -> Result<(Vec<Service>, Vec<Value<'a>>)> {
        let (mut services, mut entries, mut hosts) = (Vec::new(), Vec::new(), 0);
        for (entry, role) in all.iter().zip(roles(self.root, all, chosen, self.variables)?) {
            // The timelines of a released file count the hosts of all its services.
            if role == Role::Off && !self.has_released_form {
                entry.note(format!("`{}` is left out, since its `profiles` are off", entry.key));
                self.absent.insert(entry.key.to_owned(), Absence::ProfilesOff);
                continue;
            }
            let replicas = service::replicas(*entry)?;
            if replicas == 0 {
                self.absent.insert(entry.key.to_owned(), Absence::NoReplicas);
                continue;
            }
            let service = match self.service(*entry, role) {
                Err(_) if role == Role::Off && !self.reading.is_exhausted() => Service::default(),
                service => service?,
            };
            services.push(Service {
                name: entry.key.to_owned(),
                replicas,
                is_spare: role != Role::On,
                ..service
            });
            entries.push(*entry);
            hosts += replicas;
            if hosts > MAX_HOSTS {
                return Err(Problem::new(
                    entry.line,
                    "too many hosts",
                    format!("use at most {MAX_HOSTS} in all"),
                ));
            }
        }
        if services.iter().all(|service| service.is_spare) {
            let cause = "no service starts: each has no replicas, or `profiles` that are off";
            return Err(Problem::new(all[0].line, cause, "turn a profile on with `--profile`"));
        }
        self.names = services.iter().map(|service| service.name.clone()).collect();
        for (id, entry) in entries.iter().enumerate() {
            for dependency in self.dependencies(*entry)? {
                self.add_dependency(&mut services, id, dependency)?;
            }
        }
        check_cycles(&services, &entries)?;
        Ok((services, entries))
    }

    /// Those of `depends_on`, and then those that `links`, `volumes_from` and `network_mode` imply.
    fn dependencies<'a>(&mut self, service: Value<'a>) -> Result<Vec<Dependency<'a>>> {
        const CONDITIONS: [(&str, Condition); 3] = [
            ("service_started", Condition::Started),
            ("service_healthy", Condition::Healthy),
            ("service_completed_successfully", Condition::Completed),
        ];
        let plain = |name: &str, value| Dependency {
            name: name.to_owned(),
            value,
            condition: Condition::Started,
            is_required: true,
            restarts: false,
        };
        let (service, mut dependencies) = (Fields(service.entries()?), Vec::new());
        match service.get("depends_on") {
            Some(others) if others.is_map() => {
                for entry in others.entries()? {
                    let fields = entry.fields(&["condition", "restart", "required"])?;
                    let condition = fields.read("condition", |condition| condition.choice(&CONDITIONS))?;
                    dependencies.push(Dependency {
                        condition: condition.unwrap_or(Condition::Started),
                        is_required: fields.read("required", Value::flag)?.unwrap_or(true),
                        restarts: fields.read("restart", Value::flag)?.unwrap_or(false),
                        ..plain(entry.key, entry)
                    });
                }
            }
            others => {
                for name in others.map(Value::items).unwrap_or_default() {
                    dependencies.push(plain(&name.text()?, name));
                }
            }
        }

        // As in Compose's loader, the first mention of a service decides, and only `volumes_from` implies no restart.
        for key in ["links", "network_mode", "volumes_from"] {
            for item in service.get(key).map(Value::items).unwrap_or_default() {
                let text = item.text()?;
                let name = match (key, text.split_once(':')) {
                    ("network_mode", Some(("service", name))) => name,
                    ("network_mode", _) | ("volumes_from", Some(("container", _))) => continue,
                    (_, Some((name, _))) => name,
                    (_, None) => &text,
                };

                if dependencies.iter().all(|known| known.name != name) {
                    dependencies.push(Dependency { restarts: key != "volumes_from", ..plain(name, item) });
                }
            }
        }
        Ok(dependencies)
    }

    fn add_dependency(
        &mut self,
        services: &mut [Service],
        id: ServiceId,
        dependency: Dependency<'_>,
    ) -> Result<()> {
        let Dependency { name, value, condition, is_required, restarts } = dependency;
        let (own_name, is_spare) = (services[id].name.clone(), services[id].is_spare);
        let problem = |why, help| {
            Problem::new(value.line, format!("`{own_name}` depends on `{name}`, which {why}"), help)
        };
        let is_off = || {
            problem("has `profiles` that are off", "turn one on with `--profile`, or add `required: false`")
        };
        let other = match self.absent.get(&name) {
            None => self.service_id(&name, value.line)?,
            Some(Absence::ProfilesOff) if is_required => return Err(is_off()),
            // Compose does not wait for a service without containers.
            Some(_) => return Ok(()),
        };
        if services[other].is_spare && !is_spare {
            return if is_required { Err(is_off()) } else { Ok(()) };
        } else if condition == Condition::Healthy
            && services[other].health.is_none()
            && services[other].has_program()
        {
            return Err(problem("has no `healthcheck`", "add one, or use `service_started`"));
        } else if !is_required {
            // Compose goes on if the other service fails. Here, that fails the run.
            self.without_effect.insert("required".to_owned());
        }
        if services[id].depends_on.iter().all(|(known, _)| *known != other) {
            services[id].depends_on.push((other, condition));
        }
        services[id].restarts_with.extend(restarts.then_some(other));
        Ok(())
    }
}

/// The role of each of `all` services. `chosen` are the values of `--profile`.
pub(crate) fn roles(
    root: &Fields<'_>,
    all: &[Value<'_>],
    chosen: &[String],
    variables: &Variables,
) -> Result<Vec<Role>> {
    let profiles = all.iter().map(|entry| service::profiles(*entry)).collect::<Result<Vec<_>>>()?;
    let known: BTreeSet<_> = profiles.iter().flatten().map(String::as_str).collect();
    if let Some(unknown) = chosen.iter().find(|name| *name != "*" && !known.contains(name.as_str())) {
        let cause = format!("unknown profile `{unknown}` in `--profile`");
        return Err(Problem::without_place(cause, suggestion(unknown, known)));
    }
    let active: BTreeSet<_> = if chosen.is_empty() && !known.is_empty() {
        variables.get("COMPOSE_PROFILES").unwrap_or_default().split(',').map(str::trim).collect()
    } else {
        chosen.iter().map(String::as_str).collect()
    };
    let commands = root.get(EXTENSION).and_then(|extension| extension.get("operator"));
    let commands = commands.map_or(Ok(Vec::new()), Value::entries)?;
    let started = commands.iter().filter_map(|command| command.get("starts")).map(Value::text);
    let started = started.collect::<Result<BTreeSet<_>>>()?;
    let role = |(entry, profiles): (&Value<'_>, &Vec<String>)| {
        if profiles.is_empty()
            || active.contains("*")
            || profiles.iter().any(|name| active.contains(name.as_str()))
        {
            Role::On
        } else if started.contains(entry.key) {
            Role::Spare
        } else {
            Role::Off
        }
    };
    Ok(all.iter().zip(&profiles).map(role).collect())
}

/// The hosts of `db` are `db-1`, `db-2`, and so on. If a client or a service has such a name, they are `db-host-1`, `db-host-2`.
pub(crate) fn hosts(services: &[Service], entries: &[Value<'_>]) -> Result<Vec<Host>> {
    const LONGEST_NAME: usize = 64;
    let mut hosts = Vec::new();
    for (id, service) in services.iter().enumerate() {
        let is_service = |name: &str| services.iter().any(|other| other.name == name);
        let is_taken = |stem: &str| {
            stem == "client" || (1..=service.replicas).any(|index| is_service(&format!("{stem}-{index}")))
        };
        let mut stem = service.name.clone();
        while is_taken(&stem)
            || stem != service.name && is_service(&stem)
            || hosts.iter().any(|host: &Host| host.name == format!("{stem}-1"))
        {
            stem += "-host";
        }
        for index in 1..=service.replicas {
            let (node, name) = (NodeId(hosts.len() as u16 + 1), format!("{stem}-{index}"));
            if name.len() > LONGEST_NAME {
                return Err(Problem::new(
                    entries[id].line,
                    format!("the host name `{name}` is too long"),
                    "rename the service",
                ));
            }
            hosts.push(Host { node, name, service: id, index });
        }
    }
    Ok(hosts)
}

fn check_cycles(services: &[Service], entries: &[Value<'_>]) -> Result<()> {
    let mut started = BTreeSet::new();
    while let Some(waiting) = (0..services.len()).find(|id| !started.contains(id)) {
        let can_start = |id: &usize| {
            !started.contains(id) && services[*id].depends_on.iter().all(|(on, _)| started.contains(on))
        };
        let Some(next) = (0..services.len()).find(can_start) else {
            let cause = format!("`{}` can never start: `depends_on` has a cycle", services[waiting].name);
            return Err(Problem::new(entries[waiting].line, cause, "remove one dependency"));
        };
        started.insert(next);
    }
    Ok(())
}
