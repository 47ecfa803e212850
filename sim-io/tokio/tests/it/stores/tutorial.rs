//! The log of the manual's page `start/stores.md`, with its bug and with the fix.
#![allow(clippy::disallowed_methods, reason = "stores use the files of std")]

// The page shows the lines from here on.
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use sim_tokio::stores::{Store, Survives};

struct Log {
    path: PathBuf,
    file: File,
}

impl Log {
    fn open(folder: &Path) -> io::Result<Self> {
        let path = folder.join("log");
        let file = File::options().create(true).append(true).open(&path)?;
        Ok(Self { path, file })
    }

    fn append(&mut self, record: &str) -> io::Result<()> {
        writeln!(self.file, "{record}")?;
        self.file.sync_data()
    }

    /// A crash can leave a last line without its end, or with zeros in it.
    fn records(&self) -> io::Result<Vec<String>> {
        let text = fs::read_to_string(&self.path)?;
        let lines = text.split_inclusive('\n').map_while(|line| line.strip_suffix('\n'));
        Ok(lines.take_while(|line| !line.contains('\0')).map(str::to_owned).collect())
    }
}
// The page ends here.

const PAGE: &str = include_str!(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/start/stores.md"));

fn declare(open: fn(&Path) -> io::Result<Log>) -> Store<Log> {
    Store::new(async move |folder| Ok(open(folder)?), async |log| Ok(log.records()?)).op(
        "append",
        Survives::PowerLoss,
        async |log, call| Ok(log.append(&call.text())?),
    )
}

fn open_with_fix(folder: &Path) -> io::Result<Log> {
    let log = Log::open(folder)?;
    log.file.set_len(log.records()?.iter().map(|record| record.len() as u64 + 1).sum())?;
    log.file.sync_data()?;
    Ok(log)
}

#[test]
fn the_page_has_this_code() {
    let source = include_str!("tutorial.rs");
    let (_, code) = source.split_once("from here on.\n").unwrap();
    assert!(PAGE.contains(code.split_once("// The page ends").unwrap().0));

    let added = PAGE.lines().filter_map(|line| line.strip_prefix("+ ")).map(str::trim).skip(1);
    added.for_each(|line| assert!(source.contains(line), "{line}"));
}

#[sim_tokio::test]
fn the_bug_has_the_story_of_the_page_and_the_fix_passes() {
    let report = super::report_of(declare(Log::open).seeds(1));
    let shown = PAGE.split("```text\n").nth(1).unwrap().split("```").next().unwrap();
    for line in shown.lines() {
        let start = line.split(" ..").next().unwrap().split("tests/").next().unwrap();
        assert!(report.contains(start), "`{start}` is missing");
    }
    declare(open_with_fix).seeds(1).run();
}
