//! The code of the README and of the manual's tutorial for tokio is that of a test.

#[test]
fn the_code_of_the_documents_is_tested() {
    let tested: Vec<&str> = include_str!("shop.rs").lines().collect();
    // `tests/calls` has the README's later example.
    let (readme, _) = include_str!("../../../README.md").split_once("`sim-calls`").unwrap();
    let documents = [readme, include_str!("../../../sim-io/docs/start/tokio.md")];
    for document in documents {
        // Both begin with tokio's attribute, and then swap it.
        let document = document.replace("#[tokio::test]", "#[sim_tokio::test]");
        let blocks = document.split("```rust").skip(1).filter_map(|rest| rest.split("```").next());
        let code: Vec<&str> = blocks.flat_map(|block| block.lines().skip(1)).collect();
        let missing: Vec<_> = code.iter().filter(|line| !tested.contains(line)).collect();
        assert!(code.len() > 10 && missing.is_empty(), "not in shop.rs: {missing:?}");
    }
}
