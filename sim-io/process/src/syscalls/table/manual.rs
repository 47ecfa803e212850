//! Generates the manual's list of system calls from the table. `UPDATE_MANUAL=1 cargo test -p sim-process --lib` stores it.
#![expect(clippy::disallowed_methods, reason = "the manual is a real file")]

use std::collections::BTreeMap;
use std::{env, fs};

use super::row::Support;
use super::{Row, SECTIONS};

const PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/system_calls.md");
const MARKER: &str = "<!-- The rest is generated from sim-io/process/src/syscalls/table. -->\n";

fn section(title: &str, rows: &[Row]) -> String {
    let mut groups: BTreeMap<_, Vec<_>> = BTreeMap::new();
    for row in rows {
        let key = match row.support {
            Support::Full => (0, "full", ""),
            Support::Native => (1, "native", ""),
            Support::Partial(note) => (2, "partial", note),
            Support::Stub(note) => (3, "stub", note),
            Support::Refused(note) => (4, "refused", note),
        };
        groups.entry(key).or_default().push(format!("`{}`", row.number.name()));
    }
    let mut text = format!("\n## {title}\n\n| calls | support | note |\n|---|---|---|\n");
    for ((_, level, note), mut names) in groups {
        names.sort();
        text += &format!("| {} | {level} | {} |\n", names.join(", "), note.replace('|', "\\|"));
    }
    text
}

#[test]
fn the_manual_lists_the_table() {
    let stored = fs::read_to_string(PATH).unwrap();
    let (introduction, _) = stored.split_once(MARKER).expect("the marker");
    let current =
        [introduction, MARKER, &SECTIONS.map(|(title, rows)| section(title, rows)).concat()].concat();
    if env::var_os("UPDATE_MANUAL").is_some() {
        fs::write(PATH, &current).unwrap();
    }
    assert!(
        fs::read_to_string(PATH).unwrap() == current,
        "{PATH} is outdated: run this test with UPDATE_MANUAL=1"
    );
}

#[test]
fn a_row_has_a_handler_unless_it_is_native_or_refused() {
    for row in super::rows() {
        let needs_handler = !matches!(row.support, Support::Native | Support::Refused(_));
        assert!(row.handler.is_some() || !needs_handler, "{}", row.number);
    }
}
