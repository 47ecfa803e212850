from calc import add


def test_zero_is_neutral() -> None:
    assert add(2, 0) == 2


def test_adds_two_numbers() -> None:
    total = add(2, 3)
    assert total == 5, f"the sum is {total}"
