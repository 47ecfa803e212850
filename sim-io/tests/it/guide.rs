//! Rust code in the manual's pages on protocols is part of a test file, and the failure that they show is the one that occurs.
//!
//! Not here: the README (`tests/tests/manual`), and the tutorials for protocols (`cli/tests/it/tutorial`) and for tokio
//! (`tests/services/tests/guide.rs`).

const UNIQUE_IDS: &str = include_str!("../unique_ids.rs");
const OWN_PROTOCOL: &str = include_str!("../own_protocol.rs");

const GUIDE: (&str, &str) = ("protocols.md", include_str!("../../docs/guides/protocols.md"));
const READING: (&str, &str) =
    ("reading_a_failure.md", include_str!("../../docs/guides/reading_a_failure.md"));

#[test]
fn documented_code_is_tested() {
    // Documents leave out the attribute that makes this repository's tests pass in spite of the bug.
    let unique_ids: Vec<&str> =
        UNIQUE_IDS.lines().filter(|line| !line.starts_with("#[should_panic")).collect();
    let unique_ids = unique_ids.join("\n");
    for (document, text) in [GUIDE, READING] {
        let blocks: Vec<&str> = text.split("\n```rust").skip(1).collect();
        assert!(!blocks.is_empty(), "{document} shows no code");
        for block in blocks {
            let (_fence, rest) = block.split_once('\n').expect("a block has lines");
            let (code, _rest) = rest.split_once("\n```").expect("a block ends");
            assert!(
                unique_ids.contains(code) || OWN_PROTOCOL.contains(code),
                "{document} differs from the tests:\n{code}"
            );
        }
    }
}

#[test]
fn documented_failure_is_the_expected_one() {
    let (_before, expected) = UNIQUE_IDS.split_once("#[should_panic(expected = \"").expect("a test fails");
    let (message, _after) = expected.split_once('"').expect("the message ends");
    let (document, text) = READING;
    assert!(text.contains(message), "{document} does not show {message:?}");
}
