//! The accounts that the project's own files set in the environments of its services.

use crate::client::session::Session;
use crate::plan::access::Credentials;
use crate::plan::connection::is_about_database;
use crate::plan::has_word;
use crate::plan::hosts::{Environment, Service, ServiceId};

/// Servers lock an account after some wrong attempts.
const MOST_ACCOUNTS: usize = 2;
/// Variables and fields with these words have the account of the service at another system.
pub(super) const OTHER_SYSTEMS: &str = "db database postgres postgresql pg mysql mariadb mongo mongodb redis rabbitmq amqp \
    broker smtp imap mailer ldap s3 minio elastic elasticsearch proxy";
pub(super) const ADMINISTRATORS: &str = "admin administrator superuser root owner";
/// The variable of a user has the name of that of its password, with one of these endings.
const USER_ENDINGS: [&str; 7] = ["_USERNAME", "_USER", "_EMAIL", "_MAIL", "_LOGIN", "_NAME", ""];
const PASSWORD_ENDINGS: [&str; 5] = ["PASSWORD", "_PASS", "_PASSWD", "_PWD", "_PW"];

/// Those of the server, of the backends that it has called, and of jobs and services with the same programs. Administrators come first.
pub(super) fn accounts(session: &Session<'_>) -> Vec<Credentials> {
    let cluster = &session.context.cluster;
    let nodes = [session.server.node].into_iter().chain(session.context.called(session.server.node));
    let serving = Vec::from_iter(nodes.filter_map(|node| Some(cluster.host(node)?.service)));
    let is_related = |id: &ServiceId| {
        let other = &cluster.services[*id];
        other.is_job || serving.iter().any(|own| has_same_program(&cluster.services[*own], other))
    };

    let mut found = Vec::new();
    let mut seen = Vec::new();
    for service in serving.iter().copied().chain((0..cluster.services.len()).filter(is_related)) {
        let environment = &cluster.services[service].environment;
        for credentials in in_environment(service, environment) {
            let values = credentials.values(|_, name| &environment[name]);
            if !seen.contains(&values) {
                seen.push(values);
                found.push(credentials);
            }
        }
    }
    found.sort_by_key(|it| !is_administrator(it));
    let (named, unnamed): (Vec<_>, Vec<_>) = found.into_iter().partition(Credentials::has_user);
    named.into_iter().take(MOST_ACCOUNTS).chain(unnamed.into_iter().take(1)).collect()
}

pub(super) fn is_administrator(credentials: &Credentials) -> bool {
    matches!(credentials, Credentials::Variables { password, .. } if has_word(password, ADMINISTRATORS))
}

/// One image often runs several commands. Services without an image all have the programs of the machine.
fn has_same_program(one: &Service, other: &Service) -> bool {
    one.program.0 == other.program.0
}

fn in_environment(service: ServiceId, environment: &Environment) -> Vec<Credentials> {
    let is_set = |name: &String| environment.get(name).is_some_and(|value| !value.is_empty());
    let is_foreign =
        |name: &str| has_word(name, OTHER_SYSTEMS) || has_word(name, "mail host") || is_about_database(name);

    let account = |password: &String| {
        let stem = PASSWORD_ENDINGS.iter().find_map(|it| password.strip_suffix(it))?.trim_end_matches('_');
        let users = USER_ENDINGS.map(|ending| format!("{stem}{ending}").trim_start_matches('_').to_owned());
        Some(Credentials::Variables {
            service,
            user: users.iter().find(|name| is_set(name)).cloned(),
            email: users.iter().find(|name| is_set(name) && name.ends_with("MAIL")).cloned(),
            password: password.clone(),
        })
    };
    environment.keys().filter(|name| is_set(name) && !is_foreign(name)).filter_map(account).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::access::USER;

    #[test]
    fn accounts_at_other_systems_are_not_tried() {
        let names = "POSTGRES_USER POSTGRES_PASSWORD PGPASSWORD SMTP_USER SMTP_PASSWORD EMAIL_HOST_PASSWORD APP_USER APP_PASS \
            LONE_PASSWORD FIRST_SUPERUSER FIRST_SUPERUSER_PASSWORD";
        let environment = names.split(' ').map(|name| (name.to_owned(), "a".to_owned())).collect();

        let users =
            in_environment(0, &environment).into_iter().map(|it| it.values(|_, name| name)[USER].clone());
        assert_eq!(Vec::from_iter(users), ["APP_USER", "FIRST_SUPERUSER", ""]);
    }
}
