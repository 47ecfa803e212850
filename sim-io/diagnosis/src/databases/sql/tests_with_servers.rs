//! Random statements mean the same to PostgreSQL and MariaDB after their comments are removed. The suite `sql` of `.ci/long` runs this.
//!
//! A statement concatenates texts. Its texts and comments are full of quotes, and of markers. So the markers that the server returns are
//! those outside comments, and exactly those must be left. Both servers read their standard input, and open no port.

#![expect(clippy::disallowed_methods, reason = "the servers are real")]

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::os::unix::fs::{MetadataExt, chown};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;

use sim_runtime::rng::Stream;

use super::Dialect;

const STATEMENTS: u64 = 20_000;
const MARKER: char = 'K';
const PIECES: [&str; 20] = [
    " K", " K", " K", "'", "''", "\"", "`", "\\", "\\'", "--", "-- ", "#", "/*", "*/", "$$", "$a$", "$1",
    "\n", "\r", "é",
];

/// Each `@` stands for some pieces. Both servers get all forms, and refuse those of the other.
const TEXTS: [&str; 9] =
    ["'@'", "'@'", "\"@\"", "E'@'", "N'@'", "$$@$$", "$a$@$a$", "1--1\n", "'' /*! ,' K' */"];
const COMMENTS: [&str; 8] = ["", "", "/*@*/", "/*@/*@*/@*/", "--@\n", "-- @\n", "--\t@\r", "#@\n"];
const NAMES: [&str; 5] = ["a", "a$$", "\"a@\"", "\"a@\"", "`a@`"];

fn statement(seed: u64) -> String {
    let mut stream = Stream::derive(seed, "SQL");
    let mut draw = |forms: &[&str]| {
        let mut text = forms[stream.below(forms.len() as u64) as usize].to_owned();
        while text.contains('@') {
            let pieces: String =
                (0..stream.below(4)).map(|_| PIECES[stream.below(PIECES.len() as u64) as usize]).collect();
            text = text.replacen('@', &pieces, 1);
        }
        text
    };

    let arguments = format!("{}{}, {}", draw(&TEXTS), draw(&COMMENTS), draw(&TEXTS));
    let name = draw(&NAMES).replace(MARKER, "");
    format!("select concat({arguments}, (select '' as {name}), ' K') /* K */")
}

fn hex(text: &str) -> String {
    Vec::from_iter(text.bytes().map(|byte| format!("{byte:02x}"))).concat()
}

/// Runs the shell command `server` with the input `script`. Returns the file `results`, which has a number and a text in each line.
fn results(server: &str, script: impl Fn(&Path) -> String) -> BTreeMap<usize, String> {
    const NOBODY: u32 = 65_534;

    let folder = tempfile::tempdir().unwrap();
    let [input, results] = ["input", "results"].map(|name| folder.path().join(name));
    fs::write(&input, script(&results)).unwrap();

    let mut command = Command::new("sh");
    command.args(["-ec", server]).current_dir(&folder).stdin(File::open(input).unwrap());
    // Neither server runs as root.
    if fs::metadata(&folder).unwrap().uid() == 0 {
        chown(&folder, Some(NOBODY), None).unwrap();
        command.uid(NOBODY);
    }
    let output = command.output().unwrap();

    let text = fs::read_to_string(results).unwrap_or_else(|_| panic!("{output:?}"));
    let rows = text.lines().map(|line| line.split_once('\t').unwrap());
    rows.map(|(number, text)| (number.parse().unwrap(), text.to_owned())).collect()
}

/// `script` gets the rows of a table of numbers and statements in hexadecimal. It stores their results without white space.
fn compare(dialect: Dialect, server: &str, script: impl Fn(&[String], &Path) -> String) {
    let with_short = |whole: String| [dialect.statement(whole.as_bytes()), whole];
    let pairs = Vec::from_iter((0..STATEMENTS).map(statement).map(with_short));
    let row = |(number, sql): (usize, &String)| format!("({number}, '{}')", hex(sql));
    let rows = Vec::from_iter(pairs.iter().flatten().enumerate().map(row));
    let results = results(server, |file| script(&rows, file));

    let mut compared = 0;
    let mut wrong = Vec::new();
    for (place, [short, whole]) in pairs.iter().enumerate() {
        let Some(expected) = results.get(&(2 * place + 1)) else { continue };
        compared += 1;

        // For MariaDB, two dashes between texts are arithmetic, which turns the texts into 0.
        let has_same_markers =
            expected.contains('0') || short.matches(MARKER).count() == expected.matches(MARKER).count();
        if results.get(&(2 * place)) != Some(expected) || !has_same_markers {
            wrong.push(format!("{whole:?} gives {expected:?}, and becomes {short:?}"));
        }
    }
    println!("the server accepts {compared} of {STATEMENTS} statements");
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert!(compared > STATEMENTS / 20, "too few statements were compared");
}

#[test]
#[ignore = "needs PostgreSQL"]
fn postgres_has_the_same_comments() {
    let server = "for bin in /usr/lib/postgresql/*/bin; do PATH=$bin:$PATH; done
        initdb --no-sync --no-locale --encoding UTF8 data </dev/null; postgres --single -F -D data postgres";

    compare(Dialect::Postgres, server, |rows, file| {
        format!(
            "create function run(code text) returns text language plpgsql as $$ declare result text; begin \
                execute convert_from(decode(code, 'hex'), 'UTF8') into result; return regexp_replace(result, '[[:space:]]', '', 'g'); \
                exception when others then return null; end $$
            copy (select * from (select id, run(code) as result from (values {}) as t (id, code)) as u where result is not null) to '{}'\n",
            rows.join(","),
            file.display()
        )
    });
}

#[test]
#[ignore = "needs MariaDB"]
fn mariadb_has_the_same_comments() {
    let server = r#"mkdir data; PATH=$PATH:/usr/sbin
        mariadbd --no-defaults --bootstrap --skip-networking --skip-innodb --default-storage-engine=MyISAM --datadir="$PWD/data""#;

    compare(Dialect::Mysql, server, |rows, file| {
        let inserts = Vec::from_iter(rows.iter().map(|row| format!("insert into t values {row};\n")));
        format!(
            "create database d character set utf8mb4;\nuse d;\nset names utf8mb4;
            create table t (id int, code text);\ncreate table u (id int, result text);\n{}\
            begin not atomic for r in (select * from t) do begin declare exit handler for sqlexception begin end; \
                execute immediate concat('set @result = (', convert(unhex(r.code) using utf8mb4), ')'); \
                insert into u values (r.id, regexp_replace(@result, '[[:space:]]', '')); end; end for; end;
            select * from u into outfile '{}';\n",
            inserts.concat(),
            file.display()
        )
    });
}
