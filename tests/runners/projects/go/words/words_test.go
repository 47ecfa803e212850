package words

import "testing"

func TestGreets(t *testing.T) {
	if greeting := Greet("you"); greeting != "hello, you" {
		t.Fatalf("the greeting is %q", greeting)
	}
}
