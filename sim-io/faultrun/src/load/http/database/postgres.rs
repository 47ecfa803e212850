//! PostgreSQL, through `psql` as a superuser.
//!
//! The log has each row in its text form, which every type reads back exactly. Our session has the role `replica`, in which
//! neither triggers nor foreign keys act. The application only appends to the log, which has no index, so its transactions get no
//! new conflicts. The position in the WAL orders the lines, since a sequence would change the application's `lastval()`.

use sim_runtime::check::Why;

use super::files;
use super::log::{Entry, Log, MAX_LINES};
use super::logins::{Login, Server, distinct, missing_client};
use super::schema::{Catalog, Column, LOG, Layout};
use super::session::{Client, Session, Syntax};
use super::store::{Dialect, Store};
use super::value::{Value, Values, from_hex, hex, joined, quoted};
use crate::model::cluster::Hook;

/// The statements of a call reach the server as one message.
const SYNTAX: Syntax = Syntax { separator: "\\;\n", ending: ";\n\\echo end\n" };

/// The settings that the text of a value depends on. The trigger and our session share them.
const FORMATS: &str =
    "datestyle=iso intervalstyle=postgres timezone=utc extra_float_digits=3 bytea_output=hex";
const SETTINGS: &str = "session_replication_role=replica synchronous_commit=off standard_conforming_strings=on \
    default_transaction_read_only=off statement_timeout=0 lock_timeout=20s client_min_messages=error \
    log_min_messages=fatal log_statement=none log_min_duration_statement=-1";

/// The id of a line of the log consists of its page and its slot there.
const SLOTS: u64 = 1 << 16;

/// Where the server listens, from its file `postmaster.pid`.
#[derive(Default)]
struct Address {
    /// The folder of its socket, or else an address of its host.
    host: String,
    port: String,
    /// The user of the system whom `peer` authentication admits.
    owner: Option<u32>,
}

pub(super) async fn stores(server: &Server<'_>) -> Result<Vec<Store>, Why> {
    let address = address_of(server).await;
    let list = format!(
        "select {} from pg_database where datallowconn and not datistemplate and not pg_is_in_recovery() order by datname",
        text("datname")
    );

    let mut refusal = None;
    for login in logins(server) {
        let session = connect(server, &address, &login, "postgres");
        let names = match session.query(&list).await {
            Ok(rows) => rows.iter().flatten().map(Value::text).collect(),
            Err(_) if session.is_missing() => return Err(missing_client(&session, "psql")),
            Err(why) => {
                refusal.get_or_insert(why.text);
                continue;
            }
        };
        drop(session);

        let open = async |name: &str| {
            let session = connect(server, &address, &login, name);
            // Older versions lack these settings.
            let optional = "select 'n' || count(set_config(name, '0', false)) from pg_settings \
                where name in ('jit', 'idle_session_timeout')";
            session.query(optional).await?;
            let layouts = catalog().read(&session).await?;
            Ok(Store::new(name, session, Postgres(layouts)))
        };
        return server.choose(names, open).await;
    }

    let help = format!(
        "set `POSTGRES_USER` and `POSTGRES_PASSWORD` of {} to those of a superuser",
        server.host.name
    );
    Err(Why::with_help(refusal.unwrap_or_default(), help))
}

async fn address_of(server: &Server<'_>) -> Address {
    let found = files::search(server.services, server.host, |name, _| name == "postmaster.pid").await;
    let Some(file) = found.iter().find(|file| !file.is_original) else { return Address::default() };
    let text = String::from_utf8_lossy(&file.head);
    let line = |index| text.lines().nth(index).unwrap_or_default().trim();

    let host = match (line(4), line(5)) {
        (folder, _) if folder.starts_with(['/', '@']) => folder,
        (_, "*" | "0.0.0.0" | "") => "127.0.0.1",
        (_, address) => address,
    };
    Address { host: host.to_owned(), port: line(3).to_owned(), owner: file.owner }
}

/// The likeliest first, since the server logs each refusal.
fn logins(server: &Server<'_>) -> Vec<Login> {
    let login = |user: &str, password: Option<String>| Login {
        user: user.to_owned(),
        password: password.unwrap_or_default(),
    };
    let user = server.variable(&["POSTGRES_USER", "POSTGRESQL_USERNAME", "POSTGRESQL_USER"]);
    let password = server.variable(&["POSTGRES_PASSWORD", "POSTGRESQL_PASSWORD"]);
    let of_admin = server.variable(&["POSTGRESQL_POSTGRES_PASSWORD", "POSTGRESQL_ADMIN_PASSWORD"]);

    let mut logins = Vec::from_iter(of_admin.map(|password| login("postgres", Some(password))));
    if user.is_some() || password.is_some() {
        logins.push(login(user.as_deref().unwrap_or("postgres"), password));
    }

    // As in `initdb -U shop` and `pg_isready -U shop`.
    let service = server.services.version_of(server.host);
    let commands = service.command.iter().chain(service.health.iter().flat_map(|check| &check.test));
    let words = Vec::from_iter(commands.flat_map(|command| command.split_whitespace()));
    let named = words.windows(2).filter(|pair| pair[0] == "-U" && !pair[1].contains('$'));

    logins.extend(server.logins(&["postgres", "pgsql", "psql", "postgis", "ecto"]));
    logins.extend(named.map(|pair| login(pair[1].trim_matches(['"', '\'', ';']), None)));
    // Without a name, `psql` takes that of the system's user, as `initdb` does.
    logins.extend([login("postgres", None), login("", None)]);
    distinct(logins)
}

fn connect(server: &Server<'_>, address: &Address, login: &Login, database: &str) -> Session {
    let settings = FORMATS.split(' ').chain(SETTINGS.split(' '));
    let settings = settings.chain(["default_transaction_isolation=read\\ committed"]);
    let environment = [
        ("PATH", server.search_path()),
        ("LC_ALL", "C".to_owned()),
        ("PGHOST", address.host.clone()),
        ("PGPORT", address.port.clone()),
        ("PGUSER", login.user.clone()),
        ("PGPASSWORD", login.password.clone()),
        ("PGDATABASE", database.to_owned()),
        ("PGCLIENTENCODING", "UTF8".to_owned()),
        ("PGTZ", "UTC".to_owned()),
        ("PGGSSENCMODE", "disable".to_owned()),
        ("PGOPTIONS", joined(settings.map(|setting| format!("-c {setting}")), " ")),
    ];
    let program = Hook {
        command: "psql --no-psqlrc --no-password --quiet --no-align --tuples-only"
            .split(' ')
            .map(str::to_owned)
            .collect(),
        user: address.owner.map(|user| user.to_string()),
        working_dir: Some("/".into()),
        environment: environment.map(|(name, value)| (name.to_owned(), value)).into(),
    };
    Session::start(
        server.services,
        server.host,
        Client { product: "PostgreSQL", syntax: SYNTAX, program, mounts: Vec::new() },
    )
}

/// Prints `expression` as a [`Value::Text`].
fn text(expression: &str) -> String {
    format!("'t' || encode(convert_to(({expression})::text, 'UTF8'), 'hex')")
}

fn catalog() -> Catalog {
    // A partition has the name of its whole table.
    const TABLES: &str = "with recursive tables(id, name) as (
            select c.oid, case nspname when 'public' then '' else nspname || '.' end || relname
            from pg_class c join pg_namespace n on n.oid = relnamespace
            where relkind in ('r', 'p') and not relispartition and nspname !~ '^(pg_|information_schema$)'
                and c.oid not in (select objid from pg_depend where classid = 'pg_class'::regclass and deptype = 'e')
        union all
            select inhrelid, name from tables join pg_inherits on inhparent = id join pg_class c on c.oid = inhrelid
            where relispartition)";

    let names =
        ["relnamespace::regnamespace || '.' || quote_ident(relname)", "name", "attname", "atttypid::regtype"];
    let columns = format!(
        "{TABLES} select {},
            'n' || (select count(*) from pg_index where indrelid = id and indisprimary and attnum = any(indkey)),
            'n' || (atthasdef and to_jsonb(a) ->> 'attgenerated' <> '')::int
        from tables join pg_class c on c.oid = id join pg_attribute a on attrelid = id
        where relkind = 'r' and attnum > 0 and not attisdropped order by id, attnum",
        joined(names.map(text), ",")
    );
    let references = format!(
        "{TABLES} select distinct {} from pg_constraint join tables own on own.id = conrelid
            join tables other on other.id = confrelid join pg_attribute on attrelid = conrelid and attnum = conkey[1]
        where contype = 'f' and cardinality(conkey) = 1 order by 1, 2, 3",
        joined(["own.name", "attname", "other.name"].map(text), ",")
    );
    Catalog { mark: '"', columns, references }
}

struct Postgres(Vec<Layout>);

impl Dialect for Postgres {
    fn layouts(&self) -> &[Layout] {
        &self.0
    }

    fn install(&self) -> Vec<Vec<String>> {
        let formats = joined(FORMATS.split(' ').map(|setting| format!("set {setting}")), " ");
        let log = format!(
            "create schema {LOG};
            create unlogged table {LOG}.lines (
                layout int, old_row text, new_row text, query text, place pg_lsn default pg_current_wal_insert_lsn());
            create function {LOG}.note() returns trigger language plpgsql security definer
            set search_path = pg_catalog {formats} as $$
            declare
                old_row text;
                new_row text;
                query text := left(current_query(), 4000);
            begin
                if tg_op = 'TRUNCATE' then
                    execute format('insert into {LOG}.lines select $1, (r.*)::text, null, $2 from only %s r', tg_relid::regclass)
                    using tg_argv[0]::int, query;
                    return null;
                end if;
                if tg_op <> 'INSERT' then old_row := old::text; end if;
                if tg_op <> 'DELETE' then new_row := new::text; end if;
                insert into {LOG}.lines values (tg_argv[0]::int, old_row, new_row, query);
                return null;
            end $$"
        );

        // Triggers fire in the order of their names, and one of the application's may change the row again. Each table has its
        // own transaction, which therefore cannot be part of a deadlock.
        let triggers = self.0.iter().enumerate().map(|(index, Layout { sql, .. })| {
            let action = format!("execute procedure {LOG}.note({index})");
            vec![
                format!("create trigger \"!{LOG}\" after insert or update or delete on {sql} for each row {action}"),
                format!("create trigger {LOG} before truncate on {sql} {action}"),
            ]
        });
        [vec![log]].into_iter().chain(triggers).collect()
    }

    fn read(&self) -> String {
        let texts = joined(["old_row", "new_row", "query"].map(text), ",");
        format!(
            "select 'n' || ((ctid::text::point)[0] * {SLOTS} + (ctid::text::point)[1])::bigint, 'n' || layout, {texts}
            from {LOG}.lines order by place, cmin::text::bigint limit {MAX_LINES}"
        )
    }

    fn entries(&self, lines: &[Values]) -> Option<Vec<Entry>> {
        let entry = |line: &Values| {
            let [_, table, before, after, statement] = &line[..] else { return None };
            let table: usize = table.number()?;
            let row = |record: &Value| match record {
                Value::Text(record) => values_of(self.0.get(table)?, record).map(Some),
                _ => Some(None),
            };
            Some(Entry { table, before: row(before)?, after: row(after)?, statement: statement.shown() })
        };
        lines.iter().map(entry).collect()
    }

    fn keep(&self, log: &Log) -> Vec<String> {
        let places = log.ids.iter().map(|id| format!("'({},{})'", id / SLOTS, id % SLOTS));
        vec![format!("delete from {LOG}.lines where ctid in ({})", joined(places, ","))]
    }

    fn restore(&self, log: &Log) -> Vec<String> {
        let undo = log.undo();
        // In a deadlock, we give up before the server would end a transaction of the application.
        let mut statements = vec!["begin".to_owned(), "set local lock_timeout = '100ms'".to_owned()];

        statements.extend(undo.deletes.iter().map(|(table, row)| {
            let layout = &self.0[*table];
            let is_row =
                joined(layout.identity(row).map(|(column, value)| has_value(column, value)), " and ");
            format!(
                "delete from only {0} where ctid = (select ctid from only {0} where {is_row} limit 1)",
                layout.sql
            )
        }));
        statements.extend(undo.inserts.iter().map(|(table, row)| {
            let [names, literals] = self.0[*table].names_and_literals(row, literal);
            format!(
                "insert into {} ({names}) overriding system value values ({literals})",
                self.0[*table].sql
            )
        }));

        statements.extend(self.keep(log));
        statements.push(format!(
            "select 'n' || count(*) from {LOG}.lines where layout in ({})",
            joined(log.tables(), ",")
        ));
        statements
    }
}

/// Some types have no `=`, or one that takes different values for equal. But only `=` can use an index.
fn has_value(column: &Column, value: &Value) -> String {
    const EXACT: [&str; 5] = ["integer", "bigint", "uuid", "text", "character varying"];
    let Column { sql, is_key, data_type, .. } = column;
    match value {
        Value::Null => format!("num_nulls({sql}) = 1"),
        _ if *is_key || EXACT.contains(&data_type.as_str()) => format!("{sql} = {}", literal(value)),
        _ => format!("num_nulls({sql}) = 0 and format('%s', {sql}) = {}", literal(value)),
    }
}

fn literal(value: &Value) -> String {
    match value {
        Value::Null => "null".to_owned(),
        Value::Bytes(bytes) => format!("'\\x{}'", hex(bytes)),
        Value::Number(_) | Value::Text(_) => quoted('\'', &value.text()),
    }
}

fn values_of(layout: &Layout, record: &[u8]) -> Option<Values> {
    let fields = fields_of(record).filter(|fields| fields.len() == layout.columns.len())?;
    let value = |(column, field): (&Column, Option<Vec<u8>>)| match field {
        None => Some(Value::Null),
        Some(field) if column.data_type == "bytea" => from_hex(field.strip_prefix(b"\\x")?).map(Value::Bytes),
        Some(field) => Some(Value::Text(field)),
    };
    layout.columns.iter().zip(fields).map(value).collect()
}

/// Splits the text of a row, such as `(1,,"a ""b""")`.
fn fields_of(record: &[u8]) -> Option<Vec<Option<Vec<u8>>>> {
    let mut bytes = record.strip_prefix(b"(")?.strip_suffix(b")")?.iter().copied().peekable();
    let mut fields = vec![None::<Vec<u8>>];
    let mut is_quoted = false;

    while let Some(byte) = bytes.next() {
        if byte == b',' && !is_quoted {
            fields.push(None);
            continue;
        }
        let field = fields.last_mut()?.get_or_insert_default();
        match byte {
            b'\\' => field.push(bytes.next()?),
            b'"' if is_quoted && bytes.next_if_eq(&b'"').is_some() => field.push(byte),
            b'"' => is_quoted = !is_quoted,
            _ => field.push(byte),
        }
    }
    (!is_quoted).then_some(fields)
}

#[cfg(test)]
mod tests {
    use sim_runtime::rng::Stream;

    use super::*;

    #[test]
    fn random_fields_are_read_back_from_the_text_of_their_row() {
        let mut random = Stream::derive(1, "records");
        for _ in 0..2_000 {
            let text = String::from_iter((0..4).map(|_| *random.pick(&["", "a", ",", "\"", "\\", "(", ")"])));
            let record = format!("(7,,{},)", quoted('"', &text.replace('\\', "\\\\")));

            fields_of(format!("({text})").as_bytes());
            assert_eq!(
                fields_of(record.as_bytes()).unwrap(),
                [Some("7".into()), None, Some(text.into()), None]
            );
        }
    }
}
