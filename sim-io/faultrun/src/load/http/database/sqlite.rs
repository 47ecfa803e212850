//! The SQL for SQLite.
//!
//! The log's columns have no type, so they keep each value as it is. A virtual table, such as a full-text index, can have no
//! triggers. The *shadow tables* that store it are restored from copies, which only our connection sees.
//!
//! Not here: the meaning of the log's lines (`replaced`).

use std::collections::BTreeMap;

use sim_runtime::check::Why;

use super::log::{Entry, Log, MAX_LINES};
use super::replaced::{self, Event};
use super::schema::{Catalog, Column, LOG, Layout};
use super::session::Session;
use super::store::Dialect;
use super::value::{Value, Values, hex, joined, quoted};

/// What the usual modules append to the name of a virtual table.
const SHADOWS: &str = "config content data docsize idx segdir segments stat node parent rowid";
/// Each restore writes them all.
const MAX_SHADOW_ROWS: u64 = 20_000;
/// Many applications connect for each request, and each connection parses all triggers. For 300 tables of five columns, that
/// has taken 25 ms in place of 1.6 ms.
const MAX_TABLES: usize = 250;

const ROWID: &str = "_rowid_";
const IS_TABLE: &str = "m.type = 'table' and m.rootpage > 0 and m.name not glob 'sqlite_*'";

pub(super) struct Sqlite {
    layouts: Vec<Layout>,
    /// By the name of a table.
    details: BTreeMap<String, Details>,
    /// Their quoted names.
    shadows: Vec<String>,
}

#[derive(Default)]
struct Details {
    /// For each unique index, the condition that a row has the values of `new`.
    conflicts: Vec<String>,
    /// Its key is not the rowid.
    has_key_index: bool,
    is_without_rowid: bool,
    /// The application's own, in the order of their creation.
    triggers: Vec<Trigger>,
}

#[derive(Clone)]
struct Trigger {
    name: String,
    definition: String,
}

impl Sqlite {
    pub(super) async fn describe(session: &Session) -> Result<Self, Why> {
        let settings = [
            "synchronous = off",
            "foreign_keys = off",
            "ignore_check_constraints = on",
            "temp_store = memory",
        ];
        session.run(&settings.map(|setting| format!("pragma {setting}"))).await?;

        let mut layouts = catalog().read(session).await?;
        let shadows = take_shadows(session, &mut layouts).await?;
        if layouts.len() > MAX_TABLES {
            let text =
                format!("it has more than {MAX_TABLES} tables, whose triggers would slow each connection");
            return Err(Why::with_help(
                session.error(&text).text,
                "run the application with PostgreSQL or MySQL",
            ));
        }

        let mut details = read_details(session).await?;
        for layout in &mut layouts {
            let details = details.entry(layout.name.clone()).or_default();
            let is_key_rowid = layout.has_key() && !details.has_key_index;
            // It decides the order of rows, and full-text indexes refer to it.
            if !is_key_rowid && !details.is_without_rowid {
                layout.columns.push(Column { sql: ROWID.to_owned(), is_hidden: true, ..Column::default() });
            }
        }
        Ok(Self { layouts, details, shadows })
    }

    fn width(&self) -> usize {
        self.layouts.iter().map(|layout| layout.columns.len()).max().unwrap_or(0)
    }

    fn own_triggers(&self, table: usize) -> Vec<Trigger> {
        let Layout { sql, name, columns, .. } = &self.layouts[table];
        let details = &self.details[name];
        let insert = format!("insert into {LOG}(k,{})", log_columns(columns.len()));
        let line = |event: Event, row: &str| {
            format!(
                "{},{}",
                event.code(table),
                joined(columns.iter().map(|it| format!("{row}{}", it.sql)), ",")
            )
        };
        let note = |event, row| format!("{insert}values({});", line(event, row));

        // Before an insert, a rowid that is still to be chosen is -1.
        let same_rowid = (!details.is_without_rowid).then(|| format!("{ROWID}=nullif(new.{ROWID},-1)"));
        let conflicts = joined(details.conflicts.iter().chain(&same_rowid), " or ");
        let announce = |event: Event| {
            let in_the_way =
                format!("{insert}select {} from {sql} where {conflicts};", line(Event::InTheWay, ""));
            format!("insert into {LOG}(k)values({});{in_the_way}", event.code(table))
        };

        let mut bodies = vec![
            ("after insert", note(Event::Inserted, "new.")),
            ("after delete", note(Event::Deleted, "old.")),
            ("after update", note(Event::UpdatedFrom, "old.") + &note(Event::UpdatedTo, "new.")),
            ("before insert", announce(Event::BeforeInsert)),
        ];
        if !details.conflicts.is_empty() {
            bodies.push(("before update", announce(Event::BeforeUpdate)));
        }

        let trigger = |(index, (time, body))| {
            let name = format!("{LOG}_{table}_{index}");
            Trigger { definition: format!("create trigger {name} {time} on {sql} begin {body}end"), name }
        };
        bodies.into_iter().enumerate().map(trigger).collect()
    }

    /// Each shadow table with its copy.
    fn copies(&self) -> impl Iterator<Item = (&String, String)> {
        self.shadows.iter().enumerate().map(|(index, shadow)| (shadow, format!("temp.{LOG}_{index}")))
    }
}

impl Dialect for Sqlite {
    fn layouts(&self) -> &[Layout] {
        &self.layouts
    }

    fn install(&self) -> Vec<Vec<String>> {
        let mut statements =
            vec![format!("create table {LOG}(id integer primary key,k,{})", log_columns(self.width()))];
        statements.extend(
            (0..self.layouts.len()).flat_map(|table| self.own_triggers(table)).map(|it| it.definition),
        );
        statements.extend(
            self.copies().map(|(shadow, copy)| format!("create table {copy} as select * from {shadow}")),
        );
        vec![vec!["begin immediate".to_owned()], statements, vec!["commit".to_owned()]]
    }

    fn read(&self) -> String {
        let values = (0..self.width()).map(|index| {
            format!(
                "case typeof(c{index}) when 'null' then '' when 'text' then 't' || hex(c{index}) \
                when 'blob' then 'b' || hex(c{index}) else 'n' || quote(c{index}) end"
            )
        });
        format!(
            "select 'n' || id, 'n' || k, {} from {LOG} order by id limit {MAX_LINES}",
            joined(values, ",")
        )
    }

    fn entries(&self, lines: &[Values]) -> Option<Vec<Entry>> {
        replaced::entries(&self.layouts, lines)
    }

    fn keep(&self, _: &Log) -> Vec<String> {
        let mut statements = vec!["begin".to_owned(), format!("delete from {LOG}")];
        statements.extend(self.copies().flat_map(|(shadow, copy)| overwrite(&copy, shadow)));
        statements.push("commit".to_owned());
        statements
    }

    fn restore(&self, log: &Log) -> Vec<String> {
        let undo = log.undo();
        let mut statements = vec![
            "begin".to_owned(),
            format!("delete from {LOG} where id <= {}", log.ids.last().unwrap_or(&0)),
            format!("select 'n' || count(*) from {LOG}"),
        ];

        // No statement turns triggers off. Ours are created anew with the application's, since the newest fires first.
        let mut triggers = Vec::new();
        for table in log.tables() {
            let of_application = &self.details[&self.layouts[table].name].triggers;
            if !of_application.is_empty() {
                triggers.extend(of_application.iter().cloned().chain(self.own_triggers(table)));
            }
        }
        statements.extend(triggers.iter().map(|it| format!("drop trigger {}", quoted('"', &it.name))));

        statements.extend(undo.deletes.iter().map(|(table, row)| {
            let layout = &self.layouts[*table];
            let cells = layout.columns.iter().zip(*row).filter(|(it, _)| it.is_key || it.is_hidden);
            let is_row =
                joined(cells.map(|(it, value)| format!("{} is {}", it.sql, literal(value))), " and ");
            format!("delete from {} where {is_row}", layout.sql)
        }));
        statements.extend(undo.inserts.iter().map(|(table, row)| {
            let [names, literals] = self.layouts[*table].names_and_literals(row, literal);
            format!("insert or abort into {}({names}) values ({literals})", self.layouts[*table].sql)
        }));

        statements.extend(self.copies().flat_map(|(shadow, copy)| overwrite(shadow, &copy)));
        statements.extend(triggers.into_iter().map(|trigger| trigger.definition));
        statements.push(format!("delete from {LOG}"));
        statements
    }
}

fn log_columns(count: usize) -> String {
    joined((0..count).map(|index| format!("c{index}")), ",")
}

fn overwrite(target: &str, source: &str) -> [String; 2] {
    [format!("delete from {target}"), format!("insert into {target} select * from {source}")]
}

fn literal(value: &Value) -> String {
    match value {
        Value::Null => "null".to_owned(),
        Value::Number(number) => number.replace("Inf", "9e999"),
        Value::Text(bytes) => format!("(x'{}' || '')", hex(bytes)),
        Value::Bytes(bytes) => format!("x'{}'", hex(bytes)),
    }
}

fn catalog() -> Catalog {
    // This pragma leaves out generated columns.
    let columns = format!(
        "select 't' || hex(printf('\"%w\"', m.name)), 't' || hex(m.name), 't' || hex(c.name), '', 'n' || c.pk, ''
        from sqlite_master m, pragma_table_info(m.name) c where {IS_TABLE} order by m.name, c.cid"
    );
    let references = format!(
        "select 't' || hex(m.name), 't' || hex(k.\"from\"),
            't' || hex((select name from sqlite_master where name = k.\"table\" collate nocase))
        from sqlite_master m, pragma_foreign_key_list(m.name) k where {IS_TABLE} group by m.name, k.id having count(*) = 1"
    );
    Catalog { mark: '"', columns, references }
}

/// Removes the shadow tables from `layouts`, and returns their quoted names.
async fn take_shadows(session: &Session, layouts: &mut Vec<Layout>) -> Result<Vec<String>, Why> {
    let query = "select 't' || hex(name) from sqlite_master where type = 'table' and rootpage = 0";
    let virtual_tables = Vec::from_iter(session.query(query).await?.iter().flatten().map(Value::text));
    let is_shadow = |layout: &mut Layout| {
        layout.name.rsplit_once('_').is_some_and(|(table, ending)| {
            virtual_tables.iter().any(|it| it == table) && SHADOWS.split(' ').any(|it| it == ending)
        })
    };
    let shadows = Vec::from_iter(layouts.extract_if(.., is_shadow).map(|layout| layout.sql));

    let counts = joined(shadows.iter().map(|shadow| format!("(select count(*) from {shadow}) + ")), "");
    let is_large = session.query(&format!("select 'n' || ({counts} 0 > {MAX_SHADOW_ROWS})")).await?;
    if is_large.iter().flatten().any(Value::is_true) {
        let text =
            format!("its virtual tables take more than {MAX_SHADOW_ROWS} rows, which is too many to restore");
        return Err(Why::with_help(session.error(&text).text, "start the application with less data"));
    }
    Ok(shadows)
}

async fn read_details(session: &Session) -> Result<BTreeMap<String, Details>, Why> {
    let mut all = BTreeMap::<String, Details>::new();

    // The column -1 is the rowid, and -2 an expression.
    let indexes = format!(
        "select 't' || hex(m.name), 'n' || (i.origin = 'pk'), 'n' || (min(c.cid) >= 0), 't' || hex(group_concat(
            case when c.key then printf('\"%w\"=new.\"%w\" collate \"%w\"', c.name, c.name, c.coll) end, ' and '))
        from sqlite_master m, pragma_index_list(m.name) i, pragma_index_xinfo(i.name) c
        where {IS_TABLE} and i.\"unique\" and not i.partial group by m.name, i.name having min(c.cid) > -2"
    );
    for row in session.query(&indexes).await? {
        let [table, is_key, lacks_rowid, conflict] = &row[..] else { return Err(session.unreadable()) };
        let details = all.entry(table.text()).or_default();
        details.has_key_index |= is_key.is_true();
        details.is_without_rowid |= lacks_rowid.is_true();
        details.conflicts.push(conflict.text());
    }

    let triggers = format!(
        "select 't' || hex(m.name), 't' || hex(t.name), 't' || hex(t.sql) from sqlite_master t, sqlite_master m
        where t.type = 'trigger' and {IS_TABLE} and m.name = t.tbl_name collate nocase order by t.rowid"
    );
    for row in session.query(&triggers).await? {
        let [table, name, definition] = &row[..] else { return Err(session.unreadable()) };
        all.entry(table.text())
            .or_default()
            .triggers
            .push(Trigger { name: name.text(), definition: definition.text() });
    }
    Ok(all)
}
