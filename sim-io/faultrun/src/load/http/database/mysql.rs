//! The SQL for MySQL and MariaDB.
//!
//! No setting turns triggers off, so each one, also of the application, first tests a variable that only our session has. The ids
//! of the log come from `uuid_short()`, since `auto_increment` can lock a table until the end of a statement. Tables without
//! transactions have a second log, which a rollback does not undo either.

use std::collections::{BTreeMap, BTreeSet};

use sim_runtime::check::Why;

use super::cascades::{self, ForeignKey, Reached, Rule};
use super::log::{Entry, Log, MAX_LINES};
use super::schema::{Catalog, Column, LOG, Layout};
use super::session::Session;
use super::store::Dialect;
use super::value::{Value, Values, hex, joined, quoted};

/// It accepts every value that a table can have. Our triggers keep this mode.
pub(super) const SQL_MODE: &str = "NO_AUTO_VALUE_ON_ZERO,ALLOW_INVALID_DATES";

const IS_TABLE: &str = "table_schema = database() and table_type in ('BASE TABLE', 'SYSTEM VERSIONED')";

pub(super) struct MySql {
    layouts: Vec<Layout>,
    keys: Vec<ForeignKey>,
    /// The names of the tables without transactions.
    immediate: BTreeSet<String>,
    /// For each trigger of the application, the statements that add the test of our variable.
    guarded: Vec<Vec<String>>,
}

impl MySql {
    pub(super) async fn describe(session: &Session) -> Result<Self, Why> {
        let names = async |condition: &str| {
            let query = format!(
                "select {} from information_schema.tables where {IS_TABLE} {condition}",
                text("table_name")
            );
            Ok::<_, Why>(BTreeSet::from_iter(session.query(&query).await?.iter().flatten().map(Value::text)))
        };
        let tables = names("").await?;
        let immediate = names("and engine in ('MyISAM', 'Aria', 'MEMORY', 'CSV')").await?;

        let mut layouts = catalog().read(session).await?;
        layouts.retain(|layout| tables.contains(&layout.name));
        for layout in &mut layouts {
            layout.columns.retain(|column| column.is_key || !column.is_generated);
        }

        let keys = foreign_keys(session, &layouts).await?;
        Ok(Self { layouts, keys, immediate, guarded: guarded_triggers(session).await? })
    }

    /// The storage engines of the logs.
    fn engines(&self) -> &[&str] {
        if self.immediate.is_empty() { &["innodb"] } else { &["innodb", "myisam"] }
    }

    /// The beginning and the values of an insert that logs a change. `before` and `after` come from [`Self::row`].
    fn note(
        &self,
        table: usize,
        path: Option<usize>,
        before: Option<String>,
        after: Option<String>,
    ) -> [String; 2] {
        let engine = if self.immediate.contains(&self.layouts[table].name) { "myisam" } else { "innodb" };
        let path = path.map(|number| format!("n{number}")).unwrap_or_default();
        let flags = [before.is_some(), after.is_some()].map(|flag| format!("n{}", u8::from(flag)));
        let rows = joined(before.iter().chain(&after), ",");
        [
            format!("insert into {LOG}_{engine}"),
            format!("uuid_short(), {table}, concat_ws(',', '{path},{}', {rows})", flags.join(",")),
        ]
    }

    /// The printed values of the row `alias`, after the `assignments`.
    fn row(&self, table: usize, alias: &str, assignments: &BTreeMap<String, String>) -> String {
        let value =
            |it: &Column| assignments.get(&it.sql).cloned().unwrap_or_else(|| format!("{alias}.{}", it.sql));
        joined(self.layouts[table].columns.iter().map(|column| printed(column, &value(column))), ",")
    }

    fn trigger(&self, table: usize, time: &str, body: &str) -> String {
        let name = format!("{LOG}_{table}_{}", time.replace(' ', "_"));
        format!("create trigger {name} {time} on {} for each row {}", self.layouts[table].sql, guarded(body))
    }

    fn row_triggers(&self, table: usize) -> Vec<String> {
        let row = |alias| Some(self.row(table, alias, &BTreeMap::new()));
        let events = [
            ("after insert", None, row("new")),
            ("after update", row("old"), row("new")),
            ("after delete", row("old"), None),
        ];
        Vec::from(events.map(|(time, before, after)| {
            let [insert, values] = self.note(table, None, before, after);
            self.trigger(table, time, &format!("{insert} values ({values})"))
        }))
    }

    fn cascade_triggers(&self, table: usize) -> Vec<String> {
        // The cascade itself locks these rows next. A read without a lock would see an old snapshot.
        let statement = |(path, Reached { table, alias, tables, conditions, assignments, guard })| {
            let before = self.row(table, &alias, &BTreeMap::new());
            let after = assignments.map(|assignments| self.row(table, &alias, &assignments));
            let [insert, values] = self.note(table, Some(path), Some(before), after);
            format!(
                "if {} then {insert} select straight_join {values} from {} where {} lock in share mode; end if",
                joined(["@@foreign_key_checks"].into_iter().chain(guard.as_deref()), " and "),
                tables.join(","),
                conditions.join(" and ")
            )
        };

        let trigger = |(time, is_update)| {
            let reached = cascades::reached(&self.layouts, &self.keys, table, is_update);
            (!reached.is_empty()).then(|| {
                self.trigger(table, time, &joined(reached.into_iter().enumerate().map(statement), ";"))
            })
        };
        [("before delete", false), ("before update", true)].into_iter().filter_map(trigger).collect()
    }

    fn delete(&self, table: usize, row: &Values) -> String {
        let layout = &self.layouts[table];
        let has_value = |(column, value): (&Column, &Value)| match value {
            // A collation takes different texts for equal.
            Value::Text(bytes) if !column.is_key => {
                format!("{} = 't{}'", printed(column, &column.sql), hex(bytes).to_uppercase())
            }
            _ => format!("{} <=> {}", column.sql, literal(value)),
        };
        format!(
            "delete from {} where {} limit 1",
            layout.sql,
            joined(layout.identity(row).map(has_value), " and ")
        )
    }

    /// With a list of ids, the server might scan the log, and wait for the lines of open transactions.
    fn forget(&self, log: &Log, engine: &str) -> Vec<String> {
        let ids = log.ids.iter().filter(|_| self.engines().contains(&engine));
        ids.map(|id| format!("delete from {LOG}_{engine} where id = {id}")).collect()
    }
}

impl Dialect for MySql {
    fn layouts(&self) -> &[Layout] {
        &self.layouts
    }

    fn install(&self) -> Vec<Vec<String>> {
        let columns = "id bigint unsigned primary key, layout int, line longtext character set ascii";
        let logs = self.engines().iter().map(|it| format!("create table {LOG}_{it} ({columns}) engine {it}"));
        let tables = 0..self.layouts.len();

        // Triggers fire in the order of their creation, and ours belong next to the change itself.
        let mut calls = vec![logs.collect()];
        calls.extend(tables.clone().map(|table| self.row_triggers(table)));
        calls.extend(self.guarded.iter().cloned());
        calls.extend(tables.map(|table| self.cascade_triggers(table)).filter(|it| !it.is_empty()));
        calls
    }

    /// A transaction that has only read a table blocks its triggers. Drivers such as PyMySQL leave one open by default.
    fn lock_holders(&self, error: &Why) -> Vec<String> {
        const LOCK_WAIT_TIMEOUT: &str = "ERROR 1205";
        const IDLE: &str = "from information_schema.processlist where command = 'Sleep' and db = database()";

        if !error.text.contains(LOCK_WAIT_TIMEOUT) {
            return Vec::new();
        }
        let transactions = "select trx_mysql_thread_id from information_schema.innodb_trx";
        vec![
            format!("select concat('n', id) {IDLE} and id in ({transactions})"),
            // That list needs the privilege `PROCESS`. A single idle connection must be the one.
            format!("select concat('n', min(id)) {IDLE} having count(*) = 1"),
        ]
    }

    fn read(&self) -> String {
        let logs = joined(self.engines().iter().map(|it| format!("select * from {LOG}_{it}")), " union all ");
        format!(
            "select concat('n', id), concat('n', layout), line from ({logs}) l order by id limit {MAX_LINES}"
        )
    }

    fn entries(&self, lines: &[Values]) -> Option<Vec<Entry>> {
        let entry = |line: &Values| {
            let [_, table, path, has_before, has_after, values @ ..] = &line[..] else { return None };
            let table: usize = table.number()?;
            let mut rows = values.chunks_exact(self.layouts.get(table)?.columns.len());
            let before = if has_before.is_true() { Some(rows.next()?.to_vec()) } else { None };
            let after = if has_after.is_true() { Some(rows.next()?.to_vec()) } else { None };
            Some((Entry { table, before, after, statement: None }, path.number()))
        };
        Some(cascades::merge(&self.layouts, lines.iter().map(entry).collect::<Option<_>>()?))
    }

    fn keep(&self, log: &Log) -> Vec<String> {
        [
            vec!["begin".to_owned()],
            self.forget(log, "innodb"),
            vec!["commit".to_owned()],
            self.forget(log, "myisam"),
        ]
        .concat()
    }

    fn restore(&self, log: &Log) -> Vec<String> {
        let undo = log.undo();
        let mut statements = Vec::new();

        // The tables without transactions are complete before anything can be rolled back.
        for (engine, is_immediate) in [("myisam", true), ("innodb", false)] {
            let is_due = |(table, _): &&(usize, &Values)| {
                self.immediate.contains(&self.layouts[*table].name) == is_immediate
            };
            statements.extend((!is_immediate).then(|| "begin".to_owned()));
            statements
                .extend(undo.deletes.iter().filter(is_due).map(|(table, row)| self.delete(*table, row)));
            statements.extend(undo.inserts.iter().filter(is_due).map(|(table, row)| {
                let [names, literals] = self.layouts[*table].names_and_literals(row, literal);
                format!("insert into {} ({names}) values ({literals})", self.layouts[*table].sql)
            }));
            statements.extend(self.forget(log, engine));
        }

        statements.push(format!(
            "select concat('n', count(*)) from {LOG}_innodb where layout in ({})",
            joined(log.tables(), ",")
        ));
        statements
    }
}

fn guarded(body: &str) -> String {
    format!("if @faultrun is null then {body}\n; end if")
}

/// Prints `expression` as a [`Value::Text`].
pub(super) fn text(expression: &str) -> String {
    format!("concat('t', hex(convert({expression} using utf8mb4)))")
}

/// Prints a `value` of `column`, whatever the settings of the session are.
fn printed(column: &Column, value: &str) -> String {
    const BINARY: [&str; 7] = ["blob", "binary", "geom", "point", "linestring", "polygon", "vector"];
    let printed = match column.data_type.as_str() {
        "tinyint" | "smallint" | "mediumint" | "int" | "bigint" | "decimal" | "bit" | "year" => {
            format!("concat('n', {value} + 0)")
        }
        // The text of a `float` has only six digits.
        "float" | "double" => format!("concat('n', {value} + 0e0)"),
        "timestamp" => text(&format!(
            "if({value} + 0 = 0, '0000-00-00 00:00:00', timestamp '1970-01-01 00:00:00' + interval unix_timestamp({value}) second)"
        )),
        other if BINARY.iter().any(|part| other.contains(part)) => format!("concat('b', hex({value}))"),
        _ => text(value),
    };
    format!("ifnull({printed}, '')")
}

fn literal(value: &Value) -> String {
    match value {
        Value::Null => "null".to_owned(),
        Value::Number(number) => number.clone(),
        Value::Text(bytes) => format!("_utf8mb4 x'{}'", hex(bytes)),
        Value::Bytes(bytes) => format!("x'{}'", hex(bytes)),
    }
}

fn catalog() -> Catalog {
    let names =
        ["concat('`', replace(table_name, '`', '``'), '`')", "table_name", "column_name", "data_type"];
    let columns = format!(
        "select {}, concat('n', column_key = 'PRI'), concat('n', ifnull(generation_expression, '') <> '')
        from information_schema.columns where table_schema = database() order by 1, ordinal_position",
        joined(names.map(text), ",")
    );
    let references = format!(
        "select {} from information_schema.key_column_usage
        where table_schema = database() and referenced_table_schema = database()
        group by table_name, constraint_name having count(*) = 1 order by 1, 2",
        joined(["table_name", "min(column_name)", "min(referenced_table_name)"].map(text), ",")
    );
    Catalog { mark: '`', columns, references }
}

async fn texts<const N: usize>(
    session: &Session,
    columns: [&str; N],
    source: &str,
) -> Result<Vec<[String; N]>, Why> {
    let query = format!("select {} from information_schema.{source}", joined(columns.map(text), ","));
    let array = |row: Values| <[Value; N]>::try_from(row).map_err(|_| session.unreadable());
    session.query(&query).await?.into_iter().map(|row| Ok(array(row)?.map(|value| value.text()))).collect()
}

async fn foreign_keys(session: &Session, layouts: &[Layout]) -> Result<Vec<ForeignKey>, Why> {
    let index = |name: &str| layouts.iter().position(|layout| layout.name == name);
    let rule = |name: &str| match name {
        "CASCADE" => Rule::Cascade,
        "SET NULL" => Rule::SetNull,
        _ => Rule::Refuse,
    };

    let mut keys = BTreeMap::new();
    let wanted = ["table_name", "constraint_name", "referenced_table_name", "delete_rule", "update_rule"];
    let source = "referential_constraints where constraint_schema = database() and unique_constraint_schema = database()";
    for [table, name, parent, on_delete, on_update] in texts(session, wanted, source).await? {
        let Some((child, parent)) = index(&table).zip(index(&parent)) else { continue };
        let key = ForeignKey {
            child,
            parent,
            columns: Vec::new(),
            on_delete: rule(&on_delete),
            on_update: rule(&on_update),
        };
        keys.insert((table, name), key);
    }

    let wanted = ["table_name", "constraint_name", "column_name", "referenced_column_name"];
    let source = "key_column_usage where table_schema = database() and referenced_column_name is not null";
    for [table, name, own, other] in texts(session, wanted, source).await? {
        keys.entry((table, name))
            .and_modify(|key| key.columns.push((quoted('`', &own), quoted('`', &other))));
    }
    Ok(keys.into_values().collect())
}

async fn guarded_triggers(session: &Session) -> Result<Vec<Vec<String>>, Why> {
    let wanted = [
        "trigger_name",
        "action_timing",
        "event_manipulation",
        "event_object_table",
        "sql_mode",
        "collation_connection",
    ];
    let source = "triggers where trigger_schema = database() order by action_order, 1";

    let mut calls = Vec::new();
    for [name, time, event, table, mode, collation] in texts(session, wanted, source).await? {
        let [name, table] = [name, table].map(|it| quoted('`', &it));
        // In `information_schema`, the strings of a body have lost their escapes.
        let shown = session.output_of(&[format!("show create trigger {name}")]).await?;
        let body = guarded(&body_of_trigger(&shown).ok_or_else(|| session.unreadable())?);

        // The copy comes first, so that an error leaves the application its trigger.
        calls.push(vec![
            format!("set sql_mode = '{mode}', collation_connection = '{collation}'"),
            format!("create trigger {LOG}_{} {time} {event} on {table} for each row {body}", calls.len()),
            format!("drop trigger {name}"),
            format!("set names utf8mb4, sql_mode = '{SQL_MODE}'"),
        ]);
    }
    Ok(calls)
}

/// `shown` is the client's output for `show create trigger`.
fn body_of_trigger(shown: &str) -> Option<String> {
    let unescaped = |part: &str| part.replace("\\n", "\n").replace("\\t", "\t").replace("\\0", "\0");
    let definition = joined(shown.split('\t').nth(2)?.split("\\\\").map(unescaped), "\\");

    let lower = definition.to_ascii_lowercase();
    let ends_head = |end: &usize| lower[..*end].split_whitespace().rev().take(3).eq(["row", "each", "for"]);
    let start = lower.match_indices("row").map(|(at, word)| at + word.len()).find(ends_head)?;
    Some(definition[start..].trim_end().trim_end_matches(';').to_owned())
}
