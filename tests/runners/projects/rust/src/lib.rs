//! The code under test of the rows `cargo` and `nextest`.

/// Adds two numbers.
///
/// ```
/// assert_eq!(calc::add(1, 0), 1);
/// ```
pub fn add(a: i32, b: i32) -> i32 {
    a + b
}

#[test]
fn zero_is_neutral() {
    assert_eq!(add(2, 0), 2);
}
