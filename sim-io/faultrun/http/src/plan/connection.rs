//! The settings with which a service reaches its database, for an installer that asks for them.
//!
//! Invariant: a plan has only their placeholders.

use percent_encoding::percent_decode_str;

use super::hosts::{Environment, Hosts, Service};
use super::request::Values;
use super::words::{has_word, words_of};

/// Its value is `postgres` or `mysql`.
pub(crate) const SYSTEM: &str = "{#db-system}";
pub(crate) const HOST: &str = "{#db-host}";
pub(crate) const PORT: &str = "{#db-port}";
const NAME: &str = "{#db-name}";
const USER: &str = "{#db-user}";
const PASSWORD: &str = "{#db-password}";

/// Each placeholder, with the endings of the fields and variables that mean it.
const PARTS: [(&str, &str); 5] = [
    (PASSWORD, "password passwd pass pwd pw"),
    (USER, "user username uname login"),
    (HOST, "host hostname server address"),
    (PORT, "port"),
    (NAME, "name database db"),
];
/// Each system, with its port and the beginnings of its names.
const SYSTEMS: [(&str, &str, [&str; 2]); 2] =
    [("postgres", "5432", ["postgres", "pg"]), ("mysql", "3306", ["mysql", "maria"])];

pub(crate) fn system_of(text: &str) -> Option<&'static str> {
    let is_named = |name: &&str| words_of(&text.to_lowercase()).iter().any(|word| word.starts_with(name));
    SYSTEMS.iter().find(|(.., names)| names.iter().any(is_named)).map(|(system, ..)| *system)
}

pub(crate) fn is_about_database(name: &str) -> bool {
    system_of(name).is_some() || words_of(name).iter().any(|it| it.starts_with("db") || it == "database")
}

/// The placeholder for a field or a variable that is about the database.
pub(crate) fn part_of(name: &str) -> Option<&'static str> {
    let name = words_of(name).concat();
    PARTS.iter().find(|(_, endings)| endings.split(' ').any(|it| name.ends_with(it))).map(|(part, _)| *part)
}

/// Words such as `DB_PASSWORD`, which stand for the settings in a draft.
pub fn names() -> Values {
    PARTS
        .iter()
        .map(|(part, _)| ((*part).to_owned(), words_of(part).join("_").to_uppercase().into()))
        .collect()
}

/// Those in the environment of `service`. The others are the settings of the database's own service.
pub(crate) fn values(cluster: &Hosts, service: &Service) -> Values {
    let all = service.dependencies.iter().map(|id| &cluster.services[*id]).chain(&cluster.services);
    let mut values = all.filter(|it| it.family != service.family).find_map(of_database).unwrap_or_default();
    values.extend(of_variables(&service.environment));
    values.extend(service.environment.values().find_map(|url| of_url(url)).unwrap_or_default());
    values
}

fn of_database(service: &Service) -> Option<Values> {
    let system = service.environment.keys().find_map(|name| system_of(name))?;
    let (_, port, _) = SYSTEMS.iter().find(|(name, ..)| *name == system)?;
    let own = of_variables(&service.environment);
    // A service that names the host is a client.
    if own.contains_key(HOST) {
        return None;
    }

    let user = if system == "mysql" { "root" } else { system };
    let mut values = known(&[(SYSTEM, system), (HOST, &service.name), (PORT, port), (USER, user)]);
    values.extend(own);
    Some(values)
}

fn of_variables(environment: &Environment) -> Values {
    let is_setting = |name: &str| is_about_database(name) && !has_word(name, "redis mongo allow random");
    let mut variables = Vec::from_iter(environment.iter().filter(|(name, _)| is_setting(name)));
    // Later ones win, and an ordinary user has another password than root.
    variables.sort_by_key(|(name, _)| !has_word(name, "root"));
    variables
        .into_iter()
        .filter_map(|(name, it)| Some((part_of(name)?.to_owned(), it.as_str().into())))
        .collect()
}

fn of_url(url: &str) -> Option<Values> {
    let (scheme, rest) = url.split_once("://")?;
    let (account, place) = rest.rsplit_once('@').unwrap_or(("", rest));
    let (user, password) = account.split_once(':').unwrap_or((account, ""));
    let (address, name) = place.split('?').next()?.split_once('/')?;
    let (host, port) = address.split_once(':').unwrap_or((address, ""));

    let password = percent_decode_str(password).decode_utf8_lossy();
    let system = system_of(scheme)?;
    Some(known(&[
        (SYSTEM, system),
        (HOST, host),
        (PORT, port),
        (NAME, name),
        (USER, user),
        (PASSWORD, &password),
    ]))
}

fn known(parts: &[(&str, &str)]) -> Values {
    parts
        .iter()
        .filter(|(_, it)| !it.is_empty())
        .map(|(part, it)| ((*part).to_owned(), (*it).into()))
        .collect()
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    #[test]
    fn the_service_of_the_database_has_what_the_application_lacks() {
        let service = |name: &str, variables: &str| Service {
            name: name.to_owned(),
            family: name.to_owned(),
            environment: form_urlencoded::parse(variables.as_bytes()).into_owned().collect(),
            ..Service::default()
        };
        let database = service("store", "MYSQL_USER=ann&MYSQL_PASSWORD=own&MYSQL_ROOT_PASSWORD=other");
        let cluster =
            Hosts { hosts: Vec::new(), services: vec![service("job", "MYSQL_HOST=store"), database] };

        let values = values(&cluster, &service("web", "APP_DB_NAME=shop"));
        assert_eq!(
            [HOST, PORT, NAME, USER, PASSWORD].map(|it| &values[it]),
            ["store", "3306", "shop", "ann", "own"]
        );
    }

    #[test]
    fn any_url_is_read() {
        let mut random = Stream::derive(1, "urls");
        for _ in 0..500 {
            let rest: String =
                (0..random.below(9)).map(|_| *random.pick(&["é", ":", "@", "/", "?", "%f"])).collect();
            assert!(of_url(&format!("pgsql://{rest}")).is_none_or(|it| it[SYSTEM] == "postgres"), "{rest}");
        }
    }
}
