//! Connects to MySQL or MariaDB with an account that may create triggers.

use sim_runtime::check::Why;

use super::logins::{Login, Server, distinct, missing_client};
use super::mysql::{MySql, SQL_MODE, text};
use super::session::{Client, Session, Syntax};
use super::store::Store;
use super::value::Value;
use crate::model::cluster::Hook;
use crate::services::ports;

/// The statements of a call reach the server as one message, and the first error ends them.
const SYNTAX: Syntax = Syntax { separator: ";\n", ending: "\n;;;\nselect 'end';;;\n" };
const OPTIONS: &str = "--batch --skip-column-names --unbuffered --force --skip-reconnect --delimiter=;;; \
    --default-character-set=utf8mb4 --max-allowed-packet=1G";

/// One way to connect.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Route {
    login: Login,
    /// `None` for the Unix socket.
    port: Option<u16>,
}

pub(super) async fn stores(server: &Server<'_>) -> Result<Vec<Store>, Why> {
    let mut refusal = None;
    for route in routes(server) {
        let session = connect(server, &route, "information_schema");
        let names = match databases(&session).await {
            Ok(names) => names,
            Err(_) if session.is_missing() => return Err(missing_client(&session, names_of(server).1)),
            Err(why) => {
                refusal.get_or_insert(why.text);
                continue;
            }
        };
        drop(session);

        let open = async |name: &str| {
            let session = connect(server, &route, name);
            // This level takes no locks on gaps.
            let settings = format!(
                "set session transaction isolation level read committed;
                set names utf8mb4, @faultrun = 1, sql_mode = '{SQL_MODE}', time_zone = '+00:00', foreign_key_checks = 0, autocommit = 1,
                    sql_safe_updates = 0, innodb_lock_wait_timeout = 1, lock_wait_timeout = 20, wait_timeout = 2000000"
            );
            session.query(&settings).await?;
            let dialect = MySql::describe(&session).await?;
            Ok(Store::new(name, session, dialect))
        };
        return server.choose(names, open).await;
    }

    let help = format!("set `MYSQL_ROOT_PASSWORD` of {} to the password of root", server.host.name);
    Err(Why::with_help(refusal.unwrap_or_default(), help))
}

async fn databases(session: &Session) -> Result<Vec<String>, Why> {
    // With a binary log, only an administrator may create triggers. The same holds for this setting, which stays as it is.
    let needs_admin =
        session.query("select concat('n', @@log_bin and not @@log_bin_trust_function_creators)").await?;
    if needs_admin.iter().flatten().any(Value::is_true) {
        session.query("set sql_log_bin = 1").await?;
    }

    let list = format!(
        "select {} from information_schema.schemata where concat(@@read_only) in ('0', 'OFF')
        and schema_name not in ('mysql', 'sys', 'information_schema', 'performance_schema') order by 1",
        text("schema_name")
    );
    Ok(session.query(&list).await?.iter().flatten().map(Value::text).collect())
}

/// The likeliest first, since the server logs each refusal.
fn routes(server: &Server<'_>) -> Vec<Route> {
    let password = server.variable(&["MARIADB_ROOT_PASSWORD", "MYSQL_ROOT_PASSWORD"]).unwrap_or_default();
    let is_random =
        server.variable(&["MARIADB_RANDOM_ROOT_PASSWORD", "MYSQL_RANDOM_ROOT_PASSWORD"]).is_some();
    // Without a password, the server may admit the system's root at its socket.
    let root = (!is_random).then(|| Login { user: "root".to_owned(), password });
    let logins = Vec::from_iter(root.into_iter().chain(server.logins(&["mysql", "mariadb", "trilogy"])));

    // A host that also runs the application has further ports.
    let open = ports::open(server.host.node);
    let only = open.first().copied().filter(|_| open.len() == 1 && server.of_callers.len() > 1);
    let port = option(server, "--port=").and_then(|port| port.parse().ok()).or(only).unwrap_or(3306);

    let with = |port| logins.iter().map(move |login| Route { login: login.clone(), port });
    distinct(with(None).chain(with(Some(port))))
}

fn option<'a>(server: &'a Server<'_>, prefix: &str) -> Option<&'a str> {
    server.arguments.iter().rev().find_map(|argument| argument.strip_prefix(prefix))
}

/// Of the product and its client.
fn names_of(server: &Server<'_>) -> (&'static str, &'static str) {
    if server.executable.ends_with("mariadbd") { ("MariaDB", "mariadb") } else { ("MySQL", "mysql") }
}

fn connect(server: &Server<'_>, Route { login, port }: &Route, database: &str) -> Session {
    let (product, client) = names_of(server);
    let as_server = |prefix| option(server, prefix).map(|value| format!("{prefix}{value}"));

    let mut command = vec![client.to_owned()];
    command.extend(as_server("--no-defaults").or_else(|| as_server("--defaults-file=")));
    command.extend(OPTIONS.split(' ').map(str::to_owned));
    command.extend([format!("--user={}", login.user), format!("--database={database}")]);
    match port {
        Some(port) => command.extend(["--host=127.0.0.1".to_owned(), format!("--port={port}")]),
        None => command.extend(["--host=localhost".to_owned()].into_iter().chain(as_server("--socket="))),
    }

    // Reports can show the arguments of a process.
    let environment = [("PATH", server.search_path()), ("MYSQL_PWD", login.password.clone())];
    let environment = environment.map(|(name, value)| (name.to_owned(), value)).into();
    let program = Hook { command, user: Some("0".to_owned()), working_dir: None, environment };
    Session::start(
        server.services,
        server.host,
        Client { product, syntax: SYNTAX, program, mounts: Vec::new() },
    )
}
