//! The code of the manual's tutorial for tokio is that of a test.

#[test]
fn the_code_of_the_tutorial_is_tested() {
    let tested: Vec<&str> = include_str!("shop.rs").lines().collect();
    // The tutorial begins with tokio's attribute, and then swaps it.
    let tutorial =
        include_str!("../../../sim-io/docs/start/tokio.md").replace("#[tokio::test]", "#[sim_tokio::test]");
    let blocks = tutorial.split("```rust").skip(1).filter_map(|rest| rest.split("```").next());
    let code: Vec<&str> = blocks.flat_map(|block| block.lines().skip(1)).collect();
    let missing: Vec<_> = code.iter().filter(|line| !tested.contains(line)).collect();
    assert!(code.len() > 10 && missing.is_empty(), "not in shop.rs: {missing:?}");
}
