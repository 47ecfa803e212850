//! The code of the README and of the guide's chapter on services is that of a test.

#[test]
fn the_code_of_the_documents_is_tested() {
    let tested: Vec<&str> = include_str!("shop.rs").lines().collect();
    let documents =
        [include_str!("../../../README.md"), include_str!("../../../sim-io/docs/guides/services.md")];
    for document in documents {
        let code = document.split("```rust").nth(1).and_then(|rest| rest.split("```").next()).unwrap();
        let missing: Vec<&str> = code.lines().skip(1).filter(|line| !tested.contains(line)).collect();
        assert!(code.lines().count() > 25 && missing.is_empty(), "not in shop.rs: {missing:?}");
    }
}
