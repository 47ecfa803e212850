//! The programs of the README, and of the manual's pages on async Rust and on scripted faults. This crate has debug information, so
//! explanations name lines.

mod async_rust;
mod connections;
mod election;
mod figure_8;
mod names;

const README: &str = include_str!("../../../README.md");
const ASYNC_RUST: &str = include_str!("../../../sim-io/docs/guides/async_rust.md");
const SCRIPTED_FAULTS: &str = include_str!("../../../sim-io/docs/guides/scripted_faults.md");

/// The blocks of a page in this language.
fn blocks<'a>(page: &'a str, language: &str) -> Vec<&'a str> {
    let code = |block: &'a str| {
        block.split_once('\n').and_then(|(_, rest)| rest.split_once("\n```")).expect("it ends").0
    };
    page.split(&format!("\n```{language}")).skip(1).map(code).collect()
}

#[test]
fn the_code_of_the_pages_is_tested() {
    let of_async_rust = concat!(include_str!("async_rust.rs"), include_str!("connections.rs"));
    let pages = [
        (README, include_str!("election.rs")),
        (ASYNC_RUST, of_async_rust),
        (SCRIPTED_FAULTS, include_str!("figure_8.rs")),
    ];
    for (page, source) in pages {
        // The pages leave out the attribute with which these tests pass in spite of their bugs.
        let source =
            Vec::from_iter(source.lines().filter(|line| !line.starts_with("#[should_panic"))).join("\n");
        let blocks = blocks(page, "rust");
        assert!(!blocks.is_empty());
        for code in blocks {
            assert!(source.contains(code), "no test has:\n{code}");
        }
    }
}
