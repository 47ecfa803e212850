#[test]
fn adds_two_numbers() {
    let sum = calc::add(2, 3);
    assert!(sum == 5, "the sum is {sum}");
}
