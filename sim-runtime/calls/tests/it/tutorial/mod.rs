//! The code and the reports of the manual's page `start/calls.md`.

mod pool;
mod actor;

use sim_calls::Search;

/// The blocks of the page that begin with this fence.
#[expect(clippy::disallowed_methods, reason = "the page is outside this package")]
fn blocks(fence: &str) -> Vec<String> {
    let page =
        std::fs::read(concat!(env!("CARGO_MANIFEST_DIR"), "/../../sim-io/docs/start/calls.md")).unwrap();
    let page = String::from_utf8(page).unwrap();
    page.split(fence).skip(1).map(|rest| rest.split("```").next().unwrap().to_owned()).collect()
}

/// Each line of the page's report with this `number` is in that of `search`, but for cuts and the names of files.
fn assert_shown(search: Search, number: usize) {
    let report = crate::report(search);
    for line in blocks("```text\n")[number].lines() {
        let start = line.split("..").next().unwrap().split("tests/").next().unwrap();
        assert!(report.contains(start), "`{start}` is missing in {report}");
    }
}

#[test]
fn the_page_has_the_code_of_these_tests() {
    let source = include_str!("pool.rs");
    let blocks = blocks("```rust,ignore\n");
    let tested = Vec::from_iter(blocks.iter().filter(|block| !block.starts_with("#[")));
    assert_eq!(tested.len(), 2);
    for block in tested {
        assert!(source.contains(block.split("#[test]").next().unwrap()), "{block}");
    }
}
