//! The accounts of a database server that the project's own files set.
//!
//! Invariant: no password is guessed. Each is tried only with the user that it is given for.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use percent_encoding::percent_decode_str;
use sim_runtime::check::Why;
use sim_runtime::status::unwatched;

use super::session::Session;
use super::store::Store;
use crate::model::cluster::{Contents, Environment, Host, Service};
use crate::services::Services;

/// Each database has a process of its own, and each call goes to all of them.
pub(super) const MAX_DATABASES: usize = 8;

/// A running database server.
pub(super) struct Server<'a> {
    pub(super) services: &'a Services,
    pub(super) host: &'a Host,
    pub(super) executable: PathBuf,
    pub(super) arguments: Vec<String>,
    pub(super) variables: Environment,
    /// Those of the hosts that may use it.
    pub(super) of_callers: Vec<Environment>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Login {
    pub(super) user: String,
    /// Empty if there is none.
    pub(super) password: String,
}

impl Server<'_> {
    /// The value of the first of these variables that is set.
    pub(super) fn variable(&self, names: &[&str]) -> Option<String> {
        names.iter().find_map(|name| self.variables.get(*name).filter(|it| !it.is_empty()).cloned())
    }

    /// A `PATH` that begins with the server's own installation.
    pub(super) fn search_path(&self) -> String {
        let folder = self.executable.parent().unwrap_or(Path::new("/")).with_file_name("bin");
        format!("{}:{}", folder.display(), self.variable(&["PATH"]).as_deref().unwrap_or("/usr/bin:/bin"))
    }

    /// The accounts in the variables of all hosts. `products` are the beginnings of the schemes of its URLs.
    pub(super) fn logins(&self, products: &[&str]) -> Vec<Login> {
        let all = [&self.variables].into_iter().chain(&self.of_callers);
        all.flat_map(|variables| logins_in(variables, products)).collect()
    }

    /// Opens those of its databases that a variable names. If they have no tables, the name is in a file, and all others count.
    pub(super) async fn choose(
        &self,
        databases: Vec<String>,
        open: impl AsyncFn(&str) -> Result<Option<Store>, Why>,
    ) -> Result<Vec<Store>, Why> {
        let values = self.of_callers.iter().flatten().filter(|(name, _)| is_about_database(name));
        let last_word = |value: &str| value.split('?').next()?.rsplit(['/', '=']).next().map(str::to_owned);
        let words = BTreeSet::from_iter(values.filter_map(|(_, value)| last_word(value)));
        // Rails adds databases such as `shop_queue` to `shop`.
        let is_named = |name: &String| {
            words.contains(name) || name.rsplit_once('_').is_some_and(|(main, _)| words.contains(main))
        };
        let (named, others): (Vec<_>, Vec<_>) = databases.into_iter().partition(is_named);

        let mut stores = Vec::new();
        for names in [named, others] {
            if names.len() > MAX_DATABASES {
                return Err(Why::with_help(
                    format!("{} has more than {MAX_DATABASES} databases", self.host.name),
                    "name the application's database in one of its variables, such as `DB_NAME`",
                ));
            }
            for name in names {
                stores.extend(open(&name).await?);
            }
            if !stores.is_empty() {
                break;
            }
        }
        Ok(stores)
    }
}

pub(super) fn missing_client(session: &Session, program: &str) -> Why {
    let why = session.error(&format!("the host lacks the program `{program}`"));
    Why::with_help(why.text, "install it beside the server, as in the official image")
}

/// Keeps the first of equal items.
pub(super) fn distinct<T: Ord + Clone>(items: impl IntoIterator<Item = T>) -> Vec<T> {
    let mut seen = BTreeSet::new();
    items.into_iter().filter(|item| seen.insert(item.clone())).collect()
}

/// The variables of a service and its image. As in the official images, `NAME_FILE` sets `NAME` to the text of a secret.
pub(super) fn variables_of(service: &Service) -> Environment {
    let mut variables = Environment::from_iter(service.image.iter().flat_map(|it| it.config().env.clone()));
    variables.retain(|name, _| !service.unset.contains(name));
    variables.extend(service.environment.clone());

    let of_files = Vec::from_iter(variables.iter().filter_map(|(name, path)| {
        let name = name.strip_suffix("_FILE").filter(|name| is_about_database(name))?;
        Some((name.to_owned(), mounted_text(service, Path::new(path))?.trim_end_matches('\n').to_owned()))
    }));
    variables.extend(of_files);
    variables
}

fn mounted_text(service: &Service, path: &Path) -> Option<String> {
    const MAX_BYTES: u64 = 4_096;
    service.volumes.iter().rev().find_map(|volume| {
        match (&volume.contents, path.strip_prefix(&volume.target).ok()?) {
            (Contents::Text(text), _) => Some(text.clone()),
            (Contents::Real(source), rest) if rest.iter().all(|name| name != "..") => unwatched(|| {
                let real = PathBuf::from_iter(source.iter().chain(rest));
                real.metadata().ok().filter(|file| file.is_file() && file.len() <= MAX_BYTES)?;
                std::fs::read_to_string(real).ok()
            }),
            _ => None,
        }
    })
}

fn is_about_database(variable: &str) -> bool {
    let name = variable.to_ascii_uppercase();
    name.starts_with("PG")
        || ["DB", "DATABASE", "DATASOURCE", "DSN", "SQL", "POSTGRES"].iter().any(|it| name.contains(it))
}

fn logins_in(variables: &Environment, products: &[&str]) -> Vec<Login> {
    let of_pair = |name: &str, user: &str| {
        let prefix = name.strip_suffix("USER").or_else(|| name.strip_suffix("USERNAME"))?;
        let endings = ["PASSWORD", "PASS", "PASSWD", "PWD"];
        let password = endings.iter().find_map(|ending| variables.get(&format!("{prefix}{ending}")));
        is_about_database(prefix)
            .then(|| Login { user: user.to_owned(), password: password.cloned().unwrap_or_default() })
    };
    let logins =
        variables.iter().filter_map(|(name, value)| of_url(value, products).or_else(|| of_pair(name, value)));
    logins.filter(|login| !login.user.is_empty()).collect()
}

fn of_url(url: &str, products: &[&str]) -> Option<Login> {
    let (scheme, rest) = url.trim_start_matches("jdbc:").split_once("://")?;
    let (account, _) = rest.split('/').next()?.rsplit_once('@')?;
    let (user, password) = account.split_once(':').unwrap_or((account, ""));

    let decoded = |text| percent_decode_str(text).decode_utf8_lossy().into_owned();
    let is_of_product = products.iter().any(|product| scheme.starts_with(product));
    is_of_product.then(|| Login { user: decoded(user), password: decoded(password) })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_accounts_of_the_database_are_taken() {
        let variables = [
            ("A_URL", "postgresql+psycopg://ann:p%40ss@db/shop?x=a@b"),
            ("BROKER", "amqp://guest:other@queue"),
            ("DB_USERNAME", "bob"),
            ("DB_PASS", "second"),
            ("SMTP_USER", "mail"),
            ("SMTP_PASSWORD", "other"),
        ];
        let variables = variables.map(|(name, value)| (name.to_owned(), value.to_owned())).into();

        let logins = logins_in(&variables, &["postgres"]);
        let logins = Vec::from_iter(logins.iter().map(|it| (it.user.as_str(), it.password.as_str())));
        assert_eq!(logins, [("ann", "p@ss"), ("bob", "second")]);
    }
}
