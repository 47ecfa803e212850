package calc

import "testing"

func TestAddsTwoNumbers(t *testing.T) {
	if sum := Add(2, 3); sum != 5 {
		t.Fatalf("the sum is %d", sum)
	}
}
